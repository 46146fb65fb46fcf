//! Whether all members hold the same, by etcd's rules.
//!
//! Members are compared by hashes of their key space. There are three checks. A member compares
//! itself with its peers at its start, and does not start if it differs ([`differs`]). The leader
//! compares the whole key space from time to time, if it is configured to ([`compare_all`]). And it
//! compares the hashes of compactions, which every member takes anyway, at the same revisions
//! ([`CompactionCheck`]). A member that differs from the majority rebuilds its store. Any other
//! difference raises the alarm CORRUPT, which stops the cluster's writes, so there must be no false one.
//!
//! Only hashes that begin at the same compaction can be compared. A member that does not answer does
//! not differ. Nor does one that has yet to apply a compaction ([`is_behind`]). It may do so between two
//! questions, so a difference between compactions counts once two checks in a row have seen it.

use std::collections::BTreeMap;
use tenet_base::{MemberId, Revision};
use tenet_proto::etcdserverpb::HashKvResponse;

/// A hash of the key space of one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HashKv {
    /// The newest revision of the member.
    pub revision: Revision,
    /// The hash.
    pub hash: u32,
    /// The compaction from which on versions were hashed; −1 if there was none.
    pub compact_revision: i64,
    /// The revision up to which versions were hashed.
    pub hash_revision: Revision,
}

impl From<HashKvResponse> for HashKv {
    fn from(response: HashKvResponse) -> Self {
        HashKv {
            revision: Revision(response.header.map_or(0, |header| header.revision)),
            hash: response.hash,
            compact_revision: response.compact_revision,
            hash_revision: Revision(response.hash_revision),
        }
    }
}

/// The hash of this member's newest revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OwnHash {
    /// As a peer would get it.
    pub asked: HashKv,
    /// What a compaction at this revision takes, with which a peer answers if it compacted there. It
    /// is another hash if the revision deleted the last keys.
    pub compacting: u32,
}

/// What the peers answer; `None` for those that do not.
pub type PeerHashes = [(MemberId, Option<HashKv>)];

/// Whether two hashes that can be compared are different.
#[must_use]
pub fn differs(own: &OwnHash, other: &HashKv) -> bool {
    other.compact_revision == own.asked.compact_revision
        && ![own.asked.hash, own.compacting].contains(&other.hash)
}

/// The first member that cannot be right, and why, by hashes of the leader that were taken before and
/// after those of its peers.
#[must_use]
pub fn compare_all(
    leader: MemberId,
    before: &OwnHash,
    after: &HashKv,
    peers: &PeerHashes,
) -> Option<(MemberId, &'static str)> {
    let place = |hash: &HashKv| (hash.hash_revision, hash.compact_revision);
    if place(&before.asked) == place(after) && before.asked.hash != after.hash {
        return Some((leader, "found hash mismatch"));
    }
    peers.iter().find_map(|(id, hash)| {
        let hash = hash.as_ref()?;
        let why = if hash.revision > after.revision {
            "revision from follower must be less than or equal to leader's"
        } else if hash.compact_revision > after.compact_revision {
            "compact revision from follower must be less than or equal to leader's"
        } else if differs(before, hash) {
            "same compact revision then hashes must match"
        } else {
            return None;
        };
        Some((*id, why))
    })
}

/// The members whose hashes of the whole key space differ from the majority's; 0 if no hash has a
/// majority. Empty if none differs.
#[must_use]
pub fn outvoted(leader: MemberId, own: &OwnHash, peers: &PeerHashes) -> Vec<MemberId> {
    let alike = |hash: HashKv| match hash.hash == own.compacting {
        true => HashKv {
            hash: own.asked.hash,
            ..hash
        },
        false => hash,
    };
    let peers: Vec<_> = peers
        .iter()
        .map(|(id, hash)| (*id, hash.map(alike)))
        .collect();
    compare_compactions((leader, &own.asked), &peers).unwrap_or_default()
}

/// Whether a member with this hash of its newest revision has not applied the compaction at `revision`. Its hash
/// of that revision then proves no difference: see [`OwnHash::compacting`].
#[must_use]
pub fn is_behind(newest: &HashKv, revision: Revision) -> bool {
    // After a compaction at revision 0, a question for the newest hash gets the hash of that, as in etcd.
    newest.hash_revision >= revision && newest.compact_revision < revision.get()
}

/// What the hashes of one compaction show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Not all could be compared: an older compaction may show more.
    Unknown,
    /// All members have the same.
    Equal,
    /// These members differ, as far as one check can tell.
    Suspected(Vec<MemberId>),
    /// These members differ; 0 if no hash has a majority.
    Different(Vec<MemberId>),
}

/// The leader's check of the hashes of compactions, from one round to the next.
#[derive(Clone, Debug, Default)]
pub struct CompactionCheck {
    /// The newest compaction that was equal everywhere.
    equal: Revision,
    /// The compaction that differed in the last round, and in this one.
    suspected: Option<Revision>,
    different: Option<Revision>,
}

impl CompactionCheck {
    /// Begins a round. Of the compactions that this member has hashes of, newest first, it gives
    /// those to be compared; the first with a verdict ends the round.
    pub fn begin(&mut self, hashed: impl Iterator<Item = Revision>) -> Vec<Revision> {
        self.suspected = self.different.take();
        hashed
            .take_while(|revision| *revision > self.equal)
            .collect()
    }

    /// Judges the hashes of the compaction at `revision`.
    pub fn judge(
        &mut self,
        revision: Revision,
        leader: (MemberId, &HashKv),
        peers: &PeerHashes,
    ) -> Verdict {
        match compare_compactions(leader, peers) {
            None => Verdict::Unknown,
            Some(wrong) if wrong.is_empty() => {
                self.equal = revision;
                Verdict::Equal
            }
            Some(wrong) => {
                self.different = Some(revision);
                if self.suspected == Some(revision) {
                    Verdict::Different(wrong)
                } else {
                    Verdict::Suspected(wrong)
                }
            }
        }
    }
}

/// The members that do not have what the majority has; none if all have the same. `None` if some
/// could not be compared and no difference was seen.
fn compare_compactions(
    (leader, own): (MemberId, &HashKv),
    peers: &PeerHashes,
) -> Option<Vec<MemberId>> {
    let mut members: BTreeMap<u32, Vec<MemberId>> = BTreeMap::from([(own.hash, vec![leader])]);
    let mut compared = 0;
    for (id, hash) in peers {
        let begins_alike = |hash: &&HashKv| hash.compact_revision == own.compact_revision;
        if let Some(hash) = hash.as_ref().filter(begins_alike) {
            members.entry(hash.hash).or_default().push(*id);
            compared += 1;
        }
    }
    if members.len() == 1 {
        return (compared == peers.len() && compared > 0).then(Vec::new);
    }
    let members_count = peers.len() + 1;
    let quorum = members_count / 2 + 1;
    let Some(right) = members.values().position(|ids| ids.len() >= quorum) else {
        return Some(vec![MemberId(0)]);
    };
    let groups = members.into_values().enumerate();
    let wrong = groups.filter(|(at, _)| *at != right);
    Some(wrong.flat_map(|(_, ids)| ids).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEADER: MemberId = MemberId(1);
    const AT: Revision = Revision(10);

    fn hash(hash: u32, revision: i64, compact_revision: i64) -> HashKv {
        HashKv {
            revision: Revision(revision),
            hash,
            compact_revision,
            hash_revision: AT,
        }
    }

    fn own(crc: u32, revision: i64, compact_revision: i64) -> OwnHash {
        OwnHash {
            asked: hash(crc, revision, compact_revision),
            compacting: crc,
        }
    }

    fn peers(hashes: &[Option<(u32, i64)>]) -> Vec<(MemberId, Option<HashKv>)> {
        let ids = (2..).map(MemberId);
        let hashes = hashes
            .iter()
            .map(|given| given.map(|(crc, compacted)| hash(crc, 10, compacted)));
        ids.zip(hashes).collect()
    }

    #[test]
    fn a_compaction_shows_who_differs_from_the_majority() {
        let own = hash(7, 10, 5);
        let verdict = |hashes: &[Option<(u32, i64)>]| {
            CompactionCheck::default().judge(AT, (LEADER, &own), &peers(hashes))
        };
        let wrong = |ids: &[u64]| Verdict::Suspected(ids.iter().copied().map(MemberId).collect());
        assert_eq!(verdict(&[Some((7, 5)), Some((7, 5))]), Verdict::Equal);
        assert_eq!(verdict(&[Some((7, 5)), None]), Verdict::Unknown);
        assert_eq!(verdict(&[Some((7, 5)), Some((8, 4))]), Verdict::Unknown);
        assert_eq!(verdict(&[]), Verdict::Unknown);
        assert_eq!(verdict(&[Some((7, 5)), Some((8, 5))]), wrong(&[3]));
        assert_eq!(verdict(&[Some((8, 5)), Some((8, 5))]), wrong(&[1]));
        assert_eq!(verdict(&[Some((8, 5)), Some((9, 5))]), wrong(&[0]));
        assert_eq!(verdict(&[Some((8, 5)), None]), wrong(&[0]));
    }

    #[test]
    fn a_difference_counts_in_the_second_round_in_a_row() {
        let own = hash(7, 10, 5);
        let (equal, different) = (
            peers(&[Some((7, 5)); 2]),
            peers(&[Some((7, 5)), Some((8, 5))]),
        );
        let mut check = CompactionCheck::default();
        let mut round = |peers: &PeerHashes| {
            assert_eq!(check.begin([AT].into_iter()), [AT]);
            check.judge(AT, (LEADER, &own), peers)
        };
        let wrong = || vec![MemberId(3)];
        assert_eq!(round(&different), Verdict::Suspected(wrong()));
        assert_eq!(round(&peers(&[None, None])), Verdict::Unknown);
        assert_eq!(round(&different), Verdict::Suspected(wrong()));
        assert_eq!(round(&different), Verdict::Different(wrong()));
        assert_eq!(round(&equal), Verdict::Equal);
        assert!(check.begin([AT].into_iter()).is_empty(), "it is settled");
    }

    #[test]
    fn a_comparison_of_everything_names_one_member() {
        let (before, after) = (own(7, 10, 5), hash(9, 12, 6));
        let named = |other: HashKv| {
            let peers = [(MemberId(2), None), (MemberId(3), Some(other))];
            compare_all(LEADER, &before, &after, &peers).map(|(id, _)| id)
        };
        assert_eq!(named(hash(7, 12, 5)), None);
        assert_eq!(
            named(hash(8, 12, 6)),
            None,
            "it begins at another compaction"
        );
        assert_eq!(named(hash(8, 12, 5)), Some(MemberId(3)));
        assert_eq!(named(hash(7, 13, 5)), Some(MemberId(3)));
        assert_eq!(named(hash(7, 12, 7)), Some(MemberId(3)));
        let emptied = OwnHash {
            compacting: 8,
            ..before
        };
        let compacted_there = [(MemberId(3), Some(hash(8, 12, 5)))];
        assert_eq!(
            compare_all(LEADER, &emptied, &after, &compacted_there),
            None
        );
        let changed = hash(8, 10, 5);
        let found = compare_all(LEADER, &before, &changed, &[]);
        assert_eq!(found.map(|(id, _)| id), Some(LEADER));
    }

    #[test]
    fn only_a_hash_of_the_newest_revision_shows_that_a_member_is_behind() {
        assert!(is_behind(&hash(1, 10, 9), AT));
        assert!(!is_behind(&hash(1, 10, 10), AT));
        let of_compaction_at_0 = HashKv {
            hash_revision: Revision(0),
            ..hash(1, 10, -1)
        };
        assert!(!is_behind(&of_compaction_at_0, AT));
    }
}

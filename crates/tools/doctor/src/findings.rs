//! What is wrong with a cluster, and what to do about it.

use tenet_cli::print::size::bytes_si;
use tenet_proto::etcdserverpb::{AlarmType, StatusResponse};

use crate::{Cluster, Page, Seen};

/// Entries by which a member may be behind without a reason.
const BEHIND_MAX: u64 = 10_000;
/// The part of the quota from which on space is short.
const QUOTA_SHARE_MAX: f64 = 0.8;
/// A slow sync of the WAL, and a very slow one, in seconds.
const SYNC_SLOW_S: f64 = 0.016;
const SYNC_VERY_SLOW_S: f64 = 0.128;
/// Seconds by which clocks may differ.
const CLOCKS_APART_MAX_S: f64 = 2.0;
/// Leader changes in an hour that need no explanation.
const LEADER_CHANGES_PER_HOUR_MAX: f64 = 6.0;
const HOUR_S: f64 = 3_600.0;
/// A day, and time for a nightly snapshot to be late.
const SNAPSHOT_AGE_MAX_S: f64 = 25.0 * HOUR_S;
/// Days before the end of a certificate at which it should be replaced.
const CERTIFICATE_DAYS_MIN: f64 = 21.0;

/// How bad something is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weight {
    /// Requests fail.
    Critical,
    /// It will fail if nothing is done.
    Warning,
    /// It could be better.
    Advice,
}

impl Weight {
    /// Its name in capitals.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Weight::Critical => "CRITICAL",
            Weight::Warning => "WARNING",
            Weight::Advice => "ADVICE",
        }
    }
}

/// Something that is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// How bad it is.
    pub weight: Weight,
    /// What is wrong, in one sentence.
    pub what: String,
    /// What to do, in sentences and commands.
    pub remedy: String,
}

fn finding(weight: Weight, what: String, remedy: impl Into<String>) -> Option<Finding> {
    let remedy = remedy.into();
    Some(Finding {
        weight,
        what,
        remedy,
    })
}

/// All findings, the worst first.
#[must_use]
pub fn findings(cluster: &Cluster) -> Vec<Finding> {
    if let [seen] = &cluster.seen[..]
        && seen.standby_lag_s().is_some()
    {
        return Vec::from_iter(crate::backup::standby(seen));
    }
    // Every cluster has a voter, so this list is from a member that has not applied its log.
    if cluster.voters().next().is_none() {
        return Vec::from_iter(finding(
            Weight::Critical,
            "the member that was asked does not know its cluster yet".to_owned(),
            "Ask another member. If it stays so, its log says what it waits for.",
        ));
    }
    let mut found: Vec<Finding> = Vec::new();
    found.extend(cluster.leader());
    found.extend(cluster.alarms.iter().filter_map(|alarm| {
        cluster.alarm(AlarmType::try_from(alarm.alarm).ok()?, alarm.member_id)
    }));
    for seen in &cluster.seen {
        let repairs = crate::repairs::repairs(seen);
        let is_explained = seen.page.is_out_of_service() && !repairs.is_empty();
        found.extend(repairs);
        found.extend(crate::backup::backup(seen));
        match &seen.status {
            Err(_) if is_explained => {}
            Err(error) => found.extend(cluster.silent(seen, error)),
            Ok(status) => found.extend(cluster.member(seen, status)),
        }
    }
    found.extend(
        [cluster.versions(), cluster.tolerance(), cluster.backup()]
            .into_iter()
            .flatten(),
    );
    found.sort_by_key(|finding| finding.weight);
    found
}

/// What follows from the metrics of some endpoints alone, or from why there are none: for a cluster
/// that does not list its members. Empty if one of them has a leader.
#[must_use]
pub fn findings_of_endpoints(pages: &[(String, Result<Page, String>)]) -> Vec<Finding> {
    let of = |(endpoint, page): &(String, Result<Page, String>)| match page {
        Err(error) => finding(
            Weight::Critical,
            format!("{endpoint} does not answer: {error}"),
            "Look at the member's log: it may be down, or wait for a quorum before it serves. \
             Otherwise check the address and the flags for TLS.",
        ),
        Ok(page) if page.value("etcd_server_has_leader") == Some(0.0) => finding(
            Weight::Critical,
            format!("{endpoint} has no leader, so writes and log-ins fail"),
            NO_QUORUM,
        ),
        Ok(_) => None,
    };
    pages
        .iter()
        .map(of)
        .collect::<Option<_>>()
        .unwrap_or_default()
}

const NO_QUORUM: &str = "Start the members that do not answer. If their data is lost, run \
                         \"tenet recover\" with the others, or restore the backup.";

impl Cluster {
    fn has_leader(&self) -> bool {
        self.answers().any(|status| status.leader != 0)
    }

    fn answers(&self) -> impl Iterator<Item = &StatusResponse> {
        self.seen
            .iter()
            .filter_map(|seen| seen.status.as_ref().ok())
    }

    /// The entries that a member has applied fewer than the foremost one; `None` if its status does
    /// not tell.
    #[must_use]
    pub fn behind(&self, status: &StatusResponse) -> Option<u64> {
        status.header.as_ref()?;
        let applied = self.answers().map(|status| status.raft_applied_index);
        Some(applied.max()?.saturating_sub(status.raft_applied_index))
    }

    fn voters(&self) -> impl Iterator<Item = &Seen> {
        self.seen.iter().filter(|seen| !seen.member.is_learner)
    }

    fn name_of(&self, id: u64) -> String {
        let found = self.seen.iter().find(|seen| seen.member.id == id);
        found.map_or_else(|| format!("{id:x}"), Seen::name)
    }

    fn leader(&self) -> Option<Finding> {
        if self.has_leader() {
            return None;
        }
        let voters = self.voters().count();
        let up = self.voters().filter(|seen| seen.status.is_ok()).count();
        let needed = voters / 2 + 1;
        let what = format!(
            "there is no leader, so writes fail: {up} of {voters} members answer, {needed} are needed"
        );
        let remedy = if up < needed {
            NO_QUORUM
        } else {
            "They cannot reach each other: check the peer URLs and port 2380 between them."
        };
        finding(Weight::Critical, what, remedy)
    }

    fn alarm(&self, alarm: AlarmType, member: u64) -> Option<Finding> {
        let (name, program) = (self.name_of(member), self.program);
        let revision = self.answers().filter_map(|status| status.header.as_ref());
        let revision = revision.map(|header| header.revision).max().unwrap_or(0);
        match alarm {
            AlarmType::Nospace => finding(
                Weight::Critical,
                format!("{name} has no space left (NOSPACE), so all writes are rejected"),
                format!(
                    "Delete keys, free the disk, or raise --quota-backend-bytes. Then:\n\
                     {program} compact {revision}\n{program} alarm disarm"
                ),
            ),
            AlarmType::Corrupt => finding(
                Weight::Critical,
                format!(
                    "the data of {name} is damaged or differs (CORRUPT): all writes are rejected"
                ),
                format!(
                    "Check its disk, then replace it by a new member. Then:\n{program} alarm disarm"
                ),
            ),
            AlarmType::None => None,
        }
    }

    fn silent(&self, seen: &Seen, error: &str) -> Option<Finding> {
        let (name, program, id) = (seen.name(), self.program, seen.member.id);
        let mut remedy = "Look at its log, and start it.".to_owned();
        if self.has_leader() {
            remedy += &format!(
                " If its machine is gone, use \"tenet ctl member replace\", or remove it:\n\
                 {program} member remove {id:x}"
            );
        }
        finding(
            Weight::Warning,
            format!("{name} does not answer: {error}"),
            remedy,
        )
    }

    fn member(&self, seen: &Seen, status: &StatusResponse) -> Vec<Finding> {
        let found = [
            self.space(seen, status),
            self.lag(seen, status),
            disk(seen),
            self.learner(seen, status),
            clock(seen),
            elections(seen),
            files(seen),
        ];
        let mut found: Vec<Finding> = found.into_iter().flatten().collect();
        found.extend(certificates(seen));
        found
    }

    fn space(&self, seen: &Seen, status: &StatusResponse) -> Option<Finding> {
        let share = status.db_size_in_use as f64 / status.db_size_quota as f64;
        if status.db_size_quota <= 0 || share < QUOTA_SHARE_MAX {
            return None;
        }
        let revision = status.header.as_ref().map_or(0, |header| header.revision);
        let quota = bytes_si(u64::try_from(status.db_size_quota).unwrap_or(0));
        finding(
            Weight::Warning,
            format!(
                "{} uses {:.0} % of its quota of {quota}",
                seen.name(),
                share * 100.0
            ),
            format!(
                "Old versions of keys may take most of it:\n{} compact {revision}\n\
                 Otherwise delete keys, or raise --quota-backend-bytes on all members.",
                self.program
            ),
        )
    }

    fn lag(&self, seen: &Seen, status: &StatusResponse) -> Option<Finding> {
        let behind = self.behind(status)?;
        if behind <= BEHIND_MAX {
            return None;
        }
        finding(
            Weight::Warning,
            format!("{} is {behind} entries behind the others", seen.name()),
            "It catches up by itself if it has just started. If not, its disk, CPU or network is too \
             slow.",
        )
    }

    fn learner(&self, seen: &Seen, status: &StatusResponse) -> Option<Finding> {
        let ready = self.behind(status)? <= BEHIND_MAX;
        if !seen.member.is_learner || !ready {
            return None;
        }
        finding(
            Weight::Advice,
            format!(
                "{} is a learner that has caught up, and does not vote yet",
                seen.name()
            ),
            format!(
                "Unless it is a read replica:\n{} member promote {:x}",
                self.program, seen.member.id
            ),
        )
    }

    fn versions(&self) -> Option<Finding> {
        let mut versions: Vec<&str> = self.answers().map(|status| &*status.version).collect();
        versions.sort_unstable();
        versions.dedup();
        let downgrade = self
            .answers()
            .find_map(|status| status.downgrade_info.as_ref());
        if let Some(info) = downgrade.filter(|info| info.enabled) {
            return finding(
                Weight::Warning,
                format!(
                    "a downgrade to {} has begun and is not complete",
                    info.target_version
                ),
                format!(
                    "Replace the program of the other members, or end it:\n{} downgrade cancel",
                    self.program
                ),
            );
        }
        if versions.len() <= 1 {
            return None;
        }
        finding(
            Weight::Advice,
            format!(
                "the members have different versions: {}",
                versions.join(", ")
            ),
            "This is normal during an upgrade. Complete it soon.",
        )
    }

    /// How many members may fail.
    fn tolerance(&self) -> Option<Finding> {
        let voters = self.voters().count();
        let up = self.voters().filter(|seen| seen.status.is_ok()).count();
        let needed = voters / 2 + 1;
        if voters > 1 && up == needed && up < voters {
            return finding(
                Weight::Warning,
                format!(
                    "no other member may fail: {up} of {voters} answer, and {needed} are needed"
                ),
                "Bring the missing ones back first.",
            );
        }
        if voters > 2 && voters % 2 == 1 {
            return None;
        }
        let what = match voters {
            1 => "there is one member: if it fails, the cluster does".to_owned(),
            _ => format!(
                "{voters} members stand no more failures than {}",
                voters - 1
            ),
        };
        let url = self.voters().find_map(|seen| seen.member.peer_urls.first());
        finding(
            Weight::Advice,
            what,
            format!(
                "Have three or five. Start a further one with its own name and URLs, and:\n\
                 --join {}",
                url.map_or("URL", String::as_str)
            ),
        )
    }

    fn backup(&self) -> Option<Finding> {
        let mut answered = self.seen.iter().filter(|seen| seen.status.is_ok());
        let is_old = |age_s: f64| age_s > SNAPSHOT_AGE_MAX_S;
        let none = answered.all(|seen| seen.page.snapshot_age_s().is_some_and(is_old));
        let has_archive = self.seen.iter().any(|seen| seen.backup_age_s().is_some());
        if !none || has_archive || self.answers().next().is_none() {
            return None;
        }
        finding(
            Weight::Advice,
            "no snapshot was taken for a day or more".to_owned(),
            format!(
                "Start the members with --backup-url, or take one:\n{} snapshot save backup.db",
                self.program
            ),
        )
    }
}

fn disk(seen: &Seen) -> Option<Finding> {
    let p99_s = seen.page.sync_p99_s()?;
    if p99_s <= SYNC_SLOW_S {
        return None;
    }
    let weight = if p99_s > SYNC_VERY_SLOW_S {
        Weight::Warning
    } else {
        Weight::Advice
    };
    let time = match p99_s {
        p99_s if p99_s.is_finite() => format!("up to {:.0} ms", p99_s * 1e3),
        _ => "more than 8 s".to_owned(),
    };
    finding(
        weight,
        format!(
            "the disk of {} is slow: a sync takes {time}, and each write waits for one",
            seen.name()
        ),
        "Give the log a local SSD of its own (--wal-dir), and look for other programs that write to \
         this disk.",
    )
}

fn clock(seen: &Seen) -> Option<Finding> {
    let ahead_s = seen.page.clock_ahead_s()?;
    if ahead_s.abs() <= CLOCKS_APART_MAX_S {
        return None;
    }
    let way = if ahead_s > 0.0 { "ahead of" } else { "behind" };
    finding(
        Weight::Warning,
        format!(
            "the clock of {} is {:.0} s {way} this machine's",
            seen.name(),
            ahead_s.abs()
        ),
        "Certificates and logs need right clocks: check chrony or systemd-timesyncd on both.",
    )
}

fn elections(seen: &Seen) -> Option<Finding> {
    let changes = seen.page.value("etcd_server_leader_changes_seen_total")?;
    let hours = (seen.page.uptime_s()? / HOUR_S).max(1.0);
    if changes / hours <= LEADER_CHANGES_PER_HOUR_MAX {
        return None;
    }
    finding(
        Weight::Warning,
        format!(
            "{} has seen {changes:.0} changes of the leader in {hours:.0} h",
            seen.name()
        ),
        "The network or a disk stalls for longer than --election-timeout. Look for slow syncs above, \
         or raise it on all members.",
    )
}

fn files(seen: &Seen) -> Option<Finding> {
    let near_limit = |metric: &str, what: &str| {
        let used = seen.page.value(&format!("{metric}_used"))?;
        let limit = seen.page.value(&format!("{metric}_limit"))?;
        let name = seen.name();
        (used >= 0.8 * limit).then(|| format!("{name} uses {used:.0} of {limit:.0} {what}"))
    };
    let connections = near_limit("tenet_client_connections", "client connections");
    finding(
        Weight::Warning,
        connections.or_else(|| near_limit("os_fd", "file descriptors"))?,
        "At the limit, new connections wait. Look for a client that leaks them, or raise the limit \
         of file descriptors (LimitNOFILE= in systemd).",
    )
}

/// The certificates and trusted authorities of a member that end soon.
fn certificates(seen: &Seen) -> Vec<Finding> {
    let own = ending(
        seen,
        "tenet_tls_certificate_days_left",
        "the certificate",
        "Replace the files. They are read again without a restart.",
    );
    let trusted = ending(
        seen,
        "tenet_tls_authority_days_left",
        "a trusted authority",
        "Add a new authority to the file, replace the certificates, then remove the old authority \
         (tenet init --renew-authority). No restart is needed.",
    );
    own.into_iter().chain(trusted).collect()
}

/// The findings of one metric of days left.
fn ending(seen: &Seen, name: &str, subject: &str, advice: &'static str) -> Vec<Finding> {
    let soon = seen
        .page
        .family(name)
        .filter(|(_, days)| *days < CERTIFICATE_DAYS_MIN);
    let told = soon.filter_map(|(series, days)| {
        let whom = if series.contains("\"peer\"") {
            "peers"
        } else {
            "clients"
        };
        let (weight, what) = if days <= 0.0 {
            (Weight::Critical, "has ended".to_owned())
        } else {
            (Weight::Warning, format!("ends in {days:.0} days"))
        };
        finding(
            weight,
            format!("{subject} of {} for {whom} {what}", seen.name()),
            advice,
        )
    });
    told.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, UNIX_EPOCH};
    use tenet_proto::etcdserverpb::{AlarmMember, Member, ResponseHeader};

    fn seen(id: u64, metrics: &str) -> Seen {
        Seen {
            member: Member {
                id,
                name: format!("m{id}"),
                client_urls: vec![format!("http://m{id}:2379")],
                ..Member::default()
            },
            status: Ok(StatusResponse {
                header: Some(ResponseHeader {
                    revision: 70,
                    ..ResponseHeader::default()
                }),
                version: "3.7.1".to_owned(),
                leader: 1,
                raft_applied_index: 100_000,
                db_size_in_use: 1_000,
                db_size_quota: 10_000,
                ..StatusResponse::default()
            }),
            page: Page::parse(metrics, UNIX_EPOCH + Duration::from_secs(100 * 3_600)),
        }
    }

    fn three() -> Cluster {
        Cluster {
            seen: (1..=3).map(|id| seen(id, "")).collect(),
            alarms: Vec::new(),
            program: "etcdctl",
        }
    }

    fn status(cluster: &mut Cluster, at: usize) -> &mut StatusResponse {
        cluster.seen[at].status.as_mut().expect("it answers")
    }

    /// The weights and texts of the findings after a change of a sound cluster.
    fn after(change: impl FnOnce(&mut Cluster)) -> Vec<String> {
        let mut cluster = three();
        change(&mut cluster);
        let found = findings(&cluster).into_iter();
        found
            .map(|finding| {
                format!(
                    "{}: {} {}",
                    finding.weight.name(),
                    finding.what,
                    finding.remedy
                )
            })
            .collect()
    }

    fn expect(found: &[String], parts: &[&str]) {
        assert_eq!(found.len(), parts.len(), "{found:#?}");
        for (found, part) in found.iter().zip(parts) {
            assert!(found.contains(part), "{part:?} is not in {found:?}");
        }
    }

    #[test]
    fn a_sound_cluster_has_no_findings() {
        expect(&after(|_| {}), &[]);
    }

    #[test]
    fn a_list_without_voters_is_not_counted() {
        let unknown = ["CRITICAL: the member that was asked does not know its cluster yet"];
        expect(&after(|cluster| cluster.seen.clear()), &unknown);
        let only_a_learner = after(|cluster| {
            cluster.seen.truncate(1);
            cluster.seen[0].member.is_learner = true;
        });
        expect(&only_a_learner, &unknown);
    }

    #[test]
    fn a_member_that_tells_only_its_version_is_not_behind() {
        let terse = StatusResponse {
            version: "3.7.1".to_owned(),
            ..StatusResponse::default()
        };
        expect(&after(|cluster| *status(cluster, 2) = terse), &[]);
    }

    #[test]
    fn the_worst_comes_first_with_what_to_type() {
        let found = after(|cluster| {
            cluster.seen[2].status = Err("connection refused".to_owned());
            cluster.alarms.push(AlarmMember {
                member_id: 2,
                alarm: AlarmType::Nospace.into(),
            });
        });
        expect(
            &found,
            &[
                "CRITICAL: m2 (http://m2:2379) has no space left",
                "WARNING: m3 (http://m3:2379) does not answer: connection refused",
                "WARNING: no other member may fail: 2 of 3",
            ],
        );
        assert!(found[0].ends_with("etcdctl compact 70\netcdctl alarm disarm"));
        let found = after(|cluster| {
            cluster.seen[1].status = Err("timeout".to_owned());
            cluster.seen[2].status = Err("timeout".to_owned());
            status(cluster, 0).leader = 0;
        });
        assert!(found[0].contains("there is no leader, so writes fail: 1 of 3 members answer, 2"));
        assert!(
            !found.concat().contains("member remove"),
            "it needs a quorum"
        );
    }

    #[test]
    fn a_new_member_is_told_where_to_join() {
        let found = after(|cluster| {
            cluster.seen.truncate(1);
            cluster.seen[0].member.peer_urls = vec!["https://m1:2380".to_owned()];
        });
        expect(&found, &["--join https://m1:2380"]);
    }

    #[test]
    fn endpoints_explain_a_failure_unless_one_has_a_leader() {
        let found = |metrics: &str| {
            let up = ("a:2379".to_owned(), Ok(seen(1, metrics).page));
            let found = findings_of_endpoints(&[up, ("b:2379".into(), Err("refused".into()))]);
            Vec::from_iter(found.into_iter().map(|finding| finding.what))
        };
        let both = ["a:2379 has no leader", "b:2379 does not answer: refused"];
        expect(&found("etcd_server_has_leader 0"), &both);
        expect(&found("etcd_server_has_leader 1"), &[]);
    }

    #[test]
    fn members_are_checked_for_space_lag_and_versions() {
        expect(
            &after(|c| status(c, 1).db_size_in_use = 9_000),
            &["uses 90 % of its quota"],
        );
        expect(
            &after(|c| status(c, 1).raft_applied_index = 1),
            &["is 99999 entries behind"],
        );
        expect(
            &after(|c| status(c, 1).version = "3.6.0".to_owned()),
            &["ADVICE: the members have different versions: 3.6.0, 3.7.1"],
        );
        expect(
            &after(|c| c.seen[2].member.is_learner = true),
            &["member promote 3", "2 members"],
        );
        expect(&after(|c| c.seen.truncate(1)), &["there is one member"]);
    }

    #[test]
    fn metrics_show_disks_clocks_certificates_and_backups() {
        let with = |metrics: &str| after(|cluster| cluster.seen[1] = seen(2, metrics));
        let sync = "etcd_disk_wal_fsync_duration_seconds_bucket{le=";
        let slow = format!("{sync}\"0.008\"}} 0\n{sync}\"0.256\"}} 500\n{sync}\"+Inf\"}} 500\n");
        expect(
            &with(&slow),
            &["WARNING: the disk of m2 (http://m2:2379) is slow: a sync takes up to 256 ms"],
        );
        expect(
            &with("tenet_time_seconds 359990"),
            &["is 10 s behind this machine's"],
        );
        expect(
            &with("tenet_tls_certificate_days_left{listener=\"peer\"} 3.5"),
            &["for peers ends in 4 days"],
        );
        expect(
            &with("tenet_tls_authority_days_left{listener=\"client\"} -1"),
            &["CRITICAL: a trusted authority of m2 (http://m2:2379) for clients has ended"],
        );
        expect(
            &with("process_start_time_seconds 352800\netcd_server_leader_changes_seen_total 50"),
            &["has seen 50 changes of the leader in 2 h"],
        );
        expect(
            &with("os_fd_used 900\nos_fd_limit 1000"),
            &["uses 900 of 1000 file descriptors"],
        );
        expect(
            &with("tenet_client_connections_used 600\ntenet_client_connections_limit 640"),
            &["uses 600 of 640 client connections"],
        );
        let old = "process_start_time_seconds 1000\n\
                   etcd_disk_backend_snapshot_duration_seconds_count 0";
        let all = after(|cluster| cluster.seen = (1..=3).map(|id| seen(id, old)).collect());
        expect(
            &all,
            &["no snapshot was taken for a day or more Start the members with --backup-url"],
        );
        expect(&with(old), &[]);
        let after_one = |age_s: u32| {
            let page = format!(
                "tenet_snapshot_age_seconds {age_s}\netcd_disk_backend_snapshot_duration_seconds_count 1"
            );
            after(|cluster| cluster.seen = (1..=3).map(|id| seen(id, &page)).collect())
        };
        expect(&after_one(3_600), &[]);
        expect(&after_one(200_000), &["no snapshot was taken for a day"]);
    }
}

//! Tests archives that are written by hand, and then harmed. The simulator tests those that members write.

use crate::base::Upload;
use crate::object::{Header, Link, Object};
use crate::*;
use bytes::Bytes;
use proptest::prelude::*;
use prost::Message as _;
use std::sync::Arc;
use tenet_base::{ClusterId, MemberId, Revision};
use tenet_member::{Founder, Identity, apply_logged};
use tenet_proto::etcdserverpb::{
    DeleteRangeRequest, InternalRaftRequest, PutRequest, RequestHeader,
};
use tenet_proto::raftpb::Entry;
use tenet_state::{Config, State};

const SECRET: &str = "0123456789abcdef0123456789abcdef";
const OTHER_SECRET: &str = "fedcba9876543210fedcba9876543210";

/// A cluster that writes one entry and one run each second. Revision `n + 1` is new at second `1000 + n`.
struct Writer {
    bucket: Arc<MemoryBucket>,
    archive: Archive,
    state: State,
    link: Link,
    mark: Mark,
    user: &'static str,
    runs: Vec<Name>,
}

impl Writer {
    fn new(keys: Keys) -> Writer {
        let bucket = Arc::new(MemoryBucket::default());
        let config = Config {
            member: MemberId(1),
            min_lease_ttl_s: 0,
            quota_bytes: 0,
            learners_max: 1,
        };
        Writer {
            archive: Archive::new(bucket.clone(), keys),
            bucket,
            state: State::new(config),
            link: Link::default(),
            mark: Mark {
                index: 0,
                second: 1_000,
                revision: 1,
            },
            user: "ann",
            runs: Vec::new(),
        }
    }

    /// A base at second 1001, and runs up to second 1010.
    fn usual(keys: Keys) -> Writer {
        let mut writer = Writer::new(keys);
        writer.put(1).base();
        writer.put(9);
        writer
    }

    fn put(&mut self, seconds: usize) -> &mut Writer {
        for _ in 0..seconds {
            let put = PutRequest {
                key: format!("/k/{}", self.mark.index).into(),
                value: vec![b'v'; 100].into(),
                ..PutRequest::default()
            };
            self.write(InternalRaftRequest {
                put: Some(put),
                ..InternalRaftRequest::default()
            });
        }
        self
    }

    fn write(&mut self, mut request: InternalRaftRequest) {
        let index = self.mark.index + 1;
        request.header = Some(RequestHeader {
            id: index,
            username: self.user.into(),
            ..RequestHeader::default()
        });
        let entry = Entry {
            index,
            term: 2,
            data: request.encode_to_vec().into(),
            ..Entry::default()
        };
        apply_logged(&mut self.state, &entry).unwrap();
        let mark = Mark {
            index,
            second: self.mark.second + 1,
            revision: self.state.revision().get(),
        };
        let run = Object {
            header: Header {
                cluster: 7,
                link: std::mem::replace(&mut self.link, Link::to(&entry)),
                marks: vec![std::mem::replace(&mut self.mark, mark), mark],
                ..Header::default()
            },
            entries: vec![entry],
            piece: Bytes::new(),
        };
        let name = run.name(MemberId(1), 0);
        self.runs.push(self.archive.write(name, &run).unwrap().0);
    }

    fn base(&mut self) -> Vec<Name> {
        let identity = Identity {
            cluster: ClusterId(7),
            member: MemberId(1),
        };
        let unix_ms = 1_000 * self.mark.second as u64;
        let now = Now { ms: 0, unix_ms };
        let mut upload = Upload::of(self.state.export(), self.link.clone(), (identity, 0), now);
        while !upload.write(&self.archive, 100).unwrap().2 {}
        upload.parts
    }

    fn harm(&self, name: &Name, harm: impl FnOnce(&mut Vec<u8>)) {
        let mut objects = self.bucket.0.lock();
        let object = objects.get_mut(&name.to_string()).unwrap();
        let mut bytes = object.to_vec();
        harm(&mut bytes);
        *object = bytes.into();
    }

    fn lose(&self, name: &Name) -> Vec<u8> {
        self.bucket
            .0
            .lock()
            .remove(&name.to_string())
            .unwrap()
            .into()
    }

    fn restore(&self, target: Target) -> Result<i64, String> {
        let restored = Reader::open(&self.archive).and_then(|mut reader| {
            let point = reader.locate(target)?;
            Replay::to(&mut reader, &point, &mut InMemory)
        });
        let revision = restored.map(|replay| replay.state.revision().get());
        revision.map_err(|error| error.to_string())
    }

    /// Checks that a restore fails with these words, and that the second that it offers can be had.
    #[track_caller]
    fn refuses(&self, target: Target, words: &[&str], nearest: i64) {
        let error = self.restore(target).unwrap_err();
        let offer = format!("can be had is {}", Utc(nearest));
        assert!(
            words.iter().all(|word| error.contains(word)) && error.ends_with(&offer),
            "{error}"
        );
        self.restore(Target::Second(nearest)).unwrap();
    }
}

fn both_kinds() -> [Keys; 2] {
    [Keys::default(), Keys::parse(SECRET).unwrap()]
}

#[test]
fn every_second_and_revision_is_restored() {
    for keys in both_kinds() {
        let mut writer = Writer::usual(keys);
        writer.base();
        writer.put(5);
        for n in 1..=15 {
            assert_eq!(writer.restore(Target::Second(1_000 + n)), Ok(n + 1));
            assert_eq!(writer.restore(Target::Revision(n + 1)), Ok(n + 1));
        }
        assert_eq!(writer.restore(Target::Latest), Ok(16));
        writer.refuses(Target::Second(1_000), &["before the beginning"], 1_001);
        writer.refuses(Target::Second(1_016), &["after the end"], 1_015);
        writer.refuses(Target::Revision(17), &["the nearest one is 16"], 1_015);
    }
}

#[test]
fn a_harmed_run_is_named_with_the_second_before_it() {
    type Harm = fn(&Writer, &Name);
    let harms: [(Harm, &str); 6] = [
        (
            |all, run| all.harm(run, |bytes| bytes.truncate(bytes.len() - 1)),
            "is damaged",
        ),
        (|all, run| all.harm(run, Vec::clear), "is damaged"),
        (
            |all, run| all.harm(run, |bytes| bytes[20] ^= 1),
            "is damaged",
        ),
        (
            |all, run| all.harm(run, |bytes| bytes[8] = 2),
            "newer release",
        ),
        (
            |all, run| {
                let other = all.bucket.0.lock()[&all.runs[8].to_string()].to_vec();
                all.harm(run, |bytes| *bytes = other);
            },
            "renamed",
        ),
        (
            |all, run| {
                let mut stranger = Writer::new((*all.archive.keys()).clone());
                stranger.user = "bob";
                let other = stranger.put(10).lose(run);
                all.harm(run, |bytes| *bytes = other);
            },
            "another history",
        ),
    ];
    for keys in both_kinds() {
        for (harm, words) in harms {
            let writer = Writer::usual(keys.clone());
            harm(&writer, &writer.runs[5]);
            for target in [Target::Latest, Target::Second(1_008), Target::Revision(9)] {
                writer.refuses(target, &[&writer.runs[5].to_string(), words], 1_005);
            }
            let mut reader = Reader::open(&writer.archive).unwrap();
            assert!(verify(&mut reader, Scope::All, &mut InMemory).is_err());
        }
    }
}

#[test]
fn a_missing_run_is_a_gap_until_the_next_base() {
    let mut writer = Writer::usual(Keys::default());
    writer.lose(&writer.runs[5]);
    let around = [writer.runs[4].to_string(), writer.runs[6].to_string()];
    let words = ["entries 6 to 6 are missing", &around[0], &around[1]];
    for target in [Target::Latest, Target::Second(1_007), Target::Revision(8)] {
        writer.refuses(target, &words, 1_005);
    }
    writer.base();
    assert_eq!(writer.put(2).restore(Target::Latest), Ok(13));
    writer.refuses(Target::Second(1_009), &words, 1_010);
    assert_eq!(Reader::open(&writer.archive).unwrap().gaps().len(), 1);
}

#[test]
fn an_older_base_stands_in_for_a_harmed_one() {
    let mut writer = Writer::usual(Keys::default());
    let parts = writer.base();
    writer.harm(&parts[1], |bytes| bytes[12] ^= 4);
    assert_eq!(writer.put(1).restore(Target::Latest), Ok(12));
    writer.lose(&parts[1]);
    assert_eq!(writer.restore(Target::Latest), Ok(12));
    assert_eq!(
        Reader::open(&writer.archive).unwrap().gaps(),
        [format!("{} is missing", parts[1])]
    );

    let mut writer = Writer::new(Keys::default());
    let parts = writer.put(3).base();
    writer.lose(&parts[1]);
    let error = writer.restore(Target::Latest).unwrap_err();
    assert!(
        error.contains(&parts[1].to_string()) && error.contains("Nothing"),
        "{error}"
    );
}

#[test]
fn keys_are_changed_and_plain_objects_need_consent() {
    let keys = |text: String| Keys::parse(&text).unwrap();
    let mut writer = Writer::usual(Keys::default());
    writer.archive.set_keys(keys(SECRET.to_owned()));
    let error = writer.put(2).restore(Target::Latest).unwrap_err();
    assert!(error.contains("is not encrypted"), "{error}");
    writer.archive.set_keys(keys(format!(
        "# new\r\n {OTHER_SECRET} \r\n\r\n{SECRET}\nnone"
    )));
    assert_eq!(writer.put(2).restore(Target::Latest), Ok(15));
    writer
        .archive
        .set_keys(keys(format!("{OTHER_SECRET}\nnone")));
    let lacking = format!(
        "encrypted with key {}",
        keys(SECRET.to_owned()).ids().next().unwrap()
    );
    writer.refuses(Target::Latest, &[&lacking], 1_010);
    for text in ["", "# none", "password", &format!("{SECRET} # mine")] {
        let error = Keys::parse(text).unwrap_err();
        assert!(
            error.contains("openssl rand") && !error.contains(SECRET),
            "{error}"
        );
    }
}

#[test]
fn a_clock_that_jumps_restores_no_wrong_second() {
    let mut writer = Writer::usual(Keys::default());
    writer.put(90).mark.second = 5_000;
    writer.put(10).mark.second = 1_050;
    writer.put(10);
    writer.refuses(
        Target::Second(2_000),
        &["nothing was recorded", "clock jumped"],
        1_100,
    );
    assert_eq!(writer.restore(Target::Second(5_005)), Ok(106));
    assert_eq!(writer.restore(Target::Second(1_030)), Ok(31));
    assert_eq!(writer.restore(Target::Latest), Ok(121));
    let error = writer.restore(Target::Second(1_055)).unwrap_err();
    assert!(
        error.contains("more than once") && error.contains("56, 116"),
        "{error}"
    );
}

#[test]
fn a_second_on_both_sides_of_a_gap_has_the_later_state() {
    let mut writer = Writer::usual(Keys::default());
    writer.put(1).mark.second = 1_010;
    writer.lose(&writer.runs[10]);
    writer.base();
    assert_eq!(writer.restore(Target::Second(1_010)), Ok(12));
}

#[test]
fn a_run_with_only_an_old_mark_adds_no_second() {
    let mut writer = Writer::usual(Keys::default());
    writer.put(30);
    let read = |at: usize| writer.archive.read(&writer.runs[at]).unwrap();
    let mut again = read(39);
    again.header.marks = vec![read(0).header.marks[0]];
    writer.lose(&writer.runs[39]);
    writer
        .archive
        .write(again.name(MemberId(2), 0), &again)
        .unwrap();
    writer.refuses(Target::Second(1_000), &["before the beginning"], 1_001);
    assert_eq!(writer.restore(Target::Second(1_035)), Ok(36));
}

#[test]
fn retention_counts_covered_seconds_whatever_the_clock_says() {
    let mut writer = Writer::usual(Keys::default());
    for _ in 0..4 {
        writer.base();
        writer.put(10);
    }
    writer.mark.second = 1_000_000;
    writer.put(5);
    let catalog = writer.archive.catalog().unwrap();
    let expire =
        |retention_s| Policy::keeping(retention_s).expired(&catalog, &catalog.chains(), 1_000_005);
    assert_eq!(expire(100), None);
    let (base, expired) = expire(20).unwrap();
    assert_eq!(base.mark.second, 1_030);
    writer.archive.delete(&expired).unwrap();
    assert_eq!(writer.restore(Target::Second(1_035)), Ok(36));
    writer.refuses(Target::Second(1_028), &["before the beginning"], 1_030);
}

#[test]
fn verify_finds_a_base_that_the_entries_do_not_lead_to() {
    let mut writer = Writer::usual(Keys::default());
    let mut twin = Writer::usual(Keys::default());
    let put = |value: &'static str| InternalRaftRequest {
        put: Some(PutRequest {
            key: "k".into(),
            value: value.into(),
            ..PutRequest::default()
        }),
        ..InternalRaftRequest::default()
    };
    writer.write(put("shipped"));
    twin.write(put("applied"));
    let verified = |writer: &Writer| {
        verify(
            &mut Reader::open(&writer.archive)?,
            Scope::All,
            &mut InMemory,
        )
    };
    assert_eq!(verified(&writer).unwrap().entries, 10);
    writer.state = twin.state;
    writer.base();
    assert!(matches!(verified(&writer), Err(Error::Differs(..))));
}

#[test]
fn changes_have_their_user_and_the_second_before_them() {
    let mut writer = Writer::usual(Keys::default());
    writer.user = "bob";
    writer.write(InternalRaftRequest {
        delete_range: Some(Box::new(DeleteRangeRequest {
            key: "/k/1".into(),
            range_end: "/k/3".into(),
            prev_kv: false,
        })),
        ..InternalRaftRequest::default()
    });
    writer.put(3);
    let (mut reader, mut seen) = (Reader::open(&writer.archive).unwrap(), Vec::new());
    let mut see = |one: Change<'_>| {
        seen.push(format!(
            "{} {} {} {}",
            one.second,
            one.user,
            one.is_delete,
            one.key.escape_ascii()
        ));
    };
    each_change(&mut reader, 1_009..=1_010, &mut InMemory, &mut see).unwrap();
    assert_eq!(
        seen,
        [
            "1009 ann false /k/9",
            "1010 bob true /k/1",
            "1010 bob true /k/2"
        ]
    );
    assert_eq!(writer.restore(Target::Second(1_010)), Ok(11));
}

#[test]
fn a_restored_cluster_is_above_the_archive_and_has_new_members() {
    let writer = Writer::usual(Keys::default());
    let mut reader = Reader::open(&writer.archive).unwrap();
    let point = reader.locate(Target::Revision(5)).unwrap();
    let [own, other] = ["a", "b"].map(|name| Founder {
        name: name.to_owned(),
        peer_urls: vec![format!("http://{name}")],
    });
    let founded = Founded::new(&reader, &own, &[other], vec![MemberId(9)]);
    let state = Replay::to(&mut reader, &point, &mut InMemory)
        .unwrap()
        .found(&founded)
        .unwrap();
    let view = state.views().load();
    assert_eq!(view.compact_revision(), Some(Revision(100_000_000_005)));
    assert_eq!(timeline_of(view.revision().get()), founded.timeline);
    assert_eq!(
        (&state.conf_state().voters[..], state.member_count()),
        (&[founded.member().get()][..], 2)
    );
    assert!(view.cluster.removed.contains(&MemberId(9)));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// Merges overlap each other and their sources, as after crashes and with two writers.
    #[test]
    fn merged_runs_restore_what_their_sources_do(merges in prop::collection::vec((0..18usize, 2..12usize, any::<bool>()), 1..6)) {
        let mut writer = Writer::usual(Keys::default());
        writer.put(10);
        let sources = Vec::from_iter(writer.runs.iter().map(|name| writer.archive.read(name).unwrap()));
        for (first, len, deletes) in merges {
            let last = sources.len().min(first + len);
            let mut merged = sources[first].clone();
            sources[first..last].iter().for_each(|run| merged.append(run).unwrap());
            writer.archive.write(merged.name(MemberId(2), 1), &merged).unwrap();
            writer.archive.delete(&writer.runs[first..if deletes { last } else { first }]).unwrap();
        }
        for n in 1..=20 {
            prop_assert_eq!(writer.restore(Target::Second(1_000 + n)), Ok(n + 1));
        }
    }

    #[test]
    fn a_name_is_read_only_as_it_is_written(at in 0..90usize, byte in "[0-9a-z/+-]") {
        let mut writer = Writer::new(Keys::default());
        let parts = writer.put(1).base();
        for name in [writer.runs[0], parts[0], parts[parts.len() - 1]] {
            let mut text = name.to_string();
            prop_assert_eq!(Name::parse(&text), Some(name));
            text.insert_str(at % text.len(), &byte);
            prop_assert!(Name::parse(&text).is_none_or(|other| other != name && other.to_string() == text));
        }
    }
}

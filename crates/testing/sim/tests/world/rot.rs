//! Tests with flipped bits in every kind of store file, while the member is down and while it runs.
//! Each must be detected: at the start, by a read, or by the scrub.

use crate::scene::{Fingerprint, Script, new_disk, options};
use bytes::Bytes;
use std::collections::BTreeMap;
use tenet_base::Rng as _;
use tenet_base::disk::{DiskView as _, FilePath};
use tenet_base::world::SplitMix64;
use tenet_member::Write;
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::compare::{CompareTarget, TargetUnion};
use tenet_proto::etcdserverpb::request_op::Request;
use tenet_proto::etcdserverpb::{
    AlarmType, CompactionRequest, Compare, PutRequest, RangeRequest, RequestOp, TxnRequest,
};
use tenet_proto::mvccpb::KeyValue;
use tenet_sim::disk::SimDisk;
use tenet_sim::member::{ClientResults, SimMember};
use tenet_state::ReadFailure;

/// The disk of a member that has run for a while, and its key-values.
struct Scene {
    disk: SimDisk,
    is: Fingerprint,
    kvs: Vec<KeyValue>,
}

fn everything() -> RangeRequest {
    RangeRequest {
        key: "\0".into(),
        range_end: "\0".into(),
        ..RangeRequest::default()
    }
}

fn range(member: &mut SimMember, request: &RangeRequest) -> Result<Vec<KeyValue>, ReadFailure> {
    member.range(request).map(|response| response.kvs)
}

impl Scene {
    fn new() -> Scene {
        let script = Script::new(6, 70);
        let mut disk = new_disk(6);
        let mut rng = SplitMix64::new(6);
        let mut member = start(&mut disk).expect("an empty disk");
        for (n, write) in script.writes.iter().enumerate() {
            member.write(n as u64, write.clone()).expect("valid");
            member.settle(&mut disk, &mut rng);
        }
        // The index has all records, and the files have no superseded ones.
        let compact = CompactionRequest {
            revision: member.state().revision().get(),
            physical: true,
        };
        member.write(100, Write::Compact(compact)).expect("valid");
        member.settle(&mut disk, &mut rng);
        let scene = Scene {
            is: Fingerprint::of(member.state()),
            kvs: range(&mut member, &everything()).expect("readable"),
            disk: disk.clone(),
        };
        assert!(scene.kvs.len() > 4);
        scene
    }

    fn files(&self) -> Vec<FilePath> {
        let dir = FilePath::new("member/store");
        let names = self.disk.list(&dir).expect("readable").expect("there");
        names.iter().map(|name| dir.join(name)).collect()
    }

    fn len(&self, file: &FilePath) -> u64 {
        self.disk.len(file).expect("readable").expect("there")
    }
}

fn start(disk: &mut SimDisk) -> Result<SimMember, String> {
    let mut member = SimMember::start(disk, &options(), ClientResults::default());
    if let Ok(member) = &mut member {
        member.settle(disk, &mut SplitMix64::new(1));
    }
    member.map_err(|error| error.to_string())
}

/// Advances the time until the scrub has read all files.
fn scrub(member: &mut SimMember, disk: &mut SimDisk) {
    for step in 0..100 {
        member.pass_time(60_000 + 100 * step);
        member.settle(disk, &mut SplitMix64::new(1));
    }
}

/// The kind of a file.
fn kind(file: &FilePath) -> &'static str {
    match file.name().rsplit_once('.') {
        Some((_, "segment")) => "segment",
        Some((_, "tables")) => "tables",
        Some((_, "index")) => "index",
        _ => "manifest",
    }
}

/// How flipped bits of one kind of file were detected.
#[derive(Debug, Default)]
struct Seen {
    flips: u64,
    at_start: u64,
    by_read: u64,
    by_scrub: u64,
    /// By the scrub, and repaired from memory.
    repaired: u64,
}

#[test]
fn no_bit_that_flips_while_the_member_is_down_is_accepted() {
    let scene = Scene::new();
    let mut rng = SplitMix64::new(2);
    let mut seen: BTreeMap<&str, Seen> = BTreeMap::new();
    for file in scene.files() {
        let step = if kind(&file) == "segment" { 5 } else { 1 };
        for offset in (0..scene.len(&file)).step_by(step) {
            let mut disk = scene.disk.clone();
            disk.end_process(&mut rng);
            disk.flip_bit(&file, offset, rng.below(8) as u8);
            let seen = seen.entry(kind(&file)).or_default();
            seen.flips += 1;
            let mut member = match start(&mut disk) {
                Ok(member) => member,
                Err(error) => {
                    assert!(error.contains(file.as_str()), "{file} {offset}: {error}");
                    seen.at_start += 1;
                    continue;
                }
            };
            match range(&mut member, &everything()) {
                Ok(kvs) => assert!(kvs == scene.kvs, "{file} {offset} is accepted"),
                Err(ReadFailure::Store(error)) => {
                    let error = error.to_string();
                    assert!(error.contains(file.as_str()), "{file} {offset}: {error}");
                    seen.by_read += 1;
                    continue;
                }
                Err(other) => panic!("{file} {offset}: {other}"),
            }
            scrub(&mut member, &mut disk);
            let (_, found) = member.scrubbed();
            let named = |text: String| text.contains(file.as_str());
            assert!(
                found.iter().any(|damage| named(damage.error.to_string())),
                "{file} {offset} is seen by nobody: {found:?}"
            );
            seen.by_scrub += 1;
        }
    }
    println!("flipped while the member is down: {seen:#?}");
    for kind in ["segment", "tables", "index", "manifest"] {
        assert!(seen[kind].flips > 100 && seen[kind].at_start > 0, "{kind}");
    }
    assert!(seen["segment"].by_read > 100);
}

#[test]
fn what_rots_while_the_member_runs_is_found_refused_or_repaired() {
    let scene = Scene::new();
    let mut rng = SplitMix64::new(3);
    let mut seen: BTreeMap<&str, Seen> = BTreeMap::new();
    let mut refused = 0;
    for file in scene.files() {
        let step = if kind(&file) == "segment" { 37 } else { 5 };
        for offset in (0..scene.len(&file)).step_by(step) {
            let mut disk = scene.disk.clone();
            disk.end_process(&mut rng);
            let mut member = start(&mut disk).expect("nothing is wrong yet");
            if disk.len(&file).expect("readable").is_none() {
                // The start has triggered a flush.
                continue;
            }
            disk.flip_bit(&file, offset, rng.below(8) as u8);
            scrub(&mut member, &mut disk);
            let (bytes, found) = member.scrubbed();
            assert!(bytes > 0);
            let [damage] = found else {
                panic!("{file} {offset}: {found:?}");
            };
            assert!(damage.error.to_string().contains(file.as_str()));
            let seen = seen.entry(kind(&file)).or_default();
            seen.flips += 1;
            seen.by_scrub += 1;
            if damage.records.is_empty() {
                // All data is readable, also after the next start.
                assert!(!member.state().has_alarm(AlarmType::Corrupt));
                disk.end_process(&mut rng);
                let mut member = start(&mut disk).expect("it was written anew");
                assert_eq!(Fingerprint::of(member.state()), scene.is, "{file} {offset}");
                assert_eq!(range(&mut member, &everything()), Ok(scene.kvs.clone()));
                seen.repaired += 1;
                continue;
            }
            refused += check_refused(&scene, &mut member, &file);
        }
    }
    println!("flipped while the member runs: {seen:#?}, {refused} values refused");
    assert!(refused > 0 && seen["segment"].repaired > 0);
}

/// Checks that reads fail exactly for the damaged values, and that the alarm is raised if any of
/// them can be read.
fn check_refused(scene: &Scene, member: &mut SimMember, file: &FilePath) -> usize {
    let lost: Vec<i64> = member.scrubbed().1[0]
        .records
        .iter()
        .map(|rev| rev.main)
        .collect();
    let mut refused = 0;
    for kv in &scene.kvs {
        let key = RangeRequest {
            key: kv.key.clone(),
            ..RangeRequest::default()
        };
        match range(member, &key) {
            Ok(kvs) => assert_eq!(kvs, std::slice::from_ref(kv)),
            Err(ReadFailure::Store(error)) => {
                assert!(error.to_string().contains(file.as_str()), "{error}");
                assert!(lost.contains(&kv.mod_revision), "{lost:?}");
                refused += 1;
            }
            Err(other) => panic!("{other}"),
        }
    }
    assert!(refused == 0 || member.state().has_alarm(AlarmType::Corrupt));
    assert_eq!(member.ended(), None);
    refused
}

/// A member whose disk has lost the value of the key `lost`.
fn damaged() -> (SimDisk, SimMember) {
    let mut disk = new_disk(9);
    let mut rng = SplitMix64::new(9);
    let mut member = start(&mut disk).expect("an empty disk");
    // Enough writes for a flush of all values.
    for n in 0..60 {
        let key = if n == 0 { "lost" } else { "other" };
        let put = PutRequest {
            key: key.into(),
            value: format!("the value of {key}").into(),
            ..PutRequest::default()
        };
        member.write(n as u64, Write::Put(put)).expect("valid");
        member.settle(&mut disk, &mut rng);
    }
    let compact = CompactionRequest {
        revision: member.state().revision().get(),
        physical: true,
    };
    member.write(60, Write::Compact(compact)).expect("valid");
    member.settle(&mut disk, &mut rng);
    disk.end_process(&mut rng);
    let dir = FilePath::new("member/store");
    let mut damaged = 0;
    for name in disk.list(&dir).expect("readable").expect("there") {
        let file = dir.join(&name);
        let len = disk.len(&file).expect("readable").expect("there");
        let bytes = disk.read_at(&file, 0, len as usize).expect("readable");
        let wanted = b"the value of lost";
        if let Some(at) = bytes.windows(wanted.len()).position(|part| part == wanted) {
            disk.flip_bit(&file, at as u64, 0);
            damaged += 1;
        }
    }
    assert!(damaged > 0, "no file has the value");
    let member = start(&mut disk).expect("the values are not read at a start");
    (disk, member)
}

fn value_of(member: &mut SimMember, key: &str) -> Option<Bytes> {
    let one = RangeRequest {
        key: key.to_owned().into(),
        ..RangeRequest::default()
    };
    let kvs = range(member, &one).ok()?;
    Some(kvs.into_iter().next()?.value)
}

#[test]
fn a_read_of_a_lost_value_raises_the_alarm() {
    let (mut disk, mut member) = damaged();
    assert!(!member.state().has_alarm(AlarmType::Corrupt));
    assert_eq!(value_of(&mut member, "lost"), None);
    member.settle(&mut disk, &mut SplitMix64::new(3));
    assert!(member.state().has_alarm(AlarmType::Corrupt));
}

#[test]
fn an_entry_that_needs_a_lost_value_is_not_passed_and_ends_no_process() {
    let keeps_value = PutRequest {
        key: "lost".into(),
        ignore_value: true,
        ..PutRequest::default()
    };
    let compares_value = TxnRequest {
        compare: vec![Compare {
            key: "lost".into(),
            target: CompareTarget::Value.into(),
            target_union: Some(TargetUnion::Value("the value of lost".into())),
            ..Compare::default()
        }],
        ..TxnRequest::default()
    };
    let put = RequestOp {
        request: Some(Request::RequestPut(keeps_value.clone())),
    };
    let keeps_value_inside = TxnRequest {
        success: vec![put],
        ..TxnRequest::default()
    };
    for write in [
        Write::Put(keeps_value),
        Write::Txn(compares_value),
        Write::Txn(keeps_value_inside),
    ] {
        let mut rng = SplitMix64::new(3);
        // The member that has lost the value keeps the write out of the log.
        let (mut disk, mut member) = damaged();
        assert_eq!(member.write(61, write.clone()), Err(ApiError::Corrupt));
        member.settle(&mut disk, &mut rng);
        assert!(member.state().has_alarm(AlarmType::Corrupt) && member.stuck().is_none());

        let (mut disk, mut member) = damaged();
        member
            .write_unchecked(61, write)
            .expect("it is not known yet");
        member.settle(&mut disk, &mut rng);
        for _ in 0..2 {
            assert_eq!(member.ended(), None);
            assert!(
                member
                    .stuck()
                    .is_some_and(|why| why.contains("cannot be read"))
            );
            assert_eq!(value_of(&mut member, "lost"), None);
            assert_eq!(
                value_of(&mut member, "other").as_deref(),
                Some(&b"the value of other"[..])
            );
            let put = Write::Put(PutRequest {
                key: "x".into(),
                ..PutRequest::default()
            });
            assert_eq!(member.write(62, put), Err(ApiError::Corrupt));
            // The next start stops at the same entry.
            disk.end_process(&mut rng);
            member = start(&mut disk).expect("it stays there to be read");
        }
    }
}

//! Reads hostile archives.
//!
//! Objects have checksums, which whoever can write the bucket would set correctly. So the input describes
//! changes to the names and the contents of a real archive, before its objects are sealed again. Every
//! command must end in a state or in an error.

#![no_main]

use libfuzzer_sys::fuzz_target;
use std::sync::{Arc, LazyLock};
use tenet_backup::{
    Archive, InMemory, Keys, MemoryBucket, Name, Reader, Replay, Scope, Target, each_change, verify,
};
use tenet_fuzz::Input;

const GOLDEN: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../crates/server/archive/tests/golden"
);
const CHANGES_MAX: usize = 8;

/// The names and the contents of the objects.
type Objects = Vec<(Vec<u8>, Vec<u8>)>;

static OBJECTS: LazyLock<Objects> = LazyLock::new(|| {
    let keys = std::fs::read_to_string(format!("{GOLDEN}/keys")).expect("it is in the repository");
    let (keys, mut objects) = (Keys::parse(&keys).expect("they are valid"), Objects::new());
    for timeline in ["timeline-0001", "timeline-0002"] {
        for file in std::fs::read_dir(format!("{GOLDEN}/archive/{timeline}"))
            .expect("it is there")
            .flatten()
        {
            let text = format!("{timeline}/{}", file.file_name().display());
            let (name, object) = (Name::parse(&text), std::fs::read(file.path()));
            let content = keys.open(
                &name.expect("it is valid"),
                object.expect("it is there").into(),
            );
            objects.push((text.into_bytes(), content.expect("it is sound").to_vec()));
        }
    }
    objects.sort();
    objects
});

fn change(objects: &mut Objects, input: &mut Input<'_>) {
    let (chosen, other) = (
        usize::from(input.byte()) % objects.len(),
        usize::from(input.byte()) % objects.len(),
    );
    let (kind, at, value) = (input.byte(), input.pair(), input.byte());
    let copy = objects[other].clone();
    let (name, content) = &mut objects[chosen];
    let bytes = if kind & 0x80 == 0 { content } else { name };
    let at = at % (bytes.len() + 1);
    match kind % 8 {
        0 => bytes.truncate(at),
        1 => drop(bytes.splice(at..at, input.bytes(usize::from(value) % 32).iter().copied())),
        2 => objects[chosen].1 = copy.1,
        3 => objects.push(copy),
        _ => bytes.get_mut(at).into_iter().for_each(|byte| *byte = value),
    }
}

fuzz_target!(|data: &[u8]| {
    #[cfg(feature = "planted")]
    if data.len() == 13 {
        // SAFETY: none. This read beyond the input is the planted bug that a run must find.
        std::hint::black_box(unsafe { *data.as_ptr().add(data.len() + 64) });
    }
    let (mut input, mut objects) = (Input(data), OBJECTS.clone());
    for _ in 0..CHANGES_MAX.min(data.len() / 6) {
        change(&mut objects, &mut input);
    }
    let (bucket, keys) = (Arc::new(MemoryBucket::default()), Keys::default());
    for (text, content) in objects {
        if let Some(mut name) = Name::parse(&String::from_utf8_lossy(&text)) {
            // The bytes as they are, too, which nothing has sealed.
            let _ = keys.open(&name, [b"TENETARC\x01", &content[..]].concat().into());
            let object = keys.seal(&mut name, &content);
            bucket.0.lock().insert(name.to_string(), object);
        }
    }
    let archive = Archive::new(bucket, keys);
    let Ok(mut reader) = Reader::open(&archive) else {
        return;
    };
    let spans = reader.catalog().spans();
    let middle = |span: &tenet_backup::Span| {
        [
            Target::Second(span.from.second.midpoint(span.to.second)),
            Target::Revision(span.from.revision.midpoint(span.to.revision)),
        ]
    };
    for target in spans
        .iter()
        .take(2)
        .flat_map(middle)
        .chain([Target::Latest, Target::Second(0)])
    {
        let point = reader.locate(target);
        if let Err(error) = point.and_then(|point| Replay::to(&mut reader, &point, &mut InMemory)) {
            assert!(!error.to_string().is_empty());
        }
    }
    let _ = (
        reader.gaps(),
        verify(&mut reader, Scope::All, &mut InMemory),
    );
    let _ = each_change(&mut reader, 0..=i64::MAX, &mut InMemory, &mut |_| {});
});

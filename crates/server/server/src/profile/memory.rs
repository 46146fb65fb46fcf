//! Profiles of the memory, with the four values that those of Go have.

use super::format::{Builder, Source};
use std::collections::HashMap;
use tenet_heap::{SAMPLE_BYTES, Site};
use tokio::sync::Mutex;

/// The bytes that are not freed yet.
pub(super) const IN_USE: &str = "inuse_space";
/// The bytes that were allocated since the start.
pub(super) const ALLOCATED: &str = "alloc_space";

/// Code that allocates on behalf of its caller. Its frames are left out, so that a list of the top
/// functions says what the memory is for.
const ALLOCATORS: [&str; 7] = [
    "backtrace::",
    "tenet_heap::",
    "__rust",
    "alloc::",
    "core::",
    "std::",
    "hashbrown::",
];
/// The same by parts of their paths.
const ALLOCATOR_FILES: [&str; 4] = [
    "/backtrace-",
    "crates/server/heap/",
    "/rustc/",
    "/hashbrown-",
];

/// Takes a profile in which viewers begin with the values that are named `shown`.
pub(super) async fn take(shown: &'static str) -> Result<Vec<u8>, String> {
    // Finding the names of functions takes long, so requests take turns on one thread.
    static TURN: Mutex<()> = Mutex::const_new(());
    let turn = TURN.lock().await;
    let encoded = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        encode(tenet_heap::sites(), shown)
    });
    encoded.await.map_err(|error| error.to_string())
}

fn encode(sites: Vec<Site>, shown: &str) -> Vec<u8> {
    let values = [
        ("alloc_objects", "count"),
        (ALLOCATED, "bytes"),
        ("inuse_objects", "count"),
        (IN_USE, "bytes"),
    ];
    let mut profile = Builder::new(&values, ("space", "bytes"), SAMPLE_BYTES as i64);
    let mut known = HashMap::new();
    for Site {
        stack,
        allocated,
        in_use,
    } in sites
    {
        let places = stack.into_iter().filter_map(|address| {
            *known.entry(address).or_insert_with(|| {
                let lines = lines_at(address);
                (!lines.is_empty()).then(|| profile.place(lines))
            })
        });
        let places = places.collect();
        let values = [
            allocated.blocks,
            allocated.bytes,
            in_use.blocks,
            in_use.bytes,
        ];
        profile.add(places, values.map(|value| value as i64).into(), None);
    }
    // The tables of symbols would be the largest part of the next profile.
    backtrace::clear_symbol_cache();
    profile.encode(shown)
}

/// The lines of the calls that return to an address, without those of [`ALLOCATORS`].
fn lines_at(address: usize) -> Vec<Source> {
    let mut lines = Vec::new();
    backtrace::resolve(address as *mut _, |symbol| {
        let function = symbol.name().map(|name| format!("{name:#}"));
        let file = symbol.filename().map(|path| path.display().to_string());
        lines.push(Source {
            function: function.unwrap_or_else(|| format!("{address:#x}")),
            file: file.unwrap_or_default(),
            line: symbol.lineno().unwrap_or(0),
        });
    });
    lines.retain(|line| !is_allocator(line));
    lines
}

/// With debug symbols, the name of an inlined function lacks its module, but its file is known.
fn is_allocator(line: &Source) -> bool {
    let function = line.function.trim_start_matches('<');
    ALLOCATORS.iter().any(|name| function.starts_with(name))
        || ALLOCATOR_FILES.iter().any(|name| line.file.contains(name))
}

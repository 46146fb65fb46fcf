//! Formats lists of members, ranges of entries and durations for the sentences of the lab.

use std::fmt::Write as _;

use crate::trace::{Cell, CellKind};

/// `node 1`, `nodes 1 and 2`, `nodes 1, 2 and 3`, or `nobody`.
pub(crate) fn nodes(ids: &[u64]) -> String {
    match ids {
        [] => "nobody".into(),
        [one] => format!("node {one}"),
        _ => format!("nodes {}", list(ids)),
    }
}

/// `1`, `1 and 2`, `1, 2 and 3`.
pub(crate) fn list(ids: &[u64]) -> String {
    let mut text = String::new();
    for (at, id) in ids.iter().enumerate() {
        let before = match at {
            0 => "",
            _ if at == ids.len() - 1 => " and ",
            _ => ", ",
        };
        let _ = write!(text, "{before}{id}");
    }
    text
}

/// `entry 7`, `entries 5 and 6`, `entries 5 to 7`.
pub(crate) fn entries(first: u64, last: u64) -> String {
    match last.saturating_sub(first) {
        0 => format!("entry {first}"),
        1 => format!("entries {first} and {last}"),
        _ => format!("entries {first} to {last}"),
    }
}

/// Like [`entries`], with the content if there is only one entry.
pub(crate) fn entry_with(first: u64, last: u64, cell: Option<&Cell>) -> String {
    match cell {
        Some(cell) if first == last && cell.kind == CellKind::Empty => {
            format!("entry {first} (empty, the first of term {})", cell.term)
        }
        Some(cell) if first == last => format!("entry {first} ({})", cell.label),
        _ => entries(first, last),
    }
}

/// Capitalizes the first letter.
pub(crate) fn capital(text: &str) -> String {
    let mut letters = text.chars();
    match letters.next() {
        Some(first) => first.to_uppercase().chain(letters).collect(),
        None => String::new(),
    }
}

/// `1.4 s`, `30 ms`.
pub(crate) fn duration(us: i64) -> String {
    match us / 1_000 {
        ms if ms < 1_000 => format!("{ms} ms"),
        ms => format!("{}.{} s", ms / 1_000, ms % 1_000 / 100),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_as_people_say_them() {
        assert_eq!(nodes(&[]), "nobody");
        assert_eq!(nodes(&[2]), "node 2");
        assert_eq!(nodes(&[1, 2, 3]), "nodes 1, 2 and 3");
        assert_eq!(entries(5, 5), "entry 5");
        assert_eq!(entries(5, 6), "entries 5 and 6");
        assert_eq!(entries(5, 9), "entries 5 to 9");
        assert_eq!(capital("entry 5"), "Entry 5");
        assert_eq!(duration(1_490_000), "1.4 s");
        assert_eq!(duration(30_999), "30 ms");
    }
}

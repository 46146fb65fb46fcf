//! Keys as paths: the directory that a key belongs to.

/// The separator of the parts of a key, by convention of most clients.
pub const SEPARATOR: u8 = b'/';

/// The first `depth` parts of a key, with the separator after them, or fewer if it has fewer: the
/// directory `/registry/pods/` of `/registry/pods/default/web` has the depth 2. A key without a
/// separator belongs to the empty directory.
#[must_use]
pub fn directory_of(key: &[u8], depth: usize) -> &[u8] {
    let separators = key
        .iter()
        .enumerate()
        .filter(|(_, byte)| **byte == SEPARATOR);
    // A separator at the beginning ends no part.
    let ends = separators.map(|(at, _)| at + 1).filter(|end| *end > 1);
    let end = ends.take(depth).last();
    &key[..end.unwrap_or(0)]
}

/// The smallest key after all keys with a prefix: the prefix with its last byte below 0xff
/// incremented. `None` if there is no such key.
#[must_use]
pub fn prefix_end(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte < 0xff)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_has_at_most_the_given_depth() {
        for (key, depth, directory) in [
            ("/registry/pods/default/web", 1, "/registry/"),
            ("/registry/pods/default/web", 2, "/registry/pods/"),
            ("/registry/pods/default/web", 9, "/registry/pods/default/"),
            ("/registry/pods/", 2, "/registry/pods/"),
            ("service/leader", 1, "service/"),
            ("service/leader", 2, "service/"),
            ("/top", 1, ""),
            ("top", 1, ""),
            ("", 1, ""),
            ("a/b", 0, ""),
        ] {
            let found = directory_of(key.as_bytes(), depth);
            assert_eq!(found, directory.as_bytes(), "{key} at {depth}");
        }
    }
}

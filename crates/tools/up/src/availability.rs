//! Describes in a sentence what a cluster can still do.

/// What happens to writes and reads if `alive` of `members` reach each other.
pub(crate) fn sentence(alive: usize, members: usize) -> String {
    let quorum = members / 2 + 1;
    let what = match alive.checked_sub(quorum) {
        Some(0) if members == 1 => "writes go on; there is no other to lose".to_owned(),
        Some(0) => "writes go on; lose one more and they stop".to_owned(),
        Some(spare) => format!("writes go on; {spare} may be lost"),
        None if alive == 0 => "nothing is served".to_owned(),
        None => format!(
            "writes have stopped, and reads but those with --consistency=s; {} more needed",
            quorum - alive
        ),
    };
    format!("{alive} of {members} alive: {what}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_decides() {
        assert_eq!(sentence(3, 3), "3 of 3 alive: writes go on; 1 may be lost");
        assert_eq!(
            sentence(2, 3),
            "2 of 3 alive: writes go on; lose one more and they stop"
        );
        assert!(sentence(1, 3).ends_with("--consistency=s; 1 more needed"));
        assert!(sentence(0, 3).ends_with("nothing is served"));
        assert!(sentence(1, 1).contains("no other"));
        // A fourth member does not make a further loss tolerable, a fifth one does.
        assert!(sentence(4, 4).ends_with("1 may be lost"));
        assert!(sentence(3, 4).ends_with("lose one more and they stop"));
        assert!(sentence(2, 4).contains("have stopped"));
        assert!(sentence(5, 5).ends_with("2 may be lost"));
    }
}

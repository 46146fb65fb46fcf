//! A cluster of members `m1` to `m3` with the ids 1 to 3, as tests of repairs see it.

use super::{LogStanding, Stage, Standing};
use crate::identity::Identity;
use tenet_base::{ClusterId, Index, MemberId, Term};
use tenet_state::Member;

pub(super) fn urls(number: u64) -> Vec<String> {
    vec![format!("http://m{number}:2380")]
}

pub(super) fn ids(number: u64) -> Identity {
    Identity {
        cluster: ClusterId(7),
        member: MemberId(number),
    }
}

/// A voter that has run.
pub(super) fn member(number: u64) -> Member {
    Member {
        id: MemberId(number),
        peer_urls: urls(number),
        is_learner: false,
        name: format!("m{number}"),
        client_urls: vec![format!("http://m{number}:2379")],
    }
}

/// A running member with 50 entries, which follows member 1.
pub(super) fn running(number: u64) -> Standing {
    Standing {
        source: urls(number).remove(0),
        stage: Stage::Running,
        name: format!("m{number}"),
        peer_urls: urls(number),
        identity: Some(ids(number)),
        leader: Some(MemberId(1)),
        log: LogStanding {
            term: Term(2),
            last: (Term(2), Index(50)),
            ..LogStanding::default()
        },
        applied: Index(50),
        members: (1..=3).map(member).collect(),
        is_current: true,
        ..Standing::default()
    }
}

/// The same after a change.
pub(super) fn running_but(number: u64, change: impl Fn(&mut Standing)) -> Standing {
    let mut standing = running(number);
    change(&mut standing);
    standing
}

//! Which member of a running cluster a joining one is.
//!
//! The cluster has added it by its peer URLs, so it finds itself by those that its own flags name.
//! URLs are compared as texts first and by what their hosts resolve to after that, so that only those
//! written in two ways depend on a name server. How URLs are compared comes from outside.

use tenet_base::MemberId;

/// Why a joining member does not find itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JoinError {
    /// The flags name another number of members than the cluster has.
    Count,
    /// The flags do not name this member of the cluster; with the last difference found.
    NotNamed {
        /// The member.
        member: MemberId,
        /// The last difference.
        reason: String,
    },
    /// All members are named, but none by the name of the joining one.
    NoLocalName,
}

/// Finds the member called `name`: `initial` has the names and URLs that the flags give to all
/// members, `members` those of the cluster.
///
/// # Errors
/// If the two are not the same members.
pub fn find_own<U>(
    mut initial: Vec<(&str, U)>,
    name: &str,
    members: &[(MemberId, U)],
    is_same_text: impl Fn(&U, &U) -> bool,
    resolves_to_same: impl Fn(&U, &U) -> Result<(), String>,
) -> Result<MemberId, JoinError> {
    if initial.len() != members.len() {
        return Err(JoinError::Count);
    }
    let mut own = None;
    let mut unmatched = Vec::new();
    for (member, urls) in members {
        let found = initial
            .iter()
            .position(|(_, given)| is_same_text(given, urls));
        match found.map(|at| initial.swap_remove(at)) {
            Some((named, _)) if named == name => own = Some(*member),
            Some(_) => {}
            None => unmatched.push((*member, urls)),
        }
    }
    for (member, urls) in unmatched {
        let mut reason = String::new();
        let found = initial.iter().position(|(_, given)| {
            let compared = resolves_to_same(urls, given);
            compared.map_err(|error| reason = error).is_ok()
        });
        let at = found.ok_or(JoinError::NotNamed { member, reason })?;
        if initial.swap_remove(at).0 == name {
            own = Some(member);
        }
    }
    own.ok_or(JoinError::NoLocalName)
}

//! The `auth can` command, which etcdctl lacks: whether a user may read or write keys, and why.
//!
//! It follows etcd's rules: the permissions of all roles of a user are united, so that several may
//! cover a range together, and the role `root` may do everything. It only asks for the user and its
//! roles, so it also works with etcd, and while authentication is disabled.

use std::fmt;

use bytes::Bytes;
use tenet_cli::flag;
use tenet_cli::print::quote::quoted;
use tenet_client::{Client, Error, KeyRange};
use tenet_proto::ApiError;
use tenet_proto::authpb::Permission;
use tenet_proto::authpb::permission::Type;
use tenet_proto::etcdserverpb::{AuthRoleGetRequest, AuthUserGetRequest};

use super::get::range;
use crate::display::Answer;
use crate::failure::{Exit, Failure};
use crate::invocation::{Invocation, utf8};
use crate::tree::{Command, Run};

flag!(
    PREFIX,
    "prefix",
    Bool,
    "false",
    "Ask about all keys with this prefix."
);
flag!(
    FROM_KEY,
    "from-key",
    Bool,
    "false",
    "Ask about all keys that are greater than or equal to this one."
);

pub(super) static COMMAND: Command = Command {
    long: "The exit code is 0 if the user may, 1 if not, and 2 if the server does not answer or \
           does not\nknow the user. While authentication is disabled, the answer is for when it is \
           enabled.",
    flags: &[&PREFIX, &FROM_KEY],
    run: Run::Now(run),
    ..Command::below(
        "can",
        "<user name> <read|write> <key> [range_end] [options]",
        "Prints whether a user may read or write keys, and by which roles",
    )
};

fn bad(text: impl Into<String>) -> Failure {
    Failure::new(Exit::BadArgs, text)
}

fn run(invocation: &mut Invocation) -> Result<(), Failure> {
    let (user, action, key, end) = match &invocation.args[..] {
        [user, action, key] => (user, action, key, None),
        [user, action, key, end] => (user, action, key, Some(end)),
        _ => {
            return Err(bad(
                "auth can command needs a user name, read or write, a key, and an optional range_end",
            ));
        }
    };
    let user = utf8(user)?;
    let action = match &action[..] {
        b"read" => Action::Read,
        b"write" => Action::Write,
        other => {
            let text = format!("{} is neither read nor write", quoted(other));
            return Err(bad(text));
        }
    };
    let settings = &invocation.settings;
    let (prefix, from_key) = (settings.bool(&PREFIX), settings.bool(&FROM_KEY));
    if prefix && from_key {
        return Err(bad("--from-key and --prefix flags are mutually exclusive"));
    }
    let span = Span::from(range(key, end, prefix, from_key)?);
    if span.start.is_empty() || span.is_empty() {
        return Err(bad(format!("there is no key in {span}")));
    }
    let session = invocation.session()?;
    let client = session.client()?;
    let access = session
        .wait(ask(&client, user, action, span))
        .map_err(|error| Failure {
            exit: Exit::BadConnection,
            ..Failure::from(error)
        })?;
    session.show(&Answer::Access(&access))?;
    if access.is_granted() {
        Ok(())
    } else {
        Err(Failure::silent(Exit::Error))
    }
}

/// Fetches the user and its roles, and decides.
async fn ask(client: &Client, user: String, action: Action, span: Span) -> Result<Access, Error> {
    let request = AuthUserGetRequest { name: user.clone() };
    let names = client.user_get(request).await?.roles;
    let mut roles = Vec::new();
    for name in names {
        // This role need not exist, and has no use for permissions.
        let permissions = if name == ROOT {
            Vec::new()
        } else {
            let request = AuthRoleGetRequest { role: name.clone() };
            match client.role_get(request).await {
                Ok(answer) => answer.perm,
                // Deleted meanwhile.
                Err(Error::Api(ApiError::RoleNotFound)) => continue,
                Err(error) => return Err(error),
            }
        };
        roles.push((name, permissions));
    }
    Ok(Access::new(user, action, span, &roles))
}

/// The role that may do everything.
const ROOT: &str = "root";

/// What a user wants to do with keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Read,
    Write,
}

impl Action {
    fn is_in(self, permission: &Permission) -> bool {
        match permission.perm_type() {
            Type::Readwrite => true,
            Type::Read => self == Action::Read,
            Type::Write => self == Action::Write,
        }
    }
}

/// Whether a user may do something with all keys of a span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Access {
    user: String,
    action: Action,
    span: Span,
    /// The roles that grant all of it; if there are none, those that grant parts.
    pub(crate) roles: Vec<String>,
    /// Whether these roles only grant parts.
    are_parts: bool,
    /// What no role grants.
    pub(crate) missing: Vec<Span>,
}

impl Access {
    fn new(
        user: String,
        action: Action,
        span: Span,
        roles: &[(String, Vec<Permission>)],
    ) -> Access {
        let (mut whole, mut parts, mut granted) = (Vec::new(), Vec::new(), Vec::new());
        for (name, permissions) in roles {
            let permissions = permissions.iter().filter(|given| action.is_in(given));
            let mut spans: Vec<Span> = permissions.map(Span::of).collect();
            if name == ROOT {
                spans = vec![Span::from(KeyRange::all())];
            }
            let missing = span.without(spans.clone());
            if missing.is_empty() {
                whole.push(name.clone());
            } else if missing != [span.clone()] {
                parts.push(name.clone());
            }
            granted.append(&mut spans);
        }
        Access {
            user,
            action,
            missing: span.without(granted),
            span,
            are_parts: whole.is_empty(),
            roles: if whole.is_empty() { parts } else { whole },
        }
    }

    pub(crate) fn is_granted(&self) -> bool {
        self.missing.is_empty()
    }
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Access { user, span, .. } = self;
        let action = match self.action {
            Action::Read => "read",
            Action::Write => "write",
        };
        if self.is_granted() {
            let roles = self.roles.join(", ");
            let through = match self.roles.len() {
                1 => format!("role {roles}"),
                _ if self.are_parts => format!("the roles {roles} together"),
                _ => format!("any of the roles {roles}"),
            };
            return write!(f, "User {user} may {action} {span} through {through}");
        }
        let missing: Vec<String> = self.missing.iter().map(Span::to_string).collect();
        let missing = missing.join(", ");
        write!(
            f,
            "User {user} may not {action} {span}: no role grants {missing}"
        )
    }
}

/// The keys from `start` up to, not including, `end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    pub(crate) start: Bytes,
    pub(crate) end: End,
}

/// The end of a span. The order is that of the keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum End {
    Before(Bytes),
    Open,
}

impl Span {
    fn of(permission: &Permission) -> Span {
        Span::from(KeyRange {
            key: permission.key.clone(),
            end: permission.range_end.clone(),
        })
    }

    fn is_empty(&self) -> bool {
        End::Before(self.start.clone()) >= self.end
    }

    /// The parts of this span that are in none of the others, in order.
    fn without(&self, mut others: Vec<Span>) -> Vec<Span> {
        others.sort_by(|a, b| a.start.cmp(&b.start));
        let mut parts = Vec::new();
        let mut rest = self.clone();
        for other in others {
            let before = Span {
                start: rest.start.clone(),
                end: End::Before(other.start).min(rest.end.clone()),
            };
            if !before.is_empty() {
                parts.push(before);
            }
            match other.end {
                End::Before(end) => rest.start = rest.start.max(end),
                End::Open => return parts,
            }
            if rest.is_empty() {
                return parts;
            }
        }
        parts.push(rest);
        parts
    }
}

/// The smallest key after this one.
fn next(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

impl From<KeyRange> for Span {
    fn from(range: KeyRange) -> Span {
        let end = match &range.end[..] {
            [] => End::Before(next(&range.key)),
            [0] => End::Open,
            _ => End::Before(range.end),
        };
        Span {
            start: range.key,
            end,
        }
    }
}

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let start = quoted(&self.start);
        match &self.end {
            End::Open => write!(f, "[{start}, <open ended>"),
            End::Before(end) if *end == next(&self.start) => f.write_str(&start),
            End::Before(end) => write!(f, "[{start}, {})", quoted(end)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A permission in the words of `role grant-permission`: type, key and end.
    fn permission(text: &str) -> Permission {
        let words: Vec<&str> = text.split(' ').collect();
        let bytes = |at: usize| Bytes::from(words.get(at).copied().unwrap_or("").to_owned());
        Permission {
            perm_type: Type::from_str_name(&words[0].to_uppercase())
                .unwrap()
                .into(),
            key: bytes(1),
            range_end: bytes(2),
        }
    }

    fn asked(action: Action, range: KeyRange, roles: &[(&str, &[&str])]) -> String {
        let permissions = |texts: &[&str]| texts.iter().map(|text| permission(text)).collect();
        let roles: Vec<(String, Vec<Permission>)> = roles
            .iter()
            .map(|(name, texts)| ((*name).to_owned(), permissions(texts)))
            .collect();
        Access::new("u".to_owned(), action, range.into(), &roles).to_string()
    }

    fn may_read(range: KeyRange, permissions: &[&str]) -> String {
        let answer = asked(Action::Read, range, &[("r", permissions)]);
        answer.replace("User u may ", "")
    }

    #[test]
    fn permissions_that_touch_or_overlap_cover_a_range_together() {
        let range = || KeyRange::between("b", "y");
        for (permissions, answer) in [
            (&["read a z"][..], "read [\"b\", \"y\") through role r"),
            (
                &["read m z", "read a m"],
                "read [\"b\", \"y\") through role r",
            ),
            (
                &["read a p", "read c d", "read m z"],
                "read [\"b\", \"y\") through role r",
            ),
            (&["read b \0"], "read [\"b\", \"y\") through role r"),
            (
                &["read a m", "read n z"],
                "not read [\"b\", \"y\"): no role grants [\"m\", \"n\")",
            ),
            (
                &["read c", "read x z", "read z", "read a"],
                "not read [\"b\", \"y\"): no role grants [\"b\", \"c\"), [\"c\\x00\", \"x\")",
            ),
            (
                &[],
                "not read [\"b\", \"y\"): no role grants [\"b\", \"y\")",
            ),
        ] {
            assert_eq!(may_read(range(), permissions), answer, "{permissions:?}");
        }
    }

    #[test]
    fn the_end_of_the_key_space_is_only_covered_by_an_open_permission() {
        let all = "[\"\\x00\", <open ended>";
        assert_eq!(
            may_read(KeyRange::all(), &["read \0 m", "read m \0"]),
            format!("read {all} through role r")
        );
        assert_eq!(
            may_read(KeyRange::all(), &["read \0 \u{7f}"]),
            format!("not read {all}: no role grants [\"\\x7f\", <open ended>")
        );
    }

    #[test]
    fn a_single_key_needs_a_permission_around_it() {
        let key = || KeyRange::key("k");
        assert_eq!(may_read(key(), &["read k"]), "read \"k\" through role r");
        assert_eq!(may_read(key(), &["read a z"]), "read \"k\" through role r");
        let not = "not read \"k\": no role grants \"k\"";
        assert_eq!(may_read(key(), &["read a k", "read kk", "write k"]), not);
    }

    #[test]
    fn roles_that_suffice_are_named_before_those_that_add_up() {
        let ask =
            |roles: &[(&str, &[&str])]| asked(Action::Write, KeyRange::between("a", "z"), roles);
        let may = "User u may write [\"a\", \"z\") through";
        let (left, right): (&[&str], &[&str]) = (&["write a m"], &["readwrite m z"]);
        assert_eq!(
            ask(&[("left", left), ("other", &["read a z"]), ("right", right)]),
            format!("{may} the roles left, right together")
        );
        assert_eq!(
            ask(&[("all", &["write a z"]), ("left", left), ("root", &[])]),
            format!("{may} any of the roles all, root")
        );
    }
}

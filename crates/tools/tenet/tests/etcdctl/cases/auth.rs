//! Cases for users, roles and permissions, while authentication is disabled and enabled.

use super::{Case, Loose, Step, case, in_every_format, lines};

/// Lines that fail before a server is called.
pub(super) const WRONG_LINES: &[&str] = &[
    "auth enable x",
    "auth disable x",
    "auth status x",
    "user add",
    "user add a b",
    "user add :pw",
    "user add a --interactive=maybe",
    "user add a --interactive=false b",
    "user delete",
    "user delete a b",
    "user get",
    "user get a b --detail",
    "user list a",
    "user passwd",
    "user passwd a b",
    "user passwd a --new-user-password x",
    "user grant-role a",
    "user grant-role a b c",
    "user revoke-role a",
    "role add",
    "role add a b",
    "role delete",
    "role get",
    "role get a b",
    "role list a",
    "role grant-permission r read",
    "role grant-permission r all k",
    "role grant-permission r '' k",
    "role grant-permission r read k --prefix --from-key",
    "role grant-permission r read '' --prefix --from-key",
    "role grant-permission r read '' z --prefix --from-key",
    "role grant-permission r read k z --prefix",
    "role grant-permission r read k z --from-key",
    "role grant-permission r read k z --prefix --from-key",
    "role revoke-permission r",
    "role revoke-permission r k --prefix --from-key",
    "role revoke-permission r k z --prefix",
    "role revoke-permission r k z --from-key",
    "user list -w bogus",
    "role list --user a:b -w bogus",
];

const FORMATS: &[&str] = &[
    "simple",
    "simple --hex",
    "fields",
    "fields --hex",
    "json",
    "json --hex",
    "protobuf",
    "table",
    "yaml",
];

/// Lines in every format, in this order. `@` is a name that each format has for itself.
fn each_in_every_format(texts: &[&str]) -> Vec<Case> {
    let mut cases = Vec::new();
    for (at, format) in FORMATS.iter().enumerate() {
        let name = format!("n{at}");
        let texts = texts.iter().map(|text| text.replace('@', &name));
        cases.extend(texts.map(|text| case(&format!("{text} -w {format}"))));
    }
    cases
}

pub(super) fn users() -> Vec<Case> {
    let mut cases = lines(&["user list", "user get nobody", "role add r", "role add s"]);
    cases.extend(each_in_every_format(&[
        "user add @:pw",
        "user grant-role @ s",
        "user grant-role @ r",
        "user get @",
        "user get @ --detail",
        "user revoke-role @ s",
        "user passwd @ --interactive=false",
        "user list",
        "user delete @",
    ]));
    cases.extend(lines(&[
        "user add a:pw",
        "user add a:pw",
        "user add b:",
        "user add c:pw:with:colons",
        "user add d --new-user-password pw",
        "user add e:x --new-user-password pw",
        "user add f --no-password",
        "user add g:x --no-password --new-user-password pw",
        "user add '' --no-password",
        "user add 'two words' --no-password",
        "user add 'ünïcödé' --no-password",
        "user add h:pppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppppp",
        "user get 'two words'",
        "user list",
        "user list -w fields",
        "user delete nobody",
        "user delete ''",
        "user grant-role nobody r",
        "user grant-role a nothing",
        "user grant-role a r",
        "user grant-role a r",
        "user grant-role a root",
        "user get a --detail",
        "user revoke-role a s",
        "user revoke-role nobody s",
        "role delete r",
        "user get a",
    ]));
    cases
}

pub(super) fn roles() -> Vec<Case> {
    let mut cases = lines(&["role list", "role get nothing", "role get root"]);
    cases.extend(each_in_every_format(&[
        "role add @",
        "role grant-permission @ read k",
        "role grant-permission @ readwrite p --prefix",
        "role grant-permission @ write a z",
        "role get @",
        "role revoke-permission @ k",
        "role list",
        "role delete @",
    ]));
    cases.extend(lines(&[
        "role add r",
        "role add r",
        "role add ''",
        "role add root",
        "role get root",
        "role get root -w json",
        "role delete nothing",
        "role grant-permission nothing read k",
        "role grant-permission r READ k",
        "role grant-permission r ReadWrite k",
        "role grant-permission r write k l",
        "role grant-permission r read z a",
        "role grant-permission r read k l m",
        "role grant-permission r read q --from-key",
        "role grant-permission r write $'\\xff' --prefix",
        "role grant-permission r write $'\\xff\\n\"' $'\\xff\\xff'",
        "role grant-permission r read ''",
        "role get r",
        "role grant-permission r write '' z",
        "role grant-permission r write '' --prefix",
        "role grant-permission r read '' --from-key",
        "role grant-permission r read dir/ --prefix",
        "role grant-permission r read a b --prefix=false",
    ]));
    cases.extend(in_every_format("role get r"));
    cases.extend(lines(&[
        "role revoke-permission r k",
        "role revoke-permission r k",
        "role revoke-permission r k l",
        "role revoke-permission r k l extra",
        "role revoke-permission r q --from-key",
        "role revoke-permission r dir/ --prefix",
        "role revoke-permission r $'\\xff' --prefix",
        "role revoke-permission r ''",
        "role revoke-permission r '' --prefix",
        "role revoke-permission nothing k",
        "role get r",
    ]));
    cases
}

/// What is typed after a question, as soon as the terminal hides it.
fn typed(question: &str, answer: &'static str) -> [Step; 3] {
    let question = Step::Out(question.to_owned(), ": ");
    [question, Step::Hidden, Step::Input(answer)]
}

pub(super) fn passwords() -> Vec<Case> {
    let from_input = |line: &str, input: &str| case(line).stdin(input);
    let at_terminal = |line: &str, steps: &[[Step; 3]]| case(line).terminal(&steps.concat());
    let first = |answer| typed("Password of ", answer);
    let again = |answer| typed("again for confirmation", answer);
    let mut cases = vec![
        from_input("user add a", "pw\npw\n"),
        from_input("user add b", "pw\npx\n"),
        from_input("user add b", ""),
        from_input("user add b", "\n"),
        from_input("user add b", "pw"),
        from_input("user add b", "  p w \r\n\tp w\n"),
        from_input("user add c --interactive=false", "  pw more\n"),
        from_input("user add d --interactive=false", "\npw\n"),
        from_input("user add e --interactive=false", ""),
        from_input("user add f --interactive=false", "pw\r\n"),
        from_input("user passwd a", "new\nnew\n"),
        from_input("user passwd a", "new\nother\n"),
        from_input("user passwd nobody", "new\nnew\n"),
        from_input("user passwd b --interactive=false", "pw\n"),
        from_input("user passwd nobody --interactive=false", "pw\n"),
        from_input("user add ''", "pw\npw\n"),
        at_terminal("user add t", &[first("pw\n"), again("pw\n")]),
        at_terminal("user add u", &[first("pw\n"), again("px\n")]),
        at_terminal("user add u", &[first("\n")]),
        at_terminal("user add u", &[first("\u{4}")]),
        at_terminal("user add u", &[first("\u{3}")]),
        at_terminal("user add u", &[first("pw\n"), again("p\u{1c}")]),
        at_terminal("user passwd t", &[first("new\n"), again("new\n")]),
        case("user list"),
        case("user add root:pw"),
        case("auth enable"),
    ];
    // The passwords are now what was typed.
    for user in [
        "a:new", "a:pw", "b:pw", "c:pw", "d:", "d:pw", "e:pw", "f:pw", "t:new", "t:pw",
    ] {
        cases.push(case(&format!("get k --user {user}")));
    }
    cases.extend([
        from_input("user list --user root", "pw\n"),
        from_input("user list --user root", "wrong\n"),
        from_input("user list --user root", ""),
        at_terminal("user list --user root", &[typed("Password", "pw\n")]),
        at_terminal("user list --user root", &[typed("Password", "\u{3}")]),
        from_input("user passwd root --user root", "pw\nnew\nnew\n"),
        case("user list --user root:new"),
    ]);
    cases
}

/// Enabling, what each kind of user may do then, and disabling.
pub(super) fn enabled() -> Vec<Case> {
    let mut cases = in_every_format("auth status");
    cases.extend(lines(&[
        "auth disable",
        "auth enable",
        "user add root:pw",
        "role add root",
        "auth enable",
        "role delete root",
        "auth enable",
        "auth enable",
        "auth enable --user root:pw",
        "auth status",
        "user get root --user root:pw --detail",
        "user add plain:pw --user root:pw",
        "role add r --user root:pw",
        "role grant-permission r readwrite k --user root:pw",
        "user grant-role plain r --user root:pw",
        "role add other --user root:pw",
    ]));
    for who in [
        "",
        " --user plain:pw",
        " --user plain:no",
        " --user nobody:pw",
        " --user root:pw",
    ] {
        let texts = [
            "get k",
            "put k v",
            "get l",
            "get k m",
            "del l",
            "user list",
            "user get plain --detail",
            "user get root",
            "user add x:pw",
            "user delete x",
            "user revoke-role plain other",
            "user passwd nobody --interactive=false",
            "role list",
            "role get r",
            "role get other",
            "role add y",
            "role delete y",
            "role grant-permission other read k",
            "role revoke-permission other k",
            "auth status",
            "auth enable",
        ];
        cases.extend(texts.iter().map(|text| case(&format!("{text}{who}"))));
    }
    cases.extend(each_in_every_format(&[
        "user get plain --detail --user plain:pw",
    ]));
    cases.extend(with_credentials_from_the_environment());
    cases.extend(lines(&[
        "user delete root --user root:pw",
        "role delete root --user root:pw",
        "user revoke-role root root --user root:pw",
        "auth disable",
        "auth disable --user plain:pw",
        "auth disable --user root:pw",
        "auth disable --user root:pw",
        "auth status",
        "get k",
        "get k --user nobody:wrong",
        "user delete root",
    ]));
    cases
}

fn with_credentials_from_the_environment() -> Vec<Case> {
    let user = |value: &str| case("user list").env("ETCDCTL_USER", value);
    vec![
        user("root:pw"),
        user("root:wrong"),
        user("root").env("ETCDCTL_PASSWORD", "pw"),
        user("root").stdin("pw\n"),
        user(""),
        case("user list --user root").env("ETCDCTL_PASSWORD", "pw"),
        case("user list --password pw").env("ETCDCTL_USER", "root"),
        case("user list --user root:pw").env("ETCDCTL_USER", "root:pw"),
        case("user list --user root:pw").env("ETCDCTL_AUTH_JWT_TOKEN", "bogus"),
        case("user list").env("ETCDCTL_AUTH_JWT_TOKEN", "bogus"),
        case("user get root")
            .env("ETCDCTL_DETAIL", "true")
            .env("ETCDCTL_USER", "root:pw"),
        case("user list --password pw"),
        case("user list --auth-jwt-token bogus.1"),
    ]
}

/// Calls as a user, and without one.
pub(super) fn calls() -> Vec<Case> {
    let mut cases = lines(&[
        "get a --user root:pw",
        "put a 1",
        "user add root:pw",
        "user add plain:pw",
        "auth enable",
        "put a 2 --user root:pw",
    ]);
    let took = |line: &str| case(line).loose(&[Loose::Took, Loose::Sizes]);
    // It shows the length of the log, in which only etcd has writes without rights.
    cases.push(took("endpoint status --user root:pw"));
    cases.extend(lines(&[
        "get a",
        "get a --stream",
        "put a 3",
        "get a --user root:pw",
        "get a --user root --password pw",
        "get a --user root:pw --password pw",
        "get a --user root:wrong",
        "get a --user root:",
        "get a --user :pw",
        "get a --user nobody:pw",
        "get a --user plain:pw",
        "put a 4 --user plain:pw",
        "get a --stream --user root:pw",
        "get a --auth-jwt-token bogus",
        "get a --auth-jwt-token bogus --user root:pw",
        "get a --user root:pw -w bogus",
        "get a --user root:pw --endpoints @DEAD@ --dial-timeout 300ms",
        "member list",
        "member list --user root:pw",
        "alarm list",
        "alarm list --user plain:pw",
        "compaction 2 --user plain:pw",
        "compaction 2 --user root:pw",
    ]));
    cases.extend([
        took("endpoint health"),
        took("endpoint health --user plain:pw"),
        took("endpoint health --user root:pw"),
        took("endpoint health --user root:wrong"),
        took("endpoint health --cluster --user root:wrong"),
        took("endpoint status"),
        took("endpoint status --user root:wrong"),
        took("endpoint hashkv"),
        took("endpoint hashkv --user plain:pw"),
        took("defrag --user plain:pw"),
        took("defrag --user root:pw"),
    ]);
    cases
}

//! Checks rules for single files, and that every limit is used.

use crate::repo::TextFile;

/// The maximum length of a Rust file, in lines.
const LINES_MAX: usize = 800;

/// Texts that must not be left in Rust code. They are concatenated, so that this file passes.
const LEFTOVERS: [&str; 4] = [
    concat!("todo", "!("),
    concat!("unimplemented", "!("),
    concat!("dbg", "!("),
    concat!("#[ign", "ore"),
];
/// A test may be ignored if it needs something from outside the repository, and says what.
const IGNORED_FOR_A_NEED: &str = concat!("#[ign", "ore = \"needs ");

/// Texts that must not occur in any file: paths of one machine, and words about how the work is
/// done instead of about the product.
const BANNED_TEXTS: [&str; 11] = [
    concat!("/wo", "rk/"),
    concat!("/tmp/con", "tracts"),
    concat!("/home", "/"),
    concat!("/ro", "ot/"),
    concat!("sub", "agent"),
    concat!("sub-", "agent"),
    concat!("cla", "ude"),
    concat!("anth", "ropic"),
    concat!("language", " model"),
    concat!("chat", "gpt"),
    concat!("this work", "place"),
];

/// The crate that turns bytes into calls, and what must not stand in it outside of its tests: errors
/// of the API and policies are rules about calls, which are in `tenet-api` and behind it.
const TRANSPORT: &str = "crates/server/transport/src/";
const RULES: [&str; 2] = ["ApiError::", ".policy()"];

/// The document that names the modules with unsafe code.
const STYLE: &str = "docs/internals/style.md";

/// Checks each file on its own.
pub(super) fn check(files: &[TextFile]) -> Vec<String> {
    let style = files.iter().find(|file| file.path == STYLE);
    let mut problems = Vec::new();
    for file in files {
        problems.extend(banned_texts(file));
        if file.path.ends_with(".rs") {
            problems.extend(rust(file));
            problems.extend(unsafe_without_name(file, style));
            problems.extend(rules_in_transport(file));
        }
    }
    problems
}

fn banned_texts(file: &TextFile) -> Vec<String> {
    let mut problems = Vec::new();
    for (number, line) in file.text.lines().enumerate() {
        let lower = line.to_lowercase();
        for banned in BANNED_TEXTS {
            if lower.contains(banned) {
                problems.push(format!(
                    "{}:{}: {banned:?} must not occur in the project",
                    file.path,
                    number + 1
                ));
            }
        }
    }
    problems
}

fn rust(file: &TextFile) -> Vec<String> {
    let mut problems = Vec::new();
    if !file.text.starts_with("//! ") {
        problems.push(format!(
            "{}: must begin with `//!` and a description",
            file.path
        ));
    }
    let lines = file.text.lines().count();
    if lines > LINES_MAX {
        problems.push(format!(
            "{}: {lines} lines, but at most {LINES_MAX} are allowed; split it by subject",
            file.path
        ));
    }
    for (number, line) in file.text.lines().enumerate() {
        for leftover in LEFTOVERS {
            if line.contains(leftover) && !line.contains(IGNORED_FOR_A_NEED) {
                problems.push(format!(
                    "{}:{}: `{leftover}` must not be left in the code",
                    file.path,
                    number + 1
                ));
            }
        }
    }
    problems
}

fn unsafe_without_name(file: &TextFile, style: Option<&TextFile>) -> Option<String> {
    let allows = file.text.contains(concat!("allow(unsafe", "_code)"));
    let package = file.path.split('/').nth(2).unwrap_or_default();
    let named = style.is_some_and(|style| style.text.contains(&format!("tenet-{package}")));
    (allows && !named).then(|| {
        format!(
            "{}: has unsafe code, but {STYLE} does not name its module",
            file.path
        )
    })
}

fn rules_in_transport(file: &TextFile) -> Vec<String> {
    if !file.path.starts_with(TRANSPORT) || file.path.ends_with("_tests.rs") {
        return Vec::new();
    }
    let code = file.text.split("#[cfg(test)]\nmod tests").next();
    let lines = code.unwrap_or_default().lines().enumerate();
    let found = lines.filter(|(_, line)| RULES.iter().any(|rule| line.contains(rule)));
    found
        .map(|(at, _)| {
            let (path, line) = (&file.path, at + 1);
            format!("{path}:{line}: a rule about calls: it belongs to crates/server/api")
        })
        .collect()
}

/// Checks that every constant of the file at `path` is used. They are public, so the compiler does not.
pub(super) fn check_limits(files: &[TextFile], path: &str) -> Vec<String> {
    let Some(limits) = files.iter().find(|file| file.path == path) else {
        return vec![format!("{path}: the file is missing")];
    };
    names_of_constants(&limits.text)
        .filter(|name| {
            !files
                .iter()
                .any(|file| file.path.ends_with(".rs") && mentions(file, name))
        })
        .map(|name| format!("{path}: nothing refers to {name}; enforce it or remove it"))
        .collect()
}

fn names_of_constants(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .filter_map(|line| line.strip_prefix("pub const ")?.split(':').next())
}

/// Whether the code of a file uses a limit, apart from declaring it.
fn mentions(file: &TextFile, name: &str) -> bool {
    // Few files have the name at all, and this search is many times as fast.
    if !file.text.contains(name) {
        return false;
    }
    file.text
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"))
        .filter(|line| !line.starts_with(&format!("pub const {name}:")))
        .any(|line| {
            line.split(|letter: char| !letter.is_alphanumeric() && letter != '_')
                .any(|word| word == name)
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::SOURCE as LIMITS;

    fn file(path: &str, text: &str) -> TextFile {
        TextFile {
            path: path.into(),
            text: text.into(),
        }
    }

    fn problem_of(path: &str, text: &str) -> String {
        let problems = check(&[file(path, text)]);
        assert_eq!(problems.len(), 1, "{problems:?}");
        problems.into_iter().next().unwrap()
    }

    #[test]
    fn a_good_file_has_no_problem() {
        assert!(check(&[file("crates/a/src/lib.rs", "//! What it is for.\n")]).is_empty());
    }

    #[test]
    fn each_rule_about_a_file_can_fail() {
        assert!(problem_of("a.rs", "fn f() {}\n").contains("must begin"));
        let long = "//! x\n".repeat(LINES_MAX + 1);
        assert!(problem_of("a.rs", &long).contains("801 lines"));
        for leftover in LEFTOVERS {
            let problem = problem_of("a.rs", &format!("//! x\n{leftover}"));
            assert!(problem.contains("a.rs:2"), "{problem}");
        }
        for banned in BANNED_TEXTS {
            let problem = problem_of("a.md", &banned.to_uppercase());
            assert!(problem.contains("a.md:1"), "{problem}");
        }
    }

    #[test]
    fn the_transport_must_not_decide_about_calls() {
        let text = "//! x\nlet error = ApiError::NoLeader;\n";
        assert!(problem_of("crates/server/transport/src/a.rs", text).contains("a.rs:2"));
        let tests = "//! x\n#[cfg(test)]\nmod tests { ApiError::NoLeader }\n";
        assert!(check(&[file("crates/server/transport/src/a.rs", tests)]).is_empty());
        assert!(check(&[file("crates/server/api/src/a.rs", text)]).is_empty());
    }

    #[test]
    fn unsafe_code_must_be_named_in_the_style() {
        let text = concat!("//! x\n#![allow(unsafe", "_code)]\n");
        let code = file("crates/server/runtime/src/sys.rs", text);
        assert_eq!(check(std::slice::from_ref(&code)).len(), 1);
        assert!(check(&[file(STYLE, "but `tenet-runtime`"), code]).is_empty());
    }

    #[test]
    fn a_limit_counts_as_used_only_by_its_whole_name_in_code() {
        let limits = file(
            LIMITS,
            "pub const A_MAX: u64 = 1;\npub const A: u64 = A_MAX;\n",
        );
        let comment = file("b.rs", "//! A\n// A\nlet b = A_MAX;");
        let problems = check_limits(&[limits.clone(), comment], LIMITS);
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert!(problems[0].contains("refers to A;"), "{problems:?}");
        assert!(check_limits(&[limits, file("c.rs", "//! x\nf(limits::A)")], LIMITS).is_empty());
        assert_eq!(check_limits(&[], LIMITS).len(), 1);
    }
}

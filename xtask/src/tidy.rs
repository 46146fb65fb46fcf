//! Checks the rules of docs/internals/style.md that can be automated: the dependencies of crates,
//! the first line and length of files, and texts that must not occur. This also runs as a test.

mod edges;
mod files;

use crate::repo::Repo;
use crate::{Failure, docs, say};

/// Runs `cargo xtask tidy`.
pub(crate) fn run(repo: &Repo, _: &[String]) -> Result<(), Failure> {
    let problems = problems(repo)?;
    for problem in &problems {
        say(problem);
    }
    match problems.len() {
        0 => Ok(()),
        count => Err(Failure::Text(format!("{count} problems"))),
    }
}

/// A text for each broken rule.
fn problems(repo: &Repo) -> Result<Vec<String>, Failure> {
    let texts = repo.text_files()?;
    let mut problems = edges::check(repo)?;
    problems.extend(files::check(&texts));
    for path in [crate::limits::SOURCE, "crates/core/base/src/sizes.rs"] {
        problems.extend(files::check_limits(&texts, path));
    }
    problems.extend(docs::stale(repo)?);
    Ok(problems)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tree_is_tidy() {
        let problems = problems(&Repo::own()).unwrap();
        assert!(problems.is_empty(), "{}", problems.join("\n"));
    }
}

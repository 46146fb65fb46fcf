//! Builds an earlier commit, so that it is measured on the same machine in the same minutes.

use super::server::{Contender, Kind};
use crate::repo::Repo;
use crate::{Failure, say};

/// Builds the server of a commit in `target/earlier`, where it is kept for the next run.
pub(super) fn build(repo: &Repo, commit: &str) -> Result<Contender, Failure> {
    let wanted = format!("{commit}^{{commit}}");
    let id = repo.output(".", "git", ["rev-parse", "--verify", &wanted])?;
    let folder = format!("target/earlier/{}", id.trim());
    let program = repo.path(&folder).join("target/release/tenet");
    if !program.exists() {
        say(&format!("building {commit} in {folder}"));
        if !repo.path(&folder).exists() {
            repo.output(".", "git", ["clone", "--no-checkout", ".", &folder])?;
        }
        repo.output(&folder, "git", ["checkout", "--detach", id.trim()])?;
        let build = "build --release --locked --package tenet --target-dir target";
        repo.output(&folder, "cargo", build.split(' '))?;
    }
    let command = vec![program.display().to_string()];
    Ok(Contender::new(Kind::Earlier, command))
}

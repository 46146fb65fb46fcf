//! Profile-guided optimisation: counts how often each branch of the server is taken.
//!
//! A profile names functions by their symbols, which depend on the commit, the compiler, the target and
//! the profile of cargo. So the binary that counts differs from the shipped one only in flags of rustc.

use std::fs;
use std::path::{Path, PathBuf};

use super::{BINARY, Build, training};
use crate::repo::Repo;
use crate::{Failure, say};

/// The profile, beside the binary that was built with it.
pub(super) const PROFILE: &str = "tenet.profdata";
/// Has the binary that counts, its counts, and the profiles.
const FOLDER: &str = "target/pgo";

/// Builds a binary that counts, lets it work, and returns the file with the profile.
pub(super) fn train(repo: &Repo, target: &str) -> Result<PathBuf, Failure> {
    let profdata = llvm_profdata(repo)?;
    let counts = repo.path(FOLDER).join("counts");
    say("building the binary that counts");
    // Never with Zig, which cannot link the counters. The symbols do not depend on the linker.
    Build {
        words: &["build", "--target", target, "--target-dir", FOLDER],
        rustc_flag: Some(format!("-Cprofile-generate={}", counts.display())),
        environment: &[("TENET_PGO_COUNTS", "1")],
    }
    .run(repo)?;
    // Programs add to the counts that they find.
    let _ = fs::remove_dir_all(&counts);
    training::run(repo, &repo.path(format!("{FOLDER}/{target}/dist/{BINARY}")))?;
    repo.output(FOLDER, &profdata, ["merge", "counts", "--output", PROFILE])?;
    Ok(repo.path(FOLDER).join(PROFILE))
}

/// Copies a profile to a file that is named by its contents. Another profile then changes the flags of
/// rustc, so that cargo builds all crates again.
pub(super) fn keep(repo: &Repo, profile: &Path) -> Result<PathBuf, Failure> {
    let failure = |source| Failure::File {
        path: profile.display().to_string(),
        source,
    };
    let profile = fs::canonicalize(profile).map_err(failure)?;
    let sum = repo.output(".", "sha256sum", [&profile])?;
    let sum = String::from_iter(sum.chars().filter(char::is_ascii_hexdigit).take(16));
    let kept = repo.path(FOLDER).join(format!("{sum}.profdata"));
    let bytes = fs::read(&profile).map_err(failure)?;
    // Cargo would also build everything again for a newer time of the same file.
    if fs::read(&kept).is_ok_and(|old| old == bytes) {
        return Ok(kept);
    }
    fs::create_dir_all(repo.path(FOLDER))
        .and_then(|()| fs::write(&kept, bytes))
        .map_err(failure)?;
    Ok(kept)
}

/// The program that merges counts. It must be of the same LLVM as rustc.
fn llvm_profdata(repo: &Repo) -> Result<String, Failure> {
    let libraries = repo.output(".", "rustc", ["--print", "target-libdir"])?;
    let program = Path::new(libraries.trim()).with_file_name("bin/llvm-profdata");
    if program.exists() {
        return Ok(program.display().to_string());
    }
    Err(Failure::Text(format!(
        "--pgo needs {}; install it with `rustup component add llvm-tools`",
        program.display()
    )))
}

//! Builds the binary that is shipped, with its debug symbols and a list of its parts beside it.
//!
//! `tenet` finds `tenet.debug` in its own directory, so backtraces, `perf` and debuggers show source
//! lines wherever both files are.
//!
//! The files depend only on the commit and the compilers: no path of the machine and no time is in
//! them. So anybody can check that a binary was built from a commit.

mod parts;

use crate::repo::Repo;
use crate::{Failure, say};
use std::env;

/// The oldest C library that a portable binary runs with: that of RHEL 7, and the oldest that Rust
/// supports.
const GLIBC_MIN: &str = "2.17";
/// The directory of the files, relative to the repository.
const FOLDER: &str = "target/dist";
const BINARY: &str = "tenet";
const SYMBOLS: &str = "tenet.debug";
const PARTS: &str = "tenet.cdx.json";
const SUMS: &str = "SHA256SUMS";

/// Runs `cargo xtask dist`.
pub(crate) fn run(repo: &Repo, args: &[String]) -> Result<(), Failure> {
    match args {
        [] => {
            build(repo, &["build"])?;
            pack(repo, FOLDER)
        }
        [flag] if flag == "--portable" => portable(repo),
        _ => Err(Failure::Text("usage: cargo xtask dist [--portable]".into())),
    }
}

/// Builds with Zig as the C compiler and linker, which has the symbols of every version of glibc.
fn portable(repo: &Repo) -> Result<(), Failure> {
    if let Err(why) = repo.output(".", "cargo-zigbuild", ["--version"]) {
        return Err(Failure::Text(format!(
            "{why}; install it with `pip install -r packaging/zig.txt`"
        )));
    }
    let target = format!("{}-unknown-linux-gnu", env::consts::ARCH);
    build(
        repo,
        &["zigbuild", "--target", &format!("{target}.{GLIBC_MIN}")],
    )?;
    pack(repo, &format!("target/{target}/dist"))
}

fn build(repo: &Repo, command: &[&str]) -> Result<(), Failure> {
    let words = command
        .iter()
        .chain(&["--locked", "--profile", "dist", "--bin", BINARY]);
    repo.output_with(".", env!("CARGO"), words, &same_everywhere(repo))
        .map(drop)
}

/// Writes all files from the binary that cargo has put into the folder `built`.
fn pack(repo: &Repo, built: &str) -> Result<(), Failure> {
    repo.write(&format!("{FOLDER}/{PARTS}"), &parts::list(repo, BINARY)?)?;
    let built = repo.path(built).join(BINARY).display().to_string();
    let link = format!("--add-gnu-debuglink={SYMBOLS}");
    repo.output(FOLDER, "objcopy", ["--only-keep-debug", &built, SYMBOLS])?;
    // Not in place: the binary may be a hard link to the file that cargo keeps for the next run.
    repo.output(
        FOLDER,
        "objcopy",
        ["--strip-debug", &link, &built, "stripped"],
    )?;
    repo.output(FOLDER, "mv", ["stripped", BINARY])?;
    let sums = repo.output(FOLDER, "sha256sum", [BINARY, SYMBOLS, PARTS])?;
    repo.write(&format!("{FOLDER}/{SUMS}"), &sums)?;
    for name in [BINARY, SYMBOLS, PARTS, SUMS] {
        say(&format!("{}", repo.path(FOLDER).join(name).display()));
    }
    Ok(())
}

/// The environment in which compilers replace the paths of this machine and the time.
fn same_everywhere(repo: &Repo) -> [(&'static str, String); 3] {
    let root = repo.path("").display().to_string();
    let root = root.trim_end_matches('/');
    let home = || env::home_dir().unwrap_or_default().join(".cargo");
    let cargo = env::var_os("CARGO_HOME").map_or_else(home, Into::into);
    let cargo = cargo.display();
    [
        (
            "RUSTFLAGS",
            format!("--remap-path-prefix={root}=. --remap-path-prefix={cargo}=cargo"),
        ),
        (
            "CFLAGS",
            format!("-ffile-prefix-map={root}=. -ffile-prefix-map={cargo}=cargo"),
        ),
        // For __DATE__ and __TIME__ in C.
        ("SOURCE_DATE_EPOCH", "0".to_owned()),
    ]
}

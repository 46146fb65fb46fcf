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
/// The directory of the files, relative to the repository. For another processor its name is added.
const FOLDER: &str = "target/dist";
/// The processors that portable binaries are built for, as Rust names them.
const ARCHITECTURES: [&str; 2] = ["x86_64", "aarch64"];
const BINARY: &str = "tenet";
const SYMBOLS: &str = "tenet.debug";
const PARTS: &str = "tenet.cdx.json";
const SUMS: &str = "SHA256SUMS";

/// Runs `cargo xtask dist`.
pub(crate) fn run(repo: &Repo, args: &[String]) -> Result<(), Failure> {
    match args {
        [] => {
            build(repo, &["build"])?;
            pack(repo, FOLDER, env::consts::ARCH)
        }
        [flag] if flag == "--portable" => portable(repo, env::consts::ARCH),
        [flag, arch] if flag == "--portable" && ARCHITECTURES.contains(&&**arch) => {
            portable(repo, arch)
        }
        _ => Err(Failure::Text(format!(
            "usage: cargo xtask dist [--portable [{}]]",
            ARCHITECTURES.join("|")
        ))),
    }
}

/// Builds with Zig as the C compiler and linker, which has the symbols of every version of glibc.
fn portable(repo: &Repo, arch: &str) -> Result<(), Failure> {
    let binutils = format!("binutils-{}-linux-gnu", arch.replace('_', "-"));
    for (program, remedy) in [
        ("cargo-zigbuild", "`pip install -r packaging/zig.txt`"),
        (&objcopy(arch), &format!("the package {binutils}")),
    ] {
        if let Err(why) = repo.output(".", program, ["--version"]) {
            return Err(Failure::Text(format!("{why}; install it with {remedy}")));
        }
    }
    let target = format!("{arch}-unknown-linux-gnu");
    build(
        repo,
        &["zigbuild", "--target", &format!("{target}.{GLIBC_MIN}")],
    )?;
    pack(repo, &format!("target/{target}/dist"), arch)
}

/// The name of the `objcopy` that reads binaries for a processor.
fn objcopy(arch: &str) -> String {
    match arch == env::consts::ARCH {
        true => "objcopy".to_owned(),
        false => format!("{arch}-linux-gnu-objcopy"),
    }
}

fn build(repo: &Repo, command: &[&str]) -> Result<(), Failure> {
    let words = command
        .iter()
        .chain(&["--locked", "--profile", "dist", "--bin", BINARY]);
    // Through rustup, which then keeps our toolchain for dependencies that name one of their own.
    repo.output_with(".", "cargo", words, &same_everywhere(repo))
        .map(drop)
}

/// Writes all files from the binary that cargo has put into the folder `built`.
fn pack(repo: &Repo, built: &str, arch: &str) -> Result<(), Failure> {
    let folder = &match arch == env::consts::ARCH {
        true => FOLDER.to_owned(),
        false => format!("{FOLDER}-{arch}"),
    };
    let objcopy = &objcopy(arch);
    repo.write(&format!("{folder}/{PARTS}"), &parts::list(repo, BINARY)?)?;
    let built = repo.path(built).join(BINARY).display().to_string();
    let link = format!("--add-gnu-debuglink={SYMBOLS}");
    repo.output(folder, objcopy, ["--only-keep-debug", &built, SYMBOLS])?;
    // Not in place: the binary may be a hard link to the file that cargo keeps for the next run.
    repo.output(
        folder,
        objcopy,
        ["--strip-debug", &link, &built, "stripped"],
    )?;
    repo.output(folder, "mv", ["stripped", BINARY])?;
    let sums = repo.output(folder, "sha256sum", [BINARY, SYMBOLS, PARTS])?;
    repo.write(&format!("{folder}/{SUMS}"), &sums)?;
    for name in [BINARY, SYMBOLS, PARTS, SUMS] {
        say(&format!("{}", repo.path(folder).join(name).display()));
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

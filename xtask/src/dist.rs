//! Builds the binary that is shipped, with its debug symbols and a list of its parts beside it.
//!
//! `tenet` finds `tenet.debug` in its own directory, so backtraces, `perf` and debuggers show source
//! lines wherever both files are.
//!
//! The files depend only on the commit, the compilers and the profile, if there is one: no path of the
//! machine and no time is in them. So anybody can check that a binary was built from a commit.

mod parts;
mod pgo;
mod training;

use crate::repo::Repo;
use crate::{Failure, say};
use pgo::PROFILE;
use std::env;
use std::path::Path;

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

const USAGE: &str = "\
usage: cargo xtask dist [options]
  --portable [ARCH]   for any Linux with glibc 2.17; ARCH is x86_64 or aarch64
  --pgo [FILE]        optimise with a profile: a new one, or the tenet.profdata of an earlier
                      build of this commit";

/// The parsed command line.
#[derive(Debug, PartialEq)]
struct Options<'a> {
    arch: &'a str,
    is_portable: bool,
    profile: Profile<'a>,
}

/// Where the profile for the optimiser comes from.
#[derive(Debug, PartialEq)]
enum Profile<'a> {
    None,
    Training,
    File(&'a Path),
}

/// Runs `cargo xtask dist`.
pub(crate) fn run(repo: &Repo, args: &[String]) -> Result<(), Failure> {
    let options = parse(args).map_err(|why| Failure::Text(format!("{why}\n{USAGE}")))?;
    let (target, command, linked_for) = if options.is_portable {
        check_portable_tools(repo, options.arch)?;
        let target = format!("{}-unknown-linux-gnu", options.arch);
        // Zig as the C compiler and linker has the symbols of every version of glibc.
        (target.clone(), "zigbuild", format!("{target}.{GLIBC_MIN}"))
    } else {
        let host = repo.output(".", "rustc", ["--print", "host-tuple"])?;
        (host.trim().to_owned(), "build", host.trim().to_owned())
    };
    let profile = match options.profile {
        Profile::None => None,
        Profile::Training => Some(pgo::keep(repo, &pgo::train(repo, &target)?)?),
        Profile::File(file) => Some(pgo::keep(repo, file)?),
    };
    say("building the binary to ship");
    let uses = |file: &Path| format!("-Cprofile-use={}", file.display());
    Build {
        words: &[command, "--target", &linked_for],
        rustc_flag: profile.as_deref().map(uses),
        environment: &[],
    }
    .run(repo)?;
    let built = format!("target/{target}/dist");
    pack(repo, &built, options.arch, profile.as_deref())
}

fn parse(args: &[String]) -> Result<Options<'_>, String> {
    let mut options = Options {
        arch: env::consts::ARCH,
        is_portable: false,
        profile: Profile::None,
    };
    let mut args = args.iter().map(String::as_str).peekable();
    while let Some(flag) = args.next() {
        match (flag, args.next_if(|next| !next.starts_with("--"))) {
            ("--portable", None) => options.is_portable = true,
            ("--portable", Some(arch)) if ARCHITECTURES.contains(&arch) => {
                (options.is_portable, options.arch) = (true, arch);
            }
            ("--portable", Some(arch)) => return Err(format!("unknown processor {arch}")),
            ("--pgo", None) => options.profile = Profile::Training,
            ("--pgo", Some(file)) => options.profile = Profile::File(Path::new(file)),
            _ => return Err(format!("unknown {flag}")),
        }
    }
    if options.profile == Profile::Training && options.arch != env::consts::ARCH {
        let arch = options.arch;
        return Err(format!(
            "--pgo runs the server, so build for {arch} on such a machine, or leave out --pgo"
        ));
    }
    Ok(options)
}

fn check_portable_tools(repo: &Repo, arch: &str) -> Result<(), Failure> {
    let binutils = format!("binutils-{}-linux-gnu", arch.replace('_', "-"));
    for (program, remedy) in [
        ("cargo-zigbuild", "`pip install -r packaging/zig.txt`"),
        (&objcopy(arch), &format!("the package {binutils}")),
    ] {
        if let Err(why) = repo.output(".", program, ["--version"]) {
            return Err(Failure::Text(format!("{why}; install it with {remedy}")));
        }
    }
    Ok(())
}

/// The name of the `objcopy` that reads binaries for a processor.
fn objcopy(arch: &str) -> String {
    match arch == env::consts::ARCH {
        true => "objcopy".to_owned(),
        false => format!("{arch}-linux-gnu-objcopy"),
    }
}

/// A run of cargo, in which compilers replace the paths of this machine and the time.
struct Build<'a> {
    /// The command of cargo, and its first arguments.
    words: &'a [&'a str],
    rustc_flag: Option<String>,
    environment: &'a [(&'a str, &'a str)],
}

impl Build<'_> {
    fn run(self, repo: &Repo) -> Result<(), Failure> {
        let root = repo.path("").display().to_string();
        let root = root.trim_end_matches('/');
        let home = || env::home_dir().unwrap_or_default().join(".cargo");
        let cargo = env::var_os("CARGO_HOME").map_or_else(home, Into::into);
        let maps = [format!("{root}=."), format!("{}=cargo", cargo.display())];
        let flags = |name: &str| maps.clone().map(|map| format!("{name}={map}"));
        let rustc_flags = flags("--remap-path-prefix").into_iter();
        let rustc_flags = Vec::from_iter(rustc_flags.chain(self.rustc_flag));
        let mut environment = vec![
            ("CARGO_ENCODED_RUSTFLAGS", rustc_flags.join("\x1f")),
            ("CFLAGS", flags("-ffile-prefix-map").join(" ")),
            // For __DATE__ and __TIME__ in C.
            ("SOURCE_DATE_EPOCH", "0".to_owned()),
        ];
        let more = self.environment.iter();
        environment.extend(more.map(|&(name, value)| (name, value.to_owned())));
        let words = self.words.iter();
        let words = words.chain(&["--locked", "--profile", "dist", "--bin", BINARY]);
        // Through rustup, which then keeps our toolchain for dependencies that name one of their own.
        repo.output_with(".", "cargo", words, &environment)
            .map(drop)
    }
}

/// Writes all files from the binary that cargo has put into the folder `built`.
fn pack(repo: &Repo, built: &str, arch: &str, profile: Option<&Path>) -> Result<(), Failure> {
    let folder = &match arch == env::consts::ARCH {
        true => FOLDER.to_owned(),
        false => format!("{FOLDER}-{arch}"),
    };
    let objcopy = &objcopy(arch);
    repo.write(&format!("{folder}/{PARTS}"), &parts::list(repo, BINARY)?)?;
    let built = repo.path(built).join(BINARY).display().to_string();
    let link = format!("--add-gnu-debuglink={SYMBOLS}");
    repo.output(folder, objcopy, ["--only-keep-debug", &built, SYMBOLS])?;
    repo.output(folder, objcopy, ["--strip-debug", &link, &built, BINARY])?;
    let mut names = vec![BINARY, SYMBOLS, PARTS];
    repo.output(folder, "rm", ["-f", PROFILE])?;
    if let Some(profile) = profile {
        repo.output(folder, "cp", [profile, Path::new(PROFILE)])?;
        names.push(PROFILE);
    }
    let sums = repo.output(folder, "sha256sum", &names)?;
    repo.write(&format!("{folder}/{SUMS}"), &sums)?;
    for name in names.into_iter().chain([SUMS]) {
        say(&format!("{}", repo.path(folder).join(name).display()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn each_flag_may_have_a_value() {
        let own = env::consts::ARCH;
        let file = || Profile::File(Path::new("old.profdata"));
        for (line, arch, is_portable, profile) in [
            ("", own, false, Profile::None),
            ("--pgo --portable", own, true, Profile::Training),
            ("--portable --pgo", own, true, Profile::Training),
            ("--pgo old.profdata", own, false, file()),
            (
                "--portable aarch64 --pgo old.profdata",
                "aarch64",
                true,
                file(),
            ),
        ] {
            let wanted = Options {
                arch,
                is_portable,
                profile,
            };
            assert_eq!(parse(&words(line)), Ok(wanted), "{line}");
        }
    }

    #[test]
    fn what_cannot_be_built_is_rejected_before_a_build() {
        let other = ARCHITECTURES
            .iter()
            .find(|arch| **arch != env::consts::ARCH);
        let cross = format!("--portable {} --pgo", other.unwrap());
        for (line, why) in [
            (&*cross, "leave out --pgo"),
            ("--portable riscv64", "unknown processor riscv64"),
            ("--fast", "unknown --fast"),
        ] {
            let error = parse(&words(line)).unwrap_err();
            assert!(error.contains(why), "{line}: {error}");
        }
    }
}

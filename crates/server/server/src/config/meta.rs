//! The texts of `--help` and `--version`, and the lists of flags in
//! docs/reference/compatibility.md.

use tenet_cli::{docs, help as render};

use super::{ETCD_VERSION, flags};

/// The text of `--help` on standard output: all flags with their defaults.
#[must_use]
pub fn help() -> String {
    render::options(flags::GROUPS)
}

/// The text of `--help` on standard error.
#[must_use]
pub fn usage() -> String {
    "Usage:\n\n  \
     etcd [flags]\n    Run a member of a cluster.\n\n  \
     etcd --version\n    Print versions.\n\n  \
     etcd -h | --help\n    Print this help, and all flags on standard output.\n\n  \
     etcd --config-file <file>\n    Read the configuration from a YAML or JSON file. All other flags and \
     environment variables are ignored.\n\n  \
     tenet init | recover | backup | ctl | util | up | bench | lab | gateway | grpc-proxy\n    \
     Run another program of this binary. Each has its own --help.\n\n"
        .to_owned()
}

/// The text of `--version`: the four lines of etcd, which tools parse, then the version of Tenet.
#[must_use]
pub fn version_text() -> String {
    format!(
        "etcd Version: {ETCD_VERSION}\nGit SHA: {}\nGo Version: {}\nGo OS/Arch: {}/{}\nTenet Version: {}\n",
        git_sha(),
        go_version(),
        go_os(),
        go_arch(),
        env!("CARGO_PKG_VERSION"),
    )
}

/// The commit of the build, if `TENET_GIT_SHA` was set.
pub(super) fn git_sha() -> &'static str {
    option_env!("TENET_GIT_SHA").unwrap_or("Not provided (set TENET_GIT_SHA for the build)")
}

/// The text in place of the Go version.
pub(super) fn go_version() -> &'static str {
    concat!("none (Rust ", env!("CARGO_PKG_RUST_VERSION"), ")")
}

/// The operating system, as Go names it.
pub(super) fn go_os() -> &'static str {
    match std::env::consts::OS {
        "macos" => "darwin",
        os => os,
    }
}

/// The processor architecture, as Go names it.
pub(super) fn go_arch() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "powerpc64" => "ppc64le",
        "x86" => "386",
        arch => arch,
    }
}

/// The lists of flags for docs/reference/compatibility.md: effective, without effect, and refused.
#[must_use]
pub fn compatibility_markdown() -> String {
    docs::effect_lists(flags::GROUPS, "ETCD")
}

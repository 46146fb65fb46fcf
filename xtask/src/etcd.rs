//! Builds the real etcd and its tools, in the version that `interop/go/go.mod` pins, and the
//! older releases whose data is taken over, in the versions that name the folders of
//! `interop/older`. The source comes from the Go module registry. Go caches source and builds, so a
//! second run takes seconds.

use crate::repo::Repo;
use crate::{Failure, say};

/// The directory of the programs, relative to the repository.
pub(crate) const FOLDER: &str = "target/interop/bin";

const SERVER: &str = "go.etcd.io/etcd/server/v3";

/// The releases were built with Go 1.26. The JSON package of Go 1.27 has other words for errors, which
/// etcd passes on to clients.
const AS_RELEASED: &str = "nojsonv2";

/// The name of a program, the folder of its Go module, and its package.
type Program = (&'static str, &'static str, &'static str);

const ETCD: Program = ("etcd", "interop/go", SERVER);
const ETCDUTL: Program = ("etcdutl", "interop/go", "go.etcd.io/etcd/etcdutl/v3");
const BENCHMARK: Program = (
    "benchmark",
    "interop/go",
    "go.etcd.io/etcd/v3/tools/benchmark",
);

const FOR_TESTS: [Program; 5] = [
    ETCD,
    ("etcdctl", "interop/go", "go.etcd.io/etcd/etcdctl/v3"),
    ETCDUTL,
    ("etcd-3.5.35", "interop/older/3.5.35", SERVER),
    ("etcd-3.6.16", "interop/older/3.6.16", SERVER),
];

/// Runs `cargo xtask etcd`.
pub(crate) fn run(repo: &Repo, _: &[String]) -> Result<(), Failure> {
    build(repo, &FOR_TESTS)
}

/// Builds the programs that `cargo xtask compare` runs.
pub(crate) fn build_for_benchmarks(repo: &Repo) -> Result<(), Failure> {
    build(repo, &[ETCD, ETCDUTL, BENCHMARK])
}

fn build(repo: &Repo, programs: &[Program]) -> Result<(), Failure> {
    for (name, module, package) in programs {
        let path = repo.path(FOLDER).join(name);
        repo.output_with(
            module,
            "go",
            [
                "build".as_ref(),
                "-o".as_ref(),
                path.as_os_str(),
                package.as_ref(),
            ],
            &[("GOEXPERIMENT", AS_RELEASED.to_owned())],
        )?;
        say(&format!("{}", path.display()));
    }
    Ok(())
}

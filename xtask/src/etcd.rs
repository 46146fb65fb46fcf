//! Builds the real etcd, etcdctl and etcdutl, in the version that `interop/go/go.mod` pins, and the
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

/// The name of each program, the folder of its Go module, and its package.
const PROGRAMS: [(&str, &str, &str); 5] = [
    ("etcd", "interop/go", SERVER),
    ("etcdctl", "interop/go", "go.etcd.io/etcd/etcdctl/v3"),
    ("etcdutl", "interop/go", "go.etcd.io/etcd/etcdutl/v3"),
    ("etcd-3.5.35", "interop/older/3.5.35", SERVER),
    ("etcd-3.6.16", "interop/older/3.6.16", SERVER),
];

/// Runs `cargo xtask etcd`.
pub(crate) fn run(repo: &Repo, _: &[String]) -> Result<(), Failure> {
    for (name, module, package) in PROGRAMS {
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

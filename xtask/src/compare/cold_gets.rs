//! Measures gets of a store that is larger than the memory of its server.

use super::measure::{Bench, new_seed};
use super::scenario::Measured;
use super::server::Contender;
use super::slow_disk::{CLOUD_DISK, with_slow_disk};
use super::store::Space;
use super::watched::Cgroup;
use crate::Failure;
use crate::repo::Repo;

/// What the document says about the group.
pub(super) const METHOD: &str = "\
Random gets of 400,000 keys with values of 4 kB, for 3 s. A cgroup gives the server 512 MiB, its files in memory included, so most gets read from the disk.
The cloud disk is a cgroup that allows 3,000 reads and 125 MiB a second.

";

const MEMORY_MIB: u64 = 512;

/// Runs all scenarios.
pub(super) fn cold_gets(
    repo: &Repo,
    contender: &Contender,
    bench: &Bench,
) -> Result<Vec<Measured>, Failure> {
    let space = Space::new(bench.keys(400_000), 4_000);
    let server = contender.start_in(repo, Some(Cgroup::new(Some(MEMORY_MIB))?))?;
    space.put_all(&server, bench, "sequential")?;
    bench.settle();
    let time = if bench.quick { "200ms" } else { "3s" };
    let get = |scenario, clients: u32| {
        let load = format!("--conns {} --clients {clients}", clients.min(8));
        let (keys, seed) = (space.key_words(), new_seed());
        let words = format!("range {keys} {load} --order random --seed {seed} --duration {time}");
        let report = bench.run(&server, &words)?;
        Ok(Measured { scenario, report })
    };
    Ok(vec![
        get("cold get, 1 client", 1)?,
        get("cold get, 100 clients", 100)?,
        with_slow_disk(server.process_id(), &server.data(), &CLOUD_DISK, || {
            get("cold get, 100 clients, cloud disk", 100)
        })?,
    ])
}

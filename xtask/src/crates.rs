//! The table of crates and their allowed dependencies. ARCHITECTURE.md and the check of
//! dependencies use it.

/// A row of the table. The package is named `tenet-<folder>`, except for `tenet` itself.
pub(crate) struct Plan {
    pub(crate) folder: &'static str,
    pub(crate) what: &'static str,
    /// The crates that it may depend on, as well as everything that they depend on.
    pub(crate) uses: &'static [&'static str],
    /// Whether it must not use sockets, files, clocks, threads or randomness.
    pub(crate) pure: bool,
}

/// A crate that also runs in the simulator.
const fn pure(folder: &'static str, uses: &'static [&'static str], what: &'static str) -> Plan {
    Plan {
        folder,
        what,
        uses,
        pure: true,
    }
}

/// A crate that does I/O.
const fn impure(folder: &'static str, uses: &'static [&'static str], what: &'static str) -> Plan {
    Plan {
        folder,
        what,
        uses,
        pure: false,
    }
}

/// All crates, each after those that it uses.
pub(crate) const PLAN: &[Plan] = &[
    pure(
        "base",
        &[],
        "newtypes, limits, checksums, counters; traits for disk, clock and randomness",
    ),
    pure(
        "proto",
        &["base"],
        "the messages of etcd's wire and disk formats, and the texts of its errors",
    ),
    pure(
        "raft",
        &["base", "proto"],
        "the consensus core: step, tick, propose in; outputs out",
    ),
    pure(
        "wal",
        &["base", "proto"],
        "etcd's write-ahead log and .snap formats",
    ),
    pure(
        "bolt",
        &["base"],
        "bbolt files: reads any, writes a fresh one from a sorted stream",
    ),
    pure(
        "store",
        &["base"],
        "the revision-ordered store of key-values",
    ),
    pure(
        "mvcc",
        &["base", "proto", "store"],
        "ordered index, revisions, ranges, transactions' effects, compaction, hashes",
    ),
    pure(
        "state",
        &["mvcc"],
        "the replicated state machine: apply an entry, get response and events",
    ),
    pure(
        "member",
        &["raft", "wal", "bolt", "state"],
        "one member without I/O: consensus, log writer, applier and keeper as message-driven actors",
    ),
    impure(
        "linux",
        &[],
        "calls of Linux for which neither nix nor rustix has a safe form",
    ),
    impure(
        "runtime",
        &["member", "linux"],
        "threads, disk, clocks and reads for a running member",
    ),
    impure(
        "dial",
        &[],
        "TCP for hosts with several addresses: connecting and listening",
    ),
    impure(
        "dns",
        &["base"],
        "SRV records and names of addresses from the name servers of the system",
    ),
    impure("tls", &["dns"], "certificates, their reload and checks"),
    impure(
        "http2",
        &["base"],
        "HTTP/2 for the server and the load generator: frames, header compression, flow control",
    ),
    impure(
        "peer",
        &["member", "dial", "tls"],
        "the transport between members: etcd's HTTP/1.1 streams, both ends",
    ),
    pure(
        "check",
        &["proto"],
        "pure checkers: linearizability, watch guarantees, raft invariants, equal hashes",
    ),
    pure(
        "sim",
        &["member", "check"],
        "a simulated cluster from one seed: scheduler, disks with faults, network, clients",
    ),
    pure(
        "lab",
        &["raft", "sim"],
        "runs of the Raft lab: actions in, trace out",
    ),
    impure(
        "client",
        &["proto", "dial", "tls"],
        "a client of the v3 API",
    ),
    impure(
        "cli",
        &["base"],
        "flags, Go's text forms, log lines, exit codes",
    ),
    impure(
        "kubernetes",
        &["cli"],
        "objects of Kubernetes as they are stored in etcd, to JSON",
    ),
    impure(
        "doctor",
        &["proto", "cli"],
        "what is wrong with a cluster, from the status and metrics of its members",
    ),
    pure(
        "browse",
        &["mvcc"],
        "keys as a tree, searches and differences between revisions, in bounded steps",
    ),
    impure(
        "api",
        &["proto", "cli"],
        "every RPC once: its types, its policy, and the steps around a call",
    ),
    impure(
        "transport",
        &["api", "dial", "tls", "http2"],
        "bytes to typed calls: sockets, gRPC, HTTP",
    ),
    impure(
        "node",
        &["api", "runtime", "peer", "browse", "doctor", "kubernetes"],
        "this member behind the API, and its duties towards its peers",
    ),
    impure(
        "web",
        &["api", "dial", "lab"],
        "pages for browsers, and `tenet lab`",
    ),
    impure(
        "proxy",
        &["api", "client"],
        "another cluster behind the API, and the TCP gateway",
    ),
    impure(
        "heap",
        &["base"],
        "samples allocations for profiles; returns free memory to the system",
    ),
    impure(
        "server",
        &["transport", "node", "proxy", "web", "heap"],
        "the server as a program: flags and settings, start-up and stop",
    ),
    impure(
        "ctl",
        &[
            "client",
            "runtime",
            "wal",
            "bolt",
            "state",
            "kubernetes",
            "doctor",
        ],
        "etcdctl and etcdutl",
    ),
    impure("bench", &["client", "cli", "http2"], "the load generator"),
    impure("up", &["client", "cli"], "supervises a local cluster"),
    impure(
        "tenet",
        &["server", "web", "ctl", "bench", "up"],
        "the binary: picks the program by name",
    ),
];

/// The row of a crate.
pub(crate) fn plan_of(folder: &str) -> Option<&'static Plan> {
    PLAN.iter().find(|plan| plan.folder == folder)
}

/// The folder of a package, if it is one of ours.
pub(crate) fn folder_of(package: &str) -> Option<&str> {
    match package {
        "tenet" => Some("tenet"),
        other => other.strip_prefix("tenet-"),
    }
}

/// Whether `from` may depend on `to`, directly or indirectly.
pub(crate) fn may_use(from: &Plan, to: &str) -> bool {
    from.uses
        .iter()
        .any(|&used| used == to || plan_of(used).is_some_and(|plan| may_use(plan, to)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_uses_only_rows_above_or_beside_it_and_nothing_twice() {
        for (at, plan) in PLAN.iter().enumerate() {
            for used in plan.uses {
                assert!(
                    PLAN[..at].iter().any(|above| above.folder == *used),
                    "{} uses {used}, which is not above it",
                    plan.folder
                );
            }
        }
    }

    #[test]
    fn pure_crates_use_only_pure_crates() {
        for plan in PLAN.iter().filter(|plan| plan.pure) {
            for used in plan.uses {
                assert!(
                    plan_of(used).is_some_and(|plan| plan.pure),
                    "{}",
                    plan.folder
                );
            }
        }
    }

    #[test]
    fn indirect_uses_are_allowed_and_uses_of_later_rows_are_not() {
        let member = plan_of("member").unwrap();
        assert!(may_use(member, "store"));
        assert!(!may_use(member, "runtime"));
        assert!(!may_use(plan_of("base").unwrap(), "proto"));
    }
}

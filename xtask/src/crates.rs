//! The table of crates and their allowed dependencies. ARCHITECTURE.md and the check of
//! dependencies use it.

/// A row of the table. The package is named `tenet-<name>`, except for `tenet` itself.
pub(crate) struct Plan {
    /// The folder of `crates/` that holds it.
    pub(crate) group: &'static str,
    pub(crate) name: &'static str,
    pub(crate) what: &'static str,
    /// The crates that it may depend on, as well as everything that they depend on.
    pub(crate) uses: &'static str,
}

impl Plan {
    fn used(&self) -> impl Iterator<Item = &'static str> {
        self.uses.split_terminator(", ")
    }
}

const fn row(
    group: &'static str,
    name: &'static str,
    uses: &'static str,
    what: &'static str,
) -> Plan {
    Plan {
        group,
        name,
        what,
        uses,
    }
}

/// All crates, each after those that it uses.
#[rustfmt::skip]
pub(crate) const PLAN: &[Plan] = &[
    row("core", "base", "", "newtypes, limits, checksums, counters; traits for disk, clock and randomness"),
    row("core", "proto", "base", "the messages of etcd's wire and disk formats, and the texts of its errors"),
    row("core", "raft", "base, proto", "the consensus core: step, tick, propose in; outputs out"),
    row("core", "wal", "base, proto", "etcd's write-ahead log and .snap formats"),
    row("core", "bolt", "", "bbolt files: reads any, writes a fresh one from a sorted stream"),
    row("core", "store", "base", "the revision-ordered store of key-values"),
    row("core", "mvcc", "base, proto, store", "ordered index, revisions, ranges, transactions' effects, compaction, hashes"),
    row("core", "state", "mvcc", "the replicated state machine: apply an entry, get response and events"),
    row("core", "member", "raft, wal, bolt, state", "one member without I/O: consensus, log writer, applier and keeper as message-driven actors"),
    row("core", "backup", "member", "the archive without I/O: its format, what to ship and expire, the replay to a second"),
    row("server", "disk", "member", "the real file system behind the disk traits"),
    row("server", "datadir", "disk", "the data directory: lock, restore, takeover from etcd, migration to etcd"),
    row("server", "runtime", "disk", "the threads and clocks of a member's actors"),
    row("server", "dial", "", "TCP for hosts with several addresses: connecting and listening"),
    row("server", "process", "", "what Linux reports about processes: CPU time, memory, descriptors, ports"),
    row("server", "dns", "", "SRV records and names of addresses from the name servers of the system"),
    row("server", "tls", "base, dns", "certificates, their reload and checks"),
    row("server", "http2", "base", "HTTP/2 for the server and the load generator: frames, header compression, flow control"),
    row("server", "peer", "member, dial, tls", "the transport between members: etcd's HTTP/1.1 streams, both ends"),
    row("testing", "check", "proto", "pure checkers: linearizability, watch guarantees, raft invariants, equal hashes"),
    row("testing", "sim", "backup, check", "a simulated cluster from one seed: scheduler, disks with faults, network, clients"),
    row("testing", "lab", "raft, sim", "runs of the Raft lab: actions in, trace out"),
    row("tools", "client", "proto, dial, tls", "a client of the v3 API"),
    row("server", "cli", "base", "flags, Go's text forms, log lines, exit codes"),
    row("server", "archive", "backup, datadir, cli", "archives in directories and object stores; data directories from them"),
    row("tools", "kubernetes", "cli", "objects of Kubernetes as they are stored in etcd, to JSON"),
    row("tools", "doctor", "proto, cli", "what is wrong with a cluster, from the status and metrics of its members"),
    row("core", "browse", "mvcc", "keys as a tree, searches and differences between revisions, in bounded steps"),
    row("server", "api", "proto, cli", "every RPC once: its types, its policy, and the steps around a call"),
    row("server", "node", "api, runtime, archive, peer, browse, doctor, kubernetes", "this member behind the API, and its duties towards its peers"),
    row("server", "transport", "api, dial, process, tls, http2", "bytes to typed calls: sockets, gRPC, HTTP"),
    row("server", "web", "api, dial, lab", "pages for browsers, and `tenet lab`"),
    row("server", "proxy", "api, client", "another cluster behind the API, and the TCP gateway"),
    row("server", "heap", "base", "samples allocations for profiles; returns free memory to the system"),
    row("server", "server", "transport, node, proxy, web, heap", "the server as a program: flags and settings, start-up and stop"),
    row("tools", "ctl", "client, archive, kubernetes, doctor", "etcdctl, etcdutl and `tenet backup`"),
    row("tools", "bench", "client, cli, http2, process", "the load generator"),
    row("tools", "up", "client, cli, process", "supervises a local cluster"),
    row("tools", "init", "cli", "writes the certificates and configuration files of a cluster"),
    row("tools", "tenet", "server, web, ctl, bench, up, init", "the binary: picks the program by name"),
];

/// The row of a crate.
pub(crate) fn plan_of(name: &str) -> Option<&'static Plan> {
    PLAN.iter().find(|plan| plan.name == name)
}

/// The short name of a package, if it is one of ours.
pub(crate) fn name_of(package: &str) -> Option<&str> {
    match package {
        "tenet" => Some("tenet"),
        other => other.strip_prefix("tenet-"),
    }
}

/// Whether `from` may depend on `to`, directly or indirectly.
pub(crate) fn may_use(from: &Plan, to: &str) -> bool {
    from.used()
        .any(|used| used == to || plan_of(used).is_some_and(|plan| may_use(plan, to)))
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Plan {
        fn is_pure(&self) -> bool {
            matches!(self.group, "core" | "testing")
        }
    }

    #[test]
    fn every_row_uses_only_rows_above_or_beside_it_and_nothing_twice() {
        for (at, plan) in PLAN.iter().enumerate() {
            for used in plan.used() {
                assert!(
                    PLAN[..at].iter().any(|above| above.name == used),
                    "{} uses {used}, which is not above it",
                    plan.name
                );
            }
        }
    }

    #[test]
    fn pure_crates_use_only_pure_crates() {
        for plan in PLAN.iter().filter(|plan| plan.is_pure()) {
            for used in plan.used() {
                assert!(
                    plan_of(used).is_some_and(|plan| plan.is_pure()),
                    "{}",
                    plan.name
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

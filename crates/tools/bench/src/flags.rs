//! The flags of the load generator.

use tenet_cli::flag::{Flag, Group, Kind};

use crate::key_form::KeyForm;
use crate::queue::Ask;

pub(crate) static ENDPOINTS: Flag = Flag::new(
    "endpoints",
    Kind::List,
    "127.0.0.1:2379",
    "Servers as host:port; with https:// for TLS.",
);
pub(crate) static USER: Flag = Flag::new(
    "user",
    Kind::Text,
    "",
    "User as NAME:PASSWORD. Each connection logs in once, and sends its token with every call.",
);
pub(crate) static TIMEOUT: Flag = Flag::new(
    "timeout",
    Kind::Duration,
    "0s",
    "Deadline that each call sends to the server, as those of Kubernetes do; 0 for none. Streams have none.",
);
pub(crate) static JSON: Flag = Flag::new(
    "json",
    Kind::Bool,
    "false",
    "Print the report as one JSON document.",
);
pub(crate) static QUIET: Flag =
    Flag::new("quiet", Kind::Bool, "false", "Do not show a progress bar.");
pub(crate) static SERVER_PID: Flag = Flag::new(
    "server-pid",
    Kind::List,
    "",
    "Processes of the server, whose total CPU time and memory are reported.",
);

pub(crate) static PREFIX: Flag = Flag::new("prefix", Kind::Text, "", "Prefix of all keys.");
pub(crate) static KEY_SIZE: Flag = Flag::new(
    "key-size",
    Kind::Uint,
    "8",
    "Size of a key in bytes, including the prefix.",
);
pub(crate) static KEY_FORM: Flag = Flag::new(
    "key-form",
    Kind::Choice(&KeyForm::NAMES),
    "numbers",
    "What follows the prefix: numbers, names of pods as in Kubernetes (12 in a workload, or 120 replicas), or random ids.",
);
pub(crate) static KEY_SPACE: Flag = Flag::new(
    "key-space-size",
    Kind::Uint64,
    "100000",
    "Number of distinct keys.",
);
pub(crate) static SEED: Flag =
    Flag::new("seed", Kind::Uint64, "1", "Seed of random keys and values.");

pub(crate) static ORDER: Flag = Flag::new(
    "order",
    Kind::Choice(&["random", "sequential", "shuffled"]),
    "random",
    "Order in which keys are chosen: random, sequential, or shuffled (each once).",
);
pub(crate) static CONNS: Flag = Flag::new("conns", Kind::Uint, "1", "Number of connections.");
pub(crate) static CLIENTS: Flag = Flag::new(
    "clients",
    Kind::Uint,
    "1",
    "Number of clients, spread over the connections. Each makes one call at a time.",
);
pub(crate) static THREADS: Flag =
    Flag::new("threads", Kind::Uint, "1", "Threads of the load generator.");
pub(crate) static TOTAL: Flag = Flag::new(
    "total",
    Kind::Uint64,
    "0",
    "Number of operations after which to stop, instead of --duration.",
);
pub(crate) static DURATION: Flag =
    Flag::new("duration", Kind::Duration, "10s", "How long to measure.");
pub(crate) static WARM_UP: Flag = Flag::new(
    "warm-up",
    Kind::Duration,
    "1s",
    "How long to run before the measurement. Connecting counts for up to half of it.",
);
pub(crate) static RATE: Flag = Flag::new(
    "rate",
    Kind::Uint,
    "0",
    "Operations to start per second, however slow the server is; a latency then counts from the \
     time at which the operation was due.",
);

pub(crate) static VALUE_SIZE: Flag =
    Flag::new("val-size", Kind::Uint, "256", "Size of a value in bytes.");
pub(crate) static GATEWAY: Flag = Flag::new(
    "gateway",
    Kind::Bool,
    "false",
    "Put with JSON over HTTP/1.1. Clients of one connection then wait for each other.",
);
pub(crate) static PREV_KV: Flag = Flag::new(
    "prev-kv",
    Kind::Bool,
    "false",
    "Ask for the previous value of each key.",
);
pub(crate) static PUT_LEASES: Flag = Flag::new(
    "leases",
    Kind::Uint32,
    "0",
    "Attach the keys to so many leases, which `lease --part grant` has made. Each takes 1,000 puts in \
     a row, as for the events of Kubernetes.",
);
pub(crate) static CONSISTENCY: Flag = Flag::new(
    "consistency",
    Kind::Choice(&["l", "s"]),
    "l",
    "Linearizable (l) or serializable (s) reads.",
);
pub(crate) static RANGE_LIMIT: Flag = Flag::new(
    "limit",
    Kind::Uint32,
    "1",
    "Number of keys that a call reads.",
);

pub(crate) static ASK: Flag = Flag::new(
    "ask",
    Kind::Choice(&Ask::NAMES),
    "first",
    "Which key to ask for: first, last or oldest. With lock, the oldest, in the transaction with which a \
     client queues for a lock. Its own key is the next of the key space, and stays.",
);

pub(crate) static PAGE_LIMIT: Flag =
    Flag::new("limit", Kind::Uint32, "500", "Number of keys in a page.");
pub(crate) static STRIDE: Flag = Flag::new(
    "stride",
    Kind::Uint64,
    "1",
    "Read only every n-th page, for a slow server.",
);
pub(crate) static PINNED: Flag = Flag::new(
    "pinned",
    Kind::Bool,
    "false",
    "Read all pages at the revision of the first one.",
);

pub(crate) static WATCHERS: Flag = Flag::new("watchers", Kind::Uint, "1000", "Number of watches.");
pub(crate) static TARGET: Flag = Flag::new(
    "target",
    Kind::Choice(&["one", "each", "range", "all"]),
    "one",
    "What the watches are for: the same key, a key each, a range each, or all keys.",
);
pub(crate) static STREAM_EACH: Flag = Flag::new(
    "stream-each",
    Kind::Bool,
    "false",
    "Open a stream for each watch instead of one for each connection.",
);
pub(crate) static AWAIT_EVENTS: Flag = Flag::new(
    "await-events",
    Kind::Bool,
    "false",
    "Hold puts back while the events of as many puts as there are clients are under way. Without it, \
     puts can outrun the watches, and latencies grow with the length of the run.",
);
pub(crate) static HISTORY: Flag = Flag::new(
    "history",
    Kind::Bool,
    "false",
    "Put no keys: watch from revision 1, until each watch has received --total events.",
);
pub(crate) static PART: Flag = Flag::new(
    "part",
    Kind::Choice(&["grant", "renew", "storm", "revoke"]),
    "grant",
    "What to measure: grants, renewals of those leases, leases with one key that all expire within \
     a second, or the revocation of one lease with many keys.",
);
pub(crate) static LEASES: Flag = Flag::new(
    "leases",
    Kind::Uint64,
    "100000",
    "Number of leases; for revoke, the number of keys on the lease.",
);
pub(crate) static TTL: Flag = Flag::new(
    "ttl",
    Kind::Uint32,
    "600",
    "Time to live of the leases in seconds. For storm, they all expire this long after its start.",
);
pub(crate) static PUT_RATE: Flag = Flag::new(
    "put-rate",
    Kind::Uint32,
    "1000",
    "Puts per second whose latency is measured during a storm or a revocation.",
);
pub(crate) static STREAMS: Flag = Flag::new(
    "clients",
    Kind::Uint,
    "500",
    "Number of clients, spread over the connections. Each has one call or stream at a time.",
);
pub(crate) static LEASE_CONNS: Flag = Flag::new("conns", Kind::Uint, "8", "Number of connections.");

pub(crate) const REPORT: Group = Group {
    title: "Report",
    flags: &[&ENDPOINTS, &USER, &TIMEOUT, &JSON, &QUIET, &SERVER_PID],
};
pub(crate) const KEY_FLAGS: Group = Group {
    title: "Keys",
    flags: &[&PREFIX, &KEY_FORM, &KEY_SIZE, &KEY_SPACE, &SEED],
};
pub(crate) const LOAD: Group = Group {
    title: "Load",
    flags: &[
        &CONNS, &CLIENTS, &THREADS, &TOTAL, &DURATION, &WARM_UP, &RATE,
    ],
};
pub(crate) const PUT: Group = Group {
    title: "Put",
    flags: &[&VALUE_SIZE, &GATEWAY, &ORDER],
};
pub(crate) const PUT_OVER_GRPC: Group = Group {
    title: "Put over gRPC",
    flags: &[&PUT_LEASES, &PREV_KV],
};
pub(crate) const TXN: Group = Group {
    title: "Txn",
    flags: &[&VALUE_SIZE, &ORDER],
};
pub(crate) const DELETE: Group = Group {
    title: "Delete",
    flags: &[&ORDER],
};
pub(crate) const RANGE: Group = Group {
    title: "Range",
    flags: &[&CONSISTENCY, &RANGE_LIMIT, &ORDER],
};
pub(crate) const QUEUE: Group = Group {
    title: "Queue",
    flags: &[&ASK],
};
pub(crate) const PAGES: Group = Group {
    title: "Pages",
    flags: &[&PAGE_LIMIT, &STRIDE, &PINNED],
};
pub(crate) const WATCH: Group = Group {
    title: "Watch",
    flags: &[
        &WATCHERS,
        &TARGET,
        &STREAM_EACH,
        &PREV_KV,
        &AWAIT_EVENTS,
        &HISTORY,
    ],
};
pub(crate) const LEASE: Group = Group {
    title: "Leases",
    flags: &[&PART, &LEASES, &TTL, &PUT_RATE, &STREAMS, &LEASE_CONNS],
};

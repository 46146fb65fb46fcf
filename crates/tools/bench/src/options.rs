//! The command line of the load generator.

use std::ffi::OsString;
use std::fmt::Write as _;
use std::time::Duration;

use tenet_cli::flag::{Flag, Group};
use tenet_cli::go_flags::ParseError;
use tenet_cli::settings::Settings;
use tenet_cli::{help, posix_flags};

use crate::flags::{
    ASK, AWAIT_EVENTS, CLIENTS, CONNS, CONSISTENCY, DELETE, DURATION, ENDPOINTS, GATEWAY, HISTORY,
    JSON, KEY_FLAGS, KEY_FORM, KEY_SIZE, KEY_SPACE, LEASE, LEASE_CONNS, LEASES, LOAD, ORDER,
    PAGE_LIMIT, PAGES, PART, PINNED, PREFIX, PREV_KV, PUT, PUT_LEASES, PUT_OVER_GRPC, PUT_RATE,
    QUEUE, QUIET, RANGE, RANGE_LIMIT, RATE, REPORT, SEED, SERVER_PID, STREAM_EACH, STREAMS, STRIDE,
    TARGET, THREADS, TIMEOUT, TOTAL, TTL, TXN, USER, VALUE_SIZE, WARM_UP, WATCH, WATCHERS,
};
use crate::key::{Keys, LeaseIds, Order, Values};
use crate::key_form::KeyForm;
use crate::login::User;
use crate::pace::Extent;
use crate::queue::Ask;
use crate::workload::Workload;

/// A command with its flags.
struct Program {
    name: &'static str,
    about: &'static str,
    groups: &'static [Group],
    build: fn(&Settings) -> Result<Command, String>,
}

static PROGRAMS: [Program; 8] = [
    Program {
        name: "put",
        about: "write keys",
        groups: &[PUT, PUT_OVER_GRPC, LOAD, KEY_FLAGS, REPORT],
        build: |settings| {
            let call = Call::Put {
                space: space(settings, order(settings)),
                value_size: size(settings, &VALUE_SIZE),
                is_json: settings.bool(&GATEWAY),
                leases: number(settings, &PUT_LEASES),
                prev_kv: settings.bool(&PREV_KV),
            };
            load(settings, call)?.check().map(Command::Load)
        },
    },
    Program {
        name: "txn",
        about: "compare a key's revision, and write it or else read it, as Kubernetes does",
        groups: &[TXN, LOAD, KEY_FLAGS, REPORT],
        build: |settings| {
            let call = Call::Txn {
                space: space(settings, order(settings)),
                value_size: size(settings, &VALUE_SIZE),
            };
            load(settings, call)?.check().map(Command::Load)
        },
    },
    Program {
        name: "delete",
        about: "delete the keys that `put` writes with the same flags",
        groups: &[DELETE, LOAD, KEY_FLAGS, REPORT],
        build: |settings| {
            let space = space(settings, order(settings));
            load(settings, Call::Delete { space })?
                .check()
                .map(Command::Load)
        },
    },
    Program {
        name: "range",
        about: "read keys",
        groups: &[RANGE, LOAD, KEY_FLAGS, REPORT],
        build: |settings| {
            let call = Call::Range {
                space: space(settings, order(settings)),
                serializable: settings.text(&CONSISTENCY) == "s",
                limit: number(settings, &RANGE_LIMIT).max(1),
            };
            load(settings, call)?.check().map(Command::Load)
        },
    },
    Program {
        name: "queue",
        about: "find one key among all with the prefix, as queues and locks do",
        groups: &[QUEUE, LOAD, KEY_FLAGS, REPORT],
        build: |settings| {
            let call = Call::Queue {
                space: space(settings, Order::Sequential),
                ask: Ask::named(settings.text(&ASK)).expect("one of the flag's choices"),
            };
            load(settings, call)?.check().map(Command::Load)
        },
    },
    Program {
        name: "pages",
        about: "list all keys page by page, as Kubernetes does",
        groups: &[PAGES, KEY_FLAGS, REPORT],
        build: |settings| pages(settings).map(Command::Pages),
    },
    Program {
        name: "watch",
        about: "watch keys while they are put, or from the first revision",
        groups: &[WATCH, PUT, LOAD, KEY_FLAGS, REPORT],
        build: |settings| watching(settings).map(Command::Watch),
    },
    Program {
        name: "lease",
        about: "grant, renew or revoke leases, or let many expire at once",
        groups: &[LEASE, REPORT],
        build: |settings| leases(settings).map(Command::Leases),
    },
];

/// A parsed command line.
#[derive(Debug)]
pub(crate) enum Command {
    Load(Load),
    Pages(Pages),
    Watch(Watching),
    Leases(Leases),
}

/// The options of every measuring command.
#[derive(Clone, Debug)]
pub(crate) struct Common {
    pub(crate) endpoints: Vec<String>,
    /// The user that logs in on every connection.
    pub(crate) user: Option<User>,
    /// The timeout of each unary call.
    pub(crate) timeout: Option<Duration>,
    pub(crate) json: bool,
    pub(crate) quiet: bool,
    /// The ids of the server's processes.
    pub(crate) server_pids: Vec<String>,
}

/// `put`, `range` and their like: many clients with one kind of call.
#[derive(Clone, Debug)]
pub(crate) struct Load {
    pub(crate) common: Common,
    pub(crate) connections: usize,
    pub(crate) clients: usize,
    pub(crate) threads: usize,
    pub(crate) extent: Extent,
    pub(crate) warm_up: Duration,
    pub(crate) rate: Option<f64>,
    pub(crate) call: Call,
}

/// The calls of a load.
#[derive(Clone, Debug)]
pub(crate) enum Call {
    Put {
        space: Space,
        value_size: usize,
        /// Whether it is made with JSON over HTTP/1.1.
        is_json: bool,
        /// The number of leases to which the keys are attached.
        leases: u32,
        prev_kv: bool,
    },
    Txn {
        space: Space,
        value_size: usize,
    },
    Delete {
        space: Space,
    },
    Range {
        space: Space,
        serializable: bool,
        limit: u32,
    },
    Queue {
        space: Space,
        ask: Ask,
    },
}

/// The key space.
#[derive(Clone, Debug)]
pub(crate) struct Space {
    pub(crate) prefix: String,
    pub(crate) form: KeyForm,
    pub(crate) key_size: usize,
    pub(crate) keys: u64,
    pub(crate) order: Order,
    pub(crate) seed: u64,
}

/// `pages`: one client that lists the key space page by page.
#[derive(Clone, Debug)]
pub(crate) struct Pages {
    pub(crate) common: Common,
    pub(crate) space: Space,
    pub(crate) limit: u32,
    pub(crate) stride: u64,
    pub(crate) pinned: bool,
}

/// `watch`: watches, and puts that cause events.
#[derive(Clone, Debug)]
pub(crate) struct Watching {
    pub(crate) common: Common,
    pub(crate) connections: usize,
    pub(crate) watchers: usize,
    pub(crate) target: Target,
    pub(crate) stream_each: bool,
    pub(crate) prev_kv: bool,
    pub(crate) await_events: bool,
    pub(crate) history: bool,
    /// The number of events that each watch receives from the history.
    pub(crate) operations: u64,
    pub(crate) clients: usize,
    pub(crate) extent: Extent,
    pub(crate) rate: Option<f64>,
    pub(crate) space: Space,
    pub(crate) value_size: usize,
}

/// What the watches are for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// The same key for all.
    One,
    /// A key for each.
    Each,
    /// A range for each; together they cover the key space.
    Range,
    /// All keys for all.
    All,
}

/// `lease`: one measurement of leases.
#[derive(Clone, Debug)]
pub(crate) struct Leases {
    pub(crate) common: Common,
    pub(crate) part: LeasePart,
    pub(crate) leases: u64,
    pub(crate) ttl_s: i64,
    pub(crate) put_rate: f64,
    pub(crate) connections: usize,
    pub(crate) clients: usize,
}

/// The parts of `lease`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LeasePart {
    Grant,
    Renew,
    Storm,
    Revoke,
}

impl Common {
    /// The endpoint of the connection with this number.
    pub(crate) fn endpoint(&self, connection: usize) -> &str {
        &self.endpoints[connection % self.endpoints.len()]
    }
}

impl Space {
    /// The keys. Fails if the numbers do not fit together.
    pub(crate) fn keys(&self) -> Result<Keys, String> {
        Keys::new(
            &self.prefix,
            (self.form, self.key_size),
            self.keys,
            self.order,
            self.seed,
        )
    }
}

impl Load {
    /// The operations that the options describe.
    pub(crate) fn workload(&self) -> Result<Workload, String> {
        Ok(match &self.call {
            Call::Put {
                is_json: true,
                leases: 1..,
                ..
            } => return Err("--leases does not work with --gateway".into()),
            Call::Put {
                is_json: true,
                prev_kv: true,
                ..
            } => return Err("--prev-kv does not work with --gateway".into()),
            Call::Put { is_json: true, .. } if self.common.timeout.is_some() => {
                return Err("--timeout does not work with --gateway".into());
            }
            Call::Put {
                space,
                value_size,
                is_json,
                leases,
                prev_kv,
            } => Workload::Put {
                keys: space.keys()?,
                values: Values::new(*value_size, space.seed),
                is_json: *is_json,
                leases: LeaseIds::new(*leases, space.seed),
                prev_kv: *prev_kv,
            },
            Call::Range {
                space,
                serializable,
                limit,
            } => Workload::Range {
                keys: space.keys()?,
                serializable: *serializable,
                limit: *limit,
            },
            Call::Txn { space, value_size } => Workload::Txn {
                keys: space.keys()?,
                values: Values::new(*value_size, space.seed),
            },
            Call::Delete { space } => Workload::Delete {
                keys: space.keys()?,
            },
            Call::Queue { space, ask } => Workload::Queue {
                keys: space.keys()?,
                ask: *ask,
            },
        })
    }

    /// The numbers of the connections of one worker thread.
    pub(crate) fn connections_of(&self, worker: usize) -> Vec<usize> {
        (worker..self.connections).step_by(self.threads).collect()
    }

    /// The number of clients of one worker thread.
    pub(crate) fn clients_of(&self, worker: usize) -> usize {
        (0..self.clients)
            .filter(|client| (client % self.connections) % self.threads == worker)
            .count()
    }

    /// Checks that the numbers fit together.
    fn check(self) -> Result<Load, String> {
        let load = self.check_puts()?;
        if load.threads > load.connections {
            return Err(format!(
                "--threads {} needs at least as many connections, but --conns is {}",
                load.threads, load.connections
            ));
        }
        if load.connections > load.clients {
            return Err(format!(
                "--conns {} needs at least as many clients, but --clients is {}",
                load.connections, load.clients
            ));
        }
        Ok(load)
    }

    fn check_puts(self) -> Result<Load, String> {
        self.workload()?;
        for (flag, number) in [
            ("--conns", self.connections),
            ("--clients", self.clients),
            ("--threads", self.threads),
        ] {
            if number == 0 {
                return Err(format!("{flag} must be at least 1"));
            }
        }
        if self
            .rate
            .is_some_and(|rate| rate <= 0.0 || !rate.is_finite())
        {
            return Err("--rate must be above 0".into());
        }
        Ok(self)
    }
}

/// Why the command line gives no command.
#[derive(Debug)]
pub(crate) enum Refusal {
    /// Help was requested; this is its text.
    Help(String),
    /// The command line is wrong, for this reason.
    Usage(String),
}

/// Parses the command line, whose first argument is the command.
pub(crate) fn parse(args: Vec<OsString>) -> Result<Command, Refusal> {
    let mut words = Vec::new();
    for arg in args {
        words.push(
            arg.into_string()
                .map_err(|arg| Refusal::Usage(format!("{} is not UTF-8", arg.display())))?,
        );
    }
    let Some((name, rest)) = words.split_first() else {
        return Err(Refusal::Help(overview()));
    };
    if ["-h", "--help", "help"].contains(&name.as_str()) {
        return Err(Refusal::Help(overview()));
    }
    let program = PROGRAMS
        .iter()
        .find(|program| program.name == name)
        .ok_or_else(|| Refusal::Usage(format!("unknown command {name:?} for \"tenet bench\"")))?;
    let mut settings = Settings::new(program.groups);
    let positionals = posix_flags::parse(&mut settings, rest).map_err(|error| match error {
        ParseError::Help => Refusal::Help(help_of(program)),
        ParseError::Bad(text) => Refusal::Usage(text),
    })?;
    if let Some(arg) = positionals.args.first() {
        return Err(Refusal::Usage(format!("unexpected argument {arg:?}")));
    }
    (program.build)(&settings).map_err(Refusal::Usage)
}

fn overview() -> String {
    let mut text =
        String::from("tenet bench: generates load and measures how a server handles it\n\n");
    for program in &PROGRAMS {
        let _ = writeln!(text, "  tenet bench {:6} {}", program.name, program.about);
    }
    text += "\n`tenet bench COMMAND --help` shows the flags of a command.\n";
    text
}

fn help_of(program: &Program) -> String {
    format!(
        "tenet bench {}: {}\n\n{}",
        program.name,
        program.about,
        help::columns(program.groups)
    )
}

fn load(settings: &Settings, call: Call) -> Result<Load, String> {
    Ok(Load {
        common: common(settings)?,
        connections: size(settings, &CONNS),
        clients: size(settings, &CLIENTS),
        threads: size(settings, &THREADS),
        extent: match settings.uint(&TOTAL) {
            0 => Extent::Time(settings.duration(&DURATION).to_std()),
            total => Extent::Operations(total),
        },
        warm_up: settings.duration(&WARM_UP).to_std(),
        rate: match number(settings, &RATE) {
            0 => None,
            rate => Some(f64::from(rate)),
        },
        call,
    })
}

fn pages(settings: &Settings) -> Result<Pages, String> {
    let pages = Pages {
        common: common(settings)?,
        space: space(settings, Order::Sequential),
        limit: number(settings, &PAGE_LIMIT),
        stride: settings.uint(&STRIDE),
        pinned: settings.bool(&PINNED),
    };
    pages.space.keys()?;
    if pages.limit == 0 || pages.stride == 0 {
        return Err("--limit and --stride must be at least 1".into());
    }
    Ok(pages)
}

fn watching(settings: &Settings) -> Result<Watching, String> {
    let (space, value_size) = (
        space(settings, order(settings)),
        size(settings, &VALUE_SIZE),
    );
    let call = Call::Put {
        space: space.clone(),
        value_size,
        is_json: false,
        leases: 0,
        prev_kv: false,
    };
    let load = load(settings, call)?.check_puts()?;
    let watching = Watching {
        common: load.common,
        connections: load.connections,
        watchers: size(settings, &WATCHERS),
        target: match settings.text(&TARGET) {
            "each" => Target::Each,
            "range" => Target::Range,
            "all" => Target::All,
            _ => Target::One,
        },
        stream_each: settings.bool(&STREAM_EACH),
        prev_kv: settings.bool(&PREV_KV),
        await_events: settings.bool(&AWAIT_EVENTS),
        history: settings.bool(&HISTORY),
        operations: settings.uint(&TOTAL),
        clients: load.clients,
        extent: load.extent,
        rate: load.rate,
        space,
        value_size,
    };
    if watching.value_size < 8 {
        return Err("--val-size must be at least 8, because a value begins with a time".into());
    }
    if watching.history && watching.operations == 0 {
        return Err("--history needs --total, the number of events in the history".into());
    }
    let own = matches!(watching.target, Target::Each | Target::Range);
    if own && watching.watchers as u64 > watching.space.keys {
        return Err(format!(
            "--watchers {} needs at least as many keys, but --key-space-size is {}",
            watching.watchers, watching.space.keys
        ));
    }
    Ok(watching)
}

fn leases(settings: &Settings) -> Result<Leases, String> {
    let leases = Leases {
        common: common(settings)?,
        part: match settings.text(&PART) {
            "renew" => LeasePart::Renew,
            "storm" => LeasePart::Storm,
            "revoke" => LeasePart::Revoke,
            _ => LeasePart::Grant,
        },
        leases: settings.uint(&LEASES),
        ttl_s: i64::from(number(settings, &TTL)),
        put_rate: f64::from(number(settings, &PUT_RATE)),
        connections: size(settings, &LEASE_CONNS),
        clients: size(settings, &STREAMS),
    };
    if leases.connections == 0 || leases.clients < leases.connections || leases.put_rate < 1.0 {
        return Err(
            "--conns and --put-rate must be at least 1, and --clients at least --conns".into(),
        );
    }
    if leases.part == LeasePart::Storm && leases.ttl_s < 5 {
        return Err("--ttl must be at least 5 for a storm, to grant its leases first".into());
    }
    Ok(leases)
}

fn common(settings: &Settings) -> Result<Common, String> {
    Ok(Common {
        timeout: Some(settings.duration(&TIMEOUT).to_std()).filter(|timeout| !timeout.is_zero()),
        user: User::parse(settings.text(&USER))?,
        endpoints: settings
            .list(&ENDPOINTS)
            .iter()
            .map(|endpoint| endpoint.trim().trim_start_matches("http://").to_owned())
            .collect(),
        json: settings.bool(&JSON),
        quiet: settings.bool(&QUIET),
        server_pids: settings.list(&SERVER_PID).to_vec(),
    })
}

fn order(settings: &Settings) -> Order {
    match settings.text(&ORDER) {
        "sequential" => Order::Sequential,
        "shuffled" => Order::Shuffled,
        _ => Order::Random,
    }
}

fn space(settings: &Settings, order: Order) -> Space {
    Space {
        prefix: settings.text(&PREFIX).to_owned(),
        form: KeyForm::named(settings.text(&KEY_FORM)).expect("one of the flag's choices"),
        key_size: size(settings, &KEY_SIZE),
        keys: settings.uint(&KEY_SPACE),
        order,
        seed: settings.uint(&SEED),
    }
}

/// A size in bytes, or the number of things in memory.
fn size(settings: &Settings, flag: &Flag) -> usize {
    usize::try_from(settings.uint(flag)).unwrap_or(usize::MAX)
}

/// A number; one that does not fit counts as the largest of its type.
fn number(settings: &Settings, flag: &Flag) -> u32 {
    u32::try_from(settings.uint(flag)).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_line(line: &str) -> Result<Command, String> {
        parse(line.split(' ').skip(1).map(OsString::from).collect()).map_err(
            |refusal| match refusal {
                Refusal::Help(text) | Refusal::Usage(text) => text,
            },
        )
    }

    fn load_of(line: &str) -> Load {
        match parse_line(line).unwrap() {
            Command::Load(load) => load,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn every_flag_has_a_valid_default_and_is_in_help() {
        for program in &PROGRAMS {
            let help = parse_line(&format!("bench {} --help", program.name)).unwrap_err();
            for flag in Settings::new(program.groups).iter() {
                assert!(help.contains(&format!("--{} ", flag.flag.name)), "{help}");
            }
            assert!(
                parse_line("bench --help")
                    .unwrap_err()
                    .contains(program.about)
            );
        }
    }

    #[test]
    fn a_total_replaces_the_duration() {
        assert_eq!(
            load_of("bench put").extent,
            Extent::Time(Duration::from_secs(10))
        );
        let load = load_of("bench put --total 7 --conns 2 --clients 5 --endpoints http://a:1,b:2");
        assert_eq!(load.extent, Extent::Operations(7));
        let endpoints = load.connections_of(0);
        let endpoints = endpoints.iter().map(|number| load.common.endpoint(*number));
        assert_eq!(endpoints.collect::<Vec<_>>(), ["a:1", "b:2"]);
        assert_eq!(load.clients_of(0), 5);
    }

    #[test]
    fn workers_share_out_all_connections_and_clients() {
        let load = load_of("bench range --threads 3 --conns 8 --clients 1000");
        let connections: usize = (0..3).map(|worker| load.connections_of(worker).len()).sum();
        let clients: usize = (0..3).map(|worker| load.clients_of(worker)).sum();
        assert_eq!((connections, clients), (8, 1_000));
    }

    #[test]
    fn numbers_that_do_not_fit_are_rejected_by_name() {
        for (line, text) in [
            ("bench put --threads 2", "--threads 2"),
            ("bench put --conns 3 --clients 2", "--conns 3"),
            ("bench put --conns 0", "--conns"),
            ("bench put --duration 5", "missing unit"),
            ("bench put --order backwards", "--order"),
            ("bench put --gateway --leases 1", "--gateway"),
            ("bench put --gateway --prev-kv", "--gateway"),
            ("bench put --gateway --timeout 1s", "--gateway"),
            ("bench put foo", "foo"),
            ("bench bogus", "bogus"),
            ("bench put --key-size 2", "--key-size is 2"),
            ("bench pages --stride 0", "--stride"),
            ("bench lease --part everything", "--part"),
            ("bench lease --part storm --ttl 4", "--ttl"),
            ("bench lease --conns 9 --clients 8", "--clients"),
            ("bench put --nonsense", "--nonsense"),
            ("bench put --user ann", "NAME:PASSWORD"),
        ] {
            let error = parse_line(line).unwrap_err();
            assert!(error.contains(text), "{line}: {error}");
        }
    }
}

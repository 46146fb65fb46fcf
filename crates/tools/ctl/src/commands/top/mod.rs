//! The `top` command, which etcdctl lacks: shows what the clients do and what fills the store.

mod summary;

use std::io::{IsTerminal as _, Write as _};
use std::time::{Duration, Instant};

use tenet_cli::flag;
use tenet_client::{Client, Error};
use tenet_proto::Code;
use tenet_proto::tenetpb::{Directory, TopRequest, TopResponse};
use tokio::task::JoinSet;

use super::print_line;
use crate::display::Format;
use crate::failure::{Exit, Failure, error_text};
use crate::invocation::Invocation;
use crate::tree::{Command, Run, Section};
use summary::{Order, Summary};

flag!(
    DEPTH,
    "depth",
    Int,
    "2",
    "Number of parts of a key that make a directory: /registry/pods/ has 2. At most 4."
);
flag!(
    SORT,
    "sort",
    Text,
    "requests",
    "Order of the directories: requests, bytes, keys or watches."
);
flag!(LIMIT, "limit", Int, "15", "Number of directories.");
flag!(
    INTERVAL,
    "interval",
    Duration,
    "2s",
    "Time between updates."
);

pub(super) static COMMAND: Command = Command {
    long: "Shows the busiest directories, users and clients of all members, with requests per second\n\
           over the last 5 to 10 s, and the keys and bytes of the directories. Updates until Ctrl-C;\n\
           with --write-out=json, or if standard output is no terminal, prints once.",
    run: Run::Now(run),
    is_own: true,
    flags: &[&DEPTH, &SORT, &LIMIT, &INTERVAL],
    ..Command::new(
        "top",
        "",
        "Shows what the clients do and what fills the store",
        Some(Section::Maintenance),
    )
};

/// How long a member may take to respond.
const PATIENCE: Duration = Duration::from_secs(10);
/// Sizes are measured again after this time, or this many times what it took, whichever is longer.
const SIZES_EVERY: Duration = Duration::from_secs(30);
const SIZES_PAUSE: u32 = 200;
/// Clears the terminal from its first line on.
const CLEAR: &str = "\x1b[H\x1b[J";

fn run(invocation: &mut Invocation) -> Result<(), Failure> {
    let mut session = invocation.session()?;
    // The first line says how many members have responded.
    session.config.observer = None;
    let settings = &invocation.settings;
    let order = Order::parse(settings.text(&SORT)).map_err(Failure::misused)?;
    let number = |flag| u32::try_from(settings.int(flag)).unwrap_or(0).max(1);
    let (depth, limit) = (number(&DEPTH), number(&LIMIT));
    let interval = settings.duration(&INTERVAL).to_std();
    let client = session.client()?.with_deadline(invocation.deadline());
    let members = session.members(&client)?.into_iter();
    let clients: Vec<Client> = members
        .filter_map(|(_, client)| Some(client?.with_timeout(PATIENCE)))
        .collect();
    let is_live = session.display.format != Format::Json && std::io::stdout().is_terminal();
    let request = TopRequest {
        depth,
        limit: limit.max(20),
        sizes: false,
    };
    let (mut sizes, mut sizes_due) = (Vec::new(), Instant::now());
    loop {
        let answers = session.wait(ask(&clients, request))?;
        let begun = Instant::now();
        if begun >= sizes_due {
            sizes = session.wait(measure(&clients, request));
            sizes_due = Instant::now() + SIZES_EVERY.max(begun.elapsed() * SIZES_PAUSE);
        }
        let summary = Summary::of(&answers, &sizes);
        if session.display.format == Format::Json {
            return print_line(&summary.json(order, limit as usize).to_string());
        }
        let text = summary.text(order, limit as usize, clients.len());
        if !is_live {
            return print_line(text.trim_end());
        }
        let mut out = std::io::stdout().lock();
        let written = write!(out, "{CLEAR}{text}").and_then(|()| out.flush());
        written.map_err(Failure::of_output)?;
        drop(out);
        session.wait(tokio::time::sleep(interval));
    }
}

/// Asks all members. Fails only if none responds.
async fn ask(clients: &[Client], request: TopRequest) -> Result<Vec<TopResponse>, Failure> {
    let asked: JoinSet<Result<TopResponse, Error>> = clients
        .iter()
        .cloned()
        .map(|client| async move { client.top(request).await })
        .collect();
    let (answers, errors): (Vec<_>, Vec<_>) =
        asked.join_all().await.into_iter().partition(Result::is_ok);
    match errors.into_iter().find_map(Result::err) {
        Some(error) if answers.is_empty() => Err(Failure::new(Exit::Error, explained(&error))),
        _ => Ok(answers.into_iter().flatten().collect()),
    }
}

/// Has the first member that responds measure its directories: all have the same keys.
async fn measure(clients: &[Client], request: TopRequest) -> Vec<Directory> {
    let request = TopRequest {
        sizes: true,
        ..request
    };
    for client in clients {
        if let Ok(answer) = client.top(request).await {
            return answer.directories;
        }
    }
    Vec::new()
}

fn explained(error: &Error) -> String {
    match error.code() {
        Code::Unimplemented => {
            "no member has this method: etcd does not count requests by key, only Tenet does".into()
        }
        _ => error_text(error),
    }
}

//! The work from which the compiler learns which code of the server is hot.
//!
//! What never runs here is compiled for size, and so may become slower. Hence it has everything that
//! can take much CPU time, maintenance included. Speeds do not matter, only that each part runs.

use std::path::Path;
use std::slice;

use super::measure::{Bench, new_seed};
use super::server::{Contender, End, Kind, Server};
use super::{store, users};
use crate::repo::Repo;
use crate::{Failure, say};

/// The keys of all calls, unless these name others.
const KEYS: &str = "--prefix /registry/pods/ --key-size 40 --key-space-size 200000";

/// Calls that every kind of server gets for a second each, from few clients and from many.
const CALLS: &[&str] = &[
    "put --val-size 100",
    "put --val-size 2000 --timeout 10s",
    "txn --val-size 500 --timeout 10s",
    "range",
    "range --timeout 10s",
    "range --consistency s --limit 20",
];
const CLIENTS: [&str; 2] = ["--conns 3 --clients 3", "--conns 30 --clients 900"];

/// More calls for a second each. The last two create keys of their own.
const OTHER_CALLS: &[&str] = &[
    "put --gateway --conns 20 --clients 20",
    "watch --watchers 3000 --target each --conns 6 --clients 100",
    "watch --watchers 300 --target range --stream-each --conns 6 --clients 100",
    "watch --watchers 6 --target range --prev-kv --conns 6 --clients 300",
    "watch --watchers 300 --conns 6 --clients 50 --await-events --key-space-size 1",
    "put --conns 6 --clients 900 --prefix /events/ --key-space-size 1000000000000",
    "put --conns 6 --clients 900 --prefix /events/ --key-form pods --key-size 64",
];

/// Runs the work with a program as servers and as clients. All of them end by themselves or by SIGTERM.
pub(crate) fn train(repo: &Repo, program: &Path) -> Result<(), Failure> {
    let program = program.display().to_string();
    let bench = Bench::new(&[program.clone(), "bench".to_owned()], false, None);
    let tenet = Contender::new(Kind::Tenet, vec![program]);

    say("training: one member");
    let mut server = tenet.start(repo)?;
    serve(&bench, slice::from_ref(&server))?;
    serve_others(&bench, slice::from_ref(&server))?;
    say("training: maintenance");
    maintain(repo, &tenet, &bench, &mut server)?;
    drop(server);

    say("training: three members");
    let members = tenet.start_members(repo, 3)?;
    serve(&bench, &members)?;
    serve_others(&bench, &members)?;
    drop(members);

    say("training: TLS and users");
    serve(&bench, &tenet.with_tls().start_members(repo, 3)?)?;
    let server = [users::start(repo, &tenet, &bench)?];
    for call in CALLS {
        let user = format!("{call} {} {} --prefix 0", CLIENTS[1], users::USER);
        for_a_second(&bench, &server, &user)?;
    }
    Ok(())
}

/// Fills a cluster, and makes the usual calls.
fn serve(bench: &Bench, members: &[Server]) -> Result<(), Failure> {
    let fill = "--order sequential --total 200000 --conns 6 --clients 900 --warm-up 0s";
    run(bench, members, &format!("put {KEYS} {fill}"))?;
    for call in CALLS {
        for clients in CLIENTS {
            for_a_second(bench, members, &format!("{call} {clients}"))?;
        }
    }
    Ok(())
}

/// Serves JSON, watches, new keys, lists and leases.
fn serve_others(bench: &Bench, members: &[Server]) -> Result<(), Failure> {
    for call in OTHER_CALLS {
        for_a_second(bench, members, call)?;
    }
    for words in [
        &format!("pages {KEYS}"),
        &format!("pages {KEYS} --pinned"),
        &format!("watch {KEYS} --history --watchers 1 --target all --total 100000"),
        // First, since it uses the same ids as the grants, and leaves none behind.
        "lease --part storm --leases 5000 --ttl 6",
        "lease --part grant --leases 30000",
        "lease --part renew --leases 30000",
        "put --leases 30000 --conns 6 --clients 900 --prefix /events/ --key-size 40 --duration 1s --warm-up 0s",
        "lease --part revoke --leases 30000",
    ] {
        run(bench, members, words)?;
    }
    Ok(())
}

/// Deletes, compacts, rewrites, saves and restores a snapshot, starts again, and adds a member.
fn maintain(
    repo: &Repo,
    tenet: &Contender,
    bench: &Bench,
    server: &mut Server,
) -> Result<(), Failure> {
    let delete = format!("delete {KEYS} {} --warm-up 0s --total 50000", CLIENTS[1]);
    run(bench, slice::from_ref(server), &delete)?;
    bench.client(server, "del /events/ --prefix")?;
    bench.client(server, "endpoint hashkv")?;
    store::compact(server, bench)?;
    bench.client(server, "defrag")?;
    let folder = server.data().join("../..");
    let snapshot = folder.join("snapshot").display().to_string();
    let restored = folder.join("restored").display().to_string();
    let save = [
        "ctl",
        "--endpoints",
        &server.endpoint,
        "snapshot",
        "save",
        &snapshot,
    ];
    repo.output(".", tenet.program(), save)?;
    let restore = [
        "util",
        "snapshot",
        "restore",
        &snapshot,
        "--data-dir",
        &restored,
    ];
    repo.output(".", tenet.program(), restore)?;
    server.end(End::Stop);
    server.start_again()?;
    serve_aged(bench, server)?;
    tenet.add_learner(repo, server, bench).map(drop)
}

/// Reads, overwrites and compacts the records of rewritten files, which are searched in another way.
fn serve_aged(bench: &Bench, server: &Server) -> Result<(), Failure> {
    let members = slice::from_ref(server);
    for call in ["range", "range --limit 100", "txn --val-size 500"] {
        for_a_second(bench, members, &format!("{call} {}", CLIENTS[1]))?;
    }
    store::compact(server, bench)
}

/// `call` begins with the command, and its flags replace those of [`KEYS`].
fn for_a_second(bench: &Bench, members: &[Server], call: &str) -> Result<(), Failure> {
    let (command, flags) = call.split_once(' ').unwrap_or((call, ""));
    let time = format!("--duration 1s --warm-up 0s --seed {}", new_seed());
    run(bench, members, &format!("{command} {KEYS} {time} {flags}"))
}

/// Fails if no call succeeds, since the profile would then make errors fast.
fn run(bench: &Bench, members: &[Server], words: &str) -> Result<(), Failure> {
    let report = bench.run_on(members, words)?;
    if report["answers"].as_u64() > Some(0) {
        return Ok(());
    }
    Err(Failure::Text(format!(
        "no call of `tenet bench {words}` succeeded: {}",
        report["errors"]
    )))
}

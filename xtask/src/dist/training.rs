//! The work from which the compiler learns which code of the server is hot.
//!
//! What never runs here is compiled for size, and so may become slower. Hence it has everything that
//! can take much CPU time, maintenance included. Speeds do not matter, only that each part runs.

use std::path::Path;
use std::slice;

use crate::repo::Repo;
use crate::rig::{Client, Program, Server, new_seed};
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

/// Enables authentication, with a user who may read and write the keys that begin with a digit.
const USERS: &[&str] = &[
    "user add root:secret-of-root",
    "user grant-role root root",
    "role add app",
    "role grant-permission app readwrite 0 :",
    "user add ann:secret-of-ann",
    "user grant-role ann app",
    "auth enable",
];

/// Runs the work with one binary as servers and as clients.
pub(super) fn run(repo: &Repo, program: &Path) -> Result<(), Failure> {
    let client = Client {
        tenet: program.to_owned(),
    };
    let tenet = Program::tenet(repo, program);

    say("training: one member");
    let mut member = tenet.start::<1>()?;
    serve(&client, &member)?;
    serve_others(&client, &member)?;
    say("training: maintenance");
    maintain(&tenet, &client, &mut member[0])?;
    stop(member)?;

    say("training: three members");
    let members = tenet.start::<3>()?;
    serve(&client, &members)?;
    serve_others(&client, &members)?;
    stop(members)?;

    say("training: TLS and users");
    let members = tenet.with_tls().start::<3>()?;
    serve(&client, &members)?;
    stop(members)?;
    let member = tenet.start::<1>()?;
    for words in USERS {
        client.ctl(&member[0], words)?;
    }
    for call in CALLS {
        let call = format!("{call} {} --user ann:secret-of-ann --prefix 0", CLIENTS[1]);
        for_a_second(&client, &member, &call)?;
    }
    stop(member)
}

/// A server writes its counts when it exits, so it must not be killed, as a dropped one is.
fn stop<const N: usize>(mut members: [Server; N]) -> Result<(), Failure> {
    members.iter_mut().try_for_each(Server::stop)
}

/// Fills a cluster, and makes the usual calls.
fn serve(client: &Client, members: &[Server]) -> Result<(), Failure> {
    let fill = "--order sequential --total 200000 --conns 6 --clients 900 --warm-up 0s";
    client.bench(members, &format!("put {KEYS} {fill}"))?;
    for call in CALLS {
        for clients in CLIENTS {
            for_a_second(client, members, &format!("{call} {clients}"))?;
        }
    }
    Ok(())
}

/// Serves JSON, watches, new keys, lists and leases.
fn serve_others(client: &Client, members: &[Server]) -> Result<(), Failure> {
    for call in OTHER_CALLS {
        for_a_second(client, members, call)?;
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
        client.bench(members, words)?;
    }
    Ok(())
}

/// Deletes, compacts, rewrites, saves and restores a snapshot, starts again, and adds a member.
fn maintain(tenet: &Program, client: &Client, server: &mut Server) -> Result<(), Failure> {
    let delete = format!("delete {KEYS} {} --warm-up 0s --total 50000", CLIENTS[1]);
    client.bench(slice::from_ref(server), &delete)?;
    client.ctl(server, "del /events/ --prefix")?;
    client.ctl(server, "endpoint hashkv")?;
    client.compact(server)?;
    client.ctl(server, "defrag")?;
    let snapshot = server.file("snapshot");
    client.save(server, &snapshot)?;
    tenet.restore(&snapshot)?.0.stop()?;
    server.stop()?;
    server.start_again()?;
    serve_aged(client, server)?;
    tenet.add_learner(server, client)?.stop()
}

/// Reads, overwrites and compacts the records of rewritten files, which are searched in another way.
fn serve_aged(client: &Client, server: &Server) -> Result<(), Failure> {
    let members = slice::from_ref(server);
    for call in ["range", "range --limit 100", "txn --val-size 500"] {
        for_a_second(client, members, &format!("{call} {}", CLIENTS[1]))?;
    }
    client.compact(server)
}

/// `call` begins with the command, and its flags replace those of [`KEYS`].
fn for_a_second(client: &Client, members: &[Server], call: &str) -> Result<(), Failure> {
    let (command, flags) = call.split_once(' ').unwrap_or((call, ""));
    let time = format!("--duration 1s --warm-up 0s --seed {}", new_seed());
    client
        .bench(members, &format!("{command} {KEYS} {time} {flags}"))
        .map(drop)
}

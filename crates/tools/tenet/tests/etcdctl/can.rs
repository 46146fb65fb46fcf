//! Checks the answers of `auth can`, which etcdctl lacks: the server must permit exactly the reads
//! and deletions that the command says it does.

use std::path::Path;

use crate::Real;
use crate::cases::case_of;
use crate::run::{Surroundings, run};
use crate::servers::Server;

/// The user `u` has both roles, whose permissions touch, overlap and leave gaps.
const USERS: &[&str] = &[
    "user add root:pw",
    "user add u:pw",
    "role add one",
    "role add two",
    "role grant-permission one read b d",
    "role grant-permission one write e",
    "role grant-permission one readwrite g --prefix",
    "role grant-permission two readwrite d e",
    "role grant-permission two read c f",
    "role grant-permission two read h --from-key",
    "user grant-role u one",
    "user grant-role u two",
    "auth enable",
];

const KEYS: &[&str] = &["a", "b", "c", "d", "e", "f", "g", "h", "i"];

pub(crate) fn check(real: &Real, ours: &Path, folder: &Path) -> Result<(), String> {
    let server = Server::start(&real.other_server, folder.join("can"))?;
    let places = server.places();
    let endpoint = server.endpoint();
    let surroundings = Surroundings {
        folder: server.folder(),
        endpoint: &endpoint,
        places: &places,
        server: Some(&server),
    };
    let exit = |line: &str| {
        let output = run(&case_of(line), ours, &surroundings)?;
        Ok::<_, String>((output.status.code(), output))
    };
    for line in USERS {
        let (code, output) = exit(line)?;
        if code != Some(0) {
            let errors = String::from_utf8_lossy(&output.stderr);
            return Err(format!("{line}: {errors}"));
        }
    }
    let (mut asked, mut unequal) = (0, 0);
    for range in ranges() {
        for (action, call) in [("read", "get"), ("write", "del --range")] {
            let (answer, output) = exit(&format!("auth can u {action} {range} --user root:pw"))?;
            let (permitted, _) = exit(&format!("{call} {range} --user u:pw"))?;
            asked += 1;
            if answer != permitted {
                unequal += 1;
                let text = String::from_utf8_lossy(&output.stdout);
                println!("--- {call} {range}: {permitted:?}, but auth can: {text}");
            }
        }
    }
    println!("{asked} answers of `auth can` compared with the server, {unequal} not equal");
    if unequal == 0 {
        Ok(())
    } else {
        Err("`auth can` differs from what the server permits".to_owned())
    }
}

/// All ranges between the keys, with a single key and an open end for each.
fn ranges() -> Vec<String> {
    let mut ranges = Vec::new();
    for (at, key) in KEYS.iter().enumerate() {
        ranges.push((*key).to_owned());
        ranges.push(format!("{key} --from-key"));
        ranges.extend(KEYS[at + 1..].iter().map(|end| format!("{key} {end}")));
    }
    ranges
}

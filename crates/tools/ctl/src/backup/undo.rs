//! `tenet backup undo`: returns the keys under a prefix of a running cluster to an earlier second.

use std::ops::ControlFlow;

use bytes::Bytes;
use tenet_archive::local;
use tenet_base::directory::prefix_end;
use tenet_cli::flag;
use tenet_mvcc::View;
use tenet_state::Authorized;

use super::{KEY_FILE, archive_of, failed, state_at, target_of};
use crate::commands::print_line;
use crate::failure::{Exit, Failure};
use crate::flags;
use crate::invocation::Invocation;
use crate::put_back::{APPLY, Kept, Rules, put_back};
use crate::tree::{Command, Run};
use tenet_proto::etcdserverpb::RangeRequest;
use tenet_proto::mvccpb::KeyValue;

flag!(
    PREFIX,
    "prefix",
    Text,
    "",
    "Undo the changes of the keys that begin with this. Required."
);
flag!(
    TO,
    "to",
    Text,
    "",
    "The second or the revision to return to. Required."
);
flag!(
    DELETE_NEWER,
    "delete-newer",
    Bool,
    "false",
    "Also delete the keys that did not exist then."
);
flag!(
    ONLY_MISSING,
    "only-missing",
    Bool,
    "false",
    "Only put deleted keys back, and leave changed ones as they are."
);

pub(super) static COMMAND: Command = Command {
    long: "Prints what it would write, and writes it only with --apply. A key that somebody changes meanwhile is\n\
           left alone, and so are keys with a lease. Many keys are written in several transactions; after an\n\
           interruption, run the command again.",
    flags: &[
        &PREFIX,
        &TO,
        &APPLY,
        &DELETE_NEWER,
        &ONLY_MISSING,
        &KEY_FILE,
    ],
    shared: flags::GLOBAL,
    run: Run::Now(undo),
    ..Command::below(
        "undo",
        "<URL> --prefix <prefix> --to <time>",
        "Returns keys of a running cluster to an earlier second",
    )
};

fn undo(invocation: &mut Invocation) -> Result<(), Failure> {
    let prefix = invocation.required(&PREFIX)?.into_bytes();
    invocation.required(&TO)?;
    let settings = &invocation.settings;
    let rules = Rules {
        overwrites: !settings.bool(&ONLY_MISSING),
        deletes: settings.bool(&DELETE_NEWER),
        applies: settings.bool(&APPLY),
    };
    if rules.deletes && !rules.overwrites {
        return Err(Failure::new(
            Exit::BadArgs,
            "give either --delete-newer or --only-missing",
        ));
    }
    let (to, (_, archive)) = (target_of(settings, &TO)?, archive_of(invocation)?);
    // Before the long part, so that a wrong password is found at once.
    let session = invocation.session()?;
    let client = session.client()?.with_timeout(
        invocation
            .settings
            .duration(&flags::COMMAND_TIMEOUT)
            .to_std(),
    );
    session.wait(client.status())?;
    let replay = state_at(&archive, to).map_err(failed)?;
    let view = replay.state.views().load();
    let keys = view.keys(Authorized::internal());
    let count = keys.count_live(
        &prefix,
        prefix_end(&prefix).as_deref(),
        keys.revision().get(),
    );
    print_line(&format!(
        "keys at revision {}, as of {}: {count}",
        keys.revision(),
        local(replay.second)
    ))?;
    put_back(&session, &client, &prefix, &**keys, rules)
}

impl Kept for View {
    fn keys(&self, prefix: &[u8]) -> Vec<Bytes> {
        let mut keys = Vec::new();
        let _ = self.walk(
            prefix,
            prefix_end(prefix).as_deref(),
            self.revision().get(),
            |key, found| {
                keys.extend(found.is_live().then(|| Bytes::copy_from_slice(key)));
                ControlFlow::<()>::Continue(())
            },
        );
        keys
    }

    fn get(&self, key: &Bytes) -> Result<KeyValue, Failure> {
        let request = RangeRequest {
            key: key.clone(),
            ..RangeRequest::default()
        };
        Ok(self.range(&request).map_err(failed)?.kvs.swap_remove(0))
    }
}

//! The `member` commands with which a `StatefulSet` looks after its members: before a pod starts,
//! before it stops, and before the set shrinks. etcdctl lacks them.
//!
//! They know nothing of Kubernetes. The Helm chart passes them URLs and paths.

mod retire;
mod set_aside;
mod wait_peers;

pub(super) use retire::RETIRE;
pub(super) use set_aside::SET_ASIDE;
pub(super) use wait_peers::WAIT_PEERS;

use std::time::Duration;

use tenet_client::{Client, Error};
use tenet_proto::Code;
use tokio::time::timeout;

use crate::failure::{Exit, Failure};
use crate::invocation::{Invocation, Session};

/// How long a member may take to respond to a probe or a call.
const PATIENCE: Duration = Duration::from_secs(3);
/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(500);

/// A session that logs no failed attempts: these commands expect members to be down.
fn quiet_session(invocation: &mut Invocation) -> Result<Session, Failure> {
    let mut session = invocation.session()?;
    session.config.observer = None;
    Ok(session)
}

/// A client of one member. It logs in with its first call, as a login needs a quorum.
fn client_at(session: &Session, endpoint: &str) -> Result<Client, Failure> {
    let client = Client::new(session.config_at(endpoint));
    let client = client.map_err(|error| Failure::new(Exit::BadConnection, error.to_string()))?;
    Ok(client.with_timeout(PATIENCE))
}

/// Whether each endpoint passes a health check, such as `/readyz`. The checks need no user, and run
/// at the same time.
fn probe(
    session: &Session,
    endpoints: &[String],
    path: &'static str,
) -> Result<Vec<bool>, Failure> {
    let mut probes = Vec::new();
    for endpoint in endpoints {
        let client = client_at(session, endpoint)?;
        probes.push(
            session.runtime.spawn(async move {
                matches!(timeout(PATIENCE, client.page(path)).await, Ok(Ok(_)))
            }),
        );
    }
    let results = probes.into_iter().map(|probe| session.wait(probe));
    Ok(results.map(|passed| passed.unwrap_or(false)).collect())
}

/// Whether the cluster rejects the caller, so that another attempt is of no use.
fn rejects_caller(error: &Error) -> bool {
    matches!(error.code(), Code::InvalidArgument | Code::PermissionDenied)
}

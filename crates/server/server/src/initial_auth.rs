//! `--initial-auth`: creates the user root and enables authentication, once in a cluster's life.
//!
//! The replicated state records whether authentication was ever enabled, so the flag does nothing
//! after an operator has disabled it. Each step is an ordinary request that may be repeated, so all
//! members can take the steps at once, and any member completes what another began. An existing user
//! root keeps its password.

use crate::config::ServerConfig;
use std::time::Duration;
use tenet_api::{AuthService as _, Call, Method, Origin, Status};
use tenet_node::Node;
use tenet_proto::authpb::UserAddOptions;
use tenet_proto::etcdserverpb as pb;
use tenet_state::ROOT;
use tokio::time::{Instant, sleep};

const RETRY: Duration = Duration::from_millis(200);
const POLL: Duration = Duration::from_millis(10);
/// How long a follower leaves the steps to the leader, which may lack the flag. A step that loses a
/// race is harmless, but is logged as a failed request.
const LEADER_FIRST: Duration = Duration::from_secs(2);

/// Waits until the member is ready and, with the flag, until authentication has been enabled.
pub(crate) async fn ready(config: &ServerConfig, node: &Node) {
    node.ready().await;
    let began = Instant::now();
    let is_done = || node.views().load().cluster.auth.was_enabled();
    while config.auth.is_initial && !is_done() && !node.is_standby() {
        let leads = node.progress().leader() == Some(node.identity().member);
        if !leads && began.elapsed() < LEADER_FIRST {
            sleep(POLL).await;
        } else if let Err(error) = Box::pin(step(node)).await
            && !is_done()
        {
            tracing::warn!(%error, "a step of --initial-auth failed; trying again");
            sleep(RETRY).await;
        }
    }
}

/// Takes the next step, as of the cluster's newest state.
async fn step(node: &Node) -> Result<(), Status> {
    let call = |method| Call::of_server(method, Origin::Client);
    // A linearizable read: this member may not have applied an operator's changes yet.
    node.auth_status(&call(Method::AuthStatus), pb::AuthStatusRequest {})
        .await?;
    let auth = node.views().load().cluster.auth.clone();
    match auth.user(ROOT) {
        _ if auth.was_enabled() => {}
        None => {
            let request = pb::AuthUserAddRequest {
                name: ROOT.to_owned(),
                options: Some(UserAddOptions { no_password: true }),
                ..Default::default()
            };
            node.user_add(&call(Method::AuthUserAdd), request).await?;
        }
        Some(root) if !root.roles.iter().any(|role| role == ROOT) => {
            let (user, role) = (ROOT.to_owned(), ROOT.to_owned());
            let request = pb::AuthUserGrantRoleRequest { user, role };
            node.user_grant_role(&call(Method::AuthUserGrantRole), request)
                .await?;
        }
        Some(_) => {
            node.auth_enable(&call(Method::AuthEnable), pb::AuthEnableRequest {})
                .await?;
            tracing::info!(
                "enabled authentication; a client certificate with the common name root is the administrator"
            );
        }
    }
    Ok(())
}

//! `/debug/vars`: the variables that etcd publishes there, without those of the Go runtime.

use crate::config::without_secrets;
use crate::response::{not_allowed, response};
use bytes::Bytes;
use http::{Method, Response, StatusCode};
use http_body_util::Full;
use rustix::process::{Resource, getrlimit};
use serde_json::json;
use tenet_base::MemberId;
use tenet_node::Node;

pub(crate) const PATH: &str = "/debug/vars";

/// Answers a request for [`PATH`].
pub(crate) fn answer(method: &Method, node: &Node) -> Response<Full<Bytes>> {
    if method != Method::GET {
        return not_allowed("GET");
    }
    let args = std::env::args_os().map(|arg| arg.to_string_lossy().into_owned());
    let (status, id) = (node.own_status(), node.identity().member);
    let state = match status.leader {
        leader if leader == id.0 => "StateLeader",
        _ => "StateFollower",
    };
    let vars = json!({
        "cmdline": without_secrets(args),
        "file_descriptor_limit": getrlimit(Resource::Nofile).current,
        "raft.status": {
            "id": id.to_string(),
            "term": status.raft_term,
            "commit": status.raft_index,
            "lead": MemberId(status.leader).to_string(),
            "raftState": state,
            "applied": status.raft_applied_index,
        },
    });
    let kind = "application/json; charset=utf-8";
    response(StatusCode::OK, kind, format!("{vars}\n"))
}

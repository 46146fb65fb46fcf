//! The members of a cluster in the forms of etcd's old key-value store (v2).
//!
//! Members of etcd 3.5 and 3.6 read the others from a snapshot of that store, in the messages with a
//! snapshot and in `.snap` files; 3.7 still writes it for them. Members of 3.5 publish their names
//! and client URLs with a request to it.

use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use tenet_base::MemberId;
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_proto::membershippb::{
    Attributes, ClusterMemberAttrSetRequest, ClusterVersionSetRequest,
};
use tenet_proto::prost::{self, Message as _};
use tenet_state::{Export, Member};

/// The number of past events for which the store reserves places. It must equal the length of the
/// list.
const EVENTS: usize = 1_000;

/// A request to the old store, with the fields that matter here.
#[derive(Clone, PartialEq, prost::Message)]
#[prost(prost_path = "tenet_proto::prost")]
struct Request {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(string, tag = "2")]
    method: String,
    #[prost(string, tag = "3")]
    path: String,
    #[prost(string, tag = "4")]
    value: String,
}

#[derive(Deserialize)]
struct Published {
    #[serde(default)]
    name: String,
    #[serde(rename = "clientURLs", default)]
    client_urls: Option<Vec<String>>,
}

/// Decodes a log entry of etcd 3.5 that publishes a member, or sets the version of the cluster.
/// `None` for any other entry.
pub(crate) fn decode_entry(bytes: Bytes) -> Option<InternalRaftRequest> {
    let request = Request::decode(bytes).ok()?;
    let mut decoded = InternalRaftRequest {
        id: request.id,
        ..InternalRaftRequest::default()
    };
    if request.method != "PUT" {
        return None;
    }
    if request.path == "/0/version" {
        decoded.cluster_version_set =
            Some(Box::new(ClusterVersionSetRequest { ver: request.value }));
        return Some(decoded);
    }
    let id = request.path.strip_prefix("/0/members/")?;
    let id = MemberId(u64::from_str_radix(id.strip_suffix("/attributes")?, 16).ok()?);
    let published: Published = serde_json::from_str(&request.value).ok()?;
    decoded.cluster_member_attr_set = Some(Box::new(ClusterMemberAttrSetRequest {
        member_id: id.get(),
        member_attributes: Some(Attributes {
            name: published.name,
            client_urls: published.client_urls.unwrap_or_default(),
        }),
    }));
    Some(decoded)
}

/// The snapshot of the members in a state, as JSON.
#[must_use]
pub fn members_of(export: &Export) -> Bytes {
    encode(&export.members, &export.cluster_version.to_string()).into()
}

fn encode(members: &[Member], version: &str) -> Vec<u8> {
    let members: Map<String, Value> = members.iter().map(member).collect();
    let cluster = json!({
        "members": directory("/0/members", members),
        "version": file("/0/version", version),
    });
    let root = json!({
        "0": directory("/0", as_map(cluster)),
        "1": directory("/1", Map::new()),
    });
    let store = json!({
        "Root": directory("/", as_map(root)),
        "WatcherHub": { "EventHistory": {
            "Queue": {
                "Events": vec![Value::Null; EVENTS],
                "Size": 0, "Front": 0, "Back": 0, "Capacity": EVENTS,
            },
            "StartIndex": 0, "LastIndex": 0,
        }},
        "CurrentIndex": 0,
        "Stats": {},
        "CurrentVersion": 2,
    });
    store.to_string().into_bytes()
}

fn member(member: &Member) -> (String, Value) {
    let id = member.id.to_string();
    let path = format!("/0/members/{id}");
    let mut raft = json!({ "peerURLs": member.peer_urls });
    if member.is_learner {
        raft["isLearner"] = true.into();
    }
    let mut files = Map::new();
    let mut add = |name: &str, value: Value| {
        let path = format!("{path}/{name}");
        files.insert(name.to_owned(), file(&path, &value.to_string()));
    };
    add("raftAttributes", raft);
    if member.is_started() {
        let attributes = json!({ "name": member.name, "clientURLs": member.client_urls });
        add("attributes", attributes);
    }
    (id, directory(&path, files))
}

fn directory(path: &str, children: Map<String, Value>) -> Value {
    node(path, "", children.into())
}

fn file(path: &str, value: &str) -> Value {
    node(path, value, Value::Null)
}

fn node(path: &str, value: &str, children: Value) -> Value {
    json!({
        "Path": path,
        "CreatedIndex": 0,
        "ModifiedIndex": 0,
        "ExpireTime": "0001-01-01T00:00:00Z",
        "Value": value,
        "Children": children,
    })
}

fn as_map(value: Value) -> Map<String, Value> {
    match value {
        Value::Object(map) => map,
        _ => unreachable!("only objects are passed"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As etcd 3.5.35 writes it to the log when a member starts.
    fn published(path: &str) -> Bytes {
        let request = Request {
            id: 7,
            method: "PUT".to_owned(),
            path: path.to_owned(),
            value: r#"{"name":"m0","clientURLs":["http://127.0.0.1:2379"]}"#.to_owned(),
        };
        request.encode_to_vec().into()
    }

    #[test]
    fn a_published_member_of_etcd_3_5_is_understood() {
        let decoded = decode_entry(published("/0/members/8e9e05c52164694d/attributes")).unwrap();
        let set = decoded.cluster_member_attr_set.unwrap();
        assert_eq!((decoded.id, set.member_id), (7, 0x8e9e_05c5_2164_694d));
        assert_eq!(set.member_attributes.unwrap().name, "m0");
        assert_eq!(decode_entry(published("/1/some/key")), None);
        assert_eq!(decode_entry(Bytes::from_static(b"\xff")), None);
    }

    #[test]
    fn the_snapshot_has_the_parts_that_etcd_3_6_reads() {
        let member = Member {
            id: MemberId(0x10),
            peer_urls: vec!["http://p".to_owned()],
            is_learner: true,
            name: "m".to_owned(),
            client_urls: vec!["http://c".to_owned()],
        };
        let store: Value = serde_json::from_slice(&encode(&[member], "3.6.0")).unwrap();
        let cluster = &store["Root"]["Children"]["0"]["Children"];
        assert_eq!(cluster["version"]["Value"], "3.6.0");
        let files = &cluster["members"]["Children"]["10"]["Children"];
        let raft = r#"{"peerURLs":["http://p"],"isLearner":true}"#;
        assert_eq!(files["raftAttributes"]["Value"], raft);
        assert_eq!(
            files["raftAttributes"]["Path"],
            "/0/members/10/raftAttributes"
        );
        let attributes = r#"{"name":"m","clientURLs":["http://c"]}"#;
        assert_eq!(files["attributes"]["Value"], attributes);
    }
}

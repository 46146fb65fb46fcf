//! Records who did what, for the audit log.
//!
//! An entry has the user, the address, the method, the keys, the result and the revision, never a
//! value or a password. It is created once the call has ended, also if its client has gone. Watches
//! are recorded when they are created; renewals of leases are not.

use crate::method::decode_again;
use crate::policy::{Effect, Rights};
use crate::slow::{number, text, written};
use crate::{Call, Method};
use bytes::Bytes;
use prost::Message;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;
use tenet_cli::go::GoDuration;
use tenet_cli::log::{Entry, Level};
use tenet_proto::Code;
use tenet_proto::etcdserverpb as pb;

/// The kinds of calls that are recorded (`--audit-log-events`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AuditEvents {
    /// Reads and watches of keys.
    pub read: bool,
    /// Writes of keys and leases.
    pub write: bool,
    /// Log-ins, and everything about users, members, alarms, compactions and snapshots.
    pub admin: bool,
    /// What was denied for lack of a right or a valid token, whatever its kind.
    pub denied: bool,
}

impl FromStr for AuditEvents {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut events = AuditEvents::default();
        for name in text
            .split(',')
            .map(str::trim)
            .filter(|name| !name.is_empty())
        {
            match name.to_ascii_lowercase().as_str() {
                "read" => events.read = true,
                "write" => events.write = true,
                "admin" => events.admin = true,
                "denied" => events.denied = true,
                _ => {
                    return Err(format!(
                        "unknown kind {name:?}: there are read, write, admin and denied"
                    ));
                }
            }
        }
        Ok(events)
    }
}

/// Receives the entries. It must not block.
type Sink = dyn Fn(Entry) + Send + Sync;

/// The audit log. Cheap to clone.
#[derive(Clone)]
pub struct Audit {
    events: AuditEvents,
    sink: Arc<Sink>,
}

impl fmt::Debug for Audit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Audit").field(&self.events).finish()
    }
}

/// A call that may be recorded, and its user.
#[derive(Clone, Debug)]
pub(crate) struct Audited {
    pub call: Call,
    pub user: Option<Arc<str>>,
    /// The revision in the response.
    pub revision: i64,
}

impl Audit {
    /// Creates an audit log whose entries go to `sink`, which must not block.
    pub fn new(events: AuditEvents, sink: impl Fn(Entry) + Send + Sync + 'static) -> Audit {
        Audit {
            events,
            sink: Arc::new(sink),
        }
    }

    /// Whether a call of this method may be recorded, depending on its result.
    pub(crate) fn may_want(&self, method: Method) -> bool {
        self.events.denied || self.wants(method, Code::Ok)
    }

    fn wants(&self, method: Method, code: Code) -> bool {
        let policy = method.policy();
        let is_denied = matches!(code, Code::PermissionDenied | Code::Unauthenticated);
        let is_kind = match (policy.rights, policy.effect) {
            // Health checks.
            (Rights::Open, Effect::Local) => false,
            (Rights::Root | Rights::Own | Rights::Open, _) => self.events.admin,
            (_, Effect::Write) if method != Method::MaintenanceAlarm => self.events.write,
            (Rights::Keys, _) => self.events.read,
            (Rights::User, _) => self.events.admin && policy.effect == Effect::Write,
        };
        is_kind || is_denied && self.events.denied
    }

    /// Records a call that has ended.
    pub(crate) fn ended(&self, audited: &Audited, request: &Bytes, code: Code, took: Duration) {
        let method = audited.call.method;
        if self.wants(method, code) {
            let mut entry = entry(audited, describe(method, request))
                .with("code", crate::code_name(code as usize));
            if audited.revision > 0 {
                entry = entry.with("revision", audited.revision);
            }
            (self.sink)(entry.with("took", GoDuration::from_std(took).to_string()));
        }
    }

    /// Records a new watch.
    pub(crate) fn watch(&self, audited: &Audited, create: &pb::WatchCreateRequest) {
        if self.wants(Method::WatchWatch, Code::Ok) {
            let request = written(|out| {
                text(out, "key", &create.key);
                text(out, "range_end", &create.range_end);
                number(out, "start_revision", create.start_revision);
            });
            (self.sink)(entry(audited, request));
        }
    }
}

fn entry(audited: &Audited, request: String) -> Entry {
    let caller = &audited.call.caller;
    let mut entry = Entry::new(Level::Info, "audit");
    if let Some(user) = &audited.user {
        entry = entry.with("user", &**user);
    }
    entry = entry.with("remote", caller.address.as_str());
    if let Some(name) = caller
        .common_name
        .as_deref()
        .filter(|name| !name.is_empty())
    {
        entry = entry.with("common-name", name);
    }
    let method = audited.call.method.description().path;
    entry.with("method", method).with("request", request)
}

/// Describes a request by what it touches.
fn describe(method: Method, request: &Bytes) -> String {
    match (method.policy().describe)(request.clone()) {
        Some((_, content)) => content,
        None => written(|out| describe_other(out, method, request)),
    }
}

fn of<M: Message + Default>(request: &Bytes) -> M {
    decode_again(request).unwrap_or_default()
}

fn describe_other(out: &mut String, method: Method, request: &Bytes) {
    let name = |out: &mut String, name: &str, value: &str| text(out, name, value.as_bytes());
    match method {
        Method::KvRangeStream => {
            let r: pb::RangeRequest = of(request);
            text(out, "key", &r.key);
            text(out, "range_end", &r.range_end);
        }
        Method::KvCompact => number(
            out,
            "revision",
            of::<pb::CompactionRequest>(request).revision,
        ),
        Method::LeaseGrant => number(out, "ttl", of::<pb::LeaseGrantRequest>(request).ttl),
        Method::LeaseRevoke => lease(out, of::<pb::LeaseRevokeRequest>(request).id),
        Method::LeaseTimeToLive => lease(out, of::<pb::LeaseTimeToLiveRequest>(request).id),
        Method::ClusterMemberAdd => {
            let r: pb::MemberAddRequest = of(request);
            name(out, "peer_urls", &r.peer_urls.join(","));
        }
        Method::ClusterMemberRemove => member(out, of::<pb::MemberRemoveRequest>(request).id),
        Method::ClusterMemberPromote => member(out, of::<pb::MemberPromoteRequest>(request).id),
        Method::ClusterMemberUpdate => {
            let r: pb::MemberUpdateRequest = of(request);
            member(out, r.id);
            name(out, "peer_urls", &r.peer_urls.join(","));
        }
        Method::OverviewReplaceMember => {
            let r: tenet_proto::tenetpb::ReplaceMemberRequest = of(request);
            member(out, r.id);
            name(out, "peer_urls", &r.peer_urls.join(","));
        }
        Method::MaintenanceMoveLeader | Method::OverviewMoveLeader => {
            member(out, of::<pb::MoveLeaderRequest>(request).target_id)
        }
        Method::MaintenanceAlarm => {
            let r: pb::AlarmRequest = of(request);
            name(out, "action", r.action().as_str_name());
            name(out, "alarm", r.alarm().as_str_name());
        }
        Method::MaintenanceDowngrade => {
            let r: pb::DowngradeRequest = of(request);
            name(out, "action", r.action().as_str_name());
            name(out, "version", &r.version);
        }
        _ => describe_auth(out, method, request),
    }
}

fn describe_auth(out: &mut String, method: Method, request: &Bytes) {
    let (user, role) = match method {
        Method::Authenticate => (of::<pb::AuthenticateRequest>(request).name, String::new()),
        Method::AuthUserAdd => (of::<pb::AuthUserAddRequest>(request).name, String::new()),
        Method::AuthUserDelete => (of::<pb::AuthUserDeleteRequest>(request).name, String::new()),
        Method::AuthUserChangePassword => {
            let r: pb::AuthUserChangePasswordRequest = of(request);
            (r.name, String::new())
        }
        Method::AuthUserGrantRole => {
            let r: pb::AuthUserGrantRoleRequest = of(request);
            (r.user, r.role)
        }
        Method::AuthUserRevokeRole => {
            let r: pb::AuthUserRevokeRoleRequest = of(request);
            (r.name, r.role)
        }
        Method::AuthRoleAdd => (String::new(), of::<pb::AuthRoleAddRequest>(request).name),
        Method::AuthRoleDelete => (String::new(), of::<pb::AuthRoleDeleteRequest>(request).role),
        Method::AuthRoleGrantPermission => {
            let r: pb::AuthRoleGrantPermissionRequest = of(request);
            let permission = r.perm.unwrap_or_default();
            text(
                out,
                "permission",
                permission.perm_type().as_str_name().as_bytes(),
            );
            text(out, "key", &permission.key);
            text(out, "range_end", &permission.range_end);
            (String::new(), r.name)
        }
        Method::AuthRoleRevokePermission => {
            let r: pb::AuthRoleRevokePermissionRequest = of(request);
            text(out, "key", &r.key);
            text(out, "range_end", &r.range_end);
            (String::new(), r.role)
        }
        _ => return,
    };
    text(out, "user", user.as_bytes());
    text(out, "role", role.as_bytes());
}

fn lease(out: &mut String, id: i64) {
    text(out, "lease", format!("{id:x}").as_bytes());
}

fn member(out: &mut String, id: u64) {
    text(out, "member", format!("{id:x}").as_bytes());
}

/// The revision in the header of a response, which is its first field.
pub(crate) fn revision_of(response: &impl Message) -> i64 {
    #[derive(Clone, PartialEq, Message)]
    struct Headed {
        #[prost(message, optional, tag = "1")]
        header: Option<pb::ResponseHeader>,
    }
    let headed = Headed::decode(response.encode_to_vec().as_slice());
    headed.map_or(0, |headed| {
        headed.header.map_or(0, |header| header.revision)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Origin;
    use std::sync::Mutex;
    use tenet_cli::log::Field;

    fn audited(method: Method) -> Audited {
        Audited {
            call: Call::of_server(method, Origin::Client),
            user: Some("ann".into()),
            revision: 7,
        }
    }

    fn recorded(events: &str, calls: &[(Method, Bytes, Code)]) -> Vec<Entry> {
        let entries = Arc::new(Mutex::new(Vec::new()));
        let kept = Arc::clone(&entries);
        let keep = move |entry| kept.lock().expect("not poisoned").push(entry);
        let audit = Audit::new(events.parse().expect("valid"), keep);
        for (method, request, code) in calls {
            if audit.may_want(*method) {
                audit.ended(&audited(*method), request, *code, Duration::ZERO);
            }
        }
        std::mem::take(&mut *entries.lock().expect("not poisoned"))
    }

    fn methods(entries: &[Entry]) -> Vec<&str> {
        let method = |entry: &'_ Entry| {
            let found = entry.fields.iter().position(|(name, _)| name == "method");
            found.expect("a method")
        };
        let texts = entries
            .iter()
            .map(|entry| match &entry.fields[method(entry)].1 {
                Field::Text(text) => text.rsplit('/').next().unwrap_or_default(),
                other => panic!("{other:?}"),
            });
        texts.collect()
    }

    #[test]
    fn the_kinds_decide_what_is_recorded() {
        let none = Bytes::new();
        let calls = [
            (Method::KvPut, none.clone(), Code::Ok),
            (Method::KvRange, none.clone(), Code::Ok),
            (Method::KvRange, none.clone(), Code::PermissionDenied),
            (Method::LeaseGrant, none.clone(), Code::Ok),
            (Method::Authenticate, none.clone(), Code::InvalidArgument),
            (Method::ClusterMemberRemove, none.clone(), Code::Ok),
            (Method::KvCompact, none.clone(), Code::Ok),
            (Method::HealthCheck, none, Code::Ok),
        ];
        for (events, expected) in [
            ("", &[][..]),
            ("write", &["Put", "LeaseGrant"]),
            ("Read, denied", &["Range", "Range"]),
            ("denied", &["Range"]),
            ("admin", &["Authenticate", "MemberRemove", "Compact"]),
        ] {
            assert_eq!(methods(&recorded(events, &calls)), expected, "{events}");
        }
        assert!("reads".parse::<AuditEvents>().is_err());
    }

    #[test]
    fn entries_have_keys_and_names_but_no_values_and_passwords() {
        let put = pb::PutRequest {
            key: Bytes::from_static(b"k"),
            value: Bytes::from_static(b"secret"),
            ..pb::PutRequest::default()
        };
        let user = pb::AuthUserAddRequest {
            name: "bob".to_owned(),
            password: "secret".to_owned(),
            ..pb::AuthUserAddRequest::default()
        };
        let calls = [
            (Method::KvPut, put.encode_to_vec().into(), Code::Ok),
            (Method::AuthUserAdd, user.encode_to_vec().into(), Code::Ok),
        ];
        let entries = recorded("write,admin", &calls);
        let text = format!("{entries:?}");
        assert!(!text.contains("secret"), "{text}");
        for part in [
            r#"key:\"k\" value_size:6"#,
            r#"user:\"bob\""#,
            "\"ann\"",
            "Int(7)",
        ] {
            assert!(text.contains(part), "{part} is not in {text}");
        }
    }

    #[test]
    fn the_revision_is_found_in_any_response() {
        let response = pb::PutResponse {
            header: Some(pb::ResponseHeader {
                revision: 12,
                ..pb::ResponseHeader::default()
            }),
            prev_kv: None,
        };
        assert_eq!(revision_of(&response), 12);
        assert_eq!(revision_of(&pb::SnapshotResponse::default()), 0);
    }
}

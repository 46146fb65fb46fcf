//! The names and contents of the files for members and users.
//!
//! No file for a member has an absolute path of this machine, so its folder works wherever it is
//! copied. A member's certificate shares a file with its key, so the two always change together.

use crate::authority::{Authorities, Authority, Issued, Validity};
use crate::cluster::{Cluster, Member, ROOT};
use crate::folder::NewFile;
use std::path::Path;

pub(crate) const ADMIN_FOLDER: &str = "admin";
pub(crate) const USERS_FOLDER: &str = "users";
pub(crate) const CONFIG_FILE: &str = "tenet.yaml";

pub(crate) fn user_folder(user: &str) -> String {
    match user {
        ROOT => ADMIN_FOLDER.to_owned(),
        user => format!("{USERS_FOLDER}/{user}"),
    }
}

/// New certificates for a member, and its configuration.
pub(crate) fn of_member(
    cluster: &Cluster,
    member: &Member,
    validity: &Validity,
) -> Result<[NewFile; 3], rcgen::Error> {
    let Member { name, address, .. } = member;
    let pair = |path, issued: Issued| file(name, path, issued.certificate + &issued.key);
    Ok([
        pair(
            "tls/server.pem",
            cluster.current.server(name, address, validity)?,
        ),
        pair(
            "tls/peer.pem",
            cluster.current.peer(name, address, validity)?,
        ),
        NewFile {
            is_editable: true,
            ..file(name, CONFIG_FILE, config(cluster, member))
        },
    ])
}

/// A new certificate for a user. Client libraries expect the key in a file of its own.
pub(crate) fn of_user(
    cluster: &Cluster,
    user: &str,
    validity: &Validity,
) -> Result<[NewFile; 2], rcgen::Error> {
    let (folder, issued) = (user_folder(user), cluster.current.client(user, validity)?);
    Ok([
        file(&folder, "client.pem", issued.certificate),
        file(&folder, "client-key.pem", issued.key),
    ])
}

/// The files that follow from the cluster as a whole: trusted authorities, and endpoints.
pub(crate) fn shared(cluster: &Cluster, root: &Path) -> Vec<NewFile> {
    let bundle = |chosen: fn(&Authorities) -> &Authority| -> String {
        cluster
            .trusted()
            .map(|both| &*chosen(both).certificate)
            .collect()
    };
    let (clients, peers) = (bundle(|both| &both.clients), bundle(|both| &both.peers));
    let mut files = Vec::new();
    for Member { name, .. } in &cluster.members {
        files.push(file(name, "tls/ca.pem", clients.clone()));
        files.push(file(name, "tls/peer-ca.pem", peers.clone()));
    }
    for user in &cluster.users {
        let folder = user_folder(user);
        files.push(file(&folder, "ca.pem", clients.clone()));
        files.push(file(
            &folder,
            "env",
            environment(cluster, user, &root.join(&folder)),
        ));
    }
    files
}

fn file(folder: &str, name: &str, text: String) -> NewFile {
    NewFile {
        path: format!("{folder}/{name}"),
        text,
        is_editable: false,
    }
}

fn config(cluster: &Cluster, member: &Member) -> String {
    let Member { name, address, .. } = member;
    let data_dir = cluster.data_dir.as_ref();
    let data_dir = data_dir.map_or_else(|| "data".to_owned(), |dir| format!("{dir}/{name}"));
    let backup = cluster.data_dir.as_ref();
    let backup = backup.map_or_else(|| "backup".to_owned(), |dir| format!("{dir}/{name}+backup"));
    // A text of JSON is one of YAML.
    let backup = serde_json::Value::from(backup);
    let data_dir = serde_json::Value::from(data_dir);
    let listened = address.listened();
    format!(
        "\
# Start this member with: tenet --config-file {CONFIG_FILE}
# You can edit this file: `tenet init` never overwrites it. Flags beside --config-file are ignored.
name: \"{name}\"
# The paths below are relative to this file.
config-relative-paths: true
data-dir: {data_dir}
# Every second of the last week can be restored from here. To survive the loss of all machines, give all
# members the same s3://bucket/prefix instead, and a backup-key-file.
backup-url: {backup}

listen-client-urls: {}
advertise-client-urls: {}
listen-peer-urls: {}
initial-advertise-peer-urls: {}

{}
client-transport-security:
  cert-file: tls/server.pem
  key-file: tls/server.pem
  trusted-ca-file: tls/ca.pem
  client-cert-auth: true
peer-transport-security:
  cert-file: tls/peer.pem
  key-file: tls/peer.pem
  trusted-ca-file: tls/peer-ca.pem
  client-cert-auth: true
",
        listened.client_url(),
        address.client_url(),
        listened.peer_url(),
        address.peer_url(),
        first_start(cluster, member),
    )
}

/// The settings with which a member without data finds its cluster.
fn first_start(cluster: &Cluster, member: &Member) -> String {
    if member.is_founder {
        return format!(
            "initial-cluster: {}\ninitial-cluster-token: {}\ninitial-auth: true\n",
            cluster.initial_cluster, cluster.token
        );
    }
    let others = cluster.members.iter().filter(|other| *other != member);
    let urls = Vec::from_iter(others.map(|other| other.address.peer_url()));
    format!("join: {}\n", urls.join(","))
}

/// A script for `.` in a POSIX shell. Only bash and zsh tell such a script its own path, so others
/// look in the working directory and in the folder where it was written.
fn environment(cluster: &Cluster, user: &str, folder: &Path) -> String {
    let urls = Vec::from_iter(cluster.members.iter().map(|one| one.address.client_url()));
    let (endpoints, written) = (urls.join(","), shell_word(&folder.to_string_lossy()));
    let name = folder.file_name().unwrap_or_default().display();
    format!(
        r#"# Makes `tenet ctl` and `etcdctl` act as the user {user}. Load it with: . ./env
# `tenet init` overwrites this file.
for tenet_dir in "$(dirname -- "${{BASH_SOURCE:-$0}}")" . {name} {written} ''; do
  [ -f "$tenet_dir/client-key.pem" ] && break
done
if [ -n "$tenet_dir" ]; then
  tenet_dir=$(CDPATH='' cd -- "$tenet_dir" >/dev/null && pwd)
  export ETCDCTL_ENDPOINTS='{endpoints}'
  export ETCDCTL_CACERT="$tenet_dir/ca.pem"
  export ETCDCTL_CERT="$tenet_dir/client.pem"
  export ETCDCTL_KEY="$tenet_dir/client-key.pem"
  unset tenet_dir
else
  echo 'Error: cannot find client-key.pem: go to the folder of this file, and run ". ./env"' >&2
  false
fi
"#
    )
}

/// A text as one word of a POSIX shell.
pub(crate) fn shell_word(text: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/._-".contains(letter);
    match text.chars().all(is_plain) {
        true => text.to_owned(),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}

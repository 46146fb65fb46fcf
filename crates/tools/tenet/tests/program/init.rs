//! Tests of `tenet init`: its files, and real members that start from them.

use super::{PATIENCE, Running, SHUTDOWN_MAX, binary, member};
use rustix::process::Signal;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// A folder in which `tenet init` runs.
struct Site(TempDir);

impl Site {
    fn new() -> Site {
        Site(tempfile::tempdir().expect("a temporary directory"))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).expect(name)
    }

    /// Runs a line of bash, in which `tenet` is the binary.
    fn shell(&self, line: &str) -> Output {
        let mut command = Command::new("bash");
        let line = format!("tenet() {{ \"$TENET\" \"$@\"; }}; {line}");
        command.args(["-c", &line]).current_dir(&self.0).env_clear();
        command.env("PATH", "/usr/bin:/bin").env("TENET", binary());
        command.output().expect("bash")
    }

    fn succeed(&self, line: &str) -> String {
        let output = self.shell(line);
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).expect("text")
    }

    fn fail(&self, line: &str, expected: &str) {
        let output = self.shell(line);
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && said.contains(expected),
            "{line}: {output:?}"
        );
    }

    /// Starts a member from the copy of its folder, in another working directory.
    fn start(&self, name: &str) -> Running {
        let log = File::create(self.path(&format!("{name}.log"))).expect("a file");
        let mut command = Command::new(binary());
        command
            .arg("--config-file")
            .arg(self.path(&format!("far away/{name}/tenet.yaml")));
        command
            .current_dir(self.path("tenet-cluster"))
            .env_clear()
            .stderr(log);
        Running(command.spawn().expect("the binary"))
    }

    fn await_log(&self, name: &str, text: &str) {
        let (deadline, log) = (Instant::now() + PATIENCE, format!("{name}.log"));
        while !self.read(&log).contains(text) {
            assert!(
                Instant::now() < deadline,
                "no {text:?} in {}",
                self.read(&log)
            );
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    fn restart(&self, name: &str, child: &mut Running) {
        child.signal(Signal::TERM);
        child.wait(SHUTDOWN_MAX);
        *child = self.start(name);
        self.await_log(name, READY);
    }

    /// Creates and starts a cluster. Its folders are copied to `far away`.
    fn cluster<const N: usize>(&self, names: [&str; N], flags: &str) -> [Running; N] {
        let taken = names.map(|_| two_free_ports());
        let members = names.iter().zip(taken);
        let members = members.map(|(name, (port, _))| format!("{name}=127.0.0.1:{port}"));
        let members = Vec::from_iter(members).join(",");
        self.succeed(&format!(
            "tenet init --members {members} {flags}; mkdir 'far away'; {COPY}"
        ));
        let children = names.map(|name| self.start(name));
        names.iter().for_each(|name| self.await_log(name, READY));
        children
    }
}

const READY: &str = "ready to serve client requests";
const COPY: &str = "cp -r tenet-cluster/*/ 'far away'";
const AS_ADMIN: &str = ". 'far away/admin/env'; cd /;";

/// A free port whose successor is free, too. The listeners reserve them.
fn two_free_ports() -> (u16, [TcpListener; 2]) {
    loop {
        let first = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = first.local_addr().expect("bound").port();
        if let Some(Ok(next)) = port
            .checked_add(1)
            .map(|next| TcpListener::bind(("127.0.0.1", next)))
        {
            return (port, [first, next]);
        }
    }
}

fn contents(dir: &Path) -> BTreeMap<PathBuf, String> {
    let mut all = BTreeMap::new();
    for path in fs::read_dir(dir)
        .expect("a directory")
        .flatten()
        .map(|entry| entry.path())
    {
        match path.is_dir() {
            true => all.extend(contents(&path)),
            false => drop(all.insert(path.clone(), fs::read_to_string(&path).expect("text"))),
        }
    }
    all
}

#[test]
fn three_members_start_with_users_and_change_their_authority_while_they_run() {
    let site = Site::new();
    let [_m1, _m2, mut m3] = site.cluster(["m1", "m2", "m3"], "");
    let status = site.succeed(&format!("{AS_ADMIN} tenet ctl auth status"));
    assert!(status.contains("Status: true"), "{status}");
    site.succeed("tenet init --add-user ann && cp -r tenet-cluster/admin old-admin");
    site.succeed(&format!("{AS_ADMIN} tenet ctl user add ann --no-password"));
    site.fail(
        ". tenet-cluster/users/ann/env; tenet ctl put k v",
        "permission denied",
    );

    for action in [
        "--renew",
        "--renew-authority add",
        "--renew-authority use",
        "--renew-authority drop",
    ] {
        // The administrator's files are one step behind, and then one step ahead.
        site.succeed(&format!(
            "cp -r 'far away/admin/.' behind; tenet init {action}"
        ));
        site.succeed(". tenet-cluster/admin/env; tenet ctl endpoint health");
        site.succeed(&format!("{COPY}; . behind/env; tenet ctl endpoint health"));
    }
    let old = "cp tenet-cluster/admin/ca.pem old-admin; . old-admin/env";
    site.fail(
        &format!("{old}; tenet ctl get k --command-timeout 1s"),
        "unknown certificate authority",
    );

    // Only new connections between members show that both ends have reloaded.
    site.succeed(&format!("{AS_ADMIN} tenet ctl auth disable"));
    site.restart("m3", &mut m3);
    let status = site.succeed(&format!(
        "{AS_ADMIN} tenet ctl endpoint health && tenet ctl auth status"
    ));
    assert!(status.contains("Status: false"), "{status}");
}

#[test]
fn a_follower_enables_authentication_if_the_leader_lacks_the_flag() {
    let site = Site::new();
    let taken = [two_free_ports(), two_free_ports()];
    let [one, two] = taken.map(|(port, _)| format!("127.0.0.1:{port}"));
    site.succeed(&format!(
        "tenet init --members m1={one},m2={two}; cd tenet-cluster; sed -i /initial-auth/d m1/tenet.yaml
         printf 'election-timeout: 50000\\ninitial-election-tick-advance: false\\n' >> m2/tenet.yaml
         cd ..; mkdir 'far away'; {COPY}"
    ));
    let _members = ["m1", "m2"].map(|name| site.start(name));
    site.await_log("m1", "became leader");
    site.await_log("m2", "enabled authentication");
    let status = site.succeed(&format!("{AS_ADMIN} tenet ctl auth status"));
    assert!(status.contains("Status: true"), "{status}");
}

#[test]
fn a_certificate_is_good_only_for_its_own_role() {
    let site = Site::new();
    let _member = site.cluster(["m1"], "");
    let config = site.read("tenet-cluster/m1/tenet.yaml");
    let peer_url = config
        .lines()
        .find_map(|line| line.strip_prefix("listen-peer-urls: "));
    let call = "tenet ctl get k --command-timeout 1s";
    let at_peer_port = format!("ETCDCTL_ENDPOINTS={}", peer_url.expect("a URL"));
    let with = |file: &str| format!("ETCDCTL_CERT=m1/tls/{file} ETCDCTL_KEY=m1/tls/{file}");
    for (settings, expected) in [
        (
            format!("{at_peer_port} ETCDCTL_CACERT=m1/tls/peer-ca.pem"),
            "unknown certificate authority",
        ),
        (with("peer.pem"), "unknown certificate authority"),
        (with("server.pem"), "unsupported certificate"),
    ] {
        site.fail(
            &format!("cd tenet-cluster; . admin/env; {settings} {call}"),
            expected,
        );
    }
}

#[test]
fn what_ends_soon_and_a_bad_file_of_authorities_are_reported() {
    let site = Site::new();
    let [mut m1] = site.cluster(["m1"], "--days 5");
    site.await_log("m1", "a certificate ends soon");
    site.succeed("echo > 'far away/m1/tls/ca.pem'");
    site.succeed(&format!("{AS_ADMIN} tenet ctl put k v && tenet ctl get k"));
    let log = site.read("m1.log");
    assert_eq!(
        log.matches("failed to reload the trusted authorities")
            .count(),
        1,
        "{log}"
    );
    // Any certificate can be trusted, and this one ends in five days.
    site.succeed("cd tenet-cluster/admin; cat ca.pem client.pem > '../../far away/m1/tls/ca.pem'");
    let output = site.shell(&format!("{AS_ADMIN} tenet ctl doctor"));
    let said = String::from_utf8_lossy(&output.stdout);
    let is_told = |line: &str| {
        line.contains("a trusted authority of m1") && line.contains("for clients ends in 5 days")
    };
    assert!(said.lines().any(is_told), "{output:?}");
    site.restart("m1", &mut m1);
    site.await_log("m1", "a trusted authority ends soon");
}

#[test]
fn initial_auth_is_refused_if_root_could_not_log_in() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut command = Command::new(binary());
    member(&mut command, &dir);
    let log = dir.path().join("log");
    command
        .arg("--initial-auth")
        .stderr(File::create(&log).expect("a file"));
    assert!(
        !Running(command.spawn().expect("the binary"))
            .wait(PATIENCE)
            .success()
    );
    let said = fs::read_to_string(log).expect("text");
    assert!(said.contains("add --client-cert-auth"), "{said}");
}

#[test]
fn files_are_private_and_a_later_member_joins_and_edits_are_kept() {
    let site = Site::new();
    site.succeed(
        "umask 0; tenet init --members 'm1=10.0.0.1, m2=db.example' --data-dir /var/lib/tenet/",
    );
    // As an editor on Windows saves them.
    site.succeed(
        r"cd tenet-cluster; sed -i '1s/^/\xef\xbb\xbf/; s/$/\r/' authority.json m1/tenet.yaml",
    );
    let (edited, certificate) = (
        "tenet-cluster/m1/tenet.yaml",
        "tenet-cluster/m1/tls/peer.pem",
    );
    let before = [edited, certificate].map(|name| site.read(name));
    site.succeed("tenet init --add m3=[fd00::3]:4000");
    assert_eq!(site.read(certificate), before[1]);
    let config = site.read("tenet-cluster/m3/tenet.yaml");
    assert!(
        config.contains("\njoin: https://10.0.0.1:2380,https://db.example:2380\n"),
        "{config}"
    );
    assert!(
        config.contains("\ndata-dir: \"/var/lib/tenet/m3\"\n"),
        "{config}"
    );
    assert!(!config.contains("initial-cluster"), "{config}");
    site.succeed("tenet init --remove m2 && tenet init --renew");
    assert!(site.read(edited) == before[0] && site.read(certificate) != before[1]);
    let endpoints = site.succeed("sh -c '. tenet-cluster/admin/env; echo \"$ETCDCTL_ENDPOINTS\"'");
    assert_eq!(endpoints, "https://10.0.0.1:2379,https://[fd00::3]:4000\n");

    let secret = site.read("tenet-cluster/authority.json");
    let secret: serde_json::Value = serde_json::from_str(&secret).expect("JSON");
    let keys =
        ["clients", "peers"].map(|side| secret["current"][side]["key"].as_str().expect("a key"));
    for (path, text) in contents(site.0.path()) {
        let mode = fs::metadata(&path).expect("a file").permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{path:?}");
        assert!(!keys.iter().any(|key| text.contains(key)), "{path:?}");
    }
}

#[test]
fn a_slip_is_explained_and_changes_nothing() {
    let site = Site::new();
    site.succeed("tenet init --members m1=a,m2=b && tenet init --remove m2");
    let before = contents(site.0.path());
    for (flags, expected) in [
        ("", "give --members"),
        ("--members m1=a", "already has a cluster"),
        ("--members m1=a --dir .", "is not empty"),
        ("--members m1=a, m2=b --dir new", "without spaces"),
        ("--members m1=a --members m2=b --dir new", "more than once"),
        ("--members a,b --dir new", "is not NAME=HOST"),
        ("--members m1=a,m1=b --dir new", "a member m1 already"),
        (
            "--members m1=localhost,m2=127.0.0.1:2380 --dir new",
            "share a port",
        ),
        ("--members m1=localhost,m2=b --dir new", "loopback"),
        ("--members admin=a --dir new", "another file"),
        ("--members ../m1=a --dir new", "is not a name"),
        ("--members m1=a --days 0 --dir new", "--days must"),
        ("--renew --dir new", "set --dir"),
        ("--renew --add m3=c", "exclude each other"),
        ("--add m2=c", "move it away"),
        ("--remove m1", "last member"),
        ("--remove m9", "the members are m1"),
        ("--add-user root", "has a certificate already"),
        ("--remove-user root", "cannot be removed"),
        ("--renew-authority use", "--renew-authority add"),
    ] {
        site.fail(&format!("tenet init {flags}"), expected);
        assert_eq!(contents(site.0.path()), before, "{flags}");
    }
    site.succeed("tenet init --renew-authority add");
    let added = contents(site.0.path());
    site.succeed("tenet init --renew-authority add");
    site.fail("tenet init --renew-authority drop", "--renew-authority use");
    assert_eq!(contents(site.0.path()), added);
}

//! Tests of `tenet up`, with commands from standard input.

use super::{PATIENCE, Running, binary, terminal};
use std::fs;
use std::io::{BufRead as _, BufReader, Read, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::process::{ChildStdin, Command, Output, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// A running cluster, which ends with the test.
struct Up {
    running: Running,
    commands: ChildStdin,
    said: Receiver<String>,
    heard: Vec<String>,
    endpoints: Vec<String>,
}

/// Returns lines as they arrive. A thread reads them to the end, so that the program never blocks.
fn lines(from: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, receiver) = channel();
    std::thread::spawn(move || {
        let lines = BufReader::new(from).lines().map_while(Result::ok);
        lines.for_each(|line| drop(sender.send(line)));
    });
    receiver
}

fn up(data: &Path, more: &[&str]) -> Command {
    let mut command = Command::new(binary());
    command.arg("up").arg("--data-dir").arg(data).args(more);
    command
}

impl Up {
    fn start(data: &Path, more: &[&str]) -> Up {
        let mut command = up(data, more);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut running = Running(command.spawn().expect("the binary"));
        let mut up = Up {
            commands: running.0.stdin.take().expect("piped"),
            said: lines(running.0.stdout.take().expect("piped")),
            running,
            heard: Vec::new(),
            endpoints: Vec::new(),
        };
        let export = up.hear("export ETCDCTL_ENDPOINTS=");
        let endpoints = export.split_once('=').expect("it was heard").1;
        up.endpoints = endpoints.split(',').map(str::to_owned).collect();
        up
    }

    /// Waits for a line with these words.
    fn hear(&mut self, words: &str) -> String {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            match self.said.recv_timeout(left) {
                Ok(line) if line.contains(words) => return line,
                Ok(line) => self.heard.push(line),
                Err(_) => panic!("never said {words:?}, but {:#?}", self.heard),
            }
        }
    }

    /// Waits for a line with these words, unless it came before the last one that was waited for.
    fn hear_in_any_order(&mut self, words: &str) {
        if !self.heard.iter().any(|line| line.contains(words)) {
            self.hear(words);
        }
    }

    fn tell(&mut self, command: &str) {
        writeln!(self.commands, "{command}").expect("it listens");
    }

    /// Runs our etcdctl on some members.
    fn ctl(&self, at: &[usize], args: &[&str]) -> Output {
        let endpoints: Vec<&str> = at.iter().map(|at| &*self.endpoints[at - 1]).collect();
        let mut command = Command::new(binary());
        command.args(["ctl", "--endpoints", &endpoints.join(",")]);
        command.args(args).output().expect("the binary")
    }

    fn ctl_says(&self, at: &[usize], args: &[&str]) -> String {
        let output = self.ctl(at, args);
        assert!(output.status.success(), "{args:?}: {output:?}");
        String::from_utf8(output.stdout).expect("text")
    }

    /// Runs our etcdctl until it succeeds, because a leader must be elected first, or have been up
    /// for a while.
    fn ctl_soon(&self, at: &[usize], args: &[&str]) {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let output = self.ctl(at, args);
            if output.status.success() {
                return;
            }
            assert!(Instant::now() < deadline, "{args:?}: {output:?}");
        }
    }

    fn put(&self, at: &[usize], value: &str) {
        self.ctl_soon(at, &["put", "key", value]);
    }

    /// Waits until no member listens to clients any more. False if that takes too long.
    fn is_gone(&self) -> bool {
        let deadline = Instant::now() + PATIENCE;
        let mut endpoints = self.endpoints.iter();
        endpoints.all(|endpoint| {
            while TcpListener::bind(endpoint).is_err() {
                if Instant::now() > deadline {
                    return false;
                }
                std::thread::sleep(Duration::from_millis(10));
            }
            true
        })
    }
}

#[test]
fn each_loss_of_a_member_is_reported_with_its_effect() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut up = Up::start(&dir.path().join("c"), &[]);
    up.hear("3 of 3 alive: writes go on; 1 may be lost");
    up.put(&[1, 2, 3], "one");

    up.tell("kill 1");
    up.hear("m1 was killed. 2 of 3 alive: writes go on; lose one more and they stop");
    up.put(&[2, 3], "two");

    up.tell("pause 2");
    up.hear("m2 was paused. 1 of 3 alive: writes have stopped");
    let refused = up.ctl(&[3], &["--command-timeout", "500ms", "put", "key", "three"]);
    assert!(!refused.status.success());
    let old = up.ctl_says(&[3], &["get", "key", "--consistency=s"]);
    assert_eq!(old, "key\ntwo\n");
    // A member that has stopped before is not waited for.
    up.tell("pause 2");
    up.hear("m2 was paused");

    up.tell("restart 2");
    up.hear("m2 was resumed. 2 of 3 alive");
    up.put(&[2, 3], "four");
    up.tell("restart 1");
    up.hear("m1 up. 3 of 3 alive");
    assert_eq!(up.ctl_says(&[1], &["get", "key"]), "key\nfour\n");

    up.tell("nonsense");
    up.hear("\"nonsense\" is not a command");
    up.tell("quit");
    assert!(up.running.wait(PATIENCE).success());
    assert!(up.is_gone());
}

#[test]
fn a_leader_that_is_cut_off_is_replaced_and_comes_back() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut up = Up::start(&dir.path().join("c"), &[]);
    let leader_of = |line: String| -> usize {
        let name = line.split(' ').next().expect("a name");
        name[1..].parse().expect("a number")
    };
    let first = leader_of(up.hear("leads, in term"));
    up.hear_in_any_order("3 of 3 alive");
    up.put(&[1, 2, 3], "before");
    up.tell(&format!("cut {first}"));
    up.hear("is cut off from the others; clients still reach it. 2 of 3 alive");
    let second = leader_of(up.hear("leads, in term"));
    assert_ne!(first, second);
    up.put(&[second], "meanwhile");
    let old = up.ctl_says(
        &[first],
        &["get", "key", "--consistency=s", "--print-value-only"],
    );
    assert_eq!(old, "before\n", "nothing gets through");
    let refused = up.ctl(&[first], &["--command-timeout", "500ms", "get", "key"]);
    assert!(
        !refused.status.success(),
        "a linearizable read needs the others"
    );
    up.tell(&format!("restart {first}"));
    up.hear("reaches the others again. 3 of 3 alive");
    let deadline = Instant::now() + PATIENCE;
    while !up
        .ctl(&[first], &["get", "key"])
        .stdout
        .ends_with(b"meanwhile\n")
    {
        assert!(Instant::now() < deadline, "it does not catch up");
    }
}

#[test]
fn members_end_with_their_supervisor_and_continue_with_the_next() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("c");
    let mut first = Up::start(&data, &["--members", "1"]);
    first.hear("1 of 1 alive");
    first.put(&[1], "kept");
    let refused = up(&data, &[]).output().expect("the binary");
    let text = String::from_utf8(refused.stderr).expect("text");
    assert!(text.contains("is already running"), "{text}");
    // SIGKILL gives it no chance to stop the members.
    first.running.signal(rustix::process::Signal::KILL);
    first.running.wait(PATIENCE);
    assert!(first.is_gone(), "a member was left behind");
    let mut second = Up::start(&data, &[]);
    second.hear("1 of 1 alive");
    assert_eq!(second.endpoints, first.endpoints);
    assert_eq!(second.ctl_says(&[1], &["get", "key"]), "key\nkept\n");
    second.running.signal(rustix::process::Signal::TERM);
    assert!(second.running.wait(PATIENCE).success());
    assert!(second.is_gone());
}

#[test]
fn an_unexpected_end_of_a_member_is_reported_with_its_log() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let more = ["--members", "1", "--", "--election-timeout", "1"];
    let mut up = Up::start(&dir.path().join("c"), &more);
    up.hear("m1 ended unexpectedly (exit status: 1). 0 of 1 alive: nothing is served");
    up.hear("--election-timeout");
    up.hear("m1.log");
}

#[test]
fn a_member_whose_disk_was_lost_rejoins() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("c");
    let mut up = Up::start(&data, &[]);
    up.hear("3 of 3 alive");
    up.put(&[1, 2, 3], "before");
    up.tell("kill 2");
    up.hear("m2 was killed");
    fs::remove_dir_all(data.join("m2")).expect("its data");
    up.tell("restart 2");
    up.hear("m2 up. 3 of 3 alive");
    up.ctl_soon(&[2], &["get", "key"]);
    assert_eq!(up.ctl_says(&[2], &["get", "key"]), "key\nbefore\n");
}

#[test]
fn on_a_terminal_there_is_a_table_and_keys_control_members() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (here, there) = terminal();
    let mut command = up(&dir.path().join("c"), &["--members", "1"]);
    // A terminal of its own, with the program in the foreground.
    command
        .stdin(there.try_clone().expect("a copy"))
        .stdout(there);
    let mut running = Running(command.spawn().expect("the binary"));
    drop(command);
    let mut keys = here.try_clone().expect("a copy");
    let said = lines(here);
    let hear = |words: &str| {
        let deadline = Instant::now() + PATIENCE;
        let mut heard = String::new();
        while !heard.contains(words) {
            let left = deadline.saturating_duration_since(Instant::now());
            match said.recv_timeout(left) {
                Ok(line) => heard.push_str(&line),
                Err(_) => panic!("never showed {words:?}, but {heard}"),
            }
        }
    };
    hear("leader");
    keys.write_all(b"k1").expect("typed");
    hear("m1 was killed. 0 of 1 alive");
    hear("down");
    keys.write_all(b"q").expect("typed");
    assert!(running.wait(PATIENCE).success());
}

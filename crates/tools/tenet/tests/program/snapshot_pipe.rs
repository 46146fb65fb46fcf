//! Tests of `snapshot save` to standard output and to pipes.

use super::{PATIENCE, Running, binary, send, start_etcd};
use rustix::pty::{OpenptFlags, openpt};
use std::fs::{self, File};
use std::io::Read;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileTypeExt as _, symlink};
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

/// A member whose snapshot is larger than all buffers on its way.
struct Member {
    process: Running,
    address: String,
    dir: TempDir,
}

impl Member {
    fn start(flags: &[&str]) -> Member {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (process, address, _) = start_etcd(&dir, |command| {
            command.args(flags);
        });
        let put = format!(r#"{{"key":"AAAA","value":"{}"}}"#, "A".repeat(1 << 20));
        for _ in 0..40 {
            assert!(send(&address, "POST", "/v3/kv/put", &put).contains("revision"));
        }
        // A faulty command replaces only this link.
        symlink("/dev/stdout", dir.path().join("stdout")).expect("a link");
        Member {
            process,
            address,
            dir,
        }
    }

    fn command(&self, words: &str) -> Command {
        let mut command = Command::new(binary());
        command.env_clear().current_dir(self.dir.path());
        command.args(words.split(' '));
        command
    }

    fn save(&self, name: &str, output: impl Into<Stdio>) -> Running {
        let words = format!("ctl --endpoints {} snapshot save {name}", self.address);
        let mut command = self.command(&words);
        command.stdout(output).stderr(Stdio::piped());
        Running(command.spawn().expect("the binary"))
    }

    fn restores(&self, mut snapshot: impl Read) -> bool {
        let _ = fs::remove_dir_all(self.dir.path().join("restored"));
        let mut file = File::create(self.dir.path().join("copy.db")).expect("a file");
        std::io::copy(&mut snapshot, &mut file).expect("copied");
        let mut restore = self.command("util snapshot restore copy.db --data-dir restored");
        restore.output().expect("the binary").status.success()
    }
}

/// The exit code and the standard error.
fn end(mut save: Running) -> (i32, String) {
    let code = save.wait(PATIENCE).code().expect("no signal");
    let errors = std::io::read_to_string(save.0.stderr.take().expect("piped"));
    (code, errors.expect("text"))
}

#[test]
fn standard_output_and_named_pipes_get_the_snapshot_and_nothing_else() {
    let (member, silent) = (Member::start(&[]), (0, String::new()));
    let path = |name| member.dir.path().join(name);

    let (here, there) = UnixStream::pair().expect("sockets");
    let save = member.save("stdout", OwnedFd::from(there));
    assert!(member.restores(here));
    assert_eq!(end(save), silent);

    let redirected = File::create(path("redirected")).expect("a file");
    assert_eq!(end(member.save("stdout", redirected)), silent);
    assert!(member.restores(File::open(path("redirected")).expect("a file")));
    assert!(path("stdout").is_symlink());

    let fifo = path("fifo");
    let made = Command::new("mkfifo").arg(&fifo).status();
    assert!(made.expect("mkfifo").success());
    let reader = std::thread::spawn(move || fs::read(fifo).expect("a pipe"));
    assert_eq!(end(member.save("fifo", Stdio::null())), silent);
    let kind = fs::metadata(path("fifo")).expect("a pipe").file_type();
    assert!(kind.is_fifo());
    assert!(member.restores(&reader.join().expect("read")[..]));
}

#[test]
fn a_terminal_a_closed_pipe_and_a_lost_member_are_errors() {
    let mut member = Member::start(&[]);
    let terminal = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).expect("a terminal");
    let (code, errors) = end(member.save("stdout", terminal));
    assert!(code != 0 && errors.contains("is a terminal"), "{errors}");

    let mut save = member.save("stdout", Stdio::piped());
    drop(save.0.stdout.take());
    let (code, errors) = end(save);
    assert!(code != 0 && errors.contains("Broken pipe"), "{errors}");

    let mut save = member.save("stdout", Stdio::piped());
    let (mut first, mut rest) = ([0], save.0.stdout.take().expect("piped"));
    rest.read_exact(&mut first).expect("it has begun");
    member.process.0.kill().expect("it runs");
    member.process.wait(PATIENCE);
    assert!(!member.restores(first.chain(rest)));
    let (code, errors) = end(save);
    assert!(code != 0 && errors.contains("could not write"), "{errors}");
}

#[test]
fn pings_are_answered_while_the_pipe_stalls() {
    let member = Member::start(&[
        "--grpc-keepalive-interval=1s",
        "--grpc-keepalive-timeout=4s",
    ]);
    let mut save = member.save("stdout", Stdio::piped());
    let (mut first, mut rest) = ([0], save.0.stdout.take().expect("piped"));
    rest.read_exact(&mut first).expect("it has begun");
    // By then the member has closed a silent connection.
    std::thread::sleep(Duration::from_secs(8));
    assert!(member.restores(first.chain(rest)));
    assert_eq!(end(save), (0, String::new()));
}

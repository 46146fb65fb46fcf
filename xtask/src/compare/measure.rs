//! Runs the load generator, and describes the machine.

use std::fs;
use std::io::Read;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use super::server::{CLIENT_CORE, Contender, Kind, Server};
use super::steal::{Patience, Ticks};
use crate::Failure;
use crate::repo::Repo;

/// The load generator.
pub(super) struct Bench {
    command: Vec<String>,
    pub(super) quick: bool,
    keys: Option<u64>,
}

impl Bench {
    /// A load generator that is started with these words.
    pub(super) fn new(command: &[String], quick: bool, keys: Option<u64>) -> Bench {
        Bench {
            command: command.to_vec(),
            quick,
            keys,
        }
    }

    /// Its empty server.
    pub(super) fn floor(&self) -> Contender {
        Contender::new(Kind::Floor, self.command.clone())
    }

    /// The server in the same program.
    pub(super) fn tenet(&self) -> Contender {
        Contender::new(Kind::Tenet, self.command[..1].to_vec())
    }

    /// The number of keys, which is `usual` unless options say otherwise.
    pub(super) fn keys(&self, usual: u64) -> u64 {
        let quick = if self.quick { usual / 20 } else { usual };
        self.keys.unwrap_or(quick)
    }

    /// Runs a measurement, and returns its report. Failed operations are part of the report,
    /// because they are a result, too.
    pub(super) fn run(&self, server: &Server, words: &str) -> Result<Value, Failure> {
        self.run_on(std::slice::from_ref(server), words)
    }

    /// Runs a measurement on all members of a cluster, whose resources are counted together.
    pub(super) fn run_on(&self, members: &[Server], words: &str) -> Result<Value, Failure> {
        self.start_on(members, words)?.report()
    }

    /// Runs a measurement that can be repeated, and repeats it if the host disturbs it.
    pub(super) fn run_undisturbed(
        &self,
        members: &[Server],
        words: &str,
    ) -> Result<Value, Failure> {
        let patience = Patience::USUAL.once_if(self.quick);
        patience.measure(|| self.run_on(members, words))
    }

    /// Starts a load that runs beside others until its report is awaited, or it is dropped.
    pub(super) fn start(&self, server: &Server, words: &str) -> Result<Running, Failure> {
        self.start_on(std::slice::from_ref(server), words)
    }

    fn start_on(&self, members: &[Server], words: &str) -> Result<Running, Failure> {
        let endpoints: Vec<_> = members.iter().map(|m| m.load_endpoint.clone()).collect();
        let ids: Vec<_> = members.iter().map(|m| m.process_id().to_string()).collect();
        let mut command = self.on_core(&self.command);
        command
            .args(words.split_whitespace())
            .args(["--json", "--quiet", "--endpoints", &endpoints.join(",")])
            .args(["--server-pid", &ids.join(",")]);
        Running::new(command)
    }

    /// Runs another load generator on the core of this one, and returns its report.
    pub(super) fn run_other(&self, program: &str, words: &str) -> Result<Value, Failure> {
        let mut command = self.on_core(&[program.to_owned()]);
        command.args(words.split_whitespace());
        Running::new(command)?.report()
    }

    /// Runs the command line client of the same program, and returns its output.
    pub(super) fn client(&self, server: &Server, words: &str) -> Result<String, Failure> {
        let mut command = self.on_core(&self.command[..1]);
        command
            .args(["ctl", "--endpoints", &server.endpoint])
            .args(["--dial-timeout", "60s", "--command-timeout", "20m"])
            .args(words.split_whitespace());
        Running::new(command)?.output()
    }

    /// Gives the server time to finish its background work.
    pub(super) fn settle(&self) {
        if !self.quick {
            thread::sleep(Duration::from_secs(1));
        }
    }

    fn on_core(&self, words: &[String]) -> Command {
        let mut command = Command::new("taskset");
        command.args(["-c", CLIENT_CORE]).args(words);
        command
    }
}

/// A running program, which is killed when this is dropped.
pub(super) struct Running {
    child: Child,
    program: String,
    began: Ticks,
}

impl Running {
    fn new(mut command: Command) -> Result<Running, Failure> {
        let program = format!("{command:?}");
        command.stdin(Stdio::null());
        match command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
        {
            Ok(child) => Ok(Running {
                child,
                program,
                began: Ticks::now(),
            }),
            Err(source) => Err(Failure::Program { program, source }),
        }
    }

    /// Waits for the report that a load generator prints at its end.
    pub(super) fn report(mut self) -> Result<Value, Failure> {
        let (text, errors) = self.read();
        let mut report = serde_json::from_str(&text).map_err(|_| self.failure(errors))?;
        self.began.note_in(&mut report);
        Ok(report)
    }

    fn output(mut self) -> Result<String, Failure> {
        let (text, errors) = self.read();
        match self.child.wait() {
            Ok(status) if status.success() => Ok(text),
            _ => Err(self.failure(errors)),
        }
    }

    /// Reads both pipes one after the other, since neither output fills a pipe.
    fn read(&mut self) -> (String, String) {
        let (mut text, mut errors) = (String::new(), String::new());
        let (out, err) = (self.child.stdout.take(), self.child.stderr.take());
        let _ = out.map(|mut out| out.read_to_string(&mut text));
        let _ = err.map(|mut err| err.read_to_string(&mut errors));
        (text, errors)
    }

    fn failure(&mut self, output: String) -> Failure {
        match self.child.wait() {
            Ok(status) => Failure::Status {
                program: self.program.clone(),
                status,
                output,
            },
            Err(source) => Failure::Program {
                program: self.program.clone(),
                source,
            },
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The server's CPU time for an operation in one report over that in another.
pub(super) fn cpu_ratio(one: &Value, other: &Value) -> f64 {
    let cpu = |report: &Value| report["server_cpu_us_per_answer"].as_f64().unwrap_or(0.0);
    cpu(one) / cpu(other)
}

/// What a reader must know about the machine to judge the results.
pub(super) fn machine(repo: &Repo) -> Value {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let say = |program: &str, args: &[&str]| {
        repo.output(".", program, args)
            .map(|text| text.trim().to_owned())
            .unwrap_or_default()
    };
    json!({
        "cpu": processor(&read("/proc/cpuinfo")),
        "cores": std::thread::available_parallelism().map(usize::from).unwrap_or(0),
        "memory": field(&read("/proc/meminfo"), "MemTotal"),
        "kernel": say("uname", &["-sr"]),
        "day": say("date", &["-u", "+%F"]),
        "commit": say("git", &["rev-parse", "--short=12", "HEAD"]),
    })
}

/// The kind of processor. A hypervisor may give one name to several generations, so its numbers are added.
fn processor(cpuinfo: &str) -> Option<String> {
    let name = field(cpuinfo, "model name")?;
    let numbers = field(cpuinfo, "cpu family").zip(field(cpuinfo, "model"));
    Some(numbers.map_or(name.to_owned(), |(family, model)| {
        format!("{name} (family {family}, model {model})")
    }))
}

/// The first value with this name in a file of `/proc`.
fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines()
        .filter_map(|line| line.split_once(':'))
        .find_map(|(key, value)| (key.trim() == name).then_some(value.trim()))
}

/// A seed that no run has had. Runs with the same seed draw the same random keys.
pub(super) fn new_seed() -> u64 {
    static SEED: AtomicU64 = AtomicU64::new(1_000);
    SEED.fetch_add(1, Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generations_of_one_name_are_different_processors() {
        let of = |family| {
            processor(&format!(
                "model name\t: AMD EPYC\ncpu family\t: {family}\nmodel\t\t: 1\n"
            ))
        };
        assert_eq!(of(25).unwrap(), "AMD EPYC (family 25, model 1)");
        assert_ne!(of(25), of(26));
        assert_eq!(processor("model name\t: ARMv8\n").unwrap(), "ARMv8");
        assert_eq!(processor(""), None);
    }
}

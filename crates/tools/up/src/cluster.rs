//! Starts, stops and restarts the processes of the members, and reports every change as a sentence.
//!
//! A member counts as alive from the first response in which it takes part, until a command or its
//! end changes that. So a slow machine does not look like the loss of a member.

use std::io;
use std::path::PathBuf;
use std::process::Child;
use std::time::{Duration, Instant};

use rustix::io::retry_on_intr;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use tokio::sync::watch;

use crate::availability;
use crate::command::Command;
use crate::launch;
use crate::place::Ports;
use crate::relay::End;
use crate::status::Report;

/// How long members may take to stop before they are killed.
const STOP_PATIENCE: Duration = Duration::from_secs(10);
const STOP_LOOK: Duration = Duration::from_millis(10);

/// The state of a member's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Life {
    /// It runs, but has not responded yet, or is held back.
    Starts,
    Runs,
    Paused,
    /// It got a stop signal, and is restarted when it has exited.
    Stops,
    Ended,
}

#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) ports: Ports,
    pub(crate) life: Life,
    pub(crate) is_cut: bool,
    child: Option<Child>,
}

impl Member {
    fn new((at, ports): (usize, &Ports)) -> Member {
        Member {
            name: format!("m{}", at + 1),
            ports: *ports,
            life: Life::Ended,
            is_cut: false,
            child: None,
        }
    }

    fn is_away(&self) -> bool {
        matches!(self.life, Life::Ended | Life::Paused)
    }
}

/// The members of the cluster, and what has been reported about them.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) members: Vec<Member>,
    folder: PathBuf,
    flags: Vec<String>,
    ends: watch::Sender<Vec<End>>,
    reports: watch::Sender<Vec<Option<Report>>>,
    /// The last term whose leader was reported.
    told_term: u64,
    /// Members that were last reported as held back.
    told_held_back: Vec<usize>,
    /// Members that are up while others are still starting.
    arrived: Vec<String>,
    /// Whether the cluster has run before. Then a member without data has lost it, or was added
    /// again.
    is_founded: bool,
}

impl Cluster {
    /// Starts all members.
    pub(crate) fn start(
        folder: PathBuf,
        ports: &[Ports],
        flags: Vec<String>,
        ends: watch::Sender<Vec<End>>,
        reports: watch::Sender<Vec<Option<Report>>>,
    ) -> io::Result<Cluster> {
        let members: Vec<Member> = ports.iter().enumerate().map(Member::new).collect();
        let mut cluster = Cluster {
            is_founded: members
                .iter()
                .any(|member| folder.join(&member.name).exists()),
            members,
            folder,
            flags,
            ends,
            reports,
            told_term: 0,
            told_held_back: Vec::new(),
            arrived: Vec::new(),
        };
        for at in 0..ports.len() {
            cluster.launch(at)?;
        }
        Ok(cluster)
    }

    fn launch(&mut self, at: usize) -> io::Result<()> {
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let founders = self.members.iter();
        let founders = founders.map(|member| format!("{}={}", member.name, url(member.ports.peer)));
        let founders = founders.collect::<Vec<_>>().join(",");
        let state = if self.is_founded { "existing" } else { "new" };
        let Member { name, ports, .. } = &self.members[at];
        let data = self.folder.join(name).display().to_string();
        let own = [
            ("--name", name.clone()),
            ("--data-dir", data),
            ("--listen-client-urls", url(ports.client)),
            ("--advertise-client-urls", url(ports.client)),
            ("--listen-peer-urls", url(ports.behind)),
            ("--initial-advertise-peer-urls", url(ports.peer)),
            ("--initial-cluster", founders),
            ("--initial-cluster-state", state.to_owned()),
        ];
        let own = own
            .into_iter()
            .flat_map(|(flag, value)| [flag.to_owned(), value]);
        let args: Vec<String> = own.chain(self.flags.iter().cloned()).collect();
        let child = launch::start(&args, &self.log_of(at))?;
        self.members[at].child = Some(child);
        self.forget(at, Life::Starts);
        Ok(())
    }

    fn log_of(&self, at: usize) -> PathBuf {
        self.folder.join(format!("{}.log", self.members[at].name))
    }

    /// Forgets the last report of a member, because its process has changed or ended.
    fn forget(&mut self, at: usize, life: Life) {
        self.members[at].life = life;
        self.reports.send_modify(|reports| reports[at] = None);
        self.tell_relays();
    }

    fn tell_relays(&self) {
        let end = |member: &Member| End {
            pid: member.child.as_ref().map(Child::id),
            is_cut: member.is_cut,
        };
        self.ends
            .send_replace(self.members.iter().map(end).collect());
    }

    fn signal(&self, at: usize, signal: Signal) -> io::Result<()> {
        match &self.members[at].child {
            // The id of a child that has ended is not reused before it is waited for.
            Some(child) => Ok(kill_process(Pid::from_child(child), signal)?),
            None => Ok(()),
        }
    }

    /// Runs a command, and reports its effect.
    pub(crate) fn act(&mut self, command: Command) -> io::Result<Vec<String>> {
        let (at, told) = match command {
            Command::Kill(at) => (at, self.kill(at)?),
            Command::Pause(at) => (at, self.pause(at)?),
            Command::Cut(at) => (at, self.cut(at)),
            Command::Restart(at) => (at, self.restart(at)?),
            Command::Quit => return Ok(Vec::new()),
        };
        let name = &self.members[at].name;
        Ok(vec![match self.members[at].life {
            // The new state of the cluster is reported once the member has responded.
            Life::Starts => format!("{name} {told}."),
            _ => format!("{name} {told}. {}", self.availability()),
        }])
    }

    fn cut(&mut self, at: usize) -> &'static str {
        self.members[at].is_cut = true;
        self.tell_relays();
        "is cut off from the others; clients still reach it"
    }

    fn kill(&mut self, at: usize) -> io::Result<&'static str> {
        let Some(mut child) = self.members[at].child.take() else {
            return Ok("is down already");
        };
        child.kill()?;
        child.wait()?;
        self.forget(at, Life::Ended);
        Ok("was killed")
    }

    fn pause(&mut self, at: usize) -> io::Result<&'static str> {
        let Some(pid) = self.members[at].child.as_ref().map(Pid::from_child) else {
            return Ok("is down, and cannot be paused");
        };
        self.signal(at, Signal::STOP)?;
        // One thread takes the signal, and the others go on serving until it has stopped them.
        let until = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        retry_on_intr(|| waitid(WaitId::Pid(pid), until))?;
        self.members[at].life = Life::Paused;
        Ok("was paused")
    }

    fn restart(&mut self, at: usize) -> io::Result<&'static str> {
        let was_cut = std::mem::take(&mut self.members[at].is_cut);
        self.tell_relays();
        match self.members[at].life {
            Life::Ended => {
                self.launch(at)?;
                Ok("starts")
            }
            Life::Paused => {
                self.signal(at, Signal::CONT)?;
                self.members[at].life = Life::Runs;
                Ok("was resumed")
            }
            Life::Starts | Life::Runs if was_cut => Ok("reaches the others again"),
            Life::Starts | Life::Runs | Life::Stops => {
                self.signal(at, Signal::TERM)?;
                self.members[at].life = Life::Stops;
                Ok("is restarting")
            }
        }
    }

    /// Reports what has changed since the last call.
    pub(crate) fn look(&mut self) -> io::Result<Vec<String>> {
        let mut told = Vec::new();
        for at in 0..self.members.len() {
            let Some(child) = &mut self.members[at].child else {
                continue;
            };
            let Some(status) = child.try_wait()? else {
                continue;
            };
            self.members[at].child = None;
            let restarts = self.members[at].life == Life::Stops;
            self.forget(at, Life::Ended);
            if restarts {
                self.launch(at)?;
                continue;
            }
            let name = &self.members[at].name;
            told.push(format!(
                "{name} ended unexpectedly ({status}). {}",
                self.availability()
            ));
            let last = launch::last_words(&self.log_of(at));
            told.extend(last.into_iter().map(|line| format!("  {name}: {line}")));
            told.push(format!("  full log: {}", self.log_of(at).display()));
        }
        let reports = self.reports.borrow().clone();
        told.extend(self.arrivals(&reports));
        told.extend(self.new_leader(&reports));
        told.extend(self.newly_held_back(&reports));
        Ok(told)
    }

    /// Reports the members that have begun to take part, once no other is about to.
    fn arrivals(&mut self, reports: &[Option<Report>]) -> Option<String> {
        for (member, report) in self.members.iter_mut().zip(reports) {
            match (member.life, report.map(|report| report.is_held_back)) {
                (Life::Starts, Some(false)) => {
                    member.life = Life::Runs;
                    self.arrived.push(member.name.clone());
                }
                // It was paused and resumed while it started.
                (Life::Runs, Some(true)) => member.life = Life::Starts,
                _ => {}
            }
        }
        // A member that is held back waits for all others.
        let none_away = !self.members.iter().any(Member::is_away);
        let mut all = self.members.iter().zip(reports);
        let more_come = all
            .any(|(member, report)| member.life == Life::Starts && (none_away || report.is_none()));
        if more_come || self.arrived.is_empty() {
            return None;
        }
        self.is_founded = true;
        let mut names = std::mem::take(&mut self.arrived);
        names.sort_unstable();
        Some(format!("{} up. {}", names.join(", "), self.availability()))
    }

    /// Reports members that may not take part until others are back. While all members are
    /// starting, that only takes a moment.
    fn newly_held_back(&mut self, reports: &[Option<Report>]) -> Vec<String> {
        let away = self.members.iter().filter(|member| member.is_away());
        let away: Vec<&str> = away.map(|member| &*member.name).collect();
        let is_held_back = |at: &usize| reports[*at].is_some_and(|report| report.is_held_back);
        let held_back: Vec<usize> = (0..reports.len()).filter(is_held_back).collect();
        if away.is_empty() {
            return Vec::new();
        }
        let known = std::mem::replace(&mut self.told_held_back, held_back);
        let new = self.told_held_back.iter().filter(|at| !known.contains(at));
        new.map(|&at| {
            format!(
                "{} has no data, and the running members cannot rule out that it has lost some: it \
                 joins once {} is back",
                self.members[at].name,
                away.join(" or ")
            )
        })
        .collect()
    }

    fn new_leader(&mut self, reports: &[Option<Report>]) -> Option<String> {
        let leading =
            |(at, report): (usize, &Option<Report>)| Some((at, report.filter(Report::leads)?));
        let leaders = reports.iter().enumerate().filter_map(leading);
        let (at, report) = leaders.max_by_key(|(_, report)| report.term)?;
        let is_new = report.term > self.told_term;
        self.told_term = self.told_term.max(report.term);
        is_new.then(|| format!("{} leads, in term {}.", self.members[at].name, report.term))
    }

    fn availability(&self) -> String {
        let serving = self
            .members
            .iter()
            .filter(|member| member.life == Life::Runs);
        let serving: Vec<&Member> = serving.collect();
        let together = serving.iter().filter(|member| !member.is_cut).count();
        // Members that are cut off cannot reach each other either.
        let alive = together.max(usize::from(!serving.is_empty()));
        availability::sentence(alive, self.members.len())
    }

    /// Stops all members, and waits for their end.
    pub(crate) async fn stop(mut self) -> io::Result<()> {
        for at in 0..self.members.len() {
            self.signal(at, Signal::TERM)?;
            self.signal(at, Signal::CONT)?;
        }
        let deadline = Instant::now() + STOP_PATIENCE;
        for child in self
            .members
            .iter_mut()
            .filter_map(|member| member.child.as_mut())
        {
            while child.try_wait()?.is_none() {
                if Instant::now() > deadline {
                    child.kill()?;
                }
                tokio::time::sleep(STOP_LOOK).await;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three members that are starting, without processes.
    fn starting() -> Cluster {
        let (ends, reports) = Default::default();
        let mut cluster =
            Cluster::start(PathBuf::new(), &[], Vec::new(), ends, reports).expect("no process");
        let ports = Ports {
            client: 0,
            peer: 0,
            behind: 0,
        };
        let member = |at| Member {
            life: Life::Starts,
            ..Member::new((at, &ports))
        };
        cluster.members = (0..3).map(member).collect();
        cluster
    }

    /// What is reported when members respond that they are held back or not.
    fn look(cluster: &mut Cluster, held_back: [Option<bool>; 3]) -> String {
        let report = |is_held_back| Report {
            id: 1,
            leader: 0,
            term: 1,
            applied: 0,
            is_held_back,
        };
        cluster
            .reports
            .send_replace(held_back.map(|held_back| held_back.map(report)).into());
        cluster.look().expect("no process").join("\n")
    }

    #[test]
    fn a_member_that_is_held_back_for_a_moment_is_awaited() {
        let mut cluster = starting();
        assert_eq!(look(&mut cluster, [false, false, true].map(Some)), "");
        let told = look(&mut cluster, [Some(false); 3]);
        assert!(told.starts_with("m1, m2, m3 up. 3 of 3 alive"), "{told}");
    }

    #[test]
    fn a_member_that_was_held_back_for_another_is_reported_when_it_joins() {
        let mut cluster = starting();
        cluster.members[1].life = Life::Paused;
        let told = look(&mut cluster, [Some(false), None, Some(true)]);
        assert!(told.starts_with("m1 up. 1 of 3 alive"), "{told}");
        assert!(told.ends_with("it joins once m2 is back"), "{told}");
        cluster.act(Command::Restart(1)).expect("no process");
        let told = look(&mut cluster, [Some(false); 3]);
        assert!(told.starts_with("m3 up. 3 of 3 alive"), "{told}");
    }
}

//! Loses three of five members for good, and recovers the cluster from the other two.
//!
//! The history is not checked, since writes may be lost. Checked instead: nothing that a survivor has
//! applied is lost, the revision is raised once, and both survivors vote in the end with equal states.

use super::{Cluster, Harm, NodeState, Run, Script, Settings};
use crate::history::{everything, range_of};
use crate::member::Client;
use tenet_base::Rng as _;
use tenet_base::memory_drafts::MemoryDrafts;
use tenet_member::repair::recovery::{REVISION_RAISED_BY, Recovery};
use tenet_member::{Options, boot};
use tenet_proto::etcdserverpb::RangeResponse;

const SURVIVORS: usize = 2;

/// Runs the recovery of a seed. The power fails before the step `crash_at` of it, counted from 1.
#[must_use]
pub fn lose_quorum(seed: u64, crash_at: Option<u64>) -> Run {
    let script = Script {
        harm: Harm::Wipe,
        hits_leader: false,
        restarts: false,
        crash_at,
    };
    let mut settings = Settings::scripted(seed, script);
    (settings.members, settings.requests) = (5, 200);
    let mut cluster = Cluster::new(settings);
    // The loss takes the place of the script's damage.
    cluster.is_script_played = true;
    cluster.lose_majority();
    let before: Vec<_> = (0..SURVIVORS).map(|at| cluster.keys(at)).collect();
    if let Some(best) = cluster.order_recovery() {
        while cluster.nodes[best].member.is_none() && cluster.violations.is_empty() {
            cluster.start(best);
        }
        cluster.compare(best, &before);
        cluster.converge();
    }
    Run {
        violations: cluster.violations,
        healed: cluster.healed,
        ..Run::default()
    }
}

impl Cluster {
    fn lose_majority(&mut self) {
        let (steps, behind) = (
            self.settings.steps,
            self.rng.below(SURVIVORS as u64) as usize,
        );
        for until in [steps - 500, steps] {
            while self.now < until {
                self.step();
            }
            self.cut(steps, |from, to| from == behind || to == behind);
        }
        (SURVIVORS..self.nodes.len()).for_each(|at| self.stop(at, true));
        self.nodes.truncate(SURVIVORS);
        self.network.mend();
        self.network.behave();
        drop(self.network.take_all());
        self.rounds("a leader without a quorum stays", |cluster| {
            !(0..SURVIVORS).any(|at| cluster.leads(at))
        });
    }

    /// Does what `tenet recover` does. Returns the position of the best survivor.
    fn order_recovery(&mut self) -> Option<usize> {
        let running = self
            .nodes
            .iter_mut()
            .filter_map(|node| node.member.as_mut());
        let standings: Vec<_> = running.map(|member| member.standing()).collect();
        let chosen = Recovery::choose(&standings);
        let recovery = chosen
            .map_err(|why| self.violations.push(why.to_string()))
            .ok()?;
        self.fenced = recovery.given_up().map(|member| member.id).collect();
        let best = (0..SURVIVORS).find(|at| self.nodes[*at].id == recovery.keeps.member)?;
        self.stop(best, false);
        for node in &mut self.nodes {
            node.state = NodeState::Damaged;
        }
        while self.run_ops(best, recovery.write()).is_none() {}
        Some(best)
    }

    /// Carries out the order on the disk of a member, if there is one. `None` if the process ends.
    pub(super) fn recover(&mut self, at: usize, options: &Options) -> Option<()> {
        let Ok(Some(recovery)) = Recovery::read(&self.nodes[at].disk) else {
            return Some(());
        };
        let booted = boot::<Client>(&self.nodes[at].disk, options);
        self.run_ops(at, booted.expect("a survivor can start").prepare)?;
        let (disk, drafts) = (&mut self.nodes[at].disk, MemoryDrafts::default());
        let recovered = recovery.carry_out(disk, options, drafts.scratch(1 << 24));
        disk.run_now(&drafts.take_ops());
        match recovered.expect("its data is sound") {
            Some((_state, flush)) => self.flush(at, flush, Recovery::withdraw())?,
            None => self.run_ops(at, Recovery::withdraw())?,
        }
        // This closes the files.
        self.nodes[at].disk.end_process(&mut self.rng);
        Some(())
    }

    fn keys(&mut self, at: usize) -> (i64, RangeResponse) {
        let member = self.nodes[at].member.as_mut().expect("it runs");
        let keys = member.range(&range_of(&everything()));
        let revision = member.state().views().load().revision().get();
        (revision, keys.expect("it has no damage"))
    }

    /// Compares the recovered keys with those that the survivors had at their revisions.
    fn compare(&mut self, best: usize, before: &[(i64, RangeResponse)]) {
        if !self.violations.is_empty() {
            return;
        }
        let (raised, now) = self.keys(best);
        let kept = raised - REVISION_RAISED_BY as i64;
        for (revision, then) in before {
            let mut old = now.kvs.iter().filter(|kv| kv.mod_revision <= *revision);
            let is_kept =
                old.all(|kv| then.kvs.contains(kv)) && (kept > *revision || now.kvs == then.kvs);
            if !is_kept || !(*revision..REVISION_RAISED_BY as i64).contains(&kept) {
                let words =
                    format!("the keys at revision {raised} do not follow from those at {revision}");
                self.violations.push(words);
            }
        }
    }
}

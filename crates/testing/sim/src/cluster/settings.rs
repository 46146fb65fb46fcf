//! The settings of a simulated cluster, derived from its seed.

use super::TICK_MS;
use super::archive::Archiving;
use super::healing::Script;
use super::network::MessageFaults;
use std::sync::Arc;
use tenet_base::Rng;
use tenet_base::world::SplitMix64;
use tenet_member::{Budget, Founder, LagLimits, Limits, Options, Retention, WatchOptions};
use tenet_state::Version;

/// Number of steps with faults.
const STEPS: u64 = 60_000;
/// Limits that a few entries exceed.
const SMALL_LAG: LagLimits = LagLimits {
    writes_bytes: 200,
    log_bytes: 400,
    free_bytes: 50,
};
const SMALL_BYTES_PER_SECOND: u64 = 20_000;

/// A fault of a member or the network, or another rare event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// A message is lost.
    Lost,
    /// A message is duplicated.
    Repeated,
    /// A message is delayed.
    Delayed,
    /// A message is lost because its link is cut.
    Cut,
    /// The cluster is partitioned into two sides.
    Split,
    /// The messages that one member sends are lost.
    Mute,
    /// The link between two members is cut.
    Bridge,
    /// The process of a member is killed; written data is kept.
    Killed,
    /// A disk operation fails, after which the member exits. Some clusters use this instead of
    /// [`Fault::Killed`].
    DiskFails,
    /// A member loses power and its unsynced writes.
    PowerLoss,
    /// A member loses its disk and restarts with an empty one.
    Wiped,
    /// A bit flips in a file of a member.
    Rot,
    /// A member restarts with an earlier copy of its disk.
    RolledBack,
    /// A follower is told that the process of a member is gone, which is not true.
    Rumour,
    /// A disk hangs for a while.
    DiskHangs,
    /// A member is paused for a while.
    Paused,
    /// Leadership is transferred.
    Transfer,
}

impl Fault {
    /// The scheduled faults with their usual weights. The others happen to single messages.
    pub(super) const EVENTS: [(Fault, u64); 12] = [
        (Fault::Split, 4),
        (Fault::Mute, 2),
        (Fault::Bridge, 2),
        (Fault::Killed, 5),
        (Fault::PowerLoss, 5),
        (Fault::Wiped, 2),
        (Fault::DiskHangs, 3),
        (Fault::Paused, 3),
        (Fault::Transfer, 3),
        (Fault::Rot, 8),
        (Fault::RolledBack, 4),
        (Fault::Rumour, 1),
    ];
}

/// The settings of one run.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The seed of all random choices.
    pub seed: u64,
    /// Number of members.
    pub members: usize,
    /// Number of steps with faults.
    pub steps: u64,
    pub(super) message_faults: MessageFaults,
    /// Entries applied between two flushes, and entries kept for slow followers.
    flush: (u64, u64),
    /// Members are killed by disk failures.
    pub(super) disks_fail: bool,
    /// Further faults hit members at delicate moments.
    pub(super) aims_faults: bool,
    /// A known bug: members that start without data vote at once, without asking the others.
    pub trusts_newcomers: bool,
    /// Members repair themselves. Otherwise an operator replaces those that lose their disks.
    pub repairs: bool,
    /// Members write archives.
    pub archiving: Option<Archiving>,
    /// The only fault, instead of random ones.
    pub(super) script: Option<Script>,
    /// A planted corruption: the hashes of the member at this position are wrong.
    pub corrupt: Option<usize>,
    /// The leader decides the cluster version; the members may be of two versions.
    pub(super) decides_version: bool,
    /// The leader compacts what is a second old.
    compacts: bool,
    /// Back-pressure and the budget of background work act at the few bytes of a simulation, and
    /// leaders hold commits back.
    pub(super) is_throttled: bool,
    /// Requests per thousand steps.
    pub(super) requests: u64,
    /// Faults per ten thousand steps.
    pub(super) faults: u64,
    /// Weights of the scheduled faults.
    pub(super) weights: [u64; Fault::EVENTS.len()],
}

impl Settings {
    /// Derives the settings from a seed.
    #[must_use]
    pub fn from_seed(seed: u64) -> Self {
        let mut rng = SplitMix64::new(seed ^ 0xc105_7e25);
        let mut pick = |choices: &[u64]| choices[rng.below(choices.len() as u64) as usize];
        let members = pick(&[1, 2, 3, 3, 3, 3, 4, 5]) as usize;
        let message_faults = MessageFaults {
            lost: pick(&[0, 1, 5, 20]),
            repeated: pick(&[0, 5, 20]),
            delayed: pick(&[0, 5, 30]),
        };
        let requests = pick(&[10, 50, 200]);
        let flush = (pick(&[5, 50, 500]), pick(&[1, 20, 1 << 40]));
        let faults = pick(&[2, 5, 10]);
        // Each seed omits some faults and prefers others, so that runs differ in kind (swarm
        // testing, Groce et al. 2012).
        let weights = Fault::EVENTS.map(|(_, usual)| usual * pick(&[0, 1, 1, 4]));
        // Drawn from a separate generator, so that existing seeds keep their other settings.
        let disks_fail = SplitMix64::new(seed ^ 0xd15c).below(3) == 0;
        let decides_version = SplitMix64::new(seed ^ 0x2e57).below(2) == 1;
        Settings {
            seed,
            members,
            steps: STEPS,
            message_faults,
            flush,
            disks_fail,
            aims_faults: SplitMix64::new(seed ^ 0xa13d).below(3) == 0,
            trusts_newcomers: false,
            repairs: SplitMix64::new(seed ^ 0x4ea1).below(5) > 0,
            archiving: Archiving::from_seed(seed),
            script: None,
            corrupt: None,
            decides_version,
            compacts: SplitMix64::new(seed ^ 0xc09a).below(2) == 1,
            is_throttled: SplitMix64::new(seed ^ 0x51de).below(3) == 0,
            requests,
            faults,
            weights,
        }
    }

    /// The settings of three members under load, with no other fault than that of a script.
    #[must_use]
    pub fn scripted(seed: u64, script: Script) -> Self {
        Settings {
            members: 3,
            steps: 9_000,
            flush: (20, 20),
            disks_fail: false,
            aims_faults: false,
            repairs: true,
            archiving: None,
            script: Some(script),
            compacts: false,
            is_throttled: false,
            requests: 20,
            weights: [0; Fault::EVENTS.len()],
            ..Settings::from_seed(seed)
        }
    }

    /// Leaves out the faults that take entries from a member's log.
    #[must_use]
    pub fn with_sound_disks(mut self) -> Self {
        for ((fault, _), weight) in Fault::EVENTS.iter().zip(&mut self.weights) {
            if matches!(fault, Fault::Wiped | Fault::Rot | Fault::RolledBack) {
                *weight = 0;
            }
        }
        self
    }

    /// The etcd version of the member that founds the cluster at position `at`.
    pub(super) fn version_of(&self, at: usize) -> Version {
        // A sole member proposes its own version when it starts.
        let is_old =
            self.members > 1 && SplitMix64::new(self.seed ^ at as u64 ^ 0x36).below(6) == 0;
        Version::new(3, if is_old { 6 } else { 7 }, 0)
    }

    /// The options of the member at position `at`.
    pub(super) fn options(&self, at: usize, now_ms: u64) -> Options {
        let founder = |n: usize| Founder {
            name: format!("m{n}"),
            peer_urls: vec![format!("http://m{n}:2380")],
        };
        let (lag, budget) = match self.is_throttled {
            true => (SMALL_LAG, Budget::new(SMALL_BYTES_PER_SECOND)),
            false => Default::default(),
        };
        Options {
            lag,
            budget: Arc::new(budget),
            name: format!("m{at}"),
            client_urls: vec![format!("http://m{at}:2379")],
            initial_cluster: (0..self.members).map(founder).collect(),
            initial_cluster_token: "simulated".to_owned(),
            joins: None,
            force_new_cluster: false,
            repairs: self.repairs,
            scrub_pause_ms: 1_000,
            election_ticks: 10,
            tick_ms: TICK_MS,
            initial_tick_advance: true,
            pre_vote: true,
            snapshot_count: self.flush.0,
            auto_compaction: self.compacts.then_some(Retention::PeriodMs(1_000)),
            snapshot_catchup_entries: self.flush.1,
            keep_segments: 1,
            lease_checkpoints: true,
            token_ttl_ms: 300_000,
            wal: tenet_wal::Options {
                segment_bytes: 16 * 1024,
            },
            limits: Limits::default(),
            watch: WatchOptions::default(),
            learners_max: 1,
            cluster_version: "3.7.0".to_owned(),
            unix_ms: now_ms,
            seed: self.seed.wrapping_add(now_ms << 8).wrapping_add(at as u64),
        }
    }
}

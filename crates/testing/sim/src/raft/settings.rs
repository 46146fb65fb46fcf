//! The settings of a simulation, derived from its seed.

use tenet_base::world::SplitMix64;
use tenet_base::{MemberId, Rng};
use tenet_raft::Config;

/// Number of events with faults.
const STEPS: u64 = 6_000;

/// A rare event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rare {
    Nothing,
    Campaign,
    ConfChange,
    Transfer,
    ForgetLeader,
    Crash,
    Reboot,
    Calm,
    Restart,
    Partition,
    Mend,
    Checkpoint,
    Hang,
    Recover,
    Slow,
    Unreachable,
}

/// The rare events with their usual weights. Each seed omits some and prefers others, so that runs
/// differ in kind (swarm testing, Groce et al. 2012).
const RARE: [(Rare, u64); 15] = [
    (Rare::Campaign, 8),
    (Rare::ConfChange, 8),
    (Rare::Transfer, 4),
    (Rare::ForgetLeader, 2),
    (Rare::Crash, 4),
    (Rare::Reboot, 6),
    (Rare::Calm, 2),
    (Rare::Restart, 20),
    (Rare::Partition, 3),
    (Rare::Mend, 3),
    (Rare::Checkpoint, 10),
    (Rare::Hang, 2),
    (Rare::Recover, 8),
    (Rare::Slow, 3),
    (Rare::Unreachable, 2),
];
/// Weight of no rare event.
const NOTHING_WEIGHT: u64 = 20;

/// A deliberate mistake of the driver, to show that the checkers detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sabotage {
    /// Appends are reported as durable before they are synced.
    DoneBeforeDurable,
    /// Acknowledgements and votes are sent before the sync.
    ResponsesAtOnce,
    /// Hard states are not stored.
    HardStateForgotten,
    /// A member loses its disk and restarts with the same id.
    DiskLost,
}

impl Sabotage {
    /// All of them.
    pub const ALL: [Sabotage; 4] = [
        Sabotage::DoneBeforeDurable,
        Sabotage::ResponsesAtOnce,
        Sabotage::HardStateForgotten,
        Sabotage::DiskLost,
    ];
}

/// The settings of one run.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The seed of all random choices.
    pub seed: u64,
    /// Number of initial voters.
    pub voters: u64,
    /// The settings of every core.
    pub config: Config,
    /// Messages that are lost.
    pub loss_percent: u64,
    /// Messages that are duplicated.
    pub repeat_percent: u64,
    /// Messages that are delayed.
    pub delay_percent: u64,
    /// All members tick at the same time. Else each ticks by itself.
    pub lock_step: bool,
    /// Events that are ticks. The fewer, the faster is the network relative to them.
    pub tick_percent: u64,
    /// Probability that a disk completes a write when it is asked.
    pub disk_percent: u64,
    /// Events that are reads.
    pub read_percent: u64,
    /// Weights of the rare events.
    weights: [u64; RARE.len()],
    /// Most entries of a proposal.
    pub batch_max: u64,
    /// A deliberate mistake of the driver.
    pub sabotage: Option<Sabotage>,
}

impl Settings {
    /// Derives the settings from a seed.
    #[must_use]
    pub fn from_seed(seed: u64) -> Self {
        let mut rng = SplitMix64::new(seed ^ 0x5e77_1465);
        let mut pick = |choices: &[u64]| choices[rng.below(choices.len() as u64) as usize];
        // Fewer than all members, so that others can join.
        let voters = pick(&[1, 2, 3, 3, 4, 5, 5]);
        let lock_step = pick(&[0, 0, 1]) == 1;
        let config = Config {
            election_ticks: 5,
            max_message_bytes: pick(&[0, 60, 1_000, u64::MAX]),
            max_committed_bytes_per_output: pick(&[1, 100, u64::MAX]),
            max_inflight_messages: pick(&[1, 3, 256]) as usize,
            max_uncommitted_bytes: pick(&[200, u64::MAX, u64::MAX]),
            pre_vote: pick(&[0, 1]) == 1,
            check_quorum: lock_step || pick(&[0, 1]) == 1,
            step_down_on_removal: pick(&[0, 1]) == 1,
            seed,
            ..Config::new(MemberId(1))
        };
        Settings {
            seed,
            voters,
            config,
            loss_percent: pick(&[0, 2, 10]),
            repeat_percent: pick(&[0, 2, 10]),
            delay_percent: pick(&[0, 5, 20]),
            lock_step,
            tick_percent: pick(&[0, 3, 10, 25]),
            disk_percent: pick(&[100, 100, 20]),
            read_percent: pick(&[2, 2, 10]),
            weights: RARE.map(|(rare, weight)| {
                let ends = matches!(rare, Rare::Restart | Rare::Calm | Rare::Recover);
                weight * pick(&[0, 1, 1, 3]).max(u64::from(ends))
            }),
            batch_max: pick(&[1, 3, 30, 100]),
            sabotage: None,
        }
    }

    pub(super) fn steps(&self) -> u64 {
        STEPS
    }

    /// Draws a rare event.
    pub(super) fn rare(&self, rng: &mut impl Rng) -> Rare {
        let mut at = rng.below(self.weights.iter().sum::<u64>() + NOTHING_WEIGHT);
        for ((rare, _), weight) in RARE.iter().zip(self.weights) {
            if at < weight {
                return *rare;
            }
            at -= weight;
        }
        Rare::Nothing
    }
}

//! Inputs of the lab and their validation.
//!
//! A valid input can be run: its members exist, its texts and lists have bounded sizes, and its
//! actions are in order. Whether an action is possible at its time is decided during the run.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use tenet_base::sizes::{
    LAB_ACTIONS_MAX, LAB_END_MS_MAX, LAB_INPUT_BYTES_MAX, LAB_TEXT_BYTES_MAX, LAB_WORLD_STEPS_MAX,
};
use thiserror::Error;

/// The maximum number of members, including those added during a run.
pub const MEMBERS_MAX: u64 = tenet_sim::raft::MEMBERS_MAX;

/// An input of the lab.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Input {
    /// A cluster and the actions of a user.
    Session(Session),
    /// A run of the random simulator.
    Replay {
        /// The run and the steps to show.
        world: Replay,
    },
}

/// A cluster and the actions of a user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Session {
    /// The number of voters at the start.
    pub members: u64,
    /// The seed of all random decisions.
    pub seed: u32,
    /// The state of the cluster at time 0.
    pub start: Start,
    /// The length of the run.
    pub end_ms: u64,
    /// The actions, ordered by time.
    #[serde(default)]
    pub actions: Vec<Timed>,
}

/// The state of a cluster at time 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Start {
    /// Member 1 leads, and all members have applied a few entries.
    Healthy,
    /// The members have just started, without a leader.
    Fresh,
}

/// A run of `tenet_sim::raft`, by its seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replay {
    /// The seed; as a string if it is too large for a JavaScript number.
    #[serde(deserialize_with = "number_or_text")]
    pub seed: u64,
    /// The first step that is shown.
    #[serde(default)]
    pub from: u64,
    /// The number of steps that are shown.
    #[serde(default = "default_steps")]
    pub steps: u64,
}

/// An action and its time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timed {
    /// The time in virtual milliseconds.
    pub at_ms: u64,
    /// The action.
    #[serde(flatten)]
    pub action: Action,
}

/// An action of the user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "lowercase")]
pub enum Action {
    /// A client writes through a member.
    Write {
        /// The member that gets the request.
        node: u64,
        /// The key.
        key: String,
        /// The value.
        value: String,
    },
    /// A client reads from a member.
    Read {
        /// The member that gets the request.
        node: u64,
        /// The key.
        key: String,
        /// Whether the read must see all acknowledged writes.
        linearizable: bool,
    },
    /// Makes the election timer of a member expire now.
    Campaign {
        /// The member.
        node: u64,
    },
    /// Stops a member at once. Writes that are not synced are lost.
    Crash {
        /// The member.
        node: u64,
    },
    /// Stops a member like the server: it transfers leadership and finishes its writes first.
    Stop {
        /// The member.
        node: u64,
    },
    /// Starts a member from its disk.
    Restart {
        /// The member.
        node: u64,
    },
    /// Pauses the process of a member.
    Pause {
        /// The member.
        node: u64,
    },
    /// Resumes a paused member.
    Resume {
        /// The member.
        node: u64,
    },
    /// Changes a link in one direction.
    Link {
        /// The sender.
        from: u64,
        /// The receiver.
        to: u64,
        /// The new state.
        state: LinkState,
    },
    /// Cuts the links between the groups. All other links are up.
    Partition {
        /// Members in the same group stay connected.
        groups: Vec<Vec<u64>>,
    },
    /// Restores all links.
    Heal,
    /// Changes a disk.
    Disk {
        /// The member.
        node: u64,
        /// The new state.
        state: DiskState,
    },
    /// Transfers leadership.
    Transfer {
        /// The new leader.
        to: u64,
    },
    /// Adds a member.
    Add {
        /// The member.
        node: u64,
        /// Whether it joins as a learner.
        learner: bool,
    },
    /// Promotes a learner to a voter.
    Promote {
        /// The member.
        node: u64,
    },
    /// Removes a member permanently.
    Remove {
        /// The member.
        node: u64,
    },
    /// Flushes the state of a member and drops the log before it.
    Compact {
        /// The member.
        node: u64,
    },
}

/// The state of a link in one direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LinkState {
    /// It works normally.
    #[default]
    Up,
    /// It loses all messages.
    Cut,
    /// Its latency is ten times as high.
    Slow,
    /// It loses two of five messages.
    Lossy,
}

/// The state of a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DiskState {
    /// It works normally.
    #[default]
    Ok,
    /// A sync takes fifty times as long.
    Slow,
    /// No sync completes.
    Hung,
}

/// Why an input is rejected.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Refusal {
    /// The input has too many bytes.
    #[error("the input has {0} bytes, and at most {LAB_INPUT_BYTES_MAX} are taken")]
    TooLong(usize),
    /// The input is not valid JSON, or has unexpected fields.
    #[error("the input cannot be read: {0}")]
    Unreadable(String),
    /// The number of members is 0 or above the maximum.
    #[error("a cluster of {0} members: there can be 1 to {MEMBERS_MAX}")]
    Members(u64),
    /// Too many actions.
    #[error("{0} actions: at most {LAB_ACTIONS_MAX} are taken; begin anew from a later moment")]
    Actions(usize),
    /// The run is too long.
    #[error("a run of {0} ms: at most {LAB_END_MS_MAX} are run")]
    TooFar(u64),
    /// Too many steps of the simulator.
    #[error("{0} steps: at most {LAB_WORLD_STEPS_MAX} are shown at once; use \"from\"")]
    Steps(u64),
    /// An action is not valid.
    #[error("action {number}: {why}")]
    Action {
        /// Its number, from 1.
        number: usize,
        /// What is wrong with it.
        why: String,
    },
}

impl Input {
    /// Parses and validates an input.
    ///
    /// # Errors
    /// If it is not valid.
    pub fn parse(json: &[u8]) -> Result<Input, Refusal> {
        if json.len() > LAB_INPUT_BYTES_MAX {
            return Err(Refusal::TooLong(json.len()));
        }
        let unreadable = |error: serde_json::Error| Refusal::Unreadable(error.to_string());
        let mut value: Value = serde_json::from_slice(json).map_err(unreadable)?;
        if let Some(world) = value.get_mut("world") {
            let world: Replay = serde_json::from_value(world.take()).map_err(unreadable)?;
            return match world.steps {
                steps if steps > LAB_WORLD_STEPS_MAX => Err(Refusal::Steps(steps)),
                _ => Ok(Input::Replay { world }),
            };
        }
        // Each action is parsed on its own, so that the error can name its number.
        let actions = value.get_mut("actions").map(Value::take);
        let Value::Array(actions) = actions.unwrap_or(Value::Array(Vec::new())) else {
            return Err(Refusal::Unreadable("actions are no list".into()));
        };
        if let Some(fields) = value.as_object_mut() {
            fields.remove("actions");
        }
        let mut session: Session = serde_json::from_value(value).map_err(unreadable)?;
        if actions.len() > LAB_ACTIONS_MAX {
            return Err(Refusal::Actions(actions.len()));
        }
        for (action, number) in actions.into_iter().zip(1..) {
            let refuse = |why| Refusal::Action { number, why };
            let timed: Timed =
                serde_json::from_value(action).map_err(|error| refuse(error.to_string()))?;
            session.actions.push(timed);
        }
        session.check()?;
        Ok(Input::Session(session))
    }
}

impl Session {
    /// Validates the session.
    ///
    /// # Errors
    /// If it is not valid.
    pub fn check(&self) -> Result<(), Refusal> {
        if !(1..=MEMBERS_MAX).contains(&self.members) {
            return Err(Refusal::Members(self.members));
        }
        if self.end_ms > LAB_END_MS_MAX {
            return Err(Refusal::TooFar(self.end_ms));
        }
        if self.actions.len() > LAB_ACTIONS_MAX {
            return Err(Refusal::Actions(self.actions.len()));
        }
        let mut before_ms = 0;
        for (timed, number) in self.actions.iter().zip(1..) {
            let refuse = |why| Refusal::Action { number, why };
            if timed.at_ms < before_ms {
                let why = format!("at {} ms, after one at {before_ms} ms", timed.at_ms);
                return Err(refuse(why));
            }
            before_ms = timed.at_ms;
            timed.action.check().map_err(refuse)?;
        }
        Ok(())
    }
}

impl Action {
    fn check(&self) -> Result<(), String> {
        for node in self.nodes() {
            if !(1..=MEMBERS_MAX).contains(&node) {
                return Err(format!(
                    "there is no node {node}: there are 1 to {MEMBERS_MAX}"
                ));
            }
        }
        match self {
            Action::Write { key, value, .. } => {
                check_text("key", key, 1).and_then(|()| check_text("value", value, 0))
            }
            Action::Read { key, .. } => check_text("key", key, 1),
            Action::Link { from, to, .. } if from == to => {
                Err(format!("node {from} has no link to itself"))
            }
            Action::Partition { groups } => {
                let mut named: Vec<_> = groups.iter().flatten().collect();
                named.sort_unstable();
                match named.windows(2).find(|pair| pair[0] == pair[1]) {
                    Some(twice) => Err(format!("node {} is in two groups", twice[0])),
                    None => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }

    /// The members named by the action.
    fn nodes(&self) -> Vec<u64> {
        match self {
            Action::Write { node, .. }
            | Action::Read { node, .. }
            | Action::Campaign { node }
            | Action::Crash { node }
            | Action::Stop { node }
            | Action::Restart { node }
            | Action::Pause { node }
            | Action::Resume { node }
            | Action::Disk { node, .. }
            | Action::Transfer { to: node }
            | Action::Add { node, .. }
            | Action::Promote { node }
            | Action::Remove { node }
            | Action::Compact { node } => vec![*node],
            Action::Link { from, to, .. } => vec![*from, *to],
            Action::Partition { groups } => groups.concat(),
            Action::Heal => Vec::new(),
        }
    }
}

fn check_text(what: &str, text: &str, len_min: usize) -> Result<(), String> {
    match text.len() {
        len if len < len_min => Err(format!("the {what} is empty")),
        len if len > LAB_TEXT_BYTES_MAX => Err(format!(
            "the {what} has {len} bytes, and at most {LAB_TEXT_BYTES_MAX} are taken"
        )),
        _ => Ok(()),
    }
}

fn default_steps() -> u64 {
    LAB_WORLD_STEPS_MAX
}

fn number_or_text<'de, D: serde::Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Either {
        Number(u64),
        Text(String),
    }
    match Either::deserialize(from)? {
        Either::Number(number) => Ok(number),
        Either::Text(text) => text.parse().map_err(serde::de::Error::custom),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(json: &str) -> String {
        Input::parse(json.as_bytes()).expect_err(json).to_string()
    }

    fn with_action(action: &str) -> String {
        format!(
            r#"{{"members":3,"seed":1,"start":"healthy","end_ms":1000,"actions":[{{"at_ms":0,"do":"heal"}},{action}]}}"#
        )
    }

    #[test]
    fn what_can_be_run_comes_back_as_it_was() {
        let json = with_action(r#"{"at_ms":5,"do":"write","node":2,"key":"x","value":""}"#);
        let input = Input::parse(json.as_bytes()).expect("it is fine");
        assert_eq!(serde_json::to_string(&input).expect("JSON"), json);
        let world = Input::parse(br#"{"world":{"seed":"18446744073709551615"}}"#).expect("fine");
        let expected = Replay {
            seed: u64::MAX,
            from: 0,
            steps: LAB_WORLD_STEPS_MAX,
        };
        assert_eq!(world, Input::Replay { world: expected });
    }

    #[test]
    fn refusals_say_what_is_wrong_and_where() {
        for (json, expected) in [
            ("", "the input cannot be read: EOF"),
            ("[]", "the input cannot be read"),
            ("{}", "missing field `members`"),
            (
                r#"{"members":3,"seed":1,"start":"healthy","end_ms":1,"actions":7}"#,
                "actions are no list",
            ),
            (
                r#"{"members":3,"seed":-1,"start":"healthy","end_ms":1}"#,
                "invalid value: integer `-1`",
            ),
            (
                r#"{"members":3,"seed":1,"start":"tired","end_ms":1}"#,
                "unknown variant `tired`",
            ),
            (
                r#"{"members":8,"seed":1,"start":"fresh","end_ms":1}"#,
                "a cluster of 8 members: there can be 1 to 7",
            ),
            (
                r#"{"members":3,"seed":1,"start":"fresh","end_ms":999999999}"#,
                "a run of 999999999 ms",
            ),
            (r#"{"world":{"seed":1,"steps":1000000}}"#, "1000000 steps"),
            (r#"{"world":{"seed":"one"}}"#, "invalid digit"),
        ] {
            let refusal = refused(json);
            assert!(refusal.contains(expected), "{json}: {refusal}");
        }
        for (action, expected) in [
            (
                r#"{"at_ms":0,"do":"fly"}"#,
                "action 2: unknown variant `fly`",
            ),
            (
                r#"{"at_ms":0,"do":"crash"}"#,
                "action 2: missing field `node`",
            ),
            (
                r#"{"at_ms":0,"do":"crash","node":0}"#,
                "action 2: there is no node 0",
            ),
            (
                r#"{"at_ms":0,"do":"crash","node":1.5}"#,
                "action 2: invalid type: floating point",
            ),
            (
                r#"{"at_ms":0,"do":"link","from":2,"to":2,"state":"cut"}"#,
                "node 2 has no link to itself",
            ),
            (
                r#"{"at_ms":0,"do":"partition","groups":[[1],[2,1]]}"#,
                "node 1 is in two groups",
            ),
            (
                r#"{"at_ms":0,"do":"write","node":1,"key":"","value":""}"#,
                "the key is empty",
            ),
            (
                r#"{"at_ms":9,"do":"heal"},{"at_ms":3,"do":"heal"}"#,
                "action 3: at 3 ms, after one at 9 ms",
            ),
        ] {
            let refusal = refused(&with_action(action));
            assert!(refusal.contains(expected), "{action}: {refusal}");
        }
        let long = "x".repeat(LAB_TEXT_BYTES_MAX + 1);
        let write =
            format!(r#"{{"at_ms":0,"do":"read","node":1,"linearizable":true,"key":"{long}"}}"#);
        assert!(refused(&with_action(&write)).contains("the key has"));
        let heal = r#"{"at_ms":1,"do":"heal"},"#.repeat(LAB_ACTIONS_MAX);
        let many = with_action(heal.trim_end_matches(','));
        assert!(
            refused(&many).contains("actions: at most"),
            "{}",
            refused(&many)
        );
        assert!(refused(&" ".repeat(LAB_INPUT_BYTES_MAX + 1)).contains("bytes"));
    }
}

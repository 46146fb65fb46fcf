//! The feature gates of etcd, with its names and defaults.
//!
//! Every gate is accepted with both values. Some have no meaning here.

use std::collections::BTreeMap;

use tenet_cli::go::number;
use tenet_cli::value::Value;

/// A feature gate. Those in beta are enabled by default.
struct Gate {
    name: &'static str,
    beta: bool,
}

const fn alpha(name: &'static str) -> Gate {
    Gate { name, beta: false }
}

const fn beta(name: &'static str) -> Gate {
    Gate { name, beta: true }
}

const ALL_ALPHA: &str = "AllAlpha";
const ALL_BETA: &str = "AllBeta";

static GATES: &[Gate] = &[
    alpha(ALL_ALPHA),
    beta(ALL_BETA),
    // Enabled by default here: see `unless_off`.
    alpha("CompactHashCheck"),
    // Renewals of leases are always fast.
    beta("FastLeaseKeepAlive"),
    alpha("InitialCorruptCheck"),
    // Enabled by default here: see `unless_off`.
    alpha("LeaseCheckpoint"),
    // Checkpoints are always persisted, as in etcd clusters of version 3.6 and later.
    alpha("LeaseCheckpointPersist"),
    // Expired leases are revoked however many writes of clients wait.
    alpha("PriorityRequest"),
    alpha("SetMemberLocalAddr"),
    // A defragmentation stops no request, so clients need not leave the member.
    alpha("StopGRPCServiceOnDefrag"),
    // An implementation detail of transactions in etcd.
    beta("TxnModeWriteWithSharedBuffer"),
];

/// Adds a text to the value of `--feature-gates`. The result has all gates set so far, sorted,
/// including those that `AllAlpha` and `AllBeta` set.
pub(crate) fn given(before: &Value, text: &str) -> Result<Value, String> {
    let mut set = match before {
        Value::List(pairs) => parse_set(pairs),
        _ => BTreeMap::new(),
    };
    let mut named = BTreeMap::new();
    for pair in text.split(',').filter(|pair| !pair.is_empty()) {
        let Some((name, value)) = pair.split_once('=') else {
            return Err(format!("missing bool value for {}", pair.trim()));
        };
        let (name, value) = (name.trim(), value.trim());
        let parsed = number::parse_bool(value)
            .map_err(|error| format!("invalid value of {name}={value}, err: {error}"))?;
        named.insert(name, parsed);
    }
    for (&name, &value) in &named {
        let Some(gate) = GATES.iter().find(|gate| gate.name == name) else {
            return Err(format!("unrecognized feature gate: {name}"));
        };
        set.insert(gate.name, value);
    }
    for (all, beta) in [(ALL_ALPHA, false), (ALL_BETA, true)] {
        if let Some(&value) = named.get(all) {
            for gate in GATES.iter().filter(|gate| gate.beta == beta) {
                set.entry(gate.name).or_insert(value);
            }
        }
    }
    Ok(Value::List(
        set.iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect(),
    ))
}

fn parse_set(pairs: &[String]) -> BTreeMap<&'static str, bool> {
    let known = |name: &str| GATES.iter().find(|gate| gate.name == name);
    let pairs = pairs.iter().filter_map(|pair| pair.split_once('='));
    pairs
        .filter_map(|(name, value)| Some((known(name)?.name, value == "true")))
        .collect()
}

/// Whether a gate is enabled by the value of `--feature-gates` or by default.
fn is_on(set: &BTreeMap<&str, bool>, gate: &Gate) -> bool {
    let default = gate.beta && gate.name != ALL_BETA;
    set.get(gate.name).copied().unwrap_or(default)
}

/// Whether the gate `name` is enabled.
pub(crate) fn enabled(pairs: &[String], name: &str) -> bool {
    let set = parse_set(pairs);
    GATES
        .iter()
        .find(|gate| gate.name == name)
        .is_some_and(|gate| is_on(&set, gate))
}

/// A gate and whether it is enabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Feature {
    /// The name.
    pub name: &'static str,
    /// `ALPHA` or `BETA`.
    pub stage: &'static str,
    /// Whether it is enabled.
    pub enabled: bool,
}

/// All gates, sorted by name.
pub(crate) fn features(pairs: &[String]) -> Vec<Feature> {
    let set = parse_set(pairs);
    let feature = |gate: &Gate| Feature {
        name: gate.name,
        stage: if gate.beta { "BETA" } else { "ALPHA" },
        enabled: is_on(&set, gate),
    };
    let mut features: Vec<Feature> = GATES.iter().map(feature).collect();
    features.sort_by_key(|feature| feature.name);
    features
}

/// Whether the value of `--feature-gates` sets the gate `name`.
pub(crate) fn is_set(pairs: &[String], name: &str) -> bool {
    parse_set(pairs).contains_key(name)
}

/// Whether a gate is enabled that is on by default here, unlike in etcd.
pub(crate) fn unless_off(pairs: &[String], name: &str) -> bool {
    parse_set(pairs).get(name) != Some(&false)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn give(texts: &[&str]) -> Result<Vec<String>, String> {
        let mut value = Value::List(Vec::new());
        for text in texts {
            value = given(&value, text)?;
        }
        let Value::List(pairs) = value else {
            panic!("a list")
        };
        Ok(pairs)
    }

    #[test]
    fn gates_add_up_and_the_last_value_counts() {
        let pairs = give(&[
            "PriorityRequest=true, CompactHashCheck=0,,",
            "PriorityRequest=f",
        ]);
        assert_eq!(
            pairs.expect("valid"),
            ["CompactHashCheck=false", "PriorityRequest=false"]
        );
    }

    #[test]
    fn a_stage_sets_all_its_gates_except_those_set_by_name() {
        let pairs = give(&["AllBeta=false,FastLeaseKeepAlive=true"]).expect("valid");
        assert_eq!(
            pairs,
            [
                "AllBeta=false",
                "FastLeaseKeepAlive=true",
                "TxnModeWriteWithSharedBuffer=false"
            ]
        );
        let pairs = give(&["AllAlpha=true"]).expect("valid");
        assert!(enabled(&pairs, "LeaseCheckpoint"));
    }

    #[test]
    fn gates_of_leases_are_accepted_and_checkpoints_are_on_by_default() {
        let lease = "FastLeaseKeepAlive=false,LeaseCheckpoint=true,LeaseCheckpointPersist=true";
        let pairs = give(&[lease]).expect("valid");
        assert!(!enabled(&pairs, "FastLeaseKeepAlive"));
        assert!(unless_off(&pairs, "LeaseCheckpoint") && unless_off(&[], "LeaseCheckpoint"));
        let off = give(&["LeaseCheckpoint=false"]).expect("valid");
        assert!(!unless_off(&off, "LeaseCheckpoint"));
    }

    #[test]
    fn errors_equal_those_of_etcd() {
        for (text, words) in [
            ("Foo=true", "unrecognized feature gate: Foo"),
            ("AllAlpha", "missing bool value for AllAlpha"),
            (
                "AllAlpha=x",
                "invalid value of AllAlpha=x, err: strconv.ParseBool: parsing \"x\": invalid syntax",
            ),
        ] {
            assert_eq!(give(&[text]), Err(words.to_owned()));
        }
    }
}

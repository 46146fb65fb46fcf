//! Hands the values of `--experimental-*` flags to their successors.
//!
//! If both forms are given, the successor counts.

use super::flags::former::{GATES, PREFIX};
use super::flags::member::FEATURE_GATES;
use super::gates;
use tenet_cli::log::{Entry, Level};
use tenet_cli::settings::{Setting, Settings};
use tenet_cli::value::Value;

/// Sets the successors. Returns a warning for each former flag that is given.
pub(super) fn adopt(settings: &mut Settings) -> Vec<Entry> {
    let is_former = |one: &&Setting| one.is_given() && one.flag.name.starts_with(PREFIX);
    let given = Vec::from_iter(settings.iter().filter(is_former).cloned());
    let adopted = given.into_iter().map(|former| {
        let flag = format!("--{}", former.flag.name);
        Entry::new(Level::Warn, "this flag is deprecated; use its successor")
            .with("flag", flag)
            .with("successor", hand_over(settings, former))
    });
    adopted.collect()
}

/// Returns the successor, as it is written.
fn hand_over(settings: &mut Settings, former: Setting) -> String {
    let name = former.flag.name.trim_prefix(PREFIX);
    if let Some((_, gate)) = GATES.iter().find(|(switch, _)| *switch == name) {
        let pair = format!("{gate}={}", former.value == Value::Bool(true));
        if !gates::is_set(settings.list(&FEATURE_GATES), gate) {
            let given = settings.give(&FEATURE_GATES, &pair, former.source);
            given.expect("the gate exists");
        }
        return format!("--{}={pair}", FEATURE_GATES.name);
    }
    let successor = settings.find(name).expect("the successor exists");
    if !settings.is_given(successor) {
        settings.put(successor, former.value, former.source);
    }
    format!("--{name}")
}

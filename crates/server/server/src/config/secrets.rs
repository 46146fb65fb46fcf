//! Keeps secrets out of what is logged or served about the configuration.

use super::flags::clustering::{DISCOVERY_PASSWORD, JOIN_TOKEN};
use super::flags::{PREFIX, backup};
use tenet_archive::Location;
use tenet_cli::flag::Flag;

/// What is shown in place of a secret.
const HIDDEN: &str = "<hidden>";

static SECRETS: [&Flag; 2] = [&DISCOVERY_PASSWORD, &JOIN_TOKEN];
/// A valid URL has no credentials, but one that is refused may.
static URLS: [&Flag; 2] = [&backup::URL, &backup::STANDBY_URL];

/// Whether a value has to be hidden, if it is of the flag that `is_flag` picks.
fn is_secret(is_flag: impl Fn(&Flag) -> bool, value: &str) -> bool {
    SECRETS.iter().any(|flag| is_flag(flag))
        || URLS.iter().any(|flag| is_flag(flag)) && Location::parse(value).is_err()
}

/// The value of a known environment variable, as it is logged.
pub(super) fn shown_value(name: &str, value: String) -> String {
    match is_secret(|flag| name == flag.env_name(PREFIX), &value) {
        true => HIDDEN.to_owned(),
        false => value,
    }
}

/// A command line, as it is shown.
pub(crate) fn without_secrets(args: impl IntoIterator<Item = String>) -> Vec<String> {
    let hides = |name: &str, value: &str| {
        is_secret(|flag| name.trim_start_matches('-') == flag.name, value)
    };
    let mut before = String::new();
    let shown = |arg: String| {
        let is_value = hides(&std::mem::replace(&mut before, arg.clone()), &arg);
        match arg.split_once('=') {
            _ if is_value => HIDDEN.to_owned(),
            Some((flag, value)) if hides(flag, value) => format!("{flag}={HIDDEN}"),
            _ => arg,
        }
    };
    args.into_iter().map(shown).collect()
}

//! Keeps secrets out of what is logged or served about the configuration.

use super::flags::PREFIX;
use super::flags::clustering::{DISCOVERY_PASSWORD, JOIN_TOKEN};
use tenet_cli::flag::Flag;

/// What is shown in place of a secret.
const HIDDEN: &str = "<hidden>";

static SECRETS: [&Flag; 2] = [&DISCOVERY_PASSWORD, &JOIN_TOKEN];

/// The value of a known environment variable, as it is logged.
pub(super) fn shown_value(name: &str, value: String) -> String {
    match SECRETS.iter().any(|secret| name == secret.env_name(PREFIX)) {
        true => HIDDEN.to_owned(),
        false => value,
    }
}

/// A command line, as it is shown.
pub(crate) fn without_secrets(args: impl IntoIterator<Item = String>) -> Vec<String> {
    let is_secret = |flag: &str| {
        SECRETS
            .iter()
            .any(|secret| flag.trim_start_matches('-') == secret.name)
    };
    let mut follows_flag = false;
    let shown = |arg: String| {
        let is_value = std::mem::replace(&mut follows_flag, is_secret(&arg));
        match arg.split_once('=') {
            _ if is_value => HIDDEN.to_owned(),
            Some((flag, _)) if is_secret(flag) => format!("{flag}={HIDDEN}"),
            _ => arg,
        }
    };
    args.into_iter().map(shown).collect()
}

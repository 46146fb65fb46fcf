//! The command line of `tenet up`.

use std::ffi::OsString;
use std::path::PathBuf;

use tenet_cli::flag::{Flag, Group, Kind};
use tenet_cli::go_flags::ParseError;
use tenet_cli::settings::Settings;
use tenet_cli::{help, posix_flags};

/// Members of a local cluster (`tenet up`): each is named by one digit.
const UP_MEMBERS_MAX: usize = 9;

static MEMBERS: Flag = Flag::new(
    "members",
    Kind::Uint,
    "3",
    "Number of members of a new cluster, from 1 to 9.",
);
static DATA_DIR: Flag = Flag::new(
    "data-dir",
    Kind::Text,
    "cluster.tenet",
    "Directory of the cluster. An existing cluster continues where it stopped.",
)
.path();
static PORT: Flag = Flag::new(
    "port",
    Kind::Uint32,
    "0",
    "First port: member 1 listens there, member 2 on the port ten above, and so on. 0 means 2379, or the next free ones.",
);
static EPHEMERAL: Flag = Flag::new(
    "ephemeral",
    Kind::Bool,
    "false",
    "Keep the data in a temporary directory, and delete it at the end.",
);
static GROUPS: &[Group] = &[Group {
    title: "Cluster",
    flags: &[&MEMBERS, &DATA_DIR, &PORT, &EPHEMERAL],
}];

const ABOUT: &str = "\
tenet up: runs a cluster on this machine, and shows what happens when members fail

  tenet up [flags] [-- flags for each member, as `tenet` takes them]

";
const BELOW: &str = "
On a terminal, a table shows the members, and keys control them. Otherwise commands are read from
standard input, one per line: kill 1, pause 1, cut 1, restart 1, quit.
";

/// The parsed command line.
#[derive(Debug)]
pub(crate) struct Options {
    /// The number of members, if given.
    pub(crate) members: Option<usize>,
    /// The directory of the cluster; `None` for a temporary one.
    pub(crate) data_dir: Option<PathBuf>,
    /// The first port, if given.
    pub(crate) port: Option<u16>,
    /// Flags for each member.
    pub(crate) flags: Vec<String>,
}

/// Why there is no cluster to run.
#[derive(Debug)]
pub(crate) enum Refusal {
    /// Help was requested; this is its text.
    Help(String),
    /// The command line is wrong, for this reason.
    Usage(String),
}

pub(crate) fn parse(args: Vec<OsString>) -> Result<Options, Refusal> {
    let usage = |text: String| Err(Refusal::Usage(text));
    let words: Result<Vec<String>, OsString> =
        args.into_iter().map(OsString::into_string).collect();
    let words = match words {
        Ok(words) => words,
        Err(word) => return usage(format!("{} is not UTF-8", word.display())),
    };
    let mut settings = Settings::new(GROUPS);
    let positionals = posix_flags::parse(&mut settings, &words).map_err(|error| match error {
        ParseError::Help => Refusal::Help(format!("{ABOUT}{}{BELOW}", help::columns(GROUPS))),
        ParseError::Bad(text) => Refusal::Usage(text),
    })?;
    let own = positionals.before_dashes.unwrap_or(positionals.args.len());
    if let Some(word) = positionals.args[..own].first() {
        return usage(format!("unexpected argument {word:?}"));
    }
    let members = settings.uint(&MEMBERS) as usize;
    if !(1..=UP_MEMBERS_MAX).contains(&members) {
        return usage(format!("--members must be from 1 to {UP_MEMBERS_MAX}"));
    }
    let Ok(port) = u16::try_from(settings.uint(&PORT)) else {
        return usage("--port must be below 65536".to_owned());
    };
    if settings.bool(&EPHEMERAL) && settings.is_given(&DATA_DIR) {
        return usage("--ephemeral and --data-dir exclude each other".to_owned());
    }
    Ok(Options {
        members: settings.is_given(&MEMBERS).then_some(members),
        data_dir: (!settings.bool(&EPHEMERAL)).then(|| settings.text(&DATA_DIR).into()),
        port: Some(port).filter(|port| *port != 0),
        flags: positionals.args[own..].to_vec(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(text: &str) -> Result<Options, String> {
        let args = text.split_whitespace().map(OsString::from).collect();
        parse(args).map_err(|refusal| match refusal {
            Refusal::Help(text) | Refusal::Usage(text) => text,
        })
    }

    #[test]
    fn flags_for_members_follow_the_dashes() {
        let options = line("--members 5 -- --snapshot-count 9").unwrap();
        assert_eq!(options.members, Some(5));
        assert_eq!(options.flags, ["--snapshot-count", "9"]);
        assert_eq!(options.data_dir, Some("cluster.tenet".into()));
        assert_eq!(line("").unwrap().members, None, "the folder decides");
        assert_eq!(line("--ephemeral").unwrap().data_dir, None);
    }

    #[test]
    fn invalid_flags_are_rejected_by_name() {
        for (text, named) in [
            ("--members 0", "--members"),
            ("--members 10", "--members"),
            ("--port 65536", "--port"),
            ("--ephemeral --data-dir x", "--data-dir"),
            ("start", "start"),
        ] {
            let error = line(text).unwrap_err();
            assert!(error.contains(named), "{text}: {error}");
        }
        assert!(line("--help").unwrap_err().contains("kill 1"));
    }
}

//! The command line of `tenet init`.

use crate::address::Address;
use crate::authority::AUTHORITY_DAYS;
use crate::cluster::Member;
use crate::folder::CLUSTER_FILE;
use crate::texts::{ADMIN_FOLDER, USERS_FOLDER};
use std::ffi::OsString;
use std::path::PathBuf;
use tenet_cli::flag::{Flag, Group, Kind};
use tenet_cli::go_flags::ParseError;
use tenet_cli::settings::Settings;
use tenet_cli::{flag, help, posix_flags};

pub(crate) const DEFAULT_DIR: &str = "tenet-cluster";

flag!(
    MEMBERS,
    "members",
    Text,
    "",
    "Create a cluster of these members: NAME=HOST[:PORT], separated by commas."
);
flag!(
    ADD,
    "add",
    Text,
    "",
    "Write the folder of one more member, which joins: NAME=HOST[:PORT]."
);
flag!(
    REMOVE,
    "remove",
    Text,
    "",
    "Stop renewing the certificates of this member."
);
flag!(
    ADD_USER,
    "add-user",
    Text,
    "",
    "Write a client certificate for this user."
);
flag!(
    REMOVE_USER,
    "remove-user",
    Text,
    "",
    "Stop renewing the certificate of this user."
);
flag!(
    RENEW,
    "renew",
    Bool,
    "false",
    "Replace all certificates and their keys."
);
flag!(
    RENEW_AUTHORITY,
    "renew-authority",
    Text,
    "",
    "Replace the authority in three steps: add, use, drop. Copy the files after each."
);
static DIR: Flag = Flag::new(
    "dir",
    Kind::Text,
    DEFAULT_DIR,
    "Folder of the cluster's files.",
)
.path();
flag!(
    DAYS,
    "days",
    Uint,
    "730",
    "Days that the new certificates are valid."
);
flag!(
    DATA_DIR,
    "data-dir",
    Text,
    "",
    "With --members: each member keeps its data in a folder of its name below this one. Empty means beside its configuration file."
);

static ACTIONS: &[&Flag] = &[
    &MEMBERS,
    &ADD,
    &REMOVE,
    &ADD_USER,
    &REMOVE_USER,
    &RENEW,
    &RENEW_AUTHORITY,
];
static GROUPS: &[Group] = &[
    Group {
        title: "Actions",
        flags: ACTIONS,
    },
    Group {
        title: "Settings",
        flags: &[&DIR, &DAYS, &DATA_DIR],
    },
];

const ABOUT: &str = "\
tenet init: writes the certificates and configuration files of a cluster with TLS and users

  tenet init --members m1=10.0.0.1,m2=10.0.0.2,m3=10.0.0.3

HOST is an IP address or a DNS name. Clients use PORT (2379), and peers the next port.

";

#[derive(Debug)]
pub(crate) struct Options {
    pub(crate) dir: PathBuf,
    pub(crate) days: u16,
    pub(crate) action: Action,
}

#[derive(Debug)]
pub(crate) enum Action {
    Create {
        members: Vec<Member>,
        data_dir: Option<String>,
    },
    Add(Member),
    Remove(String),
    AddUser(String),
    RemoveUser(String),
    Renew,
    RenewAuthority(Step),
}

/// A step of replacing the authority.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Step {
    /// Trust a new one, too.
    Add,
    /// Replace all certificates by those of the new one.
    Use,
    /// Stop trusting the old one.
    Drop,
}

/// Why nothing is written.
#[derive(Debug)]
pub(crate) enum Refusal {
    /// Help was requested; this is its text.
    Help(String),
    /// The command line is wrong, for this reason.
    Usage(String),
}

pub(crate) fn parse(args: Vec<OsString>) -> Result<Options, Refusal> {
    let words: Result<Vec<String>, _> = args.into_iter().map(OsString::into_string).collect();
    let words = words.map_err(|word| Refusal::Usage(format!("{} is not UTF-8", word.display())))?;
    let mut settings = Settings::new(GROUPS);
    let positionals = posix_flags::parse(&mut settings, &words).map_err(|error| match error {
        ParseError::Help => Refusal::Help(format!("{ABOUT}{}", help::columns(GROUPS))),
        ParseError::Bad(text) => Refusal::Usage(text),
    })?;
    if let Some(word) = positionals.args.first() {
        let hint = match word.contains('=') {
            true => ": separate members by commas, without spaces",
            false => "",
        };
        return Err(Refusal::Usage(format!(
            "unexpected argument {word:?}{hint}"
        )));
    }
    // The last value would win, and the members of the others would be lost.
    let is_flag =
        |word: &&String, flag: &Flag| word.split('=').next() == Some(&format!("--{}", flag.name));
    if let Some(flag) = ACTIONS
        .iter()
        .find(|flag| words.iter().filter(|word| is_flag(word, flag)).count() > 1)
    {
        return Err(Refusal::Usage(format!(
            "--{} is given more than once",
            flag.name
        )));
    }
    options(&settings).map_err(Refusal::Usage)
}

fn options(settings: &Settings) -> Result<Options, String> {
    let days = settings.uint(&DAYS);
    if !(1..=AUTHORITY_DAYS).contains(&days) {
        return Err(format!("--days must be from 1 to {AUTHORITY_DAYS}"));
    } else if settings.text(&DIR).is_empty() {
        return Err("--dir is empty".to_owned());
    } else if settings.is_given(&DATA_DIR) && !settings.is_given(&MEMBERS) {
        return Err("--data-dir goes only with --members".to_owned());
    }
    Ok(Options {
        dir: settings.text(&DIR).into(),
        days: days as u16,
        action: action(settings)?,
    })
}

fn action(settings: &Settings) -> Result<Action, String> {
    let given = Vec::from_iter(
        ACTIONS
            .iter()
            .filter(|flag| !settings.get(flag).is_default()),
    );
    let flag = match given[..] {
        [flag] => flag,
        [] => {
            return Err(
                "give --members NAME=HOST,… for a new cluster, or another action".to_owned(),
            );
        }
        [one, two, ..] => {
            return Err(format!(
                "--{} and --{} exclude each other",
                one.name, two.name
            ));
        }
    };
    let text = || settings.text(flag).trim();
    Ok(match flag.name {
        "members" => Action::Create {
            members: founders(text())?,
            data_dir: data_dir(settings.text(&DATA_DIR))?,
        },
        "add" if text().contains(',') => return Err("--add takes one member at a time".to_owned()),
        "add" => Action::Add(member(text(), false)?),
        "remove" => Action::Remove(name(text())?),
        "add-user" => Action::AddUser(name(text())?),
        "remove-user" => Action::RemoveUser(name(text())?),
        "renew" => Action::Renew,
        _ => Action::RenewAuthority(match text() {
            "add" => Step::Add,
            "use" => Step::Use,
            "drop" => Step::Drop,
            other => {
                return Err(format!(
                    "{other:?} is no step: the steps are add, use and drop"
                ));
            }
        }),
    })
}

fn founders(text: &str) -> Result<Vec<Member>, String> {
    text.split(',').map(|one| member(one, true)).collect()
}

fn member(text: &str, is_founder: bool) -> Result<Member, String> {
    let Some((given, address)) = text.split_once('=') else {
        return Err(format!("{text:?} is not NAME=HOST, such as m1=10.0.0.1"));
    };
    let name = name(given.trim())?;
    if [ADMIN_FOLDER, USERS_FOLDER, CLUSTER_FILE].contains(&&*name.to_ascii_lowercase()) {
        return Err(format!(
            "the name {name} is that of another file: choose another one"
        ));
    }
    let address =
        Address::parse(address.trim()).map_err(|error| format!("member {name}: {error}"))?;
    Ok(Member {
        name,
        address,
        is_founder,
    })
}

/// Checks a name, which becomes that of a folder and the common name of a certificate.
fn name(text: &str) -> Result<String, String> {
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    let begins_well = text.starts_with(|first: char| first.is_ascii_alphanumeric());
    match begins_well && text.len() <= 64 && text.chars().all(is_letter) {
        true => Ok(text.to_owned()),
        false => Err(format!(
            "{text:?} is not a name: use up to 64 letters, digits, '.', '_' and '-', beginning with a \
             letter or digit"
        )),
    }
}

fn data_dir(text: &str) -> Result<Option<String>, String> {
    match text {
        "" => Ok(None),
        text if text.starts_with('/') => Ok(Some(text.trim_end_matches('/').to_owned())),
        _ => Err("--data-dir must be an absolute path on the members' machines".to_owned()),
    }
}

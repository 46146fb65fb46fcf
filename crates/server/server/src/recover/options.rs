//! The command line of `tenet recover`.

use crate::config::{self, Invocation};
use crate::member::texts;
use crate::security;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tenet_cli::flag::Group;
use tenet_cli::go_flags::ParseError;
use tenet_cli::settings::Settings;
use tenet_cli::{flag, help, members, posix_flags};
use tenet_disk::Roots;
use tenet_peer::Client;
use tenet_tls::{ClientTls, PairFiles, TlsFiles};

flag!(
    CONFIG_FILE,
    "config-file",
    Text,
    "",
    "Configuration file of a survivor on this machine, for its data, peers and certificates."
);
flag!(
    CACERT,
    "cacert",
    Text,
    "",
    "Authority of the peer certificates."
);
flag!(
    CERT,
    "cert",
    Text,
    "",
    "Peer certificate of the member on this machine."
);
flag!(KEY, "key", Text, "", "Key of that certificate.");
flag!(
    WAL_DIR,
    "wal-dir",
    Text,
    "",
    "The --wal-dir of the only data directory that is named."
);
flag!(YES, "yes", Bool, "false", "Do not ask for a confirmation.");
flag!(
    TIMEOUT,
    "timeout",
    Duration,
    "10m0s",
    "Time to wait for the running survivors to rejoin."
);

static GROUPS: &[Group] = &[Group {
    title: "Flags",
    flags: &[&CONFIG_FILE, &CACERT, &CERT, &KEY, &WAL_DIR, &YES, &TIMEOUT],
}];

const ABOUT: &str = "\
Recovers a cluster that has lost its quorum for good.

Usage:
  tenet recover [flags] [SURVIVOR...]

A SURVIVOR is the peer URL of a running member, the data directory of a stopped one, or a file with
the output of \"tenet util inspect -w json\" from another machine. Running members that these know
are found too. The command shows the best survivor, what may be lost and every step, and changes
nothing until you confirm. If it is interrupted, run it again.

";

/// Time for a member to answer.
const PATIENCE: Duration = Duration::from_secs(3);
/// Time for a member to hash its keys.
const HASH_PATIENCE: Duration = Duration::from_secs(300);

/// Why the command does not run.
pub(super) enum Refusal {
    Help(String),
    Usage(String),
}

/// What the operator has asked for.
pub(super) struct Options {
    /// Peer URLs that must answer, and those that may.
    pub urls: Vec<String>,
    pub known_urls: Vec<String>,
    /// Data directories of stopped members, and that of `--config-file`, whose member may run.
    pub directories: Vec<Roots>,
    pub own_directory: Option<Roots>,
    /// Files with the output of `inspect`.
    pub reports: Vec<PathBuf>,
    pub client: Client,
    pub hash_client: Client,
    pub is_confirmed: bool,
    pub timeout: Duration,
}

pub(super) fn parse(args: &[String]) -> Result<Options, Refusal> {
    let mut settings = Settings::new(GROUPS);
    let survivors = posix_flags::parse(&mut settings, args).map_err(|error| match error {
        ParseError::Help => Refusal::Help(format!("{ABOUT}{}", help::columns(GROUPS))),
        ParseError::Bad(text) => Refusal::Usage(text),
    })?;
    options(&settings, survivors.args).map_err(Refusal::Usage)
}

fn options(settings: &Settings, survivors: Vec<String>) -> Result<Options, String> {
    let path = |flag| {
        Some(settings.text(flag))
            .filter(|text| !text.is_empty())
            .map(PathBuf::from)
    };
    let config = path(&CONFIG_FILE)
        .map(|_| load(settings.text(&CONFIG_FILE)))
        .transpose()?;
    if survivors.is_empty() && config.is_none() {
        return Err(
            "name a survivor: its peer URL, its data directory, or its --config-file".to_owned(),
        );
    }
    let (urls, paths): (Vec<_>, Vec<_>) =
        survivors.into_iter().partition(|word| word.contains("://"));
    let urls = urls
        .iter()
        .flat_map(|list| list.split(','))
        .map(str::to_owned)
        .collect();
    if let Some(word) = paths.iter().find(|word| !Path::new(word).exists()) {
        return Err(format!(
            "{word} does not exist; a peer URL begins with http:// or https://"
        ));
    }
    let (reports, directories): (Vec<_>, Vec<_>) = paths
        .into_iter()
        .map(PathBuf::from)
        .partition(|path| path.is_file());
    if path(&WAL_DIR).is_some() && directories.len() != 1 {
        return Err("--wal-dir needs exactly one data directory".to_owned());
    }
    let pair = match (path(&CERT), path(&KEY)) {
        (Some(certificate), Some(key)) => Some(PairFiles { certificate, key }),
        (None, None) => None,
        _ => return Err("--cert and --key belong together".to_owned()),
    };
    let tls = match &config {
        Some(config) if pair.is_none() => security::for_peers(config).map(|tls| tls.client),
        _ => ClientTls::new(&TlsFiles {
            pair,
            trusted_ca: path(&CACERT),
            ..TlsFiles::default()
        }),
    };
    let tls = Some(tls.map_err(|error| error.to_string())?);
    let roots = |data_dir| Roots {
        data_dir,
        wal_dir: path(&WAL_DIR),
    };
    Ok(Options {
        urls,
        known_urls: config.iter().flat_map(known_urls).collect(),
        directories: directories.into_iter().map(roots).collect(),
        own_directory: config.map(|config| Roots {
            data_dir: config.data_dir,
            wal_dir: config.wal_dir,
        }),
        reports,
        client: Client::new(PATIENCE, PATIENCE, tls.clone()),
        hash_client: Client::new(PATIENCE, HASH_PATIENCE, tls),
        is_confirmed: settings.bool(&YES),
        timeout: settings.duration(&TIMEOUT).to_std(),
    })
}

fn load(path: &str) -> Result<config::ServerConfig, String> {
    let mut invocation = Invocation::of_process(vec![format!("--config-file={path}")]);
    invocation.variables.clear();
    config::load(&invocation).map_err(|stop| {
        let _ = stop.report();
        format!("{path} is not the configuration of a member")
    })
}

fn known_urls(config: &config::ServerConfig) -> Vec<String> {
    let initial = members::parse(&config.initial_cluster).unwrap_or_default();
    let lists = [&config.initial_advertise_peer_urls, &config.joining.urls];
    lists
        .into_iter()
        .chain(initial.values())
        .flat_map(|urls| texts(urls))
        .collect()
}

//! Parses and checks the initial members of a cluster, from `--initial-cluster`.

use std::collections::BTreeMap;
use std::time::Duration;

use tenet_cli::go::Url;
use tenet_cli::log::{Entry, Level};
use tenet_cli::members::{self, sorted_texts};
use tenet_cli::resolved::Resolver;
use tenet_cli::settings::Settings;

use super::flags::clustering;
use super::{ClusterState, ServerConfig};

/// The parameters of a new cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bootstrap {
    /// The sorted peer URLs of the initial members, by name.
    pub members: BTreeMap<String, Vec<Url>>,
    /// The IDs of the cluster and its members are computed from this token.
    pub token: String,
}

/// The flags by which a member joins a running cluster and heals in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Joining {
    /// `--join`.
    pub urls: Vec<Url>,
    /// `--join-token`.
    pub token: Option<String>,
    /// `--repair`.
    pub repairs: bool,
    /// `--learner-reads`.
    pub learner_reads: bool,
    /// Whether `--initial-cluster` was given.
    pub has_initial_cluster: bool,
    /// Whether `--initial-advertise-peer-urls` was given.
    pub has_peer_urls: bool,
}

impl Joining {
    pub(super) fn new(settings: &Settings) -> Joining {
        // A token that was read from a file ends with a line break.
        let token = settings.text(&clustering::JOIN_TOKEN).trim();
        Joining {
            urls: settings.urls(&clustering::JOIN).urls.clone(),
            token: (!token.is_empty()).then(|| token.to_owned()),
            repairs: settings.bool(&clustering::REPAIR),
            learner_reads: settings.bool(&clustering::LEARNER_READS),
            has_initial_cluster: settings.is_given(&clustering::INITIAL_CLUSTER),
            has_peer_urls: settings.is_given(&clustering::INITIAL_ADVERTISE_PEER_URLS),
        }
    }
}

/// The value of `--initial-cluster` for a single member: its name with each of its URLs.
pub(super) fn of_one(name: &str, urls: &[Url]) -> String {
    let name = if name.is_empty() {
        super::flags::member::NAME.default
    } else {
        name
    };
    urls.iter()
        .map(|url| format!("{name}={url}"))
        .collect::<Vec<_>>()
        .join(",")
}

impl ServerConfig {
    /// The initial members of the cluster. Must be called only if the member has no data, since a
    /// restart ignores the flags about the cluster.
    ///
    /// # Errors
    /// If the members are invalid, or this member is not one of them. The caller must log the
    /// entries and exit with code 1.
    pub fn bootstrap(&self) -> Result<Bootstrap, Vec<Entry>> {
        let (members, token) = match &self.discovery {
            // The other members are known once this one has registered itself.
            Some(service) => {
                let urls = self.initial_advertise_peer_urls.clone();
                let alone = BTreeMap::from([(self.name.clone(), urls)]);
                (Ok(alone), &service.token)
            }
            None => (
                members::parse(&self.initial_cluster),
                &self.initial_cluster_token,
            ),
        };
        let members = members.map_err(|error| {
            self.start_failure(&format!("error setting up initial cluster: {error}"))
        })?;
        if let Err(error) = self.check_members(&members) {
            let mut entries =
                vec![Entry::new(Level::Error, "bootstrap failed").with("error", error.as_str())];
            entries.extend(self.start_failure(&error));
            return Err(entries);
        }
        Ok(Bootstrap {
            members,
            token: token.clone(),
        })
    }

    /// `--election-timeout`.
    #[must_use]
    pub fn election_timeout(&self) -> Duration {
        Duration::from_millis(self.election_timeout_ms)
    }

    /// The initial members, in the form of etcd's log line.
    pub(super) fn members_text(&self) -> String {
        members::parse(&self.initial_cluster)
            .map(|members| members::text(&members))
            .unwrap_or_default()
    }

    fn check_members(&self, members: &BTreeMap<String, Vec<Url>>) -> Result<(), String> {
        let own = members::find_own(members, &self.name)?;
        // A joining member finds itself in the list that it gets from the cluster.
        if self.initial_cluster_state == ClusterState::Existing {
            return match &self.discovery {
                Some(_) => Err(
                    "discovery URL should not be set when joining existing initial \
                                cluster"
                        .to_owned(),
                ),
                None => Ok(()),
            };
        }
        let log = |entry| crate::log::write(&entry);
        let resolver = Resolver::new(&log);
        members::check_advertised(
            &self.name,
            &self.initial_advertise_peer_urls,
            own,
            &resolver,
        )?;
        members::check_duplicates(members)
    }

    /// The log entries of etcd for a start that failed with this error. Usually this is a single
    /// fatal entry, `discovery failed`, which scripts look for.
    #[must_use]
    pub fn start_failure(&self, error: &str) -> Vec<Entry> {
        if !(error.contains("include") && error.contains("--initial-cluster")) {
            return vec![Entry::new(Level::Fatal, "discovery failed").with("error", error)];
        }
        let mut entries = vec![Entry::new(Level::Warn, "failed to start").with("error", error)];
        let is_alone =
            self.initial_cluster == of_one(&self.name, &self.initial_advertise_peer_urls);
        if is_alone {
            entries.push(Entry::new(Level::Warn, "forgot to set --initial-cluster?"));
        }
        let default = clustering::INITIAL_ADVERTISE_PEER_URLS.default;
        if sorted_texts(&self.initial_advertise_peer_urls).join(",") == default {
            entries.push(Entry::new(
                Level::Warn,
                "forgot to set --initial-advertise-peer-urls?",
            ));
        }
        if is_alone {
            let text = "V3 discovery settings (i.e., --discovery-token, --discovery-endpoints) are not set";
            entries.push(Entry::new(Level::Warn, text));
        }
        entries
    }
}

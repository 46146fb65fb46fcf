//! Converts valid settings to a [`ServerConfig`]: rejects refused flags, sets defaults that depend
//! on other values, and adds log entries about unusual values.

use std::net::IpAddr;
use std::time::Duration;
use tenet_base::sizes::{SNAPSHOT_CATCHUP_ENTRIES, SNAPSHOT_COUNT, WATCH_PROGRESS_INTERVAL_MS};

use tenet_base::limits;
use tenet_cli::flag::Flag;
use tenet_cli::go::Url;
use tenet_cli::log::{Entry, Level};
use tenet_cli::print::size::bytes_si;
use tenet_cli::settings::{Settings, Source};
use tenet_cli::value::Value;
use tenet_member::Retention;
use tenet_node::HashChecks;
use tenet_peer::Network;
use tenet_transport::AccessRules;

use super::flags::{auth, clustering, features, logging, member, security, tracing};
use super::load::Start;
use super::retention::compaction_retention;
use super::{
    AuthSettings, ClusterState, Console, DiscoveryService, Keepalive, Notices, ServerConfig,
    SrvDomain, Stop, TlsFlags, TracingSettings, cluster, describe, gates, validate,
};

/// Minimum interval between progress notifications to a watcher.
const WATCH_PROGRESS_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// Maximum recommended size of a request.
const REQUEST_BYTES_RECOMMENDED: u64 = 10 * 1024 * 1024;
/// Maximum recommended storage quota.
const QUOTA_BYTES_RECOMMENDED: i64 = 8 * 1024 * 1024 * 1024;
/// The costs that bcrypt supports.
const BCRYPT_COSTS: std::ops::RangeInclusive<u64> = 4..=31;
/// The default cost of a password hash.
const BCRYPT_COST: u32 = 10;
/// The default time to live of a simple token, in seconds.
const AUTH_TOKEN_TTL_S: u64 = 300;

impl Start<'_> {
    /// Converts valid settings to the configuration.
    pub(super) fn finish(&mut self, mut settings: Settings) -> Result<ServerConfig, Box<Stop>> {
        let compaction = compaction_retention(&settings);
        if compaction.is_ok()
            && let Err(error) = validate::check_refused(&settings)
        {
            return Err(self.stop_invalid(&error));
        }
        self.update_defaults(&mut settings);
        let ignored = settings.without_effect();
        if !ignored.is_empty() {
            let names: Vec<_> = ignored.iter().map(|name| format!("--{name}")).collect();
            let text = "these flags are accepted, but have no effect here";
            self.late(Entry::new(Level::Warn, text).with("flags", names));
        }
        let config = self.build(&settings);
        let failure = validate::check_listeners(&settings, &config).and(compaction.map(|_| ()));
        if let Err(error) = failure {
            self.notices.late.extend(config.start_failure(&error));
            return Err(self.stop(1));
        }
        self.log_limits(&settings);
        Ok(ServerConfig {
            notices: std::mem::take(&mut self.notices),
            ..config
        })
    }

    /// Sets defaults that depend on other values or on this machine: the advertised URLs of
    /// listeners on all addresses, the name of the initial member, and the data directory.
    fn update_defaults(&mut self, settings: &mut Settings) {
        let host = (self.invocation.default_host)();
        let mut used = false;
        if let Ok(host) = &host {
            used |= advertise_host(
                settings,
                host,
                &member::LISTEN_PEER_URLS,
                &clustering::INITIAL_ADVERTISE_PEER_URLS,
            );
        }
        let name = settings.text(&member::NAME).to_owned();
        let cluster = settings.text(&clustering::INITIAL_CLUSTER);
        if name != member::NAME.default && cluster == clustering::INITIAL_CLUSTER.default {
            let peers = &settings.urls(&clustering::INITIAL_ADVERTISE_PEER_URLS).urls;
            let cluster = Value::Text(cluster::of_one(&name, peers));
            let source = settings.get(&clustering::INITIAL_CLUSTER).source;
            settings.put(&clustering::INITIAL_CLUSTER, cluster, source);
        }
        match host {
            Ok(host) => {
                used |= advertise_host(
                    settings,
                    &host,
                    &member::LISTEN_CLIENT_URLS,
                    &clustering::ADVERTISE_CLIENT_URLS,
                );
                if used {
                    self.late(
                        Entry::new(Level::Info, "detected default host for advertise")
                            .with("host", host),
                    );
                }
            }
            Err(error) => {
                self.late(
                    Entry::new(Level::Info, "failed to detect default host").with("error", error),
                );
            }
        }
        if settings.text(&member::DATA_DIR).is_empty() {
            let dir = format!("{name}.etcd");
            let text = "'data-dir' was empty; using default";
            self.late(Entry::new(Level::Warn, text).with("data-dir", dir.as_str()));
            settings.put(&member::DATA_DIR, Value::Text(dir), Source::Default);
        }
    }

    fn build(&self, settings: &Settings) -> ServerConfig {
        let urls = |flag| settings.urls(flag).urls.clone();
        let count = |flag| usize::try_from(settings.uint(flag)).unwrap_or(usize::MAX);
        let duration = |flag| settings.duration(flag).to_std();
        let unless_zero = |duration: Duration| (!duration.is_zero()).then_some(duration);
        let wal_dir = settings.text(&member::WAL_DIR);
        let existing =
            settings.text(&clustering::INITIAL_CLUSTER_STATE) == ClusterState::Existing.text();
        ServerConfig {
            name: settings.text(&member::NAME).to_owned(),
            data_dir: settings.text(&member::DATA_DIR).into(),
            wal_dir: (!wal_dir.is_empty()).then(|| wal_dir.into()),
            snapshot_count: or(settings.uint(&member::SNAPSHOT_COUNT), SNAPSHOT_COUNT),
            auto_compaction: retention(settings),
            snapshot_catchup_entries: or(
                settings.uint(&member::SNAPSHOT_CATCHUP_ENTRIES),
                SNAPSHOT_CATCHUP_ENTRIES,
            ),
            heartbeat_ms: settings.uint(&member::HEARTBEAT_INTERVAL),
            election_timeout_ms: settings.uint(&member::ELECTION_TIMEOUT),
            initial_election_tick_advance: settings.bool(&member::INITIAL_ELECTION_TICK_ADVANCE),
            listen_peer_urls: urls(&member::LISTEN_PEER_URLS),
            listen_client_urls: urls(&member::LISTEN_CLIENT_URLS),
            listen_client_http_urls: urls(&member::LISTEN_CLIENT_HTTP_URLS),
            listen_metrics_urls: urls(&member::LISTEN_METRICS_URLS),
            initial_advertise_peer_urls: urls(&clustering::INITIAL_ADVERTISE_PEER_URLS),
            advertise_client_urls: urls(&clustering::ADVERTISE_CLIENT_URLS),
            initial_cluster: settings.text(&clustering::INITIAL_CLUSTER).to_owned(),
            initial_cluster_state: if existing {
                ClusterState::Existing
            } else {
                ClusterState::New
            },
            initial_cluster_token: settings.text(&clustering::INITIAL_CLUSTER_TOKEN).to_owned(),
            joining: cluster::Joining::new(settings),
            // It was checked before.
            backup: super::BackupFlags::new(settings).unwrap_or_default(),
            discovery: DiscoveryService::new(settings),
            discovery_srv: SrvDomain::new(settings),
            peer_domain: None,
            preload_bytes: settings.uint(&member::PRELOAD_BYTES),
            scrub_interval: or_default(settings, &member::SCRUB_INTERVAL),
            quota_backend_bytes: or(
                settings.int(&member::QUOTA_BACKEND_BYTES),
                limits::QUOTA_BYTES_DEFAULT,
            ),
            max_txn_ops: count(&member::MAX_TXN_OPS),
            max_request_bytes: count(&member::MAX_REQUEST_BYTES).min(u32::MAX as usize),
            max_concurrent_streams: u32::try_from(settings.uint(&member::MAX_CONCURRENT_STREAMS))
                .unwrap_or(u32::MAX),
            keepalive: Keepalive {
                min_time: duration(&member::GRPC_KEEPALIVE_MIN_TIME),
                interval: unless_zero(duration(&member::GRPC_KEEPALIVE_INTERVAL)),
                timeout: unless_zero(duration(&member::GRPC_KEEPALIVE_TIMEOUT)),
            },
            socket_reuse_port: settings.bool(&member::SOCKET_REUSE_PORT),
            pre_vote: settings.bool(&clustering::PRE_VOTE),
            strict_reconfig_check: settings.bool(&clustering::STRICT_RECONFIG_CHECK),
            lease_checkpoint: gates::unless_off(
                settings.list(&member::FEATURE_GATES),
                "LeaseCheckpoint",
            ),
            max_wals: Some(count(&member::MAX_WALS)).filter(|&count| count > 0),
            log: self.log.clone().unwrap_or_default(),
            extensive_metrics: settings.text(&logging::METRICS) == "extensive",
            enable_pprof: settings.bool(&logging::ENABLE_PPROF),
            // It was checked before.
            audit: validate::audit(settings).unwrap_or_default(),
            tracing: tracing_settings(settings),
            features: gates::features(settings.list(&member::FEATURE_GATES)),
            warning_unary_request: or_default(settings, &logging::WARNING_UNARY_REQUEST_DURATION),
            watch_progress_interval: watch_progress_interval(settings),
            warning_apply: duration(&features::WARNING_APPLY_DURATION),
            learners_max: usize::try_from(settings.int(&features::MAX_LEARNERS)).unwrap_or(0),
            force_new_cluster: settings.bool(&features::FORCE_NEW_CLUSTER),
            unsafe_no_fsync: settings.bool(&features::UNSAFE_NO_FSYNC),
            hash_checks: hash_checks(settings),
            peer_tls: TlsFlags::of_peers(settings),
            client_tls: TlsFlags::of_clients(settings),
            auth: auth_settings(settings),
            access: access(settings),
            network: network(settings),
            json: settings.bool(&member::ENABLE_GRPC_GATEWAY),
            console: match settings.text(&security::CONSOLE) {
                "all" => Console::All,
                "off" => Console::Off,
                _ => Console::Local,
            },
            notices: Notices::default(),
            described: describe::Described::new(settings),
        }
    }

    /// Logs unusual limits, as etcd does while it starts.
    fn log_limits(&mut self, settings: &Settings) {
        let request = settings.uint(&member::MAX_REQUEST_BYTES);
        if request > REQUEST_BYTES_RECOMMENDED {
            let entry = Entry::new(Level::Warn, "exceeded recommended request limit")
                .with("max-request-bytes", request)
                .with("max-request-size", bytes_si(request))
                .with("recommended-request-bytes", REQUEST_BYTES_RECOMMENDED)
                .with(
                    "recommended-request-size",
                    bytes_si(REQUEST_BYTES_RECOMMENDED),
                );
            self.late(entry);
        }
        let quota = settings.int(&member::QUOTA_BACKEND_BYTES);
        if quota > QUOTA_BYTES_RECOMMENDED {
            let entry = Entry::new(Level::Warn, "quota exceeds the maximum value")
                .with("quota-name", "v3-applier")
                .with("quota-size-bytes", quota)
                .with("quota-size", bytes_si(quota.unsigned_abs()))
                .with("quota-maximum-size-bytes", QUOTA_BYTES_RECOMMENDED)
                .with(
                    "quota-maximum-size",
                    bytes_si(QUOTA_BYTES_RECOMMENDED.unsigned_abs()),
                );
            self.late(entry);
        }
        let threshold = settings.uint(&features::BOOTSTRAP_DEFRAG_THRESHOLD_MEGABYTES);
        if threshold > 0 {
            // A start never has anything to defragment. This is etcd's message for that case.
            let bytes = threshold.saturating_mul(1024 * 1024);
            let entry = Entry::new(Level::Info, "Skipping defragmentation")
                .with("bootstrap-defrag-threshold-bytes", bytes);
            self.late(entry);
        }
        let cost = settings.uint(&auth::BCRYPT_COST);
        if !BCRYPT_COSTS.contains(&cost) {
            let text = "use default bcrypt cost instead of the invalid given cost";
            let entry = Entry::new(Level::Warn, text)
                .with("min-cost", *BCRYPT_COSTS.start())
                .with("max-cost", *BCRYPT_COSTS.end())
                .with("default-cost", u64::from(BCRYPT_COST))
                .with("given-cost", cost);
            self.late(entry);
        }
        let interval = settings.duration(&features::WATCH_PROGRESS_NOTIFY_INTERVAL);
        if interval.0 > 0 && interval.to_std() < WATCH_PROGRESS_INTERVAL_MIN {
            let text = "adjusting watch progress notify interval to minimum period";
            let key = "min-watch-progress-notify-interval";
            self.late(Entry::new(Level::Warn, text).with(key, "100ms"));
        }
        for (flag, message, key, default) in [
            (
                &member::SNAPSHOT_COUNT,
                "updating snapshot-count to default",
                "snapshot-count",
                SNAPSHOT_COUNT,
            ),
            (
                &member::SNAPSHOT_CATCHUP_ENTRIES,
                "updating snapshot catch-up entries to default",
                "snapshot-catchup-entries",
                SNAPSHOT_CATCHUP_ENTRIES,
            ),
        ] {
            if settings.uint(flag) == 0 {
                let entry = Entry::new(Level::Info, message)
                    .with(&format!("given-{key}"), 0u64)
                    .with(&format!("updated-{key}"), default);
                self.late(entry);
            }
        }
    }
}

fn auth_settings(settings: &Settings) -> AuthSettings {
    let cost = settings.uint(&auth::BCRYPT_COST);
    let ttl_s = or(settings.uint(&auth::AUTH_TOKEN_TTL), AUTH_TOKEN_TTL_S);
    AuthSettings {
        token: settings.text(&auth::AUTH_TOKEN).to_owned(),
        token_ttl: Duration::from_secs(ttl_s),
        is_initial: settings.bool(&auth::INITIAL_AUTH),
        bcrypt_cost: if BCRYPT_COSTS.contains(&cost) {
            cost as u32
        } else {
            BCRYPT_COST
        },
    }
}

fn tracing_settings(settings: &Settings) -> Option<TracingSettings> {
    let text = |flag: &Flag| settings.text(flag).to_owned();
    let is_enabled = settings.bool(&tracing::ENABLE_DISTRIBUTED_TRACING);
    is_enabled.then(|| TracingSettings {
        address: text(&tracing::ADDRESS),
        service_name: text(&tracing::SERVICE_NAME),
        instance_id: text(&tracing::INSTANCE_ID),
        samples_per_million: u64::try_from(settings.int(&tracing::SAMPLING_RATE)).unwrap_or(0),
    })
}

fn hash_checks(settings: &Settings) -> HashChecks {
    let gates = settings.list(&member::FEATURE_GATES);
    let interval = settings.duration(&features::CORRUPT_CHECK_TIME).to_std();
    let compactions = settings.duration(&features::COMPACT_HASH_CHECK_TIME);
    HashChecks {
        at_start: gates::enabled(gates, "InitialCorruptCheck"),
        interval: (!interval.is_zero()).then_some(interval),
        compaction_interval: gates::unless_off(gates, "CompactHashCheck")
            .then(|| compactions.to_std()),
    }
}

fn or<T: Default + PartialEq>(value: T, default: T) -> T {
    if value == T::default() {
        default
    } else {
        value
    }
}

/// Replaces zero and negative values by the default, and raises others to the minimum.
fn watch_progress_interval(settings: &Settings) -> Duration {
    let given = settings.duration(&features::WATCH_PROGRESS_NOTIFY_INTERVAL);
    if given.0 <= 0 {
        return Duration::from_millis(WATCH_PROGRESS_INTERVAL_MS);
    }
    given.to_std().max(WATCH_PROGRESS_INTERVAL_MIN)
}

fn or_default(settings: &Settings, flag: &Flag) -> Duration {
    let value = settings.duration(flag);
    let default = || flag.default.parse().unwrap_or(value);
    if value.0 == 0 {
        default().to_std()
    } else {
        value.to_std()
    }
}

/// Sets the advertised URL to the address of this machine, if the listener is on all addresses and
/// the flag has its default. Returns whether it did.
fn advertise_host(settings: &mut Settings, host: &str, listen: &Flag, advertise: &Flag) -> bool {
    let advertised = &settings.urls(advertise).urls;
    let [only] = advertised.as_slice() else {
        return false;
    };
    let Some(listener) = settings.urls(listen).urls.first() else {
        return false;
    };
    let Ok(("0.0.0.0", port)) = listener.host_port() else {
        return false;
    };
    if only.to_string() != advertise.default {
        return false;
    }
    let host = if host.contains(':') {
        format!("[{host}]")
    } else {
        host.to_owned()
    };
    let Ok(url) = Url::parse(&format!("{}://{host}:{port}", only.scheme)) else {
        return false;
    };
    let source = settings.get(advertise).source;
    settings.put(advertise, Value::Urls(vec![url].into()), source);
    true
}

/// The same value, converted for the member.
fn retention(settings: &Settings) -> Option<Retention> {
    let kept = compaction_retention(settings).unwrap_or_default().0;
    if kept == 0 {
        return None;
    }
    Some(match settings.text(&clustering::AUTO_COMPACTION_MODE) {
        "periodic" => Retention::PeriodMs((kept as u64).div_ceil(1_000_000)),
        _ => Retention::Revisions(kept),
    })
}

/// The hosts and origins that HTTP requests may have.
fn access(settings: &Settings) -> AccessRules {
    let hosts = settings.list(&security::HOST_WHITELIST).to_vec();
    let origins = settings.urls(&security::CORS).texts.clone();
    let own = &settings.urls(&clustering::ADVERTISE_CLIENT_URLS).urls;
    AccessRules::new(hosts, origins).known_as(own.iter().map(|url| url.host.as_str()))
}

/// The settings of connections between members.
fn network(settings: &Settings) -> Network {
    let timeouts = [&member::RAFT_READ_TIMEOUT, &member::RAFT_WRITE_TIMEOUT];
    let [read, write] = timeouts.map(|flag| settings.duration(flag).to_std());
    let binds = gates::enabled(settings.list(&member::FEATURE_GATES), "SetMemberLocalAddr");
    let urls = &settings.urls(&clustering::INITIAL_ADVERTISE_PEER_URLS).urls;
    let address = |url: &Url| url.host_port().ok()?.0.parse::<IpAddr>().ok();
    let mut addresses = urls.iter().filter(|_| binds).filter_map(address);
    Network {
        silence: read.max(write),
        source: addresses.find(|address| !address.is_loopback() && !address.is_unspecified()),
    }
}

//! `tenet grpc-proxy start`: serves the API of another cluster.

use crate::running::DRAIN_MS;
use std::sync::Arc;
use std::time::Duration;
use tenet_api::metrics::Collectors;
use tenet_api::{Front, Options};
use tenet_base::limits;
use tenet_cli::go::{Url, quote};
use tenet_cli::log::{Entry, Level};
use tenet_cli::settings::Settings;
use tenet_client::{Client, Config, KeepAlive};
use tenet_proxy::{Proxy, ProxyOptions, Registration};
use tenet_tls::ServerTls;
use tenet_transport::{
    AccessRules, GrpcOptions, Listener, Role, ServeOptions, Serving, SocketOptions, connections_max,
};

use super::pages::ProxyPages;
use super::{Failure, flags, run_until_signal, srv, tls};
use crate::init::{self, Received, Signals};
use crate::log;

/// Time between two checks of a proxy whether the cluster has a leader.
const PROXY_LEADER_CHECK_MS: u64 = 100;

/// The time to get the member list.
const SYNC_PATIENCE: Duration = Duration::from_secs(5);

/// Runs the proxy until a signal arrives.
///
/// # Errors
/// Why it cannot start, as text for the terminal.
pub(super) fn run(settings: &Settings) -> Result<(), Failure> {
    let options = options(settings)?;
    let level = match settings.bool(&flags::DEBUG) {
        true => Level::Debug,
        false => Level::Info,
    };
    run_until_signal(level, serve(settings, &options))
}

/// Checks the flags whose values etcd checks.
fn options(settings: &Settings) -> Result<ProxyOptions, String> {
    let advertised = settings.text(&flags::ADVERTISE_CLIENT_URL).to_owned();
    let prefix = settings.text(&flags::RESOLVER_PREFIX);
    let ttl_seconds = settings.int(&flags::RESOLVER_TTL);
    if !prefix.is_empty() && ttl_seconds < 1 {
        return Err(format!("invalid resolver-ttl {ttl_seconds}"));
    }
    if prefix.is_empty() && ttl_seconds > 0 {
        return Err(format!("invalid resolver-prefix {}", quote(prefix)));
    }
    if !prefix.is_empty() && advertised.is_empty() {
        return Err(format!(
            "invalid advertise-client-url {}",
            quote(&advertised)
        ));
    }
    Ok(ProxyOptions {
        namespace: settings.text(&flags::NAMESPACE).to_owned(),
        advertised,
        registration: (!prefix.is_empty()).then(|| Registration {
            prefix: prefix.to_owned(),
            ttl_seconds,
        }),
        ordered: settings.bool(&flags::SERIALIZABLE_ORDERING),
    })
}

async fn serve(settings: &Settings, options: &ProxyOptions) -> Result<Received, Failure> {
    let mut signals = Signals::catch().map_err(|error| error.to_string())?;
    let address = settings.text(&flags::LISTEN_ADDR);
    let tls = tls::for_clients(settings, address)?;
    let scheme = if tls.is_some() { "https" } else { "http" };
    let listener = listen(&format!("{scheme}://{address}"))?;
    let message = "listening for gRPC proxy client requests";
    log::write(&Entry::new(Level::Info, message).with("address", address));
    let metrics = match settings.text(&flags::METRICS_ADDR) {
        "" => None,
        url => Some(listen(url)?),
    };
    let client = client(settings).await?;
    let interval = settings.duration(&flags::ENDPOINTS_AUTO_SYNC_INTERVAL);
    if interval.0 > 0 {
        tokio::spawn(sync_endpoints(client.clone(), interval.to_std()));
    }
    let front = Front::new(Proxy::new(&client, options), calls());
    let pages = ProxyPages::new(front.clone(), one_member(&client)?);
    let serving = Serving::new(front, serve_options(settings, tls, pages)?);
    serving.listen(listener, Role::Client);
    if let Some(metrics) = metrics {
        let entry = Entry::new(Level::Info, "gRPC proxy listening for metrics");
        log::write(&entry.with("address", settings.text(&flags::METRICS_ADDR)));
        serving.listen(metrics, Role::ClientHttp);
    }
    log::write(&Entry::new(Level::Info, "started gRPC proxy").with("address", address));
    init::notify();
    let signal = signals.next().await;
    let entry = Entry::new(Level::Info, "received signal; shutting down");
    log::write(&entry.with("signal", signal.name));
    let grace = Duration::from_millis(DRAIN_MS);
    serving.stop(grace).await;
    let message = "stop listening gRPC proxy client requests";
    log::write(&Entry::new(Level::Info, message).with("address", address));
    Ok(signal)
}

fn listen(url: &str) -> Result<Listener, String> {
    let options = SocketOptions { reuse_port: false };
    let url = Url::parse(url).map_err(|error| error.to_string())?;
    Listener::bind(&url, options).map_err(|error| error.to_string())
}

/// The client for the cluster.
async fn client(settings: &Settings) -> Result<Client, String> {
    let tls = tls::for_cluster(settings)?;
    let found = srv::find(settings, tls.as_ref()).await?;
    let mut config = if found.is_empty() {
        let endpoints = settings.list(&flags::ENDPOINTS);
        Config::new(endpoints.iter().map(|endpoint| endpoint.trim()))
    } else {
        Config::new(found.into_iter().map(|member| member.url))
    };
    config.tls = tls;
    config.keep_alive = KeepAlive::after(
        settings.duration(&flags::DIAL_KEEPALIVE_TIME).to_std(),
        settings.duration(&flags::DIAL_KEEPALIVE_TIMEOUT).to_std(),
    );
    config.limit_messages(
        settings.int(&flags::MAX_SEND_BYTES),
        settings.int(&flags::MAX_RECV_BYTES),
    );
    Client::new(config).map_err(|error| error.to_string())
}

/// Updates the endpoints from time to time (`--endpoints-auto-sync-interval`).
async fn sync_endpoints(client: Client, interval: Duration) {
    let client = client.with_timeout(SYNC_PATIENCE);
    loop {
        tokio::time::sleep(interval).await;
        if let Err(error) = client.sync_endpoints().await {
            let entry = Entry::new(Level::Info, "Auto sync endpoints failed.");
            log::write(&entry.with("error", error));
        }
    }
}

/// A client for the endpoint whose metrics are shown: any, but always the same one.
fn one_member(client: &Client) -> Result<Client, String> {
    let endpoints = client.endpoints();
    let chosen = std::process::id() as usize % endpoints.len();
    let member = client.at(&*endpoints[chosen]);
    member.map_err(|error| error.to_string())
}

/// Calls are slow if the cluster is, which logs that itself.
fn calls() -> Options {
    Options {
        slow_request: Duration::MAX,
        extensive_metrics: true,
        audit: None,
        tracer: None,
    }
}

fn serve_options(
    settings: &Settings,
    tls: Option<ServerTls>,
    pages: ProxyPages,
) -> Result<ServeOptions, String> {
    let duration = |flag| settings.duration(flag).to_std();
    let or_never = |time: Duration| if time.is_zero() { Duration::MAX } else { time };
    let streams_max = settings.uint(&flags::MAX_CONCURRENT_STREAMS);
    Ok(ServeOptions {
        grpc: GrpcOptions {
            message_bytes_max: limits::PROXY_REQUEST_BYTES_MAX,
            streams_max: u32::try_from(streams_max).unwrap_or(u32::MAX),
            ping_interval_min: duration(&flags::GRPC_KEEPALIVE_MIN_TIME),
            keepalive_interval: duration(&flags::GRPC_KEEPALIVE_INTERVAL),
            keepalive_timeout: or_never(duration(&flags::GRPC_KEEPALIVE_TIMEOUT)),
        },
        connections_max: connections_max()?,
        access: AccessRules::default().known_as([settings.text(&flags::ADVERTISE_CLIENT_URL)]),
        tls,
        collectors: Collectors::default(),
        pages: Some(Arc::new(pages)),
        json: false,
        election_timeout: Duration::from_millis(PROXY_LEADER_CHECK_MS),
    })
}

//! `tenet gateway start`: forwards TCP connections to the members of a cluster.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;
use tenet_cli::go::url::split_host_port;
use tenet_cli::go::{GoDuration, quote};
use tenet_cli::log::{Entry, Level};
use tenet_cli::settings::Settings;
use tenet_proxy::{Gateway, Target};
use tenet_tls::ClientFlags;
use tokio::net::{TcpListener, lookup_host};

use super::{Failure, flags, run_until_signal, srv};
use crate::init::{self, Received, Signals};
use crate::log;

/// How long a member rests if the flag is 0.
const REST: Duration = Duration::from_secs(5 * 60);

/// Runs the gateway until a signal arrives.
///
/// # Errors
/// Why it cannot start, as text for the terminal.
pub(super) fn run(settings: &Settings) -> Result<(), Failure> {
    run_until_signal(Level::Info, serve(settings))
}

async fn serve(settings: &Settings) -> Result<Received, Failure> {
    let args: Vec<String> = std::env::args_os()
        .map(|arg| arg.to_string_lossy().into_owned())
        .collect();
    log::write(&Entry::new(Level::Info, "Running: ").with("args", args));
    let mut signals = Signals::catch().map_err(|error| error.to_string())?;
    let targets = targets(settings).await?;
    let address = settings.text(&flags::LISTEN_ADDR);
    check_targets(address, &targets).await?;
    let listener = TcpListener::bind(address).await;
    let listener = listener.map_err(|error| {
        let reason = tenet_cli::go::error_words(&error);
        format!("listen tcp {address}: bind: {reason}")
    })?;
    let shown: Vec<String> = targets.iter().map(ToString::to_string).collect();
    let rest = match settings.duration(&flags::RETRY_DELAY) {
        GoDuration(..=0) => REST,
        given => given.to_std(),
    };
    let gateway = Gateway::new(targets, rest);
    init::notify();
    let ready = Entry::new(Level::Info, "ready to proxy client requests");
    log::write(&ready.with("endpoints", shown));
    tokio::select! {
        () = gateway.run(listener) => unreachable!("a gateway runs for ever"),
        signal = signals.next() => Ok(signal),
    }
}

/// The members from the SRV records of `--discovery-srv`, or else from `--endpoints`.
async fn targets(settings: &Settings) -> Result<Vec<Target>, Failure> {
    let tls = ClientFlags {
        trusted_ca: settings.text(&flags::GATEWAY_CA).to_owned(),
        ..ClientFlags::default()
    };
    let tls = tls.tls().map_err(|error| error.to_string())?;
    let found = srv::find(settings, tls.as_ref()).await?;
    if found.is_empty() {
        let given = settings.list(&flags::ENDPOINTS).iter();
        return given.map(|text| target(text)).collect();
    }
    let found = found.into_iter().map(|member| member.record);
    let targets = found.map(|record| Target {
        host: record.host,
        port: record.port,
        priority: record.priority,
        weight: record.weight,
    });
    Ok(targets.collect())
}

/// The member that an endpoint names, with or without a scheme.
fn target(endpoint: &str) -> Result<Target, Failure> {
    let address = match endpoint.split_once("://") {
        Some((_, rest)) => rest.split('/').next().unwrap_or(rest),
        None => endpoint,
    };
    let wrong = || Failure::Stdout(format!("error parsing endpoint {}", quote(address)));
    let (host, port) = split_host_port(address).map_err(|_| wrong())?;
    Ok(Target {
        host: host.to_owned(),
        port: port.parse().map_err(|_| wrong())?,
        priority: 0,
        weight: 0,
    })
}

/// Checks that all hosts resolve, and that none is the gateway itself.
async fn check_targets(address: &str, targets: &[Target]) -> Result<(), Failure> {
    let (host, port) = split_host_port(address)
        .map_err(|_| Failure::Stdout(format!("failed to validate listen address: {address}")))?;
    let failed = || Failure::Stdout(format!("failed to resolve listen host: {host}"));
    let own = resolve(host).await.ok_or_else(failed)?;
    for target in targets {
        let failed =
            || Failure::Stdout(format!("failed to resolve endpoint host: {}", target.host));
        let found = resolve(&target.host).await.ok_or_else(failed)?;
        if target.port.to_string() != port {
            continue;
        }
        if let Some(same) = found.intersection(&own).next() {
            let (host, port) = (&target.host, target.port);
            return Err(Failure::Stdout(format!(
                "SRV or endpoint ({host}:{port}->{same}:{port}) should not resolve to the gateway \
                 listen addr ({address})"
            )));
        }
    }
    if targets.is_empty() {
        return Err(Failure::Stdout("no endpoints found".to_owned()));
    }
    Ok(())
}

/// The addresses of a host; `None` if it has none.
async fn resolve(host: &str) -> Option<BTreeSet<IpAddr>> {
    let found = lookup_host((host, 0)).await.ok()?;
    let found: BTreeSet<IpAddr> = found.map(|address| address.ip()).collect();
    (!found.is_empty()).then_some(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_may_have_a_scheme() {
        for (text, shown) in [
            ("127.0.0.1:1", "127.0.0.1:1"),
            ("https://h:1", "h:1"),
            ("http://[::1]:1/path", "[::1]:1"),
        ] {
            assert_eq!(target(text).unwrap().to_string(), shown);
        }
        let Err(Failure::Stdout(error)) = target("h") else {
            panic!("an endpoint without a port")
        };
        assert_eq!(error, "error parsing endpoint \"h\"");
    }

    #[tokio::test]
    async fn the_gateway_is_not_its_own_member() {
        let own = [target("127.0.0.1:7").unwrap()];
        assert!(check_targets("127.0.0.1:8", &own).await.is_ok());
        let Err(Failure::Stdout(error)) = check_targets("127.0.0.1:7", &own).await else {
            panic!("it would call itself")
        };
        assert!(error.ends_with("should not resolve to the gateway listen addr (127.0.0.1:7)"));
    }
}

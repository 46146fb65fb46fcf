//! The metrics that only the server knows: of its peers, certificates and feature gates.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use tenet_api::metrics::{Collectors, Page};
use tenet_node::Peers;

use crate::config::{Feature, ServerConfig};

/// Adds them to the page.
pub(crate) fn add(config: &ServerConfig, peers: &Arc<Peers>, collectors: &mut Collectors) {
    let measured = Arc::clone(peers);
    collectors.add(move |page| measured.collect(page));
    add_certificates(config, collectors);
    if config.audit.is_some() {
        collectors.add(crate::audit::collect);
    }
    let features = config.features.clone();
    collectors.add(move |page| collect_features(&features, page));
}

/// What the report of a member's health needs beside the metrics of the member.
pub(crate) fn health(config: &ServerConfig) -> Collectors {
    let mut collectors = Collectors::default();
    collectors.add(tenet_transport::collect_process);
    add_certificates(config, &mut collectors);
    collectors
}

fn add_certificates(config: &ServerConfig, collectors: &mut Collectors) {
    let tls = [("client", &config.client_tls), ("peer", &config.peer_tls)];
    let named = tls.into_iter();
    let certificates: Vec<(&str, PathBuf)> = named
        .filter_map(|(listener, tls)| Some((listener, tls.certificate()?.to_owned())))
        .collect();
    collectors.add(move |page| collect_certificates(&certificates, page));
}

fn collect_certificates(certificates: &[(&str, PathBuf)], page: &mut Page) {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let now_s = now.map_or(0.0, |now| now.as_secs_f64());
    for (listener, path) in certificates {
        // A file that cannot be read fails the handshakes, which are logged.
        if let Ok(end_s) = tenet_tls::expiry_unix_s(path) {
            let days = (end_s as f64 - now_s) / 86_400.0;
            let name = "tenet_tls_certificate_days_left";
            page.gauges(name, "Days until the end of a certificate.")
                .row(&[("listener", listener)], days);
        }
    }
}

fn collect_features(features: &[Feature], page: &mut Page) {
    let name = "etcd_server_feature_enabled";
    let mut rows = page.gauges(name, "Whether a feature gate is enabled.");
    for feature in features {
        let labels = [("name", feature.name), ("stage", feature.stage)];
        rows.row(&labels, f64::from(u8::from(feature.enabled)));
    }
}

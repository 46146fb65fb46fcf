//! The metrics that only the server knows: of its peers, certificates and feature gates.

use std::sync::Arc;

use tenet_api::metrics::{Collectors, Page};
use tenet_node::Peers;

use crate::config::{Feature, ServerConfig};
use crate::expiry::Expiry;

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
    let expiry = Expiry::of(config);
    collectors.add(move |page| expiry.collect(page));
}

fn collect_features(features: &[Feature], page: &mut Page) {
    let name = "etcd_server_feature_enabled";
    let mut rows = page.gauges(name, "Whether a feature gate is enabled.");
    for feature in features {
        let labels = [("name", feature.name), ("stage", feature.stage)];
        rows.row(&labels, f64::from(u8::from(feature.enabled)));
    }
}

//! Tests that known incidents of other systems, planted one at a time in whole clusters, are each
//! found within a limited number of seeds.

use tenet_base::incidents::{Incident, plant};
use tenet_sim::cluster::play;

use super::silence_this_thread;

/// Most seeds for each incident. The rarest shows in one of some fifty clusters.
const CLUSTERS_MAX: u64 = 400;

#[test]
fn every_incident_is_found_in_whole_clusters() {
    silence_this_thread();
    let mut missed = Vec::new();
    for incident in Incident::ALL {
        plant(Some(incident));
        let found = (0..CLUSTERS_MAX).find_map(|seed| {
            let violation = play(seed).violations.into_iter().next();
            violation.map(|violation| (seed + 1, violation))
        });
        plant(None);
        match found {
            Some((seeds, violation)) => {
                let words: String = violation.chars().take(160).collect();
                println!("{incident:?}, after {seeds} seeds: {words}");
            }
            None => missed.push(incident),
        }
    }
    assert!(missed.is_empty(), "not found: {missed:?}");
}

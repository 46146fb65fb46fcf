//! The names with the most requests, in bounded memory.
//!
//! This is the algorithm Space-Saving (Metwally, Agrawal and El Abbadi 2005): a new name takes the
//! place of the least busy one, and ranks as if it had made the requests of that one too. So a name
//! with more than a share of 1 / [`ACTIVITY_NAMES_MAX`] of all requests is always there. Only the
//! requests that were seen since it came are reported, never more than it has made.

use super::Requests;
use std::collections::HashMap;
use std::sync::Arc;
use tenet_base::limits::ACTIVITY_NAMES_MAX;

#[derive(Clone, Debug, Default)]
pub(crate) struct Busiest {
    places: HashMap<Arc<[u8]>, usize>,
    names: Vec<Ranked>,
}

#[derive(Clone, Debug)]
struct Ranked {
    name: Arc<[u8]>,
    requests: Requests,
    /// The rank that it took over.
    inherited: u64,
}

impl Ranked {
    fn rank(&self) -> u64 {
        self.inherited + self.requests.total()
    }
}

impl Busiest {
    pub(crate) fn add(&mut self, name: &[u8], requests: Requests) {
        if let Some(at) = self.places.get(name) {
            self.names[*at].requests += requests;
            return;
        }
        let mut new = Ranked {
            name: name.into(),
            requests,
            inherited: 0,
        };
        let at = if self.names.len() < ACTIVITY_NAMES_MAX {
            self.names.push(new.clone());
            self.names.len() - 1
        } else {
            let ranks = self.names.iter().map(Ranked::rank).enumerate();
            let (at, least) = ranks.min_by_key(|(_, rank)| *rank).unwrap_or_default();
            new.inherited = least;
            self.places.remove(&self.names[at].name);
            self.names[at] = new.clone();
            at
        };
        self.places.insert(new.name, at);
    }

    pub(crate) fn merge(&mut self, other: &Busiest) {
        for ranked in &other.names {
            self.add(&ranked.name, ranked.requests);
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&[u8], Requests)> {
        let names = self.names.iter();
        names.map(|ranked| (&*ranked.name, ranked.requests))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reads(reads: u64) -> Requests {
        Requests { reads, writes: 0 }
    }

    #[test]
    fn busy_names_stay_among_very_many_others() {
        let mut busiest = Busiest::default();
        for round in 0..20_000_u32 {
            busiest.add(format!("once/{round}").as_bytes(), reads(1));
            if round % 50 == 0 {
                busiest.add(b"busy", reads(1));
            }
        }
        assert_eq!(busiest.names.len(), ACTIVITY_NAMES_MAX);
        assert_eq!(busiest.places.len(), ACTIVITY_NAMES_MAX);
        let (_, busy) = busiest.iter().max_by_key(|(_, r)| r.reads).expect("some");
        assert!((300..=400).contains(&busy.reads), "{busy:?}");
        assert!(busiest.iter().any(|(name, _)| name == b"busy"));
    }

    #[test]
    fn merged_numbers_are_sums() {
        let (mut one, mut other) = (Busiest::default(), Busiest::default());
        one.add(b"a", reads(1));
        other.add(b"a", reads(2));
        other.add(b"b", reads(4));
        one.merge(&other);
        let mut all: Vec<_> = one
            .iter()
            .map(|(name, r)| (name.to_vec(), r.reads))
            .collect();
        all.sort();
        assert_eq!(all, [(b"a".to_vec(), 3), (b"b".to_vec(), 4)]);
    }
}

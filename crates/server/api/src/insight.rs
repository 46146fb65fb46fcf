//! The service for what etcd has no request for: what the clients do, and what fills the store.

use crate::activity::DIRECTORY_DEPTH_MAX;
use crate::activity::{Busiest, Requests};
use crate::{Backend, Call, Front, InsightService, Status};
use bytes::Bytes;
use std::collections::{HashMap, HashSet};
use tenet_base::directory::directory_of;
use tenet_proto::tenetpb::{self as pb, Directory, Requester, TopRequest, TopResponse};

/// Length of the lists in a response about activity.
const TOP_ENTRIES_MAX: usize = 1_000;

/// The length of the lists unless the request has one.
const ENTRIES_DEFAULT: usize = 20;

impl<B: Backend> InsightService for Front<B> {
    async fn top(&self, _: &Call, request: TopRequest) -> Result<TopResponse, Status> {
        let depth = match request.depth as usize {
            0 => 2,
            depth => depth.min(DIRECTORY_DEPTH_MAX),
        };
        let max = match request.limit as usize {
            0 => ENTRIES_DEFAULT,
            limit => limit.min(TOP_ENTRIES_MAX),
        };
        let backend = self.backend();
        let mut directories: HashMap<Bytes, Directory> = HashMap::new();
        if request.sizes {
            let sizes = backend.directory_sizes(depth, max).await?;
            directories.extend(sizes.into_iter().map(|size| (size.name.clone(), size)));
        }
        let (latest, window) = self.activity().latest();
        for (name, requests) in latest.directories[depth - 1].iter() {
            at(&mut directories, name).requests = Some(message(requests));
        }
        for key in backend.watched_keys() {
            at(&mut directories, directory_of(&key, depth)).watches += 1;
        }
        Ok(TopResponse {
            header: Some(backend.header()),
            window_ms: window.as_millis() as u64,
            requests: Some(message(latest.requests)),
            directories: foremost(directories.into_values().collect(), max),
            users: requesters(&latest.users, max),
            clients: requesters(&latest.clients, max),
        })
    }

    async fn slow(&self, _: &Call, _: pb::SlowRequest) -> Result<pb::SlowResponse, Status> {
        let log = self.slow_log();
        Ok(pb::SlowResponse {
            header: Some(self.backend().header()),
            threshold_us: log.threshold.as_micros() as u64,
            calls: log.latest(),
        })
    }
}

fn at<'a>(directories: &'a mut HashMap<Bytes, Directory>, name: &[u8]) -> &'a mut Directory {
    if !directories.contains_key(name) {
        let name = Bytes::copy_from_slice(name);
        let directory = Directory {
            name: name.clone(),
            ..Directory::default()
        };
        directories.insert(name, directory);
    }
    directories.get_mut(name).expect("inserted above")
}

fn message(Requests { reads, writes }: Requests) -> pb::Requests {
    pb::Requests { reads, writes }
}

fn total(requests: Option<&pb::Requests>) -> u64 {
    requests.map_or(0, |requests| requests.reads + requests.writes)
}

/// The first directories in each order that a reader may want: by requests, watches and bytes.
fn foremost(mut all: Vec<Directory>, max: usize) -> Vec<Directory> {
    let orders: [fn(&Directory) -> u64; 3] = [
        |directory| directory.bytes,
        |directory| directory.watches,
        |directory| total(directory.requests.as_ref()),
    ];
    let mut chosen = HashSet::new();
    for order in orders {
        all.sort_by(|a, b| (order(b), &a.name).cmp(&(order(a), &b.name)));
        let first = all
            .iter()
            .take(max)
            .filter(|directory| order(directory) > 0);
        chosen.extend(first.map(|directory| directory.name.clone()));
    }
    all.retain(|directory| chosen.contains(&directory.name));
    all
}

fn requesters(busiest: &Busiest, max: usize) -> Vec<Requester> {
    let requester = |(name, requests): (&[u8], Requests)| Requester {
        name: String::from_utf8_lossy(name).into_owned(),
        requests: Some(message(requests)),
    };
    let mut all: Vec<Requester> = busiest.iter().map(requester).collect();
    all.sort_by(|a, b| {
        let order = |one: &Requester| total(one.requests.as_ref());
        (order(b), &a.name).cmp(&(order(a), &b.name))
    });
    all.truncate(max);
    all
}

//! Joins the answers of the members, and shows them.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde_json::{Value, json};
use tenet_cli::go::quote;
use tenet_cli::print::size::bytes_si;
use tenet_cli::print::table;
use tenet_proto::tenetpb::{Directory, Requester, Requests, TopResponse};

/// The order of the directories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    Requests,
    Bytes,
    Keys,
    Watches,
}

impl Order {
    pub(super) fn parse(name: &str) -> Result<Order, String> {
        Ok(match name.trim().to_ascii_lowercase().as_str() {
            "requests" => Order::Requests,
            "bytes" => Order::Bytes,
            "keys" => Order::Keys,
            "watches" => Order::Watches,
            _ => {
                return Err(format!(
                    "cannot sort by {name:?}: there are requests, bytes, keys and watches"
                ));
            }
        })
    }
}

/// Requests per second.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Rate {
    reads: f64,
    writes: f64,
}

impl Rate {
    fn add(&mut self, requests: Option<&Requests>, window_ms: u64) {
        if let Some(requests) = requests {
            let per_second = |count: u64| count as f64 * 1e3 / window_ms.max(1) as f64;
            self.reads += per_second(requests.reads);
            self.writes += per_second(requests.writes);
        }
    }

    fn total(self) -> f64 {
        self.reads + self.writes
    }
}

/// A directory and the requests to it.
#[derive(Clone, Debug, Default)]
struct Row {
    rate: Rate,
    watches: u64,
    /// Only its keys, revisions and bytes count.
    size: Directory,
}

/// What all members together have answered.
#[derive(Clone, Debug, Default)]
pub(super) struct Summary {
    /// How many members have responded.
    members: usize,
    rate: Rate,
    directories: BTreeMap<Bytes, Row>,
    users: BTreeMap<String, Rate>,
    clients: BTreeMap<String, Rate>,
}

impl Summary {
    /// Joins the answers with the sizes of directories, which were measured apart.
    pub(super) fn of(answers: &[TopResponse], sizes: &[Directory]) -> Summary {
        let mut all = Summary {
            members: answers.len(),
            ..Summary::default()
        };
        for answer in answers {
            let window_ms = answer.window_ms;
            all.rate.add(answer.requests.as_ref(), window_ms);
            for directory in &answer.directories {
                let row = all.directories.entry(directory.name.clone()).or_default();
                row.rate.add(directory.requests.as_ref(), window_ms);
                row.watches += directory.watches;
            }
            add_all(&mut all.users, &answer.users, window_ms);
            add_all(&mut all.clients, &answer.clients, window_ms);
        }
        for size in sizes.iter().filter(|size| size.revisions > 0) {
            let row = all.directories.entry(size.name.clone()).or_default();
            row.size = size.clone();
        }
        all
    }

    fn rows(&self, order: Order, limit: usize) -> Vec<(&Bytes, &Row)> {
        let mut rows: Vec<_> = self.directories.iter().collect();
        let rank = |row: &Row| match order {
            Order::Requests => row.rate.total(),
            Order::Bytes => row.size.bytes as f64,
            Order::Keys => row.size.keys as f64,
            Order::Watches => row.watches as f64,
        };
        // Without requests the largest come first.
        rows.sort_by(|(_, a), (_, b)| {
            let by_size = b.size.bytes.cmp(&a.size.bytes);
            rank(b).total_cmp(&rank(a)).then(by_size)
        });
        rows.truncate(limit);
        rows
    }

    pub(super) fn text(&self, order: Order, limit: usize, members: usize) -> String {
        let directories: Vec<Vec<String>> = self
            .rows(order, limit)
            .into_iter()
            .map(|(name, row)| {
                vec![
                    shown(name),
                    count(row.rate.reads),
                    count(row.rate.writes),
                    row.watches.to_string(),
                    row.size.keys.to_string(),
                    row.size.revisions.to_string(),
                    bytes_si(row.size.bytes),
                ]
            })
            .collect();
        let headings = [
            "directory",
            "reads/s",
            "writes/s",
            "watches",
            "keys",
            "revisions",
            "bytes",
        ];
        let responded = match self.members {
            1 if members == 1 => "1 member".to_owned(),
            all if all == members => format!("{all} members"),
            some => format!("{some} of {members} members responded"),
        };
        let mut text = format!(
            "{responded}, {} reads and {} writes per second\n",
            count(self.rate.reads),
            count(self.rate.writes),
        );
        text += &table::render(&headings, &directories);
        for (heading, names) in [("user", &self.users), ("client", &self.clients)] {
            if !names.is_empty() {
                text += &table::render(&[heading, "reads/s", "writes/s"], &busiest(names));
            }
        }
        text
    }

    pub(super) fn json(&self, order: Order, limit: usize) -> Value {
        let directories = self.rows(order, limit).into_iter();
        let directories = directories.map(|(name, row)| {
            json!({
                "directory": String::from_utf8_lossy(name),
                "reads_per_second": row.rate.reads,
                "writes_per_second": row.rate.writes,
                "watches": row.watches,
                "keys": row.size.keys,
                "revisions": row.size.revisions,
                "bytes": row.size.bytes,
            })
        });
        let named = |names: &BTreeMap<String, Rate>| -> Vec<Value> {
            let named = |(name, rate): (&String, &Rate)| {
                json!({
                    "name": name,
                    "reads_per_second": rate.reads,
                    "writes_per_second": rate.writes,
                })
            };
            names.iter().map(named).collect()
        };
        json!({
            "reads_per_second": self.rate.reads,
            "writes_per_second": self.rate.writes,
            "directories": directories.collect::<Vec<_>>(),
            "users": named(&self.users),
            "clients": named(&self.clients),
        })
    }
}

fn add_all(names: &mut BTreeMap<String, Rate>, requesters: &[Requester], window_ms: u64) {
    for requester in requesters {
        let rate = names.entry(requester.name.clone()).or_default();
        rate.add(requester.requests.as_ref(), window_ms);
    }
}

/// The first five.
fn busiest(names: &BTreeMap<String, Rate>) -> Vec<Vec<String>> {
    let mut names: Vec<_> = names.iter().collect();
    names.sort_by(|(_, a), (_, b)| b.total().total_cmp(&a.total()));
    let row = |(name, rate): (&String, &Rate)| {
        vec![
            shown(name.as_bytes()),
            count(rate.reads),
            count(rate.writes),
        ]
    };
    names.into_iter().take(5).map(row).collect()
}

/// A number of requests per second; a single digit has a decimal.
fn count(rate: f64) -> String {
    match rate {
        0.0 => "0".to_owned(),
        rate if rate < 9.95 => format!("{rate:.1}"),
        rate => format!("{rate:.0}"),
    }
}

/// A name as text, quoted if a terminal would not show it as it is.
fn shown(name: &[u8]) -> String {
    match std::str::from_utf8(name) {
        Ok("") => "(no directory)".to_owned(),
        Ok(name) if !name.contains(char::is_control) => name.to_owned(),
        _ => quote(&String::from_utf8_lossy(name)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(directory: &'static str, reads: u64, writes: u64, bytes: u64) -> TopResponse {
        let requests = Some(Requests { reads, writes });
        TopResponse {
            window_ms: 2_000,
            requests,
            directories: vec![Directory {
                name: Bytes::from_static(directory.as_bytes()),
                requests,
                revisions: bytes,
                bytes,
                ..Directory::default()
            }],
            clients: vec![Requester {
                name: "10.0.0.1".to_owned(),
                requests,
            }],
            ..TopResponse::default()
        }
    }

    fn names(summary: &Summary, order: Order) -> Vec<String> {
        let rows = summary.rows(order, 9).into_iter();
        rows.map(|(name, _)| shown(name)).collect()
    }

    #[test]
    fn members_add_up() {
        let answers = [answer("/a/", 10, 2, 0), answer("/a/", 6, 0, 0)];
        let summary = Summary::of(&answers, &[]);
        let text = summary.text(Order::Requests, 9, 2);
        let first = "2 members, 8.0 reads and 1.0 writes per second\n";
        assert!(text.starts_with(first), "{text}");
        assert_eq!(text.matches("/a/").count(), 1, "{text}");
        let text = summary.text(Order::Requests, 9, 3);
        assert!(text.starts_with("2 of 3 members responded, "), "{text}");
    }

    #[test]
    fn directories_have_the_requested_order() {
        let answers = [answer("/hot/", 9, 9, 1), answer("/large/", 1, 0, 5_000)];
        let sizes = [&answers[0].directories[..], &answers[1].directories].concat();
        let summary = Summary::of(&answers, &sizes);
        assert_eq!(names(&summary, Order::Requests), ["/hot/", "/large/"]);
        assert_eq!(names(&summary, Order::Bytes), ["/large/", "/hot/"]);
        assert!(Order::parse("size").is_err());
    }

    #[test]
    fn directories_without_requests_are_shown_with_their_size() {
        let sizes = answer("/a/", 1, 1, 7).directories;
        let summary = Summary::of(&[answer("/b/", 1, 1, 0)], &sizes);
        assert_eq!(names(&summary, Order::Bytes), ["/a/", "/b/"]);
        assert_eq!(names(&summary, Order::Requests), ["/b/", "/a/"]);
    }

    #[test]
    fn names_cannot_control_the_terminal() {
        assert_eq!(shown(b"/a\x1b[2J/"), r#""/a\x1b[2J/""#);
        assert_eq!(shown(b""), "(no directory)");
    }
}

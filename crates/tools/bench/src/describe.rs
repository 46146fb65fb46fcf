//! Describes a run in its report: its name, a line for people, and its options.

use serde_json::{Value, json};

use crate::key::Order;
use crate::options::{Call, Common, LeasePart, Leases, Load, Pages, Space, Target, Watching};

/// The description of a command in its report.
pub(crate) trait Describe {
    fn common(&self) -> &Common;
    /// The name of the command.
    fn operation(&self) -> &'static str;
    /// A line for people.
    fn title(&self) -> String;
    /// All options that influence the result.
    fn options(&self) -> Value;
}

impl Describe for Load {
    fn common(&self) -> &Common {
        &self.common
    }

    fn operation(&self) -> &'static str {
        match self.call {
            Call::Put { .. } => "put",
            Call::Txn { .. } => "txn",
            Call::Delete { .. } => "delete",
            Call::Range { .. } => "range",
            Call::Queue { .. } => "queue",
        }
    }

    fn title(&self) -> String {
        let call = match &self.call {
            Call::Put {
                space,
                value_size,
                is_json,
                leases,
                prev_kv,
            } => {
                let form = match (is_json, leases) {
                    (true, _) => " as JSON",
                    (_, 1..) => " with leases",
                    _ => "",
                };
                let previous = if *prev_kv {
                    ", returning the previous"
                } else {
                    ""
                };
                format!(
                    "put {} B keys, {value_size} B values{form}{previous}",
                    space.key_size
                )
            }
            Call::Txn { space, value_size } => {
                format!("txn {} B keys, {value_size} B values", space.key_size)
            }
            Call::Delete { space } => format!("delete {} B keys", space.key_size),
            Call::Queue { space, ask } => {
                format!("queue ({}), {} B keys", ask.name(), space.key_size)
            }
            Call::Range {
                space,
                serializable,
                limit,
            } => format!(
                "{} range of {limit}, {} B keys",
                if *serializable {
                    "serializable"
                } else {
                    "linearizable"
                },
                space.key_size,
            ),
        };
        let rate = self
            .rate
            .map_or(String::new(), |rate| format!(", {rate}/s"));
        format!(
            "{call}, {} connections x {} clients{rate}",
            self.connections, self.clients
        )
    }

    fn options(&self) -> Value {
        let mut options = json!({
            "connections": self.connections,
            "clients": self.clients,
            "threads": self.threads,
            "warm_up_s": self.warm_up.as_secs_f64(),
            "rate": self.rate,
            "timeout_s": self.common.timeout.map(|timeout| timeout.as_secs_f64()),
        });
        match &self.call {
            Call::Put {
                space,
                value_size,
                is_json,
                leases,
                prev_kv,
            } => {
                options["keys"] = space.json();
                options["value_size"] = (*value_size).into();
                options["gateway"] = (*is_json).into();
                options["leases"] = (*leases).into();
                options["prev_kv"] = (*prev_kv).into();
            }
            Call::Range {
                space,
                serializable,
                limit,
            } => {
                options["keys"] = space.json();
                options["serializable"] = (*serializable).into();
                options["limit"] = (*limit).into();
            }
            Call::Txn { space, value_size } => {
                options["keys"] = space.json();
                options["value_size"] = (*value_size).into();
            }
            Call::Delete { space } => options["keys"] = space.json(),
            Call::Queue { space, ask } => {
                options["keys"] = space.json();
                options["ask"] = ask.name().into();
            }
        }
        options
    }
}

impl Describe for Leases {
    fn common(&self) -> &Common {
        &self.common
    }

    fn operation(&self) -> &'static str {
        match self.part {
            LeasePart::Grant => "lease grant",
            LeasePart::Renew => "lease renew",
            LeasePart::Storm => "lease storm",
            LeasePart::Revoke => "lease revoke",
        }
    }

    fn title(&self) -> String {
        match self.part {
            LeasePart::Grant => format!("{} grants", self.leases),
            LeasePart::Renew => format!("{} renewals on {} streams", self.leases, self.clients),
            LeasePart::Storm => format!(
                "{} puts/s while {} leases with one key each expire within a second",
                self.put_rate, self.leases
            ),
            LeasePart::Revoke => format!(
                "{} puts/s while a lease with {} keys is revoked",
                self.put_rate, self.leases
            ),
        }
    }

    fn options(&self) -> Value {
        json!({
            "leases": self.leases,
            "ttl_s": self.ttl_s,
            "put_rate": self.put_rate,
            "connections": self.connections,
            "clients": self.clients,
        })
    }
}

impl Describe for Pages {
    fn common(&self) -> &Common {
        &self.common
    }

    fn operation(&self) -> &'static str {
        "pages"
    }

    fn title(&self) -> String {
        format!(
            "pages of {} out of {} keys at {}, every {} of them",
            self.limit,
            self.space.keys,
            if self.pinned {
                "the first page's revision"
            } else {
                "the newest revision"
            },
            ordinal(self.stride),
        )
    }

    fn options(&self) -> Value {
        json!({
            "limit": self.limit,
            "stride": self.stride,
            "pinned": self.pinned,
            "keys": self.space.json(),
        })
    }
}

impl Describe for Watching {
    fn common(&self) -> &Common {
        &self.common
    }

    fn operation(&self) -> &'static str {
        "watch"
    }

    fn title(&self) -> String {
        let streams = if self.stream_each {
            "a stream each"
        } else {
            "a stream per connection"
        };
        format!(
            "{} watches of {} on {} connections, {streams}",
            self.watchers,
            self.target.name(),
            self.connections
        )
    }

    fn options(&self) -> Value {
        json!({
            "connections": self.connections,
            "watchers": self.watchers,
            "target": self.target.name(),
            "stream_each": self.stream_each,
            "prev_kv": self.prev_kv,
            "await_events": self.await_events,
            "history": self.history,
            "clients": self.clients,
            "rate": self.rate,
            "value_size": self.value_size,
            "keys": self.space.json(),
        })
    }
}

fn ordinal(number: u64) -> String {
    match number {
        1 => "one".into(),
        number => format!("{number}th"),
    }
}

impl Space {
    fn json(&self) -> Value {
        json!({
            "prefix": self.prefix,
            "key_form": self.form.name(),
            "key_size": self.key_size,
            "key_space_size": self.keys,
            "order": match self.order {
                Order::Sequential => "sequential",
                Order::Random => "random",
                Order::Shuffled => "shuffled",
            },
            "seed": self.seed,
        })
    }
}

impl Target {
    fn name(self) -> &'static str {
        match self {
            Target::One => "one",
            Target::Each => "each",
            Target::Range => "range",
            Target::All => "all",
        }
    }
}

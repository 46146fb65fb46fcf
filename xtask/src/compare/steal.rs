//! Tells measurements that the host of a virtual machine has disturbed from those that it has not.
//!
//! While the host runs something else, this machine stands still. That sets the tail latencies: the
//! p99 of an idle server grows from 0.5 to 30 ms. Linux counts the time as steal. A measurement is
//! chosen by that alone, never by its result.

use serde_json::Value;

use crate::Failure;

/// The steal, in percent of all CPU time, up to which a measurement counts, and how often it is tried.
#[derive(Clone, Copy)]
pub(super) struct Patience {
    percent_max: f64,
    tries: u32,
}

impl Patience {
    /// For CPU time, rates, and latencies of many milliseconds.
    pub(super) const USUAL: Patience = Patience {
        percent_max: 2.0,
        tries: 3,
    };
    /// For a p99 below a millisecond.
    pub(super) const TAIL: Patience = Patience {
        percent_max: 0.25,
        tries: 12,
    };

    /// The same with a single try, if `condition` holds.
    pub(super) fn once_if(self, condition: bool) -> Patience {
        let tries = if condition { 1 } else { self.tries };
        Patience { tries, ..self }
    }

    /// Repeats a measurement until it is undisturbed. Returns the least disturbed report.
    pub(super) fn measure(
        self,
        mut measure: impl FnMut() -> Result<Value, Failure>,
    ) -> Result<Value, Failure> {
        let mut best = measure()?;
        for _ in 1..self.tries {
            if self.accepts(&best) {
                break;
            }
            let next = measure()?;
            if percent_of(&next) < percent_of(&best) {
                best = next;
            }
        }
        Ok(best)
    }

    /// Whether a report counts as undisturbed.
    pub(super) fn accepts(self, report: &Value) -> bool {
        percent_of(report) <= self.percent_max
    }
}

/// The steal during the measurement of a report.
fn percent_of(report: &Value) -> f64 {
    report["findings"]["steal_percent"].as_f64().unwrap_or(0.0)
}

/// The time of all cores so far, in ticks.
#[derive(Clone, Copy, Default)]
pub(super) struct Ticks {
    stolen: u64,
    all: u64,
}

impl Ticks {
    pub(super) fn now() -> Ticks {
        Ticks::parse(&std::fs::read_to_string("/proc/stat").unwrap_or_default())
    }

    /// Steal is the eighth number. Those behind it are part of earlier ones.
    fn parse(stat: &str) -> Ticks {
        let numbers = stat.split_whitespace().skip(1).take(8);
        let numbers = numbers.map_while(|number| number.parse::<u64>().ok());
        Ticks {
            stolen: numbers.clone().nth(7).unwrap_or(0),
            all: numbers.sum(),
        }
    }

    /// Adds the steal since these ticks to a report.
    pub(super) fn note_in(self, report: &mut Value) {
        report["findings"]["steal_percent"] = self.percent_until(Ticks::now()).into();
    }

    fn percent_until(self, later: Ticks) -> f64 {
        let all = later.all.saturating_sub(self.all).max(1);
        100.0 * later.stolen.saturating_sub(self.stolen) as f64 / all as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn steal_is_a_share_of_the_time_of_all_cores() {
        let before = Ticks::parse("cpu  100 0 50 800 10 0 5 35 70 0\ncpu0 1 1 1 1 1 1 1 1 1 1");
        let after = Ticks::parse("cpu  150 0 60 930 10 0 5 45 99 0\ncpu0 2 2 2 2 2 2 2 2 2 2");
        assert_eq!(before.percent_until(after).to_string(), "5");
    }

    #[test]
    fn the_first_undisturbed_try_counts_or_else_the_least_disturbed() {
        let chosen = |steals: [f64; 4]| {
            let mut tries = steals.into_iter().enumerate();
            let report = Patience::USUAL.measure(|| {
                let (number, steal) = tries.next().unwrap();
                Ok(json!({ "number": number, "findings": { "steal_percent": steal } }))
            });
            report.unwrap()["number"].as_u64().unwrap()
        };
        assert_eq!(chosen([1.0, 0.0, 0.0, 0.0]), 0);
        assert_eq!(chosen([9.0, 2.0, 0.0, 0.0]), 1);
        assert_eq!(chosen([9.0, 3.0, 8.0, 0.0]), 1);
    }
}

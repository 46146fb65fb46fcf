//! The figures of all rounds, and the Markdown tables that show them.
//!
//! Invariant: a cell is the median of all rounds, with their spread; no round is left out.

use serde_json::Value;

use crate::Failure;

pub(super) const TENET: &str = "Tenet";
pub(super) const ETCD: &str = "etcd";

/// A table of the page, with a column for each figure and server.
#[derive(PartialEq)]
pub(super) struct Table {
    /// The name of its generated part.
    pub(super) name: &'static str,
    pub(super) figures: &'static [Figure],
}

pub(super) const THROUGHPUT: &Table = &Table {
    name: "throughput",
    figures: &[Figure::Rate, Figure::P99, Figure::Cpu],
};
pub(super) const LATENCY: &Table = &Table {
    name: "latency",
    figures: &[Figure::P50, Figure::P99, Figure::P999],
};
pub(super) const STORE: &Table = &Table {
    name: "store",
    figures: &[Figure::Amount],
};
pub(super) const ALL: [&Table; 3] = [THROUGHPUT, LATENCY, STORE];

/// What a column shows.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Figure {
    Rate,
    Cpu,
    P50,
    P99,
    P999,
    /// The only figure of a row whose name has the unit.
    Amount,
}

impl Figure {
    /// The figure in a report of `tenet bench`, in the unit of its column.
    pub(super) fn of(self, report: &Value) -> Option<f64> {
        let ms = |quantile: &str| Some(report["latency_us"][quantile].as_f64()? / 1_000.0);
        match self {
            Figure::Rate => report["throughput_per_s"].as_f64(),
            Figure::Cpu => report["server_cpu_us_per_answer"].as_f64(),
            Figure::P50 => ms("p50"),
            Figure::P99 => ms("p99"),
            Figure::P999 => ms("p99.9"),
            Figure::Amount => None,
        }
    }

    fn heading(self) -> &'static str {
        match self {
            Figure::Rate => "per second: ",
            Figure::Cpu => "CPU, µs: ",
            Figure::P50 => "median, ms: ",
            Figure::P99 => "p99, ms: ",
            Figure::P999 => "p99.9, ms: ",
            Figure::Amount => "",
        }
    }
}

/// A row of the README: its text, and the work and figure that it shows.
pub(super) type Headline = (&'static str, &'static str, Figure);

/// The names of a group and of a work. No two groups have a work of the same name.
type Row = (&'static str, &'static str);

/// All that a run has measured.
#[derive(Default)]
pub(super) struct Results {
    samples: Vec<Sample>,
    /// A server, and a line about calls to it that failed.
    failures: Vec<(&'static str, String)>,
    /// The full reports, a line of JSON each.
    pub(super) reports: String,
}

/// One figure of one round.
struct Sample {
    table: &'static Table,
    row: Row,
    server: &'static str,
    figure: Figure,
    value: f64,
}

impl Results {
    pub(super) fn add(
        &mut self,
        table: &'static Table,
        row: Row,
        server: &'static str,
        figure: Figure,
        value: f64,
    ) {
        self.samples.push(Sample {
            table,
            row,
            server,
            figure,
            value,
        });
    }

    pub(super) fn add_failure(&mut self, server: &'static str, work: &str, errors: &str) {
        let line = format!("\n**Calls to {server} failed** in {work}: `{errors}`\n");
        self.failures.push((server, line));
    }

    /// A paragraph for each run in which calls to one of the servers failed.
    pub(super) fn failures(&self, servers: &[&str]) -> String {
        let shown = self
            .failures
            .iter()
            .filter(|(server, _)| servers.contains(server));
        shown.map(|(_, line)| line.as_str()).collect()
    }

    /// The tables that have rows.
    pub(super) fn all_tables(&self, servers: &[&str]) -> String {
        let tables = ALL.into_iter().filter(|table| !self.rows(table).is_empty());
        tables
            .flat_map(|table| ["\n".to_owned(), self.table(table, servers)])
            .collect()
    }

    pub(super) fn table(&self, table: &Table, servers: &[&str]) -> String {
        let mut heading = vec!["group".to_owned(), "work".to_owned()];
        for figure in table.figures {
            heading.push(format!("{}{}", figure.heading(), servers[0]));
            heading.extend(servers[1..].iter().map(|&server| server.to_owned()));
        }
        let rule = "--:|".repeat(heading.len() - 2);
        let mut text = format!("| {} |\n|---|---|{rule}\n", heading.join(" | "));
        for (group, work) in self.rows(table) {
            text += &format!("| {group} | {work} |");
            for &figure in table.figures {
                for server in servers {
                    let cell = self.cell(work, figure, server);
                    text += &format!(" {} |", cell.as_deref().unwrap_or("–"));
                }
            }
            text += "\n";
        }
        text
    }

    /// The table of the README, whose cells are those of the page.
    pub(super) fn headlines(&self, headlines: &[Headline]) -> Result<String, Failure> {
        let mut text = format!("| | {TENET} | {ETCD} |\n|---|--:|--:|\n");
        for &(title, work, figure) in headlines {
            let cell = |server| {
                let missing = || Failure::Text(format!("no {figure:?} of {work:?} was measured"));
                self.cell(work, figure, server).ok_or_else(missing)
            };
            text += &format!("| {title} | {} | {} |\n", cell(TENET)?, cell(ETCD)?);
        }
        Ok(text)
    }

    /// The rows of a table, in the order of their first measurement.
    fn rows(&self, table: &Table) -> Vec<Row> {
        let mut rows = Vec::new();
        for sample in &self.samples {
            if sample.table == table && !rows.contains(&sample.row) {
                rows.push(sample.row);
            }
        }
        rows
    }

    /// The median, and the distance to the round that is farthest from it.
    fn cell(&self, work: &str, figure: Figure, server: &str) -> Option<String> {
        let samples = self.samples.iter();
        let samples = samples.filter(|s| (s.row.1, s.figure, s.server) == (work, figure, server));
        let mut values = Vec::from_iter(samples.map(|sample| sample.value));
        values.sort_by(f64::total_cmp);
        let median = *values.get(values.len() / 2)?;
        if values.len() == 1 || median == 0.0 {
            return Some(number(median));
        }
        let spread = (median - values[0]).max(values[values.len() - 1] - median);
        Some(format!(
            "{} ±{:.0}%",
            number(median),
            100.0 * spread / median
        ))
    }
}

/// Three significant digits, at most three decimals, and commas between thousands.
fn number(value: f64) -> String {
    let digits = value.max(0.1).log10().floor() as i32 + 1;
    if digits <= 3 {
        return format!("{value:.*}", (3 - digits).min(3) as usize);
    }
    let unit = 10_f64.powi(digits - 3);
    let mut text = format!("{:.0}", (value / unit).round() * unit);
    for place in (1..text.len()).rev().skip(2).step_by(3) {
        text.insert(place, ',');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cell_has_the_median_and_the_farthest_round_of_its_own_server() {
        let mut results = Results::default();
        for (server, value) in [(TENET, 13.0), (ETCD, 99.0), (TENET, 9.0), (TENET, 10.0)] {
            results.add(STORE, ("large", "start, s"), server, Figure::Amount, value);
        }
        assert_eq!(
            results.all_tables(&[TENET, "earlier", ETCD]),
            "\n| group | work | Tenet | earlier | etcd |\n|---|---|--:|--:|--:|\n\
             | large | start, s | 10.0 ±30% | – | 99.0 |\n"
        );
    }

    #[test]
    fn a_headline_that_was_not_measured_is_an_error() {
        let headlines = Results::default().headlines(&[("puts", "put", Figure::Rate)]);
        assert!(headlines.unwrap_err().to_string().contains("\"put\""));
    }

    #[test]
    fn numbers_have_three_digits() {
        let numbers = [
            0.0, 0.0456, 0.456, 4.567, 456.7, 4_567.0, 173_652.0, 999_999.0,
        ];
        assert_eq!(
            numbers.map(number).join(" "),
            "0.000 0.046 0.456 4.57 457 4,570 174,000 1,000,000"
        );
    }
}

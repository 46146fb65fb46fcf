//! Checks the dependencies between our crates against the table in [`crate::crates`].
//!
//! Only normal and build dependencies count. Tests may use any crate.

use serde_json::Value;

use crate::Failure;
use crate::crates::{self, name_of};
use crate::repo::Repo;

/// Reads the dependencies from cargo, and compares them with the table.
pub(super) fn check(repo: &Repo) -> Result<Vec<String>, Failure> {
    let text = repo.output(
        ".",
        env!("CARGO"),
        [
            "metadata",
            "--format-version",
            "1",
            "--no-deps",
            "--offline",
        ],
    )?;
    let metadata: Value = serde_json::from_str(&text)
        .map_err(|error| Failure::Text(format!("cargo metadata: {error}")))?;
    let edges = edges_of(&metadata);
    if edges.is_empty() {
        return Err(Failure::Text(
            "cargo metadata shows no dependencies between our crates: has its format changed?"
                .into(),
        ));
    }
    Ok(forbidden(&edges))
}

/// A dependency of one of our packages on another.
#[derive(Debug, PartialEq, Eq)]
struct Edge {
    from: String,
    to: String,
}

fn edges_of(metadata: &Value) -> Vec<Edge> {
    let mut edges = Vec::new();
    for package in array(&metadata["packages"]) {
        let Some(from) = package["name"].as_str().and_then(name_of) else {
            continue;
        };
        for dependency in array(&package["dependencies"]) {
            let to = dependency["name"].as_str().and_then(name_of);
            if let Some(to) = to
                && dependency["kind"] != "dev"
            {
                edges.push(Edge {
                    from: from.to_owned(),
                    to: to.to_owned(),
                });
            }
        }
    }
    edges
}

fn array(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn forbidden(edges: &[Edge]) -> Vec<String> {
    edges
        .iter()
        .filter_map(|Edge { from, to }| match crates::plan_of(from) {
            None => Some(format!(
                "{from}: this crate is missing in the table in xtask/src/crates.rs"
            )),
            Some(plan) if !crates::may_use(plan, to) => Some(format!(
                "{from} depends on {to}, which the table of ARCHITECTURE.md does not allow"
            )),
            Some(_) => None,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_forbidden_dependency_is_reported_and_one_of_tests_is_not() {
        let metadata = json!({"packages": [{
            "name": "tenet-raft",
            "dependencies": [
                {"name": "tenet-base", "kind": null},
                {"name": "tenet-server", "kind": null},
                {"name": "tenet-sim", "kind": "dev"},
                {"name": "bytes", "kind": null},
            ],
        }]});
        let problems = forbidden(&edges_of(&metadata));
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert!(
            problems[0].contains("raft depends on server"),
            "{problems:?}"
        );
    }

    #[test]
    fn a_crate_that_is_not_in_the_table_is_reported() {
        let edge = Edge {
            from: "mystery".into(),
            to: "base".into(),
        };
        assert!(forbidden(&[edge])[0].contains("missing in the table"));
    }
}

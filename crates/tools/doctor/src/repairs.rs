//! Findings about the repairs of a member, from its metrics.

use crate::{Finding, Seen, Weight};

/// Seconds for which a rebuild or a rejoin is worth telling.
const TOLD_FOR_S: f64 = 24.0 * 3_600.0;

/// Each step with what a member does at it, and what is left to do if it cannot go on.
const STEPS: [(&str, &str, &str); 5] = [
    (
        "fetch",
        "has damaged values, which it fetches from its peers",
        "Start the other members. If there are none, or they run etcd, or --repair is false: restore \
         this member from a snapshot, or remove it and add it again.",
    ),
    ("log", "has found damage in its log, which it removes", ""),
    (
        "rebuild",
        "rebuilds its store from a peer",
        "Start the other members. If its disk keeps failing, give it a new one.",
    ),
    (
        "rejoin",
        "joins the cluster without data, and votes when it has caught up",
        "Start the other members. If the quorum is lost for good, run \"tenet recover\".",
    ),
    (
        "move",
        "has other peer URLs than the cluster has for it, so no member reaches it",
        "Before another member moves, update them with the command in its log.",
    ),
];

/// What a member is repairing, and what it has repaired lately.
pub(crate) fn repairs(seen: &Seen) -> Vec<Finding> {
    let name = seen.name();
    let value = |family: &str, step: &str| seen.page.value(&format!("{family}{{step=\"{step}\"}}"));
    let is_set = |family, step| value(family, step).is_some_and(|value| value > 0.0);
    let now = STEPS
        .iter()
        .filter(|(step, ..)| is_set("tenet_repair_under_way", step));
    let mut found: Vec<Finding> = now
        .map(
            |(step, doing, remedy)| match is_set("tenet_repair_blocked", step) {
                true => Finding {
                    weight: Weight::Critical,
                    what: format!("{name} {doing}; that cannot go on by itself"),
                    remedy: format!("Its log says why. {remedy}"),
                },
                false => Finding {
                    weight: Weight::Warning,
                    what: format!("{name} {doing}"),
                    remedy: "Nothing has to be done. Stop no other member until this has ended."
                        .to_owned(),
                },
            },
        )
        .collect();
    let is_recent =
        |step| value("tenet_repair_age_seconds", step).is_some_and(|age_s| age_s < TOLD_FOR_S);
    let done = [
        (
            is_set("tenet_repairs_total", "fetch"),
            "fetched damaged values from its peers",
        ),
        (
            is_set("tenet_repairs_total", "log"),
            "removed damage from its log",
        ),
        (is_recent("rebuild"), "rebuilt its store"),
        (is_recent("rejoin"), "rejoined the cluster under a new id"),
    ];
    let done: Vec<&str> = done
        .iter()
        .filter_map(|(is_done, what)| is_done.then_some(*what))
        .collect();
    found.extend((found.is_empty() && !done.is_empty()).then(|| {
        Finding {
            weight: Weight::Advice,
            what: format!("{name} has repaired itself: it {}", done.join(", and ")),
            remedy:
                "Check its disk; its log says what was wrong. What it has set aside in its data \
                 directory (*.damaged) can be removed."
                    .to_owned(),
        }
    }));
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Page;

    fn found(metrics: &str) -> Vec<(Weight, String)> {
        let seen = Seen {
            member: tenet_proto::etcdserverpb::Member {
                name: "m2".to_owned(),
                ..Default::default()
            },
            status: Err(String::new()),
            page: Page::parse(metrics, std::time::UNIX_EPOCH),
        };
        repairs(&seen)
            .into_iter()
            .map(|one| (one.weight, one.what))
            .collect()
    }

    #[test]
    fn a_repair_is_told_while_it_runs_and_for_a_day() {
        let running = "tenet_repair_under_way{step=\"rebuild\"} 1\n";
        assert_eq!(
            found(running),
            [(
                Weight::Warning,
                "m2 rebuilds its store from a peer".to_owned()
            )]
        );
        let blocked = format!("{running}tenet_repair_blocked{{step=\"rebuild\"}} 1\n");
        assert_eq!(found(&blocked)[0].0, Weight::Critical);
        let done = "m2 has repaired itself: it rebuilt its store".to_owned();
        assert_eq!(
            found("tenet_repair_age_seconds{step=\"rebuild\"} 60\n"),
            [(Weight::Advice, done)]
        );
        assert_eq!(
            found("tenet_repair_age_seconds{step=\"rebuild\"} 90000\n"),
            []
        );
    }
}

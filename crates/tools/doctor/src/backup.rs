//! Findings about the archive of a member, and about a stand-by, from its metrics.

use crate::{Finding, Seen, Weight};

/// An idle cluster marks every tenth second, and a member that does not ship looks as often.
const AGE_MAX_S: f64 = 60.0;
/// From here on, more is at stake than a slow bucket explains.
const AGE_CRITICAL_S: f64 = 900.0;

/// A period as people say it.
#[must_use]
pub fn period(seconds: f64) -> String {
    match seconds {
        ..120.0 => format!("{seconds:.0} s"),
        ..7_200.0 => format!("{:.0} min", seconds / 60.0),
        ..172_800.0 => format!("{:.0} h", seconds / 3_600.0),
        _ => format!("{:.0} days", seconds / 86_400.0),
    }
}

impl Seen {
    /// The age of the newest second in its archive, or of its start if there is none; `None` without a backup.
    #[must_use]
    pub fn backup_age_s(&self) -> Option<f64> {
        self.page.value("tenet_backup_age_seconds")
    }

    /// Whether its archive is known to have a second that can be restored.
    #[must_use]
    pub fn is_restorable(&self) -> bool {
        self.page.value("tenet_backup_restorable") == Some(1.0)
    }

    /// `None` if it is no stand-by.
    #[must_use]
    pub fn standby_lag_s(&self) -> Option<f64> {
        self.page.value("tenet_standby_lag_seconds")
    }
}

fn finding(weight: Weight, what: String, remedy: &str) -> Option<Finding> {
    let remedy = remedy.to_owned();
    Some(Finding {
        weight,
        what,
        remedy,
    })
}

/// What is wrong with the backup of a member.
pub(crate) fn backup(seen: &Seen) -> Option<Finding> {
    let (name, age_s) = (seen.name(), seen.backup_age_s()?);
    let fails = |cause| {
        seen.page
            .value(&format!("tenet_backup_failing{{cause=\"{cause}\"}}"))
            == Some(1.0)
    };
    let weight = if age_s > AGE_CRITICAL_S {
        Weight::Critical
    } else {
        Weight::Warning
    };
    let age = match seen.is_restorable() {
        true => format!(
            "the newest second that can be restored is {} old",
            period(age_s)
        ),
        false => format!("nothing is known to be restorable after {}", period(age_s)),
    };
    if fails("foreign") {
        finding(
            Weight::Critical,
            format!("{name} is not backed up: its archive has the history of another cluster"),
            "If this cluster has lost its data, start all members with empty data directories and \
             --backup-restore=latest. Otherwise move the archive away, or choose another --backup-url.",
        )
    } else if fails("key") {
        let what = format!("{name} lacks a key of its archive: {age}");
        finding(
            weight,
            what,
            "Its log says which key to add to its --backup-key-file.",
        )
    } else if fails("archive") {
        let remedy = "Its log says why. Check the bucket or the directory, the space there, and the credentials.";
        finding(
            weight,
            format!("{name} cannot write its archive: {age}"),
            remedy,
        )
    } else if age_s > AGE_MAX_S {
        let remedy = "A large base takes a while. Otherwise check that the member has a leader, and its log.";
        finding(
            weight,
            format!("the backup of {name} is behind: {age}"),
            remedy,
        )
    } else if seen.page.value("tenet_backup_verified") == Some(0.0) {
        let remedy = "Its log says why. It writes again what is damaged; \"tenet backup verify\" shows what is left.";
        finding(
            Weight::Warning,
            format!("the last trial restore by {name} has failed"),
            remedy,
        )
    } else {
        None
    }
}

/// What is wrong with a stand-by.
pub(crate) fn standby(seen: &Seen) -> Option<Finding> {
    let (name, lag_s) = (seen.name(), seen.standby_lag_s()?);
    if seen.page.value("tenet_standby_failing") == Some(1.0) {
        let what = format!(
            "the stand-by {name} cannot read its archive, and is {} behind",
            period(lag_s)
        );
        return finding(Weight::Critical, what, "Its log says why.");
    }
    let remedy =
        "Check the cluster that it follows. If that is lost, run \"tenet backup promote\".";
    let what = format!("the stand-by {name} is {} behind", period(lag_s));
    finding(Weight::Warning, what, remedy).filter(|_| lag_s > AGE_MAX_S)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Page;

    fn found(metrics: &str) -> Option<(Weight, String)> {
        let seen = Seen {
            member: Default::default(),
            status: Ok(Default::default()),
            page: Page::parse(metrics, std::time::UNIX_EPOCH),
        };
        backup(&seen)
            .or(standby(&seen))
            .map(|found| (found.weight, found.what))
    }

    #[test]
    fn each_trouble_of_an_archive_is_named() {
        let young = "tenet_backup_restorable 1\ntenet_backup_age_seconds 12\n";
        for metrics in ["", young, "tenet_standby_lag_seconds 11"] {
            assert_eq!(found(metrics), None, "{metrics}");
        }
        for (more, weight, what) in [
            (
                "tenet_backup_age_seconds 90",
                Weight::Warning,
                "is 90 s old",
            ),
            (
                "tenet_backup_age_seconds 4000",
                Weight::Critical,
                "is 67 min old",
            ),
            (
                "tenet_backup_failing{cause=\"archive\"} 1",
                Weight::Warning,
                "cannot write",
            ),
            (
                "tenet_backup_failing{cause=\"key\"} 1",
                Weight::Warning,
                "lacks a key",
            ),
            (
                "tenet_backup_failing{cause=\"foreign\"} 1",
                Weight::Critical,
                "another cluster",
            ),
            ("tenet_backup_verified 0", Weight::Warning, "trial restore"),
            (
                "tenet_standby_lag_seconds 70",
                Weight::Warning,
                "70 s behind",
            ),
            (
                "tenet_standby_lag_seconds 1\ntenet_standby_failing 1",
                Weight::Critical,
                "cannot read",
            ),
        ] {
            let (found, text) = found(&format!("{young}{more}")).expect(more);
            assert!(found == weight && text.contains(what), "{more}: {text}");
        }
    }
}

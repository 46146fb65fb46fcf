//! The value of `--auto-compaction-retention`, whose unit depends on `--auto-compaction-mode`.

use tenet_cli::go::GoDuration;
use tenet_cli::settings::Settings;

use super::flags::clustering;

/// The history that automatic compaction keeps, as etcd stores it: nanoseconds or a number of
/// revisions. Zero disables compaction.
pub(super) fn compaction_retention(settings: &Settings) -> Result<GoDuration, String> {
    let text = settings.text(&clustering::AUTO_COMPACTION_RETENTION);
    let by_time = settings.text(&clustering::AUTO_COMPACTION_MODE) == "periodic";
    let text = if text.is_empty() { "0" } else { text };
    // A plain number means hours or revisions. Anything else is a duration.
    let kept = match text.parse::<i64>() {
        Ok(hours) if hours >= 0 && by_time => hours
            .checked_mul(3_600 * 1_000_000_000)
            .map(GoDuration)
            .ok_or_else(|| format!("--auto-compaction-retention of {text} hours is too long"))?,
        Ok(revisions) if revisions >= 0 => GoDuration(revisions),
        _ => text
            .parse()
            .map_err(|error| format!("error parsing CompactionRetention: {error}"))?,
    };
    if kept.0 < 0 {
        return Err(format!(
            "--auto-compaction-retention must not be negative (set to {text})"
        ));
    }
    Ok(kept)
}

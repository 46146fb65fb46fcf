//! Which revision was the newest at which time.
//!
//! Revisions carry no time, so it is sampled, away from the path of writes. Invariant: times and
//! revisions both ascend, also if the clock is set back.

use std::collections::VecDeque;
use tenet_proto::tenetpb::Moment;

/// Seconds for which the revision of each second is remembered.
const TIMELINE_SECONDS: i64 = 600;
/// Earlier minutes with a write whose revision is remembered: a week of them.
const TIMELINE_MINUTES_MAX: usize = 7 * 24 * 60;

/// The samples in which the revision has changed.
#[derive(Debug, Default)]
pub struct Timeline {
    /// The last sample up to each full minute.
    minutes: VecDeque<Moment>,
    /// All recent samples.
    seconds: VecDeque<Moment>,
}

impl Timeline {
    /// Adds a sample.
    pub fn note(&mut self, now: Moment) {
        let is_news = |last: &Moment| now.revision > last.revision && now.unix_s > last.unix_s;
        if !self.seconds.back().is_none_or(is_news) {
            return;
        }
        self.seconds.push_back(now);
        let minute = |moment: &Moment| (moment.unix_s + 59) / 60;
        while let Some(old) = self
            .seconds
            .pop_front_if(|old| old.unix_s < now.unix_s - TIMELINE_SECONDS)
        {
            self.minutes
                .pop_back_if(|last| minute(last) == minute(&old));
            self.minutes.push_back(old);
            if self.minutes.len() > TIMELINE_MINUTES_MAX {
                self.minutes.pop_front();
            }
        }
    }

    /// The samples from a revision on, oldest first, after the last one before it. That one shows that
    /// earlier times were known.
    #[must_use]
    pub fn since(&self, revision: i64) -> Vec<Moment> {
        let all = self.minutes.iter().chain(&self.seconds);
        let before = all.clone().take_while(|moment| moment.revision < revision);
        all.skip(before.count().saturating_sub(1))
            .copied()
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times(samples: impl IntoIterator<Item = (i64, i64)>, since: i64) -> Vec<i64> {
        let mut timeline = Timeline::default();
        for (unix_s, revision) in samples {
            timeline.note(Moment { unix_s, revision });
        }
        timeline
            .since(since)
            .iter()
            .map(|moment| moment.unix_s)
            .collect()
    }

    #[test]
    fn old_seconds_become_minutes_and_old_minutes_are_dropped() {
        let busy = |seconds| times((1..=seconds).map(|second| (second, second)), 0);
        assert_eq!(busy(781)[..5], [60, 120, 180, 181, 182]);
        assert_eq!(busy(700_000).len(), TIMELINE_MINUTES_MAX + 601);
    }

    #[test]
    fn idle_seconds_a_clock_set_back_and_compacted_revisions_but_the_last_are_left_out() {
        let samples = [(10, 1), (11, 2), (12, 2), (5, 3), (13, 4)];
        assert_eq!(times(samples, 1), [10, 11, 13]);
        assert_eq!(times(samples, 4), [11, 13]);
    }
}

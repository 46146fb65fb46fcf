//! Limits the rate of a client's pings as grpc-go does.
//!
//! A ping that follows the previous one within the minimum interval (two hours while no stream is
//! open) is a strike. The third strike ends the connection, and Go clients then double their
//! interval. A HEADERS or DATA frame from the server clears the strikes.

use std::time::{Duration, Instant};

/// Strikes that have no consequence.
const STRIKES_MAX: u8 = 2;
/// Minimum interval between pings while no stream is open.
const IDLE_INTERVAL: Duration = Duration::from_secs(2 * 60 * 60);

/// What the connection has done, at the time of a ping.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Activity {
    /// The server has sent on a stream since the last ping.
    Responded,
    /// It has not, and a stream is open.
    Open,
    /// It has not, and no stream is open.
    Idle,
}

/// Counts pings that arrive too soon.
#[derive(Debug)]
pub(crate) struct PingLimiter {
    interval_min: Duration,
    last_ping: Option<Instant>,
    strikes: u8,
}

impl PingLimiter {
    pub(crate) fn new(interval_min: Duration) -> PingLimiter {
        PingLimiter {
            interval_min,
            last_ping: None,
            strikes: 0,
        }
    }

    /// Counts a ping. Returns whether the connection must end.
    pub(crate) fn count(&mut self, now: Instant, activity: Activity) -> bool {
        let before = self.last_ping.replace(now);
        let allowed = match activity {
            Activity::Responded => {
                self.strikes = 0;
                return false;
            }
            Activity::Open => self.interval_min,
            Activity::Idle => IDLE_INTERVAL,
        };
        if before.is_some_and(|before| now.duration_since(before) < allowed) {
            self.strikes = self.strikes.saturating_add(1);
        }
        self.strikes > STRIKES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::Activity::{Idle, Open, Responded};
    use super::*;

    #[test]
    fn the_third_strike_ends_the_connection() {
        let start = Instant::now();
        let mut limiter = PingLimiter::new(Duration::from_secs(5));
        let at = |seconds: u64| start + Duration::from_secs(seconds);
        assert!(!limiter.count(at(0), Open), "the first ping");
        assert!(!limiter.count(at(1), Open));
        assert!(!limiter.count(at(2), Open));
        assert!(
            !limiter.count(at(8), Open),
            "after the interval: no strike, but earlier ones remain"
        );
        assert!(limiter.count(at(9), Open));
    }

    #[test]
    fn responses_clear_strikes_and_idle_clients_have_a_longer_interval() {
        let start = Instant::now();
        let mut limiter = PingLimiter::new(Duration::from_secs(5));
        for second in 0..100 {
            assert!(!limiter.count(start + Duration::from_secs(second), Responded));
        }
        let at = |minutes: u64| start + Duration::from_secs(60 * minutes);
        assert!(!limiter.count(at(10), Idle));
        assert!(!limiter.count(at(20), Idle));
        assert!(limiter.count(at(30), Idle));
    }
}

//! Runs puts under load, and computes the statistics of their latencies.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::io::{IsTerminal as _, Write as _};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tenet_client::Client;
use tenet_proto::etcdserverpb::PutRequest;
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;

use super::print_line;
use crate::failure::{Failure, error_text};

/// The results of many puts.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    latencies_seconds: Vec<f64>,
    errors: BTreeMap<String, u64>,
    total: Duration,
}

impl Outcome {
    pub(super) fn per_second(&self) -> f64 {
        self.latencies_seconds.len() as f64 / self.total.as_secs_f64()
    }

    pub(super) fn slowest_seconds(&self) -> f64 {
        self.latencies_seconds.iter().copied().fold(0.0, f64::max)
    }

    /// The standard deviation.
    pub(super) fn deviation_seconds(&self) -> f64 {
        let count = self.latencies_seconds.len() as f64;
        let mean = self.latencies_seconds.iter().sum::<f64>() / count;
        let squares = self.latencies_seconds.iter().map(|x| (x - mean).powi(2));
        (squares.sum::<f64>() / count).sqrt()
    }

    /// Prints the errors, and returns whether there were any.
    pub(super) fn print_errors(&self) -> Result<bool, Failure> {
        if self.errors.is_empty() {
            return Ok(false);
        }
        print_line("FAIL: too many errors")?;
        for (text, count) in &self.errors {
            print_line(&format!("FAIL: ERROR({text}) -> {count}"))?;
        }
        Ok(true)
    }
}

/// Runs the puts from a channel until it is closed. Each client runs one put at a time.
pub(super) async fn run(
    clients: &[Client],
    puts: mpsc::Receiver<PutRequest>,
    progress: impl Fn() + Send + Sync + Clone + 'static,
) -> Outcome {
    let began = Instant::now();
    let puts = Arc::new(Mutex::new(puts));
    let mut workers = JoinSet::new();
    for client in clients {
        let (client, puts, progress) = (client.clone(), puts.clone(), progress.clone());
        workers.spawn(async move {
            let mut outcome = Outcome::default();
            loop {
                let next = puts.lock().await.recv().await;
                let Some(put) = next else { return outcome };
                let began = Instant::now();
                match client.put(put).await {
                    Ok(_) => outcome
                        .latencies_seconds
                        .push(began.elapsed().as_secs_f64()),
                    Err(error) => *outcome.errors.entry(error_text(&error)).or_default() += 1,
                }
                progress();
            }
        });
    }
    let mut whole = Outcome::default();
    while let Some(outcome) = workers.join_next().await {
        // Workers do not panic. If one did, only its results would be missing.
        let Ok(outcome) = outcome else { continue };
        whole.latencies_seconds.extend(outcome.latencies_seconds);
        for (text, count) in outcome.errors {
            *whole.errors.entry(text).or_default() += count;
        }
    }
    whole.total = began.elapsed();
    whole
}

/// Makes puts with random keys of a given size, and zeros as values.
pub(super) struct Puts {
    prefix: String,
    key_len: usize,
    value: Bytes,
}

impl Puts {
    pub(super) fn new(prefix: &str, key_len: usize, value_len: usize) -> Puts {
        Puts {
            prefix: prefix.to_owned(),
            key_len,
            value: vec![0; value_len].into(),
        }
    }

    pub(super) fn next(&self) -> PutRequest {
        // Every RandomState has its own keys, which is random enough for distinct keys.
        let chance = RandomState::new().hash_one(0);
        let mut key = self.prefix.clone().into_bytes();
        let begin = key.len();
        key.resize(begin + self.key_len, 0);
        key[begin..begin + 8].copy_from_slice(&chance.to_le_bytes());
        PutRequest {
            key: key.into(),
            value: self.value.clone(),
            ..PutRequest::default()
        }
    }
}

/// Shows the progress, if standard error is a terminal.
pub(super) fn show_progress(done: u64, all: u64) {
    let mut err = std::io::stderr();
    if err.is_terminal() {
        let end = if done >= all { "\n" } else { "" };
        let _ = write!(err, "\r{done} / {all}{end}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statistics_are_those_of_the_puts() {
        let outcome = Outcome {
            latencies_seconds: vec![0.1, 0.3],
            errors: BTreeMap::new(),
            total: Duration::from_secs(4),
        };
        assert!((outcome.per_second() - 0.5).abs() < 1e-9);
        assert!((outcome.slowest_seconds() - 0.3).abs() < 1e-9);
        assert!((outcome.deviation_seconds() - 0.1).abs() < 1e-9);
    }

    #[test]
    fn keys_have_their_size_and_differ() {
        let puts = Puts::new("p/", 256, 1024);
        let (one, two) = (puts.next(), puts.next());
        assert_eq!((one.key.len(), one.value.len()), (258, 1024));
        assert!(one.key.starts_with(b"p/") && one.key != two.key);
    }
}

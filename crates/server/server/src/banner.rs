//! The banner that `tenet` prints on a terminal: client URLs, data directory, the latency of the
//! disk, and a first command to try.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::Path;
use std::time::{Duration, Instant};

/// The number of syncs that are measured.
const SYNCS: usize = 9;
/// Bytes written before each sync.
const SYNC_BYTES: usize = 4096;
/// Syncs that take longer get a warning, since each write waits for one.
const SLOW_SYNC: Duration = Duration::from_millis(10);
const PROBE: &str = ".sync-probe";

/// Measures the median duration of a small write with its sync in this directory.
pub(crate) fn measure_sync(directory: &Path) -> io::Result<Duration> {
    let path = directory.join(PROBE);
    let measured = sync_times(&path);
    // A file that remains does no harm: the next measurement overwrites it.
    let _ = std::fs::remove_file(&path);
    let mut times = measured?;
    times.sort_unstable();
    Ok(times[times.len() / 2])
}

fn sync_times(path: &Path) -> io::Result<Vec<Duration>> {
    let mut file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .open(path)?;
    let block = [0x5a; SYNC_BYTES];
    (0..SYNCS)
        .map(|_| {
            let start = Instant::now();
            file.write_all(&block)?;
            file.sync_data()?;
            Ok(start.elapsed())
        })
        .collect()
}

/// The text of the banner.
pub(crate) fn text(clients: &[String], data_dir: &Path, sync: Option<Duration>) -> String {
    let data_dir = std::fs::canonicalize(data_dir).unwrap_or(data_dir.to_owned());
    let mut out = format!(
        "\nTenet {} is ready. It is compatible with etcd {}.\n\n",
        env!("CARGO_PKG_VERSION"),
        crate::config::ETCD_VERSION
    );
    let mut line = |name: &str, text: &str| out.push_str(&format!("  {name:<9}{text}\n"));
    for client in clients {
        line("clients", client);
    }
    line("data", &data_dir.display().to_string());
    if let Some(sync) = sync {
        let ms = sync.as_secs_f64() * 1e3;
        line("disk", &format!("a sync takes {ms:.1} ms"));
        if sync > SLOW_SYNC {
            line(
                "",
                "This is slow, and each write waits for a sync. Put --data-dir on an SSD.",
            );
        }
    }
    if let Some(client) = clients.first() {
        let ours = client == "http://127.0.0.1:2379" || client == "http://localhost:2379";
        let endpoints = if ours {
            String::new()
        } else {
            format!("--endpoints {client} ")
        };
        line("try", &format!("tenet ctl {endpoints}put hello world"));
    }
    out.push_str("\nPress Ctrl-C to stop.\n\n");
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn measuring_a_sync_leaves_no_file() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let sync = measure_sync(dir.path()).expect("a writable directory");
        assert!(sync > Duration::ZERO);
        assert_eq!(std::fs::read_dir(dir.path()).expect("readable").count(), 0);
        assert!(measure_sync(&dir.path().join("missing")).is_err());
    }

    #[test]
    fn the_banner_names_a_command_to_try() {
        let clients = ["http://127.0.0.1:2379".to_owned()];
        let data = Path::new("/nowhere/default.etcd");
        let quick = text(&clients, data, Some(Duration::from_micros(340)));
        assert!(
            quick.contains("  try      tenet ctl put hello world\n"),
            "{quick}"
        );
        assert!(quick.contains("a sync takes 0.3 ms"), "{quick}");
        assert!(!quick.contains("slow"), "{quick}");
        let elsewhere = ["http://127.0.0.1:9".to_owned()];
        let slow = text(&elsewhere, data, Some(Duration::from_millis(25)));
        assert!(
            slow.contains("tenet ctl --endpoints http://127.0.0.1:9 put"),
            "{slow}"
        );
        assert!(slow.contains("This is slow"), "{slow}");
    }
}

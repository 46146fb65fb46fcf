//! Runs the lab in a separate process for each request.

use bytes::Bytes;
use std::io;
use std::process::Stdio;
use std::time::Duration;
use tenet_base::limits;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// Time limit for computing a run.
const LAB_RUN_SECONDS: u64 = 10;

/// Why a run has no trace.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RunError {
    #[error("too many runs at once; try again in a moment")]
    Busy,
    #[error("failed to start the run: {0}")]
    Start(io::Error),
    #[error("the file of this program was replaced or removed; restart the program to use the lab")]
    Replaced,
    #[error("the run took longer than {0} s; shorten the input")]
    Time(u64),
    #[error("the run failed because of a bug in the lab: {0}")]
    Failed(String),
}

#[derive(Debug)]
pub(crate) struct Runner {
    /// Permits of concurrent runs.
    running: Semaphore,
    /// Permits of running and waiting requests.
    admitted: Semaphore,
}

impl Default for Runner {
    fn default() -> Self {
        Runner {
            running: Semaphore::new(limits::LAB_RUNS_MAX),
            admitted: Semaphore::new(limits::LAB_RUNS_MAX + limits::LAB_RUNS_WAITING_MAX),
        }
    }
}

impl Runner {
    /// Runs an input. Returns the trace as JSON, compressed if `gzip`.
    pub(crate) async fn run(&self, input: &[u8], gzip: bool) -> Result<Bytes, RunError> {
        let _admitted = self.admitted.try_acquire().map_err(|_| RunError::Busy)?;
        let _running = self.running.acquire().await.map_err(|_| RunError::Busy)?;
        let run = compute(input, gzip);
        let seconds = LAB_RUN_SECONDS;
        match timeout(Duration::from_secs(seconds), run).await {
            Ok(ended) => ended,
            Err(_) => Err(RunError::Time(seconds)),
        }
    }
}

async fn compute(input: &[u8], gzip: bool) -> Result<Bytes, RunError> {
    // Once the program's file is replaced, Linux reports its path with " (deleted)" at the end. So this
    // never runs another version, whose traces the pages of this version might not understand.
    let program = std::env::current_exe().map_err(RunError::Start)?;
    if !program.try_exists().map_err(RunError::Start)? {
        return Err(RunError::Replaced);
    }
    let mut command = Command::new(program);
    command.arg0("tenet").args(["lab", "--json", "-"]);
    if gzip {
        command.arg("--gzip");
    }
    let mut child = command
        .env_clear()
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(RunError::Start)?;
    if let Some(mut stdin) = child.stdin.take() {
        // If this fails, the process has ended, and its exit status and output show the reason.
        let _ = stdin.write_all(input).await;
    }
    let output = child.wait_with_output().await.map_err(RunError::Start)?;
    if output.status.success() {
        return Ok(output.stdout.into());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    let first = stderr.lines().next().unwrap_or("no output");
    Err(RunError::Failed(format!("{first} ({})", output.status)))
}

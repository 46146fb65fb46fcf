//! The process: loads the flags, opens the log, and runs the server until it has to stop.

use crate::banner;
use crate::config::{self, ServerConfig, Stop};
use crate::init::{self, Signals};
use crate::listeners::Listeners;
use crate::log::{self, Form};
use crate::proxies;
use crate::running::{Ending, Running};
use crate::srv;
use std::process::ExitCode;
use tenet_cli::log::{Entry, Level};
use tokio::runtime::Handle;

/// The message that etcd logs for any failed start.
const START_FAILED: &str = "discovery failed";

/// Runs the server with these arguments (without the program's name) until it is stopped. If it is
/// called as `tenet` on a terminal, it prints a banner instead of log lines. As in etcd, the first
/// argument may be `gateway` or `grpc-proxy` instead.
pub fn main(args: Vec<String>, called_as: &str) -> ExitCode {
    init::keep_pages_small();
    init::keep_name(called_as);
    if let Some(command) = proxies::find(&args) {
        return proxies::main(command, &args[1..], called_as);
    }
    let config = match config::load(&config::Invocation::of_process(args)) {
        Ok(config) => config,
        Err(stop) => return exit(&stop),
    };
    let shows_banner = called_as == "tenet" && !config.log.is_given && log::on_terminal();
    if let Err(error) = open_log(&config, shows_banner) {
        log::write(&Entry::new(Level::Fatal, START_FAILED).with("error", error));
        return ExitCode::FAILURE;
    }
    match run_on_threads(&config, shows_banner) {
        Ok(Ending::Signal(signal)) => init::end_by(signal),
        Ok(Ending::Removed) => {}
        Ok(Ending::Restart) => {
            let error = format!("failed to restart for a repair: {}", init::restart());
            log::write(&Entry::new(Level::Fatal, START_FAILED).with("error", error));
            return ExitCode::FAILURE;
        }
        Err(entries) => {
            entries.iter().for_each(log::write);
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

fn exit(stop: &Stop) -> ExitCode {
    u8::try_from(stop.report()).map_or(ExitCode::FAILURE, ExitCode::from)
}

fn open_log(config: &ServerConfig, shows_banner: bool) -> Result<(), String> {
    let outputs = config.log.open()?;
    if shows_banner {
        log::open(Level::Warn, Form::Sentences, outputs);
    } else {
        for entry in &config.notices.early {
            log::write(entry);
        }
        log::open(config.log.level, Form::Lines(config.log.format), outputs);
    }
    for entry in &config.notices.late {
        // On a terminal, these notices are left to the documentation.
        if !shows_banner {
            log::write(entry);
        }
    }
    Ok(())
}

fn run_on_threads(config: &ServerConfig, shows_banner: bool) -> Result<Ending, Vec<Entry>> {
    let failed = |error: String| config.start_failure(&error);
    let runtime = init::runtime().map_err(failed)?;
    let peer_runtime = init::peer_runtime().map_err(failed)?;
    let ended = runtime.block_on(run(config, peer_runtime.handle(), shows_banner));
    // Tasks that still run have exceeded their timeout.
    runtime.shutdown_background();
    peer_runtime.shutdown_background();
    ended
}

/// Serves until a signal arrives, or the member is removed from its cluster or has to be repaired.
async fn run(
    config: &ServerConfig,
    peer_runtime: &Handle,
    shows_banner: bool,
) -> Result<Ending, Vec<Entry>> {
    config.network.apply();
    let signals = Signals::catch();
    let mut signals = signals.map_err(|error| config.start_failure(&error.to_string()))?;
    // Listen before starting the member, so that a failure leaves no data directory behind.
    let listeners = Listeners::open(config, peer_runtime)?;
    let discovered = srv::discover(config).await?;
    let config = discovered.as_ref().unwrap_or(config);
    if config.enable_pprof {
        // Before the index is loaded, which is most of the memory.
        tenet_heap::start();
    }
    let mut running = tokio::select! {
        biased;
        started = Running::start(config, listeners) => started?,
        // A start may wait for its peers without end. Any step of it can be cut short.
        signal = signals.next() => return Ok(Ending::Signal(signal)),
    };
    let ending = match running.ready(&mut signals).await {
        Some(ending) => ending,
        None => {
            let addresses = running.serve();
            if shows_banner {
                print_banner(config, addresses);
            }
            running.ending(&mut signals).await
        }
    };
    running.stop(&ending).await;
    tokio::select! {
        biased;
        // A restart would forget a signal that came meanwhile.
        signal = signals.next(), if matches!(ending, Ending::Restart) => Ok(Ending::Signal(signal)),
        () = std::future::ready(()) => Ok(ending),
    }
}

#[allow(clippy::print_stdout)] // The banner is for the terminal.
fn print_banner(config: &ServerConfig, addresses: &[String]) {
    let sync = banner::measure_sync(&config.data_dir).ok();
    print!("{}", banner::text(addresses, &config.data_dir, sync));
}

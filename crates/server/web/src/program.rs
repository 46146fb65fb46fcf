//! The program `tenet lab`, which serves the Raft lab without a cluster, or prints a run.

use crate::lab::{self, Lab};
use crate::response::moved;
use flate2::Compression;
use flate2::write::GzEncoder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use std::convert::Infallible;
use std::io::{self, IsTerminal, Read, Write};
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::process::{Command, ExitCode, Stdio};
use std::sync::Arc;
use std::time::Duration;
use tenet_base::sizes::{HTTP_HEADER_SECONDS, LAB_INPUT_BYTES_MAX};
use tenet_cli::flag::{Flag, Group, Kind};
use tenet_cli::go_flags::ParseError;
use tenet_cli::settings::Settings;
use tenet_cli::{help, posix_flags};
use tenet_lab::{Input, Trace};
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

/// Connections to the lab when it runs without a server.
const LAB_CONNECTIONS_MAX: usize = 100;

static LISTEN: Flag = Flag::new(
    "listen",
    Kind::Text,
    "127.0.0.1:0",
    "Address and port to listen on. Port 0 means any free port.",
);
static NO_OPEN: Flag = Flag::new("no-open", Kind::Bool, "false", "Do not open a browser.");
static PRINT: Flag = Flag::new(
    "print",
    Kind::Text,
    "",
    "Run the input in this file (- for standard input), and print its events, one per line, and the \
     hash of the trace.",
)
.path();
static JSON: Flag = Flag::new(
    "json",
    Kind::Text,
    "",
    "Run the input in this file, and print the whole trace as JSON, as the API returns it.",
)
.path();
static GZIP: Flag = Flag::new(
    "gzip",
    Kind::Bool,
    "false",
    "Compress the output of --json.",
)
.hidden();

static FLAGS: &[Group] = &[Group {
    title: "Flags",
    flags: &[&LISTEN, &NO_OPEN, &PRINT, &JSON, &GZIP],
}];

const ABOUT: &str = "\
tenet lab: watch Raft elect leaders, replicate entries and recover from faults

It runs the consensus core of the server in virtual time, and stores nothing.

";

/// Runs the program with `args`, which do not begin with its name.
pub fn main(args: Vec<String>) -> ExitCode {
    let mut settings = Settings::new(FLAGS);
    match posix_flags::parse(&mut settings, &args) {
        Ok(positionals) => match positionals.args.first() {
            None => {}
            Some(arg) => return wrong_usage(&format!("unexpected argument {arg:?}")),
        },
        Err(ParseError::Help) => {
            let _ = write!(io::stdout(), "{ABOUT}{}", help::columns(FLAGS));
            return ExitCode::SUCCESS;
        }
        Err(ParseError::Bad(text)) => return wrong_usage(&text),
    }
    let done = match (settings.text(&PRINT), settings.text(&JSON)) {
        ("", "") => serve(settings.text(&LISTEN), !settings.bool(&NO_OPEN)),
        ("", file) => trace_of(file).and_then(|trace| print_json(&trace, settings.bool(&GZIP))),
        (file, _) => trace_of(file).and_then(|trace| print_lines(&trace)),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let _ = writeln!(io::stderr(), "Error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn wrong_usage(text: &str) -> ExitCode {
    let _ = writeln!(io::stderr(), "Error: {text}; see `tenet lab --help`");
    ExitCode::from(2)
}

/// Runs the input in a file. The process gets a low priority, so that servers on this machine are
/// not slowed down.
fn trace_of(file: &str) -> Result<Trace, String> {
    let mut input = Vec::new();
    let most = LAB_INPUT_BYTES_MAX as u64 + 1;
    let read = match file {
        "-" => io::stdin().lock().take(most).read_to_end(&mut input),
        path => std::fs::File::open(path).and_then(|file| file.take(most).read_to_end(&mut input)),
    };
    read.map_err(|error| format!("cannot read {file}: {error}"))?;
    let input = Input::parse(&input).map_err(|error| error.to_string())?;
    let _ = rustix::process::nice(10);
    Ok(tenet_lab::run(&input))
}

fn print_lines(trace: &Trace) -> Result<(), String> {
    let mut out = io::BufWriter::new(io::stdout().lock());
    let mut print = || {
        for event in &trace.events {
            writeln!(out, "{event}")?;
        }
        if let Some(why) = &trace.cut_short {
            writeln!(out, "{why}")?;
        }
        writeln!(out, "hash {}", trace.seal().hash)?;
        out.flush()
    };
    print().map_err(|error| error.to_string())
}

fn print_json(trace: &Trace, gzip: bool) -> Result<(), String> {
    let json = trace.seal().json;
    let out = io::stdout().lock();
    let written = match gzip {
        false => { out }.write_all(&json),
        true => {
            let mut out = GzEncoder::new(out, Compression::fast());
            out.write_all(&json).and_then(|()| out.finish().map(drop))
        }
    };
    written.map_err(|error| error.to_string())
}

/// Serves the page and the API until the process is stopped.
fn serve(listen: &str, open: bool) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| format!("failed to start: {error}"))?;
    runtime.block_on(async {
        let listener = bind(listen);
        let listener = listener.map_err(|error| format!("cannot listen on {listen}: {error}"))?;
        let address = listener.local_addr().map_err(|error| error.to_string())?;
        let url = format!("http://{address}/lab/");
        let _ = writeln!(
            io::stdout(),
            "The Raft lab is at {url}\nPress Ctrl-C to stop."
        );
        if open && io::stdout().is_terminal() {
            open_browser(&url);
        }
        accept(listener).await
    })
}

fn bind(listen: &str) -> io::Result<TcpListener> {
    let addresses = listen.to_socket_addrs()?;
    let mut failure = io::ErrorKind::AddrNotAvailable.into();
    for address in addresses {
        match tenet_dial::listen(address, false) {
            Ok(listener) => return TcpListener::from_std(listener),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

/// Opens the page in a browser, if there is a graphical session.
fn open_browser(url: &str) {
    let has_screen = ["DISPLAY", "WAYLAND_DISPLAY", "WSL_DISTRO_NAME"]
        .iter()
        .any(|name| std::env::var_os(name).is_some());
    if has_screen {
        let _ = Command::new("xdg-open")
            .arg(url)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
    }
}

async fn accept(listener: TcpListener) -> Result<(), String> {
    let lab = Arc::new(Lab::default());
    let permits = Arc::new(Semaphore::new(LAB_CONNECTIONS_MAX));
    loop {
        let permit = permits.clone().acquire_owned().await;
        let (socket, _): (_, SocketAddr) = match listener.accept().await {
            Ok(accepted) => accepted,
            // The connection was aborted, or the process is out of file descriptors.
            Err(_) => {
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        let lab = lab.clone();
        tokio::spawn(async move {
            let service = service_fn(|request| async {
                Ok::<_, Infallible>(match lab::has(http::Request::uri(&request).path()) {
                    true => lab.answer(request).await,
                    false => moved("/lab/"),
                })
            });
            // An error ends only this connection. The page opens a new one.
            let _ = hyper::server::conn::http1::Builder::new()
                .timer(TokioTimer::new())
                .header_read_timeout(Duration::from_secs(HTTP_HEADER_SECONDS))
                .serve_connection(TokioIo::new(socket), service)
                .await;
            drop(permit);
        });
    }
}

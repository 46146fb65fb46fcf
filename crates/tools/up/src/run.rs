//! The main loop: handles signals, commands and status reports.

use std::io::{self, BufRead as _, Read as _};
use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{mpsc, watch};

use crate::UpError;
use crate::cluster::Cluster;
use crate::command::{Command, Keys};
use crate::options::Options;
use crate::place::Place;
use crate::relay::{self, End};
use crate::screen::Screen;
use crate::status;

/// Commands of a person or a script that wait for the supervisor of the cluster.
const UP_COMMANDS_MAX: usize = 16;

/// How often the processes are checked.
const LOOK: Duration = Duration::from_millis(100);

/// Input from standard input.
enum Typed {
    Key(u8),
    Line(String),
}

/// Runs the cluster until the user stops it.
pub(crate) fn run(options: &Options) -> Result<(), UpError> {
    let mut place = Place::open(options)?;
    // This thread starts the members, so it must live as long as the process. The relays need other
    // threads, because they must keep running while a stopped terminal blocks this one.
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    let outcome = runtime.block_on(supervise(&mut place, options));
    runtime.shutdown_background();
    place.close();
    outcome
}

async fn supervise(place: &mut Place, options: &Options) -> Result<(), UpError> {
    let mut signals = [
        SignalKind::interrupt(),
        SignalKind::terminate(),
        SignalKind::hangup(),
    ]
    .map(signal)
    .into_iter()
    .collect::<io::Result<Vec<Signal>>>()?;
    let count = place.ports.len();
    let (ends, _) = watch::channel(vec![End::default(); count]);
    let (reports, mut news) = watch::channel(vec![None; count]);
    let relays = place.relays.drain(..).zip(&place.ports).enumerate();
    for (at, (listener, ports)) in relays {
        tokio::spawn(relay::serve(listener, at, *ports, ends.subscribe()));
        let endpoint = format!("127.0.0.1:{}", ports.client);
        tokio::spawn(status::follow(at, endpoint, reports.clone()));
    }
    let mut screen = Screen::open();
    screen.say(&greeting(place));
    let flags = options.flags.clone();
    let mut cluster = Cluster::start(place.folder.clone(), &place.ports, flags, ends, reports)?;
    let mut typed = read_input(screen.is_live());
    let mut keys = Keys::default();
    let mut look = tokio::time::interval(LOOK);
    loop {
        let [interrupt, terminate, hang_up] = &mut signals[..] else {
            unreachable!("there are three")
        };
        let command = tokio::select! {
            _ = interrupt.recv() => break,
            _ = terminate.recv() => break,
            _ = hang_up.recv() => break,
            Some(typed) = typed.recv() => match typed {
                Typed::Key(key) => keys.press(key, count),
                Typed::Line(line) => match Command::parse(&line, count) {
                    Ok(command) => Some(command),
                    Err(text) => {
                        screen.say(&[text]);
                        None
                    }
                },
            },
            _ = look.tick() => None,
            _ = news.changed() => None,
        };
        if command == Some(Command::Quit) {
            break;
        }
        if let Some(command) = command {
            screen.say(&cluster.act(command)?);
        }
        screen.say(&cluster.look()?);
        screen.draw(&cluster.members, &news.borrow_and_update(), &keys);
    }
    screen.say(&["Stopping.".to_owned()]);
    cluster.stop().await?;
    Ok(())
}

/// The first lines of output: how to use the cluster.
fn greeting(place: &Place) -> Vec<String> {
    let clients = place
        .ports
        .iter()
        .map(|ports| format!("127.0.0.1:{}", ports.client));
    let clients = clients.collect::<Vec<_>>().join(",");
    vec![
        format!(
            "starting {} members, with data and logs in {}",
            place.ports.len(),
            place.folder.display()
        ),
        String::new(),
        format!("  export ETCDCTL_ENDPOINTS={clients}"),
        "  tenet ctl put greeting hello".to_owned(),
        String::new(),
    ]
}

/// Reads standard input on its own thread, which ends with the process.
fn read_input(is_live: bool) -> mpsc::Receiver<Typed> {
    let (sender, receiver) = mpsc::channel(UP_COMMANDS_MAX);
    std::thread::spawn(move || {
        let stdin = io::stdin().lock();
        let mut typed: Box<dyn Iterator<Item = Typed>> = if is_live {
            Box::new(stdin.bytes().map_while(Result::ok).map(Typed::Key))
        } else {
            let lines = stdin.lines().map_while(Result::ok);
            Box::new(
                lines
                    .filter(|line| !line.trim().is_empty())
                    .map(Typed::Line),
            )
        };
        typed.all(|typed| sender.blocking_send(typed).is_ok());
    });
    receiver
}

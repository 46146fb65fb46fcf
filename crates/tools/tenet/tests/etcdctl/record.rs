//! Records what etcdctl prints, for lines that need no server, and for responses in every format.
//! A run with `RECORD=1` writes the files (see [`crate`]); checking them needs no etcdctl.

use std::fmt::Write as _;
use std::path::Path;

use tenet_cli::print::quote::quoted;
use tenet_proto::etcdserverpb::AlarmType;

use crate::Real;
use crate::cases::{Case, case_of, line};
use crate::normal::{self, Places, Seen};
use crate::run::{Surroundings, run};
use crate::servers::Server;

const LINES: &str = include_str!("lines.txt");

/// An endpoint that is never called.
const NOWHERE: &str = "127.0.0.1:1";

fn offline(case: &Case, program: &Path, folder: &Path) -> Result<Seen, String> {
    let places = Places::new();
    let surroundings = Surroundings {
        folder,
        endpoint: NOWHERE,
        places: &places,
        server: None,
    };
    run(case, program, &surroundings).map(|output| normal::seen(case, &output, &places))
}

/// A recorded line: the case, the exit code, standard output and standard error.
fn format_line(case: &Case, seen: &Seen) -> String {
    let text = |text: &str| quoted(text.as_bytes());
    format!(
        "{}\t{}\t{}\t{}",
        case.line,
        seen.exit,
        text(&seen.stdout),
        text(&seen.stderr)
    )
}

/// Checks our client against the recorded lines.
pub(crate) fn check_lines(ours: &Path, folder: &Path) -> Result<(), String> {
    let mut recorded = LINES.lines().filter(|line| !line.starts_with('#'));
    let cases = line::offline();
    let mut unequal = 0;
    for case in &cases {
        let expected = recorded
            .next()
            .ok_or("some lines are not recorded; run with RECORD=1")?;
        let found = format_line(case, &offline(case, ours, folder)?);
        if found != expected {
            unequal += 1;
            println!("--- recorded: {expected}\n    found:    {found}");
        }
    }
    println!("{} recorded lines, {unequal} not equal", cases.len());
    match (unequal, recorded.next()) {
        (0, None) => Ok(()),
        (0, Some(line)) => Err(format!(
            "recorded, but no longer a case; run with RECORD=1: {line}"
        )),
        _ => Err("our client differs from the recorded etcdctl".to_owned()),
    }
}

/// Requests whose responses are recorded. Each format has its own server, so that all formats show
/// the same responses.
const REQUESTS: &[&str] = &[
    "put a 1",
    "put a 2 --prev-kv",
    "put b $'\\xff\\x01\\n\\t\"q\"' --prev-kv",
    "put 'ünïcödé <&>' '日本語 😀' --prev-kv",
    "put a '' --prev-kv",
    "get a",
    "get b",
    "get nothing",
    "get '' --prefix",
    "get '' --prefix --keys-only",
    "get '' --prefix --limit 2",
    "get '' --prefix --stream",
    "txn",
    "del a --prev-kv",
    "del nothing",
    "del '' --prefix --prev-kv",
    "member list",
    "alarm list",
    "alarm disarm",
];

const TXN: &str = "value(\"a\") = \"\"\n\nput a 3 --prev-kv\nget a\nget nothing\n\
                   del b --prev-kv\n\nget a\n\n";

/// The recorded formats, after the message itself.
const FORMATS: &[&str] = &[
    "simple",
    "simple --hex",
    "fields",
    "fields --hex",
    "json",
    "json --hex",
    "table",
];

/// Rewrites both files.
pub(crate) fn write(real: &Real) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut lines = String::from(
        "# What etcdctl 3.7.5 prints for lines that need no server: line, exit, output, errors.\n",
    );
    for case in line::offline() {
        let seen = offline(&case, &real.etcdctl, folder.path())?;
        let _ = writeln!(lines, "{}", format_line(&case, &seen));
    }
    let mut answers = String::from(
        "# Responses of etcd 3.7.5 as etcdctl prints them: request, message in hexadecimal, then a\n\
         # line for each format.\n",
    );
    let messages = answers_in(real, folder.path(), "protobuf")?;
    let shown: Vec<Vec<Vec<u8>>> = FORMATS
        .iter()
        .map(|format| answers_in(real, folder.path(), format))
        .collect::<Result<_, _>>()?;
    for (at, request) in REQUESTS.iter().enumerate() {
        let _ = writeln!(answers, "{request}\t{}", hex(&messages[at]));
        for (format, shown) in FORMATS.iter().zip(&shown) {
            let _ = writeln!(answers, "\t{format}\t{}", quoted(&shown[at]));
        }
    }
    std::fs::write(package.join("tests/etcdctl/lines.txt"), lines)
        .map_err(|error| error.to_string())?;
    std::fs::write(package.join("../ctl/testdata/answers.txt"), answers)
        .map_err(|error| error.to_string())
}

fn answers_in(real: &Real, folder: &Path, format: &str) -> Result<Vec<Vec<u8>>, String> {
    let server = Server::start(&real.server, folder.join(format.replace(' ', "")))?;
    let places = server.places();
    let endpoint = server.endpoint();
    let surroundings = Surroundings {
        folder: server.folder(),
        endpoint: &endpoint,
        places: &places,
        server: Some(&server),
    };
    let mut answers = Vec::new();
    for request in REQUESTS {
        let mut case = case_of(&format!("{request} -w {format}"));
        match *request {
            "txn" => case.stdin = TXN.as_bytes().to_vec(),
            "alarm list" => server.raise_alarm(7, AlarmType::Nospace.into()),
            _ => {}
        }
        let mut output = run(&case, &real.etcdctl, &surroundings)?.stdout;
        // Replaces the port, which was chosen at random.
        let port = endpoint.rsplit(':').next().unwrap_or_default();
        while let Some(at) = output
            .windows(port.len())
            .position(|part| part == port.as_bytes())
        {
            output.splice(at..at + port.len(), "2379_".bytes());
        }
        answers.push(output);
    }
    Ok(answers)
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

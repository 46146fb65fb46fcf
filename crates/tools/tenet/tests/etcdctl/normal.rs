//! Normalises the output of a run, so that unavoidable differences do not count. Each is listed
//! here with its reason, and nothing else is changed.

use std::process::Output;

use super::cases::{Case, Loose};

/// Values that differ between the servers, by their placeholder in the cases.
pub(crate) type Places = Vec<(&'static str, String)>;

/// The normalised result of a run.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Seen {
    pub(crate) exit: String,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// What the program prints that hides a password for etcdctl, when there is no terminal.
const NO_TERMINAL: &str = "stty: 'standard input': Inappropriate ioctl for device\n";

/// Normalises a run.
pub(crate) fn seen(case: &Case, output: &Output, places: &Places) -> Seen {
    let text = |bytes: &[u8]| {
        let mut text = visible(bytes);
        text = name_places(text, places);
        text = log_lines(&text);
        text = text.replace(NO_TERMINAL, "");
        text = unmarshalled(&text);
        if case.loose.contains(&Loose::Took) {
            text = durations(&text);
        }
        if case.loose.contains(&Loose::Ids) {
            text = ids(&text);
        }
        if case.loose.contains(&Loose::Left) {
            text = left(&text);
        }
        if case.loose.contains(&Loose::Measured) {
            text = measured(&text);
        }
        if case.loose.contains(&Loose::Sizes) {
            text = sizes(&text);
        }
        if case.loose.contains(&Loose::Sorted) {
            text = sorted(&text);
        }
        if case.loose.contains(&Loose::Blanks) {
            text = blanks(&text);
        }
        text
    };
    let mut stdout = text(&output.stdout);
    let mut stderr = text(&output.stderr);
    // Our help has its own words, so it only has to exist.
    if case.loose.contains(&Loose::Help) && !stdout.is_empty() {
        stdout = "some help".to_owned();
    }
    // The same applies to the usage after a wrong command line.
    if let Some((before, after)) = stderr.split_once("Usage:\n") {
        let error = after.find("\nError: ").map_or("", |at| &after[at..]);
        stderr = format!("{before}Usage:{error}");
    }
    Seen {
        exit: output.status.to_string(),
        stdout,
        stderr,
    }
}

/// Makes bytes visible that are not UTF-8.
fn visible(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        for byte in chunk.invalid() {
            text.push_str(&format!("<{byte:02x}>"));
        }
    }
    text
}

/// Puts the placeholders back, since each program has its own server.
fn name_places(mut text: String, places: &Places) -> String {
    for (place, value) in places {
        // Keeps the length, since it determines the width of tables.
        text = text.replace(
            value.as_str(),
            &format!("{place:*<width$}", width = value.len()),
        );
    }
    text
}

/// Replaces what differs in log lines: the time, the position in the source, a memory address and
/// the local port. Only Go's resolver names the name server that could not resolve a host, and only
/// etcdctl adds a stack trace to fatal lines.
fn log_lines(text: &str) -> String {
    let mut lines = String::new();
    for line in text.split_inclusive('\n') {
        if !line.starts_with("{\"level\":") {
            lines.push_str(line);
            continue;
        }
        let mut line = line.to_owned();
        line = between(&line, "\"ts\":\"", "\"", "TIME");
        line = between(&line, "\"caller\":\"", "\"", "SOURCE");
        line = between(&line, "etcd-endpoints://0x", "/", "ADDRESS");
        line = between(&line, "LocalAddr: '127.0.0.1:", "'", "PORT");
        line = between(&line, " on ", ": no such host", "SERVER");
        line = line.replace(" on SERVER: no such host", ": no such host");
        // We log no value of an unknown variable, since it may be a secret.
        if line.contains("unrecognized environment variable") {
            line = between(&line, "=", "\"", "").replace("=\"", "\"");
        }
        if let Some((before, _)) = line.split_once(",\"stacktrace\":") {
            line = format!("{before}}}\n");
        }
        lines.push_str(&line);
    }
    lines
}

/// For some answers that protobuf does not support, etcdctl prints them as Go values, with memory
/// addresses.
fn unmarshalled(text: &str) -> String {
    let text = between(text, "marshal unsupported for type ", "\n", "TYPE");
    text.replace(
        "marshal unsupported for type TYPE",
        "protobuf not supported as output format",
    )
}

/// Replaces the text between two marks, everywhere.
fn between(text: &str, before: &str, after: &str, with: &str) -> String {
    let mut replaced = String::new();
    let mut rest = text;
    while let Some(start) = rest.find(before).map(|at| at + before.len()) {
        let Some(length) = rest[start..].find(after) else {
            break;
        };
        replaced.push_str(&rest[..start]);
        replaced.push_str(with);
        rest = &rest[start + length..];
    }
    replaced.push_str(rest);
    replaced
}

/// Replaces measured durations. They change the width of tables, so lines and padding are
/// shortened.
fn durations(text: &str) -> String {
    let is_duration = |word: &str| {
        let number = word.trim_end_matches(['µ', 'm', 's', 'n']);
        number.len() < word.len()
            && number.starts_with(|c: char| c.is_ascii_digit())
            && number.chars().all(|c| c.is_ascii_digit() || c == '.')
    };
    let mut replaced = String::new();
    let separator = |c: char| " \n\",()".contains(c);
    for part in text.split_inclusive(separator) {
        let word = part.trim_end_matches(separator);
        let bare = word.trim_end_matches('.');
        if is_duration(bare) {
            replaced.push_str("DURATION");
            replaced.push_str(&part[bare.len()..]);
        } else {
            replaced.push_str(part);
        }
    }
    if text.contains('│') {
        blanks(&replaced)
    } else {
        replaced
    }
}

/// Replaces the sizes of the database file, which depend on when its pages were written. JSON omits
/// a size of zero.
fn sizes(text: &str) -> String {
    let mut text = between(text, "\"DBSize\" : ", "\n", "SIZE");
    text = between(&text, "\"DBSizeInUse\" : ", "\n", "SIZE");
    for name in ["dbSize", "dbSizeInUse"] {
        text = between(&text, &format!("\"{name}\":"), ",", "");
        text = text.replace(&format!("\"{name}\":,"), "");
    }
    let mut replaced = String::new();
    for line in text.split_inclusive('\n') {
        let separator = if line.contains('│') { "│" } else { ", " };
        let mut cells: Vec<&str> = line.split(separator).collect();
        let first = usize::from(separator == "│");
        if cells.len() >= 16 {
            for cell in &mut cells[first + 4..first + 7] {
                let is_size = |cell: &str| cell.ends_with('B') || cell.ends_with('%');
                if cell.trim().starts_with(|c: char| c.is_ascii_digit()) && is_size(cell.trim()) {
                    *cell = "SIZE";
                }
            }
        }
        replaced.push_str(&cells.join(separator));
    }
    if text.contains('│') {
        blanks(&replaced)
    } else {
        replaced
    }
}

/// Sorts the lines, since endpoints are called in parallel and printed as they respond.
fn sorted(text: &str) -> String {
    let mut lines: Vec<&str> = text.split_inclusive('\n').collect();
    lines.sort_unstable();
    lines.concat()
}

/// Shortens spaces. Between the fields of a message, Go prints one or two, depending on the build.
fn blanks(text: &str) -> String {
    let mut replaced = String::new();
    let mut before = ' ';
    for c in text.chars() {
        if !(c == before && (c == ' ' || c == '─')) {
            replaced.push(c);
        }
        before = c;
    }
    replaced
}

/// Replaces ids that the server chose: long numbers, hexadecimal or decimal, also within keys in
/// base64.
fn ids(text: &str) -> String {
    let mut text = between(text, "\"key\":\"", "\"", "KEY");
    // A digit of a key in hexadecimal form.
    while let Some(at) = text.find("\\x") {
        let code = text
            .get(at + 2..at + 4)
            .and_then(|code| u8::from_str_radix(code, 16).ok());
        let shown = code.map_or("?".to_owned(), |code| format!("{}", char::from(code)));
        text.replace_range(at..(at + 4).min(text.len()), &shown);
    }
    let mut replaced = String::new();
    let mut digits = String::new();
    for c in text.chars().chain(std::iter::once('\0')) {
        if c.is_ascii_digit() || ('a'..='f').contains(&c) {
            digits.push(c);
            continue;
        }
        replaced.push_str(if digits.len() >= 14 { "ID" } else { &digits });
        digits.clear();
        replaced.push(c);
    }
    replaced.truncate(replaced.len() - 1);
    replaced
}

/// Replaces the remaining time of a lease, since seconds pass after its grant.
fn left(text: &str) -> String {
    let mut text = text.to_owned();
    for left in 99_900..100_000 {
        text = text.replace(&left.to_string(), "LEFT");
    }
    text
}

/// Replaces measured values, and removes etcdctl's progress bar, which our client does not have.
fn measured(text: &str) -> String {
    let mut replaced = String::new();
    for line in text.split_inclusive('\n') {
        let line = line.rsplit("p/s").next().unwrap_or(line);
        let words = line.split_inclusive(' ').map(|word| {
            let bare = word.trim_end_matches(['s', ' ', '\n']);
            let is_figure = bare.contains('.') && bare.parse::<f64>().is_ok();
            if is_figure { "FIGURE " } else { word }
        });
        replaced.extend(words);
    }
    replaced
}

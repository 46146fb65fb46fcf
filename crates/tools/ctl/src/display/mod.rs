//! Prints answers in the formats of `--write-out`: simple, fields, json, protobuf and table.
//!
//! Invariant: the bytes equal etcdctl's for the same answer. As in etcdctl, an unsupported format
//! is an error after the request has been made.

mod fields;
mod json;
mod protobuf;
mod rows;
mod simple;

use std::io::Write;

use tenet_cli::print::table;
use tenet_proto::etcdserverpb::{
    AlarmResponse, AuthRoleGetResponse, AuthRoleListResponse, AuthStatusResponse,
    AuthUserGetResponse, AuthUserListResponse, DeleteRangeResponse, DowngradeResponse,
    HashKvResponse, LeaseGrantResponse, LeaseKeepAliveResponse, LeaseLeasesResponse,
    LeaseRevokeResponse, LeaseTimeToLiveResponse, Member, MemberListResponse, PutResponse,
    RangeResponse, ResponseHeader, StatusResponse, TxnResponse,
};
use tenet_proto::mvccpb::Event;

use crate::commands::Access;
use crate::failure::{Exit, Failure};

pub(crate) use simple::interval;

/// An answer to print.
pub(crate) enum Answer<'a> {
    Range(&'a RangeResponse),
    Put(&'a PutResponse),
    Delete(&'a DeleteRangeResponse),
    Txn(&'a TxnResponse),
    Members(&'a MemberListResponse),
    Alarms(&'a AlarmResponse),
    Health(&'a [Health]),
    Statuses(&'a [(String, StatusResponse)]),
    Hashes(&'a [(String, HashKvResponse)]),
    Watch(&'a Watched),
    Granted(&'a LeaseGrantResponse),
    /// The id of the lease, which the response lacks, and the response.
    Revoked(i64, &'a LeaseRevokeResponse),
    KeptAlive(&'a LeaseKeepAliveResponse),
    /// The response, and whether keys were requested.
    TimeToLive(&'a LeaseTimeToLiveResponse, bool),
    Leases(&'a LeaseLeasesResponse),
    Change(&'a Change),
    /// The subcommand and the response.
    Downgrade(&'static str, &'a DowngradeResponse),
    AuthStatus(&'a AuthStatusResponse),
    /// A change of the users or roles: its text in the simple format, and all that the response
    /// has.
    Managed(&'a [u8], Option<ResponseHeader>),
    /// The name, which the response lacks, and the response.
    User(&'a str, &'a AuthUserGetResponse),
    Users(&'a AuthUserListResponse),
    /// The name, which the response lacks, and the response.
    Role(&'a str, &'a AuthRoleGetResponse),
    Roles(&'a AuthRoleListResponse),
    Access(&'a Access),
}

/// A change of the members.
#[derive(Clone, Debug, Default)]
pub(crate) struct Change {
    /// The text in the simple format.
    pub(crate) text: String,
    pub(crate) header: Option<ResponseHeader>,
    /// The member that was added.
    pub(crate) member: Option<Member>,
    pub(crate) members: Vec<Member>,
}

/// A response of a watch.
#[derive(Clone, Debug, Default)]
pub(crate) struct Watched {
    pub(crate) header: ResponseHeader,
    pub(crate) events: Vec<Event>,
    pub(crate) compact_revision: i64,
    /// Whether the watch has ended.
    pub(crate) canceled: bool,
}

/// A lease id in 16 digits. A negative one is padded as in Go, to a sign and 15 digits.
pub(crate) fn lease_hex(lease: i64) -> String {
    if lease < 0 {
        format!("-{:015x}", lease.unsigned_abs())
    } else {
        format!("{lease:016x}")
    }
}

/// The outcome of a health check.
#[derive(Clone, Debug)]
pub(crate) struct Health {
    pub(crate) endpoint: String,
    pub(crate) healthy: bool,
    /// The duration of the check, as Go prints it.
    pub(crate) took: String,
    /// The error; empty for a healthy member.
    pub(crate) error: String,
}

/// An output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Simple,
    Fields,
    Json,
    Protobuf,
    Table,
}

impl Format {
    pub(crate) const NAMES: &'static [&'static str] =
        &["fields", "json", "protobuf", "simple", "table"];

    pub(crate) fn parse(name: &str) -> Result<Format, Failure> {
        match name {
            "simple" => Ok(Format::Simple),
            "fields" => Ok(Format::Fields),
            "json" => Ok(Format::Json),
            "protobuf" => Ok(Format::Protobuf),
            "table" => Ok(Format::Table),
            _ => Err(Failure::new(Exit::BadFeature, "unsupported output format")),
        }
    }

    fn name(self) -> &'static str {
        match self {
            Format::Simple => "simple",
            Format::Fields => "fields",
            Format::Json => "json",
            Format::Protobuf => "protobuf",
            Format::Table => "table",
        }
    }
}

/// The settings for printing.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Display {
    pub(crate) format: Format,
    /// Prints bytes and ids in hexadecimal, in formats that support it.
    pub(crate) hex: bool,
    /// Prints only values, in the simple format.
    pub(crate) value_only: bool,
}

impl Display {
    /// Prints an answer on standard output.
    pub(crate) fn show(self, answer: &Answer<'_>) -> Result<(), Failure> {
        let mut out = std::io::BufWriter::with_capacity(64 * 1024, std::io::stdout().lock());
        self.write(&mut out, &mut std::io::stderr().lock(), answer)?;
        out.flush().map_err(Failure::of_output)
    }

    /// Writes an answer: data to `out`, errors of endpoints to `err`.
    pub(crate) fn write(
        self,
        out: &mut impl Write,
        err: &mut impl Write,
        answer: &Answer<'_>,
    ) -> Result<(), Failure> {
        let shown = match self.format {
            Format::Simple => simple::write(out, err, self, answer).map(|()| true),
            Format::Fields => fields::write(out, self, answer),
            Format::Json => json::write(out, self, answer).map(|()| true),
            Format::Protobuf => protobuf::write(out, answer),
            Format::Table => write_table(out, answer),
        };
        if shown.map_err(Failure::of_output)? {
            return Ok(());
        }
        let text = format!("{} not supported as output format", self.format.name());
        Err(Failure::new(Exit::BadFeature, text))
    }
}

/// Writes the answers that are lists of rows. The table format does not support others.
fn write_table(out: &mut impl Write, answer: &Answer<'_>) -> std::io::Result<bool> {
    let (headings, rows): (&[&str], _) = match answer {
        Answer::Members(answer) => (rows::MEMBER_HEADINGS, rows::members(answer)),
        Answer::Health(checks) => (rows::HEALTH_HEADINGS, rows::health(checks)),
        Answer::Statuses(statuses) => (rows::STATUS_HEADINGS, rows::statuses(statuses)),
        Answer::Hashes(hashes) => (rows::HASH_HEADINGS, rows::hashes(hashes)),
        Answer::Range(_)
        | Answer::Put(_)
        | Answer::Delete(_)
        | Answer::Txn(_)
        | Answer::Alarms(_)
        | Answer::Watch(_)
        | Answer::Granted(_)
        | Answer::Revoked(..)
        | Answer::KeptAlive(_)
        | Answer::TimeToLive(..)
        | Answer::Leases(_)
        | Answer::Change(_)
        | Answer::Downgrade(..)
        | Answer::AuthStatus(_)
        | Answer::Managed(..)
        | Answer::User(..)
        | Answer::Users(_)
        | Answer::Role(..)
        | Answer::Roles(_)
        | Answer::Access(_) => return Ok(false),
    };
    out.write_all(table::render(headings, &rows).as_bytes())?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use tenet_cli::print::quote::unquoted;
    use tenet_proto::prost::Message;

    use super::*;

    /// Responses of etcd 3.7.5 as etcdctl prints them. The integration test describes how to record
    /// them.
    const RECORDED: &str = include_str!("../../testdata/answers.txt");

    #[test]
    fn recorded_responses_are_printed_as_by_etcdctl() {
        let mut lines = RECORDED
            .lines()
            .filter(|line| !line.starts_with('#'))
            .peekable();
        let mut shown = 0;
        while let Some(line) = lines.next() {
            let (request, message) = line.split_once('\t').expect("a request and a message");
            let message = unhex(message);
            while let Some(line) = lines.next_if(|line| line.starts_with('\t')) {
                let (format, expected) = line[1..].split_once('\t').expect("a format and a text");
                let expected = unquoted(expected).expect("a quoted text");
                let found = show(request, &message, format);
                // An unsupported format printed nothing on standard output.
                assert_eq!(
                    found.unwrap_or_default(),
                    blanks(expected),
                    "{request} -w {format}"
                );
                shown += 1;
            }
        }
        assert!(shown > 130, "only {shown} were recorded");
    }

    fn unhex(text: &str) -> Vec<u8> {
        let digit = |at: usize| u8::from_str_radix(&text[at..at + 2], 16).expect("hexadecimal");
        (0..text.len()).step_by(2).map(digit).collect()
    }

    /// Between the fields of an alarm, etcdctl prints one space or two, depending on its build.
    fn blanks(text: Vec<u8>) -> Vec<u8> {
        match String::from_utf8(text) {
            Ok(text) if text.starts_with("memberID:") => text.replace("  ", " ").into_bytes(),
            Ok(text) => text.into_bytes(),
            Err(bytes) => bytes.into_bytes(),
        }
    }

    fn show(request: &str, mut message: &[u8], format: &str) -> Option<Vec<u8>> {
        let (format, hex) = match format.split_once(' ') {
            Some((format, _)) => (format, true),
            None => (format, false),
        };
        let format = Format::parse(format).expect("a format");
        let display = Display {
            format,
            hex,
            value_only: false,
        };
        let bytes = &mut message;
        let mut out = Vec::new();
        let mut write = |answer: &Answer<'_>| display.write(&mut out, &mut Vec::new(), answer);
        let written = match request.split(' ').next().expect("a command") {
            "get" => write(&Answer::Range(
                &RangeResponse::decode(bytes).expect("an answer"),
            )),
            "put" => write(&Answer::Put(
                &PutResponse::decode(bytes).expect("an answer"),
            )),
            "del" => write(&Answer::Delete(
                &DeleteRangeResponse::decode(bytes).expect("one"),
            )),
            "txn" => write(&Answer::Txn(
                &TxnResponse::decode(bytes).expect("an answer"),
            )),
            "member" => write(&Answer::Members(
                &MemberListResponse::decode(bytes).expect("one"),
            )),
            "alarm" => write(&Answer::Alarms(
                &AlarmResponse::decode(bytes).expect("an answer"),
            )),
            other => panic!("{other} is not recorded"),
        };
        written.ok().map(|()| out)
    }
}

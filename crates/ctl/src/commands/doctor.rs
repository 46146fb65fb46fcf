//! The `doctor` command, which etcdctl lacks: says what is wrong with a cluster, the worst first,
//! and what to type.
//!
//! It asks each member for its status and reads its metrics, so it also works with etcd. What
//! follows from the answers is in [`tenet_doctor`].

use std::time::{Duration, SystemTime};

use bytes::Bytes;
use serde_json::json;
use tenet_cli::print::size::bytes_si;
use tenet_cli::print::table;
use tenet_client::Client;
use tenet_doctor::{Cluster, Finding, Page, Seen, Weight, findings};
use tenet_proto::etcdserverpb::{Member, StatusResponse};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::print_line;
use crate::display::Format;
use crate::failure::{Exit, Failure, error_text};
use crate::invocation::{Invocation, Session};
use crate::tree::{Command, Run, Section};

pub(super) static COMMAND: Command = Command {
    long: "Looks at all members: leader, alarms, space, lag, disks, clocks, versions, certificates,\n\
           backups. The exit code is 0 if nothing has to be done now, and 1 otherwise.",
    run: Run::Now(run),
    is_own: true,
    ..Command::new(
        "doctor",
        "",
        "Says what is wrong with the cluster and what to do",
        Some(Section::Maintenance),
    )
};

/// How long a member may take to respond.
const PATIENCE: Duration = Duration::from_secs(3);

fn run(invocation: &mut Invocation) -> Result<(), Failure> {
    let mut session = invocation.session()?;
    // What fails is in the findings.
    session.config.observer = None;
    let program = invocation.program;
    let cluster = look(invocation, &session, program)?;
    let findings = findings(&cluster);
    match session.display.format {
        Format::Json => print_json(&cluster, &findings)?,
        _ => print(&cluster, &findings)?,
    }
    match findings
        .iter()
        .any(|finding| finding.weight != Weight::Advice)
    {
        true => Err(Failure::silent(Exit::Error)),
        false => Ok(()),
    }
}

fn look(
    invocation: &Invocation,
    session: &Session,
    program: &'static str,
) -> Result<Cluster, Failure> {
    let client = session.client()?.with_deadline(invocation.deadline());
    let clients = session.members(&client)?;
    let mut seen = session.wait(async {
        let asked: JoinSet<Seen> = clients
            .into_iter()
            .map(|(member, client)| ask(member, client))
            .collect();
        asked.join_all().await
    });
    seen.sort_by_key(Seen::name);
    let leads = |seen: &Seen| seen.status.as_ref().is_ok_and(|status| status.leader != 0);
    // Alarms are in the log, so only a leader can confirm them.
    let alarms = match seen.iter().any(leads) {
        true => session.wait(client.alarms())?.alarms,
        false => Vec::new(),
    };
    Ok(Cluster {
        seen,
        alarms,
        program,
    })
}

/// Asks a member. The page comes first, since it says at once why there is no connection.
async fn ask(member: Member, client: Option<Client>) -> Seen {
    let answer = match client.map(|client| client.with_timeout(PATIENCE)) {
        None => Err("it has not started yet".to_owned()),
        Some(client) => match timeout(PATIENCE, client.page("/metrics")).await {
            Err(_) => Err(format!("no response within {} s", PATIENCE.as_secs())),
            Ok(Err(reason)) => Err(reason),
            Ok(Ok(page)) => client
                .status()
                .await
                .map(|status| (status, page))
                .map_err(|error| error_text(&error)),
        },
    };
    let (status, page) = match answer {
        Ok((status, page)) => (Ok(status), page),
        Err(reason) => (Err(reason), Bytes::new()),
    };
    Seen {
        member,
        status,
        page: Page::parse(&String::from_utf8_lossy(&page), SystemTime::now()),
    }
}

fn print(cluster: &Cluster, findings: &[Finding]) -> Result<(), Failure> {
    let rows: Vec<Vec<String>> = cluster
        .seen
        .iter()
        .map(|seen| {
            let empty = StatusResponse::default();
            let status = seen.status.as_ref().unwrap_or(&empty);
            let shown = |text: String| match seen.status {
                Ok(_) => text,
                Err(_) => String::new(),
            };
            let bytes = |bytes: i64| bytes_si(u64::try_from(bytes).unwrap_or(0));
            let quota = match status.db_size_quota {
                quota if quota > 0 => format!(" of {}", bytes(quota)),
                _ => String::new(),
            };
            let sync = seen.page.sync_p99_s();
            vec![
                seen.name(),
                seen.role().to_owned(),
                status.version.clone(),
                shown(format!("{}{quota}", bytes(status.db_size_in_use))),
                shown(cluster.behind(status).unwrap_or(0).to_string()),
                sync.map_or_else(String::new, |p99_s| format!("{:.0} ms", p99_s * 1e3)),
            ]
        })
        .collect();
    let headings = ["MEMBER", "ROLE", "VERSION", "USED", "BEHIND", "SYNC P99"];
    print_line(table::render(&headings, &rows).trim_end())?;
    for (number, finding) in findings.iter().enumerate() {
        let Finding {
            weight,
            what,
            remedy,
        } = finding;
        print_line(&format!("\n{}. {}: {what}", number + 1, weight.name()))?;
        for line in remedy.lines() {
            print_line(&format!("   {line}"))?;
        }
    }
    if findings.is_empty() {
        print_line("\nNothing is wrong.")?;
    }
    Ok(())
}

fn print_json(cluster: &Cluster, findings: &[Finding]) -> Result<(), Failure> {
    let members = cluster.seen.iter().map(|seen| {
        let status = seen.status.as_ref().ok();
        json!({
            "name": seen.member.name,
            "id": format!("{:x}", seen.member.id),
            "role": seen.role(),
            "version": status.map(|status| &status.version),
            "error": seen.status.as_ref().err(),
        })
    });
    let findings = findings.iter().map(|finding| {
        json!({
            "weight": finding.weight.name(),
            "what": finding.what,
            "remedy": finding.remedy,
        })
    });
    let all = json!({
        "members": members.collect::<Vec<_>>(),
        "findings": findings.collect::<Vec<_>>(),
    });
    print_line(&all.to_string())
}

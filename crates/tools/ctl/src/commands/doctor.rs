//! The `doctor` command, which etcdctl lacks: says what is wrong with a cluster, the worst first,
//! and what to type.
//!
//! It asks each member for its status and reads its metrics, so it also works with etcd. What
//! follows from the answers is in [`tenet_doctor`].

use std::time::{Duration, SystemTime};

use serde_json::json;
use tenet_cli::print::size::bytes_si;
use tenet_cli::print::table;
use tenet_client::{Client, Config};
use tenet_doctor::{Cluster, Finding, Page, Seen, Weight, findings, findings_of_endpoints, period};
use tenet_proto::etcdserverpb::{Member, StatusResponse};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::print_line;
use crate::display::Format;
use crate::failure::{Exit, Failure, error_text};
use crate::invocation::{Invocation, Session};
use crate::tree::{Command, Run, Section};

pub(super) static COMMAND: Command = Command {
    long: "Looks at all members: leader, alarms, repairs, space, lag, disks, clocks, versions,\n\
           certificates, backups. The exit code is 0 if nothing has to be done now, and 1 otherwise.",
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
    let (cluster, findings) = examine(invocation, &session)?;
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

/// Without a quorum nobody can log in and ask for the members. The metrics need no user.
fn examine(invocation: &Invocation, session: &Session) -> Result<(Cluster, Vec<Finding>), Failure> {
    let program = invocation.program;
    let whole = || {
        let cluster = look(invocation, session, program)?;
        let found = findings(&cluster);
        Ok((cluster, found))
    };
    whole().or_else(|_: Failure| {
        let found = findings_of_endpoints(&endpoint_pages(session));
        if found.is_empty() {
            // There may have been an election. Otherwise this fails as before.
            return whole();
        }
        let (seen, alarms) = (Vec::new(), Vec::new());
        Ok((
            Cluster {
                seen,
                alarms,
                program,
            },
            found,
        ))
    })
}

/// The metrics of a member, or why there are none.
type Metrics = Result<Page, String>;

fn endpoint_pages(session: &Session) -> Vec<(String, Metrics)> {
    let _runtime = session.runtime.enter();
    let mut pages = Vec::new();
    for endpoint in &session.config.endpoints {
        let config = Config {
            credentials: None,
            ..session.config_at(endpoint)
        };
        let page = Client::new(config)
            .map_err(|error| error.to_string())
            .and_then(|client| session.wait(metrics(&client)));
        pages.push((endpoint.clone(), page));
    }
    pages
}

async fn metrics(client: &Client) -> Metrics {
    let page = timeout(PATIENCE, client.page("/metrics")).await;
    let page = page.map_err(|_| format!("no response within {} s", PATIENCE.as_secs()))??;
    Ok(Page::parse(
        &String::from_utf8_lossy(&page),
        SystemTime::now(),
    ))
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
    let leads = |seen: &Seen| {
        seen.status.as_ref().is_ok_and(|status| status.leader != 0)
            && seen.standby_lag_s().is_none()
    };
    // A member that is down may have used up the time.
    let client = client.with_deadline(invocation.deadline());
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
        Some(client) => match metrics(&client).await {
            Err(reason) => Err(reason),
            Ok(page) if page.is_out_of_service() => {
                let status = Err("it is out of service".to_owned());
                return Seen {
                    member,
                    status,
                    page,
                };
            }
            Ok(page) => client
                .status()
                .await
                .map(|status| (status, page))
                .map_err(|error| error_text(&error)),
        },
    };
    let (status, page) = match answer {
        Ok((status, page)) => (Ok(status), page),
        Err(reason) => (Err(reason), Page::default()),
    };
    Seen {
        member,
        status,
        page,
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
                shown(sync.map_or("too few writes".into(), |p99_s| {
                    format!("{:.0} ms", p99_s * 1e3)
                })),
                match (seen.backup_age_s(), seen.standby_lag_s()) {
                    (_, Some(lag_s)) => format!("{} behind", period(lag_s)),
                    (Some(age_s), _) if seen.is_restorable() => format!("{} old", period(age_s)),
                    (Some(_), _) => "none yet".to_owned(),
                    (None, None) => shown("off".to_owned()),
                },
            ]
        })
        .collect();
    let headings = [
        "MEMBER", "ROLE", "VERSION", "USED", "BEHIND", "SYNC P99", "BACKUP",
    ];
    match rows.is_empty() {
        true => print_line("The cluster does not list its members.")?,
        false => print_line(table::render(&headings, &rows).trim_end())?,
    }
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
            "backupAgeSeconds": seen.backup_age_s().filter(|_| seen.is_restorable()),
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

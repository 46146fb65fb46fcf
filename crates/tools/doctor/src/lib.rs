//! Finds what is wrong with a cluster, and what to do about it, from the status and the metrics of
//! its members.
//!
//! This crate asks nobody: `tenet ctl doctor` gathers the facts as a client, a member from its peers.

mod backup;
mod findings;
mod page;
mod repairs;

pub use backup::period;
pub use findings::{Finding, Weight, findings, findings_of_endpoints};
pub use page::{Page, needed_lines};

use tenet_proto::etcdserverpb::{AlarmMember, Member, StatusResponse};

/// What is known of a cluster.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// All members.
    pub seen: Vec<Seen>,
    /// The active alarms.
    pub alarms: Vec<AlarmMember>,
    /// The name of the program in the commands to type.
    pub program: &'static str,
}

/// A member and what it answered.
#[derive(Clone, Debug)]
pub struct Seen {
    /// The member.
    pub member: Member,
    /// Its status, or why it does not answer. Without a header, only version and leader are known.
    pub status: Result<StatusResponse, String>,
    /// Its metrics.
    pub page: Page,
}

impl Seen {
    /// The name that people know it by.
    #[must_use]
    pub fn name(&self) -> String {
        let url = self
            .member
            .client_urls
            .first()
            .or(self.member.peer_urls.first());
        match (self.member.name.as_str(), url) {
            ("", Some(url)) => url.clone(),
            (name, Some(url)) => format!("{name} ({url})"),
            (name, None) => name.to_owned(),
        }
    }

    /// Its role, as people read it.
    #[must_use]
    pub fn role(&self) -> &'static str {
        match &self.status {
            Err(_) if self.page.is_out_of_service() => "out of service",
            Err(_) => "no answer",
            Ok(_) if self.standby_lag_s().is_some() => "stand-by",
            Ok(_) if self.member.is_learner => "learner",
            Ok(status) if status.leader == self.member.id => "leader",
            Ok(_) => "follower",
        }
    }
}

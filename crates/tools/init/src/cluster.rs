//! What `authority.json` holds, and the rules for changing it.
//!
//! The authorities are replaced in three steps, between which the files are copied. At each step,
//! everybody trusts the certificates of the step before and of the step after.

use crate::address::Address;
use crate::authority::{Authorities, random_id};
use crate::error::InitError;
use crate::options::Step;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// The user of the administrator.
pub(crate) const ROOT: &str = "root";

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Cluster {
    /// Gives the cluster another id than earlier ones on the same machines.
    pub(crate) token: String,
    /// The first members, as `--initial-cluster` takes them.
    pub(crate) initial_cluster: String,
    /// The parent of each member's data directory, if that is not in the member's folder.
    pub(crate) data_dir: Option<String>,
    pub(crate) members: Vec<Member>,
    pub(crate) users: Vec<String>,
    /// The authorities that sign.
    pub(crate) current: Authorities,
    overlap: Option<Overlap>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) address: Address,
    /// Whether it is in the initial cluster; if not, it joins.
    pub(crate) is_founder: bool,
}

/// Authorities that are trusted, but do not sign.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Overlap {
    Next(Authorities),
    Previous(Authorities),
}

impl Cluster {
    pub(crate) fn new(
        founders: &[Member],
        data_dir: Option<String>,
        now: OffsetDateTime,
    ) -> Result<Cluster, InitError> {
        let entry = |member: &Member| format!("{}={}", member.name, member.address.peer_url());
        let mut cluster = Cluster {
            token: format!("tenet-{}", random_id()),
            initial_cluster: Vec::from_iter(founders.iter().map(entry)).join(","),
            data_dir,
            members: Vec::new(),
            users: vec![ROOT.to_owned()],
            current: Authorities::new(now)?,
            overlap: None,
        };
        for founder in founders {
            cluster.add(founder.clone())?;
        }
        Ok(cluster)
    }

    /// All authorities that members and clients trust.
    pub(crate) fn trusted(&self) -> impl Iterator<Item = &Authorities> {
        let other = self.overlap.as_ref();
        let other = other.map(|(Overlap::Next(other) | Overlap::Previous(other))| other);
        [&self.current].into_iter().chain(other)
    }

    pub(crate) fn add(&mut self, new: Member) -> Result<(), InitError> {
        for known in &self.members {
            let (one, two) = (&known.name, &new.name);
            // Some file systems do not tell the folders of M1 and m1 apart.
            if one.eq_ignore_ascii_case(two) {
                return conflict(format!(
                    "there is a member {one} already: give each member its own name"
                ));
            } else if known.address.collides_with(&new.address) {
                return conflict(format!(
                    "{one} and {two} would share a port of {}: a member uses PORT and PORT+1, so \
                     give each its own host, or HOST:PORT at least 2 apart",
                    new.address.host()
                ));
            } else if known.address.is_loopback() != new.address.is_loopback() {
                return conflict(format!(
                    "only one of {one} and {two} has a loopback address, which other machines \
                     cannot reach: give addresses that all members can reach"
                ));
            }
        }
        self.members.push(new);
        Ok(())
    }

    pub(crate) fn remove(&mut self, name: &str) -> Result<(), InitError> {
        let names = Vec::from_iter(self.members.iter().map(|member| &*member.name));
        if !names.contains(&name) {
            let names = names.join(", ");
            return conflict(format!(
                "there is no member {name}; the members are {names}"
            ));
        } else if names.len() == 1 {
            return conflict(format!("{name} is the last member: add another one first"));
        }
        self.members.retain(|member| member.name != name);
        Ok(())
    }

    pub(crate) fn add_user(&mut self, name: &str) -> Result<(), InitError> {
        if self.users.iter().any(|known| known == name) {
            return conflict(format!(
                "the user {name} has a certificate already: --renew writes a new one"
            ));
        }
        self.users.push(name.to_owned());
        Ok(())
    }

    pub(crate) fn remove_user(&mut self, name: &str) -> Result<(), InitError> {
        if name == ROOT {
            return conflict("root is the administrator, and cannot be removed".to_owned());
        } else if !self.users.iter().any(|known| known == name) {
            let names = self.users.join(", ");
            return conflict(format!("there is no user {name}; the users are {names}"));
        }
        self.users.retain(|known| known != name);
        Ok(())
    }

    /// Takes a step. Repeating the last step changes nothing, and skipping one is an error, after
    /// which the cluster must be discarded.
    pub(crate) fn renew_authority(
        &mut self,
        step: Step,
        now: OffsetDateTime,
    ) -> Result<(), InitError> {
        let wrong = |state: &str, next: &str| {
            conflict(format!(
                "{state}: the next step is `tenet init --renew-authority {next}`"
            ))
        };
        self.overlap = match (step, self.overlap.take()) {
            (Step::Add, None) => Some(Overlap::Next(Authorities::new(now)?)),
            (Step::Use, Some(Overlap::Next(next))) => Some(Overlap::Previous(std::mem::replace(
                &mut self.current,
                next,
            ))),
            (Step::Drop, None | Some(Overlap::Previous(_))) => None,
            (Step::Add, same @ Some(Overlap::Next(_)))
            | (Step::Use, same @ Some(Overlap::Previous(_))) => same,
            (Step::Use, None) => return wrong("there is no new authority yet", "add"),
            (Step::Drop, Some(Overlap::Next(_))) => {
                return wrong(
                    "the certificates are still those of the old authority",
                    "use",
                );
            }
            (Step::Add, Some(Overlap::Previous(_))) => {
                return wrong("the last old authority is still trusted", "drop");
            }
        };
        Ok(())
    }
}

fn conflict(text: String) -> Result<(), InitError> {
    Err(InitError::Conflict(text))
}

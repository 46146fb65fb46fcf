//! Makes a restored state the beginning of a cluster, or of a stand-by.
//!
//! Only one member of a cluster is restored. It is the only voter, and the others are learners that start
//! empty, get its state and are promoted, as after `tenet recover`. So no two members can disagree about
//! the point, whenever each has read the archive.

use crate::error::Error;
use crate::follower::{ARCHIVE_LEADER, Origin};
use crate::name::timeline_of;
use crate::reader::Reader;
use crate::replay::Replay;
use tenet_base::{Index, MemberId};
use tenet_member::Founder;
use tenet_member::founding::{FOUNDING_TERM, founding_conf_state};
use tenet_member::repair::recovery::{REVISION_RAISED_BY, fence_of};
use tenet_state::{Arrival, InitialCluster, Member, State};

/// The ids in a cluster that begins with a restore.
#[derive(Clone, Debug)]
pub struct Founded {
    /// The timeline that it begins.
    pub timeline: u64,
    /// The restored member, and the others.
    own: Member,
    others: Vec<Member>,
    /// The ids that its flags would give a cluster without data.
    unused: Vec<MemberId>,
}

impl Founded {
    /// The cluster of `own` and `others`. Their ids are new, since the old members have forgotten their votes.
    #[must_use]
    pub fn new(
        reader: &Reader<'_>,
        own: &Founder,
        others: &[Founder],
        unused: Vec<MemberId>,
    ) -> Founded {
        let timeline = reader.last_timeline() + 1;
        let member = |founder: &Founder, is_learner| Member {
            // Successors count their numbers from zero.
            id: Arrival::Voter.id(&founder.peer_urls, timeline << 32),
            peer_urls: founder.peer_urls.clone(),
            is_learner,
            name: founder.name.clone(),
            client_urls: Vec::new(),
        };
        Founded {
            timeline,
            own: member(own, false),
            others: others.iter().map(|other| member(other, true)).collect(),
            unused,
        }
    }

    /// The id of the restored member.
    #[must_use]
    pub fn member(&self) -> MemberId {
        self.own.id
    }
}

impl Replay {
    /// The first state of a cluster. Its revision is above all in the archive, and compacted. Every member that
    /// the archive knows is fenced.
    ///
    /// # Errors
    /// If there is no such revision.
    pub fn found(self, cluster: &Founded) -> Result<State, Error> {
        let view = self.state.views().load();
        let listed = view.cluster.members.iter().map(|member| member.id);
        let old = listed
            .chain(self.added)
            .chain(cluster.unused.iter().copied());
        let fenced = old.flat_map(|id| [id, fence_of(id)]);
        let barred = Vec::from_iter(fenced.chain(view.cluster.removed.iter().copied()));
        let mut conf_state = founding_conf_state([cluster.own.id].into_iter());
        conf_state.learners = cluster.others.iter().map(|one| one.id.get()).collect();
        conf_state.learners.sort_unstable();
        let beginning = InitialCluster {
            members: Vec::from_iter(cluster.others.iter().chain([&cluster.own]).cloned()),
            conf_state,
            applied: (Index(1), FOUNDING_TERM),
        };
        let timelines = cluster
            .timeline
            .saturating_sub(timeline_of(view.revision().get()));
        drop(view);
        let by = timelines.max(1).saturating_mul(REVISION_RAISED_BY);
        let state = self.state.refound(beginning, &barred, Some(by));
        state.map_err(|error| Error::Member(error.to_string()))
    }

    /// The first state of a stand-by, and what it follows. It is a learner whose leader is the archive, so its
    /// log goes on with the same indexes.
    ///
    /// # Errors
    /// None in practice: the revision stays.
    pub fn stand_by(self, own: Member) -> Result<(State, Origin), Error> {
        let origin = Origin {
            cluster: self.header.cluster,
            timeline: self.base.timeline,
        };
        let mut conf_state = founding_conf_state([ARCHIVE_LEADER].into_iter());
        conf_state.learners = vec![own.id.get()];
        let is_learner = true;
        let beginning = InitialCluster {
            members: vec![Member { is_learner, ..own }],
            conf_state,
            applied: self.state.applied(),
        };
        let state = self.state.refound(beginning, &[], None);
        Ok((
            state.map_err(|error| Error::Member(error.to_string()))?,
            origin,
        ))
    }
}

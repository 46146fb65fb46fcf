//! The state machine itself, which applies committed entries one by one.

use crate::Member;
use crate::applied::{Applied, ConfApplied, Fatal};
use crate::auth::{Access, Auth, Requester};
use crate::counts::Counts;
use crate::index_backlog::Backlog;
use crate::kv::Returned;
use crate::lease::{Lease, LeaseKeys};
use crate::quota::Quota;
use crate::tables::Tables;
use crate::views::{ClusterView, StateView, StateViews};
use arc_swap::ArcSwap;
use std::sync::Arc;
use tenet_base::{Index, LeaseId, MemberId, Revision, Term};
use tenet_mvcc::{Mvcc, Size};
use tenet_proto::ApiError;
use tenet_proto::etcdserverpb::{AlarmType, InternalRaftRequest};
use tenet_proto::raftpb::{ConfChange, ConfState};
use tenet_store::Store;

/// The flags of a member that affect applying.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// This member.
    pub member: MemberId,
    /// The minimum time to live of a lease, in seconds; shorter ones are raised to it.
    pub min_lease_ttl_s: i64,
    /// The storage quota in bytes; zero means the default, a negative number none.
    pub quota_bytes: i64,
    /// The maximum number of learners in the cluster; must be equal on all members.
    pub learners_max: usize,
}

/// The replicated state of one member, owned by the applier.
#[derive(Debug)]
pub struct State {
    pub(crate) config: Config,
    pub(crate) quota: Quota,
    pub(crate) mvcc: Mvcc,
    pub(crate) tables: Tables,
    /// Whether `tables` may have changed since the last publication in a way that readers see.
    pub(crate) cluster_changed: bool,
    pub(crate) counts: Counts,
    views: StateViews,
}

impl State {
    /// The state before the first entry, over a store that belongs to no member; for tests.
    #[must_use]
    pub fn new(config: Config) -> Self {
        Self::over(config, Store::default())
    }

    /// The state before the first entry, over an empty store.
    #[must_use]
    pub fn over(config: Config, store: Store) -> Self {
        let tables = Tables::new(&config);
        Self::of(config, Mvcc::new(store), tables)
    }

    /// A state from its parts, published.
    pub(crate) fn of(config: Config, mvcc: Mvcc, tables: Tables) -> Self {
        let view = StateView {
            kv: mvcc.views().load(),
            cluster: Arc::new(ClusterView::of(&tables)),
            counts: Counts::default(),
        };
        State {
            quota: Quota::from_config(config.quota_bytes),
            config,
            mvcc,
            tables,
            cluster_changed: false,
            counts: Counts::default(),
            views: StateViews(Arc::new(ArcSwap::from_pointee(view))),
        }
    }

    /// Like [`Mvcc::prefetch`], also for the leases of the keys.
    pub fn prefetch<'a>(&mut self, keys: impl Iterator<Item = &'a [u8]>) {
        match self.tables.leases.has_many_keys() {
            true => self
                .tables
                .leases
                .prefetch(&self.mvcc.prefetch_revisions(keys)),
            false => self.mvcc.prefetch(keys),
        }
    }

    /// Applies a committed entry that holds a request and returns its response.
    ///
    /// # Errors
    /// If this member must not apply the entry. Nothing of it may be published.
    ///
    /// # Panics
    /// If the entry is not the one after the last applied one.
    pub fn apply(
        &mut self,
        index: Index,
        term: Term,
        request: &InternalRaftRequest,
    ) -> Result<Applied, Fatal> {
        self.apply_entry(index, term, request, Returned::KeyValues)
    }

    /// Like [`State::apply`], but reads no record that only the response needs. That is left to
    /// [`Response::read_placeholders`](crate::Response::read_placeholders), after the next publication.
    ///
    /// # Errors
    /// As [`State::apply`].
    ///
    /// # Panics
    /// As [`State::apply`].
    pub fn apply_unread(
        &mut self,
        index: Index,
        term: Term,
        request: &InternalRaftRequest,
    ) -> Result<Applied, Fatal> {
        self.apply_entry(index, term, request, Returned::Placeholders)
    }

    /// Like [`State::apply`], with the same effects, for an entry whose response is not awaited:
    /// ranges are not run and previous values not read, so the response lacks them.
    ///
    /// # Errors
    /// As [`State::apply`].
    ///
    /// # Panics
    /// As [`State::apply`].
    pub fn apply_unasked(
        &mut self,
        index: Index,
        term: Term,
        request: &InternalRaftRequest,
    ) -> Result<Applied, Fatal> {
        self.apply_entry(index, term, request, Returned::Nothing)
    }

    /// Applies an entry without payload, which a new leader begins its term with.
    ///
    /// # Panics
    /// As [`State::apply`].
    pub fn apply_empty(&mut self, index: Index, term: Term) {
        self.expect_next(index, term);
        self.set_applied(index, term);
    }

    /// Checks a committed configuration change and applies it if it is valid.
    ///
    /// # Errors
    /// If this member must not apply the entry. Nothing of it was applied.
    ///
    /// # Panics
    /// As [`State::apply`].
    pub fn apply_conf_change(
        &mut self,
        index: Index,
        term: Term,
        change: &ConfChange,
    ) -> Result<ConfApplied, Fatal> {
        self.expect_next(index, term);
        let members = &mut self.tables.members;
        let verdict = members.validate(index, change, self.config.learners_max)?;
        let mut change = change.clone();
        let mut removes_self = false;
        let result = match verdict {
            Ok(valid) => {
                removes_self = valid.removes() == Some(self.config.member);
                members.apply(valid);
                Ok(members.iter().map(Into::into).collect())
            }
            Err(error) => {
                change.node_id = 0;
                Err(error)
            }
        };
        self.cluster_changed = true;
        self.set_applied(index, term);
        Ok(ConfApplied {
            change,
            result,
            removes_self,
        })
    }

    /// Stores Raft's configuration after the last applied change.
    pub fn set_conf_state(&mut self, conf_state: ConfState) {
        self.tables.conf_state = conf_state;
        self.cluster_changed = true;
    }

    /// Makes everything applied so far visible to readers at once, keys and small tables.
    pub fn publish(&mut self) {
        self.mvcc.publish(self.tables.applied, self.tables.term);
        let cluster = if self.cluster_changed {
            Arc::new(ClusterView::of(&self.tables))
        } else {
            Arc::clone(&self.views.0.load().cluster)
        };
        self.cluster_changed = false;
        let kv = self.mvcc.views().load();
        let counts = self.counts;
        let view = StateView {
            kv,
            cluster,
            counts,
        };
        self.views.0.store(Arc::new(view));
    }

    /// Takes over the readers and counts of `other`: readers see this state from now on.
    pub fn take_readers(&mut self, other: &State) {
        self.views = other.views.clone();
        self.counts = other.counts;
        self.cluster_changed = true;
        self.publish();
    }

    /// The number of members.
    #[must_use]
    pub fn member_count(&self) -> usize {
        self.tables.members.iter().count()
    }

    /// The readers' side.
    #[must_use]
    pub fn views(&self) -> StateViews {
        self.views.clone()
    }

    /// The last applied entry.
    #[must_use]
    pub fn applied(&self) -> (Index, Term) {
        (self.tables.applied, self.tables.term)
    }

    /// Raft's configuration after the last applied entry.
    #[must_use]
    pub fn conf_state(&self) -> &ConfState {
        &self.tables.conf_state
    }

    /// The members, by id.
    pub fn members(&self) -> impl Iterator<Item = &Member> {
        self.tables.members.iter()
    }

    /// The cluster version, if the members have agreed on one.
    #[must_use]
    pub fn cluster_version(&self) -> Option<crate::Version> {
        self.tables.cluster_version
    }

    /// Whether this member has an active alarm of this kind.
    #[must_use]
    pub fn has_alarm(&self, kind: AlarmType) -> bool {
        self.tables.alarms.of_member(self.config.member, kind)
    }

    /// The leases, by id, each like [`State::lease`].
    pub fn leases(&self) -> impl Iterator<Item = (LeaseId, &Lease)> {
        self.tables.leases.iter()
    }

    /// One lease, with a sorted copy of its keys, which writes have to update from then on.
    /// [`State::lease_ttl_s`] and [`State::lease_keys`] leave no copy.
    #[must_use]
    pub fn lease(&self, id: LeaseId) -> Option<&Lease> {
        self.tables.leases.get(id)
    }

    /// Each lease with its granted time to live and the time left at its last checkpoint, in seconds.
    pub fn lease_times(&self) -> impl Iterator<Item = (LeaseId, i64, i64)> + use<> {
        self.tables.leases.times()
    }

    /// The granted time to live of a lease, in seconds.
    #[must_use]
    pub fn lease_ttl_s(&self, id: LeaseId) -> Option<i64> {
        self.tables.leases.ttl_s(id)
    }

    /// The keys of a lease as they are now.
    #[must_use]
    pub fn lease_keys(&self, id: LeaseId) -> Option<LeaseKeys> {
        self.tables.leases.keys(id)
    }

    /// The users and roles.
    #[must_use]
    pub fn auth(&self) -> &Auth {
        &self.tables.auth
    }

    /// Checks the rights for all keys of the given leases, or of all leases. Users with the root
    /// role pass whatever the auth revision.
    ///
    /// # Errors
    /// As [`Auth::check`].
    pub fn check_lease_rights(
        &self,
        leases: Option<&[LeaseId]>,
        who: Requester<'_>,
        access: Access,
    ) -> Result<(), ApiError> {
        let Tables {
            auth, leases: all, ..
        } = &self.tables;
        auth.check_credentials(who)?;
        if auth.check_root(who).is_ok() {
            return Ok(());
        }
        let check = |lease: &Lease| auth.check_keys(who, access, &lease.keys);
        match leases {
            Some(ids) => ids.iter().filter_map(|id| all.get(*id)).try_for_each(check),
            None => auth.check_unsorted_keys(who, access, all.all_keys()),
        }
    }

    /// The current revision, including changes that are not yet published.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.mvcc.revision()
    }

    /// The store of the keys, for queries about it.
    #[must_use]
    pub fn store(&self) -> &Store {
        self.mvcc.store()
    }

    /// Whether the next flush should write the index: because a restart would take long without it,
    /// or because a rewrite waits for it.
    #[must_use]
    pub fn wants_index(&self) -> bool {
        Backlog::of(&self.mvcc).is_long()
            || (self.store().wants_index() && !self.compaction_pending())
            || self.store().wants_new_sides()
            || self.store().wants_flush()
    }

    /// Whether the last flush of a member that stops should write the index.
    #[must_use]
    pub fn wants_index_at_stop(&self) -> bool {
        Backlog::of(&self.mvcc).is_worth_a_later_stop()
    }

    /// How much space the keys take.
    #[must_use]
    pub fn size(&self) -> Size {
        self.mvcc.size()
    }

    /// Does up to about `budget_entries` of the physical work of compactions. Returns whether any
    /// is left.
    pub fn step_maintenance(&mut self, budget_entries: usize) -> bool {
        self.mvcc.step_maintenance(budget_entries)
    }

    /// See [`Mvcc::added_entries`].
    #[inline]
    #[must_use]
    pub fn added_entries(&self) -> u64 {
        self.mvcc.added_entries()
    }

    /// See [`Mvcc::maintenance_budget`].
    #[must_use]
    pub fn maintenance_budget(&self, new_entries: u64) -> usize {
        self.mvcc.maintenance_budget(new_entries)
    }

    /// Whether a compaction still has physical work left.
    #[must_use]
    pub fn compaction_pending(&self) -> bool {
        self.mvcc.compaction_pending()
    }

    fn apply_entry(
        &mut self,
        index: Index,
        term: Term,
        request: &InternalRaftRequest,
        returned: Returned,
    ) -> Result<Applied, Fatal> {
        self.expect_next(index, term);
        if request.id == 0 && request.header.is_none() {
            return Err(Fatal::NoHeader { index });
        }
        let mut applied = self.apply_request(index, request, returned)?;
        if let Some(error) = self.mvcc.read_failure() {
            return Err(Fatal::Unreadable {
                index,
                error: Box::new(error.clone()),
            });
        }
        if let Some(error) = self.mvcc.take_response_error() {
            // Only the response depends on it, not the effects of the entry.
            applied.result = Err(ApiError::Corrupt);
            applied.damaged = Some(Box::new(error));
        }
        self.set_applied(index, term);
        Ok(applied)
    }

    /// A skipped or repeated entry would lose or fork a write.
    fn expect_next(&self, index: Index, term: Term) {
        let Tables {
            applied,
            term: last,
            ..
        } = &self.tables;
        assert!(
            index == applied.next() && term >= *last,
            "entry {index} of term {term} cannot be applied after entry {applied} of term {last}: \
             indexes must be consecutive and terms never go back. The log and the state do not \
             belong together"
        );
    }

    fn set_applied(&mut self, index: Index, term: Term) {
        self.tables.applied = index;
        self.tables.term = term;
    }
}

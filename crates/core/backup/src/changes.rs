//! The changes of keys in an archive, with their second and their user.
//!
//! An entry does not say which keys it has changed, so they come from a replay.

use crate::error::Error;
use crate::name::Name;
use crate::object::Check;
use crate::reader::{Reader, Target};
use crate::replay::{Observer, Workplace};
use crate::verify::Leg;
use std::ops::RangeInclusive;
use tenet_base::Revision;
use tenet_proto::etcdserverpb::InternalRaftRequest;
use tenet_state::{Authorized, State};
use tenet_store::ReadMode;

/// One change of one key.
#[derive(Clone, Copy, Debug)]
pub struct Change<'a> {
    /// The second in which it happened. A restore to that second does not have it.
    pub second: i64,
    /// Its revision.
    pub revision: i64,
    /// The user of the entry; empty without authentication.
    pub user: &'a str,
    /// Whether the end of a lease has caused it.
    pub is_lease_end: bool,
    /// Whether the key was deleted.
    pub is_delete: bool,
    /// The key.
    pub key: &'a [u8],
}

/// The entry that has made a revision.
struct Cause {
    revision: i64,
    second: i64,
    user: String,
    is_lease_end: bool,
}

struct Collector<'a> {
    seconds: RangeInclusive<i64>,
    revision: i64,
    causes: Vec<Cause>,
    see: &'a mut dyn FnMut(Change<'_>),
}

impl Observer for Collector<'_> {
    fn applied(&mut self, state: &State, request: &InternalRaftRequest, second: i64) {
        let revision = state.revision().get();
        if std::mem::replace(&mut self.revision, revision) != revision
            && self.seconds.contains(&second)
        {
            let user = request
                .header
                .as_ref()
                .map(|header| header.username.to_string());
            self.causes.push(Cause {
                revision,
                second,
                user: user.unwrap_or_default(),
                is_lease_end: request.lease_revoke.is_some(),
            });
        }
    }

    fn ended(&mut self, state: &State, _: &Name, _: Option<Check>) -> Result<(), Error> {
        let (view, causes) = (state.views().load(), std::mem::take(&mut self.causes));
        let Some(first) = causes.first().map(|cause| Revision(cause.revision)) else {
            return Ok(());
        };
        // A replay drops nothing that is compacted before its end.
        for event in view
            .keys(Authorized::internal())
            .events(first, ReadMode::Blocking)
        {
            let event = event.map_err(|error| Error::Member(error.to_string()))?;
            if let Ok(at) = causes.binary_search_by_key(&event.revision.get(), |one| one.revision) {
                let cause = &causes[at];
                (self.see)(Change {
                    second: cause.second,
                    revision: cause.revision,
                    user: &cause.user,
                    is_lease_end: cause.is_lease_end,
                    is_delete: event.is_delete,
                    key: &event.key,
                });
            }
        }
        Ok(())
    }
}

/// Calls `see` for each change in these seconds that the archive has, in order.
///
/// # Errors
/// If a part that is needed cannot be restored, or none of the seconds can.
pub fn each_change(
    reader: &mut Reader<'_>,
    seconds: RangeInclusive<i64>,
    place: &mut dyn Workplace,
    see: &mut dyn FnMut(Change<'_>),
) -> Result<(), Error> {
    let mut legs = Leg::all(reader);
    // A base has the entries of the second before its own, too.
    legs.retain(|leg| {
        leg.end.second >= *seconds.start() && leg.base.mark.second - 1 <= *seconds.end()
    });
    if legs.is_empty() {
        reader.locate(Target::Second(*seconds.start()))?;
    }
    for leg in legs {
        let (mut replay, mut point) = (leg.load(reader, place)?, leg.point());
        let last = Target::Second(seconds.end().saturating_add(1));
        if *seconds.end() < leg.end.second
            && let Ok(last) = reader.locate(last)
        {
            point = point.min(last);
        }
        let mut collector = Collector {
            seconds: seconds.clone(),
            revision: leg.base.mark.revision,
            causes: Vec::new(),
            see,
        };
        replay.advance(reader, &point, place, &mut collector)?;
    }
    Ok(())
}

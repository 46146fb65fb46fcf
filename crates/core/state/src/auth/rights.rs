//! Decides what a user may do, by etcd's rules.
//!
//! Nothing is checked while authentication is disabled. The same checks run on the applier, with the
//! user in the header of the entry, and on the callers' threads, on a published view.

use super::key_ranges::KeyRanges;
use super::{Auth, Grants, ROOT};
use bytes::Bytes;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use tenet_base::key_head::{HEAD_BYTES, head};
use tenet_proto::ApiError;
use tenet_proto::authpb::User;
use tenet_proto::authpb::permission::Type;
use tenet_proto::etcdserverpb::InternalRaftRequest;

/// The user of a request, and the auth revision at which it proved its identity. The default is a
/// request without credentials.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Requester<'a> {
    /// The name of the user, which need not exist.
    pub user: &'a str,
    /// The auth revision; zero without credentials.
    pub auth_revision: u64,
}

impl<'a> Requester<'a> {
    /// The user that a log entry names.
    pub(crate) fn of_entry(request: &'a InternalRaftRequest) -> Self {
        request
            .header
            .as_ref()
            .map_or_else(Self::default, |header| Requester {
                user: &header.username,
                auth_revision: header.auth_revision,
            })
    }
}

/// What a request does with keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// It returns them.
    Read,
    /// It changes them.
    Write,
}

/// Proof that the rights for a read were checked. Only the checks of [`Auth`] create it.
#[derive(Clone, Copy, Debug)]
pub struct Authorized(pub(super) ());

impl Authorized {
    /// The proof for reads whose results no client gets, and for those that go on after their
    /// rights were checked.
    #[must_use]
    pub fn internal() -> Self {
        Authorized(())
    }
}

/// The united permissions of a user's roles.
#[derive(Debug)]
pub(super) struct Rights {
    is_root: bool,
    roles: Vec<Grants>,
    /// What may be read and what may be written. Built by the first check, not after each of many grants.
    ranges: OnceLock<[KeyRanges; 2]>,
}

impl PartialEq for Rights {
    fn eq(&self, other: &Rights) -> bool {
        (self.is_root, &self.roles) == (other.is_root, &other.roles)
    }
}

impl Rights {
    pub(super) fn of(user: &User, roles: &BTreeMap<Arc<str>, Grants>) -> Self {
        let held = user
            .roles
            .iter()
            .filter_map(|role| roles.get(role.as_str()));
        Rights {
            is_root: user.roles.iter().any(|role| role == ROOT),
            roles: held.cloned().collect(),
            ranges: OnceLock::new(),
        }
    }

    #[inline]
    fn ranges(&self, access: Access) -> &KeyRanges {
        let united = || [Type::Read, Type::Write].map(|kind| self.united(kind));
        &self.ranges.get_or_init(united)[usize::from(access == Access::Write)]
    }

    fn united(&self, kind: Type) -> KeyRanges {
        let mut ranges = KeyRanges::default();
        for permission in self.roles.iter().flat_map(Grants::iter) {
            if [kind, Type::Readwrite].contains(&permission.perm_type()) {
                ranges.insert(&permission.key, &permission.range_end);
            }
        }
        ranges
    }
}

/// The rights of all users, sorted by the first bytes of their names as a number, then by length and
/// text. Every request searches it, and numbers are compared without a call or a second load.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct RightsByUser(Vec<(u64, Arc<str>, Arc<Rights>)>);

impl RightsByUser {
    #[inline]
    fn place(&self, name: &str) -> Result<usize, usize> {
        let wanted = head(name.as_bytes());
        self.0.binary_search_by(|(head, own, _)| {
            let by_head = head.cmp(&wanted).then(own.len().cmp(&name.len()));
            by_head.then_with(|| match name.len() {
                ..=HEAD_BYTES => Ordering::Equal,
                _ => (**own).cmp(name),
            })
        })
    }

    #[inline]
    fn get(&self, name: &str) -> Option<&Rights> {
        Some(&self.0[self.place(name).ok()?].2)
    }

    pub(super) fn insert(&mut self, name: &Arc<str>, rights: Rights) {
        let rights = Arc::new(rights);
        match self.place(name) {
            Ok(at) => self.0[at].2 = rights,
            Err(at) => self
                .0
                .insert(at, (head(name.as_bytes()), Arc::clone(name), rights)),
        }
    }

    pub(super) fn remove(&mut self, name: &str) {
        if let Ok(at) = self.place(name) {
            self.0.remove(at);
        }
    }
}

impl Auth {
    /// Checks the right to read or write a key or a range.
    ///
    /// # Errors
    /// `UserEmpty`, `AuthOldRevision` or `PermissionDenied`.
    #[inline]
    pub fn check(
        &self,
        who: Requester<'_>,
        access: Access,
        key: &[u8],
        range_end: &[u8],
    ) -> Result<Authorized, ApiError> {
        if !self.enabled {
            return Ok(Authorized(()));
        }
        self.check_enabled(who, access, |ranges| ranges.cover(key, range_end))
    }

    /// Like [`Auth::check`] for each of the keys of a lease.
    pub(crate) fn check_keys(
        &self,
        who: Requester<'_>,
        access: Access,
        keys: &BTreeSet<Bytes>,
    ) -> Result<(), ApiError> {
        if self.enabled && !keys.is_empty() {
            self.check_enabled(who, access, |ranges| ranges.cover_all(keys))?;
        }
        Ok(())
    }

    /// The same for keys in any order.
    pub(crate) fn check_unsorted_keys<'a>(
        &self,
        who: Requester<'_>,
        access: Access,
        keys: impl Iterator<Item = &'a [u8]>,
    ) -> Result<(), ApiError> {
        let mut keys = keys.peekable();
        if self.enabled && keys.peek().is_some() {
            self.check_enabled(who, access, |ranges| keys.all(|key| ranges.cover(key, &[])))?;
        }
        Ok(())
    }

    fn check_enabled(
        &self,
        who: Requester<'_>,
        access: Access,
        is_covered: impl FnOnce(&KeyRanges) -> bool,
    ) -> Result<Authorized, ApiError> {
        if who.auth_revision == 0 {
            return Err(ApiError::UserEmpty);
        }
        if who.auth_revision < self.revision {
            return Err(ApiError::AuthOldRevision);
        }
        let rights = self.rights.get(who.user);
        let rights = rights.ok_or(ApiError::PermissionDenied)?;
        if rights.is_root || is_covered(rights.ranges(access)) {
            Ok(Authorized(()))
        } else {
            Err(ApiError::PermissionDenied)
        }
    }

    /// Checks that the user has the root role.
    ///
    /// # Errors
    /// `UserEmpty`, `UserNotFound` or `PermissionDenied`.
    pub fn check_root(&self, who: Requester<'_>) -> Result<Authorized, ApiError> {
        if !self.enabled {
            return Ok(Authorized(()));
        }
        if who.user.is_empty() {
            return Err(ApiError::UserEmpty);
        }
        let rights = self.rights.get(who.user).ok_or(ApiError::UserNotFound)?;
        if rights.is_root {
            Ok(Authorized(()))
        } else {
            Err(ApiError::PermissionDenied)
        }
    }

    /// Checks that the request has credentials. As in etcd the user need not exist any more.
    ///
    /// # Errors
    /// `UserEmpty`.
    pub fn check_credentials(&self, who: Requester<'_>) -> Result<Authorized, ApiError> {
        if self.enabled && who == Requester::default() {
            return Err(ApiError::UserEmpty);
        }
        Ok(Authorized(()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_begin_alike_have_their_own_rights() {
        let names = [
            "",
            "a",
            "a\0",
            "abcdefgh",
            "abcdefgh\0",
            "abcdefghi",
            "abcdefghj",
        ];
        for root in names {
            let mut all = RightsByUser::default();
            for name in names {
                assert!(all.get(name).is_none(), "{name:?}");
                let rights = Rights {
                    is_root: name == root,
                    ..Rights::of(&User::default(), &BTreeMap::new())
                };
                all.insert(&name.into(), rights);
            }
            for name in names {
                assert_eq!(
                    all.get(name).map(|rights| rights.is_root),
                    Some(name == root)
                );
                all.remove(name);
                assert!(all.get(name).is_none(), "{name:?}");
            }
        }
    }
}

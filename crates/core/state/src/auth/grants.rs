//! The permissions of a role, in etcd's order.
//!
//! Each change is made to a copy, since readers hold the state before it. The list is kept in chunks that copies
//! share, so a change copies one chunk and the list of chunks.
//!
//! Invariant: no chunk is empty.

use super::go_sort;
use bytes::Bytes;
use std::sync::Arc;
use tenet_proto::authpb::{Permission, Role};

/// The length to which a chunk is split when it has twice as many permissions.
const CHUNK_LEN: usize = if cfg!(test) { 2 } else { 128 };

/// The permissions of a role. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Grants {
    name: Bytes,
    chunks: Arc<Vec<Arc<Vec<Permission>>>>,
    /// Whether the keys ascend and differ. Otherwise their order depends on the steps of etcd's sort, which
    /// then runs over the whole list.
    are_distinct: bool,
}

impl PartialEq for Grants {
    fn eq(&self, other: &Grants) -> bool {
        self.name == other.name && self.iter().eq(other.iter())
    }
}

impl From<Role> for Grants {
    fn from(role: Role) -> Grants {
        let list = role.key_permission;
        let chunks = list.chunks(CHUNK_LEN).map(|chunk| Arc::new(chunk.to_vec()));
        Grants {
            name: role.name,
            chunks: Arc::new(chunks.collect()),
            are_distinct: list.is_sorted_by(|a, b| a.key < b.key),
        }
    }
}

impl Grants {
    /// The permissions.
    pub fn iter(&self) -> impl Iterator<Item = &Permission> {
        self.chunks.iter().flat_map(|chunk| chunk.iter())
    }

    /// The record that etcd stores.
    pub(crate) fn record(&self) -> Role {
        Role {
            name: self.name.clone(),
            key_permission: self.iter().cloned().collect(),
        }
    }

    /// Adds a permission, or changes the type of the one with these keys.
    pub(super) fn grant(&mut self, given: Permission) {
        match self.find(&given.key) {
            Some((chunk, Err(at))) => self.change_chunk(chunk, |list| list.insert(at, given)),
            Some((chunk, Ok(at))) if self.chunks[chunk][at].range_end == given.range_end => {
                self.change_chunk(chunk, |list| list[at] = given);
            }
            _ => self.change_all(|list| grant_as_etcd(list, given)),
        }
    }

    /// Removes the permissions with these keys. Returns whether there was one.
    pub(super) fn revoke(&mut self, key: &[u8], range_end: &[u8]) -> bool {
        let matches = |held: &Permission| held.key == key && held.range_end == range_end;
        let remove = |list: &mut Vec<Permission>| list.extract_if(.., |held| matches(held)).count();
        match self.find(key) {
            Some((chunk, _)) => self.change_chunk(chunk, remove) > 0,
            None => self.change_all(remove) > 0,
        }
    }

    /// The chunk of a key, and its place there; `None` if the list is empty or its keys are not distinct.
    fn find(&self, key: &[u8]) -> Option<(usize, Result<usize, usize>)> {
        let after = self.chunks.partition_point(|chunk| *chunk[0].key <= *key);
        let number = after.saturating_sub(1);
        let chunk = self.chunks.get(number).filter(|_| self.are_distinct)?;
        Some((number, chunk.binary_search_by(|held| held.key[..].cmp(key))))
    }

    fn change_chunk<T>(
        &mut self,
        number: usize,
        change: impl FnOnce(&mut Vec<Permission>) -> T,
    ) -> T {
        let chunks = Arc::make_mut(&mut self.chunks);
        let chunk = Arc::make_mut(&mut chunks[number]);
        let result = change(chunk);
        if chunk.len() >= 2 * CHUNK_LEN {
            let rest = Arc::new(chunk.split_off(CHUNK_LEN));
            chunks.insert(number + 1, rest);
        } else if chunk.is_empty() {
            chunks.remove(number);
        }
        result
    }

    fn change_all<T>(&mut self, change: impl FnOnce(&mut Vec<Permission>) -> T) -> T {
        let mut role = self.record();
        let result = change(&mut role.key_permission);
        *self = role.into();
        result
    }
}

/// Only the first permission of a key is compared, as in etcd. So one that is not the first is added again
/// instead of being replaced. Which one is the first depends on the sort, as only keys are sorted.
fn grant_as_etcd(list: &mut Vec<Permission>, given: Permission) {
    let first = list.partition_point(|held| held.key < given.key);
    match list.get_mut(first) {
        Some(held) if held.key == given.key && held.range_end == given.range_end => *held = given,
        _ => {
            list.push(given);
            go_sort::sort(list, |a, b| a.key < b.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    fn permission(key: u64, end: u64, perm_type: u64) -> Permission {
        Permission {
            perm_type: perm_type as i32,
            key: format!("{key:05}").into(),
            range_end: format!("z{end}").into(),
        }
    }

    #[test]
    fn it_behaves_like_one_list() {
        let mut rng = SplitMix64::new(1);
        for ends in [1, 2] {
            let (mut grants, mut twin) = (Grants::from(Role::default()), Vec::new());
            for _ in 0..3_000 {
                let given = permission(rng.below(30), rng.below(ends), rng.below(3));
                if rng.below(2) == 0 {
                    let before = twin.len();
                    twin.retain(|held: &Permission| {
                        (&held.key, &held.range_end) != (&given.key, &given.range_end)
                    });
                    assert_eq!(
                        grants.revoke(&given.key, &given.range_end),
                        twin.len() < before
                    );
                } else {
                    grant_as_etcd(&mut twin, given.clone());
                    grants.grant(given);
                }
                assert_eq!(grants.record().key_permission, twin);
            }
        }
    }

    #[test]
    fn a_grant_copies_one_chunk_however_many_there_are() {
        let mut grants = Grants::from(Role::default());
        for key in 0..1_000 {
            let before = grants.clone();
            grants.grant(permission(key * 7 % 1_000, 0, 0));
            let copied = grants
                .chunks
                .iter()
                .filter(|chunk| !before.chunks.iter().any(|old| Arc::ptr_eq(old, chunk)));
            assert!(copied.map(|chunk| chunk.len()).sum::<usize>() <= 2 * CHUNK_LEN);
        }
    }
}

//! A map by lease id of which a copy costs nothing, so that another thread can read it as it was.
//!
//! A B+tree whose nodes the copies share. A change copies the nodes on its path that are shared. Ids are in the
//! order of etcd's bucket, that of unsigned numbers.
//!
//! Invariants: all leaves have the same depth; only the root may be empty; key `n` of an inner node is
//! above all keys of child `n`, and not above any of the next child.

use std::sync::Arc;
use tenet_base::LeaseId;

/// Values or children at which a node is split. Larger nodes cost more to change, smaller ones more to
/// find.
const SPLIT_LEN: usize = if cfg!(test) { 12 } else { 64 };

#[derive(Clone, Debug)]
pub(crate) struct SharedMap<V> {
    root: Arc<Node<V>>,
}

#[derive(Clone, Debug)]
struct Node<V> {
    keys: Vec<u64>,
    below: Below<V>,
}

#[derive(Clone, Debug)]
enum Below<V> {
    /// One for each key.
    Values(Vec<V>),
    /// One more than there are keys.
    Children(Vec<Arc<Node<V>>>),
}

/// The right part of a node that was split, and the key between the parts.
type Split<V> = (u64, Arc<Node<V>>);

impl<V: Copy> SharedMap<V> {
    pub(crate) fn new() -> Self {
        let (keys, below) = (Vec::new(), Below::Values(Vec::new()));
        SharedMap {
            root: Arc::new(Node { keys, below }),
        }
    }

    pub(crate) fn get(&self, id: LeaseId) -> Option<V> {
        let (key, mut node) = (id.get().cast_unsigned(), &self.root);
        while let Below::Children(children) = &node.below {
            node = &children[rank(&node.keys, key)];
        }
        Some(node.values()[node.keys.binary_search(&key).ok()?])
    }

    pub(crate) fn insert(&mut self, id: LeaseId, value: V) {
        let root = Arc::make_mut(&mut self.root);
        if let Some((between, right)) = root.insert(id.get().cast_unsigned(), value) {
            let (keys, below) = (
                vec![between],
                Below::Children(vec![Arc::clone(&self.root), right]),
            );
            self.root = Arc::new(Node { keys, below });
        }
    }

    pub(crate) fn remove(&mut self, id: LeaseId) {
        Arc::make_mut(&mut self.root).remove(id.get().cast_unsigned());
        // An inner root needs two children.
        while let Below::Children(children) = &self.root.below {
            match &children[..] {
                [] => *self = SharedMap::new(),
                [only] => self.root = Arc::clone(only),
                _ => break,
            }
        }
    }

    /// All entries in order. The nodes that it has passed are shared no longer.
    pub(crate) fn into_entries(self) -> impl Iterator<Item = (LeaseId, V)> {
        let (mut next, mut at) = (vec![self.root], 0);
        std::iter::from_fn(move || {
            loop {
                let node = next.last()?;
                if let Some(value) = node.values().get(at) {
                    at += 1;
                    return Some((LeaseId(node.keys[at - 1].cast_signed()), *value));
                }
                at = 0;
                let passed = next.pop()?;
                next.extend(passed.children().iter().rev().cloned());
            }
        })
    }
}

impl<V: Copy> Node<V> {
    fn len(&self) -> usize {
        self.values().len() + self.children().len()
    }

    fn values(&self) -> &[V] {
        match &self.below {
            Below::Values(values) => values,
            Below::Children(_) => &[],
        }
    }

    fn children(&self) -> &[Arc<Self>] {
        match &self.below {
            Below::Values(_) => &[],
            Below::Children(children) => children,
        }
    }

    fn insert(&mut self, key: u64, value: V) -> Option<Split<V>> {
        let at = match &mut self.below {
            Below::Values(values) => match self.keys.binary_search(&key) {
                Ok(at) => {
                    values[at] = value;
                    return None;
                }
                Err(at) => {
                    self.keys.insert(at, key);
                    values.insert(at, value);
                    at
                }
            },
            Below::Children(children) => {
                let at = rank(&self.keys, key);
                let (between, right) = Arc::make_mut(&mut children[at]).insert(key, value)?;
                self.keys.insert(at, between);
                children.insert(at + 1, right);
                at + 1
            }
        };
        (self.len() == SPLIT_LEN).then(|| self.split(at))
    }

    /// `new` is the number of the value or child that was just added.
    fn split(&mut self, new: usize) -> Split<V> {
        // Keys in ascending order fill the nodes instead of halving them.
        let at = match new + 1 == SPLIT_LEN {
            true => SPLIT_LEN - (SPLIT_LEN / 8).max(2),
            false => SPLIT_LEN / 2,
        };
        let keys = self.keys.split_off(at);
        let (between, below) = match &mut self.below {
            Below::Values(values) => (keys[0], Below::Values(values.split_off(at))),
            Below::Children(children) => (
                self.keys.remove(at - 1),
                Below::Children(children.split_off(at)),
            ),
        };
        (between, Arc::new(Node { keys, below }))
    }

    fn remove(&mut self, key: u64) {
        match &mut self.below {
            Below::Values(values) => {
                if let Ok(at) = self.keys.binary_search(&key) {
                    self.keys.remove(at);
                    values.remove(at);
                }
            }
            Below::Children(children) => {
                let at = rank(&self.keys, key);
                Arc::make_mut(&mut children[at]).remove(key);
                Node::dissolve(&mut self.keys, children, at);
            }
        }
    }

    /// Removes a child that is empty, or joins a small one with a neighbour if they fill at most half of a node.
    fn dissolve(keys: &mut Vec<u64>, children: &mut Vec<Arc<Self>>, at: usize) {
        if children[at].len() > SPLIT_LEN / 4 {
            return;
        }
        if children[at].len() == 0 {
            children.remove(at);
            if !children.is_empty() {
                keys.remove(at.saturating_sub(1));
            }
            return;
        }
        let mut lefts = at.saturating_sub(1)..keys.len().min(at + 1);
        let can_join =
            |left: &usize| children[*left].len() + children[left + 1].len() <= SPLIT_LEN / 2;
        if let Some(left) = lefts.find(can_join) {
            let right = children.remove(left + 1);
            Arc::make_mut(&mut children[left]).join(keys.remove(left), &right);
        }
    }

    fn join(&mut self, between: u64, right: &Self) {
        match (&mut self.below, &right.below) {
            (Below::Values(values), Below::Values(more)) => values.extend_from_slice(more),
            (Below::Children(children), Below::Children(more)) => {
                self.keys.push(between);
                children.extend_from_slice(more);
            }
            _ => unreachable!("all leaves have the same depth"),
        }
        self.keys.extend_from_slice(&right.keys);
    }
}

/// The number of keys up to this one.
fn rank(keys: &[u64], key: u64) -> usize {
    keys.partition_point(|own| *own <= key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use tenet_base::Rng as _;
    use tenet_base::world::SplitMix64;

    /// The nodes of each level, from the root on.
    fn levels(map: &SharedMap<u64>) -> Vec<Vec<&Node<u64>>> {
        Vec::from_iter(std::iter::successors(Some(vec![&*map.root]), |level| {
            let below = Vec::from_iter(level.iter().flat_map(|node| node.children()));
            (!below.is_empty()).then(|| below.into_iter().map(Arc::as_ref).collect())
        }))
    }

    fn widths(map: &SharedMap<u64>) -> Vec<usize> {
        levels(map).iter().map(Vec::len).collect()
    }

    fn compare(map: &SharedMap<u64>, twin: &BTreeMap<[u8; 8], u64>) {
        let entries = map.clone().into_entries();
        let entries = entries.map(|(id, value)| (id.get().to_be_bytes(), value));
        assert_eq!(Vec::from_iter(entries), Vec::from_iter(twin.clone()));
        for (height, level) in levels(map).into_iter().rev().enumerate() {
            for node in level {
                assert_eq!(node.len(), node.keys.len() + height.min(1));
                assert!(twin.is_empty() || (1..SPLIT_LEN).contains(&node.len()));
            }
        }
    }

    #[test]
    fn it_behaves_like_a_plain_map_of_the_bytes_and_copies_never_change() {
        let mut rng = SplitMix64::new(1);
        let (mut map, mut twin) = (SharedMap::new(), BTreeMap::new());
        let mut copies = Vec::new();
        for step in 0..60_000 {
            let mut key = (rng.below(4_000) as i64 - 2_000).to_be_bytes();
            let id = |key| LeaseId(i64::from_be_bytes(key));
            assert_eq!(map.get(id(key)), twin.get(&key).copied());
            // The map grows and empties in turns.
            if rng.below(100) < [90, 0, 0, 50][step as usize / 2_000 % 4] {
                map.insert(id(key), step);
                twin.insert(key, step);
            } else {
                let near = twin.range(key..).chain(&twin).next();
                key = near
                    .filter(|_| rng.below(4) > 0)
                    .map_or(key, |(near, _)| *near);
                map.remove(id(key));
                twin.remove(&key);
            }
            if rng.below(100) == 0 {
                copies.push((map.clone(), twin.clone()));
            }
        }
        assert!(copies.iter().any(|(_, twin)| twin.is_empty()));
        assert!(copies.iter().any(|(map, _)| levels(map).len() > 3));
        copies.iter().for_each(|(map, twin)| compare(map, twin));
    }

    #[test]
    fn ascending_keys_fill_the_nodes_and_thinned_nodes_are_joined() {
        let mut map = SharedMap::new();
        (0..1_000).for_each(|id| map.insert(LeaseId(id), 0));
        assert_eq!(widths(&map), [1, 10, 100]);
        for id in (0..1_000).filter(|id| id % 20 != 0) {
            map.remove(LeaseId(id));
        }
        let widths = widths(&map);
        assert!(widths.iter().sum::<usize>() < 20, "{widths:?}");
    }
}

//! Tests the index against an ordered map of all entries.

use super::check::{Shape, check, totals};
use super::recent::WRITES_MAX;
use super::{
    Builder, Built, Entry, INNER_CHILDREN_MAX, KeyRange, LEAF_ENTRIES_FULL, Leaves, Node, Path,
    PruneAt, Tree, TreeWriter, filled,
};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use tenet_base::Rng;
use tenet_base::world::SplitMix64;
use tenet_store::Rev;

const ALL: KeyRange<'static> = KeyRange::From(&[], None);

/// All entries in the order of the index.
type Model = BTreeMap<(Vec<u8>, Reverse<Rev>), Entry>;

#[derive(Default)]
struct Twin {
    tree: TreeWriter,
    model: Model,
    paths: BTreeMap<Vec<u8>, Option<Path>>,
    main: i64,
    compacted: i64,
}

impl Twin {
    fn new() -> Self {
        Twin {
            main: 1,
            ..Twin::default()
        }
    }

    /// The present state, only to be read.
    fn pinned(&self) -> Twin {
        let mut tree = TreeWriter::default();
        tree.tree = self.tree.share();
        Twin {
            tree,
            model: self.model.clone(),
            paths: BTreeMap::new(),
            ..*self
        }
    }

    fn find(&self, key: &[u8], at: i64) -> Option<&Entry> {
        let from = (key.to_vec(), Reverse(Rev::new(at, u32::MAX)));
        let ((found, _), entry) = self.model.range(from..).next()?;
        (found == key).then_some(entry)
    }

    fn write(&mut self, key: &[u8], rev: Rev, delete: bool) {
        let mut paths = self.tree.prefetch([b"", key, b"\xff"].into_iter());
        let fresh = paths.take(key);
        // The path of this moment, one from an earlier write of the key, that of another key, or none.
        let old = self.paths.insert(key.to_vec(), fresh).flatten();
        let guess = [fresh, old, paths.take(b"\xff"), None][self.model.len() % 4];
        let newest = self.find(key, i64::MAX).copied();
        let head = newest.filter(|head| !head.tombstone);
        assert_eq!(self.tree.head_by(key, guess).as_ref().map(plain), head);
        for at in [rev.main / 2, rev.main - 3, rev.main - 1] {
            let searched = self.tree.search(key, Rev::new(at, u32::MAX));
            assert_eq!(self.tree.find_by(key, at, guess), searched);
        }
        let entry = match (delete, head) {
            (true, None) => return assert!(self.tree.delete(key, rev, guess).is_none()),
            (true, Some(_)) => Entry::new(rev, 0, 0, true),
            (false, None) => Entry::new(rev, rev.main, 1, false),
            (false, Some(head)) => Entry::new(rev, head.create, head.version + 1, false),
        };
        if rev.main % 5 == 0 {
            // A compaction that is under way may have left a tombstone that the model lacks.
            let judged = self
                .tree
                .set_judged(key, guess, |found| match found.map(plain) {
                    found if found == newest => Ok(entry),
                    Some(left) if newest.is_none() && left.tombstone => Ok(entry),
                    found => Err(found),
                });
            assert_eq!(judged, Ok(()));
        } else {
            let change = match delete {
                true => self.tree.delete(key, rev, guess).unwrap().0,
                false => self.tree.put(key, rev, guess),
            };
            assert_eq!(plain(&change.entry), entry);
            assert_eq!(change.superseded, head.map(|head| head.rev()));
        }
        self.model.insert((key.to_vec(), Reverse(rev)), entry);
    }

    fn keys(&self) -> BTreeSet<&[u8]> {
        self.model.keys().map(|(key, _)| &key[..]).collect()
    }

    fn in_range<'a>(&'a self, range: KeyRange<'a>, at: i64) -> Vec<(Vec<u8>, Entry)> {
        self.keys()
            .into_iter()
            .filter(|key| match range {
                KeyRange::One(one) => *key == one,
                KeyRange::From(from, to) => *key >= from && to.is_none_or(|to| *key < to),
            })
            .filter_map(|key| Some((key.to_vec(), *self.find(key, at)?)))
            .collect()
    }

    fn compare_range(&self, range: KeyRange<'_>, at: i64) {
        let expected = self.in_range(range, at);
        let mut found = Vec::new();
        let end: ControlFlow<()> = self.tree.visit_all(range, at, |key, entry| {
            found.push((key.to_vec(), plain(entry)));
            ControlFlow::Continue(())
        });
        assert!(end.is_continue());
        assert_eq!(found, expected, "{range:?} at {at}");
        found.retain(|(_, entry)| !entry.tombstone);
        let live = found.len();
        assert_eq!(self.tree.count(range, at), live as u64, "{range:?} at {at}");
        for skipped in [0, live / 2, live.saturating_sub(1), live] {
            let mut rest = visited(&self.tree, range, at, skipped as u64);
            rest.retain(|(_, entry)| !entry.tombstone);
            assert_eq!(rest, found[skipped..], "{range:?} at {at} after {skipped}");
        }
    }

    fn compare_entries(&self, from: &[u8]) {
        let expected: Vec<_> = self
            .model
            .range((from.to_vec(), Reverse(Rev::MAX))..)
            .collect();
        let mut at = 0;
        let _: ControlFlow<()> = self.tree.visit_entries(from, |key, entry, head| {
            let (key_there, Reverse(rev)) = expected[at].0;
            assert_eq!(key, key_there);
            assert_eq!(plain(entry), *expected[at].1);
            let newest = self.find(key_there, i64::MAX).map(Entry::rev);
            assert_eq!(head, newest == Some(*rev));
            at += 1;
            ControlFlow::Continue(())
        });
        assert_eq!(at, expected.len());
    }

    fn compare(&self, rng: &mut SplitMix64) -> Shape {
        let shape = check(&self.tree);
        let mut live = 0;
        let mut liveness_changed = 0;
        for key in self.keys() {
            live += u64::from(!self.find(key, i64::MAX).expect("there").tombstone);
        }
        for entry in self.model.values() {
            liveness_changed = liveness_changed.max(if entry.tombstone {
                entry.main
            } else {
                entry.create
            });
        }
        assert_eq!(
            totals(&self.tree),
            (self.model.len() as u64, live, liveness_changed)
        );
        let mut all = Vec::new();
        for leaf in Leaves::new(&self.tree) {
            leaf.for_each(|_, entry, _| all.push(plain(entry)));
        }
        assert!(all.iter().eq(self.model.values()));
        for _ in 0..12 {
            let (a, b) = (random_key(rng), random_key(rng));
            let at = self.compacted.max(1)
                + rng.below((self.main - self.compacted.max(1)) as u64 + 1) as i64;
            let at = if rng.below(4) == 0 { i64::MAX } else { at };
            self.compare_range(KeyRange::From(&a, Some(&b)), at);
            self.compare_range(KeyRange::From(&a, None), at);
            self.compare_range(ALL, at);
            self.compare_range(KeyRange::One(&a), at);
            let found = self.tree.find(&a, at);
            assert_eq!(found.as_ref().map(plain), self.find(&a, at).copied());
            self.compare_entries(&a);
        }
        shape
    }

    /// Applies a compaction at `at` to the model.
    fn prune_model(&mut self, at: i64) -> BTreeSet<Rev> {
        let mut gone = BTreeSet::new();
        let mut last: Option<Vec<u8>> = None;
        self.model.retain(|(key, Reverse(rev)), entry| {
            if rev.main > at {
                return true;
            }
            let first = last.as_ref() != Some(key);
            last = Some(key.clone());
            let kept = first && (!entry.tombstone || rev.main == at);
            if !kept {
                gone.insert(*rev);
            }
            kept
        });
        self.compacted = at;
        gone
    }
}

fn visited(tree: &Tree, range: KeyRange<'_>, at: i64, skipped: u64) -> Vec<(Vec<u8>, Entry)> {
    let mut found = Vec::new();
    let _: ControlFlow<()> = tree.visit_after(range, at, skipped, |key, entry| {
        found.push((key.to_vec(), plain(entry)));
        ControlFlow::Continue(())
    });
    found
}

/// An entry without its place in a leaf.
fn plain(entry: &Entry) -> Entry {
    Entry { key: 0, ..*entry }
}

/// Few short keys, so that they are prefixes of each other and get long histories.
fn random_key(rng: &mut SplitMix64) -> Vec<u8> {
    if rng.below(20) == 0 {
        return vec![0xff; rng.below(3) as usize];
    }
    let mut key = b"k/".to_vec();
    key.extend((0..1 + rng.below(3)).map(|_| b"\x00ab\xff"[rng.below(4) as usize]));
    if rng.below(12) == 0 {
        key.extend(vec![b'x'; rng.below(90) as usize]);
    }
    if rng.below(100) == 0 {
        // Around the length that a byte can count.
        key.resize(254 + rng.below(4) as usize, b'x');
    }
    key
}

fn run(seed: u64, steps: usize, delete_percent: u64, hot_percent: u64) -> Shape {
    let mut rng = SplitMix64::new(seed);
    let mut twin = Twin::new();
    let mut pinned: Vec<Twin> = Vec::new();
    let mut shape = Shape::default();
    for _ in 0..steps {
        twin.main += 1;
        // The server has always published a view, and a start never.
        let _published = (rng.below(2) == 0).then(|| twin.tree.share());
        for sub in 0..1 + rng.below(4) as u32 {
            let key = if rng.below(100) < hot_percent {
                b"k/hot".to_vec()
            } else {
                random_key(&mut rng)
            };
            twin.write(
                &key,
                Rev::new(twin.main, sub),
                rng.below(100) < delete_percent,
            );
        }
        if rng.below(40) == 0 {
            pinned.push(twin.pinned());
        }
        if rng.below(25) == 0 {
            compact(&mut twin, &mut rng);
        }
        if rng.below(30) == 0 {
            shape = twin.compare(&mut rng);
        }
    }
    for old in &pinned {
        old.compare(&mut rng);
    }
    twin.compare(&mut rng);
    shape
}

/// Compacts in steps, with writes in between.
fn compact(twin: &mut Twin, rng: &mut SplitMix64) {
    let low = twin.compacted.max(1);
    if twin.main <= low {
        return;
    }
    let at = low + 1 + rng.below((twin.main - low) as u64) as i64;
    let mut expected = twin.prune_model(at);
    let mut next = Some(PruneAt::default());
    let budget = [1, 9, 40, usize::MAX][rng.below(4) as usize];
    while let Some(from) = next {
        let pruned = twin.tree.prune(at, from, budget);
        assert!(pruned.looked > 0);
        for rev in pruned.dropped {
            assert!(expected.remove(&rev), "{rev} dropped at {at}");
        }
        next = pruned.next;
        // Entries that are not dropped yet must not make a deleted key alive.
        let live = twin.in_range(ALL, i64::MAX);
        let live = live.iter().filter(|(_, entry)| !entry.tombstone).count();
        assert_eq!(twin.tree.live(), live as u64);
        twin.main += 1;
        let key = random_key(rng);
        twin.write(&key, Rev::new(twin.main, 0), rng.below(3) == 0);
    }
    assert!(expected.is_empty(), "{expected:?} not dropped at {at}");
    check(&twin.tree);
}

#[test]
fn random_histories_agree_with_the_map() {
    for seed in 0..16 {
        run(seed, 400, 25, 10);
    }
    let shape = run(100, 2_000, 5, 2);
    assert!(shape.depth >= 4, "{shape:?}");
    assert!(shape.overwrites > 0 && shape.new_keys > 0, "{shape:?}");
}

#[test]
fn long_histories_and_many_deletes_agree_with_the_map() {
    for seed in 0..10 {
        run(1_000 + seed, 300, 10, 80);
        run(2_000 + seed, 300, 60, 40);
    }
}

#[test]
fn an_overwrite_copies_nothing_and_stays_hidden_from_earlier_readers() {
    for (last, expected) in [
        (2, (Some((4, 2)), Some((2, 1)))),
        (3, (Some((4, 3)), Some((3, 2)))),
    ] {
        let mut tree = TreeWriter::default();
        for main in 2..=last {
            let rev = Rev::new(main, 0);
            tree.write(b"key", rev, None, |_| Entry::new(rev, 2, main - 1, false));
        }
        let earlier = tree.share();
        tree.put(b"key", Rev::new(4, 0), None);
        assert_eq!(tree.root.node.address(), earlier.root.node.address());
        assert_eq!(
            (check(&tree).overwrites, check(&earlier).overwrites),
            (1, 0)
        );
        let head = |tree: &Tree| tree.head(b"key").map(|head| (head.main, head.version));
        assert_eq!((head(&tree), head(&earlier)), expected);
    }
}

/// Most keys are written once, so leaves have several new ones in place, and pinned trees share them.
#[test]
fn histories_of_new_keys_agree_with_the_map() {
    for seed in 0..6 {
        let (mut rng, mut twin) = (SplitMix64::new(seed), Twin::new());
        let mut pinned = twin.pinned();
        for step in 0..600 {
            twin.main += 1;
            let mut key = random_key(&mut rng);
            if rng.below(5) > 0 {
                key.extend((0..rng.below(12)).map(|_| b"\x00a\xff"[rng.below(3) as usize]));
            }
            twin.write(&key, Rev::new(twin.main, 0), rng.below(10) == 0);
            if step % 40 == 39 {
                std::mem::replace(&mut pinned, twin.pinned()).compare(&mut rng);
            }
            if step % 250 == 249 {
                compact(&mut twin, &mut rng);
            }
        }
        assert!(twin.compare(&mut rng).new_keys > 10);
    }
}

/// The keys "000" to "099".
fn hundred_keys() -> TreeWriter {
    let mut builder = Builder::default();
    for number in 0..100 {
        let key = format!("{number:03}");
        builder.push(key.as_bytes(), Entry::first(Rev::new(2, number)));
    }
    builder.finish().into_tree()
}

#[test]
fn a_leaf_is_split_at_the_shortest_separator_near_its_middle() {
    for (first_group, wanted) in [(3, "b"), (5, "b"), (7, "a/4")] {
        let mut tree = TreeWriter::default();
        for (number, main) in (0..=LEAF_ENTRIES_FULL).rev().zip(2..) {
            let group = if number < first_group { "a" } else { "b" };
            tree.put(
                format!("{group}/{number}").as_bytes(),
                Rev::new(main, 0),
                None,
            );
        }
        let Node::Inner(root) = &tree.root.node else {
            panic!("the leaf was not split");
        };
        assert_eq!(root.seps.get(0).unwrap().key, wanted.as_bytes());
    }
}

/// The sub-revision is one that the revoke of a large lease has.
#[test]
fn a_deletion_copies_nothing_and_stays_hidden_from_earlier_readers() {
    let mut tree = hundred_keys();
    let earlier = tree.share();
    tree.delete(b"050", Rev::new(3, 1_000_000), None);
    assert_eq!(tree.root.node.address(), earlier.root.node.address());
    assert_eq!(
        (check(&tree).tombstones, check(&earlier).tombstones),
        (1, 0)
    );
    let seen = |tree: &Tree, at| {
        let count = tree.count(KeyRange::From(b"001", Some(b"099")), at);
        (tree.find(b"050", at).unwrap().tombstone, count)
    };
    assert_eq!(seen(&tree, 3), (true, 97));
    assert_eq!([seen(&tree, 2), seen(&earlier, i64::MAX)], [(false, 98); 2]);
    assert_eq!((tree.live(), earlier.live()), (99, 100));
}

#[test]
fn a_visit_passes_deleted_keys_unless_they_were_alive_for_it() {
    let mut tree = hundred_keys();
    let earlier = tree.share();
    for number in (0..100).filter(|number| *number != 60) {
        tree.delete(format!("{number:03}").as_bytes(), Rev::new(3, number), None);
    }
    let seen = visited(&tree, ALL, 3, 0);
    assert!(seen.iter().any(|(key, _)| key == b"060"));
    assert!(seen.len() <= 2 * LEAF_ENTRIES_FULL, "{}", seen.len());
    assert_eq!(visited(&tree, ALL, 2, 0).len(), 100);
    assert_eq!(visited(&earlier, ALL, i64::MAX, 0).len(), 100);
}

#[test]
fn after_a_leap_of_the_revision_a_leaf_is_copied_once() {
    let (mut tree, far) = (TreeWriter::default(), i64::MAX - 9);
    for (main, in_place) in [(2, 0), (3, 1), (far, 0), (far + 1, 1)] {
        tree.put(b"key", Rev::new(main, 0), None);
        assert_eq!(check(&tree).overwrites, in_place);
        assert_eq!(tree.head(b"key").unwrap().main, main);
    }
}

#[test]
fn a_new_key_copies_nothing_and_stays_hidden_from_earlier_readers() {
    let mut tree = hundred_keys();
    let earlier = tree.share();
    tree.put(b"050+", Rev::new(3, 0), None);
    assert_eq!(tree.root.node.address(), earlier.root.node.address());
    assert_eq!((check(&tree).new_keys, check(&earlier).new_keys), (1, 0));
    let seen = |tree: &Tree| {
        let count = tree.count(KeyRange::From(b"001", Some(b"099")), i64::MAX);
        (tree.head(b"050+").is_some(), tree.live(), count)
    };
    assert_eq!(
        (seen(&tree), seen(&earlier)),
        ((true, 101, 99), (false, 100, 98))
    );
}

#[test]
fn a_reader_finds_the_same_keys_while_the_writer_adds_and_deletes_others() {
    let (send, trees) = std::sync::mpsc::sync_channel::<Tree>(0);
    std::thread::scope(|threads| {
        threads.spawn(move || {
            let (mut rng, mut tree) = (SplitMix64::new(1), TreeWriter::default());
            let mut deleted = SplitMix64::new(1);
            for main in 2..10_000 {
                tree.put(&rng.below(u64::MAX).to_be_bytes(), Rev::new(main, 0), None);
                if main % 2 == 0 {
                    let oldest = deleted.below(u64::MAX).to_be_bytes();
                    tree.delete(&oldest, Rev::new(main, 1), None);
                }
                if main % 50 == 0 {
                    send.send(tree.share()).unwrap();
                }
            }
        });
        for tree in trees {
            // The summary of the root is a copy, so the range begins behind the first possible key.
            let range = KeyRange::From(&[0], None);
            (0..50).for_each(|_| assert_eq!(tree.count(range, i64::MAX), tree.live()));
            let shape = check(&tree);
            assert_eq!(shape.overwrites, shape.tombstones);
        }
    });
}

/// Puts the keys, each while a reader has the tree. Returns how many puts have copied their path.
fn put_shared(tree: &mut TreeWriter, keys: impl Iterator<Item = String>) -> usize {
    let copies = keys.filter(|key| {
        let earlier = tree.share();
        let rev = Rev::new(tree.newest.main.max(2) + 1, 0);
        tree.put(key.as_bytes(), rev, None);
        tree.root.node.address() != earlier.root.node.address()
    });
    copies.count()
}

#[test]
fn a_full_leaf_takes_all_writes_that_fit_in_place_and_is_then_split() {
    let mut builder = Builder::default();
    for main in (2..2 + LEAF_ENTRIES_FULL as i64).rev() {
        builder.push(b"key", Entry::new(Rev::new(main, 0), 2, main - 1, false));
    }
    let mut tree = builder.finish().into_tree();
    for (main, writes) in (100..).zip(1..=WRITES_MAX + 1) {
        tree.put(b"key", Rev::new(main, 0), None);
        let Shape {
            leaves, overwrites, ..
        } = check(&tree);
        let expected = if writes > WRITES_MAX {
            (2, 0)
        } else {
            (1, writes)
        };
        assert_eq!((leaves, overwrites), expected);
    }
}

#[test]
fn neighbours_that_are_nearly_used_up_share_one_copy_of_their_path() {
    let leaf = |number: u32| {
        let mut builder = Builder::default();
        builder.push(&[b'0' + number as u8], Entry::first(Rev::new(2, number)));
        builder.finish()
    };
    let mut all = Built::default();
    (0..3).for_each(|number| all.append(leaf(number)).unwrap());
    let mut tree = all.into_tree();
    let mut put = |key: &str, times| put_shared(&mut tree, std::iter::repeat_n(key.into(), times));
    assert_eq!([put("0", 5), put("1", 1), put("2", 7)], [0; 3]);
    let earlier = tree.share();
    assert_eq!(check(&earlier).overwrites, 13);
    assert_eq!(put_shared(&mut tree, ["2".into()].into_iter()), 1);
    // Only that of the leaf with much space is still in place.
    assert_eq!(
        (check(&tree).overwrites, check(&earlier).overwrites),
        (1, 13)
    );
}

#[test]
fn no_leaf_is_split_ahead_of_time_if_its_parent_is_full() {
    let (mut builder, per_leaf) = (Builder::default(), filled(LEAF_ENTRIES_FULL) as u32);
    let key = |number: u32| format!("{number:02}");
    for number in 0..3 * per_leaf {
        builder.push(key(number).as_bytes(), Entry::first(Rev::new(2, number)));
    }
    let mut tree = builder.finish().into_tree();
    let writes = [(2, 6), (1, 5), (0, WRITES_MAX + 1)].into_iter();
    let keys = writes.flat_map(|(leaf, times)| std::iter::repeat_n(key(leaf * per_leaf), times));
    assert_eq!(put_shared(&mut tree, keys), 1);
    // The first leaf and the last have filled the root, and the second keeps its writes in place.
    let Shape {
        leaves, overwrites, ..
    } = check(&tree);
    assert_eq!((leaves, overwrites), (INNER_CHILDREN_MAX, 5));
}

#[test]
fn keys_in_order_fill_a_leaf_that_is_split_ahead_of_time() {
    let (mut builder, count) = (Builder::default(), 2 * filled(LEAF_ENTRIES_FULL) as u32);
    for number in 0..count {
        let key = format!("{number:02}");
        builder.push(key.as_bytes(), Entry::first(Rev::new(2, number)));
    }
    let mut tree = builder.finish().into_tree();
    // The second leaf gets more than full, and then the first is split.
    let keys = ["14", "15", "16"].into_iter().chain(["00"; WRITES_MAX + 1]);
    assert_eq!(put_shared(&mut tree, keys.map(String::from)), 1);
    let Node::Inner(root) = &tree.root.node else {
        panic!("there were two leaves");
    };
    let entries = root.children.iter().map(|leaf| leaf.sum.get().entries);
    assert_eq!(Vec::from_iter(entries), [9, 6, 7, 3]);
    check(&tree);
}

#[test]
fn any_guess_is_confirmed_only_as_the_path_of_a_search() {
    let (mut twin, mut rng) = (Twin::new(), SplitMix64::new(3));
    let keys = Vec::from_iter((0..400).map(|_| random_key(&mut rng)));
    for main in 2..700 {
        let among = [5, 200][main as usize % 2];
        twin.write(&keys[rng.below(among) as usize], Rev::new(main, 0), false);
    }
    let root = &twin.tree.root;
    let searched = Vec::from_iter(keys.iter().map(|key| Path::to(root, key).unwrap()));
    let mut behind_last = 0;
    for (key, right) in keys.iter().zip(&searched) {
        let is_behind_last = right.place.number == right.leaf.key_count();
        behind_last += usize::from(is_behind_last);
        for guess in &searched {
            match guess.path.confirmed(root, key) {
                Some(found) => assert_eq!(found.path, right.path),
                None => assert!(!is_behind_last || guess.leaf.address() != right.leaf.address()),
            }
        }
    }
    assert!(behind_last > 5, "{behind_last}");
}

/// The keys of a node can differ from its common prefix in bytes that a guess does not read.
#[test]
fn a_key_is_found_although_the_guess_of_its_path_is_wrong() {
    let key = |kind: u64, name: u64| format!("/{kind}/replicas-{name:02}").into_bytes();
    let (mut twin, mut rng) = (Twin::new(), SplitMix64::new(4));
    for main in 2..900 {
        let written = key(rng.below(9), rng.below(60));
        twin.write(&written, Rev::new(main, 0), false);
    }
    let (root, mut wrong) = (&twin.tree.root, 0);
    for key in (0..600).map(|at| key(at / 60, at % 60)) {
        let is_wrong = Path::guess(root, &key) != Path::to(root, &key).unwrap().path;
        wrong += usize::from(is_wrong && twin.find(&key, i64::MAX).is_some());
        for at in [300, i64::MAX] {
            let found = twin.tree.find(&key, at);
            assert_eq!(found.as_ref().map(plain), twin.find(&key, at).copied());
        }
    }
    assert!(wrong > 0);
}

#[test]
fn keys_in_order_fill_leaves() {
    let mut tree = TreeWriter::default();
    let count = 1_000;
    for main in 0..count {
        tree.put(
            format!("key/{main:08}").as_bytes(),
            Rev::new(main + 2, 0),
            None,
        );
    }
    let shape = check(&tree);
    let full = count as usize / filled(LEAF_ENTRIES_FULL);
    assert!(shape.leaves <= full + 1, "{shape:?}");
    assert!(
        shape.inners <= 2 * full / INNER_CHILDREN_MAX + shape.depth,
        "{shape:?}"
    );
}

#[test]
fn a_compaction_examines_only_the_leaves_that_were_overwritten_since_the_last() {
    let (mut tree, mut main) = (TreeWriter::default(), 1);
    let mut put = |tree: &mut TreeWriter, number: i64| {
        main += 1;
        tree.put(format!("{number:04}").as_bytes(), Rev::new(main, 0), None);
    };
    (0..1_000).for_each(|number| put(&mut tree, number));
    for number in [500, 500, 17] {
        let (earlier, old) = (tree.share(), format!("{number:04}"));
        let old = tree.head(old.as_bytes()).unwrap().rev();
        put(&mut tree, number);
        assert_eq!(tree.root.node.address(), earlier.root.node.address());
        let looked_max = check(&tree).depth * INNER_CHILDREN_MAX + LEAF_ENTRIES_FULL;
        let pruned = tree.prune(i64::MAX, PruneAt::default(), usize::MAX);
        assert_eq!(pruned.dropped, [old]);
        assert!(pruned.looked <= looked_max, "{pruned:?}");
        assert!(!tree.root.has_superseded());
    }
}

#[test]
fn a_hot_key_fills_leaves() {
    let mut tree = TreeWriter::default();
    tree.put(b"a", Rev::new(2, 0), None);
    tree.put(b"z", Rev::new(3, 0), None);
    for main in 4..1_000 {
        tree.put(b"hot", Rev::new(main, 0), None);
    }
    let shape = check(&tree);
    assert!(shape.leaves <= 1_000 / LEAF_ENTRIES_FULL + 4, "{shape:?}");
}

#[test]
fn pruning_nearly_everything_shrinks_the_tree() {
    let mut rng = SplitMix64::new(5);
    let mut tree = TreeWriter::default();
    let mut main = 1;
    let keys: Vec<Vec<u8>> = (0..2_000)
        .map(|at| format!("key/{at:06}").into_bytes())
        .collect();
    for key in &keys {
        main += 1;
        tree.put(key, Rev::new(main, 0), None);
    }
    let mut left = 0;
    for key in &keys {
        if rng.below(20) == 0 {
            left += 1;
            continue;
        }
        main += 1;
        tree.delete(key, Rev::new(main, 0), None);
    }
    let old = tree.share();
    let before = check(&old);
    let mut next = Some(PruneAt::default());
    while let Some(from) = next {
        next = tree.prune(main + 1, from, 100).next;
    }
    let shape = check(&tree);
    assert_eq!((tree.entries(), tree.live()), (left, left));
    assert!(
        shape.leaves <= 4 * left as usize / LEAF_ENTRIES_FULL,
        "{shape:?} for {left}"
    );
    assert_eq!(check(&old), before, "a clone changed");
    assert_eq!(old.live(), left);
}

#[test]
fn a_built_index_equals_the_written_one() {
    for seed in 0..10 {
        let mut rng = SplitMix64::new(seed);
        let mut twin = Twin::new();
        for _ in 0..rng.below(900) {
            twin.main += 1;
            let key = if rng.below(3) == 0 {
                b"k/hot".to_vec()
            } else {
                random_key(&mut rng)
            };
            twin.write(&key, Rev::new(twin.main, 0), rng.below(4) == 0);
        }
        let (mut all, mut builder) = (Built::default(), Builder::default());
        for ((key, _), entry) in &twin.model {
            // Parts end anywhere, also within the history of a key, and may be empty.
            while rng.below(20) < seed {
                all.append(std::mem::take(&mut builder).finish()).unwrap();
            }
            builder.push(key, *entry);
        }
        all.append(builder.finish()).unwrap();
        twin.tree = all.into_tree();
        twin.compare(&mut rng);
        twin.main += 1;
        twin.write(b"k/hot", Rev::new(twin.main, 0), false);
        twin.compare(&mut rng);
        compact(&mut twin, &mut rng);
        twin.compare(&mut rng);
    }
}

//! Compares the map with a plain one, and checks the shape of its tree.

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

fn compare(map: &SharedMap<u64>, twin: &BTreeMap<Vec<u8>, u64>) {
    let entries = Vec::from_iter(map.clone().into_entries());
    assert_eq!(entries, Vec::from_iter(twin.clone()));
    assert_eq!(map.is_empty(), twin.is_empty());
    assert!(twin.keys().all(|key| map.contains(key)));
    for (height, level) in levels(map).into_iter().rev().enumerate() {
        for node in level {
            assert_eq!(node.len(), node.keys.len() + height.min(1));
            assert!(twin.is_empty() || (1..SPLIT_LEN).contains(&node.len()));
        }
    }
}

/// Keys with zeros and with lengths around that of a head, behind prefixes of all sizes.
fn random_key(rng: &mut SplitMix64) -> Vec<u8> {
    let mut key = vec![1; [0, 0, 3, 3, 9, 20, SPLIT_BYTES][rng.below(7) as usize]];
    key.extend((0..rng.below(11)).map(|_| [0, 0, 0, 0, 1, 255][rng.below(6) as usize]));
    key
}

#[test]
fn it_behaves_like_a_plain_map_and_copies_never_change() {
    let mut rng = SplitMix64::new(1);
    let (mut map, mut twin) = (SharedMap::new(), BTreeMap::new());
    let mut copies = Vec::new();
    for step in 0..60_000 {
        let mut key = random_key(&mut rng);
        assert_eq!(map.contains(&key), twin.contains_key(&key));
        // The map grows and empties in turns.
        if rng.below(100) < [90, 0, 50][step as usize / 2_000 % 3] {
            assert_eq!(map.insert(&key, step), twin.insert(key, step));
        } else if rng.below(200) == 0 {
            let some = twin.extract_if(key.., |_, value| *value % 4 > 0).take(40);
            map.remove_all(&Vec::from_iter(some.map(|(key, _)| key)));
        } else {
            let mut near = twin.range(key.clone()..).chain(&twin);
            if let Some((near, _)) = near.next().filter(|_| rng.below(4) > 0) {
                key.clone_from(near);
            }
            assert_eq!(map.remove(&key), twin.remove(&key));
        }
        if rng.below(100) == 0 {
            copies.push((map.clone(), twin.clone()));
        }
    }
    assert!(copies.iter().any(|(map, _)| map.is_empty()));
    assert!(copies.iter().any(|(map, _)| levels(map).len() > 3));
    copies.iter().for_each(|(map, twin)| compare(map, twin));
}

#[test]
fn a_range_is_removed_as_from_a_plain_map() {
    let mut rng = SplitMix64::new(1);
    let (mut map, mut twin) = (SharedMap::new(), BTreeMap::new());
    for round in 0..400 {
        for value in 0..rng.below(300) {
            let key = random_key(&mut rng);
            assert_eq!(map.insert(&key, value), twin.insert(key, value));
        }
        let mut ends = [random_key(&mut rng), random_key(&mut rng)];
        if round % 20 == 0 {
            ends = [vec![], vec![255; 11]];
        }
        ends.sort();
        let [first, last] = ends;
        let copy = (map.clone(), twin.clone());
        let mut removed = map.remove_range(&first, &last);
        let expected = twin.extract_if(first..=last, |_, _| true);
        let mut expected = Vec::from_iter(expected.map(|(_, value)| value));
        removed.sort_unstable();
        expected.sort_unstable();
        assert_eq!(removed, expected);
        compare(&map, &twin);
        compare(&copy.0, &copy.1);
    }
}

#[test]
fn ascending_keys_fill_the_nodes_and_thinned_nodes_are_joined() {
    let mut map = SharedMap::new();
    for key in 0..1_000u64 {
        map.insert(&key.to_be_bytes(), key);
    }
    assert_eq!(widths(&map), [1, 10, 100]);
    assert!(map.is_large() && !SharedMap::<u64>::new().is_large());
    for key in (0..1_000u64).filter(|key| key % 20 != 0) {
        map.remove(&key.to_be_bytes());
    }
    let widths = widths(&map);
    assert!(widths.iter().sum::<usize>() < 20, "{widths:?}");
}

#[test]
fn a_change_moves_only_a_few_long_keys() {
    let key = |number: u64| [&[7; SPLIT_BYTES][..], &number.to_be_bytes()].concat();
    let mut map = SharedMap::new();
    for number in 0..200 {
        map.insert(&key(number * 7 % 200), number);
    }
    for number in (0..200).step_by(3) {
        map.remove(&key(number));
    }
    assert!(levels(&map).concat().iter().all(|node| node.len() < 4));
}

//! Tests of the recent writes on one thread. They are not in `recent`, which `loom_tests` includes again.

use super::recent::{Overwrite, RECENT_BYTES, Recent, TAIL_BYTES_MAX, WRITES_MAX};
use super::{Delta, Sole};
use tenet_store::Rev;

fn put(rev: Rev) -> Overwrite {
    let (key, tombstone) = (0, false);
    Overwrite {
        rev,
        key,
        tombstone,
    }
}

#[test]
fn only_revisions_that_fit_into_a_word_are_added() {
    let base = 1 << 60;
    let (recent, last) = (Recent::new(base), base + (1 << 32) - 2);
    for (main, sub) in [(last + 1, 0), (last + 2, 0), (base, 1 << 24), (base - 1, 0)] {
        let rev = Rev::new(main, sub);
        assert_eq!(
            recent.add_overwrite(put(rev), &mut Sole::default()),
            None,
            "{rev}"
        );
        assert_eq!(
            recent.add_new_key(rev, 0, Delta::of(b"key", 0), &mut Sole::default()),
            None,
            "{rev}"
        );
    }
    let added = [(base, 0, 0), (base, 1, 7), (last, (1 << 24) - 1, 1)].map(|(main, sub, key)| {
        let (rev, tombstone) = (Rev::new(main, sub), key == 7);
        let new = Overwrite {
            rev,
            key,
            tombstone,
        };
        recent.add_overwrite(new, &mut Sole::default()).unwrap();
        new
    });
    assert_eq!(Vec::from_iter(recent.all().overwrites()), added);
    let first = recent.up_to(Rev::new(base, 0)).overwrites();
    assert_eq!(Vec::from_iter(first), added[..1]);
}

/// Zeros look like free words, and ones like the first word of a write.
#[test]
fn a_key_of_any_length_comes_back_and_leaves_the_other_words_to_overwrites() {
    for (len, byte) in (0..300).flat_map(|len| [(len, 0), (len, 0xff)]) {
        let (recent, suffix) = (Recent::new(0), &vec![byte; len]);
        let shared = usize::from(byte) * 0x101;
        let key = Delta { shared, suffix };
        let position = usize::from(byte % 8);
        let added = recent.add_new_key(Rev::new(2, 0), position, key, &mut Sole::default());
        assert_eq!(added.is_some(), len + 3 <= TAIL_BYTES_MAX);
        let fits = |main: &i64| {
            recent
                .add_overwrite(put(Rev::new(*main, 0)), &mut Sole::default())
                .is_some()
        };
        let overwrites = (3..).take_while(fits).count();
        assert_eq!(
            overwrites,
            WRITES_MAX - added.map_or(0, |()| 2 + (len + 2) / 8)
        );
        assert_eq!(recent.all().overwrites().count(), overwrites);
        let (keys, mut free) = (recent.all().new_keys(), &mut [0; RECENT_BYTES][..]);
        let keys = Vec::from_iter(keys.map(|key| (key.position(), key.delta(&mut free))));
        assert_eq!(keys, Vec::from_iter(added.map(|()| (position, key))));
    }
}

#[test]
fn a_key_that_shares_too_many_bytes_is_not_added() {
    let (recent, key) = (Recent::new(0), vec![0; (1 << 16) + 1]);
    assert_eq!(
        recent.add_new_key(
            Rev::new(2, 0),
            1,
            Delta::of(&key, 1 << 16),
            &mut Sole::default()
        ),
        None
    );
    assert_eq!(recent.all().count(), 0);
}

//! Compares the queries with a twin that keeps a copy of all keys for each revision.

use bytes::Bytes;
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;
use tenet_base::sizes::BROWSE_STEP_KEYS;
use tenet_base::{Index, LeaseId, Term};
use tenet_browse::{Changes, ChangesAcross, Children, History, Outline, Query, Search};
use tenet_mvcc::{Mvcc, MvccError, View};
use tenet_proto::mvccpb::KeyValue;
use tenet_proto::prost::Message as _;
use tenet_proto::tenetpb::search_request::Target;
use tenet_proto::tenetpb::{
    ChangesRequest, Child, ChildrenRequest, OutlineRequest, SearchRequest, Span,
};

type State = BTreeMap<Bytes, KeyValue>;

/// Applies puts, and deletions where there is no value. Returns the state at each revision.
fn apply(mvcc: &mut Mvcc, writes: &[(Bytes, Option<Bytes>)]) -> Vec<State> {
    let mut states = vec![State::new(); 2];
    for (key, value) in writes {
        let mut state = states[states.len() - 1].clone();
        let mut txn = mvcc.begin();
        if let Some(value) = value {
            txn.put(key, value, LeaseId(0));
            state.insert(key.clone(), txn.get(key).expect("just put"));
            states.push(state);
        } else if txn.delete(key) {
            state.remove(key);
            states.push(state);
        }
        txn.end();
    }
    states
}

fn publish(mvcc: &mut Mvcc) -> Arc<View> {
    mvcc.publish(Index(mvcc.revision().get() as u64), Term(1));
    mvcc.views().load()
}

fn run<Q: Query>(view: &View, mut query: Q) -> Q::Response {
    let mut steps = std::iter::repeat_with(|| query.step(view).expect("a readable revision"));
    steps.find_map(|response| response).expect("endless")
}

fn span(key: &[u8], range_end: &[u8], revision: usize) -> Span {
    Span {
        key: key.to_vec().into(),
        range_end: range_end.to_vec().into(),
        revision: revision as i64,
        serializable: true,
    }
}

fn all(revision: usize) -> Span {
    span(b"\0", b"\0", revision)
}

fn text(len: std::ops::Range<usize>) -> impl Strategy<Value = Bytes> {
    prop::collection::vec(prop::sample::select(&b"/a\xff"[..]), len).prop_map(Bytes::from)
}

fn writes(key_len_max: usize) -> impl Strategy<Value = Vec<(Bytes, Option<Bytes>)>> {
    prop::collection::vec(
        (
            text(1..key_len_max),
            prop::option::weighted(0.7, text(0..6)),
        ),
        1..300,
    )
}

fn position(text: &[u8], part: &[u8]) -> Option<usize> {
    text.windows(part.len().max(1))
        .position(|window| window == part)
}

fn is_in(span: &Span, key: &Bytes) -> bool {
    match &span.range_end[..] {
        [] => *key == span.key,
        end => *key >= span.key && (end == [0] || &key[..] < end),
    }
}

fn children_of(state: &State, span: &Span, request: &ChildrenRequest) -> Vec<Child> {
    let ChildrenRequest {
        prefix,
        separator,
        sizes,
        ..
    } = request;
    let mut children = BTreeMap::<Bytes, Child>::new();
    for (key, kv) in state
        .iter()
        .filter(|(key, _)| is_in(span, key) && key.starts_with(prefix))
    {
        let at = position(&key[prefix.len()..], separator);
        let name = key.slice(..at.map_or(key.len(), |at| prefix.len() + at + separator.len()));
        let child = children.entry(name.clone()).or_default();
        (child.key, child.is_branch) = (name, at.is_some());
        child.keys += 1;
        if *sizes || at.is_none() {
            child.bytes += kv.encoded_len() as u64;
        }
    }
    children.into_values().collect()
}

proptest! {
    #[test]
    fn pages_of_children_group_the_keys_of_the_span(
        writes in writes(7),
        (prefix, separator) in (text(0..2), text(0..3)),
        (key, end) in (text(1..3), prop_oneof![Just(Bytes::from("\0")), text(0..3)]),
        (back, skip, limit, sizes) in (0..50_usize, 0..3_u64, 0..4_u32, any::<bool>()),
    ) {
        let mut mvcc = Mvcc::default();
        let states = apply(&mut mvcc, &writes);
        let (view, at) = (publish(&mut mvcc), (states.len() - 1).saturating_sub(back).max(1));
        let mut span = span(&key, &end, at);
        let outline = OutlineRequest { span: None, prefix, separator };
        let OutlineRequest { prefix, separator, .. } = outline.clone();
        let mut request = ChildrenRequest { span: None, prefix, separator, skip, limit, sizes };
        let expected = children_of(&states[at], &span, &request);
        prop_assert_eq!(run(&view, Outline::new(&span, &outline)).children, expected.len() as u64);
        let mut found = Vec::new();
        while !span.key.is_empty() {
            let page = run(&view, Children::new(&span, &request));
            prop_assert!(limit == 0 || page.children.len() <= limit as usize);
            found.extend(page.children);
            (span.key, request.skip) = (page.next, 0);
        }
        prop_assert_eq!(found, expected.get(skip as usize..).unwrap_or_default());
    }

    #[test]
    fn changes_and_histories_begin_at_the_compaction(
        writes in writes(4),
        (since, only_deleted, collected) in (0..300_usize, any::<bool>(), any::<bool>()),
    ) {
        let mut mvcc = Mvcc::default();
        let states = apply(&mut mvcc, &writes);
        let now = states.len() - 1;
        let since = 1 + since % now;
        mvcc.compact(since as i64).expect("a known revision");
        while collected && mvcc.compaction_pending() {
            mvcc.step_maintenance(1_000);
        }
        let view = publish(&mut mvcc);
        let request = ChangesRequest { only_deleted, ..ChangesRequest::default() };
        let changes = run(&view, Changes::new(&all(0), &request)).changes;
        for (key, _) in &writes {
            let at = |revision: usize| states[revision].get(key).map(|kv| kv.mod_revision);
            let expected = match only_deleted {
                true => (since..now).rev().find_map(at).filter(|_| at(now).is_none()).map(Some),
                false => (at(since) != at(now)).then(|| at(since)),
            };
            let change = changes.iter().find(|change| change.key == key);
            prop_assert_eq!(change.map(|c| c.before.map(|old| old.mod_revision)), expected);

            let written = (since + 1..=now).rev().filter(|&r| at(r) != at(r - 1));
            let expected: Vec<i64> = written.map(|r| r as i64).chain(at(since)).collect();
            let history = run(&view, History::new(&span(key, b"", 0), 5));
            let found: Vec<i64> = history.versions.iter().map(|v| v.mod_revision).collect();
            prop_assert_eq!(found, &expected[..expected.len().min(5)]);
            prop_assert_eq!(history.more, expected.len() > 5);
        }
    }

    #[test]
    fn changes_across_a_compaction_are_the_difference_of_two_states(
        writes in writes(4),
        (since, only_deleted, limit) in (0..300_usize, any::<bool>(), 1..9_u32),
        is_restored in any::<bool>(),
    ) {
        let (mut old, mut new) = (Mvcc::default(), Mvcc::default());
        // A restore takes writes back: the earlier state then has more of them than the later one.
        let (some, every) = (&writes[..since % (writes.len() + 1)], &writes[..]);
        let (earlier, later) = if is_restored { (every, some) } else { (some, every) };
        let (before, after) = (apply(&mut old, earlier), apply(&mut new, later));
        let (since, now) = (before.len() - 1, after.len() - 1);
        let (before, after) = (&before[since], &after[now]);
        new.compact(now as i64).expect("a known revision");
        new.step_maintenance(usize::MAX);
        let (older, view) = (publish(&mut old), publish(&mut new));
        let request = ChangesRequest { since: since as i64, only_deleted, limit, span: None };
        let (mut rest, mut found) = (all(0), Vec::new());
        while !rest.key.is_empty() {
            let page = run(&view, ChangesAcross::new(&rest, &request, Arc::clone(&older)));
            found.extend(page.changes.into_iter().map(|one| (one.key, one.before.map(|old| old.mod_revision))));
            rest.key = page.next;
        }
        let at = |state: &State, key| state.get(key).map(|kv| kv.mod_revision);
        let keys = before.keys().chain(after.keys());
        let keys = keys.filter(|key| at(before, *key) != at(after, *key) && !(only_deleted && at(after, *key).is_some()));
        let expected: BTreeMap<_, _> = keys.map(|key| (key.clone(), at(before, key))).collect();
        prop_assert_eq!(found, Vec::from_iter(expected));
    }

    #[test]
    fn a_read_has_the_named_keys_of_its_span_and_no_others(
        writes in writes(4),
        (key, end) in (text(1..3), prop_oneof![Just(Bytes::from("\0")), text(0..3)]),
        (keys, back) in (prop::collection::vec(text(0..4), 0..1_200), 0..50_usize),
    ) {
        let mut mvcc = Mvcc::default();
        let states = apply(&mut mvcc, &writes);
        let at = (states.len() - 1).saturating_sub(back).max(1);
        let span = span(&key, &end, at);
        let found = tenet_browse::read(&publish(&mut mvcc), &span, &keys).expect("a known revision");
        prop_assert_eq!(found.read as usize, keys.len().min(1_000));
        let read = keys.iter().take(1_000).filter(|key| is_in(&span, key));
        prop_assert!(found.kvs.iter().eq(read.filter_map(|key| states[at].get(key))));
    }

    #[test]
    fn a_search_finds_its_pattern_where_it_is_told_to_look(
        writes in writes(5),
        target in prop::sample::select(&[Target::Both, Target::Keys, Target::Values][..]),
        (regex, limit) in (any::<bool>(), 1..40_u64),
    ) {
        let mut mvcc = Mvcc::default();
        let state = apply(&mut mvcc, &writes).pop().expect("a state");
        let pattern = if regex { "[AB]/" } else { "A/" }.to_owned();
        let request = SearchRequest {
            span: None, pattern, target: target.into(), regex, ignore_case: true, limit,
        };
        let found = run(&publish(&mut mvcc), Search::new(&all(0), &request).expect("valid"));
        let has = |text: &[u8], unless| target != unless && position(text, b"a/").is_some();
        let matches = |kv: &&KeyValue| has(&kv.key, Target::Values) || has(&kv.value, Target::Keys);
        let expected = state.values().filter(matches).take(limit as usize);
        prop_assert!(found.matches.iter().map(|m| &m.key).eq(expected.map(|kv| &kv.key)));
        prop_assert!(found.matches.iter().all(|m| m.found == "a/"));
        prop_assert_eq!(found.keys, state.len() as u64);
    }
}

fn filled(keys: impl Iterator<Item = String>) -> Mvcc {
    let mut mvcc = Mvcc::default();
    let mut txn = mvcc.begin();
    for key in keys {
        txn.put(&key.into(), &Bytes::new(), LeaseId(0));
    }
    txn.end();
    mvcc
}

#[test]
fn a_large_branch_is_counted_in_one_step_and_walked_in_several_at_one_revision() {
    let count = BROWSE_STEP_KEYS as u64 + 5_000;
    let mut mvcc = filled((0..count).map(|n| format!("d/{n:07}")));
    let view = publish(&mut mvcc);
    let request = ChildrenRequest {
        separator: "/".into(),
        ..ChildrenRequest::default()
    };
    let top = Children::new(&all(0), &request)
        .step(&view)
        .expect("readable");
    assert_eq!(top.expect("one step").children[0].keys, count);

    let [finishing, mut overtaken] = [(); 2].map(|()| {
        let mut outline = Outline::new(&all(0), &OutlineRequest::default());
        assert_eq!(outline.step(&view), Ok(None));
        outline
    });
    apply(&mut mvcc, &[("later".into(), Some("v".into()))]);
    assert_eq!(run(&publish(&mut mvcc), finishing).children, count);
    mvcc.compact(3).expect("the newest revision");
    assert_eq!(
        overtaken.step(&publish(&mut mvcc)),
        Err(MvccError::Compacted)
    );
}

#[test]
fn long_keys_make_fewer_marks_and_shorter_pages() {
    let padding = |n| "x".repeat(if n % 512 == 0 { 300_000 } else { 0 });
    let view = publish(&mut filled(
        (0..6_000).map(|n| format!("{n:04}{}", padding(n))),
    ));
    let outline = run(&view, Outline::new(&all(0), &OutlineRequest::default()));
    let marks: Vec<&[u8]> = outline.marks.iter().map(|mark| &mark[..4]).collect();
    assert_eq!(outline.stride, 2048);
    assert_eq!(marks, [b"0000", b"2048", b"4096"]);
    let view = publish(&mut filled((0..9).map(|n| format!("{n}{}", padding(0)))));
    let page = run(&view, Children::new(&all(0), &ChildrenRequest::default()));
    assert_eq!((page.children.len(), page.next[0]), (4, b'4'));
}

#[test]
fn bad_patterns_are_rejected_with_their_reason() {
    let said = |pattern: &str, regex| {
        let request = SearchRequest {
            pattern: pattern.to_owned(),
            regex,
            ..SearchRequest::default()
        };
        Search::new(&all(0), &request)
            .err()
            .map(|error| error.to_string())
            .unwrap_or_default()
    };
    assert_eq!(said("(", false), "");
    assert!(said("(", true).contains("unclosed group"));
    assert!(said("(a{999}){999}", true).contains("size limit"));
    assert!(said(&"a".repeat(2_000), false).contains("shorten it"));
}

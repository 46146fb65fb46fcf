//! Small handwritten histories for cases that are rare in random ones.

use super::super::*;

const S: i64 = 1_000_000_000;

/// Builds a history of operations at given times. Their ids are their places.
#[derive(Default)]
struct Builder {
    history: History,
}

impl Builder {
    fn op(
        mut self,
        call: i64,
        returned: i64,
        request: Request,
        answer: Option<(i64, Answer)>,
    ) -> Builder {
        let id = self.history.lines.len() as u64;
        let (revision, answer) =
            answer.map_or((0, None), |(revision, answer)| (revision, Some(answer)));
        self.history.lines.push(Line::Op(Operation {
            id,
            client: id,
            call,
            returned,
            request,
            revision,
            answer,
        }));
        self
    }

    fn put(self, call: i64, returned: i64, value: &str, revision: i64) -> Builder {
        let answer = (revision > 0).then(|| (revision, Answer::Put(PutAnswer::default())));
        self.op(call, returned, put("k", value, 0), answer)
    }

    /// A read of `k` that finds (value, create revision, mod revision, version) or nothing.
    fn read(
        self,
        call: i64,
        returned: i64,
        header: i64,
        found: Option<(&str, i64, i64, i64)>,
    ) -> Builder {
        let kvs: Vec<Kv> = found
            .map(|(value, created, modified, version)| Kv {
                key: "k".into(),
                value: value.into(),
                created,
                modified,
                version,
                lease: 0,
            })
            .into_iter()
            .collect();
        let answer = RangeAnswer {
            count: kvs.len() as i64,
            kvs,
            more: false,
        };
        self.op(
            call,
            returned,
            read("k", 0),
            Some((header, Answer::Range(answer))),
        )
    }

    fn grant(self, call: i64, returned: i64, lease: i64, ttl: i64) -> Builder {
        let grant = Grant { lease, ttl };
        self.op(
            call,
            returned,
            Request::Grant(grant.clone()),
            Some((1, Answer::Grant(grant))),
        )
    }

    fn renewal(self, call: i64, returned: i64, lease: i64, ttl: i64) -> Builder {
        let answer = LeaseAnswer {
            ttl,
            ..LeaseAnswer::default()
        };
        self.op(
            call,
            returned,
            Request::KeepAlive(LeaseName { lease }),
            Some((0, Answer::Lease(answer))),
        )
    }

    fn verdict(&self) -> Result<Report, String> {
        let report = check(&self.history);
        match report.violations.first() {
            None => Ok(report),
            Some(violation) => Err(violation.to_string()),
        }
    }

    #[track_caller]
    fn refused(&self, with: &str) {
        let text = self.verdict().expect_err("it must be rejected");
        assert!(text.contains(with), "{text}");
    }
}

fn put(key: &str, value: &str, lease: i64) -> Request {
    Request::Put(Put {
        key: key.into(),
        value: value.into(),
        lease,
        prev_kv: false,
    })
}

fn read(key: &str, revision: i64) -> Request {
    Request::Range(Range {
        keys: Keys {
            key: key.into(),
            end: String::new(),
        },
        revision,
        ..Range::default()
    })
}

#[test]
fn an_acknowledged_write_may_not_be_missed_by_a_later_read() {
    let good = Builder::default()
        .put(1, 5, "a", 2)
        .read(6, 9, 2, Some(("a", 2, 2, 1)));
    good.verdict().unwrap();
    // While they overlap the read may come first.
    Builder::default()
        .put(1, 5, "a", 2)
        .read(5, 9, 1, None)
        .verdict()
        .unwrap();
    Builder::default()
        .put(1, 5, "a", 2)
        .read(6, 9, 1, None)
        .refused("revision 1 was returned after revision 2");
    Builder::default()
        .put(1, 5, "a", 2)
        .read(6, 9, 2, None)
        .refused("the model answers");
}

#[test]
fn a_write_without_an_answer_takes_effect_at_any_later_time_or_never() {
    let lost = || Builder::default().put(1, 2, "a", 0);
    let seen = Some(("a", 2, 2, 1));
    assert_eq!(
        lost().read(10, 11, 1, None).verdict().unwrap().lost_applied,
        0
    );
    assert_eq!(
        lost().read(10, 11, 2, seen).verdict().unwrap().lost_applied,
        1
    );
    lost()
        .read(10, 11, 1, None)
        .read(20, 21, 2, seen)
        .verdict()
        .unwrap();
    // But not before it was sent, not twice, and not undone again.
    Builder::default()
        .read(0, 0, 2, seen)
        .put(1, 2, "a", 0)
        .refused("no order");
    lost()
        .read(10, 11, 2, seen)
        .read(20, 21, 3, Some(("a", 2, 3, 2)))
        .refused("revision 3");
    lost()
        .read(10, 11, 2, seen)
        .read(20, 21, 2, None)
        .refused("no order");
}

#[test]
fn a_later_read_decides_which_of_two_unanswered_writes_made_a_revision() {
    for value in ["a", "b"] {
        let history = Builder::default()
            .put(1, 2, "a", 0)
            .put(1, 2, "b", 0)
            .put(5, 6, "c", 3);
        let compare = Compare {
            keys: Keys {
                key: "k".into(),
                end: String::new(),
            },
            result: Comparison::Equal,
            with: Operand::Value("c".into()),
        };
        let txn = Txn {
            compare: vec![compare],
            ..Txn::default()
        };
        let answer = Answer::Txn(TxnAnswer {
            succeeded: true,
            results: vec![],
        });
        let old = Kv {
            key: "k".into(),
            value: value.into(),
            created: 2,
            modified: 2,
            version: 1,
            lease: 0,
        };
        let old = RangeAnswer {
            kvs: vec![old],
            count: 1,
            more: false,
        };
        history
            .op(7, 8, Request::Txn(txn), Some((3, answer)))
            .op(9, 10, read("k", 2), Some((3, Answer::Range(old))))
            .verdict()
            .unwrap();
    }
}

#[test]
fn later_versions_decide_which_write_made_a_revision_that_nobody_saw() {
    // Nobody saw revision 3. The version of the key after the next put shows which write made it.
    let delete = Request::Delete(Delete {
        keys: Keys {
            key: "k".into(),
            end: String::new(),
        },
        prev_kv: false,
    });
    let history = |version| {
        Builder::default()
            .put(1, 2, "first", 2)
            .put(3, 4, "lost", 0)
            .op(3, 4, delete.clone(), None)
            .put(5, 6, "b", 4)
            .read(
                7,
                8,
                4,
                Some(("b", if version == 1 { 4 } else { 2 }, 4, version)),
            )
    };
    assert!(
        history(1).verdict().unwrap().backtracks > 0,
        "the put is tried first"
    );
    history(3).verdict().unwrap();
    history(2).refused("no order");
}

#[test]
fn a_lease_expires_but_not_too_early() {
    let history = |gone_at| {
        Builder::default()
            .grant(0, 1, 7, 2)
            .renewal(S, S + 1, 7, 2)
            .renewal(gone_at - 1, gone_at, 7, 0)
    };
    assert_eq!(history(3 * S).verdict().unwrap().expired, 1);
    history(3 * S - 1).refused("no lease or compaction in its time explains it");
    // An expired lease cannot be renewed.
    history(3 * S)
        .renewal(3 * S + 1, 3 * S + 2, 7, 2)
        .refused("no order");
}

/// An early guess that is wrong shows only many steps later, and all choices in between are tried first.
#[test]
fn a_slow_renewal_does_not_end_its_lease_while_other_steps_are_possible() {
    let answer = |revision| Some((revision, Answer::Put(PutAnswer::default())));
    let report = Builder::default()
        .grant(0, 1, 7, 2)
        .renewal(S, 9 * S, 7, 0)
        .put(3 * S, 3 * S + 1, "lost", 0)
        .read(4 * S, 4 * S + 1, 2, Some(("lost", 2, 2, 1)))
        .op(5 * S, 5 * S + 1, put("a", "1", 7), answer(3))
        .op(6 * S, 6 * S + 1, put("a", "2", 0), answer(4))
        .verdict()
        .unwrap();
    assert_eq!((report.expired, report.backtracks), (1, 0));
}

#[test]
fn a_lost_revoke_that_makes_no_revision_is_not_tried_for_one() {
    let attached = Some((3, Answer::Put(PutAnswer::default())));
    let report = Builder::default()
        .grant(0, 1, 7, 2)
        .op(2, 3, Request::Revoke(LeaseName { lease: 7 }), None)
        .put(4, 5, "lost", 0)
        .op(6, 7, put("a", "1", 7), attached)
        .verdict()
        .unwrap();
    assert_eq!((report.lost_applied, report.backtracks), (1, 0));
}

#[test]
fn expiries_that_no_watch_saw_are_found_among_many_writes_without_an_answer() {
    let mut history = Builder::default();
    let leases = || (1..).zip(["j", "k", "l", "m", "n"]);
    for (lease, _) in leases() {
        history = history.grant(0, 1, lease, 2);
    }
    for (lease, key) in leases() {
        let attached = Some((1 + lease, Answer::Put(PutAnswer::default())));
        history = history.op(10 * lease, 10 * lease + 1, put(key, "1", lease), attached);
    }
    for number in 0..400 {
        history = history.op(S, S + 1, put("lost", &number.to_string(), 0), None);
    }
    // The first two leases are overdue too, but one key was read later, and one was overwritten.
    let seen = |key: &str, created, modified, version, lease| {
        let (key, value) = (key.into(), "1".into());
        let kvs = vec![Kv {
            key,
            value,
            created,
            modified,
            version,
            lease,
        }];
        Some((
            10,
            Answer::Range(RangeAnswer {
                kvs,
                count: 1,
                more: false,
            }),
        ))
    };
    let overwritten = Some((10, Answer::Put(PutAnswer::default())));
    let report = history
        .op(4 * S, 4 * S + 1, put("k", "1", 0), overwritten)
        .op(5 * S, 5 * S + 1, read("j", 0), seen("j", 2, 2, 1, 1))
        .op(5 * S, 5 * S + 1, read("k", 0), seen("k", 3, 10, 2, 0))
        .verdict()
        .unwrap();
    assert_eq!((report.expired, report.backtracks), (3, 0));
}

#[test]
fn the_keys_of_a_lease_are_deleted_with_it_in_one_revision() {
    let attached = |revision| Some((revision, Answer::Put(PutAnswer::default())));
    let base = || {
        Builder::default()
            .grant(0, 1, 7, 2)
            .op(2, 3, put("a", "1", 7), attached(2))
            .op(4, 5, put("k", "2", 7), attached(3))
    };
    let revoke = |revision| {
        (
            Request::Revoke(LeaseName { lease: 7 }),
            Some((revision, Answer::Done)),
        )
    };
    let (request, answer) = revoke(4);
    base()
        .op(6, 7, request, answer)
        .read(8, 9, 4, None)
        .verdict()
        .unwrap();
    let (request, answer) = revoke(3);
    base()
        .op(6, 7, request, answer)
        .read(8, 9, 3, None)
        .refused("no order");
    // Only the expiry of the lease can have made revision 4, and not too early.
    base().read(2 * S, 2 * S + 1, 4, None).verdict().unwrap();
    base()
        .read(S, S + 1, 4, None)
        .refused("no request can have made revision 4");
    base().read(2 * S, 2 * S + 1, 5, None).refused("revision 5");
}

#[test]
fn a_lease_whose_grant_has_no_answer_exists_if_it_is_used() {
    let grant = Request::Grant(Grant { lease: 7, ttl: 60 });
    let lost = || Builder::default().op(0, 1, grant.clone(), None);
    let done = Some((2, Answer::Put(PutAnswer::default())));
    let refused = Some((0, Answer::Refused(Refusal::LeaseNotFound)));
    lost()
        .op(2, 3, put("a", "1", 7), done.clone())
        .verdict()
        .unwrap();
    lost()
        .op(2, 3, put("a", "1", 7), refused.clone())
        .verdict()
        .unwrap();
    lost()
        .op(2, 3, put("a", "1", 7), refused.clone())
        .op(4, 5, put("a", "2", 7), done.clone())
        .verdict()
        .unwrap();
    lost()
        .op(2, 3, put("a", "1", 7), done)
        .op(4, 5, put("a", "2", 7), refused)
        .refused("no lease");
    let exists = Some((0, Answer::Refused(Refusal::LeaseExists)));
    lost()
        .op(2, 3, grant.clone(), exists.clone())
        .verdict()
        .unwrap();
    Builder::default()
        .op(2, 3, grant.clone(), exists)
        .refused("no lease");
}

#[test]
fn an_unanswered_compaction_explains_only_the_rejections_after_it() {
    let compact = Request::Compact(Compact { revision: 3 });
    let refused = Some((0, Answer::Refused(Refusal::Compacted)));
    let found = |revision| {
        let kv = Kv {
            key: "k".into(),
            value: "a".into(),
            created: 2,
            modified: 2,
            version: 1,
            lease: 0,
        };
        Some((
            revision,
            Answer::Range(RangeAnswer {
                kvs: vec![kv],
                count: 1,
                more: false,
            }),
        ))
    };
    let base = || {
        Builder::default()
            .put(1, 2, "a", 2)
            .put(3, 4, "b", 3)
            .op(5, 6, compact.clone(), None)
    };
    base()
        .op(7, 8, read("k", 2), found(3))
        .op(9, 10, read("k", 2), refused.clone())
        .verdict()
        .unwrap();
    base()
        .op(7, 8, read("k", 2), refused.clone())
        .op(9, 10, read("k", 2), found(3))
        .refused("no order");
    Builder::default()
        .put(1, 2, "a", 2)
        .op(7, 8, read("k", 1), refused)
        .refused("no lease or compaction");
}

#[test]
fn concurrent_compactions_are_ordered_by_revision() {
    let done = |revision| Some((revision, Answer::Done));
    let compact = |revision| Request::Compact(Compact { revision });
    Builder::default()
        .put(1, 2, "a", 2)
        .put(3, 4, "b", 3)
        .op(5, 20, compact(2), done(3))
        .op(5, 10, compact(3), done(3))
        .verdict()
        .unwrap();
    Builder::default()
        .put(1, 2, "a", 2)
        .put(3, 4, "b", 3)
        .op(5, 10, compact(3), done(3))
        .op(11, 20, compact(2), done(3))
        .refused("the model rejects it");
}

#[test]
fn a_read_rejected_by_one_compaction_does_not_order_it_before_a_smaller_one() {
    let done = |revision| Some((revision, Answer::Done));
    let compact = |revision| Request::Compact(Compact { revision });
    let refused = Some((0, Answer::Refused(Refusal::Compacted)));
    Builder::default()
        .put(1, 2, "a", 2)
        .put(3, 4, "b", 3)
        .put(5, 6, "c", 4)
        .op(7, 30, compact(3), done(4))
        .op(8, 20, compact(4), done(4))
        .op(9, 10, read("k", 3), refused)
        .verdict()
        .unwrap();
}

#[test]
fn malformed_operations_are_reported_without_a_search() {
    let put = |id| match Builder::default().put(1, 2, "a", 2).history.lines.remove(0) {
        Line::Op(op) => Operation { id, ..op },
        _ => unreachable!("it is an operation"),
    };
    let refused = |ops: Vec<Operation>, with: &str| {
        let lines = ops.into_iter().map(Line::Op).collect();
        let report = check(&History { lines });
        assert_eq!(report.violations[0].property, Property::Form);
        assert!(
            report.violations[0].what.contains(with),
            "{}",
            report.violations[0]
        );
    };
    refused(vec![put(1), put(1)], "used twice");
    refused(
        vec![Operation {
            returned: 0,
            ..put(1)
        }],
        "before its call",
    );
    refused(
        vec![Operation {
            answer: Some(Answer::Done),
            ..put(1)
        }],
        "kind",
    );
    refused(
        vec![Operation {
            revision: 0,
            ..put(1)
        }],
        "names no revision",
    );
}

#[test]
fn what_watches_saw_decides_between_unanswered_writes_also_later() {
    // Both deletions without an answer may have made revision 3, when only `k` existed. If the
    // second one did, only the first is left for revision 6, and would have deleted `m`, too.
    let lines = r#"
        {"watch":{"id":1,"stream":1,"client":1,"call":1,"key":"a","end":"z"}}
        {"told":{"stream":1,"watch":1,"at":2,"revision":1,"created":true}}
        {"op":{"id":1,"client":1,"call":3,"return":4,"request":{"put":{"key":"k","value":"1"}},"revision":2,"answer":{"put":{}}}}
        {"op":{"id":2,"client":2,"call":5,"return":6,"request":{"delete":{"key":"k"}}}}
        {"op":{"id":3,"client":3,"call":5,"return":6,"request":{"delete":{"key":"k","end":"n"}}}}
        {"op":{"id":4,"client":1,"call":10,"return":11,"request":{"put":{"key":"m","value":"2"}},"revision":4,"answer":{"put":{}}}}
        {"op":{"id":5,"client":1,"call":12,"return":13,"request":{"put":{"key":"k","value":"3"}},"revision":5,"answer":{"put":{}}}}
        {"op":{"id":6,"client":1,"call":20,"return":21,"request":{"put":{"key":"m","value":"4"}},"revision":7,"answer":{"put":{}}}}
        {"told":{"stream":1,"watch":1,"at":30,"revision":7,"events":[
            {"kv":{"key":"k","value":"1","create":2,"mod":2,"version":1}},
            {"deleted":true,"kv":{"key":"k","mod":3}},
            {"kv":{"key":"m","value":"2","create":4,"mod":4,"version":1}},
            {"kv":{"key":"k","value":"3","create":5,"mod":5,"version":1}},
            {"deleted":true,"kv":{"key":"k","mod":6}},
            {"kv":{"key":"m","value":"4","create":4,"mod":7,"version":2}}]}}
    "#;
    let text = lines.replace("[\n", "[").replace("},\n", "},");
    let text: Vec<&str> = text.trim().lines().map(str::trim).collect();
    let history = History::parse(&text.join("\n")).expect("valid");
    let report = check(&history);
    assert_eq!(report.violations, []);
}

#[test]
fn a_canceled_watch_says_nothing_about_later_revisions() {
    // Progress for all watches of a stream is not for the canceled one, which wanted revision 3.
    let text = r#"
{"watch":{"id":1,"stream":1,"client":1,"call":1,"key":"a","end":"z"}}
{"told":{"stream":1,"watch":1,"at":2,"revision":1,"created":true}}
{"told":{"stream":1,"watch":1,"at":3,"revision":1,"canceled":true}}
{"op":{"id":1,"client":1,"call":3,"return":4,"request":{"put":{"key":"k","value":"1"}},"revision":2,"answer":{"put":{}}}}
{"op":{"id":2,"client":2,"call":5,"return":6,"request":{"delete":{"key":"k"}}}}
{"op":{"id":3,"client":1,"call":7,"return":8,"request":{"put":{"key":"m","value":"1"}},"revision":4,"answer":{"put":{}}}}
{"told":{"stream":1,"at":30,"revision":4}}"#;
    let history = History::parse(text.trim()).expect("valid");
    let operations: Vec<&Operation> = history.operations().collect();
    let (evidence, contradictions) = Evidence::gather(&history, &operations);
    assert_eq!(contradictions, []);
    let found = Search::new(&operations, &evidence, true).run();
    assert_eq!(found, Ok(()));
}

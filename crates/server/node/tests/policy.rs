//! Tests that a running member behaves as the policy table says for each method.

use futures_util::future::join_all;
use std::path::Path;
use std::pin::Pin;
use std::time::Duration;
use tenet_api::policy::Leader;
use tenet_api::{Call, Front, Method, Options, Origin, Status, Unary, VisitUnary, visit_unary};
use tenet_member::Founder;
use tenet_node::Node;
use tenet_proto::Code;
use tokio::time::timeout;

/// Starts the first member of a new cluster. Its other members are never started.
fn start(dir: &Path, founders: u16) -> Node {
    let founder = |n: u16| Founder {
        name: format!("m{n}"),
        peer_urls: vec![format!("http://localhost:{n}")],
    };
    let options = tenet_node::Options {
        name: "m1".to_owned(),
        initial_cluster: (1..=founders).map(founder).collect(),
        heartbeat_ms: 10,
        election_ms: 100,
        unsafe_no_fsync: true,
        ..tenet_node::Options::alone(dir.join("data"))
    };
    tenet_node::start(&options).expect("a new member starts")
}

/// Calls a method with an empty request.
struct Ask<'a>(&'a Front<Node>);

type Asked<'a> = Pin<Box<dyn Future<Output = Result<(), Status>> + Send + 'a>>;

impl<'a> VisitUnary for Ask<'a> {
    type Output = Asked<'a>;

    fn visit<M: Unary>(self) -> Asked<'a> {
        Box::pin(async move {
            let call = Call::of_server(M::METHOD, Origin::Client);
            let answer = self.0.run::<M>(&call, M::Request::default()).await;
            answer.map(drop)
        })
    }
}

/// Calls each unary method with an empty request. The result is `None` if it does not complete
/// within `patience`.
async fn ask_all(node: &Node, patience: Duration) -> Vec<(Method, Option<Result<(), Status>>)> {
    let options = Options {
        slow_request: Duration::from_secs(60),
        extensive_metrics: false,
        audit: None,
        tracer: None,
    };
    let front = Front::new(node.clone(), options);
    let asked = Method::all().filter_map(|(method, _)| {
        let answer = visit_unary(method, Ask(&front))?;
        Some(async move { (method, timeout(patience, answer).await.ok()) })
    });
    join_all(asked).await
}

#[tokio::test(flavor = "multi_thread")]
async fn all_methods_are_implemented() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let node = start(dir.path(), 1);
    node.ready().await;
    for (method, answer) in ask_all(&node, Duration::from_secs(2)).await {
        let lacks = matches!(&answer, Some(Err(status)) if status.code == Code::Unimplemented);
        assert!(!lacks, "{method:?}: {answer:?}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_methods_that_need_no_leader_succeed_without_one() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let node = start(dir.path(), 3);
    assert!(node.progress().leader().is_none());
    let answers = ask_all(&node, Duration::from_secs(3)).await;
    for (method, answer) in answers {
        match method.policy().leader {
            // It needs the peer port, which this node lacks.
            _ if method == Method::OverviewJoinToken => {}
            // Only a stand-by takes it.
            _ if method == Method::OverviewPromote => {}
            Leader::NotNeeded => assert_eq!(answer, Some(Ok(())), "{method:?}"),
            // Some empty requests are serializable.
            Leader::UnlessSerializable => {}
            Leader::Needed => assert!(!matches!(answer, Some(Ok(()))), "{method:?}: {answer:?}"),
        }
    }
    node.stop().await;
}

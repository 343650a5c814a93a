//! The built-in detectors, with the measurements and the gossip that your program already has.
//!
//! Run it with `cargo run -p tidegate --example measurements`.

use tidegate::base::{Clock, SystemClock};
use tidegate::chrono::TimeDelta;
use tidegate::event::{ClusterViews, Member, MemberRole, NodeView, View, ViewError, ViewErrorKind};
use tidegate::{Resource, Router, Sample, Signal};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let router = Router::builder().with_detectors(tidegate::all_detectors()).build()?;
    let handle = router.handle();
    tokio::spawn(router.run());

    let cluster = Resource::new().with_cluster("orders");
    let (node, now) = (cluster.clone().with_node("a:2113"), SystemClock::new().now());
    // A real program publishes twice a minute. A node is down after two rounds.
    for at in [now - TimeDelta::seconds(30), now] {
        handle.publish(Sample::load(&node, 9.2, 4, at)?).await?;
        handle.publish(Sample::memory(&node, 15 << 30, 16 << 30, at)).await?;
        handle.publish(Sample::volume(&node, "/data", 200 << 30, 500 << 30, at)).await?;
        let nodes = ["a:2113", "b:2113", "c:2113"].map(|name| NodeView { node: name.into(), view: gossip(name) });
        let round = ClusterViews { resource: cluster.clone(), at, expected: Some(3), nodes: nodes.into() };
        handle.publish([Signal::Views(round)]).await?;
    }
    for issue in handle.snapshot().await?.issues {
        println!("{}: {}", issue.severity, issue.summary);
    }
    Ok(())
}

/// Stands for your request to a node.
fn gossip(node: &str) -> Result<View, ViewError> {
    if node == "c:2113" {
        return Err(ViewError { kind: ViewErrorKind::Refused, message: "connection refused".into() });
    }
    let roles = [("a:2113", MemberRole::Leader), ("b:2113", MemberRole::Follower), ("c:2113", MemberRole::Follower)];
    let members = roles.map(|(name, role)| {
        let (state, alive) = (format!("{role:?}").into(), name != "c:2113");
        Member { node: name.into(), state, role, alive, read_only: false, written: None, details: Vec::new() }
    });
    Ok(View::new(node, members))
}

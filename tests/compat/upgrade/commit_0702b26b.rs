//! A state directory that commit 0702b26b wrote after nodes 1 and 2 had returned without their data. Node 3 is stopped,
//! and has the last copy.

use std::time::Duration;

use serde_json::Value;
use tidegate_testkit::kurrentdb::{Backup, Cluster};

use super::{Upgrade, client};

const LOSS: &str = "events-lost_c.orders_p.epoch_204a84ea8f";
const NODE_DOWN: &str = "cluster-consensus_c.orders_n.127.0.45.5_3A24403";

/// Repeats the history of the cluster, so that its processes, epochs and positions are those in the state.
fn lose_events(cluster: &Cluster) {
    (1..=3).for_each(|node| cluster.kill(node));
    cluster.advance(Duration::from_secs(30));
    for node in [1, 2] {
        cluster.restore(node, Backup::EMPTY);
        cluster.start(node);
    }
    cluster.advance(Duration::from_mins(1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn loss_and_its_last_copy_continue_until_closed() {
    let upgrade = Upgrade::from_commit("0702b26b").await;
    lose_events(&upgrade.cluster);
    let (agent, address) = upgrade.start().await;
    upgrade.wait_for_failed_rounds(&address, 3).await;
    assert!(!upgrade.has_closed(LOSS) && !upgrade.has_closed(NODE_DOWN));
    let issues: Value = client::get(&address, "/api/v1/issues").await.body.parse().expect("JSON");
    let node = issues["items"].as_array().into_iter().flatten().find(|issue| issue["key"]["id"] == NODE_DOWN);
    let remedy = node.and_then(|issue| issue["remedy"].as_str());
    assert!(remedy.is_some_and(|remedy| remedy.contains("last copy")), "{issues:#}");

    upgrade.site.run(&["close", "events-lost"]);
    upgrade.wait_until(async || upgrade.has_closed(LOSS)).await;
    agent.stop().await;
    assert_eq!(upgrade.opened(), [""; 0]);
}

//! A state directory that commit 367728cf wrote while the only configured node of a discovered cluster was down.

use std::time::Duration;

use super::Upgrade;

const NODE_DOWN: &str = "cluster-consensus_c.orders_n.127.0.45.5_3A24401";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn discovered_nodes_and_the_issue_of_the_dead_one_continue() {
    let upgrade = Upgrade::from_commit("367728cf").await;
    upgrade.cluster.kill(1);
    upgrade.cluster.advance(Duration::from_secs(20));
    let (agent, address) = upgrade.start().await;
    upgrade.wait_for_failed_rounds(&address, 4).await;
    assert!(!upgrade.has_closed(NODE_DOWN));

    upgrade.cluster.start(1);
    upgrade.cluster.advance(Duration::from_mins(1));
    upgrade.wait_until(async || upgrade.has_closed(NODE_DOWN)).await;
    agent.stop().await;
    assert_eq!(upgrade.opened(), [""; 0]);
}

//! A state directory that commit 85abf3e0 wrote with a nearly full disk on node 2, nearly full memory on node 3, and a
//! stalled subscription. The `kurrentdb` source measured all three.
//!
//! The configuration has no delay before an issue closes, so a false recovery reaches the webhook at once.

use std::time::Duration;

use serde_json::Value;
use tidegate_testkit::kurrentdb::Cluster;
use tokio::time::Instant;

use super::Upgrade;

const GIB: u64 = 1 << 30;

fn add_faults(cluster: &Cluster) {
    cluster.set_disk(2, 425 * GIB, 500 * GIB, 0.0);
    cluster.set_memory(3, 59 * GIB, 64 * GIB);
    cluster.stall_subscription();
}

/// Advances the cluster in real time until `condition` is true.
async fn run_until(upgrade: &Upgrade, condition: impl Fn() -> bool) {
    let mut last = Instant::now();
    let step = async || {
        upgrade.cluster.advance(std::mem::replace(&mut last, Instant::now()).elapsed());
        condition()
    };
    upgrade.wait_until(step).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disk_memory_and_subscription_issues_continue_until_recovery() {
    let upgrade = Upgrade::from_commit("85abf3e0").await;
    let received = std::fs::read_to_string(upgrade.site.path("received.jsonl")).expect("readable");
    let issues: Vec<Value> = received.lines().map(|line| line.parse().expect("JSON")).collect();
    assert_eq!(issues.len(), 3);
    let cluster = &upgrade.cluster;
    add_faults(cluster);
    // The positions must be later than those in the state.
    cluster.advance(Duration::from_mins(3));

    // This new issue needs three samples, so it shows that the agent has measured the cluster several times.
    cluster.set_disk(1, 425 * GIB, 500 * GIB, 0.0);
    let is_new_issue = |message: &Value| {
        let key = &message["data"]["key"];
        key["kind"] == "disk-usage" && key["resource"]["node"] == cluster.address(1)
    };
    let (agent, _) = upgrade.start().await;
    run_until(&upgrade, || upgrade.messages().iter().any(is_new_issue)).await;
    for message in upgrade.messages().iter().filter(|message| !is_new_issue(message)) {
        let is_same =
            |issue: &Value| ["id", "episode", "severity"].iter().all(|key| issue[key] == message["data"][key]);
        assert!(message["type"] == "issue.updated" && issues.iter().any(is_same), "{message:#}");
    }

    cluster.set_disk(2, 300 * GIB, 500 * GIB, 0.0);
    cluster.set_memory(3, 43 * GIB, 64 * GIB);
    cluster.recover_consumers();
    run_until(&upgrade, || issues.iter().all(|issue| upgrade.has_closed_episode(issue))).await;
    agent.stop().await;
    assert_eq!(upgrade.opened().len(), 1, "{:#?}", upgrade.opened());
}

//! A state directory that commit 4b2bde96 wrote while `node-fatal` was open and said that the cluster has a leader. Two pagers have
//! it as a single issue, because the `group_by` of the second one does not apply to built-in alerts.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use super::{Upgrade, client};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn crash_keeps_its_incidents_and_an_outage_adds_only_the_safe_order() {
    let upgrade = Upgrade::from_commit("4b2bde96").await;
    let received = std::fs::read_to_string(upgrade.site.path("received.jsonl")).expect("readable");
    let before: Vec<Value> = received.lines().map(|line| line.parse().expect("JSON")).collect();
    assert!(received.contains("; the cluster has a leader"));
    let crashes = || {
        let is_crash = |event: &Value| event["dedup_key"].to_string().contains("node-fatal");
        upgrade.messages().into_iter().filter(is_crash).collect::<Vec<_>>()
    };

    // The agent repeats the open issues once, because this state is a copy.
    let (agent, address) = upgrade.start().await;
    upgrade.wait_until(async || crashes().len() >= 2).await;
    upgrade.cluster.kill(2);
    upgrade.cluster.kill(3);
    upgrade.cluster.advance(Duration::from_secs(20));
    let has_no_leader = async || client::get(&address, "/api/v1/issues").await.body.contains("cluster has no leader");
    upgrade.wait_until(has_no_leader).await;
    upgrade.wait_until(async || crashes().len() >= 4).await;
    agent.stop().await;
    let incident = |event: &Value| format!("{} {}", event["routing_key"], event["dedup_key"]);
    let incidents = |events: &[Value]| events.iter().map(incident).collect::<BTreeSet<_>>();
    assert_eq!((crashes().len(), incidents(&crashes())), (4, incidents(&before)), "{:#?}", crashes());
    for edit in crashes()[2..].iter().map(Value::to_string) {
        assert!(edit.contains("Stop any node that is empty") && !edit.contains("the cluster has"), "{edit}");
    }
}

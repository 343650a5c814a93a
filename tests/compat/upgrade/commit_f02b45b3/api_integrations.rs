//! An `integrations.toml` with five integrations of the API. PagerDuty has received the alert `Stored`, which ends in 2099.
//! `listed.json` is the response of the API before the upgrade.

use serde_json::{Value, json};
use tidegate_base::{Clock, SystemClock};

use super::{read_json, read_lines};
use crate::upgrade::{Upgrade, client};

/// The API reports the modification time of the file, which a copy does not keep.
fn without_times(mut list: Value) -> Value {
    for integration in list["integrations"].as_array_mut().expect("a list") {
        integration["created"].take();
        integration["updated"].take();
    }
    list
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn integrations_keep_their_ids_and_secrets_and_close_their_alerts() {
    let upgrade = Upgrade::from_commit("f02b45b3/api-integrations").await;
    let (agent, address) = upgrade.start().await;
    let listed = client::get(&address, "/integrate/v1/organizations/o/projects/p/integrations").await;
    let saved = read_json(&upgrade.site, "listed.json");
    assert_eq!(without_times(listed.body.parse().expect("JSON")), without_times(saved));

    let ended = json!([{ "labels": { "alertname": "Stored" }, "endsAt": SystemClock::new().now() }]);
    let response = client::send(&address, "POST /api/v2/alerts", &ended.to_string()).await;
    assert_eq!(response.expect("a response").status, 200);
    upgrade.wait_until(async || upgrade.messages().iter().any(|event| event["event_action"] == "resolve")).await;
    agent.stop().await;

    let [page] = read_lines(&upgrade.site, "received.jsonl").try_into().expect("one event");
    let [resolve] = upgrade.messages().try_into().expect("one event");
    assert_eq!((&resolve["routing_key"], &resolve["dedup_key"]), (&page["routing_key"], &page["dedup_key"]));
}

//! A state directory that commit 2f3901ca wrote while two critical members of a pager's group waited for their page: the new
//! `billing`, and the returning `staging`. It has the fields of that version's doubled wait, and a second group without news.

use serde_json::Value;

use super::Upgrade;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_members_page_once_and_nothing_else_does() {
    let upgrade = Upgrade::from_commit("2f3901ca").await;
    let received = std::fs::read_to_string(upgrade.site.path("received.jsonl")).expect("readable");
    let last: Value = received.lines().last().expect("an event").parse().expect("JSON");
    assert_eq!(last["payload"]["summary"], "2 alerts firing: alertname=DatabaseDown");

    let (agent, _) = upgrade.start().await;
    upgrade.wait_until(async || upgrade.messages().iter().any(|event| event["event_action"] == "trigger")).await;
    agent.stop().await;
    let events = upgrade.messages();
    // A pager gets a new incident, because someone may have acknowledged the open one.
    let actions: Vec<_> = events.iter().map(|event| &event["event_action"]).collect();
    assert_eq!(actions, ["resolve", "trigger"]);
    assert!(events.iter().all(|event| event["dedup_key"] == last["dedup_key"]), "{events:#?}");
    assert_eq!(events[1]["payload"]["summary"], "3 alerts firing: alertname=DatabaseDown");
}

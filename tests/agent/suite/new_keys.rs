//! A secret that selects the recipient, such as a routing key, changes while an alert is open.

use serde_json::{Value, json};
use tidegate_testkit::server::{self, Server};

use crate::common::site::Site;
use crate::common::{assert_contains, wait_until};
use crate::paging::{SOURCE, post, start};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_routing_key_or_webhook_receives_the_open_alerts() {
    let pagerduty = Server::start(|_| server::json(202, &json!({ "status": "success", "dedup_key": "a" }))).await;
    let slack = Server::start(|_| server::text(200, "ok")).await;
    let site = Site::new(&format!(
        "{SOURCE}[[integration]]\nname = \"pager\"\nsink = \"pagerduty\"\nendpoint = \"{}\"\nrouting_key = {{ file = \"key\" }}\n\
         [[integration]]\nname = \"chat\"\nsink = \"slack\"\nwebhook_url = {{ file = \"url\" }}\n",
        pagerduty.url()
    ));
    let [first, second, third] = ["a", "b", "c"].map(|letter| letter.repeat(32));
    let set = |secret: &str| {
        site.write("key", secret);
        site.write("url", format!("{}/{secret}", slack.url()));
    };
    let is_sent = |secret: &str| {
        pagerduty.received().iter().any(|one| String::from_utf8_lossy(one.request.body()).contains(secret))
            && slack.received().iter().any(|one| one.request.uri().path().contains(secret))
    };
    set(&first);
    let agent = start(&site).await;
    post(&agent, [json!({ "alertname": "Down" })]).await;
    wait_until("the alert", || agent.output().matches("alert sent").count() == 2).await;
    assert!(!site.succeed(&["reload"]).contains("another key"));

    set(&second);
    assert_contains(&site.succeed(&["reload"]), &["pager has another key or URL", "chat has another key or URL"]);
    wait_until("the alert after the reload", || is_sent(&second)).await;
    let events = || {
        let event =
            |body: Value| format!("{} {}", body["event_action"], &body["routing_key"].as_str().expect("a key")[..1]);
        let bodies = pagerduty.received().into_iter().map(|one| serde_json::from_slice(one.request.body()));
        bodies.map(|body| event(body.expect("JSON")).replace('"', "")).collect::<Vec<_>>()
    };
    wait_until("the close with the former key", || agent.output().contains("closed an alert of the former key")).await;
    agent.stop().await;

    set(&third);
    let agent = site.start();
    wait_until("the alert after the restart", || is_sent(&third)).await;
    agent.stop().await;
    assert_eq!(events(), ["trigger a", "trigger b", "resolve a", "trigger c"]);
    assert_eq!(slack.received().len(), 3);
}

//! A secret that selects the recipient, such as a routing key, changes while an alert is open.

use serde_json::json;
use tidegate_testkit::server::{self, Server};

use crate::common::http::send;
use crate::common::site::Site;
use crate::common::{assert_contains, wait_until};

const SOURCE: &str = "[status]\nlisten = \"127.0.0.1:0\"\n[[source]]\ntype = \"alertmanager\"\n";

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
    let agent = site.start();
    agent.wait_until_started().await;
    send(&agent.address(), "POST /api/v2/alerts", &json!([{ "labels": { "alertname": "Down" } }]).to_string()).await;
    wait_until("the alert", || agent.output().matches("alert sent").count() == 2).await;
    assert!(!site.succeed(&["reload"]).contains("another key"));

    set(&second);
    assert_contains(&site.succeed(&["reload"]), &["pager has another key or URL", "chat has another key or URL"]);
    wait_until("the alert after the reload", || is_sent(&second)).await;
    agent.stop().await;

    set(&third);
    let agent = site.start();
    wait_until("the alert after the restart", || is_sent(&third)).await;
    agent.stop().await;
    assert_eq!((pagerduty.received().len(), slack.received().len()), (3, 3));
}

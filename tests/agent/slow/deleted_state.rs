//! A state folder that is deleted while the agent runs.

use std::fs;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::common::http::{get, post_notification};
use crate::common::slack::Slack;
use crate::common::{TIME_LIMIT, assert_contains, wait_until};
use crate::feed::Feed;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_state_folder_is_reported_and_nothing_is_acknowledged() {
    let slack = Slack::start().await;
    let server = "[status]\nlisten = \"127.0.0.1:0\"\n[intake]\n";
    let (site, feed) = Feed::site(&format!("{server}{}", slack.integration("ops", "")));
    let agent = site.start();
    agent.wait_until_started().await;
    let address = agent.address();
    assert_eq!(get(&address, "/health/ready").await.status, 200);
    fs::remove_dir_all(site.path("state")).expect("deleted");

    wait_until("an error", || agent.output().contains("a store fails")).await;
    assert_eq!(get(&address, "/health/ready").await.status, 503);
    // The first error can be another one, if the folder was half deleted.
    let reported = async {
        while !get(&address, "/health/ready").await.body.contains("deleted or replaced") {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(TIME_LIMIT, reported).await.expect("the cause in time");
    let body = r#"{"id":"1","kind":"backup","message":"done"}"#;
    let response = post_notification(&address, "content-type: application/json", body).await.expect("a response");
    assert_eq!(response.status, 503, "{response:?}");
    assert_contains(&response.body, &["deleted or replaced", "Send it again with the same id"]);
    wait_until("an alert", || slack.service.all().iter().any(|message| message.mentions("store-failing"))).await;
    agent.kill();

    let agent = site.start();
    agent.wait_until_started().await;
    feed.notify("after").await;
    assert_eq!(get(&agent.address(), "/health/ready").await.status, 200);
    agent.stop().await;
}

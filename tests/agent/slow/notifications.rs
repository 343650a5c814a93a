//! Notifications over HTTP, with kills between request and response.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tidegate::base::Random;
use tidegate_testkit::model::SlackMessage;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use crate::common::http::{Response, post_notification};
use crate::common::site::{Agent, Site};
use crate::common::slack::Slack;
use crate::common::{TIME_LIMIT, assert_contains, wait_until};
use crate::feed::{Feed, usage};

const INSTANCES: &str = "Cluster instances failed to provision";
const VOLUMES: &str = "Cluster volumes failed to provision";
const TOKEN: &str = "s3cret-intake";
/// Long enough for a message that must not arrive.
const UNEXPECTED: Duration = Duration::from_secs(1);

async fn start() -> (Slack, Site, Feed) {
    let slack = Slack::start().await;
    let server = format!("[status]\nlisten = \"127.0.0.1:0\"\n[intake]\ntoken = \"{TOKEN}\"\n");
    let (site, feed) = Feed::site(&(server + &slack.integration("ops", "")));
    (slack, site, feed)
}

async fn start_agent(site: &Site) -> Agent {
    let agent = site.start();
    agent.wait_until_started().await;
    agent
}

async fn post(address: &str, notification: &Value) -> Option<Response> {
    let headers = format!("authorization: Bearer {TOKEN}\r\ncontent-type: application/json");
    post_notification(address, &headers, &notification.to_string()).await
}

/// Posts a notification about a cluster, which must be accepted.
async fn notify(agent: &Agent, cluster: &str, id: &str, kind: &str) {
    let response = post(&agent.address(), &about(cluster, id, kind)).await.expect("a response");
    assert_eq!(response.status, 202, "{}", response.body);
}

fn about(cluster: &str, id: &str, kind: &str) -> Value {
    json!({ "id": id, "kind": kind, "resource": { "cluster": cluster } })
}

/// Returns the messages that show issues of a cluster.
fn issues(slack: &Slack, cluster: &str) -> Vec<SlackMessage> {
    let name = format!("cluster {cluster}");
    let is_issue = |message: &SlackMessage| message.mentions("disk-usage") && message.mentions(&name);
    slack.service.all().into_iter().filter(is_issue).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeated_notifications_are_delivered_once() {
    let (slack, site, _feed) = start().await;
    let agent = start_agent(&site).await;
    let response = post_notification(&agent.address(), "content-type: application/json", "{}").await;
    assert_eq!(response.expect("a response").status, 401);
    for _ in 0..2 {
        notify(&agent, "orders", "cp-1", "volumes-provision-failed").await;
        notify(&agent, "orders", "cp-2", "instances-provision-failed").await;
    }
    wait_until("delivered", || slack.service.all().len() >= 2).await;
    let output = agent.kill();
    assert!(!output.contains(TOKEN), "{output}");
    let agent = start_agent(&site).await;
    notify(&agent, "orders", "cp-1", "volumes-provision-failed").await;
    sleep(UNEXPECTED).await;
    let messages = slack.service.all();
    let mut texts: Vec<_> = messages.iter().map(SlackMessage::text).collect();
    texts.sort_unstable(); // notifications have no order
    assert_eq!(texts, [INSTANCES, VOLUMES].map(|message| format!("Error: {message}")));
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn defunct_cluster_has_no_issues_until_it_is_available() {
    let (slack, site, feed) = start().await;
    let agent = start_agent(&site).await;
    feed.send(usage("orders", "/data", 0.95)).await;
    feed.send(usage("stock", "/data", 0.95)).await;
    let is_open = |cluster: &str| issues(&slack, cluster).iter().any(SlackMessage::is_open);
    wait_until("open", || is_open("orders") && is_open("stock")).await;

    notify(&agent, "orders", "cp-1", "instances-provision-failed").await;
    wait_until("closed", || issues(&slack, "orders")[0].is_green()).await;
    assert!(issues(&slack, "orders")[0].mentions(INSTANCES), "{:?}", issues(&slack, "orders"));
    agent.kill();
    let agent = start_agent(&site).await;
    feed.send(usage("orders", "/data", 0.96)).await;
    sleep(UNEXPECTED).await;
    assert!(is_open("stock") && issues(&slack, "orders").len() == 1, "{:?}", slack.service.all());

    notify(&agent, "orders", "cp-2", "cluster-available").await;
    feed.send(usage("orders", "/data", 0.97)).await;
    wait_until("monitored again", || is_open("orders")).await;
    assert_eq!(issues(&slack, "orders").len(), 2);
    assert_eq!(slack.service.complaints(), [""; 0]);
    agent.stop().await;
}

/// The number of notifications, and the minimum number of kills.
const NOTIFICATIONS: usize = 12;

/// Returns a name that is not the beginning of another one.
fn cluster_name(number: usize) -> String {
    format!("c{number}.")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn accepted_notifications_outlive_an_immediate_kill() {
    let seed = tidegate_harness::extent::number("TIDEGATE_SEED").unwrap_or(7);
    println!("TIDEGATE_SEED={seed}");
    let mut random = Random::seeded(seed);
    let (slack, site, feed) = start().await;
    let (address, mut current_address) = watch::channel(String::new());
    let accepted = Arc::new(Notify::new());
    let (to_fill, to_notify) = (feed.clone(), Arc::clone(&accepted));
    let sender = tokio::spawn(async move {
        for number in 0..NOTIFICATIONS {
            let (cluster, id) = (cluster_name(number), format!("cp-{number}"));
            to_fill.send(usage(&cluster, "/data", 0.95)).await;
            loop {
                let address = current_address.borrow_and_update().clone();
                match post(&address, &about(&cluster, &id, "instances-provision-failed")).await {
                    Some(Response { status: 202, .. }) => break,
                    Some(response) => assert_eq!(response.status, 503, "{response:?}"),
                    None => sleep(Duration::from_millis(5)).await,
                }
            }
            to_notify.notify_one();
        }
    });
    while !sender.is_finished() {
        let agent = start_agent(&site).await;
        address.send_replace(agent.address());
        // Kills right after a response, or at a random moment before.
        let _ = timeout(random.duration(Duration::from_millis(100)), accepted.notified()).await;
        let output = agent.kill();
        assert!(!output.contains("panicked") && !output.contains("ERROR"), "{output}");
    }
    timeout(TIME_LIMIT, sender).await.expect("accepted").expect("no panic");

    let agent = site.start();
    let is_closed = |number| issues(&slack, &cluster_name(number)).iter().all(SlackMessage::is_green);
    let is_delivered = || slack.service.all().len() >= 2 * NOTIFICATIONS && (0..NOTIFICATIONS).all(is_closed);
    wait_until("all delivered", is_delivered).await;
    for number in 0..NOTIFICATIONS {
        feed.send(usage(&cluster_name(number), "/data", 0.96)).await;
    }
    sleep(UNEXPECTED).await;
    assert_eq!(slack.service.all().len(), 2 * NOTIFICATIONS, "{:?}", slack.service.all());
    for number in 0..NOTIFICATIONS {
        assert_eq!(slack.service.about(&format!("cp-{number}")).len(), 1, "cp-{number}");
        let [issue] = &*issues(&slack, &cluster_name(number)) else { panic!("not one issue of c{number}") };
        assert!(issue.is_green() && issue.mentions(INSTANCES), "{issue:?}");
    }
    agent.stop().await;
}

const PAGE: &str = include_str!("../../../docs/api.md");

/// Returns the text between `before` and the next `after`.
#[track_caller]
fn between<'a>(text: &'a str, before: &str, after: &str) -> &'a str {
    assert_contains(text, &[before]);
    text.split_once(before).and_then(|(_, rest)| rest.split(after).next()).unwrap_or_default()
}

/// Each `curl` command that posts a notification in the manual is followed by its response.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn documented_requests_have_the_documented_responses() {
    let (_slack, site, _feed) = start().await;
    let agent = start_agent(&site).await;
    let section = between(PAGE, "\n## Send a notification\n", "\n## ");
    let commands: Vec<_> = section.split("```sh\ncurl ").skip(1).collect();
    assert!(commands.len() >= 4, "{} commands", commands.len());
    for command in commands {
        let authorization = between(command, "-H \"Authorization: ", "\" ").replace("$(cat intake-token)", TOKEN);
        let content_type = between(command, "-H \"Content-Type: ", "\" ");
        let headers = format!("authorization: {authorization}\r\ncontent-type: {content_type}");
        let body = between(command, "-d '", "'\n");
        let response = post_notification(&agent.address(), &headers, body).await.expect("a response");
        assert_eq!(response.body, between(command, "```json\n", "```"), "{command}");
    }
    agent.stop().await;
}

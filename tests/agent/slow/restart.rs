//! Issues that open or close while the program is stopped, killed or throttled.

use std::time::Duration;

use tidegate_testkit::server::{Fault, Point, RetryAfter};
use tokio::time::{Instant, sleep};

use crate::common::site::Site;
use crate::common::slack::Slack;
use crate::common::wait_until;
use crate::feed::Feed;

/// Long enough for a message that must not arrive.
const UNEXPECTED: Duration = Duration::from_secs(1);
const VOLUME: &str = "/data";
const CRITICAL: f64 = 0.95;
const WARNING: f64 = 0.85;
const FREE: f64 = 0.5;

/// Returns a mock of Slack, and a site that sends to it.
async fn start(keys: &str) -> (Slack, Site, Feed) {
    let slack = Slack::start().await;
    let (site, feed) = Feed::site(&slack.integration("ops", keys));
    (slack, site, feed)
}

/// Waits until the only message shows a closed issue.
async fn wait_until_closed(slack: &Slack) {
    wait_until("closed", || slack.is_closed()).await;
    sleep(UNEXPECTED).await;
    assert!(slack.is_closed());
    assert_eq!(slack.service.complaints(), [""; 0]);
}

#[tokio::test]
async fn issue_that_ended_during_a_pause_is_closed() {
    for kill in [false, true] {
        let (slack, site, feed) = start("").await;
        let agent = site.start();
        feed.fill(VOLUME, CRITICAL).await;
        wait_until("open", || slack.is_open()).await;
        let output = if kill { agent.kill() } else { agent.stop().await };
        assert!(kill || output.contains("1 issue is open"), "{output}");

        let agent = site.start();
        feed.fill(VOLUME, FREE).await;
        wait_until_closed(&slack).await;
        assert_eq!(slack.requests("chat.postMessage").len(), 1);
        agent.stop().await;
    }
}

#[tokio::test]
async fn stored_events_are_delivered_after_a_kill() {
    let (mut slack, site, feed) = start("").await;
    slack.server = slack.server.with_fault(Fault::Close(Point::Request));
    let agent = site.start();
    feed.fill(VOLUME, CRITICAL).await;
    feed.notify("7").await;
    agent.kill();
    assert_eq!(slack.service.all(), []);

    slack.server.heal();
    let agent = site.start();
    wait_until("both delivered", || slack.service.all().len() == 2).await;
    feed.fill(VOLUME, FREE).await;
    let is_closed = || slack.service.all().iter().any(|message| message.mentions(VOLUME) && message.is_green());
    wait_until("closed", is_closed).await;
    sleep(UNEXPECTED).await;
    assert_eq!((slack.service.all().len(), slack.service.about("7").len()), (2, 1));
    assert_eq!(slack.service.complaints(), [""; 0]);
    agent.stop().await;
}

#[tokio::test]
async fn message_without_a_response_is_found_again() {
    let (slack, site, feed) = start("").await;
    slack.server.script([Fault::Hang(Point::Applied)]);
    let agent = site.start();
    feed.fill(VOLUME, CRITICAL).await;
    wait_until("posted", || slack.is_open()).await;
    agent.kill();

    let agent = site.start();
    wait_until("found and updated", || slack.requests("chat.update").len() == 1).await;
    assert!(slack.is_open());
    feed.fill(VOLUME, FREE).await;
    wait_until_closed(&slack).await;
    let requests = ["chat.postMessage", "conversations.history"].map(|method| slack.requests(method).len());
    assert_eq!(requests, [1, 1]);
    agent.stop().await;
}

#[tokio::test]
async fn issue_that_ended_while_throttled_is_posted_once_as_closed() {
    for kill in [false, true] {
        let (slack, site, feed) = start("").await;
        slack.server.script([Fault::throttled(RetryAfter::Seconds(3))]);
        let mut agent = site.start();
        feed.fill(VOLUME, CRITICAL).await;
        wait_until("throttled", || slack.requests("chat.postMessage").len() == 1).await;
        feed.fill(VOLUME, FREE).await;
        if kill {
            agent.kill();
            agent = site.start();
        }
        wait_until_closed(&slack).await;
        assert_eq!(slack.message().map(|message| message.edits()), Some(0), "it was never shown as open");
        agent.stop().await;
    }
}

#[tokio::test]
async fn throttled_close_is_delivered_later() {
    for kill in [false, true] {
        let (slack, site, feed) = start("").await;
        let mut agent = site.start();
        feed.fill(VOLUME, CRITICAL).await;
        wait_until("open", || slack.is_open()).await;
        slack.server.script([Fault::throttled(RetryAfter::Seconds(3))]);
        let start = Instant::now();
        feed.fill(VOLUME, FREE).await;
        wait_until("throttled", || slack.requests("chat.update").len() == 1).await;
        if kill {
            agent.kill();
            agent = site.start();
        }
        wait_until_closed(&slack).await;
        // The wait is not stored, so a new process tries at once.
        assert!(kill || start.elapsed() >= Duration::from_secs(3), "{:?}", start.elapsed());
        assert_eq!(slack.requests("chat.postMessage").len(), 1);
        agent.stop().await;
    }
}

#[tokio::test]
async fn delayed_update_outlives_two_restarts() {
    let (slack, site, feed) = start("update_interval = \"3s\"").await;
    let shows = |severity: &str| {
        slack.message().is_some_and(|message| message.is_open() && message.text().starts_with(severity))
    };
    let agent = site.start();
    agent.wait_until_started().await;
    let opened = Instant::now();
    feed.fill(VOLUME, CRITICAL).await;
    wait_until("critical", || shows("Critical")).await;
    // The receipt is stored a moment later; without it, the message would be sent again.
    wait_until("the receipt is saved", || site.succeed(&["status"]).contains("waiting 0")).await;
    feed.fill(VOLUME, WARNING).await;
    agent.kill();
    let agent = site.start();
    agent.wait_until_started().await;
    agent.kill();
    let agent = site.start();
    wait_until("updated to warning", || shows("Warning")).await;
    assert!(opened.elapsed() >= Duration::from_secs(3), "{:?}", opened.elapsed());
    assert_eq!(slack.message().map(|message| message.edits()), Some(1));

    // A close replaces a delayed update.
    feed.fill(VOLUME, CRITICAL).await;
    wait_until("updated without delay", || shows("Critical")).await;
    wait_until("the reply is saved", || site.succeed(&["status"]).contains("waiting 0")).await;
    feed.fill(VOLUME, WARNING).await;
    agent.kill();
    site.start().kill();
    let agent = site.start();
    feed.fill(VOLUME, FREE).await;
    wait_until_closed(&slack).await;
    // The message, and a reply about the higher severity.
    assert_eq!(slack.requests("chat.postMessage").len(), 2);
    agent.stop().await;
}

#[tokio::test]
async fn issue_below_min_severity_is_closed_if_it_was_shown() {
    for kill in [false, true] {
        let (slack, site, feed) = start("min_severity = \"critical\"").await;
        let mut agent = site.start();
        feed.fill("/other", WARNING).await; // never shown
        feed.fill(VOLUME, CRITICAL).await;
        wait_until("open", || slack.is_open()).await;
        feed.fill(VOLUME, WARNING).await;
        if kill {
            agent.kill();
            agent = site.start();
        }
        feed.fill(VOLUME, FREE).await;
        feed.fill("/other", FREE).await;
        wait_until_closed(&slack).await;
        assert_eq!(slack.requests("chat.postMessage").len(), 1);
        agent.stop().await;
    }
}

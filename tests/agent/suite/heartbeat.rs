//! The heartbeat, and scheduled test messages.

use std::os::unix::fs::PermissionsExt as _;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::process::Signal;
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::model::{PagerDutyService, WebhookReceiver};
use tidegate_testkit::server::{Server, text};

use crate::common::services::{ROUTING_KEY, SIGNING_SECRET};
use crate::common::site::Site;
use crate::common::{assert_contains, wait_until};

/// A source, and an issue that opens at once.
const MONITOR: &str = "[[source]]\ntype = \"host\"\ninterval = \"1s\"\n[detector.memory-usage]\n\
    open = { above = 0.000001 }\ncritical = 1.0\n[[integration]]\nname = \"first\"\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn heartbeats_stop_while_tidegate_cannot_report_problems() {
    let (server, port) = (Server::start(|_| text(200, "OK")).await, ClosedPort::reserve());
    let heartbeat = format!("[heartbeat]\nurl = \"{}/s3cret\"\ninterval = \"1s\"\n{MONITOR}", server.url());
    let site = Site::new(&format!("{heartbeat}sink = \"console\"\n"));
    let agent = site.start();
    let count = || server.received().len();
    wait_until("heartbeats", || count() >= 2).await;
    assert_eq!(server.received()[0].request.uri().path(), "/s3cret");

    std::fs::rename(site.path("state"), site.path("moved")).expect("renamed");
    wait_until("the store fails", || agent.output().contains("no heartbeat was sent why=\"a store fails")).await;
    site.write("tidegate.toml", format!("state_dir = \"state\"\n{heartbeat}sink = \"console\"\nmuted = true\n"));
    agent.signal(Signal::HUP);
    wait_until("the reload is refused", || agent.output().contains("a store fails, so no change can be applied")).await;
    let before = count();
    std::fs::rename(site.path("moved"), site.path("state")).expect("renamed");
    wait_until("the store works again", || agent.output().contains("heartbeats are sent again")).await;
    assert!(count() > before);

    let file = format!(
        "state_dir = \"state\"\n{heartbeat}sink = \"webhook\"\nurl = \"{}\"\n\
         [[integration]]\nname = \"muted\"\nsink = \"console\"\nmuted = true\n\
         [[integration]]\nname = \"record\"\nsink = \"console\"\n\
         [[integration]]\nname = \"logs\"\nsink = \"console\"\nsource = \"logs\"\n",
        port.url()
    );
    site.write("tidegate.toml", file);
    site.succeed(&["reload"]);
    wait_until("nothing can be delivered", || agent.output().contains("all integrations for alerts are unavailable"))
        .await;
    assert!(!agent.stop().await.contains("s3cret"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn first_heartbeat_is_sent_after_an_interval() {
    let server = Server::start(|_| text(200, "OK")).await;
    let heartbeat = format!("[heartbeat]\nurl = \"{}\"\ninterval = \"1h\"\n", server.url());
    let site = Site::new(&format!("{heartbeat}{MONITOR}sink = \"console\"\n"));
    let agent = site.start();
    wait_until("an alert", || agent.output().contains("alert sent")).await;
    agent.stop().await;
    assert!(server.received().is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn reloads_do_not_stop_the_heartbeat() {
    let server = Server::start(|_| text(200, "OK")).await;
    let heartbeat = format!("[heartbeat]\nurl = \"{}\"\ninterval = \"3s\"\n", server.url());
    let site = Site::new(&format!("{heartbeat}{MONITOR}sink = \"console\"\n"));
    let agent = site.start();
    agent.wait_until_started().await;
    let reload = || {
        site.succeed(&["reload"]);
        !server.received().is_empty()
    };
    wait_until("a heartbeat between the reloads", reload).await;
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn scheduled_test_passes_after_a_repeated_close() {
    let pagerduty = PagerDutyService::new(ROUTING_KEY);
    let (mock, has_failed) = (pagerduty.clone(), AtomicBool::new(false));
    let server = Server::start(move |request| {
        let is_close = String::from_utf8_lossy(request.body()).contains("\"resolve\"");
        if is_close && !has_failed.swap(true, Ordering::SeqCst) {
            text(500, "unavailable")
        } else {
            mock.answer(request)
        }
    })
    .await;
    let site = Site::new(&format!(
        "[[source]]\ntype = \"tail\"\npath = \"app.log\"\n\
         [[integration]]\nname = \"pd\"\nsink = \"pagerduty\"\nsource = \"issues\"\nendpoint = \"{}\"\n\
         routing_key = \"{ROUTING_KEY}\"\ntest_every = \"7d\"\n",
        server.url()
    ));
    let due = "{\"pd\":{\"at\":\"2026-01-01T00:00:00.000Z\",\"failures\":0,\"error\":\"\"}}";
    let file = site.write("state/last-tests.json", due);
    let agent = site.start();
    let saved = || std::fs::read_to_string(&file).expect("readable");
    wait_until("the test", || !saved().contains("2026-01-01T00:00:00")).await;
    agent.stop().await;
    assert_contains(&saved(), &["\"failures\":0"]);
    let requests: Vec<_> = server.received().iter().map(|one| one.request.body().clone()).collect();
    assert_eq!(requests.len(), 3, "{requests:?}");
    assert!(pagerduty.alerts().iter().all(|alert| !alert.is_open()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn failed_test_message_opens_an_issue_in_the_other_integrations() {
    let (webhook, port) = (WebhookReceiver::new([SIGNING_SECRET]), ClosedPort::reserve());
    let mock = webhook.clone();
    let server = Server::start(move |request| mock.answer(request)).await;
    let config = |test_every: &str| {
        format!(
            "state_dir = \"state\"\n{MONITOR}sink = \"webhook\"\nurl = \"{}\"\nsecret = \"{SIGNING_SECRET}\"\n\
             test_every = \"7d\"\n[[integration]]\nname = \"second\"\nsink = \"webhook\"\nurl = \"{}\"\n{test_every}",
            server.url(),
            port.url()
        )
    };
    let site = Site::new("");
    site.write("tidegate.toml", config("test_every = \"7d\"\n"));
    // Both tests are due, and the second integration has failed once.
    let last =
        |failures: u32| format!("{{\"at\":\"2026-01-01T00:00:00.000Z\",\"failures\":{failures},\"error\":\"\"}}");
    site.write("state/last-tests.json", format!("{{\"first\":{},\"second\":{}}}", last(0), last(1)));
    let agent = site.start();
    let count = |r#type: &str, part: &str| {
        let messages = webhook.messages();
        messages.iter().filter(|one| one.r#type == r#type && one.data.to_string().contains(part)).count()
    };
    wait_until("the issue", || count("issue.opened", "Test message to integration second failed") == 1).await;
    wait_until("the test message", || {
        count("notification.created", "This is a test of the tidegate integration first") == 1
    })
    .await;
    let saved = std::fs::read_to_string(site.path("state/last-tests.json")).expect("readable");
    assert_contains(&saved, &["\"failures\":2", "connection refused"]);
    let mode = std::fs::metadata(site.path("state/last-tests.json")).expect("readable").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);

    site.write("tidegate.toml", config(""));
    site.succeed(&["reload"]);
    wait_until("the issue closes", || count("issue.closed", "test-failed") == 1).await;
    agent.stop().await;
    assert_eq!(count("notification.created", "This is a test"), 1);
}

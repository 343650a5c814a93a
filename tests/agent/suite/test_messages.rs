//! `tidegate test` with each service, its errors and their advice.

use std::sync::atomic::{AtomicUsize, Ordering};

use chrono::TimeDelta;
use rustix::process::Signal;
use tidegate::base::{Clock as _, SystemClock};
use tidegate_testkit::ManualClock;
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::model::{PagerDutyAlert, PagerDutyService};
use tidegate_testkit::server::{self, Server};

use crate::common::services::{Alerting, CloudWatch, ROUTING_KEY, SECRETS, alerting, cloudwatch};
use crate::common::site::Site;
use crate::common::{Process, assert_contains, wait_until};

/// Returns the exit code and the output of `tidegate test`, without logs.
fn test(integrations: &str) -> (Option<i32>, String) {
    Site::new(integrations).run_traced(&["test"], &SECRETS)
}

/// Returns the part of the output about one integration.
fn part<'a>(output: &'a str, integration: &str) -> &'a str {
    let (_, part) = output.split_once(&format!("{integration} (")).expect("the integration");
    let end = part.match_indices('\n').find(|(at, _)| !part[at + 1..].starts_with(' '));
    end.map_or(part, |(at, _)| &part[..at])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn lists_what_was_checked_and_sent() {
    let (services, aws) = (Alerting::start().await, CloudWatch::start().await);
    let (code, output) = test(&(services.integrations() + &aws.integrations()));
    assert!(code == Some(0) && output.ends_with("All tests passed.\n"), "{output}");
    for integration in ["og", "pd", "hook", "numbers", "lines"] {
        assert_contains(part(&output, integration), &["  ok           ", "  not checked  ", "  sent         "]);
        let phases = [":\n  Before the test messages:\n  ok ", "\n  Test messages:\n  sent "];
        assert_contains(part(&output, integration), &phases);
    }
    assert_contains(part(&output, "numbers"), &["cloudwatch-metrics:eu-west-1:Databases", "cloudwatch:PutMetricData"]);
    assert_contains(part(&output, "lines"), &["cloudwatch-logs:eu-west-1:kurrentdb", "logs:PutLogEvents"]);
    assert!(!services.opsgenie.alerts().is_empty() && !services.pagerduty.alerts().is_empty());
    assert_eq!((services.open_alerts(), services.open_incidents()), (0, 0), "the test issues are closed");
    services.assert_valid_requests();
    assert_eq!((aws.metrics.complaints(), aws.logs.complaints()), (Vec::new(), Vec::new()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_webhook_needs_only_its_address() {
    let server = Server::start(|_| server::text(200, "")).await;
    let hook = format!("[[integration]]\nname = \"hook\"\nsink = \"webhook\"\nurl = \"{}\"\n", server.url());
    let (code, output) = test(&hook);
    assert!(code == Some(0) && output.contains("requests are not signed"), "{output}");
    let received = server.received();
    let message = &received.last().expect("a message").request;
    assert!(message.headers().contains_key("webhook-id") && !message.headers().contains_key("webhook-signature"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn invalid_keys_are_named() {
    let services = Alerting::start().await;
    services.opsgenie.set_key_good(false);
    services.pagerduty.set_key_good(false);
    services.webhook.set_secrets(["whsec_b3RoZXItb3RoZXItb3RoZXItb3RoZXItb3RoZXItMDA="]);
    let (code, output) = test(&services.integrations());
    assert!(code == Some(1) && output.ends_with("tidegate: 3 of 3 tests failed\n"), "{output}");
    for (integration, key) in [("og", "`api_key`"), ("pd", "`routing_key`"), ("hook", "`secret`")] {
        assert_contains(part(&output, integration), &["  FAILED       ", key]);
    }
    assert!(services.opsgenie.alerts().is_empty() && services.pagerduty.alerts().is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn wrong_addresses_get_advice() {
    let closed = ClosedPort::reserve();
    let other = Server::start(|_| server::text(404, "<html>no such page</html>")).await;
    for (url, cause, advice) in
        [(closed.url(), closed.address().to_string(), "check the address"), (other.url(), "404".to_owned(), "check")]
    {
        let (code, output) = test(&alerting([url.clone(), url.clone(), url]));
        assert_eq!(code, Some(1), "{output}");
        for integration in ["og", "pd", "hook"] {
            assert_contains(part(&output, integration), &["  FAILED       ", &cause, advice, "  not checked  "]);
        }
    }
    let endpoint = format!("endpoint = \"{}\"\n", closed.url());
    let (code, output) = test(&cloudwatch([endpoint.clone(), endpoint]));
    assert_eq!((code, output.matches("check the address").count()), (Some(1), 2), "{output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn retries_closing_a_test_issue_once() {
    for (failures, closes) in [(1, true), (2, false)] {
        let pagerduty = PagerDutyService::new(ROUTING_KEY);
        let (mock, failures) = (pagerduty.clone(), AtomicUsize::new(failures));
        let server = Server::start(move |request| {
            // The check of the credentials also sends `resolve`, but before the issue is open.
            let is_close = String::from_utf8_lossy(request.body()).contains("\"resolve\"")
                && mock.alerts().iter().any(PagerDutyAlert::is_open);
            let take = |left: usize| left.checked_sub(1).filter(|_| is_close);
            match failures.fetch_update(Ordering::SeqCst, Ordering::SeqCst, take) {
                Ok(_) => server::text(500, "unavailable"),
                Err(_) => mock.answer(request),
            }
        })
        .await;
        let (code, output) = test(&format!(
            "[[integration]]\nname = \"pd\"\nsink = \"pagerduty\"\nsource = \"issues\"\nendpoint = \"{}\"\n\
             routing_key = \"{ROUTING_KEY}\"\n",
            server.url()
        ));
        assert_eq!(code, Some(i32::from(!closes)), "{output}");
        assert_eq!(output.contains("close the test issue by hand"), !closes, "{output}");
        assert_eq!(pagerduty.alerts().iter().all(|alert| !alert.is_open()), closes, "{output}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn cloudwatch_errors_name_the_key_or_permission() {
    let wrong_id = CloudWatch::start().await;
    wrong_id.set_key(Some("AKIAOTHER"), None);
    let wrong_secret = CloudWatch::start().await;
    wrong_secret.set_key(None, Some("another"));
    let no_group = CloudWatch::with(|metrics| metrics, |logs| logs).await;
    let denied = CloudWatch::start().await;
    denied.metrics.set_allowed(false);
    denied.logs.deny("PutLogEvents");
    let table: [(&CloudWatch, &[&str], &[&str]); 4] = [
        (&wrong_id, &["`access_key_id`"], &["`access_key_id`"]),
        (&wrong_secret, &["`secret_access_key`"], &["`secret_access_key`"]),
        (&no_group, &[], &["`kurrentdb`", "create_group = true", "`region`"]),
        (&denied, &["cloudwatch:PutMetricData"], &["logs:PutLogEvents"]),
    ];
    for (aws, metrics, logs) in table {
        let (code, output) = test(&aws.integrations());
        assert_eq!(code, Some(1), "{output}");
        for (integration, expected) in [("numbers", metrics), ("lines", logs)] {
            let part = part(&output, integration);
            assert_eq!(part.contains("FAILED"), !expected.is_empty(), "{output}");
            assert_contains(part, expected);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn cloudwatch_reports_a_wrong_clock() {
    let clock = ManualClock::starting_at(SystemClock::new().now() + TimeDelta::hours(1));
    let aws = CloudWatch::with(
        |metrics| metrics.with_clock(clock.clone()),
        |logs| logs.with_group("kurrentdb").with_clock(clock.clone()),
    );
    let (code, output) = test(&aws.await.integrations());
    assert_eq!(code, Some(0), "{output}");
    for integration in ["numbers", "lines"] {
        assert_contains(part(&output, integration), &["clock", "NTP"]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn ctrl_c_closes_a_test_page() {
    let services = Alerting::start().await;
    let site = Site::new(&services.integrations());
    let child = site.command(&["test", "pd", "--severity", "critical"]).spawn().expect("started");
    let process = Process::of(child);
    wait_until("the page", || services.open_incidents() == 1).await;
    process.signal(Signal::INT);
    assert_contains(&process.wait().stdout, &["stays open for 3 min", "All tests passed."]);
    assert_eq!(services.open_incidents(), 0);
}

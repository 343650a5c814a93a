//! One incident on a simulated cluster, from the first alert to its end. A minute of the story takes a second.
//!
//! With `--nocapture`, the test prints what each destination has received, by minute.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;
use tidegate_testkit::kurrentdb::Cluster;
use tidegate_testkit::model::{PagerDutyService, WebhookReceiver};
use tidegate_testkit::server::{Received, Server};
use tokio::time::{Instant, sleep, sleep_until};

use crate::common::services::{ROUTING_KEY, SIGNING_SECRET};
use crate::common::site::Site;
use crate::common::slack::{APP_TOKEN, Slack};
use crate::common::wait_until;

const MINUTE: Duration = Duration::from_secs(1);
const GIGABYTE: u64 = 1_000_000_000;
const COLUMNS: [&str; 4] = ["event", "Slack (repeats after 10)", "PagerDuty (after 15)", "webhook (after 25)"];

/// The entries of one column, with their times.
type Column = Vec<(Instant, String)>;

/// Returns the configuration of the cluster. Above 80 %, a disk is an error, so that its severity can still rise.
fn source(nodes: &[String]) -> String {
    format!(
        "[[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\nnodes = {nodes:?}\nmetrics_interval = \"5s\"\n\
         physical_cores = 4\nphysical_memory = \"64GiB\"\n\
         [detector.disk-usage]\nseverity = \"error\"\nopen = {{ for = \"0\" }}\nclose = {{ for = \"0\" }}\n"
    )
}

fn column(server: &Server, describe: impl Fn(&str, &Value) -> Option<String>) -> Column {
    let entry = |received: Received| {
        let body = serde_json::from_slice(received.request.body()).ok()?;
        Some((received.at, describe(received.request.uri().path(), &body)?))
    };
    server.received().into_iter().filter_map(entry).collect()
}

fn describe_slack(path: &str, body: &Value) -> Option<String> {
    let request = match path.rsplit('/').next()? {
        "chat.update" => "edit",
        "chat.postMessage" if body["thread_ts"].is_null() => "message",
        "chat.postMessage" if body["reply_broadcast"] == true => "reply that rings",
        "chat.postMessage" => "reply",
        _ => return None,
    };
    let is_acknowledged = body.to_string().contains("anna");
    let title = body["text"].as_str()?.split(':').next()?;
    Some(format!("{request}: {title}{}", if is_acknowledged { " by anna" } else { "" }))
}

fn describe_pagerduty(_: &str, body: &Value) -> Option<String> {
    let action = body["event_action"].as_str()?;
    Some(body["payload"]["severity"].as_str().map_or(action.to_owned(), |severity| format!("{action}: {severity}")))
}

fn describe_webhook(_: &str, body: &Value) -> Option<String> {
    Some(format!("{}: {}", body["type"].as_str()?, body["data"]["severity"].as_str()?))
}

fn minute(start: Instant, at: Instant) -> u64 {
    (at - start + MINUTE / 2).as_secs()
}

fn print_table(start: Instant, columns: &[Column; 4]) {
    let mut rows = BTreeMap::<u64, [Vec<&str>; 4]>::new();
    for (index, column) in columns.iter().enumerate() {
        for (at, text) in column {
            rows.entry(minute(start, *at)).or_default()[index].push(text);
        }
    }
    println!("| minute | {} |\n|---|---|---|---|---|", COLUMNS.join(" | "));
    for (minute, cells) in rows {
        println!("| {minute} | {} |", cells.map(|cell| cell.join("; ")).join(" | "));
    }
}

/// Asserts the entries of a column and their minutes. A busy machine may be some seconds off.
#[track_caller]
fn assert_column(start: Instant, column: &Column, expected: &[(u64, &str)]) {
    let actual: Vec<(u64, &str)> = column.iter().map(|(at, text)| (minute(start, *at), text.as_str())).collect();
    let is_near =
        |(actual, expected): (&(u64, &str), &(u64, &str))| actual.1 == expected.1 && actual.0.abs_diff(expected.0) <= 3;
    assert!(actual.len() == expected.len() && actual.iter().zip(expected).all(is_near), "{actual:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_alert_repeats_and_escalates_until_someone_clicks() {
    let slack = Slack::start().await;
    let socket = slack.service.start_socket_mode(APP_TOKEN).await;
    let pagerduty = PagerDutyService::new(ROUTING_KEY);
    let mock = pagerduty.clone();
    let pager = Server::start(move |request| mock.answer(request)).await;
    let webhook = WebhookReceiver::new([SIGNING_SECRET]);
    let mock = webhook.clone();
    let lead = Server::start(move |request| mock.answer(request)).await;
    let cluster = Cluster::builder().insecure().build();
    let nodes = cluster.serve().await.expect("free ports");
    let running = cluster.clone();
    tokio::spawn(async move {
        loop {
            sleep(MINUTE / 5).await;
            running.advance(MINUTE / 5);
        }
    });
    let site = Site::new(&format!(
        "{}{}\n[[integration]]\nname = \"pager\"\nsink = \"pagerduty\"\nendpoint = \"{}\"\n\
         routing_key = \"{ROUTING_KEY}\"\nescalate_after = \"15s\"\n\
         [[integration]]\nname = \"lead\"\nsink = \"webhook\"\nurl = \"{}\"\nsecret = \"{SIGNING_SECRET}\"\n\
         escalate_after = \"22s\"\n",
        source(&nodes.urls()),
        slack.integration("ops", &format!("app_token = \"{APP_TOKEN}\"\nrepeat_interval = \"10s\"")),
        pager.url(),
        lead.url(),
    ));
    let fill = |percent: u64| cluster.set_disk(2, percent * GIGABYTE, 100 * GIGABYTE, 0.0);

    fill(85);
    let agent = site.start();
    let start = wait_until("the alert", || slack.is_open()).await;
    let mut events = vec![(start, "the disk of node 2 is 85 % full".to_owned())];
    let mut at = async |minute: u32, event: &str| {
        sleep_until(start + MINUTE * minute).await;
        events.push((Instant::now(), event.to_owned()));
    };
    at(17, "anna clicks Acknowledge in Slack").await;
    socket.click(&slack.message().expect("a message"), "Acknowledge", "U0ANNA", "anna").expect("a button");
    at(22, "the webhook would be due").await;
    at(30, "a reminder would be due").await;
    // The agent measures every five minutes of the story.
    at(32, "the disk is 95 % full").await;
    fill(95);
    at(57, "anna frees the disk").await;
    fill(50);
    wait_until("the end", || slack.is_closed() && webhook.messages().len() >= 2).await;
    agent.stop().await;

    let columns = [
        events,
        column(&slack.server, describe_slack),
        column(&pager, describe_pagerduty),
        column(&lead, describe_webhook),
    ];
    print_table(start, &columns);
    let in_slack = [
        (0, "message: Error"),
        (10, "edit: Error"),
        (10, "reply that rings: Reminder · Error"),
        (17, "edit: Acknowledged by anna"),
        (35, "edit: Critical"),
        (35, "reply that rings: Critical"),
        (45, "edit: Critical"),
        (45, "reply that rings: Reminder · Critical"),
        (55, "edit: Critical"),
        (55, "reply that rings: Reminder · Critical"),
        (60, "edit: Resolved"),
    ];
    assert_column(start, &columns[1], &in_slack);
    // The second trigger updates the incident. The third opens a new one, three real seconds after the first is resolved.
    let in_pagerduty = [
        (15, "trigger: error"),
        (17, "trigger: error"),
        (17, "acknowledge"),
        (35, "resolve"),
        (38, "trigger: critical"),
        (60, "resolve"),
    ];
    assert_column(start, &columns[2], &in_pagerduty);
    // The rise has ended the acknowledgement, so the time of the last step starts again.
    assert_column(start, &columns[3], &[(57, "issue.opened: critical"), (60, "issue.closed: critical")]);
    assert!(pagerduty.alerts().iter().all(|alert| !alert.is_open()), "{:?}", pagerduty.alerts());
    assert_eq!([slack.service.complaints(), pagerduty.complaints(), webhook.complaints()].concat(), [""; 0]);
}

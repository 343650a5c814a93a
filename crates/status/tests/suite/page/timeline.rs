//! The timeline of a cluster, and the log lines and groups on the page of an issue.

use std::time::Duration;

use chrono::TimeDelta;
use tidegate_detect::IssueDetails;
use tidegate_event::{EventKind, IssueKey, LogLevel, LogRecord, Notification, Origin, Resource, Severity};
use tidegate_router::{Integration, Mute, MuteMatcher, RouteSettings, Subscription};

use super::site::{NODE, Site, accepting, now};

fn node(name: &str) -> Resource {
    Resource::new().with_cluster("orders").with_node(name)
}

/// Opens an issue, and returns the path of its page.
async fn raise(site: &Site, resource: Resource) -> String {
    let key = IssueKey::new("backup-late", resource);
    site.handle.raise(key.clone(), IssueDetails::new(Severity::Warning, "The backup is late")).await.expect("saved");
    let issues = site.handle.snapshot().await.expect("the router runs").issues;
    format!("/issues/{}", issues.iter().find(|issue| issue.key == key).expect("an open issue").episode)
}

#[track_caller]
fn assert_order(page: &str, texts: &[&str]) {
    let mut rest = page;
    for text in texts {
        rest = rest.split_once(text).unwrap_or_else(|| panic!("{text} is missing or too early in {page}")).1;
    }
    assert!(!page.contains("<script>a"), "{page}");
}

#[tokio::test]
async fn the_timeline_folds_runs_and_begins_each_period_with_its_first_event() {
    let site = Site::start().await;
    let start = now() - TimeDelta::minutes(10);
    let notification = |id: String, kind: &str, seconds| {
        Notification::new(&id, kind, format!("{id}."), start + TimeDelta::seconds(seconds)).with_resource(node(NODE))
    };
    let storm = (0..300).map(|number| notification(format!("storm {number}"), ["even", "odd"][number % 2], 60));
    let others = [("yesterday", -86_400), ("cause", 0), ("again", 10)];
    let others = others.map(|(id, seconds)| notification(id.to_owned(), "deployment", seconds));
    site.handle.publish(storm.chain(others).collect::<Vec<_>>()).await.expect("saved");
    let issue = raise(&site, node("a")).await;

    let page = site.get("/clusters/orders/timeline").await.body;
    assert_order(
        &page,
        &["<h2>", "cause.", "+10 s", "again.", "150 × ", "and 130 more", "150 × ", &issue, "<h2>", "yesterday."],
    );
    assert_eq!(page.matches("timeline-kind").count(), 6);

    let first = site.json("/api/v1/clusters/orders/timeline?limit=200").await;
    assert_eq!(first["items"][0]["kind"], "opened");
    let after = first["next"].as_str().expect("another page");
    let second = site.json(&format!("/api/v1/clusters/orders/timeline?limit=200&after={after}")).await;
    assert_eq!(second["items"].as_array().map(Vec::len), Some(104));
    assert_eq!(second["items"][103]["summary"], "yesterday.");
    assert_eq!(site.get("/clusters/billing/timeline").await.code, 404);
}

#[tokio::test]
async fn an_issue_shows_the_log_lines_of_its_node_or_the_reason_for_none() {
    let site = Site::start().await;
    let path = raise(&site, node("a")).await;
    assert_order(&site.get(&path).await.body, &["found no lines from that time"]);

    // The lines stay in the log while their integration fails.
    site.handle
        .add(Integration::new("logs", super::site::failing("logs"), Subscription::new([EventKind::Log])))
        .await
        .expect("a new name");
    assert_order(&site.get(&path).await.body, &["found no lines"]);
    let line = |name, text: &str, seconds| LogRecord::new(node(name), text, now() + TimeDelta::seconds(seconds));
    let lines = [
        line("a", "too early", -600),
        line("a", "<script>a crash", -60).with_level(LogLevel::Fatal).with_exception("<script>a trace"),
        line("b", "other node", -30),
        line("a", "starting", 30),
    ];
    site.handle.publish(lines).await.expect("saved");
    let page = site.get(&path).await.body;
    assert_order(&page, &["<b>fatal</b>", "a crash", "a trace", "log-start", "starting"]);
    assert!(!page.contains("too early") && !page.contains("other node"), "{page}");
}

#[tokio::test]
async fn an_issue_shows_that_the_search_for_log_lines_was_cut() {
    let site = Site::start().await;
    let logs = Integration::new("logs", super::site::failing("logs"), Subscription::new([EventKind::Log]));
    site.handle.add(logs).await.expect("a new name");
    let line = |name| LogRecord::new(node(name), "x", now() - TimeDelta::minutes(1));
    site.handle.publish([line("a")]).await.expect("saved");
    for _ in 0..11 {
        site.handle.publish(vec![line("b"); 1_000]).await.expect("saved");
    }
    let path = raise(&site, node("a")).await;
    assert_order(&site.get(&path).await.body, &["stopped at its limit before it found a line"]);
    site.handle.publish([line("a")]).await.expect("saved");
    assert_order(&site.get(&path).await.body, &["so lines may be missing", "log-start"]);
}

#[tokio::test]
async fn a_member_shows_the_deliveries_of_its_group_also_after_its_end() {
    let site = Site::start().await;
    let at_once = RouteSettings::new().with_group_by(["cluster"]).with_own_issues(true).with_group_wait(Duration::ZERO);
    let subscription = Subscription::new([EventKind::Issue]).with_route_defaults(at_once);
    site.handle.add(Integration::new("chat", accepting("chat"), subscription)).await.expect("a new name");
    let path = raise(&site, node("a")).await;
    let issues = site.handle.snapshot().await.expect("the router runs").issues;
    let group = issues.iter().find(|issue| issue.key.origin() == Origin::Group).expect("a group").episode;
    site.wait_for(&format!("/api/v1/issues/{group}"), |group| group["attempts"][0].is_object()).await;
    site.wait_for("/api/v1/issues", |issues| issues.to_string().contains(&group.to_string())).await;
    let expected = ["<h2>Group deliveries to", &format!("/issues/{group}"), "<b>chat</b>: alert delivered"];
    assert_order(&site.get(&path).await.body, &expected);
    site.handle.clear(IssueKey::new("backup-late", node("a")), "Done.").await.expect("saved");
    assert_order(&site.get(&path).await.body, &expected);
}

#[tokio::test]
async fn only_an_issue_that_ended_before_its_escalation_is_described_so() {
    let site = Site::start().await;
    for (name, delay) in [("due", Duration::from_nanos(1)), ("later", Duration::from_hours(1))] {
        let settings = RouteSettings::new().with_escalate_after(delay);
        let subscription = Subscription::new([EventKind::Issue]).with_route_defaults(settings);
        site.handle.add(Integration::new(name, accepting(name), subscription)).await.expect("a new name");
    }
    let mute = Mute::new("work", MuteMatcher::new().with_integration("due"), now(), now() + TimeDelta::hours(1));
    site.handle.mute(mute).await.expect("a valid mute");
    let path = raise(&site, node("a")).await;
    let raised_at = now();
    site.wait_for("/api/v1/mutes", |_| now() - raised_at > TimeDelta::milliseconds(2)).await;
    site.handle.clear(IssueKey::new("backup-late", node("a")), "Done.").await.expect("saved");
    let expected = ["<b>due</b> muted", "until ", "<b>later</b> not sent", "before its escalation"];
    assert_order(&site.get(&path).await.body, &expected);
}

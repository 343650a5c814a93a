//! The delivery mark of a row with several issues.

use std::time::Duration;

use tidegate_event::{Event, EventKind};
use tidegate_router::{Integration, RouteSettings, Subscription};
use tidegate_sink::{Delivery, Sink};
use tidegate_testkit::faults::{Fault, FaultySink};

use super::list::fire;
use super::site::{Site, accepting};

/// A list of this length is folded, also without one of its issues.
const LONG: usize = 14;

/// Returns a sink that rejects the events that name `host-002`, and their plain texts.
fn chat() -> impl Sink {
    FaultySink::new(accepting("chat"), |batch: &[Delivery]| match &*batch[0].event {
        Event::Issue(issue) if format!("{issue:?}").contains("host-002") || issue.is_plain() => Fault::Reject,
        _ => Fault::None,
    })
}

/// Starts a site whose only integration is `chat`.
async fn start(settings: RouteSettings) -> Site {
    let site = Site::start().await;
    for name in ["ops", "strict", "down", "quiet"] {
        site.handle.remove(name).await.expect("a known name");
    }
    let subscription = Subscription::new([EventKind::Issue]).with_route_defaults(settings);
    site.handle.add(Integration::new("chat", chat(), subscription)).await.expect("a new name");
    site
}

fn grouped(interval: Duration) -> RouteSettings {
    RouteSettings::new().with_group_by(["alertname"]).with_group_wait(Duration::ZERO).with_group_interval(interval)
}

async fn wait_for_mark(site: &Site, path: &str, label: &str) {
    site.wait_for_text(path, &format!("data-reach=\"{label}\"")).await;
}

#[tokio::test]
async fn one_rejected_member_fails_its_row() {
    let site = start(RouteSettings::new()).await;
    for host in 0..LONG {
        fire(&site, "DiskFull", host..host + 1).await;
    }
    wait_for_mark(&site, "/?q=instance!%3Dhost-002", "delivered").await;
    wait_for_mark(&site, "/", "failed").await;
}

#[tokio::test]
async fn a_rejected_update_of_a_group_fails_only_its_new_member() {
    let site = start(grouped(Duration::from_millis(1))).await;
    fire(&site, "DiskFull", 3..3 + LONG).await;
    wait_for_mark(&site, "/", "delivered").await;
    fire(&site, "DiskFull", 2..3).await;
    wait_for_mark(&site, "/", "failed").await;
    wait_for_mark(&site, "/?q=instance!%3Dhost-002", "delivered").await;
}

#[tokio::test]
async fn a_member_that_was_muted_while_its_group_was_sent_is_not_delivered() {
    let site = start(grouped(Duration::from_hours(1))).await;
    site.submit("/mutes", "labels=instance%3Dhost-001&integration=chat&duration=1h").await;
    fire(&site, "DiskFull", 0..2).await;
    fire(&site, "DiskFull", 3..3 + LONG).await;
    wait_for_mark(&site, "/", "partial").await;
    let mute = site.handle.snapshot().await.expect("the router runs").mutes.remove(0);
    site.handle.unmute(mute.id).await.expect("saved");
    wait_for_mark(&site, "/?q=host-001", "waiting").await;
    wait_for_mark(&site, "/", "partial").await;
    wait_for_mark(&site, "/?q=host-000", "delivered").await;
}

#[tokio::test]
async fn a_removed_integration_stays_notified() {
    let site = start(RouteSettings::new()).await;
    fire(&site, "DiskFull", 0..1).await;
    wait_for_mark(&site, "/", "delivered").await;
    site.handle.remove("chat").await.expect("a known name");
    site.wait_for("/api/v1/integrations", |integrations| integrations["total"] == 0).await;
    let issues = site.wait_for("/api/v1/issues", |issues| issues["items"][0]["deliveries"][0].is_null()).await;
    assert_eq!(issues["items"][0]["reach"]["summary"], "Notified: chat.");
}

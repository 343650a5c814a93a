//! The active agent dies, freezes or loses the database.

use std::time::Duration;

use rustix::process::Signal;
use serde_json::json;
use tidegate_testkit::server::{self, Fault, Point, Server};
use tokio::time::{sleep, timeout};

use crate::common::wait_until;
use crate::receiver::{CLOSED, OPENED, Receiver, UPDATED};
use crate::setup::{Alert, SHORT, Shard, start_database};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_kill_before_the_save_acknowledges_nothing() {
    let database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let [mut a, b] = shard.pair("").await;
    let alert = Alert::new("Unsaved");
    a.link.cut();
    let response = timeout(SHORT / 4, a.post(&alert.firing())).await;
    assert!(response != Ok(true) || b.is_active().await, "acknowledged without a save");
    a.kill();

    b.submit(&alert.firing()).await;
    shard.receiver.wait_for("Unsaved", OPENED).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn acknowledged_events_arrive_after_a_kill() {
    let database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let [mut a, b] = shard.pair("").await;
    shard.receiver.0.script(vec![Fault::status(503); 1_000]);
    let alert = Alert::new("Saved");
    let notification = json!({ "id": "backup-1", "kind": "backup", "message": "Skipped." }).to_string();
    a.submit(&alert.firing()).await;
    b.request_until("POST /v1/notifications", &notification, 202).await;
    a.kill();
    shard.receiver.0.heal();

    shard.receiver.wait_for("Saved", OPENED).await;
    shard.receiver.wait_for("backup", "notification.created").await;
    b.submit(&alert.resolved()).await;
    shard.receiver.wait_for("Saved", CLOSED).await;
    shard.receiver.assert_one_episode("Saved");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_kill_during_a_delivery_repeats_it_with_the_same_id() {
    let database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let [mut a, b] = shard.pair("").await;
    shard.receiver.0.script(vec![Fault::Hang(Point::Applied); 1_000]);
    let alert = Alert::new("InFlight");
    a.submit(&alert.firing()).await;
    shard.receiver.wait_for("InFlight", OPENED).await;
    a.kill();
    shard.receiver.0.heal();

    wait_until("the repetition", || shard.receiver.about("InFlight").iter().any(|message| message.sender == "b")).await;
    b.submit(&alert.resolved()).await;
    shard.receiver.wait_for("InFlight", CLOSED).await;
    shard.receiver.assert_one_episode("InFlight");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn an_alert_that_fires_and_resolves_during_a_failover_is_reported_once() {
    let database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let [mut a, b] = shard.pair("").await;
    // The link keeps the standby from taking over before it has both requests.
    b.link.cut();
    a.kill();
    let alert = Alert::new("Brief");
    assert!(!b.post(&alert.firing()).await, "acknowledged without an active agent");
    assert!(!b.post(&alert.resolved()).await, "acknowledged without an active agent");
    b.link.repair();

    shard.receiver.wait_for("Brief", CLOSED).await;
    shard.flush(&b, "Later").await;
    let types = shard.receiver.types("Brief");
    assert!(types == [CLOSED] || types == [OPENED, CLOSED], "{types:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_woken_agent_does_not_reopen_an_alert() {
    let database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    // A reminder is due when the agent wakes.
    let [a, mut b] = shard.pair(&format!("repeat_interval = '{}s'", SHORT.as_secs())).await;
    let alert = Alert::new("Frozen");
    a.submit(&alert.firing()).await;
    shard.receiver.wait_for("Frozen", OPENED).await;
    a.agent().signal(Signal::STOP);
    shard.receiver.wait_for("Frozen", UPDATED).await;
    b.submit(&alert.resolved()).await;
    shard.receiver.wait_for("Frozen", CLOSED).await;

    a.agent().signal(Signal::CONT);
    shard.flush(&a, "Forwarded").await;
    b.stop().await;
    shard.flush(&a, "ActiveAgain").await;
    assert_eq!(shard.receiver.types("Frozen").last().expect("messages"), CLOSED);
    shard.receiver.assert_one_episode("Frozen");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn an_agent_without_the_database_sends_nothing_after_the_takeover() {
    let database = start_database();
    // The agent sends again if its peer does not respond within a part of the lease.
    let lease = 2 * SHORT;
    let shard = Shard::new(&database, lease).await;
    let [a, b] = shard.pair("repeat_interval = '1s'").await;
    shard.flush(&a, "Repeated").await;
    // An agent reads the addresses of its peers with each renewal.
    a.get_until("/api/v1/agents", |agents| agents.contains(&b.address)).await;
    a.link.cut();
    let is_from_b = |sender: &str| sender == b.name;
    wait_until("the takeover", || shard.receiver.all().iter().any(|message| is_from_b(&message.sender))).await;

    let late = Alert::new("Late").firing();
    tokio::join!(a.post(&late), b.submit(&late), sleep(lease));
    shard.receiver.wait_for("Late", OPENED).await;
    assert!(!a.is_active().await);
    a.link.repair();
    shard.flush(&a, "Forwarded").await;
    let senders: Vec<_> = shard.receiver.all().into_iter().map(|message| message.sender).collect();
    assert!(senders.is_sorted_by_key(|sender| is_from_b(sender)), "{senders:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_takeover_with_an_older_configuration_closes_nothing() {
    let database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let target = Server::start(|_| server::text(200, "queue_depth 500\n")).await;
    let pager = Receiver::start().await;
    let newer = format!(
        "[[integration]]\nname = 'pager'\nsink = 'webhook'\nurl = '{}'\n\
         [[source]]\ntype = 'prometheus'\ncluster = 'shop'\ntargets = ['{}']\ninterval = '1s'\n\
         [[rule]]\nname = 'long-queue'\nmetric = 'queue_depth'\nopen = {{ above = 100 }}\n",
        pager.url("a"),
        target.url(),
    );
    let (mut a, mut b) = (shard.member("a", &newer).await, shard.member("b", "").await);
    a.start_active().await;
    b.start_standby().await;
    shard.receiver.wait_for("long-queue", OPENED).await;
    pager.wait_for("long-queue", OPENED).await;

    a.kill();
    shard.flush(&b, "Older").await;
    sleep(Duration::from_secs(2)).await;
    a.start_standby().await;
    b.stop().await;
    shard.flush(&a, "Newer").await;
    pager.wait_for("Newer", OPENED).await;
    for receiver in [&shard.receiver, &pager] {
        let mut messages = receiver.about("long-queue");
        messages.retain(|message| message.r#type != UPDATED);
        messages.dedup_by(|one, other| one.id == other.id);
        assert_eq!(messages.len(), 1, "{messages:#?}");
    }
}

//! The database fails, or loses commits.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::common::assert_contains;
use crate::common::volume::Volume;
use crate::receiver::{CLOSED, OPENED};
use crate::setup::{Alert, SHORT, Shard, start_database};

/// `TIDEGATE_OUTAGE` sets the shortest duration of the outage in seconds, such as 3600.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn new_alerts_arrive_throughout_an_outage_and_are_saved_afterwards() {
    let seconds = std::env::var("TIDEGATE_OUTAGE").map_or(20, |text| text.parse().expect("a whole number"));
    let mut database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let [mut a, mut b] = shard.pair("").await;
    database.stop();
    let (began, mut alerts) = (Instant::now(), Vec::new());
    while alerts.len() < 2 || began.elapsed() < Duration::from_secs(seconds) {
        let name = format!("Outage{}", alerts.len());
        let alert = Alert::new(&name);
        let member = if alerts.len() % 2 == 0 { &a } else { &b };
        assert!(!member.post(&alert.firing()).await, "acknowledged without the database");
        shard.receiver.wait_for(&name, OPENED).await;
        alerts.push((name, alert));
        sleep(Duration::from_secs(1)).await;
    }

    // The standby must leave the lease to the agent that has the unsaved alerts.
    b.link.cut();
    database.restart();
    shard.flush(&a, "Saved").await;
    b.link.repair();
    a.kill();
    for (name, alert) in &alerts {
        b.submit(&alert.resolved()).await;
        shard.receiver.wait_for(name, CLOSED).await;
        shard.receiver.assert_one_episode(name);
    }
    b.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_standby_reports_the_loss_of_the_database_and_the_active_agent() {
    let mut database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let [mut a, b] = shard.pair("").await;
    database.stop();
    a.kill();
    shard.receiver.wait_for("monitoring-down", OPENED).await;
    assert_eq!(shard.receiver.about("monitoring-down")[0].data["severity"], "critical");
    assert!(!b.is_active().await);

    database.restart();
    shard.receiver.wait_for("monitoring-down", CLOSED).await;
    shard.flush(&b, "Recovered").await;
    shard.receiver.assert_one_episode("monitoring-down");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_standby_with_a_full_disk_resolves_the_outage_and_takes_over() {
    let mut database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let (mut a, mut b) = (shard.member("a", "").await, shard.member("b", "").await);
    let Some(volume) = Volume::mount(&b.site) else { return };
    b.site = b.site.with_mounts_of(volume.holder.id());
    volume.fill();
    a.start_active().await;
    b.start_standby().await;
    database.stop();
    a.kill();
    shard.receiver.wait_for("monitoring-down", OPENED).await;

    database.restart();
    shard.receiver.wait_for("monitoring-down", CLOSED).await;
    shard.flush(&b, "Recovered").await;
    shard.receiver.assert_one_episode("monitoring-down");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn the_agent_detects_the_commits_that_a_promoted_replica_lacks() {
    let mut database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let mut a = shard.member("a", "").await;
    a.start_active().await;
    let alert = Alert::new("Replicated");
    a.submit(&alert.firing()).await;
    a.mute("replicated-mute").await;
    shard.receiver.wait_for("Replicated", OPENED).await;
    let replica = database.lagging_replica();
    a.mute("lost-mute").await;

    database.promote(replica);
    let mutes = a.get_until("/api/v1/mutes", |mutes| !mutes.contains("lost-mute")).await;
    assert_contains(&mutes, &["replicated-mute"]);
    a.submit(&alert.resolved()).await;
    shard.receiver.wait_for("Replicated", CLOSED).await;
    shard.receiver.assert_one_episode("Replicated");
}

//! Shards without faults: restarts, requests to a standby, and several shards.

use tidegate_harness::postgres::Postgres;

use crate::common::assert_contains;
use crate::receiver::{CLOSED, OPENED};
use crate::setup::{Alert, LONG, Shard, start_database};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_clean_stop_releases_the_lease_and_repeats_nothing() {
    let database = start_database();
    let shard = Shard::new(&database, LONG).await;
    let mut a = shard.member("a", "").await;
    a.start_active().await;
    shard.flush(&a, "Open").await;
    assert_eq!(held_leases(&database), "1");
    a.stop().await;
    assert_eq!(held_leases(&database), "0");

    // Another machine has none of the local state.
    let mut b = shard.member("b", "").await;
    b.start_active().await;
    shard.flush(&b, "Later").await;
    assert_eq!(shard.receiver.types("Open"), [OPENED]);
}

fn held_leases(database: &Postgres) -> String {
    database.query("SELECT count(*) FROM tidegate_shard WHERE expires_at > now()")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_rolling_restart_repeats_nothing() {
    let database = start_database();
    let shard = Shard::new(&database, LONG).await;
    let [mut a, mut b] = shard.pair("").await;
    let alerts = ["First", "Second", "Third"].map(|name| (name, Alert::new(name)));
    // Each stop can interrupt the delivery of the alert before it.
    a.submit(&alerts[0].1.firing()).await;
    a.stop().await;
    a.start_standby().await;
    a.submit(&alerts[1].1.firing()).await;
    b.stop().await;
    b.start_standby().await;
    b.submit(&alerts[2].1.firing()).await;

    for (name, alert) in &alerts {
        shard.receiver.wait_for(name, OPENED).await;
        b.submit(&alert.resolved()).await;
        shard.receiver.wait_for(name, CLOSED).await;
    }
    let messages = shard.receiver.all();
    assert_eq!(messages.len(), 2 * alerts.len(), "{messages:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_standby_approves_no_stop_of_a_node() {
    let (database, node) = (start_database(), tidegate_testkit::acceptance::ClosedPort::reserve());
    let shard = Shard::new(&database, LONG).await;
    let source = format!("[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = ['http://{}']\n", node.address());
    let [a, b] = shard.pair(&source).await;
    b.get_until("/api/v1/agents", |agents| agents.contains(&a.address)).await;
    let refusal = b.site.run(&["health", "--ok-to-stop", &node.address().to_string()]);
    assert_eq!(refusal.code, Some(1));
    assert_contains(&refusal.stdout, &["No, do not stop", "this agent is a standby", &a.address]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_standby_serves_the_page_and_its_mutes_outlive_a_takeover() {
    let database = start_database();
    let shard = Shard::new(&database, LONG).await;
    let [mut a, b] = shard.pair("").await;
    b.request_until("GET /health/ready", "", 200).await;
    assert!(a.is_active().await && !b.is_active().await);
    b.mute("Muted").await;
    b.submit(&Alert::new("Muted").firing()).await;
    shard.flush(&b, "Shown").await;
    b.get_until("/", |page| page.contains("Shown")).await;
    b.get_until("/api/v1/agents", |agents| agents.contains(&a.address) && agents.contains(&b.address)).await;
    assert_contains(&a.site.succeed(&["mute", "list"]), &["Muted"]);
    assert_contains(&b.site.fail(&["mute", "list"]), &["standby", &a.address]);
    assert_contains(&b.site.succeed(&["status"]), &["standby"]);

    a.stop().await;
    shard.flush(&b, "Later").await;
    b.get_until("/api/v1/issues", |issues| issues.contains("Muted")).await;
    assert!(shard.receiver.about("Muted").is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn shards_in_one_database_share_nothing() {
    let database = start_database();
    let (mut east, mut west) = (Shard::new(&database, LONG).await, Shard::new(&database, LONG).await);
    (east.name, west.name) = ("east", "west");
    let (mut in_east, mut in_west) = (east.member("a", "").await, west.member("a", "").await);
    tokio::join!(in_east.start_active(), in_west.start_active());
    in_east.mute("OnlyWest").await;
    let alert = Alert::new("Both");
    in_east.submit(&alert.firing()).await;
    in_west.submit(&alert.firing()).await;
    tokio::join!(east.receiver.wait_for("Both", OPENED), west.receiver.wait_for("Both", OPENED));
    in_east.submit(&alert.resolved()).await;
    east.receiver.wait_for("Both", CLOSED).await;

    in_west.stop().await;
    assert!(in_east.is_active().await);
    in_west.start_active().await;
    west.flush(&in_west, "OnlyWest").await;
    assert_eq!(west.receiver.types("Both"), [OPENED]);
    assert!(east.receiver.about("OnlyWest").is_empty());
}

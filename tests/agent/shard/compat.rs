//! Databases that earlier versions have written.

use crate::common::assert_contains;
use crate::receiver::CLOSED;
use crate::setup::{Alert, SHORT, Shard, start_database};

/// The dump has the open issue of a rule, and an alert of Prometheus that ends in 2099.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn continues_the_issues_in_a_database_of_format_1() {
    let (rule, alert) = ("01a2b20a-f117-7feb-9b81-ef00c3e9ddf1", "01a2b20b-079d-7cdc-bb91-c9fd9c0c1a65");
    let database = start_database();
    let dump = include_str!("../../compat/postgres/format-1.sql");
    database.query(&format!("SET ROLE tidegate; {dump}"));
    let shard = Shard::new(&database, SHORT).await;
    let mut a = shard.member("a", "").await;
    a.start_active().await;

    let issues = a.request_until("GET /api/v1/issues", "", 200).await;
    assert_contains(&issues, &[rule, alert, r#""team":"a""#]);
    shard.flush(&a, "New").await;
    a.submit(&Alert::new("Stored").resolved()).await;
    shard.receiver.wait_for("Stored", CLOSED).await;
    assert!(shard.receiver.about("Stored").iter().all(|message| message.data["episode"] == alert));
}

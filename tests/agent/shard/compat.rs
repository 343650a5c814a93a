//! Databases that earlier versions have written.

use serde_json::{Value, json};
use tidegate_testkit::server::{self, Server};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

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

/// The dump has the record `api-integrations` with a pager, which has received an alert that ends in 2099.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn continues_the_integrations_of_the_api_that_commit_f02b45b3_has_saved() {
    let pager = Server::start(|_| server::json(202, &json!({ "status": "success" }))).await;
    // The address is part of the encrypted record.
    let listener = TcpListener::bind("127.0.45.5:24440").await.expect("a free port");
    let address = pager.address();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut TcpStream::connect(address).await?).await });
        }
    });
    let database = start_database();
    database.query(&format!("SET ROLE tidegate; {}", include_str!("../../compat/postgres/f02b45b3.sql")));
    let shard = Shard::new(&database, SHORT).await;
    let mut a = shard.member("a", "").await;
    a.start_active().await;

    let listed = a.request_until("GET /integrate/v1/organizations/o/projects/p/integrations", "", 200).await;
    assert_contains(&listed, &["pagerduty-9f1f0dda", "On-call team"]);
    a.submit(&Alert::new("Stored").resolved()).await;
    pager.wait_for(1).await;
    a.stop().await;
    let events = pager.received().into_iter().map(|one| serde_json::from_slice(one.request.body()).expect("JSON"));
    let resolve = json!({
        "event_action": "resolve",
        "dedup_key": "Stored_c.Stored_l.e365b23844ee9a032dbe7e048d3b07cb",
        "routing_key": "a".repeat(32),
    });
    assert_eq!(events.collect::<Vec<Value>>(), [resolve]);
}

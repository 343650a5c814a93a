//! Tests with PostgreSQL and `PgBouncer`: `cargo test -p tidegate-postgres --features live-tests`.

mod connect;
mod fencing;
mod lease;
mod proxy;
mod transfer;

use std::fmt::Debug;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use tidegate_harness::postgres::{PASSWORD, Postgres};
use tidegate_postgres::{AgentInfo, Database, PostgresState, Shard};
use tidegate_store::{Change, Space, StateStore, StoreError, StoreErrorKind, contract};
use tokio::runtime::Handle;

/// Longer than any test, so that no lease or time limit ends by chance.
const LONG: Duration = Duration::from_mins(10);

/// Returns a database that also waits long for a login, which can exceed the default of 2 s on a busy machine.
fn database(url: &str) -> Database {
    let separator = if url.contains('?') { '&' } else { '?' };
    database_with_exact_url(&format!("{url}{separator}connect_timeout={}", LONG.as_secs()))
}

/// Returns a database for the tests of the time limit of a login.
fn database_with_exact_url(url: &str) -> Database {
    Database::new(url).expect("a valid URL").with_timeout(LONG)
}

fn shard(url: &str, name: &str) -> Shard {
    database(url).shard(name).with_lease(LONG)
}

fn agent(name: &str) -> AgentInfo {
    AgentInfo::new(name, format!("http://{name}:2115"), "1.2.3")
}

async fn acquire(shard: &Shard, name: &str) -> PostgresState {
    shard.acquire(&agent(name)).await.expect("the database responds").expect("the lease is free")
}

fn expire_leases(server: &Postgres) {
    server.query("UPDATE tidegate_shard SET expires_at = now() - interval '1 s'");
}

async fn put(store: &dyn StateStore, key: &str, value: &'static str) -> Result<(), StoreError> {
    store.save(&[Change::put(Space::Key, key, value)]).await
}

/// Returns the records as `key=value`, with spaces between them.
async fn contents(store: &dyn StateStore) -> String {
    let records = store.load(Space::Key, "").await.expect("the load succeeds");
    let records = records.iter().map(|(key, value)| format!("{key}={}", String::from_utf8_lossy(value)));
    records.collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn assert_error<T: Debug>(result: Result<T, StoreError>, kind: StoreErrorKind, text: &str) {
    let error = result.expect_err(text);
    assert!(error.kind() == kind && error.to_string().contains(text), "expected {kind:?} with `{text}`: {error}");
    assert!(!format!("{error:?}").contains(PASSWORD), "{error:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_contract_holds_directly_and_through_pgbouncer() {
    let server = Postgres::start();
    let bouncer = server.pgbouncer();
    let shards = AtomicU32::new(0);
    for url in [bouncer.url(), server.url()] {
        contract::check_state(|| {
            let shard = shard(&url, &format!("shard-{}", shards.fetch_add(1, Ordering::Relaxed)));
            Box::new(tokio::task::block_in_place(|| Handle::current().block_on(acquire(&shard, "a"))))
        })
        .await;
    }
    let wrong = bouncer.url().replace(PASSWORD, "hunter22");
    assert_error(database(&wrong).check().await, StoreErrorKind::Denied, "check the user and the password");
}

#[tokio::test]
async fn value_reader_reads_one_value_and_cannot_write() {
    let server = Postgres::start();
    server.query("CREATE TABLE checkpoints AS VALUES ('a', 12), ('b', NULL); CREATE SEQUENCE counter");
    server.query("GRANT ALL ON checkpoints, counter TO PUBLIC");
    let url = tidegate_base::Secret::literal(format!("{}?connect_timeout=600", server.url()));
    let reader = tidegate_postgres::ValueReader::new(url).expect("a valid URL");
    for (query, expected) in [
        ("SELECT column2 FROM checkpoints", "more than one row"),
        ("SELECT 1 WHERE false", "no row"),
        ("SELECT nextval('counter')", "read-only transaction"),
        ("DELETE FROM checkpoints RETURNING 1", "syntax error"),
        ("SELECT pg_sleep(60)", "statement timeout"),
    ] {
        assert_error(reader.read(query).await, StoreErrorKind::Invalid, expected);
    }
    assert_error(reader.read_rows("SELECT pg_sleep(60)").await, StoreErrorKind::Io, "statement timeout");
    for (name, expected) in [("a", Some("12")), ("b", None)] {
        let value = reader.read(&format!("SELECT column2 FROM checkpoints WHERE column1 = '{name}';")).await;
        assert_eq!(value.expect("one row").as_deref(), expected);
    }
}

//! Saves that are lost, delayed or blocked.

use std::time::Duration;

use tidegate_harness::postgres::Postgres;
use tidegate_postgres::PostgresState;
use tidegate_store::StoreErrorKind::{Fenced, Io};
use tidegate_store::{Change, Space, StateStore};
use tokio::time::timeout;
use tokio_postgres::{Client, NoTls};

use crate::proxy::{Caught, Proxy};
use crate::{LONG, acquire, agent, assert_error, contents, database, expire_leases, put, shard};

/// The time after which a test counts a call as blocked.
const PATIENCE: Duration = Duration::from_secs(30);
/// A timeout that a test waits for. It must suffice for a login on a busy machine.
const SHORT: Duration = Duration::from_secs(5);

/// Starts a save, and cancels it once the proxy has its request.
async fn delay(proxy: &Proxy, state: &PostgresState, key: &str, value: &'static str) -> Caught {
    let caught = proxy.catch();
    tokio::select! {
        result = put(state, key, value) => panic!("the save has ended: {result:?}"),
        caught = caught => caught.expect("a save"),
    }
}

async fn connect(server: &Postgres) -> Client {
    let (client, connection) = tokio_postgres::connect(&server.url(), NoTls).await.expect("a connection");
    tokio::spawn(connection);
    client
}

async fn wait_until_blocked(server: &Postgres, requests: usize) {
    while server.query("SELECT count(*) FROM pg_locks WHERE NOT granted") != requests.to_string() {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn the_newest_value_stays_when_requests_or_responses_are_lost() {
    let server = Postgres::start();
    let proxy = Proxy::start(&server).await;
    let state = acquire(&shard(&proxy.url, "default"), "a").await;
    put(&state, "k", "1").await.expect("saved");

    let caught = proxy.catch();
    let (saved, ()) = tokio::join!(put(&state, "k", "2"), async { caught.await.expect("a save").deliver().await });
    saved.expect("the save is repeated after its lost response");
    assert_eq!(contents(&state).await, "k=2");

    let late = delay(&proxy, &state, "k", "3").await;
    put(&state, "k", "4").await.expect("saved");
    late.deliver().await;
    assert_eq!(contents(&state).await, "k=4");

    let late = delay(&proxy, &state, "k", "5").await;
    expire_leases(&server);
    let successor = acquire(&shard(&server.url(), "default"), "b").await;
    late.deliver().await;
    assert_eq!(contents(&successor).await, "k=4");
}

#[tokio::test]
async fn a_blocked_save_delays_no_renewal_and_hides_no_record_from_its_retry() {
    let server = Postgres::start();
    let proxy = Proxy::start(&server).await;
    let shard = shard(&proxy.url, "default");
    let state = acquire(&shard, "a").await;
    let blocker = connect(&server).await;
    blocker.batch_execute("BEGIN; INSERT INTO tidegate_record VALUES ('default', 1, 'k', '')").await.expect("locked");

    let first = tokio::spawn(delay(&proxy, &state, "k", "1").await.deliver());
    wait_until_blocked(&server, 1).await;
    state.renew().await.expect("the renewal passes the save");
    assert_eq!(contents(&state).await, "");

    let deletion = [Change::delete(Space::Key, "k")];
    let (deleted, ()) = tokio::join!(state.save(&deletion), async {
        wait_until_blocked(&server, 2).await;
        blocker.batch_execute("ROLLBACK").await.expect("unlocked");
    });
    deleted.expect("saved");
    first.await.expect("the first save ends");
    assert_eq!(contents(&state).await, "");
}

#[tokio::test]
async fn the_server_ends_blocked_statements_that_have_timed_out_also_through_pgbouncer() {
    let server = Postgres::start();
    let bouncer = server.pgbouncer();
    let hasty = |url: &str, name: &str| database(url).with_timeout(SHORT).shard(name).with_lease(SHORT);
    let states =
        [acquire(&hasty(&server.url(), "direct"), "a").await, acquire(&hasty(&bouncer.url(), "pooled"), "a").await];
    let blocker = connect(&server).await;
    let locks = ["shard", "fence", "agent"].map(|table| format!("SELECT FROM tidegate_{table} FOR UPDATE;"));
    blocker.batch_execute(&format!("BEGIN; {}", locks.concat())).await.expect("locked");

    let others = ["direct", "direct", "pooled"].map(|name| hasty(&server.url(), name));
    let (first, second) = (agent("a"), agent("b"));
    let failed = tokio::join!(
        async { put(&states[0], "k", "1").await.is_err() },
        async { put(&states[1], "k", "1").await.is_err() },
        async { states[0].renew().await.is_err() },
        async { states[1].release().await.is_err() },
        async { others[0].poll(&first).await.is_err() },
        async { others[1].acquire(&second).await.is_err() },
        async { others[2].remove_agent("a").await.is_err() },
    );
    assert_eq!(<[bool; 7]>::from(failed), [true; 7]);
    let ended = tokio::time::timeout(Duration::from_mins(1), wait_until_blocked(&server, 0)).await;
    ended.expect("no statement waits for a lock");
}

#[tokio::test]
async fn a_frozen_connection_is_an_error_and_is_replaced() {
    let server = Postgres::start();
    let proxy = Proxy::start(&server).await;
    acquire(&shard(&server.url(), "creates the tables"), "a").await;
    let shard = database(&proxy.url).with_timeout(SHORT).shard("default").with_lease(LONG);
    let state = acquire(&shard, "a").await;

    let mut caught = proxy.catch();
    let _frozen = loop {
        assert_error(put(&state, "k", "1").await, Io, "no response within");
        if let Ok(caught) = caught.try_recv() {
            break caught;
        }
    };
    while let Err(error) = put(&state, "k", "2").await {
        assert_eq!(error.kind(), Io);
    }
    assert_eq!(server.query("SELECT encode(value, 'escape') FROM tidegate_record"), "2");
}

#[tokio::test]
async fn a_restart_keeps_the_lease_and_a_lagging_replica_ends_it() {
    let mut server = Postgres::start();
    let shards = ["save", "empty save", "renew", "load"].map(|name| shard(&server.url(), name));
    let mut states = Vec::new();
    for shard in &shards {
        let state = acquire(shard, "a").await;
        put(&state, "k", "copied").await.expect("saved");
        states.push(state);
    }
    let replica = server.lagging_replica();
    server.stop();
    assert_error(put(&states[0], "k", "lost").await, Io, "check that the server is running");
    server.restart();
    for state in &states {
        put(state, "k", "lost").await.expect("saved after the restart");
    }

    server.promote(replica);
    assert_error(put(&states[0], "k", "later").await, Fenced, "lost confirmed saves");
    assert_error(states[1].save(&[]).await, Fenced, "lost confirmed saves");
    assert_error(states[2].renew().await, Fenced, "lost confirmed saves");
    assert_error(states[3].load(Space::Key, "").await, Fenced, "lost confirmed saves");

    states[0].release().await.expect("released");
    assert_eq!(contents(&acquire(&shards[0], "a").await).await, "k=copied");
}

/// Cuts a save, and waits until its session counts as dead.
async fn cut_save(server: &Postgres, proxy: &Proxy, state: &PostgresState) -> Caught {
    let mut caught = delay(proxy, state, "k", "cut").await;
    caught.cut().await;
    let dead =
        "SELECT count(*) FROM pg_stat_activity WHERE backend_xid IS NOT NULL AND state_change < now() - interval '2 s'";
    while server.query(dead) == "0" {
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    caught
}

#[tokio::test]
async fn a_cut_save_blocks_neither_its_retry_nor_a_takeover_also_through_pgbouncer() {
    let server = Postgres::start();
    let bouncer = server.pgbouncer();
    for (port, url) in [(server.port(), server.url()), (bouncer.port(), bouncer.url())] {
        let proxy = Proxy::to_port(port).await;
        let state = acquire(&shard(&proxy.url, &url), "a").await;
        let standby = shard(&url, &url);
        standby.status().await.expect("connected");

        let _open = cut_save(&server, &proxy, &state).await;
        timeout(PATIENCE, put(&state, "k", "1")).await.expect("the retry is not blocked").expect("saved");

        let _open = cut_save(&server, &proxy, &state).await;
        server.query(&format!("UPDATE tidegate_shard SET expires_at = now() WHERE name = '{url}'"));
        let successor = timeout(PATIENCE, acquire(&standby, "b")).await.expect("the takeover is not blocked");
        assert_eq!(contents(&successor).await, "k=1");
    }
}

#[tokio::test]
async fn locked_tables_keep_no_session_waiting() {
    let server = Postgres::start();
    let hasty = || database(&server.url()).with_timeout(SHORT);
    acquire(&shard(&server.url(), "creates the tables"), "a").await;
    let shard = hasty().shard("default");
    let state = acquire(&shard, "a").await;
    let blocker = connect(&server).await;
    blocker.batch_execute("BEGIN; LOCK tidegate_shard, tidegate_fence").await.expect("locked");

    let failed = tokio::join!(
        async { put(&state, "k", "1").await.is_err() },
        async { state.load(Space::Key, "").await.is_err() },
        async { shard.status().await.is_err() },
        async { hasty().check().await.is_err() },
    );
    assert_eq!(<[bool; 4]>::from(failed), [true; 4]);
    timeout(PATIENCE, wait_until_blocked(&server, 0)).await.expect("no statement waits for a lock");
}

#[tokio::test]
async fn an_empty_save_fails_while_the_database_commits_nothing() {
    let server = Postgres::start();
    let mut replica = server.synchronous_replica();
    acquire(&shard(&server.url(), "creates the tables"), "a").await;
    let state = acquire(&database(&server.url()).with_timeout(SHORT).shard("default"), "a").await;
    replica.stop();
    assert_error(state.save(&[]).await, Io, "no response within");
}

#[tokio::test]
async fn the_promotion_of_a_synchronous_replica_keeps_the_lease_and_every_confirmed_save() {
    let mut primary = Postgres::start();
    let replica = primary.synchronous_replica();
    let shard = shard(&primary.url().replace('@', &format!("@127.0.0.1:{},", replica.port())), "default");
    let state = acquire(&shard, "a").await;
    put(&state, "before", "1").await.expect("saved");

    primary.crash();
    assert_error(put(&state, "refused", "2").await, Io, "read-only");
    replica.query("SELECT pg_promote()");
    state.renew().await.expect("the lease is still held");
    put(&state, "later", "3").await.expect("saved");
    assert!(shard.acquire(&agent("b")).await.expect("no error").is_none());

    expire_leases(&replica);
    assert_eq!(contents(&acquire(&shard, "b").await).await, "before=1 later=3");
}

#[tokio::test]
async fn the_result_of_a_save_is_unknown_only_if_it_was_sent() {
    let mut server = Postgres::start();
    let proxy = Proxy::start(&server).await;
    acquire(&shard(&server.url(), "creates the tables"), "a").await;
    let shard = database(&proxy.url).with_timeout(SHORT).shard("default").with_lease(LONG);
    let state = acquire(&shard, "a").await;
    put(&state, "k", "1").await.expect("saved");

    let _caught = proxy.catch();
    assert!(put(&state, "k", "2").await.expect_err("no response").may_have_applied());
    server.stop();
    assert!(!put(&state, "k", "3").await.expect_err("no connection").may_have_applied());
}

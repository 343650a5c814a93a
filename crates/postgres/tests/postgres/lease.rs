//! Takeovers and the list of agents.

use std::time::Duration;

use futures_util::future::join_all;
use tidegate_harness::postgres::Postgres;
use tidegate_store::StoreErrorKind::{Denied, Fenced};
use tidegate_store::{Change, Space, StateStore};

use crate::{LONG, acquire, agent, assert_error, contents, expire_leases, put, shard};

#[tokio::test]
async fn of_several_contenders_one_creates_the_tables_and_one_wins() {
    let server = Postgres::start();
    let contenders = ["a", "b", "c", "d"].map(|name| (shard(&server.url(), "default"), agent(name)));
    for epoch in 1..=5 {
        let results = join_all(contenders.iter().map(|(shard, agent)| shard.acquire(agent))).await;
        let winners = results.into_iter().filter_map(|result| result.expect("no error"));
        assert_eq!(winners.map(|state| state.epoch()).collect::<Vec<_>>(), [epoch]);
        expire_leases(&server);
    }
}

#[tokio::test]
async fn a_takeover_fences_the_previous_holder() {
    let server = Postgres::start();
    let shard = shard(&server.url(), "default");
    assert!(shard.status().await.expect("a status").is_free());
    let first = acquire(&shard, "a").await;
    put(&first, "k", "a").await.expect("saved");
    assert!(shard.acquire(&agent("a")).await.expect("no error").is_none(), "the name gives no right");

    expire_leases(&server);
    let status = shard.poll(&agent("b")).await.expect("a status");
    assert!(status.is_free() && status.agents.iter().all(|agent| !agent.active));
    let status = first.renew().await.expect("an expired lease can be renewed");
    let holder = status.holder.expect("a holder");
    assert_eq!((holder.name.as_str(), holder.address.as_str()), ("a", "http://a:2115"));
    assert!(holder.remaining > LONG / 2 && holder.remaining <= LONG);
    let agents: Vec<_> = status.agents.iter().map(|it| (it.name.as_str(), it.version.as_str(), it.active)).collect();
    assert_eq!(agents, [("a", "1.2.3", true), ("b", "1.2.3", false)]);
    assert!(shard.acquire(&agent("b")).await.expect("no error").is_none());

    expire_leases(&server);
    let second = acquire(&shard, "b").await;
    assert_error(first.save(&[Change::delete(Space::Key, "k")]).await, Fenced, "shard `default`");
    first.release().await.expect("does nothing");
    assert_eq!(contents(&second).await, "k=a");
    second.save(&[]).await.expect("the fence is valid");

    expire_leases(&server);
    let third = acquire(&shard, "a").await;
    assert_error(second.renew().await, Fenced, "shard `default`");
    third.release().await.expect("released");
    assert_eq!(shard.status().await.expect("a status").holder, None);
    assert_error(put(&third, "k", "late").await, Fenced, "shard `default`");
    assert_eq!(contents(&shard.reader()).await, "k=a");
    assert_error(put(&shard.reader(), "k", "b").await, Denied, "read-only");

    server.query("UPDATE tidegate_agent SET seen_at = now() - interval '2 h' WHERE name = 'b'");
    assert!(shard.status().await.expect("a status").agents[1].last_seen >= Duration::from_hours(2));
    assert_eq!(shard.remove_agents_older_than(Duration::from_hours(1)).await.expect("removed"), 1);
    assert!(shard.remove_agent("a").await.expect("removed"));
    assert_eq!(shard.status().await.expect("a status").agents, []);
}

//! The first formats of the uptime and the usage in a daily history.

use serde_json::json;
use tidegate::event::Name;
use tidegate::router::{ClusterFigures, Router};
use tidegate::store::{Change, MemoryLog, MemoryState, Space, StateStore};
use tidegate_base::{Clock, ManualClock};

const DAILY: &str = r#"{"version":1,"days":[],"uptime":[["2027-01-01",[86400,130,45]]]}"#;

const USAGE: &str = r#"{"version":1,"days":[],"usage":[
    {"days":[["2026-12-31",[[500,2400],[450,900,600]]]],"hour":["2027-01-01T09:00:00Z",1200,60]},
    {"days":[],"hour":null}]}"#;

async fn figures(record: &'static str) -> ClusterFigures {
    let state = MemoryState::default();
    state.save(&[Change::put(Space::Catalog, r#"daily/["orders",null,null]"#, record)]).await.unwrap();
    let clock = ManualClock::starting_at("2027-01-02T00:00:00Z".parse().unwrap());
    let builder = Router::builder().with_storage(MemoryLog::bounded(1 << 20), state).with_clock(clock.clone());
    let router = builder.build().unwrap();
    let handle = router.handle();
    tokio::spawn(router.run());
    // The router responds once it has loaded its state.
    handle.snapshot().await.unwrap();
    handle.readings().figures(Some(&Name::from("orders")), clock.now())
}

#[tokio::test]
async fn saved_usage_is_reported() {
    let days = json!([
        { "date": "2026-12-31", "average": 0.5, "busiest_hour": 2.4, "minutes": 1_440 },
        { "date": "2027-01-01", "average": 0.45, "busiest_hour": 1.2, "minutes": 600 },
    ]);
    assert_eq!(serde_json::to_value(figures(USAGE).await.core_load).unwrap(), days);
}

#[tokio::test]
async fn saved_uptime_is_reported() {
    let uptime = figures(DAILY).await.uptime;
    let day = json!({
        "date": "2027-01-01", "monitored_seconds": 86_400.0, "outage_seconds": 130.0, "unreachable_seconds": 45.0,
    });
    assert_eq!(serde_json::to_value(uptime).unwrap(), json!([day]));
}

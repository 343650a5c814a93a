//! The first format of the uptime in a daily history.

use serde_json::json;
use tidegate::event::Name;
use tidegate::router::Router;
use tidegate::store::{Change, MemoryLog, MemoryState, Space, StateStore};
use tidegate_base::{Clock, ManualClock};

const DAILY: &str = r#"{"version":1,"days":[],"uptime":[["2027-01-01",[86400,130,45]]]}"#;

#[tokio::test]
async fn saved_uptime_is_reported() {
    let state = MemoryState::default();
    state.save(&[Change::put(Space::Catalog, r#"daily/["orders",null,null]"#, DAILY)]).await.unwrap();
    let clock = ManualClock::starting_at("2027-01-02T00:00:00Z".parse().unwrap());
    let builder = Router::builder().with_storage(MemoryLog::bounded(1 << 20), state).with_clock(clock.clone());
    let router = builder.build().unwrap();
    let handle = router.handle();
    tokio::spawn(router.run());
    // The router responds once it has loaded its state.
    handle.snapshot().await.unwrap();
    let uptime = handle.readings().figures(Some(&Name::from("orders")), clock.now()).uptime;
    let day = json!({
        "date": "2027-01-01", "monitored_seconds": 86_400.0, "outage_seconds": 130.0, "unreachable_seconds": 45.0,
    });
    assert_eq!(serde_json::to_value(uptime).unwrap(), json!([day]));
}

//! A state directory with five days of daily history, which commit e0c869f2 wrote. `report.json` is its last cluster report.
//!
//! The history expires, so the router runs with a clock that starts shortly after the last save.

use serde_json::Value;
use tidegate::config::{Config, Registry};
use tidegate::event::{Name, Resource, Sample};
use tidegate_base::{Clock, ManualClock};

use crate::{folder, unpack};

const GIB: f64 = 1_073_741_824.0;

#[tokio::test]
async fn daily_history_continues() {
    let site = unpack(&folder("upgrade/e0c869f2"));
    let config = Config::read(site.path("tidegate.toml")).expect("valid TOML");
    let plan = config.build(&Registry::standard()).expect("valid settings");
    let clock = ManualClock::starting_at("2026-12-28T09:00:00Z".parse().expect("a time"));
    let cluster = Resource::new().with_cluster("orders");
    let nodes = [24431, 24432, 24433].map(|port| cluster.clone().with_node(format!("127.0.0.1:{port}")));
    let measured = nodes.iter().cloned().chain([cluster]);
    let builder = plan.without_sources().into_router().with_measured(measured).with_clock(clock.clone());
    let router = builder.with_state_dir(site.path("state")).await.expect("opened").build().expect("valid");
    let handle = router.handle();
    let running = tokio::spawn(router.run());
    for node in nodes {
        let volume = node.with_part("/data");
        let sample =
            |metric, gib: f64| Sample::new(metric, volume.clone(), gib * GIB, "By", clock.now()).expect("finite");
        handle
            .publish([sample("system.filesystem.used", 48.0), sample("system.filesystem.size", 100.0)])
            .await
            .expect("running");
    }

    let figures = handle.readings().figures(Some(&Name::from("orders")), clock.now());
    let found = serde_json::to_value(figures).expect("JSON");
    let report: Value = std::fs::read_to_string(site.path("report.json")).expect("readable").parse().expect("JSON");
    let expected = &report["figures"];
    for field in ["volumes", "watched_since", "last_scavenge_at"] {
        assert_eq!(found[field], expected[field], "{field}");
    }
    assert_eq!(written_bytes(&found), written_bytes(expected));
    handle.stop();
    drop(running.await.expect("no panic").expect("stopped"));
}

/// Returns the dates and the bytes written, rounded as in the state.
fn written_bytes(figures: &Value) -> Vec<(&Value, f64)> {
    let days = figures["days"].as_array().expect("a list");
    days.iter().map(|day| (&day["date"], day["bytes"].as_f64().expect("a number").round())).collect()
}

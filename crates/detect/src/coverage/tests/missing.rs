//! The table of missing data.

use tidegate_event::LogRecord;
use tidegate_event::internal::{LOGS_READABLE, Request};

use super::*;
use crate::internal::{DataChange, METRICS_MISSING, METRICS_MISSING_REASON, TARGET_FAILING, TARGET_FAILING_REASON};
use crate::test_util::at;

fn part(name: &str) -> Resource {
    node("a").with_part(name)
}

fn gap(resource: Resource) -> Signal {
    Signal::Gap { resource, why: "failed".to_owned() }
}

fn zero(name: &str, resource: Resource) -> Signal {
    Sample::new(name, resource, 0.0, "1", DateTime::UNIX_EPOCH).unwrap().into()
}

/// Returns the signals of each failing input, and the signal that restores it.
fn inputs() -> Vec<(Vec<Signal>, Signal)> {
    let of_node = |name| sample(name, node("a"));
    let of_volume = |name| sample(&format!("system.filesystem.{name}"), part("/data"));
    let line = || Signal::from(LogRecord::new(node("a"), "a line", DateTime::UNIX_EPOCH));
    let supply = |need| (vec![lacks("a", need, Shortage::Missing)], has("a", need));
    vec![
        (vec![gap(part("cpu"))], of_node("system.cpu.physical.count")),
        (vec![gap(part("load"))], of_node("system.load.1m")),
        (vec![gap(part("memory")), of_node("system.memory.available")], of_node("system.memory.used")),
        (vec![gap(part("filesystems"))], of_volume("used")),
        (vec![gap(part("/data")), of_volume("listed")], of_volume("used")),
        (vec![of_volume("missing_reason"), of_volume("missing")], of_volume("used")),
        (vec![gossip(&[("a", false)])], gossip(&[("a", true)])),
        (vec![gap(part("metrics")), of_node("kurrentdb.recent_starts")], zero(METRICS_MISSING, node("a"))),
        (
            vec![of_node(METRICS_MISSING_REASON), of_node(METRICS_MISSING), gossip(&[])],
            zero(METRICS_MISSING, node("a")),
        ),
        (vec![sample(METRICS_MISSING_REASON, part("agent"))], zero(METRICS_MISSING, part("agent"))),
        (
            vec![of_node(TARGET_FAILING_REASON), of_node(TARGET_FAILING), gap(node("a"))],
            zero(TARGET_FAILING, node("a")),
        ),
        supply(Need::Request(Request::License)),
        supply(Need::Request(Request::Projections)),
        supply(Need::Request(Request::Subscriptions)),
        supply(Need::Request(Request::Connectors)),
        supply(Need::Checkpoint),
        (vec![gap(part("logs")), lacks("a", LOG, Shortage::Missing), line()], has("a", LOG)),
        (vec![gap(part("logs"))], sample(LOGS_READABLE, part("logs"))),
        (vec![gap(part("logs"))], line()),
        (vec![gap(Resource { node: None, ..part("logs") })], line()),
        (vec![gap(part("custom")), of_node("orders.total")], sample("orders.total", part("custom"))),
        (vec![gap(node("a")), sample("orders.total", node("b"))], of_volume("used")),
    ]
}

#[test]
fn each_input_has_one_row_and_one_warning_until_it_is_restored() {
    let source = "first".into();
    for (failure, success) in inputs() {
        for mut tracker in [Run::new().tracker, CoverageTracker::new([])] {
            let mut changes = tracker.observe_at(&source, &failure, at(0));
            assert!(!tracker.missing_data()[0].is_failing, "{failure:?}");
            changes.extend([10, 20].into_iter().flat_map(|second| tracker.observe_at(&source, &failure, at(second))));
            let [row] = &tracker.missing_data()[..] else { panic!("not one row: {failure:?}") };
            assert_eq!((row.is_failing, row.since), (true, at(0)), "{failure:?}");
            assert_eq!(changes, [DataChange::Missing(row.resource.clone(), row.reason.clone())]);
            let signals = [vec![success.clone()], failure.clone(), vec![success.clone()]].concat();
            assert_eq!(tracker.observe_at(&source, &signals, at(30)), [DataChange::Restored(row.resource.clone())]);
            assert_eq!(tracker.missing_data(), []);
        }
    }
}

#[test]
fn row_ends_with_its_volume_or_node() {
    for (failure, end) in [
        (gap(part("/data")), vec![]),
        (gossip(&[("a", false)]), vec![gossip(&[("b", true)])]),
        (gap(part("load")), vec![Signal::Retired { resource: node("a"), why: String::new() }]),
    ] {
        let mut tracker = CoverageTracker::new([]);
        tracker.observe_at(&"first".into(), &[failure], at(0));
        assert_eq!(tracker.missing_data().len(), 1);
        tracker.observe_at(&"first".into(), &end, at(300));
        assert_eq!(tracker.missing_data(), []);
    }
}

#[test]
fn omitted_figure_is_no_failure_and_another_source_can_supply_it() {
    let mut run = Run::new();
    run.play(30, &[gap(part("memory")), lacks("a", MEMORY, Shortage::Missing)]);
    assert!(!run.tracker.missing_data()[0].is_failing);
    run.tracker.observe(&"second".into(), &[sample("system.memory.used", node("a"))]);
    assert_eq!(run.tracker.missing_data(), []);
}

//! The recipes of the guide, on the metrics and logs of KurrentDB.

use std::fs;

use crate::common::site::Site;
use crate::common::{Ended, assert_contains};

const GUIDE: &str = include_str!("../../../docs/recipes.md");
const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../crates/sources");
/// The time of the samples in the fixtures.
const TIME: u64 = 1_785_058_212_345;

fn site() -> Site {
    let blocks = GUIDE.split("\n```toml\n").skip(1).filter_map(|rest| rest.split("\n```").next());
    Site::new(&blocks.collect::<Vec<_>>().join("\n"))
}

/// Repeats a response for ten minutes. `change` returns the value of a series in a round.
fn responses(fixture: &str, change: impl Fn(&str, f64, f64) -> f64) -> String {
    let response = fs::read_to_string(format!("{SOURCES}/kurrentdb/tests/fixtures/metrics/{fixture}")).expect("read");
    let line = |line: &str, round: u32| {
        let sample = line.strip_suffix(&format!(" {TIME}")).and_then(|rest| rest.rsplit_once(' '));
        let Some((series, value)) = sample else { return format!("{line}\n") };
        let value = change(series, value.parse().expect("a number"), round.into());
        format!("{series} {value} {}\n", TIME + u64::from(round) * 15_000)
    };
    let is_read = |line: &&str| ["flush", "grpc_calls", "statuses"].iter().any(|name| line.contains(name));
    (0..40)
        .flat_map(|round| response.lines().filter(is_read).map(move |text| (text, round)))
        .map(|(text, round)| line(text, round))
        .collect()
}

fn test_rule(site: &Site, name: &str, file: &str) -> String {
    let Ended { code, stdout, stderr } = site.run(&["test-rule", name, file]);
    assert_eq!(code, Some(0), "{name}: {stderr}");
    stdout
}

#[test]
fn recipes_on_metrics_open_only_for_their_fault() {
    let site = site();
    let node = |flush: f64, failures: f64| {
        move |series: &str, value: f64, round: f64| match series {
            _ if series.contains("flush_duration") => flush,
            _ if series.contains(r#"kind="total""#) => value + 300.0 * round,
            _ if series.contains(r#"kind="failed""#) => value + failures * round,
            _ => value,
        }
    };
    for fixture in ["v24.10-leader.prom", "v26.1-leader.prom"] {
        let healthy = site.write("healthy.prom", responses(fixture, node(0.0041, 3.0)));
        let faulty = site.write("faulty.prom", responses(fixture, node(2.0, 30.0)));
        for (name, value) in [("slow-flushes", "0.0041 s (limit 0.5 s)"), ("grpc-failures", "0.01 (limit 0.05)")] {
            assert_contains(
                &test_rule(&site, name, healthy.to_str().expect("UTF-8")),
                &["No issue would open.", value],
            );
            assert_contains(&test_rule(&site, name, faulty.to_str().expect("UTF-8")), &["Issues: 1 opened"]);
        }
    }
}

#[test]
fn recipes_on_logs_quote_their_lines() {
    let site = site();
    let log = format!("{SOURCES}/tail/tests/fixtures/logs/10.20.0.11-2113-cluster-node/log20260725.json");
    for (name, line) in
        [("clock-drift", "Time difference between us and"), ("blocked-writes", "WritePrepares - 7301ms")]
    {
        assert_contains(&test_rule(&site, name, &log), &[line, "Issues: 1 opened, 1 closed"]);
    }
}

#[test]
fn the_backup_is_a_check() {
    assert_contains(&site().succeed(&["check"]), &["nightly-backup: "]);
}

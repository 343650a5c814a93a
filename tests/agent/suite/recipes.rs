//! The recipes of the guide, on the metrics and logs of KurrentDB.

use std::fs;

use crate::common::site::Site;
use crate::common::{Ended, assert_contains};
use crate::manual::blocks;

const GUIDE: &str = concat!(include_str!("../../../docs/rules.md"), include_str!("../../../docs/checks.md"));
/// The configuration to which a reader adds the recipes.
const BASE: &str = r#"
[[source]]
type = "kurrentdb"
cluster = "orders"
nodes = ["http://10.0.0.1:2113"]

[[source]]
type = "tail"
cluster = "orders"
node = "10.0.0.1:2113"
path = "/var/log/kurrentdb"

[[integration]]
name = "terminal"
sink = "console"
"#;
const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../crates/sources");
/// The time of the samples in the fixtures.
const TIME: u64 = 1_785_058_212_345;

fn site() -> Site {
    Site::new(&[BASE].into_iter().chain(blocks(GUIDE, "toml")).collect::<Vec<_>>().join("\n"))
}

/// Repeats a response for ten minutes. Its longest flush takes `flush` seconds.
fn responses(fixture: &str, flush: f64) -> String {
    let response = fs::read_to_string(format!("{SOURCES}/kurrentdb/tests/fixtures/metrics/{fixture}")).expect("read");
    let line = |line: &str, round: u32| {
        let sample = line.strip_suffix(&format!(" {TIME}")).and_then(|rest| rest.rsplit_once(' '));
        let Some((series, value)) = sample else { return format!("{line}\n") };
        let value = if series.contains("flush_duration") { flush } else { value.parse().expect("a number") };
        format!("{series} {value} {}\n", TIME + u64::from(round) * 15_000)
    };
    let is_read = |line: &&str| ["flush", "statuses"].iter().any(|name| line.contains(name));
    (0..40)
        .flat_map(|round| response.lines().filter(is_read).map(move |text| (text, round)))
        .map(|(text, round)| line(text, round))
        .collect()
}

fn test_rule(site: &Site, name: &str, data: String) -> String {
    let file = site.write("data", data);
    let Ended { code, stdout, stderr } = site.run(&["test-rule", name, file.to_str().expect("UTF-8")]);
    assert_eq!(code, Some(0), "{name}: {stderr}");
    stdout
}

#[test]
fn slow_flushes_opens_only_for_a_slow_disk() {
    let site = site();
    for fixture in ["v24.10-leader.prom", "v26.1-leader.prom"] {
        let run = |flush| test_rule(&site, "slow-flushes", responses(fixture, flush));
        assert_contains(&run(0.0041), &["No issue would open.", "0.0041 s (limit 0.5 s)"]);
        assert_contains(&run(2.0), &["Issues: 1 opened"]);
    }
}

#[test]
fn blocked_writes_opens_only_for_repeated_stalls() {
    let site = site();
    let path = format!("{SOURCES}/tail/tests/fixtures/logs/10.20.0.11-2113-cluster-node/log20260725.json");
    let log = fs::read_to_string(path).expect("read");
    let stall = log.lines().find(|line| line.contains("VERY SLOW QUEUE MSG")).expect("a stall");
    let stalls = ["T00:01:", "T00:05:", "T00:09:"].map(|time| stall.replace("T00:01:", time) + "\n");
    assert_contains(&test_rule(&site, "blocked-writes", log), &["No issue would open."]);
    let report = test_rule(&site, "blocked-writes", stalls.concat());
    assert_contains(&report, &["WritePrepares - 7301ms", "Issues: 1 opened, 1 closed"]);
}

#[test]
fn the_backup_is_a_check() {
    assert_contains(&site().succeed(&["check"]), &["nightly-backup: "]);
}

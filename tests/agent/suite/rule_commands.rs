//! `tidegate metrics`, `tidegate test-rule`, and the rules in `tidegate check --probe`.

use std::fs::File;

use serde_json::Value;
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::kurrentdb::Cluster;
use tidegate_testkit::server::{self, Server};

use crate::common::site::Site;
use crate::common::{Ended, Process, assert_contains, wait_until};

const CONSOLE: &str = "[[integration]]\nname = \"lines\"\nsink = \"console\"\n";
const RULES: &str = r#"
[[rule]]
name = "mail-queue"
metric = "queue_depth"
match = 'queue="mail"'
open = { above = 100, for = "30s" }

[[rule]]
name = "payment-errors"
log = 'payment \d+ failed'
open = { count = 2, within = "5m" }
"#;
/// 2026-01-01 00:00:00 UTC.
const START: usize = 1_767_225_600;

fn test_rule(name: &str, data: impl AsRef<[u8]>) -> Ended {
    let site = Site::new(&format!("{CONSOLE}{RULES}"));
    Ended::of(site.command(&["test-rule", name, "-"]).stdin(File::open(site.write("data", data)).expect("written")))
}

/// Returns Prometheus text with a sample every 15 s.
fn depths(queue: &str, values: &[u32]) -> String {
    let line = |(index, value)| format!("queue_depth{{queue=\"{queue}\"}} {value} {}000\n", START + 15 * index);
    values.iter().enumerate().map(line).collect::<Vec<_>>().concat()
}

#[test]
fn test_rule_uses_the_times_of_the_samples_in_any_encoding() {
    let text = depths("mail", &[1, 150, 150, 150, 150, 1]) + &depths("other", &[500; 6]);
    let plain = test_rule("mail-queue", &text);
    let expected = ["00:00:45 UTC  opens as warning", "00:01:15 UTC  closes", "1 opened, 1 closed, 0 still open"];
    assert_contains(&plain.stdout, &expected);
    assert_eq!((plain.code, plain.stderr.as_str()), (Some(0), ""));

    let windows = format!("\u{feff}{}", text.trim_end().replace('\n', "\r\n"));
    let utf_16 = |bytes: fn(u16) -> [u8; 2]| windows.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
    let open_metrics = text.replace("000\n", "\n") + "# EOF\n";
    for bytes in [utf_16(u16::to_le_bytes), utf_16(u16::to_be_bytes), windows.clone().into(), open_metrics.into()] {
        assert_eq!(test_rule("mail-queue", bytes), plain);
    }
    let without_mark = test_rule("mail-queue", &utf_16(u16::to_le_bytes)[2..]);
    assert_eq!(without_mark.code, Some(1));
    assert_contains(&without_mark.stderr, &["standard input: line 1 is not UTF-8 text; save the file as UTF-8"]);
    let latin_1 = test_rule("mail-queue", [b"# caf\xe9\n", text.as_bytes()].concat());
    assert_eq!(latin_1.stdout, plain.stdout);
    assert_contains(&latin_1.stderr, &["warning: standard input: line 1 is not UTF-8 text"]);
}

#[test]
fn test_rule_skips_invalid_lines_and_crosses_long_gaps() {
    let text = depths("mail", &[150; 3]) + "queue_depth{ 1\nqueue_depth{queue=\"mail\"} 1 221845392000000\n";
    let Ended { code, stdout, stderr } = test_rule("mail-queue", text);
    assert_eq!(code, Some(0), "{stderr}");
    assert_contains(&stderr, &["skipped standard input, line 4, column"]);
    assert_contains(&stdout, &["has no recent data", "9000-01-01 00:00:00 UTC  closes"]);
}

#[test]
fn test_rule_distinguishes_no_match_from_no_issue() {
    for (name, data, code, message) in [
        ("mail-queue", depths("mail", &[1, 150]), 0, "but not for long enough"),
        ("mail-queue", depths("Mail", &[150]), 1, "`queue_depth` has the labels queue (\"Mail\")"),
        ("mail-queue", "queue_dept 1\n".to_owned(), 1, "no metric `queue_depth`; did you mean `queue_dept`?"),
        ("mail-queue", String::new(), 1, "has no samples and no log lines"),
        ("payment-errors", "payment 1 failed\n".to_owned(), 0, "No issue would open."),
        ("payment-errors", "payment 1 succeeded\n".to_owned(), 1, "payment-errors matches nothing"),
        ("mail-que", String::new(), 2, "did you mean `mail-queue`?"),
    ] {
        let ended = test_rule(name, data);
        assert_eq!(ended.code, Some(code), "{ended:?}");
        assert_contains(&(ended.stdout + &ended.stderr), &[message]);
    }
}

#[test]
fn test_rule_shows_when_the_issue_of_a_log_closes() {
    let line = |time: &str| format!("2026-01-01T{time}Z payment 7 failed\n");
    let Ended { stdout, .. } = test_rule("payment-errors", ["01:00:00", "02:00:00", "02:00:10"].map(line).concat());
    assert_contains(&stdout, &["02:00:10 UTC  opens", "payment 7 failed", "The log ends here", "1 opened, 1 closed"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn lists_saves_and_probes_the_series_of_a_cluster() {
    let cluster = Cluster::builder().insecure().build();
    let nodes = cluster.serve().await.expect("free ports");
    let source = format!("[[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\nnodes = {:?}\n", nodes.urls());
    let rule = |name: &str, keys: &str| format!("[[rule]]\nname = \"{name}\"\nopen = {{ above = 0 }}\n{keys}\n");
    let site = Site::new(&format!("{CONSOLE}{source}"));

    let Ended { code, stdout: copied, stderr } = site.run(&["metrics", "KurrentDB_check*ts"]);
    assert_eq!(code, Some(0), "{stderr}");
    for node in 1..=3 {
        assert_contains(&copied, &[&format!("node {} of cluster orders", nodes.address(node))]);
    }
    assert_contains(&site.run(&["metrics", "usage"]).stdout, &["metric = \"tidegate.disk_usage\""]);
    assert_contains(&site.run(&["metrics", "kurrentdb.chekpoints"]).stderr, &["did you mean `kurrentdb.checkpoints`"]);
    let saved = site.write("saved.jsonl", site.run(&["metrics", "--json"]).stdout);
    assert!(!site.path("state").exists());

    let rules = [
        rule("copied", &copied.lines().take(2).collect::<Vec<_>>().join("\n")),
        rule("rate", "rate = \"kurrentdb.checkpoints\""),
        rule("ratio", "metric = \"tidegate.disk_usage\""),
        rule("typo", "metric = \"kurrentdb.chekpoints\""),
        rule("label", "metric = \"kurrentdb.checkpoints\"\nmatch = 'nam=\"writer\"'"),
    ];
    let site = Site::new(&format!("{CONSOLE}{source}{}", rules.concat()));
    let report = site.succeed(&["check", "--probe"]);
    assert_contains(&report, &["copied:\n  ok           matches 3 series", "rate:\n  ok", "ratio:\n  ok"]);
    assert_contains(&report, &["typo matches no series", "did you mean `kurrentdb.checkpoints`?"]);
    assert_contains(&report, &["label matches no series", "has the labels", " name (\""]);
    assert_contains(&site.succeed(&["test-rule", "copied", saved.to_str().expect("UTF-8")]), &["3 opened"]);
}

#[test]
fn metrics_reports_a_target_that_fails() {
    let port = ClosedPort::reserve();
    let source = format!("[[source]]\ntype = \"prometheus\"\ncluster = \"shop\"\ntargets = [\"{}\"]\n", port.url());
    let Ended { code, stderr, .. } = Site::new(&format!("{CONSOLE}{source}")).run(&["metrics", "queue"]);
    assert_eq!(code, Some(1));
    assert_contains(&stderr, &[&format!("not measured: node {} of cluster shop", port.address()), "refused"]);
}

/// Starts a target with one series of `queue_depth`.
async fn queue_target() -> Server {
    Server::start(|_| server::text(200, "queue_depth{queue=\"mail\"} 150\n")).await
}

fn prometheus(targets: &[String]) -> String {
    format!("[[source]]\ntype = \"prometheus\"\ncluster = \"shop\"\ntargets = {targets:?}\ninterval = \"2s\"\n")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn samples_of_a_target_are_listed_and_reach_a_sink() {
    let target = queue_target().await;
    let site = Site::new(&format!("{CONSOLE}source = [\"metrics\"]\n{}", prometheus(&[target.url()])));
    let series = format!("match = 'queue=\"mail\"'  # 150, node {} of cluster shop", target.address());
    assert_contains(&site.succeed(&["metrics", "queue"]), &["metric = \"queue_depth\"", &series]);
    let agent = site.start();
    wait_until("the sample", || agent.output().contains("queue_depth = 150")).await;
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn probe_reports_half_a_ratio_and_a_rule_whose_target_may_be_down() {
    let (target, port) = (queue_target().await, ClosedPort::reserve());
    let rule = |name: &str, keys: &str| format!("[[rule]]\nname = \"{name}\"\nopen = {{ above = 0 }}\n{keys}\n");
    let ratio = |queue: &str| {
        format!("rate = \"queue_depth\"\ndivided_by = \"queue_depth\"\ndivided_by_match = 'queue=\"{queue}\"'")
    };
    let rules = rule("both", &ratio("mail")) + &rule("half", &ratio("all")) + &rule("jobs", "metric = \"jobs\"");
    let probe = |targets: &[String]| {
        let ended = Site::new(&format!("{CONSOLE}{}{rules}", prometheus(targets))).run(&["check", "--probe"]);
        ended.stdout + &ended.stderr
    };
    assert_contains(&probe(&[target.url()]), &["both:\n  ok", "half matches no series", "no metric `jobs`"]);
    let report = probe(&[target.url(), port.url()]);
    assert_contains(&report, &["both:\n  ok", "jobs was not checked"]);
    assert!(!report.contains("no metric"), "{report}");
}

#[test]
fn test_rule_plays_the_gaps_that_metrics_saves() {
    let port = ClosedPort::reserve();
    let rule = "[[rule]]\nname = \"gone\"\nmetric = \"queue_depth\"\nopen = { absent = \"1m\" }\n";
    let site = Site::new(&format!("{CONSOLE}{}{rule}", prometheus(&[port.url()]).replace("2s", "100ms")));
    let mut metrics = Process::of(site.command(&["metrics", "--for", "1m"]).spawn().expect("started"));
    let (mut sample, mut gap) = (Value::Null, Value::Null);
    while sample.is_null() || gap.is_null() {
        let line = metrics.read_json();
        if line["type"] == "gap" { gap = line } else { sample = line }
    }
    let play = |during_failure: &Value| {
        let line = |round: u32| {
            let mut line = if round == 0 { sample.clone() } else { during_failure.clone() };
            if round == 0 {
                line["name"] = "queue_depth".into();
            }
            line["at"] = format!("2026-01-01T00:0{}:{}0Z", round / 2, round % 2 * 3).into();
            format!("{line}\n")
        };
        let file = site.write("saved.jsonl", (0..8).map(line).collect::<Vec<_>>().concat());
        site.succeed(&["test-rule", "gone", file.to_str().expect("UTF-8")])
    };
    assert_contains(&play(&gap), &["No issue would open."]);
    assert_contains(&play(&sample), &["1 opened"]);
}

#[tokio::test]
async fn a_rule_on_a_listed_ratio_opens_in_the_agent() {
    let rule = "[[rule]]\nname = \"busy\"\nmetric = \"tidegate.memory_usage\"\nopen = { above = 0 }\n";
    let site = Site::new(&format!("{CONSOLE}[[source]]\ntype = \"host\"\n{rule}"));
    let agent = site.start();
    wait_until("the issue", || agent.output().contains("busy, episode")).await;
    assert_contains(&site.run(&["metrics", "memory"]).stdout, &["metric = \"tidegate.memory_usage\""]);
    agent.stop().await;
}

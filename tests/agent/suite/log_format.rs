//! The log as JSON.

use rustix::process::Signal;
use serde_json::Value;
use tidegate_testkit::acceptance::ClosedPort;

use crate::common::site::Site;
use crate::common::{Ended, Process, assert_contains, tidegate};

fn parse(log: &str) -> Vec<Value> {
    log.lines().map(|line| serde_json::from_str(line).unwrap_or_else(|_| panic!("not JSON: {line}"))).collect()
}

#[test]
fn each_line_from_start_to_stop_is_json_without_secrets() {
    let port = ClosedPort::reserve();
    let site = Site::new(&format!(
        "[[source]]\ntype = \"host\"\ninterval = \"100ms\"\n\n[detector.memory-usage]\nopen = {{ above = 0.000001 }}\n\n\
         [[integration]]\nname = \"ops\"\nsink = \"webhook\"\nurl = \"{}/hook?token=hidden-word\"\n",
        port.url()
    ));
    let mut command = site.command(&["run", "--log-format", "json"]);
    let mut process = Process::of(command.env("TIDEGATE_LOG_FORMAT", "text").spawn().expect("started"));
    let mut log = process.read_log_until("\"integration\":\"ops\"");
    process.signal(Signal::HUP);
    log += &process.read_log_until("eloaded");
    process.signal(Signal::TERM);
    log += &process.wait().stderr;
    assert_contains(&log, &["Press Ctrl-C", "Stopped by SIGTERM"]);
    assert!(!log.contains("hidden-word"), "{log}");
    let lines = parse(&log);
    let opened =
        lines.iter().find(|line| line["message"].as_str().is_some_and(|text| text.starts_with("issue opened")));
    let opened = opened.expect("an issue");
    assert!(opened["level"] == "INFO" && opened["fields"]["severity"].is_string(), "{opened}");
}

#[test]
fn the_variable_sets_the_format_also_of_errors() {
    let run = |format| Ended::of(tidegate(&["run", "missing.toml"]).env("TIDEGATE_LOG_FORMAT", format));
    assert_eq!(parse(&run("JSON").stderr)[0]["level"], "ERROR");
    assert_contains(&run("yaml").stderr, &["TIDEGATE_LOG_FORMAT is \"yaml\"; use text or json"]);
}

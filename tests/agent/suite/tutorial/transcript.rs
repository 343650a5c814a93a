//! Compares output with the expected files. They have real figures, and those that differ between runs are ignored.

use std::fs;
use std::path::{Path, PathBuf};

use regex::Regex;
use serde_json::Value;

use super::services::{FOLLOWER, Services};
use crate::common::Ended;
use crate::manual::ROOT;

/// The episodes, times, durations, ports, versions and rates, and the error of a request that a stopping node interrupts.
const VARIABLE: [&str; 7] = [
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}",
    r"\d{4}-\d\d-\d\d([ T][\d:.]+)?",
    r"\d+ d( \d+ h)?\b|(\d+ min )?\d+ m?s\b|\b1 min\b",
    r"127\.0\.0\.1:\d{5}",
    r"\b0\.\d+\.\d+( \(.*\))?",
    r"after_ms=\d+|event \d+|[\d.]+ (Ki)?B\b",
    r"cause=.cannot read .*",
];

pub(super) struct Transcript {
    /// The addresses and paths of this run, with their names in the tutorial.
    names: Vec<(String, String)>,
    variable: Regex,
}

impl Transcript {
    pub(super) fn new(services: &Services, directory: &Path) -> Self {
        let mut names = vec![
            (services.status_port.address().to_string(), "127.0.0.1:2115".to_owned()),
            // The real service's file needs no flag.
            (format!(" --config {}", directory.join("tidegate.toml").display()), String::new()),
            (directory.display().to_string(), "/home/anna/tidegate".to_owned()),
            ("on 127.0.0.1: ".to_owned(), format!("on node{FOLLOWER}: ")),
        ];
        for node in 1..=services.cluster.size() {
            let (address, name) = (services.nodes.address(node).to_string(), format!("node{node}:2113"));
            // A column keeps its width.
            names.push((format!("{address}  "), format!("{name:0$}  ", address.len())));
            names.push((address.replace(':', "_3A"), name.replace(':', "_3A")));
            names.push((address, name));
        }
        Self { names, variable: Regex::new(&VARIABLE.join("|")).expect("valid") }
    }

    pub(super) fn check_command(&self, name: &str, line: &str, ended: &Ended) {
        assert_eq!(ended.code, Some(0), "{line}: {ended:?}");
        self.check(name, &format!("$ {line}\n[stderr]\n{}[stdout]\n{}", ended.stderr, ended.stdout));
    }

    pub(super) fn check(&self, name: &str, text: &str) {
        let text = self.names.iter().fold(text.to_owned(), |text, (own, name)| text.replace(own, name));
        let text: String = text.lines().flat_map(|line| [line.trim_end(), "\n"]).collect();
        let (found, saved) = (self.constant_part(&text), self.constant_part(&expected(name)));
        if found != saved && std::env::var_os("TIDEGATE_GOLDEN").is_some() {
            return fs::write(path(name), text).expect("written");
        }
        let difference = found.iter().zip(&saved).find(|(found, saved)| found != saved);
        assert!(found == saved, "{name}.txt differs at {difference:#?}:\n{text}");
    }

    /// Returns the lines without the variable figures, and without the padding that depends on them.
    fn constant_part(&self, text: &str) -> Vec<String> {
        let text = self.variable.replace_all(text, "…");
        let lines = text.lines().filter(|line| !is_about_load(line));
        let mut lines: Vec<String> = lines.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        // The agent polls in parallel, so its log lines have no fixed order.
        lines.chunk_by_mut(|one, next| one.starts_with("…Z") && next.starts_with("…Z")).for_each(<[String]>::sort);
        // It logs each new cause, so an interrupted request adds a line before the refused ones.
        lines.dedup_by(|one, other| one == other && one.contains("measurements are missing"));
        lines
    }
}

/// Returns whether a busy test machine causes this log line: a blocked thread, or a late response of a running node.
fn is_about_load(line: &str) -> bool {
    let is_about_request = line.contains("coverage: measurements") && !line.contains("cause=");
    line.contains("tidegate_router::guard") || (is_about_request && !line.contains(&format!("node{FOLLOWER}")))
}

fn path(name: &str) -> PathBuf {
    Path::new(ROOT).join(format!("tests/agent/suite/tutorial/expected/{name}.txt"))
}

pub(super) fn expected(name: &str) -> String {
    fs::read_to_string(path(name)).unwrap_or_default()
}

/// Returns the standard output in the file of a command.
pub(super) fn stdout(file: &str) -> &str {
    file.split_once("[stdout]\n").expect("a command").1
}

/// Returns the texts of a message as Slack shows them.
pub(super) fn slack_text(message: &Value) -> String {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let blocks = [list(&message["blocks"]), list(&message["attachments"][0]["blocks"])].concat();
    let parts = blocks
        .iter()
        .flat_map(|block| [vec![block["text"].clone()], list(&block["fields"]), list(&block["elements"])].concat());
    let parts: Vec<Value> = if blocks.is_empty() { vec![message.clone()] } else { parts.collect() };
    parts
        .iter()
        .filter_map(|part| part["text"].as_str())
        .map(|text| text.replace("*\n", ": ").replace('*', "") + "\n")
        .collect()
}

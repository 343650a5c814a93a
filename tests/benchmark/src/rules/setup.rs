//! A running program with its targets, rules and receiver.

use std::fmt::Write as _;
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::receiver::Receiver;
use crate::http::Server;
use crate::process::{Process, reserve_address};

/// The content type of the targets.
pub(super) const TEXT: &str = "text/plain; version=0.0.4";

#[derive(Clone, Copy)]
pub(super) enum Program {
    Prometheus,
    Tidegate,
}

impl Program {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Prometheus => "Prometheus",
            Self::Tidegate => "tidegate",
        }
    }
}

/// A rule in the languages of both programs.
pub(super) struct Rule {
    pub(super) name: String,
    /// The expression of Prometheus, and its `for`.
    pub(super) query: (String, &'static str),
    /// The keys of `[[rule]]`. Empty for an issue that tidegate opens without a rule.
    pub(super) keys: String,
}

pub(super) struct Setup {
    pub(super) process: Process,
    pub(super) receiver: Receiver,
    _rule_file: Option<NamedTempFile>,
}

impl Setup {
    pub(super) fn start(program: Program, targets: &[Server], interval: Duration, rules: &[Rule]) -> Self {
        let interval = format!("{}s", interval.as_secs());
        match program {
            Program::Prometheus => Self::prometheus(targets, &interval, rules),
            Program::Tidegate => Self::agent(targets, &interval, rules),
        }
    }

    fn agent(targets: &[Server], interval: &str, rules: &[Rule]) -> Self {
        let receiver = Receiver::start();
        let targets: Vec<String> = targets.iter().map(|target| format!("http://{}/metrics", target.address)).collect();
        let mut config = format!(
            "[[source]]\ntype = 'prometheus'\ncluster = 'shop'\ntargets = {targets:?}\ninterval = '{interval}'\n\
             [[integration]]\nname = 'hook'\nsink = 'webhook'\nurl = 'http://{}/'\n",
            receiver.address()
        );
        for Rule { name, keys, .. } in rules.iter().filter(|rule| !rule.keys.is_empty()) {
            let _ = writeln!(config, "[[rule]]\nname = '{name}'\n{keys}");
        }
        Self { process: Process::agent(reserve_address(), &config), receiver, _rule_file: None }
    }

    /// Starts Prometheus. Its files are JSON, which is valid YAML.
    fn prometheus(targets: &[Server], interval: &str, rules: &[Rule]) -> Self {
        let receiver = Receiver::start();
        let rule = |rule: &Rule| json!({"alert": rule.name, "expr": rule.query.0, "for": rule.query.1});
        let groups = json!({"groups": [{"name": "all", "rules": rules.iter().map(rule).collect::<Value>()}]});
        let rule_file = NamedTempFile::new().expect("a file");
        std::fs::write(&rule_file, groups.to_string()).expect("written");
        let targets: Value = targets.iter().map(|target| target.address.to_string()).collect();
        let config = json!({
            "global": {"scrape_interval": interval, "evaluation_interval": interval},
            "rule_files": [rule_file.path()],
            "alerting": {"alertmanagers": [{"static_configs": [{"targets": [receiver.address()]}]}]},
            "scrape_configs": [{"job_name": "shop", "static_configs": [{"targets": targets}]}],
        });
        let listen = format!("--web.listen-address={}", reserve_address());
        let arguments = ["--config.file=config", "--storage.tsdb.path=data", &listen];
        let process = Process::start("prometheus", &arguments, &config.to_string());
        Self { process, receiver, _rule_file: Some(rule_file) }
    }
}

//! Compares requests with files in `tests/golden`, and the issue that most of them are about.

use std::path::Path;

use bytes::Bytes;
use chrono::TimeDelta;
use http::Request;
use serde_json::{Map, Value, json};
use tidegate_event::{EpisodeId, Facts, Guide, IssueEvent, IssueKey, IssueState, Reading, Resource, Severity};
use tidegate_testkit::sample;

/// How the requests of a sink are written to files.
pub struct Golden {
    /// The only header marked as sensitive.
    pub sensitive: Option<&'static str>,
    /// Secrets, each with its replacement.
    pub masks: &'static [(&'static str, &'static str)],
}

impl Golden {
    /// Compares `request` with the file `name`. With `TIDEGATE_GOLDEN` set, writes the file instead.
    #[track_caller]
    pub fn check(&self, name: &str, request: &Request<Bytes>) {
        // Cargo runs a test in the folder of its crate.
        let path = Path::new("tests/golden").join(format!("{name}.json"));
        let text = format!("{:#}\n", self.to_json(request));
        let text = self.masks.iter().fold(text, |text, (secret, mask)| text.replace(secret, mask));
        if std::env::var_os("TIDEGATE_GOLDEN").is_some() {
            std::fs::write(&path, &text).expect("the file is written");
        }
        let expected = std::fs::read_to_string(&path).unwrap_or_default();
        assert_eq!(text, expected, "the request differs from {name}.json");
    }

    fn to_json(&self, request: &Request<Bytes>) -> Value {
        let headers = request.headers().iter().map(|(name, value)| {
            assert_eq!(value.is_sensitive(), Some(name.as_str()) == self.sensitive, "{name}");
            (name.to_string(), value.to_str().expect("text").into())
        });
        let headers: Map<String, Value> = headers.collect();
        let text = || Value::from(std::str::from_utf8(request.body()).expect("text"));
        let body = serde_json::from_slice(request.body()).unwrap_or_else(|_| text());
        let (method, url) = (request.method().as_str(), request.uri().to_string());
        let mut json = json!({ "method": method, "url": url, "headers": headers, "body": body });
        json.sort_all_objects(); // for `preserve_order`
        json
    }
}

/// Returns an open issue about a full disk.
pub fn disk(cause: &str) -> IssueEvent {
    let node = Resource::new().with_cluster("orders").with_node("10.0.0.1:2113");
    let issue = IssueEvent {
        key: IssueKey::new("disk-usage", node.with_part("/var")),
        episode: EpisodeId::new(sample::at(), [7; 10]),
        sequence: 1,
        state: IssueState::Open,
        severity: Severity::Warning,
        summary: "Disk over 80 % full at /var on node 10.0.0.1:2113 of cluster orders".to_owned(),
        cause: cause.to_owned(),
        remedy: "Remove data, run a scavenge, or move to a larger disk.".into(),
        evidence: vec![
            Reading::new("tidegate.disk_usage", 0.8246, "1").with_limit(0.8),
            Reading::new("system.filesystem.used", 442_703_754_854.4, "By"),
        ],
        stale: false,
        opened_at: sample::at(),
        at: sample::at(),
        facts: Facts::default(),
    };
    issue.with_guide(Guide::page("https://tidegate.example.com/guide").expect("valid"))
}

/// Returns the event `sequence` of the same issue, `minutes` later.
pub fn later(issue: IssueEvent, minutes: i64, sequence: u32) -> IssueEvent {
    IssueEvent { at: issue.at + TimeDelta::minutes(minutes), sequence, ..issue }
}

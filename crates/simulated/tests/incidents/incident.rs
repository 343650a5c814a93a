//! The lines of a recorded incident.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::{self, File};
use std::{env, io};

use chrono::{DateTime, Utc};
use flate2::read::GzDecoder;
use serde_json::Value;
use tidegate_simulated::Recording;

use crate::setup::RECORDED;

pub(crate) struct Incident {
    /// The time of second 0.
    pub(crate) started: DateTime<Utc>,
    /// In order of time.
    lines: Vec<Line>,
}

struct Line {
    at: f64,
    /// The text after the field `at`, which comes first.
    rest: String,
}

impl Incident {
    pub(crate) fn read(name: &str) -> Self {
        let text = if let Ok(folder) = env::var("INCIDENTS_DIR") {
            fs::read_to_string(format!("{folder}/{name}.jsonl"))
        } else {
            let path = format!("{}/tests/incidents/data/{name}.jsonl.gz", env!("CARGO_MANIFEST_DIR"));
            File::open(path).map(GzDecoder::new).and_then(io::read_to_string)
        };
        let mut lines: Vec<Line> = text.expect(name).lines().map(|line| Line::parse(line).expect(line)).collect();
        let started = lines[0].fields()["started"].as_str().and_then(|time| time.parse().ok());
        lines.sort_by(|one, other| one.at.total_cmp(&other.at));
        Self { started: started.expect("`started` in the first line"), lines }
    }

    /// Removes the responses that only a user in `$ops` gets.
    pub(crate) fn remove_options(&mut self) {
        self.lines.retain(|line| !line.rest.contains("\"/info/options\""));
    }

    /// Returns the second of the last line.
    pub(crate) fn end(&self) -> f64 {
        self.lines.last().map_or(0.0, |line| line.at)
    }

    pub(crate) fn events(&self) -> impl Iterator<Item = (i64, String)> {
        let events = self.lines.iter().filter(|line| line.rest.starts_with("\"event\""));
        #[expect(clippy::cast_possible_truncation, reason = "some hours")]
        events.map(|line| (line.at.round() as i64, line.fields()["event"].as_str().expect("a text").to_owned()))
    }

    /// Returns the recording from the second `start` on, with the responses that are valid then. The addresses
    /// of its nodes start with `network`.
    pub(crate) fn recording_from(&self, start: f64, network: &str) -> Recording {
        let (earlier, later) = self.lines.split_at(self.lines.partition_point(|line| line.at <= start));
        let mut valid = BTreeMap::new();
        for line in earlier {
            let fields = line.fields();
            if fields["log"].is_null() {
                valid.insert((fields["node"].to_string(), fields["path"].to_string()), line);
            }
        }
        let mut text = String::new();
        for line in valid.into_values().chain(later) {
            let _ = writeln!(text, "{{\"at\":{},{}", line.at.max(start), line.rest);
        }
        Recording::parse(&text.replace(RECORDED, network)).expect("a valid recording")
    }
}

impl Line {
    fn parse(text: &str) -> Option<Self> {
        let (at, rest) = text.strip_prefix("{\"at\":")?.split_once(',')?;
        Some(Self { at: at.parse().ok()?, rest: rest.to_owned() })
    }

    fn fields(&self) -> Value {
        serde_json::from_str(&format!("{{{}", self.rest)).expect("JSON")
    }
}

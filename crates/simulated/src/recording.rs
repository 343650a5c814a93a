use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::Value;
use tidegate_base::text::{Decoded, decode};
use tidegate_event::Name;
use tidegate_mock_kurrentdb::{Recorded, Reply};

use crate::scenario::METRICS_INTERVAL;
use crate::{Scene, SimulatedError, SimulatedErrorKind};

mod addresses;
mod line;
mod recorder;
mod replay;
#[cfg(test)]
mod tests;

pub use recorder::Recorder;
pub(crate) use replay::Replay;

/// The time before the recording, in which the source learns the size of the healthy cluster.
const BEFORE: Duration = Duration::from_secs(90);
/// The time after the recording, in which issues close.
const AFTER: Duration = Duration::from_mins(2);
/// The longest time without a change that is replayed. Detectors consider the last 15 minutes.
const LONGEST_PAUSE: Duration = Duration::from_mins(20);
const METRICS_PATH: &str = "/metrics";
/// The field in the gossip that shows whether a node has processed all that it has written.
const CHASER: &str = "chaserCheckpoint";
/// The first bytes of gzip, xz, zstd and zip files.
const COMPRESSED: [&[u8]; 4] = [b"\x1f\x8b", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd", b"PK\x03\x04"];
/// The most nodes that the KurrentDB source polls.
const NODE_LIMIT: usize = 32;

/// A recording of a KurrentDB cluster: the responses of its nodes over time. A [`Recorder`] writes one,
/// [`ClusterBuilder::with_recording`](crate::ClusterBuilder::with_recording) replays it.
///
/// Each line of the file is a JSON object with the time `at`, in seconds since the start. A response is valid until the
/// next one of the same node and path. Paths without a line have the status 404.
///
/// | other fields | meaning |
/// |---|---|
/// | `node`, `gossip` | the response to `GET /gossip` |
/// | `node`, `status` | a response with this HTTP status |
/// | `node`, `error` | `connection refused`, `connection reset`, `no answer`, `TLS failed` or `invalid response` |
/// | `node`, `path`, `status`, `body` | the response for another path, such as `/metrics`; `took` is its duration in seconds, if any |
/// | `node`, `path`, `error` | one of the errors above, for this path only |
/// | `node`, `log` | a line of the node's log, as a JSON object |
/// | `node`, `certificate` | the expiry date of the certificate for new connections: `{"expires": "2027-01-31T00:00:00Z"}` |
/// | `time` or `started` | the date and time of the recording, before the first certificate |
/// | `event` | a description for readers, such as `the leader was restarted` |
#[derive(Debug)]
pub struct Recording {
    /// `host:port` of each node, sorted.
    nodes: Vec<Name>,
    /// In order of time.
    steps: Vec<Step>,
    /// The time of the replay in which the nodes report metrics. Repeated for longer, their counters would look like
    /// those of a node that is stuck.
    metrics: Range<Duration>,
}

#[derive(Debug)]
struct Step {
    at: Duration,
    change: Change,
}

#[derive(Debug, Clone)]
enum Change {
    /// The response of a node from now on.
    Response(Name, Recorded),
    /// The reply of a node for one path from now on.
    Path(Name, Name, Reply),
    /// A line in the log of a node.
    Log(Name, String),
    /// The expiry of a node's certificate.
    Certificate(Name, Expiry),
    Event(Name),
}

#[derive(Debug, Clone, Copy)]
enum Expiry {
    In(TimeDelta),
    /// The date of the recording is unknown.
    At(DateTime<Utc>),
}

impl Recording {
    /// Reads a recording from a file.
    ///
    /// # Errors
    /// If the file cannot be read, or a line is invalid.
    pub fn read(path: impl AsRef<Path>) -> Result<Self, SimulatedError> {
        let path = path.as_ref();
        let bytes =
            std::fs::read(path).map_err(|error| invalid(format!("{} cannot be read: {error}", path.display())))?;
        if COMPRESSED.iter().any(|start| bytes.starts_with(start)) {
            return Err(invalid(format!("{} is compressed; decompress it first", path.display())));
        }
        let Decoded { text, error } = decode(&bytes);
        // The last line may be cut off within a character.
        if let Some(error) = error
            && text.trim_end_matches('\u{fffd}').contains(['\u{fffd}', '\0'])
        {
            return Err(invalid(format!("{}: {error}", path.display())));
        }
        Self::parse(&text).map_err(|error| invalid(format!("{}: {error}", path.display())))
    }

    /// Parses the text of a recording. Ignores a last line that is cut off.
    ///
    /// # Errors
    /// If a line is invalid. The error has its number, the field, the value and what is valid.
    pub fn parse(text: &str) -> Result<Self, SimulatedError> {
        let mut steps = line::parse_all(text).map_err(invalid)?;
        if !steps.iter().any(|step| matches!(step.change, Change::Response(..) | Change::Path(..))) {
            let example = r#"{"at":0,"node":"10.0.0.1:2113","error":"connection refused"}"#;
            return Err(invalid(format!("the recording has no response of a node, such as {example}")));
        }
        let nodes: BTreeSet<Name> = steps.iter().filter_map(Step::node).cloned().collect();
        if nodes.len() > NODE_LIMIT {
            return Err(invalid(format!("the recording has {} nodes; the limit is {NODE_LIMIT}", nodes.len())));
        }
        // A response that took some seconds is written after later ones of other nodes.
        steps.sort_by_key(|step| step.at);
        shorten_pauses(&mut steps);
        let mut recording = Self { nodes: nodes.into_iter().collect(), steps, metrics: Range::default() };
        if let Some(last) = recording.steps.iter().rfind(|step| step.is_metrics()) {
            // The source must have the time to request the last metrics.
            let requested = BEFORE + last.at + Duration::from_secs(METRICS_INTERVAL.into());
            recording.metrics = BEFORE..recording.end().max(requested);
        }
        Ok(recording)
    }

    pub(crate) fn nodes(&self) -> &[Name] {
        &self.nodes
    }

    /// Returns the number of a node, from 1.
    fn number(&self, node: &Name) -> usize {
        self.nodes.partition_point(|other| other <= node)
    }

    /// Returns the duration with the time before and after the recording.
    pub(crate) fn duration(&self) -> Duration {
        self.end() + AFTER
    }

    fn end(&self) -> Duration {
        BEFORE + self.steps.last().map(|step| step.at).unwrap_or_default()
    }

    /// Returns whether the nodes report metrics at this time of the replay.
    pub(crate) fn has_metrics_at(&self, elapsed: Duration) -> bool {
        self.metrics.contains(&elapsed)
    }

    pub(crate) fn scenes(&self) -> Vec<Scene> {
        let scene = |at, title: &str| Scene { at, title: title.into() };
        let event = |step: &Step| match &step.change {
            Change::Event(title) => Some(scene(BEFORE + step.at, title)),
            _ => None,
        };
        let mut scenes = vec![
            scene(Duration::ZERO, "The nodes repeat their first responses"),
            scene(BEFORE, "The recording begins"),
        ];
        scenes.extend(self.steps.iter().filter_map(event));
        scenes.push(scene(self.end(), "The nodes repeat their last responses"));
        scenes
    }
}

impl Step {
    fn node(&self) -> Option<&Name> {
        match &self.change {
            Change::Response(node, _)
            | Change::Path(node, ..)
            | Change::Log(node, _)
            | Change::Certificate(node, _) => Some(node),
            Change::Event(_) => None,
        }
    }

    fn is_metrics(&self) -> bool {
        matches!(&self.change, Change::Path(_, path, _) if &**path == METRICS_PATH)
    }
}

/// Lets the recording start with the first step, and shortens long times without a change.
fn shorten_pauses(steps: &mut [Step]) {
    let mut last = steps.first().map(|step| step.at).unwrap_or_default();
    let mut skipped = last;
    for step in steps {
        skipped += step.at.saturating_sub(last).saturating_sub(LONGEST_PAUSE);
        last = step.at;
        step.at = step.at.saturating_sub(skipped);
    }
}

/// Removes these fields from each member in the gossip.
fn remove_from_members(gossip: &mut Value, names: &[&str]) {
    let members = gossip.get_mut("members").and_then(Value::as_array_mut).into_iter().flatten();
    for fields in members.filter_map(Value::as_object_mut) {
        fields.retain(|name, _| !names.contains(&&**name));
    }
}

fn invalid(context: String) -> SimulatedError {
    SimulatedError::new(SimulatedErrorKind::InvalidRecording, context)
}

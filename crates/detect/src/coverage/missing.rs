//! The table of missing data. The source status, the log and the summary at a stop all read it.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::{Name, Resource};

use super::tracker::MAX_RESOURCES;

/// The time after which a log, volume or consumer that its source no longer reports has ended.
const SILENCE: TimeDelta = TimeDelta::minutes(5);

/// An input that a source currently lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MissingData {
    /// The name of the source. It is empty for signals from the router's handle.
    pub source: Name,
    /// The resource without data.
    pub resource: Resource,
    /// The latest reason.
    pub reason: String,
    /// The time of the first report.
    pub since: DateTime<Utc>,
    /// Whether a request or file has failed repeatedly, which degrades the source.
    pub is_failing: bool,
}

/// A change in the table of missing data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DataChange {
    /// The resource lacks data, for this new reason.
    Missing(Resource, String),
    /// The data is available again.
    Restored(Resource),
}

/// A request or file of a source. One input can meet many needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Input {
    Gossip,
    /// The samples of a resource, such as a volume. This includes the gaps of custom sources.
    Samples,
    /// A Prometheus target or a node agent.
    Endpoint,
    /// A request to KurrentDB, by its path.
    Request(&'static str),
    Checkpoint,
    /// A log file, until its source reports whether the log as a whole is readable.
    LogFile,
    Log,
}

/// The rows of one source.
#[derive(Debug, Default)]
pub(super) struct MissingInputs {
    rows: BTreeMap<Input, BTreeMap<Resource, Row>>,
    /// The time of the current intake.
    pub(super) now: DateTime<Utc>,
    changes: Vec<DataChange>,
}

#[derive(Debug, Default)]
struct Row {
    reason: String,
    since: DateTime<Utc>,
    reported_at: DateTime<Utc>,
    is_failing: bool,
    /// The reason in the last [`DataChange`].
    announced: Option<String>,
}

impl MissingInputs {
    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(super) fn contains(&self, input: Input, resource: &Resource) -> bool {
        self.rows.get(&input).is_some_and(|rows| rows.contains_key(resource))
    }

    pub(super) fn resources(&self, input: Input) -> impl Iterator<Item = &Resource> {
        self.rows.get(&input).into_iter().flat_map(BTreeMap::keys)
    }

    pub(super) fn list(&self, source: &Name) -> impl Iterator<Item = MissingData> {
        self.rows.values().flatten().map(move |(resource, row)| MissingData {
            source: source.clone(),
            resource: resource.clone(),
            reason: row.reason.clone(),
            since: row.since,
            is_failing: row.is_failing,
        })
    }

    pub(super) fn fail(&mut self, input: Input, resource: &Resource, reason: &str) {
        let rows = self.rows.entry(input).or_default();
        if rows.len() < MAX_RESOURCES || rows.contains_key(resource) {
            let row = rows.entry(resource.clone()).or_insert_with(|| Row { since: self.now, ..Row::default() });
            reason.clone_into(&mut row.reason);
            self.repeat(input, resource);
        }
    }

    /// Records that an input is still missing, if it has a row.
    pub(super) fn repeat(&mut self, input: Input, resource: &Resource) {
        if let Some(row) = self.rows.get_mut(&input).and_then(|rows| rows.get_mut(resource)) {
            row.reported_at = self.now;
            row.is_failing = row.since != self.now;
        }
    }

    /// Records that the request works, although its response omits the samples of a resource.
    pub(super) fn set_omitted(&mut self, resource: &Resource) {
        if let Some(row) = self.rows.get_mut(&Input::Samples).and_then(|rows| rows.get_mut(resource)) {
            row.is_failing = false;
        }
    }

    pub(super) fn restore(&mut self, input: Input, resource: &Resource) {
        if let Some((resource, row)) = self.rows.get_mut(&input).and_then(|rows| rows.remove_entry(resource)) {
            self.changes.extend(row.announced.map(|_| DataChange::Restored(resource)));
        }
    }

    /// Restores a part of a node. It allocates only while the input has rows.
    pub(super) fn restore_part(&mut self, input: Input, node: &Resource, part: &str) {
        if self.rows.contains_key(&input) {
            self.restore(input, &node.clone().with_part(part));
        }
    }

    /// Removes a resource and everything that belongs to it.
    pub(super) fn remove(&mut self, removed: &Resource) {
        for rows in self.rows.values_mut() {
            rows.retain(|resource, _| !removed.covers(resource));
        }
    }

    /// Ends an intake, and returns its changes.
    pub(super) fn finish(&mut self) -> Vec<DataChange> {
        for (input, rows) in &mut self.rows {
            let can_end = |resource: &Resource| matches!(input, Input::Log | Input::Checkpoint) || is_volume(resource);
            rows.retain(|resource, row| !can_end(resource) || self.now - row.reported_at < SILENCE);
            for (resource, row) in rows {
                // A source need not repeat a gap.
                let is_due = row.is_failing || matches!(input, Input::Samples | Input::Endpoint);
                if is_due && row.announced.as_ref() != Some(&row.reason) {
                    row.announced = Some(row.reason.clone());
                    self.changes.push(DataChange::Missing(resource.clone(), row.reason.clone()));
                }
            }
        }
        self.rows.retain(|_, rows| !rows.is_empty());
        std::mem::take(&mut self.changes)
    }
}

pub(super) fn is_volume(resource: &Resource) -> bool {
    resource.part.as_ref().is_some_and(|part| part.starts_with('/'))
}

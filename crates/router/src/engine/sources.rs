//! The state of the sources, and the issue for a source that is unavailable.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::SourcePosition;
use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::{Cursor, IssueKey, Name, Resource, Severity};
use tidegate_source::{Source, SourceError};
use tidegate_store::Change;
use tokio::sync::watch;

use super::Engine;
use super::error_text::source_error_text;
use crate::SOURCE_UNAVAILABLE;

/// How long a source must work after a failure until its issue closes.
const STEADY: TimeDelta = TimeDelta::minutes(1);

/// A source with its configured resources.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct SourceState {
    pub(crate) source: Arc<dyn Source>,
    pub(crate) name: Name,
    pub(super) resources: Vec<Resource>,
    /// Whether it is closed while all of them are retired.
    is_polled: bool,
    /// Since when it is unavailable, and why.
    pub(super) unavailable: Option<(DateTime<Utc>, String)>,
    /// When it was opened; `None` after a failure.
    pub(super) opened_at: Option<DateTime<Utc>>,
    /// When it last submitted data.
    pub(super) last_data_at: Option<DateTime<Utc>>,
    /// Whether there is an issue for it.
    pub(super) has_issue: bool,
    pub(super) has_ended: bool,
    /// Whether it is closed because all its resources are retired.
    pub(super) resting: watch::Sender<bool>,
    /// The number of its last position.
    pub(super) number: u64,
    pub(super) cursor: Option<Cursor>,
    /// Whether it has submitted lines that its position may cover. Samples without a cursor or an acknowledgement can be
    /// dropped, so they do not count.
    pub(super) has_covered_lines: bool,
    /// A position that the state does not have yet.
    pub(super) unsaved: Option<Change>,
    /// The number of the last position that was passed to the state.
    saved_number: u64,
}

impl SourceState {
    pub(crate) fn new(source: Arc<dyn Source>, resources: Vec<Resource>, is_polled: bool) -> Self {
        Self {
            name: source.name().into(),
            source,
            resources,
            is_polled,
            unavailable: None,
            opened_at: None,
            last_data_at: None,
            has_issue: false,
            has_ended: false,
            resting: watch::Sender::new(false),
            number: 0,
            cursor: None,
            has_covered_lines: false,
            unsaved: None,
            saved_number: 0,
        }
    }

    /// Adds a position to the next save, unless the state has a later one.
    pub(super) fn save_position(&mut self, number: u64, cursor: Cursor) {
        if number > self.saved_number {
            self.saved_number = number;
            self.unsaved = Some(SourcePosition::change(&self.name, number, cursor));
        }
    }

    /// Returns the key of its issue, without the shard. The issue belongs to a cluster if all resources do.
    pub(super) fn issue_key(&self) -> IssueKey {
        let mut clusters = self.resources.iter().map(|resource| resource.cluster.clone());
        let first = clusters.next().flatten();
        let cluster = first.filter(|first| clusters.all(|cluster| cluster.as_ref() == Some(first)));
        IssueKey::new(SOURCE_UNAVAILABLE, Resource { cluster, node: None, part: Some(self.name.clone()) })
    }
}

impl Engine {
    pub(super) fn source_failed(&mut self, source: usize, error: &SourceError) {
        let now = self.now();
        let Some(source) = self.sources.get_mut(source).filter(|source| !*source.resting.borrow()) else { return };
        let why = source_error_text(error);
        tracing::warn!(source = %source.name, why, "the source is unavailable; trying again with backoff");
        source.opened_at = None;
        source.has_issue = true;
        let since = source.unavailable.as_ref().map_or(now, |(since, _)| *since);
        source.unavailable = Some((since, why.clone()));
        let details = IssueDetails {
            severity: Severity::Error,
            summary: format!("Source {} is unavailable", source.name),
            cause: format!("Source {} cannot be read: {why}.", source.name),
            remedy: format!(
                "Check that the system or the files of source {} exist, and that tidegate has access to them. It tries \
                 again by itself.",
                source.name
            )
            .into(),
            evidence: Vec::new(),
        };
        let key = source.issue_key();
        self.report_own(key, Condition::Met(details));
    }

    /// Opens and closes polled sources when their resources are restored or retired.
    pub(super) fn update_resting(&mut self) {
        for index in 0..self.sources.len() {
            let ledger = &self.ledger;
            let source = &self.sources[index];
            let rests = source.is_polled
                && !source.resources.is_empty()
                && source.resources.iter().all(|resource| ledger.is_retired(resource));
            let has_changed = source.resting.send_if_modified(|resting| std::mem::replace(resting, rests) != rests);
            if has_changed && rests {
                tracing::info!(source = %source.name, "the source is closed, because all its resources are retired");
                self.source_recovered(index, "is closed, because all its resources are retired");
            }
        }
    }

    /// Closes the issue of a source.
    pub(super) fn source_recovered(&mut self, source: usize, how: &str) {
        let Some(source) = self.sources.get_mut(source) else { return };
        source.unavailable = None;
        if std::mem::take(&mut source.has_issue) {
            let key = source.issue_key();
            let condition = Condition::cleared(format!("Source {} {how}.", source.name));
            self.report_own(key, condition);
        }
    }

    /// Closes the issues of sources that have worked for a minute, even without an event.
    pub(super) fn check_sources(&mut self, now: DateTime<Utc>) {
        for index in 0..self.sources.len() {
            let source = &self.sources[index];
            if source.has_issue && source.opened_at.is_some_and(|opened_at| (now - opened_at).abs() >= STEADY) {
                self.source_recovered(index, "works again");
            }
        }
    }
}

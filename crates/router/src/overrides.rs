//! Other settings of a detector for some resources.
//!
//! Detectors do not implement overrides. This module runs one detector instance for each override, and keeps the findings of
//! the instance that applies. The labels of a part follow from its name (`event/src/kind/part.rs`), and the ledger adds the
//! labels of the source.

mod table;

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::internal::{Uncovered, Variation};
use tidegate_detect::{BlindSpot, Condition, Detector, Finding, Inputs, PendingIssue, RuleStatus};
use tidegate_event::internal::ResourceLabels;
use tidegate_event::internal::Trace;
use tidegate_event::{Event, IssueEvent, IssueKey, Labels, Name, Resource, Signal};

use self::table::{Row, Table};
use crate::Selector;

/// The start of saved progress with several detectors.
const PROGRESS_PREFIX: &str = "overrides ";
pub(crate) const TURNED_OFF: &str = "The detector is turned off for this resource.";

/// A detector whose settings depend on the [labels](IssueEvent::label_view) of an issue, without its severity. The first
/// override that matches applies.
///
/// Each override is a detector of the same kind with its own state. It reads all clusters unless it has a matcher on `cluster`.
///
/// ```
/// use tidegate_detect::{Rule, Threshold};
/// use tidegate_router::{Overrides, Selector};
///
/// let tolerant = Threshold::core_load().with_open(Rule::at_once(3.0)).build()?;
/// let load = Overrides::new(Threshold::core_load().build()?)
///     .with_override(Selector::new("cluster=batch".parse()?), tolerant)
///     .without(Selector::new("cluster=test".parse()?));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[must_use]
pub struct Overrides {
    table: Table,
    /// One for each row; `None` if it is turned off.
    detectors: Vec<Option<Box<dyn Detector>>>,
    /// The row of each open issue. Only the findings that open an issue have all its labels.
    owners: HashMap<IssueKey, usize>,
    turned_off: Uncovered,
}

impl Overrides {
    /// Starts with the detector for all resources without an override.
    pub fn new(default: impl Detector + 'static) -> Self {
        Self::with_default(default.kind().into(), Some(Box::new(default)))
    }

    /// Starts with a kind that is turned off for all resources without an override.
    pub fn turned_off(kind: impl Into<Name>) -> Self {
        Self::with_default(kind.into(), None)
    }

    fn with_default(kind: Name, default: Option<Box<dyn Detector>>) -> Self {
        let rows = vec![Row::new(Selector::default(), default.as_deref())];
        let table = Table { kind, rows, labels: ResourceLabels::default() };
        Self { table, detectors: vec![default], owners: HashMap::new(), turned_off: Uncovered::default() }
    }

    /// Uses another detector of the same kind for the selected issues.
    pub fn with_override(self, selector: Selector, detector: impl Detector + 'static) -> Self {
        self.with_row(selector, Some(Box::new(detector)))
    }

    /// Turns the detector off for the selected issues. Open ones close.
    pub fn without(self, selector: Selector) -> Self {
        self.with_row(selector, None)
    }

    fn with_row(mut self, selector: Selector, detector: Option<Box<dyn Detector>>) -> Self {
        let position = self.table.default_row();
        self.table.rows.insert(position, Row::new(selector, detector.as_deref()));
        self.detectors.insert(position, detector);
        self
    }

    /// Sets the labels of a resource for the matchers. They do not see those of [`Handle::set_labels`](crate::Handle::set_labels).
    pub fn with_labels(mut self, resource: Resource, labels: Labels) -> Self {
        self.table.labels.set(resource, labels);
        self
    }

    fn enabled(&self) -> impl DoubleEndedIterator<Item = (usize, &dyn Detector)> {
        self.detectors.iter().enumerate().filter_map(|(row, detector)| Some((row, detector.as_deref()?)))
    }

    /// Calls the detectors that may apply to a cluster, and keeps the findings of each for its own issues.
    fn call(
        &mut self,
        cluster: Option<&Name>,
        findings: &mut Vec<Finding>,
        call: impl Fn(&mut dyn Detector, &mut Vec<Finding>),
    ) {
        let mut new = Vec::new();
        for row in 0..self.detectors.len() {
            if let Some(detector) = self.detectors[row].as_deref_mut()
                && cluster.is_none_or(|cluster| self.table.rows[row].allows_cluster(cluster))
            {
                call(detector, &mut new);
                findings.extend(new.drain(..).filter(|finding| self.accept(row, finding)));
            }
        }
    }

    fn accept(&mut self, row: usize, Finding { key, condition, .. }: &Finding) -> bool {
        let is_own = self.owners.get(key).copied().unwrap_or_else(|| self.table.row_of(key)) == row;
        match condition {
            Condition::Met(_) if is_own => _ = self.owners.insert(key.clone(), row),
            Condition::Cleared { .. } if is_own => _ = self.owners.remove(key),
            _ => {}
        }
        is_own
    }

    /// Passes an issue from before the start to the detector that applies now.
    fn resume(&mut self, key: &IssueKey, signal: &Signal, findings: &mut Vec<Finding>) {
        let row = self.table.row_of(key);
        if let Some(detector) = &mut self.detectors[row] {
            self.owners.insert(key.clone(), row);
            detector.observe(signal, findings);
        } else {
            self.turned_off.add(key.clone(), TURNED_OFF);
        }
    }
}

#[deny(clippy::missing_trait_methods)]
impl Detector for Overrides {
    /// Returns `None`, because it has several detectors.
    fn wrapped(&self) -> Option<&dyn Detector> {
        None
    }

    fn wrapped_mut(&mut self) -> Option<&mut dyn Detector> {
        None
    }

    fn kind(&self) -> &str {
        &self.table.kind
    }

    fn inputs(&self) -> Inputs {
        self.enabled().map(|(_, detector)| detector.inputs()).fold(Inputs::none().with_fallback(false), Inputs::union)
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        let cluster = match signal {
            Signal::Event(Event::Issue(issue)) => return self.resume(&issue.key, signal, findings),
            Signal::Event(Event::Metric(sample)) => sample.resource.cluster.as_ref(),
            Signal::Event(Event::Log(record)) => record.resource.cluster.as_ref(),
            Signal::Views(views) => views.resource.cluster.as_ref(),
            Signal::Retired { resource, .. } => {
                self.owners.retain(|key, _| !resource.covers(key.resource()));
                None
            }
            Signal::Event(Event::Notification(_)) | Signal::Gap { .. } | Signal::Restored { .. } => None,
        };
        self.call(cluster, findings, |detector, findings| detector.observe(signal, findings));
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        self.turned_off.close(now, findings);
        self.call(None, findings, |detector, findings| detector.tick(now, findings));
    }

    fn metric_limit(&self) -> Option<(&str, f64)> {
        self.enabled().rev().find_map(|(_, detector)| detector.metric_limit())
    }

    fn variation(&self) -> Option<Arc<dyn Variation>> {
        Some(Arc::new(self.table.clone()))
    }

    fn status(&self) -> Option<RuleStatus> {
        let own_series = |(row, detector): (usize, &dyn Detector)| {
            let mut status = detector.status()?;
            status.series.retain(|series| self.table.row_at(&series.resource) == row);
            Some(status)
        };
        let mut all = self.enabled().filter_map(own_series);
        let mut status = all.next_back()?;
        status.series.extend(all.flat_map(|other| other.series));
        status.series.sort_by_key(|series| series.state);
        status.series.truncate(RuleStatus::MAX_SERIES);
        Some(status)
    }

    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        let own = |(row, detector): (usize, &dyn Detector)| {
            detector.pending(cluster).into_iter().filter(move |issue| self.table.row_at(&issue.resource) == row)
        };
        self.enabled().flat_map(own).collect()
    }

    fn trace(&self, issue: &IssueEvent) -> Option<Trace> {
        self.enabled().find_map(|(_, detector)| detector.trace(issue))
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.enabled().rev().find_map(|(_, detector)| detector.blind_spot())
    }

    fn save_progress(&self) -> Option<String> {
        let saved = |(row, detector): (usize, &dyn Detector)| {
            (self.table.rows[row].selector.to_string(), detector.save_progress().unwrap_or_default())
        };
        let all: BTreeMap<String, String> = self.enabled().rev().map(saved).collect();
        let text = serde_json::to_string(&all).ok().filter(|_| all.values().any(|text| !text.is_empty()))?;
        Some(format!("{PROGRESS_PREFIX}{text}"))
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        let all = parse_progress(saved).unwrap_or_default();
        // A new override continues where the default was.
        let of_default = default_progress(saved.to_owned());
        for (row, detector) in self.table.rows.iter().zip(&mut self.detectors) {
            let text = all.get(&row.selector.to_string()).unwrap_or(&of_default);
            if let Some(detector) = detector.as_mut().filter(|_| !text.is_empty()) {
                detector.restore_progress(text, pause);
            }
        }
    }

    fn step_clock(&mut self, step: TimeDelta) {
        self.detectors.iter_mut().flatten().for_each(|detector| detector.step_clock(step));
    }

    fn reports_silence(&self) -> bool {
        self.enabled().any(|(_, detector)| detector.reports_silence())
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.owners.remove(&issue.key);
        self.detectors.iter_mut().flatten().for_each(|detector| detector.forget_issue(issue));
    }
}

fn parse_progress(saved: &str) -> Option<BTreeMap<String, String>> {
    serde_json::from_str(saved.strip_prefix(PROGRESS_PREFIX)?).ok()
}

/// Returns the progress of a detector without that of its overrides.
pub(crate) fn default_progress(saved: String) -> String {
    parse_progress(&saved).and_then(|mut all| all.remove(&Selector::default().to_string())).unwrap_or(saved)
}

impl fmt::Debug for Overrides {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.table.fmt(f)
    }
}

//! Calls the detectors, and disables one that panics.

use std::panic::{AssertUnwindSafe, catch_unwind};

use chrono::{DateTime, Utc};
use tidegate_detect::{Condition, Detector, Finding, IssueDetails, Ledger};
use tidegate_event::{IssueKey, Name, Resource, Severity, Signal};

use super::readers::{Provenance, Readers};
use crate::DETECTOR_FAILING;
use crate::guard::panic_message;

/// The detectors that have not panicked.
pub(super) struct Detectors {
    list: Vec<Box<dyn Detector>>,
    readers: Readers,
}

/// The panic of a detector.
pub(super) struct Panic {
    pub(super) kind: Name,
    why: String,
}

impl Detectors {
    pub(super) fn new(list: Vec<Box<dyn Detector>>) -> Self {
        Self { readers: Readers::new(&list), list }
    }

    /// Returns the names of the metrics that the sources have sent.
    pub(super) fn received_metrics(&self) -> impl Iterator<Item = &str> {
        self.readers.received_metrics()
    }

    pub(super) fn require(&self, metric: &str) -> bool {
        self.readers.require(metric)
    }

    /// Returns whether an override turns off the detector of an issue.
    pub(super) fn is_turned_off(&self, issue: &IssueKey) -> bool {
        let of_kind = self.list.iter().filter(|detector| detector.kind() == &**issue.kind());
        let mut variations = of_kind.map(Detector::variation).peekable();
        variations.peek().is_some() && variations.all(|one| one.is_some_and(|one| one.is_turned_off(issue)))
    }

    /// Returns the threshold of a detector for a resource; `None` if it has none, or is turned off there.
    pub(super) fn threshold(&self, kind: &str, resource: &Resource) -> Option<f64> {
        let detector = self.list.iter().find(|detector| detector.kind() == kind)?;
        match detector.variation() {
            Some(overrides) => overrides.threshold(resource),
            None => detector.metric_limit().map(|(_, threshold)| threshold),
        }
    }

    /// Calls the readers of `signal`, or else all detectors. Drops those that panic, so that the others go on, and returns
    /// the panics.
    pub(super) fn call(
        &mut self,
        signal: Option<(&Signal, Provenance)>,
        findings: &mut Vec<Finding>,
        mut call: impl FnMut(&mut dyn Detector, &mut Vec<Finding>),
    ) -> Vec<Panic> {
        let mut panics = Vec::new();
        let (positions, new_metric) = signal.map_or((self.readers.all(), None), |(signal, _)| self.readers.of(signal));
        let provenance = signal.map(|(_, provenance)| provenance).unwrap_or_default();
        for &position in positions.iter().filter(|position| self.readers.accepts(**position, provenance)) {
            let Some(detector) = self.list.get_mut(position) else { continue };
            let known = findings.len();
            if let Err(panic) = catch_unwind(AssertUnwindSafe(|| call(&mut **detector, findings))) {
                findings.truncate(known);
                panics.push(Panic { kind: detector.kind().into(), why: panic_message(&*panic) });
            }
        }
        if let Some(name) = new_metric {
            self.readers.receive(name);
        }
        if !panics.is_empty() {
            self.list.retain(|detector| panics.iter().all(|panic| *panic.kind != *detector.kind()));
            self.readers = Readers::new(&self.list);
        }
        panics
    }
}

impl Panic {
    /// Returns the issue for the disabled detector, without the shard.
    pub(super) fn report(&self) -> (IssueKey, Condition) {
        let Self { kind, why } = self;
        tracing::error!(detector = %kind, why, "the detector has panicked and is disabled");
        let details = IssueDetails {
            severity: Severity::Error,
            summary: format!("Detector {kind} is disabled"),
            cause: format!(
                "Detector {kind} has failed with a panic: {}. It detects no issues until the next start.",
                why.trim_end_matches('.')
            ),
            remedy: format!("Report the panic to the author of detector {kind}, then restart the program.").into(),
            evidence: Vec::new(),
        };
        (IssueKey::new(DETECTOR_FAILING, Resource::new().with_part(kind.clone())), Condition::Met(details))
    }

    /// Returns the findings that mark the issues of the detector as stale.
    pub(super) fn stale_issues(&self, ledger: &Ledger, now: DateTime<Utc>) -> impl Iterator<Item = Finding> {
        let unknown = || Condition::Unknown { why: format!("Detector {} is disabled.", self.kind) };
        let issues = ledger.open().filter(|issue| *issue.key.kind() == self.kind);
        issues.map(move |issue| Finding::new(issue.key.clone(), unknown(), now))
    }
}

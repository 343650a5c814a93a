//! Calls the detectors, and disables one that panics.

use std::any::Any;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use tidegate_detect::{Condition, Detector, Finding, IssueDetails, RuleStatus};
use tidegate_event::{Event, IssueEvent, IssueKey, Name, Resource, Severity, Signal, text};

use super::Engine;
use super::readers::Readers;
use crate::DETECTOR_FAILING;

/// The maximum length of the message of a panic in an alert.
const MAX_MESSAGE: usize = 300;

/// The detectors that have not panicked.
pub(super) struct Detectors {
    list: Vec<Box<dyn Detector>>,
    readers: Readers,
}

impl Detectors {
    pub(super) fn new(list: Vec<Box<dyn Detector>>) -> Self {
        Self { readers: Readers::new(&list), list }
    }

    /// Calls the readers of `signal`, or else all detectors. Drops those that panic, so that the others go on, and returns
    /// their kinds and messages.
    fn call(
        &mut self,
        signal: Option<&Signal>,
        findings: &mut Vec<Finding>,
        mut call: impl FnMut(&mut dyn Detector, &mut Vec<Finding>),
    ) -> Vec<(Name, String)> {
        let mut panics = Vec::new();
        for &position in signal.map_or(self.readers.all(), |signal| self.readers.of(signal)) {
            let Some(detector) = self.list.get_mut(position) else { continue };
            let known = findings.len();
            if let Err(panic) = catch_unwind(AssertUnwindSafe(|| call(&mut **detector, findings))) {
                findings.truncate(known);
                panics.push((Name::from(detector.kind()), message(&*panic)));
            }
        }
        if !panics.is_empty() {
            self.list.retain(|detector| panics.iter().all(|(kind, _)| **kind != *detector.kind()));
            self.readers = Readers::new(&self.list);
        }
        panics
    }
}

impl Engine {
    /// Calls the detectors that read `signal`, or else all, and applies their findings.
    pub(super) fn call_detectors(
        &mut self,
        signal: Option<&Signal>,
        call: impl FnMut(&mut dyn Detector, &mut Vec<Finding>),
    ) {
        for (kind, why) in self.detectors.call(signal, &mut self.findings, call) {
            self.detector_failed(&kind, &why);
        }
        if !self.findings.is_empty() {
            self.apply_findings();
        }
    }

    /// Returns the status of each detector that has one.
    pub(super) fn rules(&mut self) -> BTreeMap<Name, RuleStatus> {
        let mut rules = BTreeMap::new();
        self.call_detectors(None, |detector, _| {
            rules.extend(detector.status().map(|status| (Name::from(detector.kind()), status)));
        });
        rules
    }

    /// Shows open issues to their detectors.
    pub(super) fn show_open_issues(&mut self, which: impl Fn(&IssueEvent) -> bool) {
        let mut by_kind: BTreeMap<&str, Vec<&IssueEvent>> = BTreeMap::new();
        for issue in self.ledger.open().filter(|issue| which(issue) && !self.ledger.is_closing(&issue.key)) {
            by_kind.entry(issue.key.kind()).or_default().push(issue);
        }
        let panics = self.detectors.call(None, &mut self.findings, |detector, findings| {
            for issue in by_kind.remove(detector.kind()).unwrap_or_default() {
                detector.observe(&Signal::Event(Event::from(issue.clone())), findings);
            }
        });
        for (kind, why) in panics {
            self.detector_failed(&kind, &why);
        }
    }

    /// Opens an issue for a disabled detector, and marks its own issues as stale.
    fn detector_failed(&mut self, kind: &Name, why: &str) {
        tracing::error!(detector = %kind, why, "the detector has panicked and is disabled");
        let at = self.now();
        let details = IssueDetails {
            severity: Severity::Error,
            summary: format!("Detector {kind} is disabled"),
            cause: format!(
                "Detector {kind} has failed with a panic: {}. It detects no issues until the next start.",
                text::line(why, MAX_MESSAGE).trim_end_matches('.')
            ),
            remedy: format!("Report the panic to the author of detector {kind}, then restart the program.").into(),
            evidence: Vec::new(),
        };
        self.findings.push(Finding { key: self.own_key(issue_key(kind)), condition: Condition::Met(details), at });
        let is_its = |issue: &&IssueEvent| issue.key.kind() == kind;
        let stale = |issue: &IssueEvent| {
            let why = format!("Detector {kind} is disabled.");
            Finding { key: issue.key.clone(), condition: Condition::Unknown { why }, at }
        };
        self.findings.extend(self.ledger.open().filter(is_its).map(stale));
    }
}

fn issue_key(kind: &Name) -> IssueKey {
    IssueKey::new(DETECTOR_FAILING, Resource::new().with_part(kind.clone()))
}

/// Returns the message of a panic.
fn message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "no message".to_owned())
}

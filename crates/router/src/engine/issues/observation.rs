//! Shows signals and open issues to the detectors, and turns their findings into events.

use std::collections::BTreeMap;

use tidegate_detect::{Detector, Finding, Ledger};
use tidegate_event::{Event, IssueEvent, Sample, Signal};

use super::Issues;
use super::detectors::Panic;
use super::readers::Provenance;
use crate::engine::effects::Effects;

impl Issues {
    /// Shows open issues to their detectors. Their findings wait for the next step that applies findings.
    pub(in crate::engine) fn show_open_issues(&mut self, which: impl Fn(&IssueEvent) -> bool) {
        let mut by_kind: BTreeMap<&str, Vec<&IssueEvent>> = BTreeMap::new();
        for issue in self.ledger.open().filter(|issue| which(issue) && !self.ledger.is_closing(&issue.key)) {
            by_kind.entry(issue.key.kind()).or_default().push(issue);
        }
        let panics = self.detectors.call(None, &mut self.findings, |detector, findings| {
            for issue in by_kind.remove(detector.kind()).unwrap_or_default() {
                detector.observe(&Signal::Event(Event::from(issue.clone())), findings);
            }
        });
        self.report_panics(panics);
    }

    /// Applies the findings that wait, such as a panic in `Detector::status`.
    pub(in crate::engine) fn take_findings(&mut self) -> Effects {
        let mut effects = Effects::default();
        self.apply_findings(&mut effects);
        effects
    }

    /// Shows a signal and its ratios to the detectors.
    pub(super) fn observe(&mut self, signal: &Signal, ratios: &mut Vec<Sample>, effects: &mut Effects) {
        self.observe_from(Provenance::default(), signal, ratios, effects);
    }

    /// Shows a signal and its ratios to the detectors that accept its provenance.
    pub(super) fn observe_from(
        &mut self,
        provenance: Provenance,
        signal: &Signal,
        ratios: &mut Vec<Sample>,
        effects: &mut Effects,
    ) {
        self.readings.observe(signal);
        if let Signal::Event(Event::Metric(sample)) = signal {
            self.ledger.observe(sample);
        }
        self.call_detectors(Some((signal, provenance)), |detector, findings| detector.observe(signal, findings));
        self.apply_findings(effects);
        self.ratios.observe(signal, ratios);
        for ratio in ratios {
            self.readings.add(ratio);
            self.observe_derived(ratio.clone(), provenance);
            self.apply_findings(effects);
        }
    }

    /// Shows a sample of the router to the detectors that name it.
    pub(super) fn observe_derived(&mut self, sample: Sample, provenance: Provenance) {
        let (signal, provenance) = (Signal::from(sample), Provenance { is_derived: true, ..provenance });
        self.call_detectors(Some((&signal, provenance)), |detector, findings| detector.observe(&signal, findings));
    }

    /// Calls the detectors that read `signal`, or else all.
    pub(super) fn call_detectors(
        &mut self,
        signal: Option<(&Signal, Provenance)>,
        call: impl FnMut(&mut dyn Detector, &mut Vec<Finding>),
    ) {
        let panics = self.detectors.call(signal, &mut self.findings, call);
        self.report_panics(panics);
    }

    /// Opens an issue for each disabled detector, and marks its own issues as stale.
    pub(super) fn report_panics(&mut self, panics: Vec<Panic>) {
        for panic in panics {
            let now = self.clock.now();
            self.coverage.set_failed(&panic.kind);
            let (key, condition) = panic.report();
            self.findings.push(Finding::new(self.own_key(key), condition, now));
            self.findings.extend(panic.stale_issues(&self.ledger, now));
        }
    }

    /// Turns the findings into events.
    pub(super) fn apply_findings(&mut self, effects: &mut Effects) {
        if self.findings.is_empty() {
            return;
        }
        // A cause must be known before its symptoms.
        self.findings.sort_by_key(|finding| Ledger::is_symptom(finding.key.kind()));
        for finding in std::mem::take(&mut self.findings) {
            let (key, at) = (finding.key.clone(), finding.at);
            if let Some(event) = self.ledger.apply(finding) {
                effects.events.push(event);
            } else {
                effects.delayed.extend(self.ledger.delayed(&key, at));
            }
        }
    }
}

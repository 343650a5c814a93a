//! Finds the overrides that match nothing, for `tidegate check --probe`.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidegate::config::{ConfiguredSource, Plan};
use tidegate::detect::Detector;
use tidegate::detect::internal::{Variation, issue_resources};
use tidegate::event::internal::Kind;
use tidegate::event::{Event, Resource, Signal};
use tidegate::sinks::console::escape;

pub(super) struct Overrides {
    detectors: Vec<(&'static Kind, Arc<dyn Variation>)>,
    resources: BTreeSet<Resource>,
}

impl Overrides {
    pub(super) fn new(plan: &Plan, detectors: &[Box<dyn Detector>]) -> Self {
        // The resources of custom detectors are unknown.
        let detectors = detectors.iter().filter_map(|one| Kind::named(one.kind()).zip(one.variation())).collect();
        Self { detectors, resources: plan.sources().iter().flat_map(ConfiguredSource::resources).cloned().collect() }
    }

    pub(super) fn is_needed(&self) -> bool {
        !self.detectors.is_empty()
    }

    pub(super) fn observe(&mut self, signals: &[Signal]) {
        for signal in signals.iter().take_while(|_| !self.detectors.is_empty()) {
            if let Signal::Event(Event::Metric(sample)) = signal {
                self.resources.extend(issue_resources(sample));
            }
        }
    }

    /// Returns the warnings. `is_complete`: whether the probe has read all data of the agent.
    pub(super) fn report(&self, is_complete: bool) -> String {
        let mut warnings = Vec::new();
        for (kind, overrides) in &self.detectors {
            // Targets have labels of their own.
            let problem = if is_complete && !kind.needs_target() {
                "matches nothing; check its labels, and whether an earlier override matches first"
            } else {
                "was not checked, because the probe lacks the data for it"
            };
            let warning =
                |selector: &String| format!("warning: the override {} of {} {problem}\n", escape(selector), kind.name);
            warnings.extend(overrides.unused(&self.resources).iter().map(warning));
        }
        warnings.concat()
    }
}

//! Collects the names that only a server knows, and finds the overrides that match none of them, for `tidegate check --probe`.

use std::collections::BTreeSet;
use std::sync::Arc;

use tidegate::config::{ConfiguredSource, Plan};
use tidegate::detect::Detector;
use tidegate::detect::internal::{Variation, issue_resources};
use tidegate::event::internal::{Kind, Part};
use tidegate::event::{Event, Resource, Signal};
use tidegate::router::routing::FoundNames;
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
        for signal in signals {
            if let Signal::Event(Event::Metric(sample)) = signal {
                self.resources.extend(issue_resources(sample));
            }
        }
    }

    /// Returns the values of the labels that the probe can list completely.
    pub(super) fn names(&self, plan: &Plan) -> FoundNames {
        let mut names = FoundNames::new();
        for part in [Part::Connector, Part::Projection, Part::Subscription, Part::Volume] {
            names.extend(part.names().iter().map(|label| (*label, BTreeSet::new())));
            let resources = self.resources.iter().filter(|one| one.node.is_some() == (part == Part::Volume));
            let parts = resources.filter_map(|one| one.part.as_deref()).filter(|name| !name.starts_with("queue "));
            for (label, value) in parts.flat_map(|name| part.labels(name)) {
                names.entry(label).or_default().insert(value.into());
            }
        }
        // A source that neither polls nor names a node, such as one for pod logs, finds its nodes later.
        let is_listed = |one: &ConfiguredSource| {
            one.measure_interval().is_some()
                || one.check().is_some()
                || one.resources().iter().any(|it| it.node.is_some())
        };
        if plan.sources().iter().all(is_listed) {
            names.insert("instance", self.resources.iter().filter_map(|one| one.node.clone()).collect());
        }
        names
    }

    /// Returns the warnings. `is_complete`: whether the probe has read all data of the agent.
    pub(super) fn report(&self, is_complete: bool, earlier: &str) -> String {
        let mut warnings = Vec::new();
        for (kind, overrides) in &self.detectors {
            // Targets have labels of their own.
            let problem = if is_complete && !kind.needs_target() {
                "matches nothing; check its labels, and whether an earlier override matches first"
            } else {
                "was not checked, because the probe lacks the data for it"
            };
            for selector in overrides.unused(&self.resources) {
                let start = format!("warning: the override {} of {} ", escape(&selector), kind.name);
                warnings.extend((!earlier.contains(&start)).then(|| format!("{start}{problem}\n")));
            }
        }
        warnings.concat()
    }
}

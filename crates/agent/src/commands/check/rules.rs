//! Finds the rules on metrics that match no series, for `tidegate check --probe`.

use tidegate::config::Plan;
use tidegate::detect::{Detector, Inputs};
use tidegate::event::Signal;
use tidegate::sinks::console::{Screen, escape};

use crate::measure::Measured;
use crate::report::series::LastSamples;

pub(super) struct Rules {
    all: Vec<(Box<dyn Detector>, Inputs)>,
    series: LastSamples,
    /// The first failed measurement.
    failure: Option<String>,
}

impl Rules {
    /// Keeps the rules on metrics among the detectors of `plan`.
    pub(super) fn new(plan: &Plan, mut rules: Vec<Box<dyn Detector>>) -> Self {
        rules.retain(|rule| plan.detector_table(rule.kind()) == "rule" && is_on_sources(&rule.inputs()));
        let inputs: Vec<_> = rules.iter().map(Detector::inputs).collect();
        Self { all: rules.into_iter().zip(inputs).collect(), series: LastSamples::default(), failure: None }
    }

    pub(super) fn is_needed(&self) -> bool {
        !self.all.is_empty()
    }

    pub(super) fn observe(&mut self, result: Measured) {
        match result {
            Measured::Samples(samples) if self.is_needed() => {
                for sample in samples {
                    for (rule, _) in self.all.iter_mut().filter(|(_, inputs)| inputs.has_metric(&sample.name)) {
                        rule.observe(&Signal::from(sample.clone()), &mut Vec::new());
                    }
                    self.series.add(sample);
                }
            }
            Measured::Gap(gap) if gap.is_total() => _ = self.failure.get_or_insert_with(|| gap.line()),
            Measured::Missing(line) => _ = self.failure.get_or_insert(line),
            Measured::Samples(_) | Measured::Gap(_) => {}
        }
    }

    /// Prints the number of series that each rule matches. Returns the warnings.
    pub(super) fn report(&self, screen: &Screen) -> String {
        let Self { all, series, failure } = self;
        let mut warnings = Vec::new();
        for (rule, inputs) in all {
            let name = escape(rule.kind());
            let (matched, left_out) = rule.status().map(|status| (status.matched, status.left_out)).unwrap_or_default();
            let is_unmatched = matched == 0 || (!series.is_full() && !series.missing(inputs).is_empty());
            if series.is_empty() {
                warnings.push(format!(
                    "warning: the rule {name} was not checked, because no source has returned samples\n"
                ));
            } else if let Some(failure) = failure.as_ref().filter(|_| is_unmatched) {
                warnings.push(format!(
                    "warning: the rule {name} was not checked, because a measurement failed: {failure}\n"
                ));
            } else if is_unmatched {
                warnings.push(format!("warning: the rule {name} matches no series: {}\n", series.hint(inputs)));
            } else if left_out > 0 {
                warnings.push(format!("warning: the rule {name} ignores {left_out} series, because it has too many\n"));
            } else {
                screen.print(format!("{name}:\n  ok           matches {matched} series\n"));
            }
        }
        warnings.concat()
    }
}

/// Returns whether a rule reads only metrics of sources. Checks have their own probe.
fn is_on_sources(inputs: &Inputs) -> bool {
    !inputs.has_logs()
        && inputs.metrics().is_some_and(|mut names| !names.any(|name| name.starts_with("tidegate.check.")))
}

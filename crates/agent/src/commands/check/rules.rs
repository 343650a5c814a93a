//! Finds the rules on metrics that match no series, for `tidegate check --probe`.

use futures::StreamExt;
use tidegate::config::Plan;
use tidegate::detect::{Detector, Inputs};
use tidegate::event::Signal;
use tidegate::sinks::console::{Screen, escape};

use crate::measure::{self, Measured};
use crate::report::series::LastSamples;

/// Removes the detectors from `plan`, and returns the rules on metrics.
pub(super) fn take(plan: &mut Plan) -> Vec<Box<dyn Detector>> {
    let mut rules = plan.take_detectors();
    rules.retain(|rule| plan.detector_table(rule.kind()) == "rule" && is_on_sources(&rule.inputs()));
    rules
}

/// Returns whether a rule reads only metrics of sources. Checks have their own probe.
fn is_on_sources(inputs: &Inputs) -> bool {
    !inputs.has_logs()
        && inputs.metrics().is_some_and(|mut names| !names.any(|name| name.starts_with("tidegate.check.")))
}

/// Measures once, and prints the number of series that each rule matches. Returns the warnings.
pub(super) async fn probe(mut rules: Vec<Box<dyn Detector>>, plan: &Plan, screen: &Screen) -> String {
    if rules.is_empty() {
        return String::new();
    }
    let inputs: Vec<_> = rules.iter().map(Detector::inputs).collect();
    let mut series = LastSamples::default();
    let mut failure = None;
    let mut results = measure::measure(plan, None);
    while let Some(result) = results.next().await {
        let samples = match result {
            Measured::Samples(samples) => samples,
            Measured::Gap(gap) => {
                failure = failure.or_else(|| gap.is_total().then(|| gap.line()));
                continue;
            }
            Measured::Missing(line) => {
                failure = failure.or(Some(line));
                continue;
            }
        };
        for sample in samples {
            for (rule, _) in rules.iter_mut().zip(&inputs).filter(|(_, inputs)| inputs.has_metric(&sample.name)) {
                rule.observe(&Signal::from(sample.clone()), &mut Vec::new());
            }
            series.add(sample);
        }
    }
    let mut warnings = Vec::new();
    for (rule, inputs) in rules.iter().zip(&inputs) {
        let name = escape(rule.kind());
        let (matched, left_out) = rule.status().map(|status| (status.matched, status.left_out)).unwrap_or_default();
        let is_unmatched = matched == 0 || (!series.is_full() && !series.missing(inputs).is_empty());
        if series.is_empty() {
            warnings
                .push(format!("warning: the rule {name} was not checked, because no source has returned samples\n"));
        } else if let Some(failure) = failure.as_ref().filter(|_| is_unmatched) {
            warnings
                .push(format!("warning: the rule {name} was not checked, because a measurement failed: {failure}\n"));
        } else if is_unmatched {
            warnings.push(format!("warning: the rule {name} matches no series: {}\n", series.hint(inputs)));
        } else if left_out > 0 {
            warnings.push(format!("warning: the rule {name} ignores {left_out} series, because it has too many\n"));
        } else {
            screen.say(format!("{name}:\n  ok           matches {matched} series\n"));
        }
    }
    warnings.concat()
}

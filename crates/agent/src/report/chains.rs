//! The warning about an escalation chain without a first step.

use std::fmt::Write as _;

use chrono::TimeDelta;
use tidegate::base::{Clock, SystemClock};
use tidegate::config::{ConfiguredSource, Plan, PlannedIntegration};
use tidegate::event::{IssueEvent, Labels, Name, Severity, figure};
use tidegate::router::{Integration, Operator, Route};
use tidegate::sinks::console::escape;

use crate::report::route::{list, own_issue};
use crate::report::unrouted::fixed_kinds;

/// Returns a warning for each integration that is the first to receive some issue, but only after `escalate_after`.
pub(crate) fn warnings(plan: &Plan) -> String {
    let integrations: Vec<&Integration> = plan.integrations().iter().map(PlannedIntegration::integration).collect();
    let mut named: Vec<&Name> = Vec::new();
    let mut text = String::new();
    for issue in samples(plan, &integrations) {
        let steps =
            integrations.iter().filter_map(|one| Some((one.select(&issue).ok()?.timing.escalate_after, one.name())));
        let Some((delay, name)) = steps.min() else { continue };
        if delay.is_zero() || named.contains(&name) {
            continue;
        }
        named.push(name);
        let delay = figure::span(TimeDelta::from_std(delay).unwrap_or(TimeDelta::MAX));
        // Writing to a String cannot fail.
        let _ = writeln!(
            text,
            "warning: no integration is notified at once of an issue such as {}; the first is {name}, after {delay}. \
             Add one without `escalate_after`",
            escape(&list(&issue.label_view()))
        );
    }
    text
}

/// Returns the issues of the detectors, and an alert for each route; the most severe first.
fn samples(plan: &Plan, integrations: &[&Integration]) -> Vec<IssueEvent> {
    let now = SystemClock::new().now();
    let routes = integrations.iter().flat_map(|one| one.subscription().routes());
    let routes: Vec<Labels> = routes.map(required_labels).chain([Labels::new()]).collect();
    let mut issues = Vec::new();
    for severity in Severity::ALL {
        for resource in plan.sources().iter().flat_map(ConfiguredSource::resources) {
            // No detector has the severity `info` by default.
            let kinds = fixed_kinds(plan).filter(|_| severity > Severity::Info);
            issues.extend(kinds.map(|kind| own_issue(kind, resource.clone(), severity, now)));
        }
        let Some(settings) = plan.alert_settings() else { continue };
        for required in &routes {
            let defaults = [("alertname", "Example"), ("severity", severity.as_str())];
            let defaults = defaults.into_iter().filter(|(name, _)| required.value(name).is_none());
            let required = required.iter().map(|(name, value)| (&**name, &**value));
            issues.push(settings.preview(required.chain(defaults).collect(), &[], now));
        }
    }
    issues.sort_by_key(|issue| std::cmp::Reverse(issue.severity));
    issues
}

/// Returns the labels that a route requires with `=`.
fn required_labels(route: &Route) -> Labels {
    let matchers = route.selector().matchers.as_slice().iter();
    let required = matchers.filter(|matcher| matcher.operator() == Operator::Equal && !matcher.value().is_empty());
    required.map(|matcher| (matcher.name(), matcher.value())).collect()
}

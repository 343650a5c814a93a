//! The warnings about escalation chains and pagers.

use std::collections::{BTreeSet, HashMap};
use std::fmt::Write as _;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate::base::{Clock, SystemClock};
use tidegate::config::{Plan, PlannedIntegration};
use tidegate::event::{IssueEvent, Labels, Name, Resource, Severity, figure};
use tidegate::router::routing::Routing;
use tidegate::router::{Integration, Operator, Route};
use tidegate::sinks::console::escape;

use crate::program::PROGRAM;
use crate::report::route::{labelled, list, own_issue};

pub(crate) fn warnings(plan: &Plan, routing: &Routing<'_>) -> String {
    let resources = &routing.distinct_resources().collect::<Vec<_>>();
    let integrations: Vec<&Integration> = plan.integrations().iter().map(PlannedIntegration::integration).collect();
    let mut text = String::new();
    if integrations.iter().any(|one| one.subscription().has_escalation()) {
        let recipients: Vec<_> = integrations.into_iter().filter(|one| routing.is_recipient(one)).collect();
        text += &late_first_steps(plan, resources, &recipients);
        text += &unseen_acknowledgements(plan, resources, &recipients);
    }
    text + &silent_members(plan, resources) + &shared_aliases(plan, resources)
}

/// Returns the pagers whose acknowledgements tidegate cannot see.
fn blind_pagers(plan: &Plan) -> impl Iterator<Item = &Integration> {
    let integrations = plan.integrations().iter().map(PlannedIntegration::integration);
    integrations.filter(|one| one.is_pager() && one.sink().listener().is_none())
}

/// Returns a warning for each pager whose acknowledgements tidegate cannot see, if it groups issues below `critical`.
fn silent_members(plan: &Plan, resources: &[&Resource]) -> String {
    let groups_below_critical = |pager: &&Integration| {
        let mut issues = samples(plan, resources).filter(|issue| issue.severity < Severity::Critical);
        issues.any(|issue| pager.select(&issue).is_ok_and(|selection| selection.group.is_some()))
    };
    let warning = |pager: &Integration| {
        format!(
            "warning: after an acknowledgement in {}, a new alert of that group pages nobody unless it is critical. Remove \
             `group_by`; for PagerDuty, set `api_key` instead\n",
            pager.name()
        )
    };
    let pagers = blind_pagers(plan).filter(|pager| pager.subscription().has_groups());
    pagers.filter(groups_below_critical).map(warning).collect()
}

/// Returns a warning for each pager whose acknowledgements tidegate cannot see, if a later step follows it.
fn unseen_acknowledgements(plan: &Plan, resources: &[&Resource], recipients: &[&Integration]) -> String {
    let delay =
        |integration: &Integration, issue: &IssueEvent| Some(integration.select(issue).ok()?.timing.escalate_after);
    let mut text = String::new();
    for pager in blind_pagers(plan) {
        let later_step = |issue: IssueEvent| {
            let own = delay(pager, &issue)?;
            recipients.iter().filter(|other| delay(other, &issue) > Some(own)).min_by_key(|other| delay(other, &issue))
        };
        let Some(later) = samples(plan, resources).find_map(later_step) else { continue };
        // Writing to a String cannot fail.
        let _ = writeln!(
            text,
            "warning: tidegate cannot see an acknowledgement in {}, so it does not stop the escalation to {}. Acknowledge in a \
             chat, on the status page or with `{PROGRAM} ack`; for PagerDuty, set `api_key`",
            pager.name(),
            later.name()
        );
    }
    text
}

/// Returns a warning for each integration that is the first to receive some issue, but only after `escalate_after`.
fn late_first_steps(plan: &Plan, resources: &[&Resource], integrations: &[&Integration]) -> String {
    let mut named: Vec<&Name> = Vec::new();
    let mut text = String::new();
    for issue in samples(plan, resources) {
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

/// Returns a warning for each pair of Opsgenie integrations that send some issue with the same alias.
fn shared_aliases(plan: &Plan, resources: &[&Resource]) -> String {
    let planned = plan.integrations().iter().filter(|one| one.kind() == "opsgenie");
    let integrations: Vec<&Integration> = planned.map(PlannedIntegration::integration).collect();
    if integrations.len() < 2 {
        return String::new();
    }
    let mut pairs = BTreeSet::new();
    for issue in samples(plan, resources) {
        let mut steps: Vec<_> = integrations.iter().filter_map(|one| Some((one, one.select(&issue).ok()?))).collect();
        steps.sort_by_key(|(_, selection)| selection.timing.escalate_after);
        let mut creators = HashMap::new();
        for (one, _) in steps {
            let alert = (one.sink().profile().destination(), one.group_of(&issue));
            let creator = *creators.entry(alert).or_insert(one.name());
            if creator != one.name() {
                pairs.insert((creator, one.name()));
            }
        }
    }
    let warning = |(first, second)| {
        format!(
            "warning: {first} and {second} use the same alias for an issue. In one account, the later alert is merged into the \
             earlier one and notifies nobody. Use one global API key (an Opsgenie integration without a team) with \
             all `responders`, and escalate in the service. A team's key ignores `responders`\n"
        )
    };
    pairs.into_iter().map(warning).collect()
}

/// Returns the issues of the detectors, and an alert for each route; the most severe first.
fn samples(plan: &Plan, resources: &[&Resource]) -> impl Iterator<Item = IssueEvent> {
    let now = SystemClock::new().now();
    let of_severity = move |severity| detected(plan, resources, severity, now).chain(alerts(plan, severity, now));
    Severity::ALL.into_iter().rev().flat_map(of_severity)
}

fn detected(
    plan: &Plan,
    resources: &[&Resource],
    severity: Severity,
    now: DateTime<Utc>,
) -> impl Iterator<Item = IssueEvent> {
    // No detector has the severity `info` by default.
    let kinds = move || {
        plan.detectors().filter(move |kind| plan.detector_table(kind) == "detector" && severity > Severity::Info)
    };
    resources.iter().flat_map(move |resource| {
        kinds().map(move |kind| labelled(plan, own_issue(kind, (*resource).clone(), severity, now)))
    })
}

fn alerts(plan: &Plan, severity: Severity, now: DateTime<Utc>) -> Vec<IssueEvent> {
    let Some(settings) = plan.alert_settings() else { return Vec::new() };
    let alert = |required: Labels| {
        let defaults = [("alertname", "Example"), ("severity", severity.as_str())];
        let defaults = defaults.into_iter().filter(|(name, _)| required.value(name).is_none());
        let required = required.iter().map(|(name, value)| (&**name, &**value));
        settings.preview(required.chain(defaults).collect(), &[], now)
    };
    let routes = plan.integrations().iter().flat_map(|one| one.integration().subscription().routes());
    routes.map(required_labels).chain([Labels::new()]).map(alert).collect()
}

/// Returns the labels that a route requires with `=`.
fn required_labels(route: &Route) -> Labels {
    let matchers = route.selector().matchers.as_slice().iter();
    let required = matchers.filter(|matcher| matcher.operator() == Operator::Equal && !matcher.value().is_empty());
    required.map(|matcher| (matcher.name(), matcher.value())).collect()
}

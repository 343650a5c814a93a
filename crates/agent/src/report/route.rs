//! The routes and groups in which the integrations would receive an issue.

use std::fmt::Write as _;

use chrono::{DateTime, Utc};
use tidegate::base::{Clock, SystemClock};
use tidegate::config::{Plan, Registry};
use tidegate::event::{EpisodeId, IssueEvent, IssueKey, Labels, Origin, Resource, Severity};
use tidegate::router::routing::{Catalog, Target};
use tidegate::router::{AlertSettings, Holds, Integration, MuteWindow, Selection};
use tidegate::sinks::console::escape;

use crate::report::holds;
use crate::report::summary::{row, severities};

/// Returns the issue with this view as labels.
pub(crate) fn issue(labels: Labels, alerts: &AlertSettings, registry: &Registry) -> Result<IssueEvent, String> {
    let now = SystemClock::new().now();
    if labels.value("origin").is_none_or(|origin| &**origin != "tidegate") {
        return Ok(alerts.preview(labels, &registry.issue_kinds(), now));
    }
    let kind = labels.value("alertname").ok_or("an own issue needs its kind, such as alertname=disk-usage")?;
    let word = labels.value("severity").map_or("warning", |word| word);
    let severity = word.parse().map_err(|valid| format!("unknown severity {word:?}; {valid}"))?;
    let [cluster, node, part] = ["cluster", "instance", "part"].map(|name| labels.value(name).cloned());
    let issue = own_issue(kind, Resource { cluster, node, part }, severity, now);
    Ok(IssueEvent { key: issue.key.clone().with_extra_labels(labels), ..issue })
}

/// Returns a made-up issue of tidegate.
pub(crate) fn own_issue(kind: &str, resource: Resource, severity: Severity, now: DateTime<Utc>) -> IssueEvent {
    IssueEvent::new(IssueKey::new(kind, resource), EpisodeId::new(now, [0; 10]), severity, "", now)
}

/// Adds the labels that the sources of `plan` give an issue.
pub(crate) fn labelled(plan: &Plan, issue: IssueEvent) -> IssueEvent {
    IssueEvent { key: plan.labels().apply(issue.key), ..issue }
}

/// Describes the recipients of an issue, with the labels that its source, rule or check would add.
pub(crate) fn describe(
    mut issue: IssueEvent,
    catalog: &Catalog,
    integrations: &[Integration],
    windows: &[MuteWindow],
    holds: &Holds,
) -> String {
    let kind = catalog.kind(issue.key.kind()).filter(|_| issue.key.origin() == Origin::Own);
    let extra = kind.iter().flat_map(|kind| kind.labels.iter()).chain(issue.key.extra_labels().iter());
    let extra = extra.map(|(name, value)| (name.clone(), value.clone())).collect();
    issue.key = catalog.labels.apply(with_node(issue.key, catalog).with_extra_labels(extra));
    let mut text = routes(&issue, integrations, holds);
    let Some(possible) = kind.map(|kind| kind.severities_of(&issue.key.label_view(None))) else { return text };
    // Writing to a String cannot fail.
    let _ = if possible.is_empty() {
        writeln!(text, "The configuration turns this alert off, so it goes to nobody.")
    } else if possible.contains(&issue.severity) {
        writeln!(text, "It goes to {}.", escape(&Target::list(&Target::all(&issue, integrations, windows))))
    } else {
        writeln!(
            text,
            "This alert's severity is always {}; run the command again with that `severity`.",
            severities(possible)
        )
    };
    text
}

/// Adds the first node on which a built-in alert can open, if it always has one. A node can have its own source labels.
fn with_node(key: IssueKey, catalog: &Catalog) -> IssueKey {
    let own = key.resource();
    let kind = catalog.kinds.iter().position(|kind| kind.name == *key.kind());
    let Some(kind) = kind.filter(|_| key.origin() == Origin::Own && own.node.is_none()) else { return key };
    let first =
        catalog.places.iter().find(|place| place.resource.cluster == own.cluster && place.kinds.contains(&kind));
    let node = first.and_then(|place| place.resource.node.clone()).filter(|node| &**node != "*");
    IssueKey::new(key.kind().clone(), Resource { node, ..own.clone() })
}

fn routes(issue: &IssueEvent, integrations: &[Integration], holds: &Holds) -> String {
    let (mut receivers, mut others) = (String::new(), String::new());
    // Writing to a String cannot fail.
    for integration in integrations {
        let name = integration.name();
        match integration.select(issue) {
            Ok(selection) => {
                let _ = writeln!(receivers, "{name}");
                row(&mut receivers, "route", &route_of(integration, &selection));
                row(&mut receivers, "group", &group_of(&selection).unwrap_or_else(|| "none".to_owned()));
                row(&mut receivers, "times", &selection.timing.to_string());
                let escalation = || holds::escalation(integration, issue, issue.opened_at);
                let hold = holds.reason(issue, name).or_else(escalation).map(holds::describe);
                row(&mut receivers, "held", hold.as_deref().unwrap_or("no"));
            }
            Err(rule) => {
                let _ = writeln!(others, "not {name}: {rule}");
            }
        }
    }
    if receivers.is_empty() {
        receivers.push_str("No integration would receive it.\n");
    }
    let labels = list(&issue.label_view());
    format!("{}, with the severity {}:\n{receivers}{others}", escape(&labels), issue.severity)
}

/// Describes a route by its number, from 1, and its matchers.
fn route_of(integration: &Integration, selection: &Selection) -> String {
    let route = selection.route.and_then(|index| Some((index, integration.subscription().routes().get(index)?)));
    match route {
        Some((index, route)) => format!("{}: {route}", index + 1),
        None => "none: the integration has no routes".to_owned(),
    }
}

/// Describes the group of an issue; `None` if it is sent on its own.
pub(crate) fn group_of(selection: &Selection) -> Option<String> {
    selection.group.as_ref().map(list)
}

/// Lists labels as `{team="db"}`. Names that begin with `__` are internal.
pub(crate) fn list(labels: &Labels) -> String {
    let labels = labels.iter().filter(|(name, _)| !name.starts_with("__"));
    let labels: Vec<_> = labels.map(|(name, value)| format!("{name}={value:?}")).collect();
    format!("{{{}}}", labels.join(", "))
}

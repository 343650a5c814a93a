//! The promises about alerts, after each accepted delivery and at the end of a simulation.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tidegate_event::IssueEvent;
use tidegate_router::STORE_FAILING;
use tidegate_sink_opsgenie::Flavor;
use tidegate_testkit::model::{OpsgenieAlert, OpsgenieService};
use tidegate_testkit::sample;

use crate::common::{body, queued, request};
use crate::simulation::{NAME, dialect};
use tidegate_harness::simulation::truth::{Truth, is_sent_to};

fn ensure(holds: bool, error: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(error()) }
}

/// The body that creates or closes the alert of `issue`. A recovery creates none, so it has the fields of its update.
fn first_body(issue: &IssueEvent) -> Value {
    let delivery = sample::delivery(issue.clone());
    let after = |count| body(&request(&dialect(Flavor::Opsgenie), &delivery, &vec![queued(); count]).1);
    if issue.is_closed() || !issue.waits_to_close() {
        return after(0);
    }
    json!({ "message": after(0)["message"], "description": after(1)["description"], "priority": after(2)["priority"] })
}

/// Whether the alert has the current text and priority of `issue`.
fn is_up_to_date(alert: &OpsgenieAlert, issue: &IssueEvent) -> bool {
    let body = first_body(issue);
    body["description"] == alert.description && body["message"] == alert.message && body["priority"] == alert.priority
}

/// Checks that a delivery about `issue` that was just accepted is applied.
pub(crate) fn check_accepted(service: &OpsgenieService, issue: &IssueEvent) -> Result<(), String> {
    let alerts = service.alerts_of(&issue.key);
    let has_open = alerts.iter().any(OpsgenieAlert::is_open);
    let is_applied = if issue.is_closed() || (issue.waits_to_close() && !has_open) {
        !has_open
    } else {
        alerts.iter().any(|alert| is_up_to_date(alert, issue) && (alert.is_open() || alert.by_hand))
    };
    ensure(is_applied, || format!("accepted but not applied: {issue:?} in {alerts:?}"))
}

/// Checks the alerts at the end of a simulation.
pub(crate) fn check(flavor: Flavor, service: &OpsgenieService, truth: &Truth) -> Result<(), String> {
    service.settle();
    let alerts = service.alerts();
    let mut episodes: BTreeMap<&str, Vec<&OpsgenieAlert>> = BTreeMap::new();
    for alert in &alerts {
        episodes.entry(alert.episode().unwrap_or_default()).or_default().push(alert);
    }
    for (first, last) in &truth.episodes {
        let alerts = episodes.remove(&*last.episode.to_string()).unwrap_or_default();
        if is_sent_to(first, NAME) {
            check_episode(flavor, &alerts, last, truth)
                .map_err(|error| format!("{error}: {alerts:?}, expected {last:?}"))?;
        } else {
            ensure(alerts.is_empty(), || format!("an alert about the sink's own failure: {last:?}"))?;
        }
    }
    episodes.retain(|episode, _| !truth.has_lost_episode(episode));
    ensure(episodes.is_empty(), || format!("alerts without an issue: {episodes:?}"))
}

/// Checks the alerts of the episode whose last event is `last`.
fn check_episode(flavor: Flavor, alerts: &[&OpsgenieAlert], last: &IssueEvent, truth: &Truth) -> Result<(), String> {
    // This issue is delivered although it cannot be stored. After a crash it may be delivered again, with another text.
    let is_unsaved = &**last.key.kind() == STORE_FAILING;
    // A higher severity closes the alert and opens another one.
    let has_risen = truth.has_risen(last.episode);
    let may_repeat = is_unsaved || has_risen;
    let by_hand = alerts.iter().filter(|alert| alert.by_hand).count();
    ensure(may_repeat || alerts.len() <= 1 + by_hand, || format!("promise 1: {} alerts", alerts.len()))?;
    let Some(alert) = alerts.last() else {
        return ensure(last.is_closed(), || "promise 2: there is no alert".to_owned());
    };
    // A person changed it after the last delivery.
    if alert.by_hand {
        return Ok(());
    }
    ensure(alert.is_open() != last.is_closed(), || format!("promise 2: open is {}", alert.is_open()))?;
    if is_unsaved {
        return Ok(());
    }
    if last.is_closed() {
        let note = alert.notes.last().map(String::as_str).unwrap_or_default();
        return ensure(has_risen || first_body(last)["note"] == note, || {
            "promise 2: closed without the reason".to_owned()
        });
    }
    let description = first_body(last)["description"].as_str().unwrap_or_default().to_owned();
    let is_latest = match (flavor, alert.notes.last()) {
        (Flavor::Jsm, Some(note)) => note.contains(&description),
        _ => is_up_to_date(alert, last),
    };
    ensure(is_latest, || "promise 2: the text is outdated".to_owned())
}

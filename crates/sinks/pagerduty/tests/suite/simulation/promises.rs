//! The alerts that PagerDuty must show at the end of a schedule.

use std::collections::BTreeMap;

use serde_json::Value;
use tidegate_event::IssueEvent;
use tidegate_http::{Dialect, Step};
use tidegate_router::STORE_FAILING;
use tidegate_testkit::model::{PagerDutyAlert, PagerDutyService};
use tidegate_testkit::sample;

use super::service::Accepted;
use super::{NAME, dialect};
use tidegate_harness::simulation::truth::{Truth, is_sent_to};

fn ensure(holds: bool, error: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(error()) }
}

pub(super) fn check(mock: &PagerDutyService, accepted: &[Accepted], truth: &Truth) -> Result<(), String> {
    check_order(accepted, truth)?;
    // Events about failing stores are delivered before they are stored, so a crash may repeat them. The router's own tests
    // cover them.
    let episodes = truth.episodes.iter().filter(|(_, last)| &**last.key.kind() != STORE_FAILING);
    let mut alerts: BTreeMap<String, Vec<PagerDutyAlert>> = BTreeMap::new();
    for alert in mock.alerts() {
        alerts.entry(alert.dedup_key.clone()).or_default().push(alert);
    }
    for (first, last) in episodes {
        let alerts = alerts.get(&last.key.id()).map(Vec::as_slice).unwrap_or_default();
        // The alert of a lost episode gets the events of the next one.
        if alerts.iter().filter_map(PagerDutyAlert::episode).any(|episode| truth.has_lost_episode(episode)) {
            continue;
        }
        if is_sent_to(first, NAME) {
            check_episode(alerts, last, truth).map_err(|error| format!("{error}, expected {last:?}"))?;
        } else {
            ensure(alerts.is_empty(), || format!("an issue about PagerDuty itself: {last:?}"))?;
        }
    }
    Ok(())
}

/// Checks that no event arrived after a newer one, above all no trigger after the resolve of the same or a later episode.
fn check_order(accepted: &[Accepted], truth: &Truth) -> Result<(), String> {
    let order: BTreeMap<String, usize> =
        truth.episodes.iter().enumerate().map(|(index, (first, _))| (first.episode.to_string(), index)).collect();
    let mut newest: BTreeMap<&str, ((usize, u32), &Accepted)> = BTreeMap::new();
    let is_saved =
        |event: &&Accepted| !event.dedup_key.starts_with(STORE_FAILING) && !truth.has_lost_episode(&event.episode);
    for event in accepted.iter().filter(is_saved) {
        let episode = order.get(&event.episode).ok_or_else(|| format!("an event that was never stored: {event:?}"))?;
        let position = (*episode, event.sequence);
        if let Some((last, previous)) = newest.insert(&event.dedup_key, (position, event)) {
            let newer = format!("a newer {}", previous.action);
            ensure(last <= position, || {
                format!("promise 1: a {} after {newer}: {event:?}, {previous:?}", event.action)
            })?;
        }
    }
    Ok(())
}

/// Checks the alerts of an issue for the episode that ended with `last`.
fn check_episode(alerts: &[PagerDutyAlert], last: &IssueEvent, truth: &Truth) -> Result<(), String> {
    let id = last.episode.to_string();
    let alerts: Vec<&PagerDutyAlert> = alerts.iter().filter(|alert| alert.episode() == Some(&id)).collect();
    for alert in &alerts {
        let same = |trigger: &Value| trigger["payload"]["custom_details"]["episode"] == *id;
        ensure(alert.triggers.iter().all(same), || format!("promise 1: an alert of several episodes: {alert:?}"))?;
    }
    // The next update after a manual resolve opens a new alert.
    let by_hand = alerts.iter().filter(|alert| alert.by_hand).count();
    // So does a higher severity.
    let has_risen = truth.has_risen(last.episode);
    ensure(has_risen || alerts.len() <= 1 + by_hand, || format!("promise 1: {} alerts: {alerts:?}", alerts.len()))?;
    if last.is_closed() {
        let open = alerts.iter().find(|alert| alert.is_open());
        return ensure(open.is_none(), || format!("promise 2: an open alert: {open:?}"));
    }
    // A trigger could open a new incident for good news.
    if last.waits_to_close() {
        let is_last = |trigger: &Value| trigger["payload"]["custom_details"]["event"] == last.sequence;
        let triggered = alerts.iter().find(|alert| alert.triggers.iter().any(is_last));
        return ensure(triggered.is_none(), || format!("promise 2: a trigger for a recovery: {triggered:?}"));
    }
    // An alert resolved by hand after the last update stays resolved.
    let alert = alerts.last().ok_or("promise 2: there is no alert")?;
    ensure(alert.is_open() || alert.by_hand, || format!("promise 2: a resolved alert: {alert:?}"))?;
    ensure(*alert.last() == body(last), || format!("promise 2: the alert is not up to date: {alert:?}"))
}

/// Returns the body that the dialect sends for `issue`, without the routing key.
fn body(issue: &IssueEvent) -> Value {
    match dialect().step(&sample::delivery(issue.clone()), &[], sample::at()) {
        Ok(Step::Send { request, .. }) => {
            let mut body: Value = serde_json::from_slice(request.body()).expect("JSON");
            body.as_object_mut().expect("an object").remove("routing_key");
            body
        }
        other => panic!("no request: {other:?}"),
    }
}

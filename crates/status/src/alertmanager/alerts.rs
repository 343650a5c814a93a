//! The lists of alerts and groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::http::Uri;
use serde::Serialize;
use tidegate_event::{IssueEvent, IssueKey, Labels, Link, Name, time};
use tidegate_router::{AlertStatus, Hold, Holds, Integration, Mute};

use super::{NO_RECEIVER, Query};
use crate::monitor::Monitor;
use crate::response::Refusal;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Alert {
    labels: Labels,
    annotations: BTreeMap<Name, Name>,
    #[serde(rename = "generatorURL", skip_serializing_if = "Option::is_none")]
    generator_url: Option<Name>,
    fingerprint: String,
    starts_at: String,
    ends_at: String,
    updated_at: String,
    receivers: Vec<Receiver>,
    status: Status,
}

#[derive(Clone, Serialize)]
struct Receiver {
    name: Name,
    /// The labels of the group; all labels if the alert is sent on its own.
    #[serde(skip)]
    group: Labels,
    /// The identity of the group: two routes have two groups, even with the same labels.
    #[serde(skip)]
    key: Option<IssueKey>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Status {
    state: &'static str,
    silenced_by: Vec<Name>,
    inhibited_by: Vec<String>,
    /// The mutes that are not silences.
    muted_by: Vec<Name>,
}

#[derive(Serialize)]
pub(super) struct Group {
    labels: Labels,
    /// Required by clients. Always empty, because routes have no labels.
    #[serde(rename = "routeLabels")]
    route_labels: Labels,
    receiver: Receiver,
    alerts: Vec<Arc<Alert>>,
}

pub(super) async fn list(monitor: &Monitor, query: &Query) -> Result<Vec<Alert>, Refusal> {
    let (mut alerts, integrations) = (monitor.alerts().await?, monitor.integrations().await?);
    let (snapshot, now) = (monitor.snapshot().await?, monitor.now());
    alerts.retain(|alert| query.filters.iter().all(|filter| filter.matches(alert.issue.key.labels())));
    let holds = snapshot.holds(now);
    let silences: Vec<&Mute> = snapshot.mutes.iter().filter(|mute| mute.is_active(now) && mute.is_silence()).collect();
    let alerts = alerts.iter().map(|alert| Alert::new(alert, &integrations, &holds, &silences));
    let is_selected = |alert: &Alert| {
        !alert.status.is_hidden(query) && query.selects(alert.receivers.iter().map(|receiver| &*receiver.name))
    };
    Ok(alerts.filter(is_selected).collect())
}

pub(super) async fn groups(monitor: &Monitor, query: &Query) -> Result<Vec<Group>, Refusal> {
    let mut groups = BTreeMap::new();
    for alert in list(monitor, query).await?.into_iter().map(Arc::new) {
        for receiver in alert.receivers.iter().filter(|receiver| query.selects([&*receiver.name])) {
            let new = || Group {
                labels: receiver.group.clone(),
                route_labels: Labels::new(),
                receiver: receiver.clone(),
                alerts: Vec::new(),
            };
            let identity = (BTreeMap::from(receiver.group.clone()), receiver.name.clone(), receiver.key.clone());
            let group = groups.entry(identity).or_insert_with(new);
            group.alerts.push(Arc::clone(&alert));
        }
    }
    Ok(groups.into_values().collect())
}

impl Alert {
    fn new(alert: &AlertStatus, integrations: &[Integration], holds: &Holds, silences: &[&Mute]) -> Self {
        let key = &alert.issue.key;
        let receiver = |integration: &Integration| {
            let selection = integration.select(&alert.issue).ok()?;
            let group = selection.group.as_ref().unwrap_or(key.labels()).clone();
            Some(Receiver { name: integration.name().clone(), group, key: integration.group_of(&alert.issue) })
        };
        let mut receivers: Vec<Receiver> = integrations.iter().filter_map(receiver).collect();
        if receivers.is_empty() {
            // Dashboards show only the alerts of groups, and each group has a receiver.
            receivers.push(Receiver { name: NO_RECEIVER.into(), group: Labels::new(), key: None });
        }
        let mut annotations: BTreeMap<Name, Name> = key.annotations().clone().into();
        Self {
            labels: key.labels().clone(),
            generator_url: annotations.remove(Link::SOURCE).filter(|url| is_web_address(url)),
            annotations,
            fingerprint: key.labels().fingerprint(),
            starts_at: time::format(alert.starts_at),
            ends_at: time::format(alert.ends_at),
            updated_at: time::format(alert.updated_at),
            status: Status::new(&alert.issue, &receivers, holds, silences),
            receivers,
        }
    }
}

impl Status {
    /// An alert is suppressed if it is held for all its receivers.
    fn new(issue: &IssueEvent, receivers: &[Receiver], holds: &Holds, silences: &[&Mute]) -> Self {
        // An alert that waits for its escalation is active.
        let suppresses = |hold: &Hold<'_>| matches!(hold, Hold::Mute(_) | Hold::Inhibited(_));
        let reasons: Option<Vec<Hold<'_>>> =
            receivers.iter().map(|receiver| holds.reason(issue, &receiver.name).filter(suppresses)).collect();
        let Some(reasons) = reasons else {
            return Self { state: "active", silenced_by: Vec::new(), inhibited_by: Vec::new(), muted_by: Vec::new() };
        };
        // A hold is one reason, but clients expect all silences, and the inhibition too.
        let silences = silences.iter().filter(|silence| silence.matcher.matches_issue(&issue.key));
        let silenced_by = silences.map(|silence| silence.id.clone()).collect();
        let inhibited_by =
            holds.inhibitions().source_of(&issue.key).map(|source| source.labels().fingerprint()).into_iter().collect();
        let other_mute = |hold| match hold {
            Hold::Mute(mute) if !mute.is_silence() => Some(mute.id.clone()),
            _ => None,
        };
        let muted_by: BTreeSet<Name> = reasons.into_iter().filter_map(other_mute).collect();
        Self { state: "suppressed", silenced_by, inhibited_by, muted_by: muted_by.into_iter().collect() }
    }

    fn is_hidden(&self, query: &Query) -> bool {
        let causes = [
            ("silenced", self.silenced_by.len()),
            ("inhibited", self.inhibited_by.len()),
            ("muted", self.muted_by.len()),
        ];
        query.hides(self.state) || causes.iter().any(|(state, count)| *count > 0 && query.hides(state))
    }
}

/// An invalid address does not refuse an alert, but clients show it as a link.
fn is_web_address(url: &str) -> bool {
    url.is_ascii() && url.parse::<Uri>().is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")))
}

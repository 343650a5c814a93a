//! The lists of alerts and groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::http::Uri;
use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_event::{Event, IssueKey, Labels, Link, Name, time};
use tidegate_router::{AlertStatus, Integration, Mute, Snapshot};

use super::Query;
use super::silences::is_silence;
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
    receiver: Receiver,
    alerts: Vec<Arc<Alert>>,
}

pub(super) async fn list(monitor: &Monitor, query: &Query) -> Result<Vec<Alert>, Refusal> {
    let (mut alerts, integrations) = (monitor.alerts().await?, monitor.integrations().await?);
    let (snapshot, now) = (monitor.snapshot().await?, monitor.now());
    alerts.retain(|alert| query.filters.iter().all(|filter| filter.matches(alert.issue.key.labels())));
    let alerts = alerts.into_iter().map(|alert| Alert::new(alert, &integrations, &snapshot, now));
    let is_selected = |alert: &Alert| {
        !alert.status.is_hidden(query) && query.selects(alert.receivers.iter().map(|receiver| &*receiver.name))
    };
    Ok(alerts.filter(is_selected).collect())
}

pub(super) async fn groups(monitor: &Monitor, query: &Query) -> Result<Vec<Group>, Refusal> {
    let mut groups: BTreeMap<(BTreeMap<Name, Name>, Name), Group> = BTreeMap::new();
    for alert in list(monitor, query).await?.into_iter().map(Arc::new) {
        for receiver in alert.receivers.iter().filter(|receiver| query.selects([&*receiver.name])) {
            let new = || Group { labels: receiver.group.clone(), receiver: receiver.clone(), alerts: Vec::new() };
            let group = groups.entry((receiver.group.clone().into(), receiver.name.clone())).or_insert_with(new);
            group.alerts.push(Arc::clone(&alert));
        }
    }
    Ok(groups.into_values().collect())
}

impl Alert {
    fn new(alert: AlertStatus, integrations: &[Integration], snapshot: &Snapshot, now: DateTime<Utc>) -> Self {
        let (key, event) = (alert.issue.key.clone(), Event::from(alert.issue));
        let receiver = |integration: &Integration| {
            let alone = || integration.excludes(&event).is_none().then(|| key.labels().clone());
            let group = integration.subscription().group_labels(&event).or_else(alone)?;
            Some(Receiver { name: integration.name().clone(), group })
        };
        let mut receivers: Vec<Receiver> = integrations.iter().filter_map(receiver).collect();
        if receivers.is_empty() {
            // Dashboards show only the alerts of groups, and each group has a receiver.
            receivers.push(Receiver { name: "(none)".into(), group: Labels::new() });
        }
        let mut annotations: BTreeMap<Name, Name> = key.annotations().clone().into();
        Self {
            labels: key.labels().clone(),
            generator_url: annotations.remove(Link::SOURCE).filter(|url| is_web_address(url)),
            annotations,
            fingerprint: fingerprint(&key),
            starts_at: time::format(alert.starts_at),
            ends_at: time::format(alert.ends_at),
            updated_at: time::format(alert.updated_at),
            receivers,
            status: Status::new(&key, snapshot, now),
        }
    }
}

impl Status {
    fn new(key: &IssueKey, snapshot: &Snapshot, now: DateTime<Utc>) -> Self {
        let applies =
            |mute: &&Mute| mute.is_active(now) && mute.matcher.integration.is_none() && mute.matcher.matches_issue(key);
        let (silences, others): (Vec<&Mute>, Vec<&Mute>) =
            snapshot.mutes.iter().filter(applies).partition(|mute| is_silence(mute));
        let inhibited_by: Vec<String> = snapshot.inhibitions.source_of(key).map(fingerprint).into_iter().collect();
        let is_active = silences.is_empty() && others.is_empty() && inhibited_by.is_empty();
        let [silenced_by, muted_by] =
            [silences, others].map(|mutes| mutes.iter().map(|mute| mute.id.clone()).collect());
        Self { state: if is_active { "active" } else { "suppressed" }, silenced_by, inhibited_by, muted_by }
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

/// Returns the same fingerprint as Prometheus: FNV-1a of the names and values, each followed by the byte 255.
fn fingerprint(key: &IssueKey) -> String {
    let bytes = key.labels().iter().flat_map(<[&Name; 2]>::from).flat_map(|text| text.bytes().chain([0xff]));
    let hash =
        bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3));
    format!("{hash:016x}")
}

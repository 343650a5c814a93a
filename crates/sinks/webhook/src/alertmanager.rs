//! Version 4 of the body of Alertmanager's webhook.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tidegate_event::{Acknowledgement, GroupedAlert, IssueEvent, Labels, Link, Name, Origin, Severity, time};
use tidegate_sink::{Delivery, Receipt};

use crate::format::BatchStep;
use crate::payload::Payload;

/// The `endsAt` of a firing alert: the zero time of Go.
const NO_END: &str = "0001-01-01T00:00:00Z";

type Map = BTreeMap<Name, Name>;

#[derive(Debug, Clone)]
pub(crate) struct Alertmanager {
    pub(crate) max_alerts: usize,
    pub(crate) receiver: String,
    pub(crate) external_url: String,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Message<'a> {
    receiver: &'a str,
    status: Status,
    alerts: &'a [Alert],
    group_labels: Map,
    common_labels: Map,
    common_annotations: Map,
    #[serde(rename = "externalURL")]
    external_url: &'a str,
    version: &'static str,
    group_key: String,
    truncated_alerts: usize,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Alert {
    status: Status,
    labels: Map,
    annotations: Map,
    starts_at: String,
    ends_at: String,
    #[serde(rename = "generatorURL")]
    generator_url: Name,
    fingerprint: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Status {
    Firing,
    Resolved,
}

/// The receipt: the alerts that the receiver has.
#[derive(Serialize, Deserialize)]
struct Notified {
    /// For [`Delivery::raises_severity`].
    severity: Severity,
    /// The fingerprints of the firing alerts.
    firing: BTreeSet<String>,
    /// The [ends](Alert::end) that were sent. The events of a group repeat them until it closes.
    ends: BTreeSet<String>,
    /// Whether the last event was acknowledged.
    #[serde(default)]
    is_acknowledged: bool,
}

impl Alertmanager {
    /// Returns the request for an event, unless only texts, values or the acknowledgement have changed.
    pub(crate) fn step(&self, index: usize, delivery: &Delivery, issue: &IssueEvent) -> BatchStep {
        let mut alerts = alerts(issue);
        let with_status = |status| alerts.iter().filter(move |alert| alert.status == status);
        let current = Notified {
            severity: issue.severity,
            firing: with_status(Status::Firing).map(|alert| alert.fingerprint.clone()).collect(),
            ends: with_status(Status::Resolved).map(Alert::end).collect(),
            is_acknowledged: issue.acknowledgement().is_some(),
        };
        if let Some(prior) = delivery.prior.as_ref().and_then(|prior| prior.read::<Notified>().ok()) {
            let has_news = !current.firing.is_subset(&prior.firing) || !current.ends.is_subset(&prior.ends);
            // After a lost response, the receipt may not describe what the receiver has. But a receiver may page for each
            // request, which must not happen for an acknowledgement or its end.
            let is_in_doubt = delivery.maybe_applied && !current.is_acknowledged && !prior.is_acknowledged;
            if !(has_news || issue.is_closed() || delivery.must_notify() || is_in_doubt) {
                let receipt = Receipt::new(&Notified { firing: prior.firing, ends: prior.ends, ..current }).ok();
                let note = "not sent: no alert has fired or resolved since the last request";
                return BatchStep::Skip(index, receipt.map(|receipt| receipt.with_note(note)));
            }
            let is_due = |alert: &Alert| alert.status == Status::Firing || !prior.ends.contains(&alert.end());
            // Consumers expect at least one alert.
            if alerts.iter().any(is_due) {
                alerts.retain(is_due);
            }
        }
        let message = self.message(issue, &alerts);
        BatchStep::Post(Payload::of_event(index, delivery, &message, Receipt::new(&current).ok()))
    }

    fn message<'a>(&'a self, issue: &IssueEvent, all: &'a [Alert]) -> Message<'a> {
        let unlisted = issue.key.group().map_or(0, |group| {
            group.firing.saturating_sub(group.alerts.iter().filter(|alert| alert.ends_at.is_none()).count())
        });
        let alerts = all.get(..self.max_alerts).unwrap_or(all);
        let mut group_labels = Map::from(issue.label_view());
        group_labels.retain(|name, _| !name.starts_with("__"));
        Message {
            receiver: &self.receiver,
            status: if issue.is_closed() { Status::Resolved } else { Status::Firing },
            alerts,
            group_labels,
            common_labels: common(alerts.iter().map(|alert| &alert.labels)),
            common_annotations: common(alerts.iter().map(|alert| &alert.annotations)),
            external_url: &self.external_url,
            version: "4",
            group_key: issue.key.id(),
            truncated_alerts: unlisted + all.len() - alerts.len(),
        }
    }
}

/// Returns the alerts of a group, the firing ones first. Any other issue is a group of one.
fn alerts(issue: &IssueEvent) -> Vec<Alert> {
    if let Some(group) = issue.key.group().filter(|group| !group.alerts.is_empty()) {
        return group.alerts.iter().map(|alert| Alert::new(alert, issue)).collect();
    }
    let mut alert = Alert::new(&issue.into(), issue);
    if issue.key.origin() == Origin::Own {
        let guide = issue.guide_url().unwrap_or_default();
        let texts = [("description", issue.cause.as_str()), ("remedy", &*issue.remedy), ("runbook_url", &*guide)];
        let texts = texts.into_iter().filter(|(_, text)| !text.is_empty());
        alert.annotations.extend(texts.map(|(name, text)| (name.into(), text.into())));
    }
    vec![alert]
}

impl Alert {
    /// Converts an alert of `group`. If the group is closed, the alert is resolved: no later request would end it.
    fn new(alert: &GroupedAlert, group: &IssueEvent) -> Self {
        let mut annotations = Map::from(alert.annotations.clone());
        if alert.is_own() {
            // Some consumers match the end of an alert by its summary, so that must not contain the measured value.
            let is_notification = alert.labels.value("notification").is_some();
            let summary = if is_notification { alert.summary.clone() } else { subject(&alert.labels) };
            annotations.entry("summary".into()).or_insert_with(|| summary.into());
            annotations.entry("message".into()).or_insert_with(|| alert.summary.as_str().into());
        }
        annotations.extend(group.url().map(|url| ("tidegate_url".into(), url.into())));
        // The acknowledgement of a group does not cover the alerts that ended before it.
        let covers = |acknowledgement: &&Acknowledgement| alert.ends_at.is_none_or(|end| acknowledgement.at <= end);
        if let Some(acknowledgement) = group.acknowledgement().filter(covers) {
            annotations.insert("acknowledged_by".into(), acknowledgement.author.as_str().into());
        }
        let ends_at = alert.ends_at.or(group.is_closed().then_some(group.at));
        Self {
            status: if ends_at.is_some() { Status::Resolved } else { Status::Firing },
            labels: alert.labels.clone().into(),
            generator_url: annotations.remove(Link::SOURCE).or_else(|| group.url().map(Name::from)).unwrap_or_default(),
            annotations,
            starts_at: time::format(alert.starts_at),
            ends_at: ends_at.map_or_else(|| NO_END.to_owned(), time::format),
            fingerprint: alert.fingerprint(group),
        }
    }

    /// Identifies the end of a resolved alert. An alert can end several times while its group is open.
    fn end(&self) -> String {
        format!("{} {}", self.fingerprint, self.ends_at)
    }
}

/// Returns the kind and the resource of an own issue.
fn subject(labels: &Labels) -> String {
    let values = ["alertname", "cluster", "instance", "part"].into_iter().filter_map(|name| labels.value(name));
    values.map(|value| &**value).collect::<Vec<_>>().join(" ")
}

/// Returns the entries that all `maps` have.
fn common<'a>(mut maps: impl Iterator<Item = &'a Map>) -> Map {
    let mut common = maps.next().cloned().unwrap_or_default();
    for map in maps {
        common.retain(|name, value| map.get(name) == Some(value));
    }
    common
}

//! The alerts of a group, and the reasons to notify about an open alert again.

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use crate::kind::{Kind, TITLE};
use crate::origin::BASE_LABELS;
use crate::{IssueEvent, IssueKey, IssueState, Labels, Severity, time};

/// The content of a group, for templates and webhooks. The annotations of the group's key are those that its alerts share.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct GroupContent {
    /// The labels that its alerts share.
    pub labels: Labels,
    /// The number of open alerts that are not held.
    pub firing: usize,
    /// The most severe open alerts, then those that have closed last. A large group lists only some of its alerts.
    pub alerts: Vec<GroupedAlert>,
    /// The index of the alert whose remedy and guide the group shows; `None` if it shows none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lead: Option<usize>,
}

/// An alert in a group.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct GroupedAlert {
    /// The [view as labels](IssueEvent::label_view).
    pub labels: Labels,
    /// The annotations.
    pub annotations: Labels,
    /// Whether it is open or closed.
    pub state: IssueState,
    /// The severity.
    pub severity: Severity,
    /// One line that names the problem.
    pub summary: String,
    /// When it began.
    #[serde(with = "time")]
    pub starts_at: DateTime<Utc>,
    /// When it closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends_at: Option<DateTime<Utc>>,
    /// Whether it closed only because its sender no longer reported it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub expired: bool,
    /// Only set for a raised issue with labels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) routing_labels: Option<Labels>,
}

/// The reason why an event of an open alert must notify people although its severity is no higher.
///
/// A pager needs `Delivery::page_reason` instead, which distinguishes the end of an acknowledgement from a reminder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Notice {
    /// An alert has joined the group.
    NewAlert,
    /// The `repeat_interval` has passed, or an acknowledgement has ended.
    Reminder,
    /// An acknowledgement has ended, and a pager may have it although the receipt does not: the receipt was lost in a crash.
    AcknowledgementEnded,
    /// An alert of the group has become more severe. A pager also gets it when a critical alert joins the group. The pager must
    /// page again, unless it knows that nobody has acknowledged its incident.
    HigherSeverity,
}

impl Notice {
    /// Returns the name for programs, such as `new_alert`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NewAlert => "new_alert",
            Self::Reminder => "reminder",
            Self::AcknowledgementEnded => "acknowledgement_ended",
            Self::HigherSeverity => "higher_severity",
        }
    }

    /// Returns the name for people, such as `New alert`.
    pub fn title(self) -> &'static str {
        match self {
            Self::NewAlert => "New alert",
            Self::Reminder => "Reminder",
            Self::AcknowledgementEnded => "No longer acknowledged",
            Self::HigherSeverity => "Higher severity",
        }
    }
}

impl GroupContent {
    /// Creates the content of a group with `firing` open alerts.
    pub fn new(labels: Labels, firing: usize, alerts: Vec<GroupedAlert>) -> Self {
        Self { labels, firing, alerts, lead: None }
    }

    /// Returns the built-in kind of its [lead](Self::lead).
    pub(crate) fn lead_kind(&self) -> Option<&'static Kind> {
        self.alerts.get(self.lead?).filter(|lead| lead.routing_labels.is_none())?.kind()
    }

    pub(crate) fn text_bytes(&self) -> usize {
        let bytes = |alert: &GroupedAlert| {
            size_of::<GroupedAlert>() + alert.labels.text_bytes() + alert.annotations.text_bytes() + alert.summary.len()
        };
        self.labels.text_bytes() + self.alerts.iter().map(bytes).sum::<usize>()
    }
}

impl GroupedAlert {
    /// Returns an ID in the form of a [Prometheus fingerprint](Labels::fingerprint). `event` is the event that lists the alert.
    ///
    /// It leaves out the labels that can change while an issue of tidegate is open, such as `severity`.
    pub fn fingerprint(&self, event: &IssueEvent) -> String {
        if !self.is_own() {
            return self.labels.fingerprint();
        }
        let is_built_in =
            self.kind().is_some_and(|kind| !kind.needs_target()) && self.labels.value("notification").is_none();
        let key = &event.key;
        let is_of_source = |name| key.source_labels().value(name).is_some() && key.extra_labels().value(name).is_none();
        let is_stable =
            |name| name != "severity" && (BASE_LABELS.contains(&name) || !(is_built_in || is_of_source(name)));
        let labels = self.labels.iter().filter(|(name, _)| is_stable(&***name));
        labels.map(|(name, value)| (name.clone(), value.clone())).collect::<Labels>().fingerprint()
    }

    /// Returns whether tidegate has opened it, and not another program.
    pub fn is_own(&self) -> bool {
        self.labels.value("origin").is_some_and(|origin| &**origin == "tidegate")
    }

    /// Returns its kind, unless it is from a rule, a check or another program.
    fn kind(&self) -> Option<&'static Kind> {
        Kind::named(self.labels.value("alertname")?)
            .filter(|_| self.is_own() && self.annotations.value(TITLE).is_none())
    }

    /// Returns the [labels that routes see](crate::IssueKey::routing_labels).
    pub fn routing_labels(&self) -> &Labels {
        self.routing_labels.as_ref().unwrap_or(&self.labels)
    }
}

impl From<&IssueEvent> for GroupedAlert {
    fn from(issue: &IssueEvent) -> Self {
        Self {
            labels: issue.label_view(),
            annotations: issue.key.annotations().clone(),
            state: issue.state,
            severity: issue.severity,
            summary: issue.summary.clone(),
            starts_at: issue.opened_at,
            ends_at: issue.is_closed().then_some(issue.at),
            expired: false,
            routing_labels: issue.key.stated().raised.then(|| issue.key.routing_labels(Some(issue.severity))),
        }
    }
}

impl IssueKey {
    /// Returns whether this is an `issue-digest`: the one alert that lists the issues above the storm limit.
    pub fn is_digest(&self) -> bool {
        **self.kind() == *Kind::DIGEST
    }
}

impl IssueEvent {
    /// Sets the reason to notify. The router does this for a delivery; it is not part of the JSON form.
    pub fn with_notice(mut self, notice: Notice) -> Self {
        self.facts.presentation_mut().notice = Some(notice);
        self
    }

    /// Returns the reason why this event must notify people, if it is not the first or a more severe one.
    pub fn notice(&self) -> Option<Notice> {
        self.facts.presentation().notice
    }
}

//! The deliveries of issues and notifications.

use std::collections::{BTreeMap, HashMap};

use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueState, Name};
use tidegate_router::{
    About, Attempt, History, Integration, Reach, Recap, Recipients, Records, RouterError, Stage, Standing, is_group,
};

use super::optional_time;

/// The state of an issue or a notification in an integration.
#[derive(Debug, Serialize)]
pub(crate) struct Delivery {
    pub(crate) integration: Name,
    pub(crate) state: DeliveryState,
    /// The time of the last attempt.
    #[serde(serialize_with = "optional_time")]
    pub(crate) at: Option<DateTime<Utc>>,
    /// The response of the service, the error, the rule that excludes the event, or the end, author and reason of the
    /// mute.
    pub(crate) details: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum DeliveryState {
    Delivered,
    /// Not delivered yet.
    Waiting,
    /// The last attempt failed, and will be repeated.
    Failing,
    /// The service has rejected the event, which is a dead letter now.
    Rejected,
    /// Part of the issue that lists many others.
    Digest,
    /// Part of a group of alerts.
    Grouped,
    /// A filter of the integration excludes the event.
    Excluded,
    /// A mute delays the issue.
    Muted,
}

impl DeliveryState {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Delivered => "delivered",
            Self::Waiting => "waiting",
            Self::Failing => "failing",
            Self::Rejected => "rejected",
            Self::Digest => "digest",
            Self::Grouped => "grouped",
            Self::Excluded => "excluded",
            Self::Muted => "muted",
        }
    }

    /// Returns the state of a notification for people.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Excluded => "not sent",
            Self::Failing => "failing, will be retried",
            _ => self.as_str(),
        }
    }
}

/// Who was notified of an issue, and who is next.
#[derive(Debug, Serialize)]
pub(crate) struct ReachSummary {
    state: &'static str,
    summary: String,
    notified: Vec<Name>,
    next: Vec<Next>,
    holds: Vec<Hold>,
}

/// The reason why an integration sends nothing about an issue for now.
#[derive(Debug, Serialize)]
struct Hold {
    integration: Name,
    reason: &'static str,
    /// `None` if the end is not a time.
    #[serde(serialize_with = "optional_time")]
    until: Option<DateTime<Utc>>,
}

#[derive(Debug, Serialize)]
struct Next {
    integration: Name,
    /// The time of the escalation; `None` if the issue is due.
    #[serde(serialize_with = "optional_time")]
    at: Option<DateTime<Utc>>,
}

impl ReachSummary {
    pub(crate) fn new(reach: &Reach) -> Self {
        let is_next = |one: &&Standing| matches!(one.stage, Stage::Waiting | Stage::Escalating);
        let next = reach.standings.iter().filter(is_next);
        let escalation = |one: &Standing| one.at.filter(|_| one.stage == Stage::Escalating);
        let mut next: Vec<_> =
            next.map(|one| Next { integration: one.integration.clone(), at: escalation(one) }).collect();
        next.sort_by_key(|next| next.at);
        let notified = reach.with_stage(Stage::Delivered).map(|one| one.integration.clone()).collect();
        let hold = |one: &Standing| {
            let (reason, until) = one.hold.as_ref()?;
            Some(Hold { integration: one.integration.clone(), reason: reason.as_str(), until: *until })
        };
        let holds = reach.standings.iter().filter_map(hold).collect();
        Self { state: reach.verdict.label(), summary: reach.to_string(), notified, next, holds }
    }
}

/// The recaps and attempts of some episodes. The default is for a store that cannot be read.
#[derive(Default)]
pub(crate) struct Stored {
    pub(crate) recaps: HashMap<EpisodeId, Recap>,
    history: History,
}

impl Stored {
    pub(crate) async fn read(records: &Records, issues: &[IssueEvent]) -> Result<Self, RouterError> {
        let closed: Vec<_> = issues.iter().filter(|issue| issue.is_closed()).map(|issue| issue.episode).collect();
        let history = records.history_of(issues.iter().map(|issue| issue.episode).collect::<Vec<_>>()).await?;
        Ok(Self { recaps: records.recaps(&closed).await?, history })
    }

    /// Returns the attempts for an episode by integration, oldest first.
    pub(crate) fn attempts(&self, episode: EpisodeId) -> BTreeMap<&str, Vec<&Attempt>> {
        let is_about =
            |attempt: &&Attempt| matches!(attempt.about, About::Issue { episode: own, .. } if own == episode);
        let all =
            self.history.attempts.iter().map(|(name, all)| (&**name, all.iter().filter(is_about).collect::<Vec<_>>()));
        all.filter(|(_, attempts)| !attempts.is_empty()).collect()
    }

    pub(crate) fn reach(&self, recipients: &Recipients<'_>, issue: &IssueEvent) -> Reach {
        recipients.of(issue, self.recaps.get(&issue.episode), &self.attempts(issue.episode))
    }

    /// Returns the state of the last event of an issue in each integration.
    pub(crate) fn deliveries(&self, integrations: &[Integration], issue: &IssueEvent, reach: &Reach) -> Vec<Delivery> {
        let attempts = self.attempts(issue.episode);
        let delivery = |integration: &Integration| {
            let name = integration.name();
            if let Some(last) = attempts.get(&**name).and_then(|attempts| attempts.last()) {
                return Some(Delivery::of_attempt(name, last, Some(issue.state)));
            }
            // The reach of a group is that of its members, which other integrations receive in other ways.
            if is_group(&issue.key) && integration.excludes(&issue.clone().into()).is_some() {
                return None;
            }
            let standing = reach.standings.iter().find(|standing| standing.integration == *name)?;
            let state = state_without_attempt(integration, issue, standing);
            Some(Delivery { integration: name.clone(), state, at: None, details: standing.reason.clone() })
        };
        integrations.iter().filter_map(delivery).collect()
    }
}

impl Delivery {
    pub(crate) async fn of_notification(
        records: &Records,
        integration: &Integration,
        event: &Event,
    ) -> Result<Self, RouterError> {
        let name = integration.name();
        if let Some(last) = records.attempts(name, event).await?.last() {
            return Ok(Self::of_attempt(name, last, None));
        }
        let rule = integration.excludes(event);
        let state = if rule.is_some() { DeliveryState::Excluded } else { DeliveryState::Waiting };
        Ok(Self { integration: name.clone(), state, at: None, details: rule.map(str::to_owned) })
    }

    /// `present`: the state of the issue; `None` for a notification.
    fn of_attempt(integration: &Name, last: &Attempt, present: Option<IssueState>) -> Self {
        let is_end_missing = matches!(last.about, About::Issue { state, .. } if Some(state) != present);
        let state = match last.outcome.as_str() {
            "accepted" if is_end_missing => DeliveryState::Waiting,
            "accepted" => DeliveryState::Delivered,
            "rejected" => DeliveryState::Rejected,
            _ => DeliveryState::Failing,
        };
        Self { integration: integration.clone(), state, at: Some(last.at), details: last.words.clone() }
    }
}

fn state_without_attempt(integration: &Integration, issue: &IssueEvent, standing: &Standing) -> DeliveryState {
    let is_grouped =
        !is_group(&issue.key) && integration.select(issue).is_ok_and(|selection| selection.group.is_some());
    match standing.stage {
        Stage::Delivered | Stage::Waiting | Stage::Unknown if is_grouped => DeliveryState::Grouped,
        Stage::Delivered | Stage::Waiting if standing.group.is_some() && !is_group(&issue.key) => DeliveryState::Digest,
        Stage::Delivered => DeliveryState::Delivered,
        Stage::Waiting | Stage::Escalating => DeliveryState::Waiting,
        Stage::Failing => DeliveryState::Failing,
        Stage::Held => DeliveryState::Muted,
        Stage::Skipped | Stage::Excluded | Stage::Unknown => DeliveryState::Excluded,
    }
}

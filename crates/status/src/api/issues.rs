use std::slice;

use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_event::{EpisodeId, Event, Guide, IssueEvent, IssueState, Name, Origin, Severity, time};
use tidegate_router::{
    About, Attempt, Hold, Holds, Integration, Mute, Records, RouterError, Selection, StoryEntry, StoryKind,
};

use super::groups::{self, GroupAttempts};
use super::paging::{Page, Paging};
use super::{deserialize_id, optional_time};
use crate::monitor::Monitor;
use crate::response::Refusal;

/// An issue with its deliveries.
#[derive(Debug, Serialize)]
pub(crate) struct Issue {
    #[serde(flatten)]
    pub(crate) event: IssueEvent,
    /// The URL of the guide's section on this kind of issue, as in alerts.
    pub(crate) guide: Option<String>,
    pub(crate) deliveries: Vec<Delivery>,
}

/// The reason for a hold without a mute.
const HELD: &str = "another alert covers the same incident, or the problem has ended";
const NOT_ESCALATED: &str = "it was resolved or acknowledged before its escalation";
const NOT_ATTEMPTED: &str = "no attempt is recorded";
const MAYBE_ESCALATED: &str =
    "if it escalated early or was flapping; the group was delivered while this issue was open";
const MAYBE_FAILED: &str = "if it escalated early or was flapping; no attempt of the group succeeded in that time";

/// An issue with its history.
#[derive(Debug, Serialize)]
pub(crate) struct IssueHistory {
    #[serde(flatten)]
    pub(crate) issue: Issue,
    /// The attempts of the last seven days, oldest first.
    pub(crate) attempts: Vec<IssueAttempt>,
    /// Who was notified and who has responded, oldest first.
    pub(crate) story: Vec<StoryEntry>,
    /// The open episode of the same issue, if this one is closed.
    pub(crate) reopened_as: Option<EpisodeId>,
    /// The values of the first reading in the last hour; none for a closed issue.
    pub(crate) values: Vec<Value>,
    #[serde(skip)]
    pub(crate) groups: Vec<GroupAttempts>,
}

/// An attempt to deliver an event of an issue.
#[derive(Debug, Serialize)]
pub(crate) struct IssueAttempt {
    pub(crate) integration: Name,
    #[serde(with = "time")]
    pub(crate) at: DateTime<Utc>,
    pub(crate) sequence: u32,
    pub(crate) state: IssueState,
    pub(crate) severity: Severity,
    pub(crate) summary: String,
    pub(crate) outcome: String,
    pub(crate) response: Option<String>,
    #[serde(skip)]
    pub(crate) purpose: Option<StoryKind>,
}

/// A measured value.
#[derive(Debug, Serialize)]
pub(crate) struct Value {
    #[serde(with = "time")]
    pub(crate) at: DateTime<Utc>,
    pub(crate) value: f64,
}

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

    /// Returns the state for people.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Digest => "in the message about many issues",
            Self::Grouped => "in the message of its group",
            Self::Excluded => "not sent",
            Self::Failing => "failing, will be retried",
            _ => self.as_str(),
        }
    }
}

/// Returns the open issues, that match the cluster and the filter: the most severe first, then the latest.
pub(crate) async fn open(monitor: &Monitor, paging: Paging) -> Result<Page<Issue>, Refusal> {
    let snapshot = monitor.snapshot().await?;
    // The search reads every issue, so it must not run in the router's thread.
    let search = async move |_| {
        let cluster = paging.cluster.clone();
        let filter = paging.filter.clone();
        let is_selected =
            |issue: &&IssueEvent| cluster.is_none() || issue.key.resource().cluster.as_deref() == cluster.as_deref();
        let issues = snapshot.issues.iter().filter(is_selected).filter(|issue| filter.matches(issue));
        Ok(paging.select(issues, |issue| position(issue)).map(IssueEvent::clone))
    };
    let page = monitor.read(search).await?;
    let events = page.items.iter().cloned().map(Event::from).collect();
    let mut deliveries = deliveries(monitor, events).await?.into_iter();
    Ok(page.map(|event| Issue::new(event, deliveries.next().unwrap_or_default(), monitor.handle.guide())))
}

fn position(issue: &IssueEvent) -> String {
    let order = match issue.severity {
        Severity::Critical => 0,
        Severity::Error => 1,
        Severity::Warning => 2,
        Severity::Info => 3,
    };
    format!("{order}.{}.{}", super::newest_first(issue.opened_at), issue.episode)
}

/// Returns an issue of the last seven days; `None` if it is unknown.
pub(crate) async fn find(monitor: &Monitor, episode: &str) -> Result<Option<IssueHistory>, Refusal> {
    let Some(episode) = deserialize_id::<EpisodeId>(episode) else { return Ok(None) };
    let integrations = monitor.integrations().await?;
    let snapshot = monitor.snapshot().await?;
    let holds = snapshot.holds(monitor.now());
    let guide = monitor.handle.guide().cloned();
    let found = monitor.read(async move |records| {
        let Some(event) = records.issue(episode).await? else { return Ok(None) };
        let open = snapshot.issues.iter().find(|open| open.key == event.key);
        let reopened_as = open.map(|open| open.episode).filter(|open| event.is_closed() && *open != episode);
        // The last event of a group may have an acknowledgement that has ended.
        let event = match open.filter(|open| open.episode == episode && open.key.origin() == Origin::Group) {
            Some(open) => event.with_acknowledgement(open.acknowledgement().cloned()),
            None => event,
        };
        let story = records.stories(slice::from_ref(&event), holds.mutes()).await?.pop().unwrap_or_default();
        let (mut deliveries, mut attempts) = (Vec::new(), Vec::new());
        for integration in &integrations {
            let (delivery, made) = delivery(&records, integration, &holds, &event.clone().into()).await?;
            deliveries.push(delivery);
            attempts.extend(made.into_iter().filter_map(|attempt| IssueAttempt::new(integration.name(), attempt)));
        }
        attempts.sort_by_key(|attempt| attempt.at);
        let groups = groups::of_member(&records, &integrations, &snapshot.issues, &event).await?;
        for (delivery, integration) in deliveries.iter_mut().zip(&integrations) {
            // A step escalates early while the step before it fails, and an issue that flaps keeps its time.
            let own_groups = groups.iter().filter(|group| group.integration == delivery.integration);
            let attempts: Vec<_> = own_groups.flat_map(|group| &group.attempts).collect();
            let has_ended_early = integration.select(&event).is_ok_and(|selection| has_ended_early(&event, &selection));
            if !attempts.is_empty() && has_ended_early && delivery.state == DeliveryState::Excluded {
                let was_sent = attempts.iter().any(|attempt| attempt.outcome == "accepted");
                delivery.state = DeliveryState::Grouped;
                delivery.details = Some(if was_sent { MAYBE_ESCALATED } else { MAYBE_FAILED }.to_owned());
            }
        }
        let issue = Issue::new(event, deliveries, guide.as_ref());
        Ok(Some(IssueHistory { issue, attempts, story, reopened_as, values: Vec::new(), groups }))
    });
    Ok(found.await?.map(|found| IssueHistory { values: values(monitor, &found.issue.event), ..found }))
}

/// Returns the values of the first reading of an open issue in the last hour.
pub(crate) fn values(monitor: &Monitor, issue: &IssueEvent) -> Vec<Value> {
    let Some(reading) = issue.evidence.first().filter(|_| !issue.is_closed()) else { return Vec::new() };
    let history = monitor.handle.readings().history(issue.key.resource(), &reading.name);
    history.into_iter().map(|(at, value)| Value { at, value }).collect()
}

impl Issue {
    fn new(event: IssueEvent, deliveries: Vec<Delivery>, guide: Option<&Guide>) -> Self {
        Self { guide: guide.and_then(|guide| guide.url(&event.key)), event, deliveries }
    }
}

impl IssueAttempt {
    pub(super) fn new(integration: &Name, attempt: Attempt) -> Option<Self> {
        let Attempt { at, outcome, words, about, severity, summary, purpose, .. } = attempt;
        let About::Issue { sequence, state, .. } = about else { return None };
        let integration = integration.clone();
        Some(Self { integration, at, sequence, state, severity, summary, outcome, response: words, purpose })
    }
}

/// Returns the deliveries of each event.
pub(crate) async fn deliveries(monitor: &Monitor, events: Vec<Event>) -> Result<Vec<Vec<Delivery>>, Refusal> {
    if events.is_empty() {
        return Ok(Vec::new());
    }
    let integrations = monitor.integrations().await?;
    let holds = monitor.snapshot().await?.holds(monitor.now());
    let read = async move |records: Records| {
        let mut all = Vec::with_capacity(events.len());
        for event in &events {
            let mut deliveries = Vec::with_capacity(integrations.len());
            for integration in &integrations {
                deliveries.push(delivery(&records, integration, &holds, event).await?.0);
            }
            all.push(deliveries);
        }
        Ok(all)
    };
    monitor.read(read).await
}

pub(crate) async fn active_mutes(monitor: &Monitor) -> Result<Vec<Mute>, Refusal> {
    let (now, snapshot) = (monitor.now(), monitor.snapshot().await?);
    Ok(snapshot.mutes.iter().filter(|mute| mute.is_active(now)).cloned().collect())
}

pub(crate) async fn delivery(
    records: &Records,
    integration: &Integration,
    holds: &Holds,
    event: &Event,
) -> Result<(Delivery, Vec<Attempt>), RouterError> {
    let attempts = records.attempts(integration.name(), event).await?;
    let (state, at, details) = if let Some(last) = attempts.last() {
        (state(last, event), Some(last.at), last.words.clone())
    } else {
        // Routes and holds apply to the members of a group, never to the group.
        let issue = match event {
            Event::Issue(issue) if issue.key.origin() != Origin::Group => Some(issue),
            _ => None,
        };
        let selection = issue.and_then(|issue| integration.select(issue).ok());
        let is_grouped = selection.as_ref().is_some_and(|selection| selection.group.is_some());
        let selected = issue.zip(selection.as_ref());
        let is_too_short = selected.is_some_and(|(issue, selection)| has_ended_early(issue, selection));
        let was_due =
            selected.is_some_and(|(issue, selection)| issue.is_closed() && selection.escalates_at(issue).is_some());
        let hold = issue.and_then(|issue| holds.reason(issue, integration.name()));
        match (integration.excludes(event), hold) {
            (Some(rule), _) if !is_grouped => (DeliveryState::Excluded, None, Some(rule.to_owned())),
            _ if records.is_in_digest(integration.name(), event).await? => (DeliveryState::Digest, None, None),
            _ if is_too_short => (DeliveryState::Excluded, None, Some(NOT_ESCALATED.to_owned())),
            _ if was_due && !is_grouped => (DeliveryState::Excluded, None, Some(NOT_ATTEMPTED.to_owned())),
            (_, Some(hold @ Hold::Escalation(_))) => (DeliveryState::Waiting, None, Some(hold.to_string())),
            (_, Some(hold @ (Hold::Acknowledged | Hold::Recovering | Hold::Duplicate(_)))) => {
                (DeliveryState::Excluded, None, Some(hold.to_string()))
            }
            (_, Some(hold)) => (DeliveryState::Muted, None, Some(hold.to_string())),
            _ if is_grouped => (DeliveryState::Grouped, None, None),
            _ if records.is_held(integration.name(), event).await? => {
                (DeliveryState::Muted, None, Some(HELD.to_owned()))
            }
            _ => (DeliveryState::Waiting, None, None),
        }
    };
    Ok((Delivery { integration: integration.name().clone(), state, at, details }, attempts))
}

/// Returns whether a closed issue was resolved or acknowledged before the time of its escalation.
fn has_ended_early(issue: &IssueEvent, selection: &Selection) -> bool {
    let stopped_at = issue.acknowledgement().map_or(issue.at, |given| given.at);
    issue.is_closed() && selection.escalates_at(issue).is_some_and(|due| stopped_at < due)
}

fn state(last: &Attempt, event: &Event) -> DeliveryState {
    let is_end_missing = match (&last.about, event) {
        (About::Issue { state, .. }, Event::Issue(issue)) => *state != issue.state,
        _ => false,
    };
    match last.outcome.as_str() {
        "accepted" if is_end_missing => DeliveryState::Waiting,
        "accepted" => DeliveryState::Delivered,
        "rejected" => DeliveryState::Rejected,
        _ => DeliveryState::Failing,
    }
}

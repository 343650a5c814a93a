use std::slice;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Serialize, Serializer};
use tidegate_event::{EpisodeId, Guide, IssueEvent, IssueState, Name, Reading, Severity, time};
use tidegate_router::{About, Attempt, Mute, Reach, Recipients, Records, RouterError, StoryEntry, StoryKind, is_group};

use super::deliveries::{Delivery, ReachSummary, Stored};
use super::deserialize_id;
use super::paging::{Page, Paging};
use crate::monitor::{Current, Monitor};
use crate::response::Refusal;

/// An issue with its deliveries.
#[derive(Debug, Serialize)]
pub(crate) struct Issue {
    #[serde(flatten)]
    pub(crate) event: IssueEvent,
    /// The URL of the guide's section on this kind of issue, as in alerts.
    pub(crate) guide: Option<String>,
    pub(crate) deliveries: Vec<Delivery>,
    #[serde(serialize_with = "summarize")]
    pub(crate) reach: Reach,
}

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
    /// The worst event of a closed issue.
    pub(crate) worst: Option<Worst>,
    /// Why the attempts and the story are missing.
    pub(crate) history_error: Option<String>,
    /// The open stream of a stopped service that continues the alert of this one.
    #[serde(skip)]
    pub(crate) continued_as: Option<EpisodeId>,
    #[serde(skip)]
    pub(crate) groups: Vec<GroupAttempts>,
}

/// The content of the worst event of an issue.
#[derive(Debug, Serialize)]
pub(crate) struct Worst {
    #[serde(with = "time")]
    pub(crate) at: DateTime<Utc>,
    pub(crate) severity: Severity,
    pub(crate) summary: String,
    pub(crate) cause: String,
    #[serde(skip)]
    pub(crate) remedy: Option<Name>,
    pub(crate) evidence: Vec<Reading>,
}

/// An episode of a group, with its attempts while a member was open.
#[derive(Debug)]
pub(crate) struct GroupAttempts {
    pub(crate) integration: Name,
    pub(crate) episode: EpisodeId,
    /// Whether the integration had received the group before the member opened.
    pub(crate) was_delivered: bool,
    /// Oldest first.
    pub(crate) attempts: Vec<IssueAttempt>,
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

/// Returns the open issues, that match the cluster and the filter: the most severe first, then the latest.
pub(crate) async fn open(monitor: &Monitor, paging: Paging) -> Result<Page<Issue>, Refusal> {
    let current = monitor.current().await?;
    let snapshot = Arc::clone(&current.snapshot);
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
    let events = page.items.clone();
    let stored =
        monitor.read_details(async move |records| Stored::read(&records, &events).await).await.unwrap_or_default();
    let guide = monitor.handle.guide().cloned();
    let describe = async move |_| {
        let recipients = current.recipients();
        Ok(page.map(|event| Issue::new(event, &current, &recipients, &stored, guide.as_ref())))
    };
    monitor.read(describe).await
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

/// Returns an issue of the last seven days; `None` if it is unknown. An open one needs no store.
pub(crate) async fn find(monitor: &Monitor, episode: &str) -> Result<Option<IssueHistory>, Refusal> {
    let Some(episode) = deserialize_id::<EpisodeId>(episode) else { return Ok(None) };
    let current = monitor.current_for(episode).await?;
    let guide = monitor.handle.guide().cloned();
    let (for_read, guide_for_read) = (current.clone(), guide.clone());
    let read = async move |records| IssueHistory::read(&records, &for_read, episode, guide_for_read.as_ref()).await;
    let found = match monitor.read_details(read).await {
        Ok(found) => found,
        Err(refusal) => {
            let Some(event) = current.find(episode).cloned() else { return Err(refusal) };
            let issue = Issue::new(event, &current, &current.recipients(), &Stored::default(), guide.as_ref());
            Some(IssueHistory { history_error: Some(refusal.reasons.join("; ")), ..IssueHistory::new(issue) })
        }
    };
    Ok(found.map(|found| IssueHistory { values: values(monitor, &found.issue.event), ..found }))
}

impl IssueHistory {
    fn new(issue: Issue) -> Self {
        Self {
            issue,
            attempts: Vec::new(),
            story: Vec::new(),
            reopened_as: None,
            continued_as: None,
            values: Vec::new(),
            worst: None,
            history_error: None,
            groups: Vec::new(),
        }
    }

    async fn read(
        records: &Records,
        current: &Current,
        episode: EpisodeId,
        guide: Option<&Guide>,
    ) -> Result<Option<Self>, RouterError> {
        // The snapshot is older than the store, unless that fails. Only it has the present acknowledgement of a group.
        let saved = records.issue(episode).await?;
        let latest = saved.into_iter().chain(current.find(episode).cloned()).max_by_key(|event| event.sequence);
        let Some(event) = latest else { return Ok(None) };
        let stored = Stored::read(records, slice::from_ref(&event)).await?;
        let story = records.stories(slice::from_ref(&event), current.holds().mutes()).await?.pop().unwrap_or_default();
        let open = current.snapshot.issues.iter().find(|open| event.is_closed() && open.key == event.key);
        let reopened_as = open.map(|open| open.episode).filter(|open| *open != episode);
        let attempts = stored.attempts(episode).into_iter().flat_map(|(integration, attempts)| {
            attempts.into_iter().filter_map(move |attempt| IssueAttempt::new(&integration.into(), attempt.clone()))
        });
        let mut attempts: Vec<_> = attempts.collect();
        attempts.sort_by_key(|attempt| attempt.at);
        let worst =
            stored.recaps.get(&episode).and_then(|recap| recap.worst.clone()).map(|worst| Worst::new(*worst, &event));
        let continued = current.snapshot.continued.iter().find(|(alert, _)| alert.episode == episode);
        let continued_as = continued.map(|(_, open)| *open);
        let issue = Issue::new(event, current, &current.recipients(), &stored, guide);
        let groups = GroupAttempts::read(records, &issue).await?;
        Ok(Some(Self { attempts, story, reopened_as, worst, continued_as, groups, ..Self::new(issue) }))
    }
}

impl Worst {
    fn new(mut worst: tidegate_router::Worst, issue: &IssueEvent) -> Self {
        // The texts of the close leave out the streams that are still stalled.
        let is_stream = tidegate_event::internal::stated(&issue.key).incident.is_some();
        if is_stream && let Some(problem) = issue.worst_state() {
            worst.summary.clone_from(&problem.summary);
            worst.cause.clone_from(&problem.cause);
        }
        Self {
            at: worst.at,
            severity: worst.severity,
            summary: worst.summary,
            cause: worst.cause,
            remedy: worst.remedy,
            evidence: worst.evidence,
        }
    }
}

impl GroupAttempts {
    /// Returns those of the groups that list an issue.
    async fn read(records: &Records, member: &Issue) -> Result<Vec<Self>, RouterError> {
        let Issue { event, reach, .. } = member;
        let received_at = event.episode.opened_at().unwrap_or(event.opened_at);
        let mut groups = Vec::new();
        for standing in reach.standings.iter().filter(|_| !is_group(&event.key)) {
            let Some(episode) = standing.group else { continue };
            let integration = standing.integration.clone();
            let all = records.history_of([episode]).await?.attempts.remove(&integration).unwrap_or_default();
            let was_delivered = all.iter().any(|attempt| attempt.at < received_at && attempt.outcome == "accepted");
            let was_open =
                |attempt: &Attempt| attempt.at >= received_at && (!event.is_closed() || attempt.at <= event.at);
            let attempts =
                all.into_iter().filter(was_open).filter_map(|attempt| IssueAttempt::new(&integration, attempt));
            groups.push(Self { attempts: attempts.collect(), integration, episode, was_delivered });
        }
        groups.retain(|group| !group.attempts.is_empty());
        Ok(groups)
    }
}

/// Returns the values of the first reading of an open issue in the last hour.
pub(crate) fn values(monitor: &Monitor, issue: &IssueEvent) -> Vec<Value> {
    let Some(reading) = issue.evidence.first().filter(|_| !issue.is_closed()) else { return Vec::new() };
    let history = monitor.handle.readings().history(issue.key.resource(), &reading.name);
    history.into_iter().map(|(at, value)| Value { at, value }).collect()
}

impl Issue {
    fn new(
        event: IssueEvent,
        current: &Current,
        recipients: &Recipients<'_>,
        stored: &Stored,
        guide: Option<&Guide>,
    ) -> Self {
        let reach = stored.reach(recipients, &event);
        let deliveries = stored.deliveries(&current.integrations, &event, &reach);
        Self { guide: guide.and_then(|guide| guide.url(&event.key)), event, deliveries, reach }
    }
}

fn summarize<S: Serializer>(reach: &Reach, serializer: S) -> Result<S::Ok, S::Error> {
    ReachSummary::new(reach).serialize(serializer)
}

impl IssueAttempt {
    fn new(integration: &Name, attempt: Attempt) -> Option<Self> {
        let Attempt { at, outcome, words, about, severity, summary, purpose, .. } = attempt;
        let About::Issue { sequence, state, .. } = about else { return None };
        let integration = integration.clone();
        Some(Self { integration, at, sequence, state, severity, summary, outcome, response: words, purpose })
    }
}

pub(crate) async fn active_mutes(monitor: &Monitor) -> Result<Vec<Mute>, Refusal> {
    let (now, snapshot) = (monitor.now(), monitor.snapshot().await?);
    Ok(snapshot.mutes.iter().filter(|mute| mute.is_active(now)).cloned().collect())
}

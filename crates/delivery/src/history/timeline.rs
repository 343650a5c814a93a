//! The timeline of a cluster, built from the saved issues, responses, mutes, notifications and changes of its nodes.

use std::collections::HashMap;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_event::internal::is_own_or_raised;
use tidegate_event::{EpisodeId, IssueEvent, Labels, Name, Notification, Origin, Resource, Severity, time};
use tidegate_store::{Space, StateStore, StoreError};

pub use self::changes::ClusterLog;
pub use self::downtime::record_downtime;
use crate::error::store_error;
use crate::history::recap::Moment;
use crate::history::story::log;
use crate::lane::{ISSUES, NOTIFICATIONS};
use crate::saved::events::read_at_worst;
use crate::saved::notifications::NotificationRecord;
use crate::saved::record::Record;
use crate::{Mute, Recap, Records, RouterError, StoryEntry, StoryKind};

mod changes;
mod downtime;

/// An entry in the timeline of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct TimelineEntry {
    /// When it happened. For a restart, a new version or a new leader, when tidegate noticed it.
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    /// The kind of entry.
    pub kind: TimelineKind,
    /// The summary of the issue, the message of the notification, or a description of the change or mute.
    pub summary: String,
    /// The author and note of a response, or a remark about the time or the text.
    pub details: Option<String>,
    /// The kind of the issue or notification.
    pub name: Option<Name>,
    /// The severity at an opening or a rise; `None` if that was not saved. Otherwise the last one, or the highest of a closed issue.
    pub severity: Option<Severity>,
    /// The node, if it concerns only one.
    pub node: Option<Name>,
    /// The episode of the issue.
    pub episode: Option<EpisodeId>,
}

/// The kind of a [`TimelineEntry`]. Entries with the same time are in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum TimelineKind {
    /// A node has a new process.
    Restarted,
    /// Another node is the leader.
    LeaderChanged,
    /// A notification was posted.
    Notification,
    /// An issue opened.
    Opened,
    /// A mute began.
    Muted,
    /// Someone acknowledged an issue.
    Acknowledged,
    /// An acknowledgement was taken back, or ended by itself.
    Unacknowledged,
    /// An issue closed.
    Resolved,
    /// A mute ended.
    Unmuted,
    /// A node runs another version of the database.
    VersionChanged,
    /// tidegate was not running from this time on.
    NotMonitored,
    /// The severity of an issue rose.
    SeverityRose,
}

impl TimelineKind {
    /// Returns a word or two for people.
    pub fn label(self) -> &'static str {
        match self {
            Self::Restarted => "Restart",
            Self::VersionChanged => "New version",
            Self::LeaderChanged => "New leader",
            Self::Notification => "Notification",
            Self::Opened => "Opened",
            Self::SeverityRose => "Severity rose",
            Self::Muted => "Muted",
            Self::Acknowledged => "Acknowledged",
            Self::Unacknowledged => "Unacknowledged",
            Self::Resolved => "Resolved",
            Self::Unmuted => "Mute ended",
            Self::NotMonitored => "Not monitored",
        }
    }
}

impl TimelineEntry {
    fn new(kind: TimelineKind, at: DateTime<Utc>, summary: String) -> Self {
        Self { at, kind, summary, details: None, name: None, severity: None, node: None, episode: None }
    }

    fn of_issue(kind: TimelineKind, at: DateTime<Utc>, issue: &IssueEvent) -> Self {
        Self {
            name: Some(issue.key.kind().clone()),
            severity: Some(issue.severity),
            node: issue.key.resource().node.clone(),
            episode: Some(issue.episode),
            ..Self::new(kind, at, issue.summary.clone())
        }
    }

    /// Returns the opening of an episode and the rises of its severity.
    fn of_course(issue: &IssueEvent, recap: Recap) -> impl Iterator<Item = Self> {
        let entry = |kind, at, Moment { severity, summary, .. }| Self {
            severity: Some(severity),
            summary,
            ..Self::of_issue(kind, at, issue)
        };
        let was_updated = issue.sequence > 1 + u32::from(issue.is_closed());
        let saved = Self::of_issue(TimelineKind::Opened, issue.opened_at, issue);
        let opening = match recap.opening {
            Some(opening) => entry(TimelineKind::Opened, issue.opened_at, *opening),
            // Only its identity is certain. The severity of an alert is a part of that.
            None if was_updated && is_own_or_raised(&issue.key) => Self {
                severity: None,
                summary: issue.key.to_string(),
                details: Some(format!("Later {}: {}", issue.severity, issue.summary)),
                ..saved
            },
            None => saved,
        };
        let rises = recap.rises.into_iter().map(move |rise| entry(TimelineKind::SeverityRose, rise.at, rise));
        std::iter::once(opening).chain(rises)
    }

    fn of_response(response: &StoryEntry, issue: &IssueEvent) -> Self {
        let is_given = response.kind == StoryKind::Acknowledged;
        let kind = if is_given { TimelineKind::Acknowledged } else { TimelineKind::Unacknowledged };
        Self { details: Some(response.to_string()), ..Self::of_issue(kind, response.at, issue) }
    }

    fn of_notification(notification: Notification) -> Self {
        Self {
            name: Some(notification.kind),
            severity: Some(notification.severity),
            node: notification.resource.node,
            ..Self::new(TimelineKind::Notification, notification.at, notification.message)
        }
    }
}

impl Records {
    /// Returns the timeline of a cluster, oldest entry first. `active` has the mutes that are in effect now.
    ///
    /// It lists the members of groups, not the groups. Unreadable records are left out.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn timeline(&self, cluster: &str, active: &[Mute]) -> Result<Vec<TimelineEntry>, RouterError> {
        let entries = timeline(&**self.state(), cluster, active).await;
        entries.map_err(|error| store_error("cannot read the timeline", error))
    }

    /// Returns only the restarts, new versions and new leaders of that timeline, which is much faster.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn cluster_changes(&self, cluster: &str) -> Result<Vec<TimelineEntry>, RouterError> {
        changes::entries(&**self.state(), cluster).await.map_err(|error| store_error("cannot read the timeline", error))
    }
}

async fn timeline(state: &dyn StateStore, cluster: &str, active: &[Mute]) -> Result<Vec<TimelineEntry>, StoreError> {
    let is_of_cluster = |resource: &Resource| resource.cluster.as_deref() == Some(cluster);
    let mut entries = changes::entries(state, cluster).await?;
    entries.extend(downtime::entries(state).await?);

    let records = candidates(state, ISSUES, cluster).await?;
    let issues = records.iter().filter_map(|(key, value)| Some((read_at_worst(key, value)?, value)));
    let issues = issues.filter(|(issue, _)| is_of_cluster(issue.key.resource()) && issue.key.origin() != Origin::Group);
    let (issues, records): (Vec<IssueEvent>, Vec<&Bytes>) = issues.unzip();
    let responses: HashMap<String, Vec<StoryEntry>> = log::all_responses(state).await?;
    for (issue, record) in issues.iter().zip(records) {
        entries.extend(TimelineEntry::of_course(issue, Recap::read(record).unwrap_or_default()));
        let responses = responses.get(&issue.episode.to_string()).into_iter().flatten();
        entries.extend(responses.map(|response| TimelineEntry::of_response(response, issue)));
        entries.extend(issue.is_closed().then(|| TimelineEntry::of_issue(TimelineKind::Resolved, issue.at, issue)));
    }

    let ended = log::ended_mutes(state).await?;
    let mutes = ended.iter().map(|ended| (&ended.mute, Some(&*ended.author)));
    let mut labels: Option<Vec<Labels>> = None;
    for (mute, ended_by) in mutes.chain(active.iter().map(|mute| (mute, None))) {
        let labels = labels.get_or_insert_with(|| issues.iter().map(IssueEvent::label_view).collect());
        let holds = |(issue, labels)| mute.overlaps(issue) && mute.matcher.has_held(issue, labels);
        if is_of_cluster(&mute.matcher.resource) || issues.iter().zip(&*labels).any(holds) {
            entries.extend(muted(mute, ended_by));
        }
    }

    let records = candidates(state, NOTIFICATIONS, cluster).await?;
    let notifications =
        records.iter().filter_map(|(key, value)| NotificationRecord::read(key, value).ok()?.notification);
    entries.extend(notifications.filter(|one| is_of_cluster(&one.resource)).map(TimelineEntry::of_notification));

    entries.sort_by_key(|entry| (entry.at, entry.kind));
    Ok(entries)
}

/// Returns the records that contain the name of a cluster. The search costs much less than parsing all records.
async fn candidates(state: &dyn StateStore, prefix: &str, cluster: &str) -> Result<Vec<(String, Bytes)>, StoreError> {
    let name = serde_json::Value::from(cluster).to_string();
    let mut records = state.load(Space::Snapshot, prefix).await?;
    records.retain(|(_, value)| str::from_utf8(value).is_ok_and(|text| text.contains(&name)));
    Ok(records)
}

/// Returns the start of a mute, and its end if it has `ended_by` someone or, with an empty name, by itself.
fn muted(mute: &Mute, ended_by: Option<&str>) -> impl Iterator<Item = TimelineEntry> {
    let entry = |kind, at, details| TimelineEntry {
        details,
        node: mute.matcher.resource.node.clone(),
        ..TimelineEntry::new(kind, at, mute.matcher.to_string())
    };
    let start = entry(TimelineKind::Muted, mute.start, Some(mute.describe()));
    let end = ended_by.map(|author| {
        let details = (!author.is_empty()).then(|| format!("Ended by {author}"));
        entry(TimelineKind::Unmuted, mute.end, details)
    });
    [start].into_iter().chain(end)
}

//! The story of an issue: who was notified, and who has responded.

use std::fmt;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{IssueEvent, Name, Origin, figure, time};

use self::log::EndedMute;
pub use self::log::StoryLog;
use crate::error::store_error;
use crate::{Attempt, History, Mute, Records, RouterError, StoryKind};

pub(crate) mod log;

/// A step in the story of an issue. `Display` writes it as a sentence, without the time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StoryEntry {
    /// When it happened.
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    /// The kind of step.
    pub kind: StoryKind,
    /// The integration that was notified, or the only one that a mute applies to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub integration: Option<Name>,
    /// The name of the person; empty if there is none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub author: String,
    /// The note of an acknowledgement, the reason of a mute, or the cause of an end; empty if there is none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub note: String,
    /// The planned end of an acknowledgement, or of a mute that is still active.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<DateTime<Utc>>,
}

impl StoryEntry {
    fn new(kind: StoryKind, at: DateTime<Utc>) -> Self {
        let at = time::truncate(at);
        Self { at, kind, integration: None, author: String::new(), note: String::new(), until: None }
    }

    /// Returns whether it is a delivery, which is also an [`Attempt`].
    pub fn is_delivery(&self) -> bool {
        matches!(self.kind, StoryKind::Notified | StoryKind::Reminded | StoryKind::Escalated)
    }
}

impl fmt::Display for StoryEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.kind {
            StoryKind::Opened => "The issue opened.",
            StoryKind::Notified => "Notified",
            StoryKind::Reminded => "Reminded",
            StoryKind::Escalated => "Escalated to",
            StoryKind::Acknowledged => "Acknowledged",
            StoryKind::Unacknowledged if self.author.is_empty() => "The acknowledgement ended",
            StoryKind::Unacknowledged => "Acknowledgement taken back",
            StoryKind::Muted => "Muted",
            StoryKind::Unmuted if self.author.is_empty() => "The mute ended",
            StoryKind::Unmuted => "Mute ended",
            StoryKind::Resolved => "The issue was resolved.",
        })?;
        match &self.integration {
            Some(integration) if self.is_delivery() => write!(f, " {integration}")?,
            Some(integration) => write!(f, " for {integration}")?,
            None => {}
        }
        if !self.author.is_empty() {
            write!(f, " by {}", self.author)?;
        }
        if let Some(until) = self.until {
            write!(f, " until {}", figure::time(until))?;
        }
        if !self.note.is_empty() {
            write!(f, ": {}", self.note)?;
        }
        Ok(())
    }
}

impl Records {
    /// Returns the story of each episode, oldest entry first. `issues` has their last events, and `active` the mutes that
    /// are in effect now.
    ///
    /// The deliveries of a group are in the story of the group, not in those of its members.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn stories(&self, issues: &[IssueEvent], active: &[Mute]) -> Result<Vec<Vec<StoryEntry>>, RouterError> {
        let failed = |error| store_error("cannot read the story of the issue", error);
        let ended = log::ended_mutes(&**self.state()).await.map_err(failed)?;
        let mut stories = Vec::with_capacity(issues.len());
        for issue in issues {
            let responses = log::responses(&**self.state(), issue.episode).await.map_err(failed)?;
            let history = self.history_of([issue.episode]).await?;
            stories.push(story(issue, responses, &history, &ended, active));
        }
        Ok(stories)
    }
}

fn story(
    issue: &IssueEvent,
    responses: Vec<StoryEntry>,
    history: &History,
    ended: &[EndedMute],
    active: &[Mute],
) -> Vec<StoryEntry> {
    let mut entries = vec![StoryEntry::new(StoryKind::Opened, issue.opened_at)];
    entries.extend(ended.iter().flat_map(|ended| muted(issue, &ended.mute, Some(&ended.author))));
    entries.extend(active.iter().flat_map(|mute| muted(issue, mute, None)));
    entries.extend(responses);
    for (integration, attempts) in &history.attempts {
        entries.extend(attempts.iter().filter_map(|attempt| delivered(integration, attempt)));
    }
    entries.extend(issue.is_closed().then(|| StoryEntry::new(StoryKind::Resolved, issue.at)));
    // The start of an alert comes from the clock of its sender.
    entries[1..].sort_by_key(|entry| entry.at);
    entries
}

fn delivered(integration: &Name, attempt: &Attempt) -> Option<StoryEntry> {
    let kind = attempt.purpose.filter(|_| attempt.outcome == "accepted")?;
    Some(StoryEntry { integration: Some(integration.clone()), ..StoryEntry::new(kind, attempt.at) })
}

/// Returns the start and the end of a mute, as far as they fall into an episode that it holds. `ended_by` is `None`
/// for an active mute.
fn muted(issue: &IssueEvent, mute: &Mute, ended_by: Option<&str>) -> Vec<StoryEntry> {
    let is_open_at = |at| !issue.is_closed() || at < issue.at;
    // Mutes apply to the members of a group, never to the group.
    if !mute.overlaps(issue)
        || issue.key.origin() == Origin::Group
        || !mute.matcher.has_held(issue, &issue.label_view())
    {
        return Vec::new();
    }
    let entry = |kind, at| StoryEntry { integration: mute.matcher.integration.clone(), ..StoryEntry::new(kind, at) };
    let risen_at = mute.matcher.risen_at(issue.episode);
    let mut entries = vec![StoryEntry {
        author: mute.author.clone(),
        note: mute.reason.clone(),
        until: (ended_by.is_none() && risen_at.is_none() && !mute.is_until_resolved()).then_some(mute.end),
        ..entry(StoryKind::Muted, mute.start.max(issue.opened_at))
    }];
    entries.extend(match (risen_at, ended_by) {
        (Some(at), _) => {
            Some(StoryEntry { note: "the severity has risen".to_owned(), ..entry(StoryKind::Unmuted, at) })
        }
        (None, Some(author)) if is_open_at(mute.end) => {
            Some(StoryEntry { author: author.to_owned(), ..entry(StoryKind::Unmuted, mute.end) })
        }
        (None, _) => None,
    });
    entries
}

impl Mute {
    /// Returns whether an episode was open at any time of the mute.
    pub(crate) fn overlaps(&self, issue: &IssueEvent) -> bool {
        self.end > issue.opened_at && (!issue.is_closed() || self.start < issue.at)
    }
}

#[cfg(test)]
mod tests;

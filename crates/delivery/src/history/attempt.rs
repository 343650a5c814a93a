use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_base::error::describe_as;
use tidegate_event::{EpisodeId, Event, IssueKey, IssueState, Severity, time};
use tidegate_sink::{Outcome, Receipt};
use tidegate_store::{Change, Space};

use crate::StoryKind;
use crate::saved::record::Record;

/// How many attempts are kept for each integration and episode.
const KEPT: u32 = 20;
/// How many of them are the first ones, which show when people were notified. The others are the latest.
const FIRST: u32 = 5;
/// The extra slot of the first accepted attempt if it is not among the first ones, so that reminders do not replace it.
const LATE_DELIVERY: u32 = KEPT;
/// The longest kept response, in bytes.
const RESPONSE: usize = 1024;
/// The longest kept summary, in bytes.
const SUMMARY: usize = 256;

/// An attempt to deliver an issue event or a notification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Attempt {
    /// When the outcome was known.
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    /// `accepted`, `rejected`, `untouched`, or the kind of error.
    pub outcome: String,
    /// The response of the service, the error message, the reason for `untouched`, or the sink's note about an accepted event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub words: Option<String>,
    /// The event.
    pub about: About,
    /// The severity of the event.
    pub severity: Severity,
    /// The summary or message of the event, truncated.
    pub summary: String,
    /// [`Notified`](StoryKind::Notified), [`Reminded`](StoryKind::Reminded) or [`Escalated`](StoryKind::Escalated); `None`
    /// for an edit, a close or a notification.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub purpose: Option<StoryKind>,
}

/// The event of an [`Attempt`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum About {
    /// An event of an issue.
    Issue {
        /// The issue.
        key: IssueKey,
        /// The episode of the issue.
        episode: EpisodeId,
        /// The number of the event within the episode, from 1.
        sequence: u32,
        /// Whether the event opened or updated the issue, or closed it.
        state: IssueState,
    },
    /// A notification.
    Notification {
        /// The id of the notification.
        id: String,
        /// The revision of the notification.
        revision: u32,
    },
}

impl Record for Attempt {
    const SPACE: Space = Space::History;
}

impl Attempt {
    /// Returns `None` for logs and metrics, which have no history.
    pub(crate) fn new(event: &Event, outcome: &Outcome, at: DateTime<Utc>) -> Option<Self> {
        let (about, severity, summary) = match event {
            Event::Issue(issue) => {
                let key = issue.key.clone().with_annotations(tidegate_event::Labels::new());
                let episode = issue.episode;
                let about = About::Issue { key, episode, sequence: issue.sequence, state: issue.state };
                (about, issue.severity, &issue.summary)
            }
            Event::Notification(notification) => {
                let about = About::Notification { id: notification.id.clone(), revision: notification.revision };
                (about, notification.severity, &notification.message)
            }
            Event::Log(_) | Event::Metric(_) => return None,
        };
        let (outcome, words) = match outcome {
            Outcome::Accepted(receipt) => {
                ("accepted".to_owned(), receipt.as_ref().and_then(Receipt::note).map(str::to_owned))
            }
            Outcome::Rejected(reason) => ("rejected".to_owned(), Some(reason.to_string())),
            Outcome::Failed(error) => (error.kind().to_string(), Some(describe_as(error.context(), error))),
            Outcome::Untouched => ("untouched".to_owned(), None),
        };
        let words = words.map(|words| shortened(&words, RESPONSE));
        let summary = shortened(summary, SUMMARY);
        Some(Self { at: time::truncate(at), outcome, words, about, severity, summary, purpose: None })
    }

    /// Returns why a call has left events untouched; `None` if it has left none.
    pub(crate) fn postponement(outcomes: &[Outcome]) -> Option<String> {
        outcomes.iter().find(|outcome| matches!(outcome, Outcome::Untouched))?;
        let cause = outcomes.iter().rev().find_map(|outcome| match outcome {
            Outcome::Failed(error) => {
                Some(format!("an earlier request failed: {}", describe_as(error.context(), error)))
            }
            _ => None,
        });
        Some(shortened(cause.as_deref().unwrap_or("the sink left it for the next attempt"), RESPONSE))
    }

    /// Returns the change that saves it for the episode or notification `of`.
    pub(crate) fn change(&self, integration: &str, of: &str, number: u32) -> Change {
        let slot = number.checked_sub(FIRST).map_or(number, |later| FIRST + later % (KEPT - FIRST));
        self.put(format!("{integration}/{of}/{slot:02}"))
    }

    /// Like [`change`](Self::change), for the first attempt that was accepted.
    pub(crate) fn first_delivery(&self, integration: &str, of: &str, number: u32) -> Change {
        let slot = if number < FIRST { number } else { LATE_DELIVERY };
        self.put(format!("{integration}/{of}/{slot:02}"))
    }

    /// Returns the common part of the keys of an episode: everything before the number.
    pub(crate) fn group(key: &str) -> &str {
        key.rsplit_once('/').map_or(key, |(group, _)| group)
    }

    /// Returns the bit of this key in the bits of its group.
    pub(crate) fn bit(key: &str) -> u32 {
        let number = key.rsplit_once('/').and_then(|(_, number)| number.parse::<u32>().ok());
        number.filter(|number| *number <= LATE_DELIVERY).map_or(0, |number| 1 << number)
    }

    /// Returns the keys of a group whose bits are set.
    pub(crate) fn keys(group: &str, bits: u32) -> impl Iterator<Item = String> {
        (0..=LATE_DELIVERY)
            .filter(move |number| bits & (1 << number) != 0)
            .map(move |number| format!("{group}/{number:02}"))
    }
}

fn shortened(words: &str, most: usize) -> String {
    if words.len() <= most {
        return words.to_owned();
    }
    format!("{}…", &words[..words.floor_char_boundary(most)])
}

#[cfg(test)]
mod tests;

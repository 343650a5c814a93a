//! The reason for a hold, as the pipeline has found it.

use chrono::{DateTime, Utc};
use tidegate_event::{IssueKey, Name, figure};

use super::{Hold, Holds};
use crate::Mute;

/// The reason why an integration does not send an open issue. The wait for `escalate_after` is separate, because both can apply.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
#[doc(hidden)]
pub enum HoldReason {
    /// The mute, silence or window with this ID holds the issue or its group.
    Mute(Name),
    /// This issue inhibits it.
    Inhibition(IssueKey),
    /// A mute or an inhibition has ended, and the delay after it lasts until this time.
    Delay(DateTime<Utc>),
    /// The destination has an alert for this issue, which is about the same incident.
    Duplicate(IssueKey),
    /// That alert no longer covers it. It is sent at this time, unless it recovers before.
    AfterDuplicate(DateTime<Utc>),
    /// It only waits to close.
    Recovered,
    /// It is about the listener of this integration, whose deliveries fail too or have just recovered.
    OwnOutage,
    /// The destination may have an alert, but this rule excludes the issue now.
    Deselected(&'static str),
}

impl HoldReason {
    /// Converts a mute or an inhibition.
    pub(super) fn of(hold: Hold<'_>) -> Option<Self> {
        match hold {
            Hold::Mute(mute) => Some(Self::Mute(mute.id.clone())),
            Hold::Inhibited(source) => Some(Self::Inhibition(source.clone())),
            _ => None,
        }
    }

    /// Returns the keyword for programs.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Mute(_) => "mute",
            Self::Inhibition(_) => "inhibition",
            Self::Delay(_) | Self::AfterDuplicate(_) | Self::OwnOutage => "delay",
            Self::Duplicate(_) => "duplicate",
            Self::Recovered => "recovered",
            Self::Deselected(_) => "deselected",
        }
    }

    /// Returns the end of the hold, if that is a time.
    pub(crate) fn end(&self, holds: &Holds) -> Option<DateTime<Utc>> {
        match self {
            Self::Mute(id) => holds.mute(id).filter(|mute| !mute.is_until_resolved()).map(|mute| mute.end),
            Self::Delay(end) | Self::AfterDuplicate(end) => Some(*end),
            _ => None,
        }
    }

    /// Describes the hold and its end for people.
    pub(crate) fn describe(&self, holds: &Holds) -> String {
        match self {
            Self::Mute(id) => holds.mute(id).map_or_else(|| format!("by the mute {id}"), Mute::describe),
            Self::Inhibition(source) => Hold::Inhibited(source).to_string(),
            Self::Delay(end) => format!("the mute or inhibition has ended, and it is sent at {}", figure::time(*end)),
            Self::Duplicate(cover) => format!("the open {} alert already reports this incident", cover.kind()),
            Self::AfterDuplicate(end) => {
                format!("another alert has reported this incident, so this one waits until {}", figure::time(*end))
            }
            Self::Recovered => "it has recovered, and is sent only if the problem returns".to_owned(),
            Self::OwnOutage => {
                "this integration's deliveries have failed too; it is sent if the connection still fails 2 min after they recover".to_owned()
            }
            Self::Deselected(rule) => format!("it gets no pages or reminders, because {rule}"),
        }
    }
}

//! The result of measuring a consumer, and the sample that carries it.

use std::fmt;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Name, Resource, Sample};

use crate::clock::to_ms;
use crate::figure::elapsed;

/// A measurement of a consumer that keeps its own checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LagReading {
    /// The name of the consumer.
    pub name: Name,
    /// The stream that it reads.
    pub stream: Name,
    /// The threshold for its lag.
    pub max_lag: Duration,
    /// The result.
    pub lag: Lag,
    /// The limit of that result.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<LagNote>,
    /// The type of the waiting event.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event_type: Option<Name>,
    /// The failure that it shares with other consumers.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incident: Option<LagIncident>,
}

/// A fact that changes the meaning of a [`Lag`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LagNote {
    /// The checkpoint is unreadable. The lag counts from the last known one.
    Unreadable {
        /// The error of the store.
        reason: Name,
        /// Whether an event has arrived after the first failed read.
        has_new_events: bool,
    },
    /// The source has never read a checkpoint, for this reason.
    Unsaved(Name),
    /// The checkpoint was read, and has so far always meant that the consumer has handled no event.
    Unstarted,
    /// No event is known to have matched its prefixes.
    Unmatched,
    /// It gains, but there is no reliable estimate.
    CatchingUp,
    /// The system projection that writes its stream does not run.
    Unlinked {
        /// The name of the projection.
        projection: Name,
        /// Whether applications have written events since it stopped.
        has_writes: bool,
    },
}

/// The failure of a checkpoint store or a projection that several consumers use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LagIncident {
    /// It differs for each failure.
    pub id: Name,
    /// The sentence that lists the consumers.
    pub text: Name,
}

/// The state of a consumer. `Display` writes a few words for a table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Lag {
    /// No event waits.
    None,
    /// An event waits.
    Behind {
        /// The position of the last handled event, if there is one.
        checkpoint: Option<u64>,
        /// The address of the oldest waiting event: `NUMBER@STREAM`.
        event: Name,
        /// The age of that event.
        age: Duration,
        /// The estimated time until no event waits; `None` unless the consumer gains.
        done_in: Option<Duration>,
    },
    /// The checkpoint is beyond the end of the stream.
    Ahead {
        /// The checkpoint.
        checkpoint: u64,
        /// The end of the stream.
        end: u64,
    },
    /// The checkpoint was valid, but the stream no longer has an event there, or no longer exists.
    Lost {
        /// The checkpoint.
        checkpoint: u64,
    },
    /// The search for the oldest waiting event has not ended.
    Scanning {
        /// The searched share of the log after the checkpoint.
        percent: u8,
    },
    /// The cluster is unavailable, so the consumer cannot work.
    Outage,
    /// The checkpoint or the stream cannot be read. The coverage has the reason.
    Unreadable,
}

impl LagReading {
    /// The name of the sample that carries a reading. No sink receives it.
    pub const METRIC: &'static str = "tidegate.consumer_reading";

    /// Creates a reading.
    pub fn new(name: Name, stream: Name, max_lag: Duration, lag: Lag) -> Self {
        Self { name, stream, max_lag, lag, note: None, event_type: None, incident: None }
    }

    /// Returns the lag of the read model; `None` if the checkpoint or the stream is not current.
    pub fn age(&self) -> Option<Duration> {
        let is_unknown =
            matches!(self.note, Some(LagNote::Unreadable { .. } | LagNote::Unsaved(_) | LagNote::Unlinked { .. }));
        if is_unknown { None } else { self.lag.age() }
    }

    /// Returns the part of the resource of its issue.
    pub fn part(&self) -> String {
        format!("consumer {}", self.name)
    }

    /// Returns the sample that carries it to the detector and the status page.
    pub fn to_sample(&self, cluster: &Resource, at: DateTime<Utc>) -> Option<Sample> {
        Some(Sample::carrying(Self::METRIC, cluster.clone().with_part(self.part()), self.clone(), at))
    }

    /// Returns the reading that a sample carries.
    pub fn from_sample(sample: &Sample) -> Option<Self> {
        sample.payload().cloned()
    }
}

/// Writes the state in a few words.
impl fmt::Display for LagReading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lag = &self.lag;
        match &self.note {
            None => write!(f, "{lag}"),
            Some(LagNote::Unreadable { .. }) => f.write_str("lag unknown, checkpoint unreadable"),
            Some(LagNote::Unsaved(_)) => f.write_str("lag unknown, checkpoint never read"),
            Some(LagNote::Unstarted) => write!(f, "{lag}, no event handled yet"),
            Some(LagNote::Unmatched) => f.write_str("no event is known to match its prefixes"),
            Some(LagNote::CatchingUp) => write!(f, "{lag}, catching up"),
            Some(LagNote::Unlinked { projection, .. }) => write!(f, "lag unknown, {projection} is not advancing"),
        }
    }
}

impl Lag {
    /// Returns the age of the oldest waiting event, or zero; `None` if it is unknown.
    pub fn age(&self) -> Option<Duration> {
        match self {
            Self::None => Some(Duration::ZERO),
            Self::Behind { age, .. } => Some(*age),
            _ => None,
        }
    }
}

impl fmt::Display for Lag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Behind { age, done_in: Some(time), .. } => {
                write!(f, "{} behind, catching up, done in about {}", elapsed(to_ms(*age)), elapsed(to_ms(*time)))
            }
            Self::Behind { age, .. } if age.as_secs() > 0 => write!(f, "{} behind", elapsed(to_ms(*age))),
            Self::None | Self::Behind { .. } => f.write_str("up to date"),
            Self::Ahead { .. } => f.write_str("checkpoint beyond the end"),
            Self::Lost { .. } => f.write_str("checkpoint no longer valid"),
            Self::Scanning { percent } => write!(f, "lag unknown, {percent} % of the log scanned"),
            Self::Outage => f.write_str("lag unknown during the outage"),
            Self::Unreadable => f.write_str("not watched"),
        }
    }
}

use std::fmt;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use uuid::Uuid;

use super::{State, Version};

/// A UUID. All zeros mean none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct Guid(Uuid);

impl Guid {
    pub(crate) fn new(random: &mut Random) -> Self {
        Self(uuid::Builder::from_random_bytes(random.bytes()).into_uuid())
    }
}

impl fmt::Display for Guid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The term of a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Epoch {
    pub(crate) position: i64,
    pub(crate) number: i32,
    pub(crate) id: Guid,
}

impl Epoch {
    pub(crate) const NONE: Self = Self { position: -1, number: -1, id: Guid(Uuid::nil()) };
}

/// A member in the view of a node.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Entry {
    pub(crate) instance: Guid,
    /// When the member last updated the entry, or when another node marked it as dead, each by its own clock.
    pub(crate) stamp: DateTime<Utc>,
    pub(crate) state: State,
    pub(crate) alive: bool,
    /// The length of its log; -1 if unknown.
    pub(crate) writer: i64,
    /// The bytes after that which wait for its disk.
    pub(crate) unflushed: i64,
    /// The end of its committed events.
    pub(crate) committed: i64,
    pub(crate) epoch: Epoch,
    pub(crate) replica: bool,
    /// `None` for a configured address without a known member.
    pub(crate) version: Option<Version>,
}

impl Entry {
    /// Creates the entry of a configured address.
    pub(crate) fn placeholder(stamp: DateTime<Utc>) -> Self {
        Self {
            instance: Guid::default(),
            stamp,
            state: State::Manager,
            alive: true,
            writer: -1,
            committed: -1,
            unflushed: 0,
            epoch: Epoch::NONE,
            replica: false,
            version: None,
        }
    }

    pub(crate) fn is_placeholder(&self) -> bool {
        self.version.is_none()
    }

    /// Returns whether this entry replaces `other`, if neither comes from the member itself.
    pub(crate) fn is_newer_than(&self, other: &Self) -> bool {
        let rank = |entry: &Self| (entry.epoch.number, entry.writer, entry.stamp);
        rank(self) > rank(other)
    }
}

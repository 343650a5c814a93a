//! The members of a group that have ended. They are saved, because the holds at that time are unknown after a restart.

use std::collections::VecDeque;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{EpisodeId, GroupedAlert, IssueEvent};
use tidegate_store::{Change, Space};

use super::group_text;
use crate::saved::record::Record;

/// The start of the record names.
pub(super) const ENDS: &str = "ends/";

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Ends {
    /// The members that have closed, the latest first.
    pub(super) alerts: VecDeque<GroupedAlert>,
    /// The time of the end that closes the group. A member that fires resets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    last_at: Option<DateTime<Utc>>,
    /// When the problem of a closed member was last seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) last_seen_at: Option<DateTime<Utc>>,
    /// Whether a member of the last event has moved to other recipients.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_moved: bool,
    #[serde(skip)]
    has_changed: bool,
    #[serde(skip)]
    pub(super) has_record: bool,
}

impl Record for Ends {
    const SPACE: Space = Space::Catalog;
}

impl Ends {
    pub(super) fn name(group: EpisodeId) -> String {
        format!("{ENDS}{group}")
    }

    pub(super) fn last_at(&self) -> Option<DateTime<Utc>> {
        self.last_at
    }

    /// Returns that time, and sets it to `at` if there is none.
    pub(super) fn last_at_or(&mut self, at: DateTime<Utc>) -> DateTime<Utc> {
        self.has_changed |= self.last_at.is_none();
        *self.last_at.get_or_insert(at)
    }

    /// Records the end of a member. `last_at`: the new value of that time. `shown`: the most ends that messages list, if they
    /// list this one.
    pub(super) fn add(&mut self, member: &IssueEvent, shown: Option<usize>, last_at: Option<DateTime<Utc>>) {
        if let Some(most) = shown {
            self.forget(member);
            self.alerts.push_front(group_text::ended(member));
            self.alerts.truncate(most);
        }
        self.last_seen_at = self.last_seen_at.max(member.last_seen_at());
        self.last_at = last_at;
        self.has_changed = true;
    }

    pub(super) fn has_moved(&self) -> bool {
        self.has_moved
    }

    pub(super) fn set_moved(&mut self, has_moved: bool) {
        self.has_changed |= std::mem::replace(&mut self.has_moved, has_moved) != has_moved;
    }

    /// Removes the closed members from later messages.
    pub(super) fn clear(&mut self) {
        self.has_changed |= !self.alerts.is_empty();
        self.alerts.clear();
    }

    /// Records that a member fires.
    pub(super) fn revoke(&mut self, member: &IssueEvent) {
        let count = self.alerts.len();
        self.forget(member);
        self.has_changed |= self.last_at.take().is_some() || self.alerts.len() < count;
    }

    fn forget(&mut self, member: &IssueEvent) {
        if !self.alerts.is_empty() {
            let labels = member.label_view();
            self.alerts.retain(|ended| ended.labels != labels);
        }
    }

    /// Returns the change of the record, if it is outdated.
    pub(super) fn save(&mut self, group: EpisodeId) -> Option<Change> {
        self.has_record |= self.has_changed;
        std::mem::take(&mut self.has_changed).then(|| self.put(Self::name(group)))
    }

    /// Returns the deletion of the record, if there is one.
    pub(super) fn deletion(&self, group: EpisodeId) -> Option<Change> {
        self.has_record.then(|| Change::delete(Self::SPACE, Self::name(group)))
    }
}

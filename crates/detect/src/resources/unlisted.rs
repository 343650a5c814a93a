//! Closes the issues of subjects that their source no longer lists.

use chrono::{DateTime, Utc};
use tidegate_event::{Name, Resource, Sample};

use super::{Resources, State, Tracked};
use crate::list::List;
use crate::{Condition, Finding};

impl<T: State> Resources<T> {
    /// Processes `sample` if it belongs to `list`.
    ///
    /// The issue of a missing entry closes once it has not been measured for `stale_after` since the list. A new leader
    /// may still be loading its projections, and another source may measure other volumes of the same node.
    #[inline]
    pub(crate) fn observe_list(&mut self, list: &List, sample: &Sample, findings: &mut Vec<Finding>) {
        if list.has(sample) {
            self.read_list(list, sample, findings);
        }
    }

    #[cold]
    fn read_list(&mut self, list: &List, sample: &Sample, findings: &mut Vec<Finding>) {
        let Some(entries) = list.read(&mut self.entries, sample) else { return };
        let cause = list.cause(sample);
        if list.entry.is_none() {
            if self.get(&sample.resource).is_some_and(Tracked::is_open) {
                findings.push(self.close_gone(&sample.resource, cause, sample.at));
            }
            return;
        }
        let received_at = self.times(sample.at.timestamp_millis()).received_at;
        let owner = list.owner(sample);
        let is_entry = |other: &Resource| other.cluster == owner.cluster && other.node == owner.node && *other > owner;
        let is_affected = |other: &Resource, tracked: &Tracked<T>| {
            is_entry(other)
                && (tracked.is_open() || (other.node.is_some() && tracked.was_listed != entries.includes(other)))
        };
        for resource in self.tracker.select(&owner, is_affected) {
            self.tracker.update(&resource, |tracked| {
                if entries.includes(&resource) {
                    tracked.was_listed = true;
                    tracked.clear_unlisted();
                } else if !tracked.is_open() {
                    tracked.was_listed = false;
                } else if tracked.problem_mut().unlisted.replace(cause.into()).is_none() {
                    tracked.received_at = received_at;
                }
            });
        }
    }

    /// Restarts the wait of the unlisted subjects in `scope`, whose measurements cannot be read.
    ///
    /// A host source does not list a volume that only the server measures, and the server exits when that is full. A volume
    /// that the host source has listed before is unmounted.
    pub(super) fn keep_unlisted(&mut self, scope: &Resource, why: &str, findings: &mut Vec<Finding>) {
        let now = self.now();
        let is_affected = |other: &Resource, tracked: &Tracked<T>| {
            scope.covers(other) && !tracked.was_listed && tracked.problem().unlisted.is_some()
        };
        for resource in self.tracker.select(scope, is_affected) {
            self.tracker.update(&resource, |tracked| {
                tracked.received_at = now.unwrap_or(tracked.received_at);
                findings.extend(tracked.mark_unknown(&self.kind, &resource, why, now));
            });
        }
    }

    /// Returns the cause to close the issue of `resource` with, if it is missing in the last list.
    pub(crate) fn unlisted(&self, resource: &Resource) -> Option<Name> {
        self.get(resource)?.problem().unlisted.clone()
    }

    /// Removes a resource that no longer exists. Returns the finding that closes its issue.
    pub(crate) fn close_gone(&mut self, resource: &Resource, cause: &str, at: DateTime<Utc>) -> Finding {
        let last = self.get(resource).and_then(|tracked| tracked.last);
        self.remove(resource);
        self.finding(resource, Condition::cleared(cause), at).last_seen(last)
    }
}

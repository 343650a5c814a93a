//! Ends the alert of a group whose members have other recipients now.

use std::mem::take;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_event::internal::to_moved;
use tidegate_event::{IssueEvent, IssueKey};

use super::Group;
use crate::Integration;
use crate::handover::Address;
use crate::lane::Outbox;
use crate::pipeline::{Effects, group_text};

impl Group {
    /// Returns whether a listed member needs another alert. `identity` and `address` are from its present route.
    pub(in crate::pipeline) fn loses(
        &self,
        member: &IssueEvent,
        identity: Option<&IssueKey>,
        address: Option<Address>,
        integration: &Integration,
    ) -> bool {
        let Some(listing) = self.listings.get(&member.key) else { return false };
        if integration.has_moved(member, listing.address, address) {
            return true;
        }
        // With the same recipients, it stays until it has to notify them anyway.
        let has_risen = listing.severity < Some(member.severity);
        if group_text::is_digest(&self.key) {
            let has_audience = |key: &IssueKey| key.annotations().value(Integration::AUDIENCE).is_some();
            let has_other_audience = has_audience(&self.key) && identity.is_some_and(has_audience);
            return identity != self.identity.as_ref() && (has_risen || has_other_audience);
        }
        // A service that tracks each member has its labels, and would count the move as a resolution.
        has_risen && !self.is_whole && !group_text::fits(&self.key, member)
    }

    /// Removes a member that needs another alert.
    pub(in crate::pipeline) fn move_out(&mut self, member: &IssueKey, effects: &mut Effects) {
        self.departed.extend(self.listings.get(member).map(|listing| (member.clone(), *listing)));
        effects.changes.extend(self.listings.forget(member));
        self.leave(member);
        self.ends.set_moved(true);
    }

    /// Ends the alert if it has the wrong recipients for all members. They start the next one.
    pub(super) fn hand_over(
        &mut self,
        outbox: &mut Outbox,
        random: &mut Random,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) {
        let departed = take(&mut self.departed);
        if self.last.is_some() && self.is_superseded() {
            return self.restart(outbox, random, now, effects);
        }
        // If `group_by` mixes recipients, a member returns to the same alert. That is no news.
        for (member, mut listing) in departed.into_iter().filter(|(member, _)| self.members.contains(member)) {
            listing.moved_from = listing.moved_from.or(listing.address);
            listing.address = self.members.address(&member);
            effects.changes.push(listing.save());
            self.listings.restore(member.clone(), listing);
            self.members.find_firing(&member).into_iter().for_each(|issue| self.listings.mark_severity(issue));
        }
        if self.ends.has_moved() && self.lists_open_member() {
            self.ends.set_moved(false);
        }
        // The closed members may be outside the scope of a new key.
        if self.members.firing_count() > 0 && self.progress(outbox).is_some_and(|it| it.delivered().is_inherited) {
            self.ends.clear();
        }
    }

    fn is_superseded(&self) -> bool {
        let Some(first) = self.members.firing().find(|member| !self.members.is_deselected(&member.key)) else {
            return self.ends.has_moved() && !self.lists_open_member();
        };
        let Some(address) = self.members.address(&first.key) else { return false };
        self.listings.iter().all(|(member, listing)| {
            let needs_alert = self.members.find_firing(member).is_some() && !self.members.is_deselected(member);
            let former = listing.moved_from.or(listing.address.filter(|_| !needs_alert));
            let can_follow = !needs_alert || listing.address.is_some_and(|own| own.hash == address.hash);
            can_follow && former.is_some_and(|former| former.hash != address.hash)
        })
    }

    fn lists_open_member(&self) -> bool {
        self.listings.keys().any(|member| self.members.contains(member))
    }

    fn restart(&mut self, outbox: &mut Outbox, random: &mut Random, now: DateTime<Utc>, effects: &mut Effects) {
        let moved = self.last.as_ref().filter(|_| self.ends.has_moved() || self.lists_open_member()).map(to_moved);
        let mut members = take(&mut self.members);
        members.hold_deselected();
        if let Some(closed) = self.closing(random, now, effects) {
            let moved = moved.map(|moved| IssueEvent { sequence: closed.sequence, at: closed.at, ..moved });
            self.queue_close(moved.unwrap_or(closed), outbox, now, effects);
        }
        members.firing().for_each(|member| self.listings.mark(&member.key, true));
        self.members = members;
        self.reset_times();
    }
}

//! The groups of one integration.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use foldhash::fast::FixedState;
use slab::Slab;
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::{Event, Facts, IssueEvent, IssueKey, Severity};

use super::group::Group;
use super::group_text::Form;
use super::listings::Listing;
use super::members::Members;
use super::select::share_route;
use super::thread::Placement;
use super::timers::Timers;
use super::{Effects, OpenDeliveries, OpenDelivery, as_issue, group_text};
use crate::handover::Address;
use crate::lane::{Outbox, Progress};
use crate::{Integration, Timing};

#[derive(Debug, Default)]
pub(super) struct Groups {
    pub(super) form: Form,
    all: Slab<Group>,
    /// The group that new members join, by the key that their route gives it. An open group keeps its own key.
    by_identity: HashMap<IssueKey, usize, FixedState>,
    by_key: HashMap<IssueKey, usize, FixedState>,
    of_member: HashMap<IssueKey, usize, FixedState>,
    /// The groups to decide on in this run.
    marked: BTreeSet<usize>,
    /// When to decide on a group again. An outdated timer does no harm.
    pub(super) timers: Timers<usize>,
}

impl Groups {
    /// Adds a group from before a restart, with the members that it lists.
    pub(super) fn resume(&mut self, group: Group) {
        let id = self.all.vacant_key();
        self.of_member.extend(group.listings.keys().map(|member| (member.clone(), id)));
        self.by_key.insert(group.key.clone(), id);
        self.marked.insert(id);
        self.all.insert(group);
    }

    /// Assigns the groups to the present routes. An open group whose route has changed continues as the group that its
    /// members would join now, if that has the same labels. It keeps its address.
    pub(super) fn assign(&mut self, integration: &Integration, ledger: &Ledger) {
        self.by_identity.clear();
        for (id, group) in &mut self.all {
            // A member that has returned outside the digest does not set its times.
            if !group.has_timing && group_text::is_digest(&group.key) {
                let timing = |member| Some(integration.select(ledger.find(member)?).ok()?.timing);
                group.timing = group.listings.keys().find_map(timing).unwrap_or(group.timing);
            }
            group.reset_times();
            self.marked.insert(id);
            group.identity = if group_text::is_digest(&group.key) {
                Some(integration.digest_key(group.key.annotations().value(Integration::AUDIENCE).map(|text| &**text)))
            } else {
                integration.can_form(&group.key).then(|| group.key.clone())
            };
            self.by_identity.extend(group.identity.clone().map(|identity| (identity, id)));
        }
        for (id, group) in self.all.iter_mut().filter(|(_, group)| group.identity.is_none()) {
            // A member that has ended can return, so its key stands in for its event.
            let stand_in =
                |key: &IssueKey| Some(IssueEvent { key: key.clone(), facts: Facts::default(), ..group.last.clone()? });
            let members = group.listings.keys().filter_map(|key| ledger.find(key).cloned().or_else(|| stand_in(key)));
            let listed = group.listings.address();
            let mut identities = members.filter_map(|member| {
                integration
                    .group_at(&integration.select(&member).ok()?, listed.or_else(|| integration.address_of(&member)))
            });
            let has_same_labels =
                |identity: &IssueKey| group_text::group_labels(identity) == group_text::group_labels(&group.key);
            let identity = identities.find(has_same_labels).filter(|identity| !self.by_identity.contains_key(identity));
            self.by_identity.extend(identity.clone().map(|identity| (identity, id)));
            group.identity = identity;
        }
    }

    /// Returns whether a message has listed an issue.
    pub(super) fn lists(&self, member: &IssueKey) -> bool {
        self.of_member.get(member).is_some_and(|id| self.all[*id].listings.contains(member))
    }

    /// Returns whether the alert of a group covers an issue. `identity`: the group of its route, if it has one.
    pub(super) fn has_alert(&self, issue: &IssueEvent, identity: Option<&IssueKey>, now: DateTime<Utc>) -> bool {
        self.find(&issue.key, identity).is_some_and(|group| group.covers(issue, now))
    }

    pub(super) fn contains(&self, member: &IssueKey) -> bool {
        self.of_member.contains_key(member)
    }

    pub(super) fn all_members(&self) -> impl Iterator<Item = &IssueKey> {
        self.of_member.keys()
    }

    /// Returns whether the destination has accepted an event that lists an issue, with at least its severity. `identity`: the
    /// group of its route, if it has one.
    pub(super) fn has_accepted(
        &self,
        issue: &IssueEvent,
        identity: Option<&IssueKey>,
        outbox: &Outbox,
        now: DateTime<Utc>,
    ) -> bool {
        let Some(group) = self.find(&issue.key, identity).filter(|group| group.covers(issue, now)) else {
            return false;
        };
        let progress = group.progress(outbox).filter(|progress| progress.delivered().severity().is_some());
        let accepted = progress.and_then(|it| group.listings.get(&issue.key)?.severity_in(it.accepted_sequence()));
        accepted >= Some(issue.severity)
    }

    /// Returns whether the service has rejected the last event of a group, and that lists a member.
    pub(super) fn is_rejected(&self, member: &IssueKey, outbox: &Outbox) -> bool {
        let Some(group) = self.find(member, None) else { return false };
        group.listings.contains(member) && group.is_rejected(outbox)
    }

    /// Returns the members that the events of a group list.
    pub(super) fn listed(&self, group: &IssueKey) -> impl Iterator<Item = &IssueKey> + use<'_> {
        self.by_key.get(group).into_iter().flat_map(|id| self.all[*id].listings.keys())
    }

    /// Returns the members that have closed, but are open in the last event of their group.
    pub(super) fn unsent_ends(&self) -> impl Iterator<Item = &IssueKey> {
        let groups = self.all.iter().map(|(_, group)| group).filter(|group| group.timing.send_resolved);
        let listings = groups.flat_map(|group| group.listings.iter());
        listings.filter(|(_, listing)| listing.ended_at.is_some() && listing.until.is_none()).map(|(member, _)| member)
    }

    /// Returns the severity with which the alert of a group shows a member; `None` if it does not list the member.
    pub(super) fn shown_severity(&self, member: &IssueKey, outbox: &Outbox) -> Option<Severity> {
        let group = self.find(member, None).filter(|group| group.last.is_some())?;
        group.listings.get(member)?.severity_in(shown_sequence(group.progress(outbox)))
    }

    /// Returns the group of a member, or else the one with the `identity`.
    fn find(&self, member: &IssueKey, identity: Option<&IssueKey>) -> Option<&Group> {
        Some(&self.all[self.position(member, identity)?])
    }

    fn position(&self, member: &IssueKey, identity: Option<&IssueKey>) -> Option<usize> {
        self.of_member.get(member).or_else(|| self.by_identity.get(identity?)).copied()
    }

    /// Returns the delivery states of the members. It looks up no member, because there may be very many.
    pub(super) fn deliveries(&self, outbox: &Outbox) -> OpenDeliveries {
        let mut deliveries = OpenDeliveries::with_capacity(self.of_member.len());
        for (_, group) in &self.all {
            deliveries
                .members
                .extend(group.last.as_ref().map(|last| (last.episode, group.members.episodes().collect())));
            if let Some(progress) = group.progress(outbox) {
                for listing in group.listings.values() {
                    *deliveries.entry(listing.member) = listed_delivery(listing, progress);
                }
            }
            if group.due.is_some() {
                for member in group.members.firing() {
                    deliveries.entry(member.episode).due = group.due;
                }
            }
        }
        deliveries
    }

    /// Returns the delivery state of a member.
    pub(super) fn delivery(&self, member: &IssueEvent, outbox: &Outbox) -> OpenDelivery {
        let group = self.find(&member.key, None);
        let due = group.filter(|group| group.members.find_firing(&member.key).is_some()).and_then(|group| group.due);
        let listed = group.and_then(|group| {
            let listing = group.listings.get(&member.key).filter(|listing| listing.member == member.episode)?;
            Some(listed_delivery(listing, group.progress(outbox)?))
        });
        OpenDelivery { due, ..listed.unwrap_or_default() }
    }

    /// Adds, updates or ends a member. `identity`: the group of its route, if it has one.
    pub(super) fn put(
        &mut self,
        event: &Arc<Event>,
        identity: Option<&IssueKey>,
        placement: &Placement,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) {
        let Some(issue) = as_issue(event) else { return };
        let routed = identity.and_then(|identity| self.by_identity.get(identity)).copied();
        let current = self.of_member.get(&issue.key).copied();
        let shares_route = |own: &IssueKey| identity.is_some_and(|identity| share_route(own, identity));
        let stays = issue.is_closed() || self.lists(&issue.key);
        let kept = if stays { current } else { None };
        let id = match (kept, routed, identity) {
            (None, ..) if issue.is_closed() => return,
            (Some(id), ..) | (None, Some(id), _) => id,
            (None, None, Some(identity)) => self.add(identity.clone(), placement.timing),
            (None, None, None) => return self.remove(&issue.key),
        };
        if current != Some(id) {
            self.remove(&issue.key);
        }
        self.marked.insert(id);
        let group = &mut self.all[id];
        group.form = self.form;
        // A member that only stays here may have the times of another route.
        if current != Some(id) || !group.has_timing || group.identity.as_ref().is_none_or(shares_route) {
            (group.timing, group.has_timing) = (placement.timing, true);
        }
        if issue.is_closed() {
            self.of_member.remove(&issue.key);
            group.end(issue, placement.is_held);
        } else {
            self.of_member.insert(issue.key.clone(), id);
            group.put(event, placement, now, effects);
        }
    }

    fn add(&mut self, identity: IssueKey, timing: Timing) -> usize {
        let id = self.all.insert(Group::new(identity.clone(), timing));
        self.all[id].identity = Some(identity.clone());
        self.by_key.insert(identity.clone(), id);
        self.by_identity.insert(identity, id);
        id
    }

    /// Takes an issue out of the group that lists it, if its present route leads to other recipients.
    pub(super) fn follow_route(
        &mut self,
        issue: &IssueEvent,
        identity: Option<&IssueKey>,
        address: Option<Address>,
        integration: &Integration,
        effects: &mut Effects,
    ) {
        let Some(id) = self.position(&issue.key, identity) else { return };
        self.all[id].form = self.form;
        if self.all[id].loses(issue, identity, address, integration) {
            self.of_member.remove(&issue.key);
            self.all[id].move_out(&issue.key, effects);
            self.marked.insert(id);
        }
    }

    /// Takes an issue out of its group, because it gets an alert of its own.
    pub(super) fn move_out(&mut self, member: &IssueKey, effects: &mut Effects) {
        if self.lists(member)
            && let Some(id) = self.position(member, None)
        {
            self.all[id].move_out(member, effects);
        }
        self.remove(member);
    }

    /// Returns the progress of the group of a member.
    pub(super) fn progress<'a>(&self, member: &IssueKey, outbox: &'a Outbox) -> Option<Progress<'a>> {
        self.find(member, None)?.progress(outbox)
    }

    /// Returns the address with which a group lists a member.
    pub(super) fn listed_address(&self, member: &IssueKey) -> Option<Address> {
        self.find(member, None)?.listings.get(member)?.address
    }

    /// Removes and returns the open groups that a handover has dropped from the outbox.
    pub(super) fn take_abandoned(&mut self, outbox: &Outbox) -> Vec<Group> {
        let abandoned = self.all.iter().filter(|(_, group)| group.last.is_some() && group.progress(outbox).is_none());
        let ids: BTreeSet<usize> = abandoned.map(|(id, _)| id).collect();
        self.of_member.retain(|_, id| !ids.contains(id));
        ids.into_iter().map(|id| self.delete(id)).collect()
    }

    /// Removes an issue from its group, if it has one.
    pub(super) fn remove(&mut self, member: &IssueKey) {
        if let Some(id) = self.of_member.remove(member) {
            self.all[id].leave(member);
            self.marked.insert(id);
        }
    }

    /// Includes a group in the next decision, because its delivery has progressed.
    pub(super) fn mark(&mut self, group: &IssueKey) {
        self.marked.extend(self.by_key.get(group));
    }

    /// Decides on the groups that are marked, and on those whose time has come.
    pub(super) fn decide(
        &mut self,
        outbox: &mut Outbox,
        random: &mut Random,
        durable: u64,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) {
        self.marked.extend(self.timers.take_due(now));
        for id in std::mem::take(&mut self.marked) {
            let Some(group) = self.all.get_mut(id) else { continue };
            group.form = self.form;
            group.check_ends(outbox);
            let progress = group.progress(outbox);
            let is_in_flight = progress.is_some_and(Progress::is_in_flight);
            // While the state fails, an edit that waits for its save must not hold back a new member.
            let awaits_save = progress.is_some_and(|it| it.awaits_save(durable)) && !outbox.sends_pages_unsaved();
            if is_in_flight || (awaits_save && !group.repeats_last(outbox)) {
                // An event gets its chance to be sent. Otherwise a group that changes all the time would never be.
                if group.is_held() {
                    outbox.set_held(&group.key, true, now);
                }
                group.save_ends(effects);
                self.marked.extend((!is_in_flight).then_some(id));
                continue;
            }
            let wake = group.decide(outbox, random, now, effects);
            group.save_ends(effects);
            if let Some(at) = wake {
                self.timers.insert(at, id);
            }
            if group.is_empty() {
                self.delete(id);
            }
        }
    }

    fn delete(&mut self, id: usize) -> Group {
        let group = self.all.remove(id);
        self.by_key.remove(&group.key);
        if let Some(identity) = &group.identity {
            self.by_identity.remove(identity);
        }
        group
    }

    pub(super) fn wake(&self) -> Option<DateTime<Utc>> {
        self.timers.wake()
    }

    /// Returns the last events and the members of the open groups.
    pub(super) fn open(&self) -> impl Iterator<Item = (&IssueEvent, &Members)> {
        self.all.iter().filter_map(|(_, group)| Some((group.last.as_ref()?, &group.members)))
    }

    /// Returns all groups, because their integration is removed.
    pub(super) fn into_all(self) -> impl Iterator<Item = Group> {
        self.all.into_iter().map(|(_, group)| group)
    }
}

/// Returns the delivery state of a member, from the `progress` of its group.
fn listed_delivery(listing: &Listing, progress: Progress<'_>) -> OpenDelivery {
    let of_group = OpenDelivery::of(progress);
    let accepted = of_group.accepted.and(listing.severity_in(shown_sequence(Some(progress))));
    OpenDelivery { accepted, group: Some(listing.group), ..of_group }
}

/// Returns the sequence of the last event of a group that the destination has accepted, or else that of the first one.
fn shown_sequence(progress: Option<Progress<'_>>) -> u32 {
    progress.map_or(0, Progress::accepted_sequence).max(1)
}

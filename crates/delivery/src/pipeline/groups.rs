//! The groups of one integration.
//!
//! Three indexes lead to a group. Each group is in `by_key`, and in `by_identity` while a route leads to it. Each open member is in
//! `of_member`. [`Groups::delete`] updates only the first two, so the members of a group must leave before it.

mod deliveries;
mod routes;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use foldhash::fast::FixedState;
use slab::Slab;
use tidegate_base::Random;
use tidegate_event::{Event, IssueEvent, IssueKey};

use super::group::{Group, LastEvent};
use super::group_text::Form;
use super::members::Members;
use super::select::share_route;
use super::thread::Placement;
use super::timers::Timers;
use super::{Effects, as_issue};
use crate::handover::Address;
use crate::lane::{Outbox, Progress};
use crate::{Integration, Timing};

#[derive(Debug, Default)]
pub(super) struct Groups {
    /// Each group has a copy.
    form: Form,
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

/// The group that an issue belongs in.
enum Target<'a> {
    Existing(usize),
    /// With its identity.
    New(&'a IssueKey),
    None,
}

impl Groups {
    pub(super) fn set_form(&mut self, form: Form) {
        if std::mem::replace(&mut self.form, form) != form {
            self.all.iter_mut().for_each(|(_, group)| group.form = form);
        }
    }

    /// Adds a group from before a restart, with the members that it lists.
    pub(super) fn resume(&mut self, group: Group) {
        let id = self.insert(group);
        self.of_member.extend(self.all[id].listings.keys().map(|member| (member.clone(), id)));
        self.marked.insert(id);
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

    /// Returns the group of a member, or else the one with the `identity`.
    fn find(&self, member: &IssueKey, identity: Option<&IssueKey>) -> Option<&Group> {
        Some(&self.all[self.position(member, identity)?])
    }

    fn position(&self, member: &IssueKey, identity: Option<&IssueKey>) -> Option<usize> {
        self.of_member.get(member).or_else(|| self.by_identity.get(identity?)).copied()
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
        let current = self.of_member.get(&issue.key).copied();
        let id = match self.target(issue, identity) {
            Target::Existing(id) => id,
            Target::New(identity) => self.add(identity.clone(), placement.timing),
            Target::None => return self.remove(&issue.key),
        };
        if current != Some(id) {
            self.remove(&issue.key);
        }
        self.marked.insert(id);
        let group = &mut self.all[id];
        let shares_route = |own: &IssueKey| identity.is_some_and(|identity| share_route(own, identity));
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

    /// Returns the group for an event. A member stays where it is if it has closed, or if a message has listed it.
    fn target<'a>(&self, issue: &IssueEvent, identity: Option<&'a IssueKey>) -> Target<'a> {
        let current = self.of_member.get(&issue.key).copied();
        if issue.is_closed() || self.lists(&issue.key) {
            return current.map_or(Target::None, Target::Existing);
        }
        let Some(identity) = identity else { return Target::None };
        self.by_identity.get(identity).map_or(Target::New(identity), |id| Target::Existing(*id))
    }

    fn add(&mut self, identity: IssueKey, timing: Timing) -> usize {
        let mut group = Group::new(identity.clone(), timing);
        group.identity = Some(identity);
        self.insert(group)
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
            group.check_ends(outbox);
            let wake = match group.last_event_state(outbox, durable) {
                LastEvent::Replaceable => group.decide(outbox, random, now, effects),
                state @ (LastEvent::InFlight | LastEvent::AwaitsSave) => {
                    if group.is_held() {
                        outbox.set_held(&group.key, true, now);
                    }
                    group.save_ends(effects);
                    // The end of the call marks it, and that of a save does not.
                    self.marked.extend((state == LastEvent::AwaitsSave).then_some(id));
                    continue;
                }
            };
            group.save_ends(effects);
            if let Some(at) = wake {
                self.timers.insert(at, id);
            }
            if group.is_empty() {
                self.delete(id);
            }
        }
    }

    fn insert(&mut self, mut group: Group) -> usize {
        let id = self.all.vacant_key();
        group.form = self.form;
        self.by_key.insert(group.key.clone(), id);
        self.by_identity.extend(group.identity.clone().map(|identity| (identity, id)));
        self.all.insert(group)
    }

    /// Reverses [`insert`](Self::insert). Its members must have left.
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

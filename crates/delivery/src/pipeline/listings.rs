//! Which events of a group list which member. Together with the last accepted event, this shows what the destination has.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Severity};
use tidegate_store::{Change, Space};

use super::members::Members;
use crate::handover::Address;
use crate::saved::record::Record;

/// The start of the record names.
pub(super) const LISTED: &str = "listed/";
/// The `since` of a member that has returned too late to continue silently.
const EXPIRED: u32 = u32::MAX;

/// A member in the events `since..until` of a group.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Listing {
    pub(super) group: EpisodeId,
    pub(super) member: EpisodeId,
    pub(super) since: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) until: Option<u32>,
    /// The severity of the member in the last of these events. Earlier versions did not save it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) severity: Option<Severity>,
    /// The first event with that severity, and the severity that the destination showed before it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    previous: Option<(u32, Severity)>,
    /// The channel or the responders that the member has selected. Earlier versions did not save them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) address: Option<Address>,
    /// The address of the alert in a record of an earlier version, if `address` is another one.
    #[serde(default, skip_serializing)]
    pub(super) moved_from: Option<Address>,
    /// When the member has ended. Its own record has that.
    #[serde(skip)]
    pub(super) ended_at: Option<DateTime<Utc>>,
}

impl Record for Listing {
    const SPACE: Space = Space::Catalog;
}

impl Listing {
    pub(super) fn new(group: EpisodeId, member: EpisodeId, since: u32) -> Self {
        Self {
            group,
            member,
            since,
            until: None,
            severity: None,
            previous: None,
            address: None,
            moved_from: None,
            ended_at: None,
        }
    }

    /// Returns the severity of the member in an event, which is the last accepted one or later; `None` if it is not listed.
    pub(super) fn severity_in(&self, sequence: u32) -> Option<Severity> {
        let previous = self.previous.filter(|(changed, _)| sequence < *changed).map(|(_, severity)| severity);
        previous.or(self.severity).filter(|_| self.is_in(sequence))
    }

    /// Returns the listing of a member that stays in the event `sequence`.
    fn continued(self, member: &IssueEvent, sequence: u32, accepted: u32) -> Self {
        let severity = Some(member.severity);
        let previous = if severity == self.severity {
            self.previous
        } else {
            self.severity_in(accepted).map(|shown| (sequence, shown))
        };
        Self { severity, previous, address: self.address, ..Self::new(self.group, member.episode, self.since) }
    }

    pub(super) fn is_in(&self, sequence: u32) -> bool {
        self.since <= sequence && self.until.is_none_or(|until| sequence < until)
    }

    pub(super) fn is_expired(&self) -> bool {
        self.since == EXPIRED
    }

    fn name(&self) -> String {
        format!("{LISTED}{}/{}", self.group, self.member)
    }

    pub(super) fn save(&self) -> Change {
        self.put(self.name())
    }

    pub(super) fn deletion(&self) -> Change {
        Change::delete(Self::SPACE, self.name())
    }
}

#[derive(Debug, Default)]
pub(super) struct Listings {
    all: BTreeMap<IssueKey, Listing>,
    /// The members that have joined or left since the last event.
    changed: BTreeSet<IssueKey>,
    /// Those of the events that the destination has not accepted yet.
    unconfirmed: BTreeSet<IssueKey>,
    /// The members whose severity has changed since they were first listed.
    regraded: BTreeSet<IssueKey>,
}

impl Listings {
    pub(super) fn restore(&mut self, member: IssueKey, listing: Listing) {
        self.changed.insert(member.clone());
        self.unconfirmed.insert(member.clone());
        self.all.insert(member, listing);
    }

    pub(super) fn get(&self, member: &IssueKey) -> Option<&Listing> {
        self.all.get(member)
    }

    pub(super) fn get_mut(&mut self, member: &IssueKey) -> Option<&mut Listing> {
        self.all.get_mut(member)
    }

    pub(super) fn contains(&self, member: &IssueKey) -> bool {
        self.all.contains_key(member)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &Listing> {
        self.all.values()
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &IssueKey> {
        self.all.keys()
    }

    /// Notes that a member has begun or ceased to fire.
    pub(super) fn mark(&mut self, member: &IssueKey, is_firing: bool) {
        if is_firing || self.all.contains_key(member) {
            self.changed.insert(member.clone());
        } else {
            self.changed.remove(member);
        }
    }

    /// Notes the present severity of a firing member.
    pub(super) fn mark_severity(&mut self, member: &IssueEvent) {
        let Some(listing) = self.all.get(&member.key) else { return };
        if listing.severity != Some(member.severity) || listing.previous.is_some() {
            self.changed.insert(member.key.clone());
            self.regraded.insert(member.key.clone());
        }
    }

    /// Moves the listing of a member that has returned to its new episode, whose end a restart must find.
    pub(super) fn follow(&mut self, member: &IssueEvent, changes: &mut Vec<Change>) {
        if let Some(listing) = self.all.get_mut(&member.key).filter(|listing| listing.member != member.episode) {
            changes.push(listing.deletion());
            listing.member = member.episode;
            changes.push(listing.save());
        }
    }

    /// Returns whether a member is not listed with other recipients than those of `address`.
    pub(super) fn fits(&self, member: &IssueKey, address: Address) -> bool {
        self.all.get(member).and_then(|listing| listing.address).is_none_or(|listed| listed.hash == address.hash)
    }

    /// Records the address of a listed member.
    pub(super) fn set_address(&mut self, member: &IssueKey, address: Address) -> Option<Change> {
        let listing = self.all.get_mut(member)?;
        (listing.address.replace(address) != Some(address)).then(|| listing.save())
    }

    /// Returns the address of the alert; `None` before its first message.
    pub(super) fn address(&self) -> Option<Address> {
        self.all.values().find_map(|listing| listing.address)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&IssueKey, &Listing)> {
        self.all.iter()
    }

    /// Makes a member new if it fires. It stays in the group.
    pub(super) fn expire(&mut self, member: &IssueKey) -> Option<Change> {
        let listing = self.all.get_mut(member)?;
        listing.since = EXPIRED;
        Some(listing.save())
    }

    /// Forgets a member.
    pub(super) fn forget(&mut self, member: &IssueKey) -> Option<Change> {
        self.regraded.remove(member);
        self.all.remove(member).map(|listing| listing.deletion())
    }

    /// Returns whether the event `sequence` lists a member.
    pub(super) fn lists(&self, member: &IssueKey, sequence: u32) -> bool {
        self.all.get(member).is_some_and(|listing| listing.is_in(sequence))
    }

    /// Returns the members that the event `sequence` lists.
    pub(super) fn in_event(&self, sequence: u32) -> impl Iterator<Item = (&IssueKey, &Listing)> {
        self.all.iter().filter(move |(_, listing)| listing.is_in(sequence))
    }

    /// Returns the firing members that are missing in the event `accepted`, some of them twice. Do not [confirm](Self::confirm)
    /// a later event before.
    pub(super) fn new_members<'a>(
        &'a self,
        members: &'a Members,
        accepted: u32,
    ) -> impl Iterator<Item = &'a IssueEvent> {
        let candidates = self.changed.iter().chain(&self.unconfirmed);
        candidates.filter(move |member| !self.lists(member, accepted)).filter_map(|member| members.find_firing(member))
    }

    /// Returns whether a firing member is more severe than in the event `accepted`.
    pub(super) fn has_rise(&self, members: &Members, accepted: u32) -> bool {
        let has_risen =
            |member| Some(members.find_firing(member)?.severity > self.all.get(member)?.severity_in(accepted)?);
        self.regraded.iter().any(|member| has_risen(member) == Some(true))
    }

    /// Records the members of the new event `sequence`.
    pub(super) fn list(
        &mut self,
        members: &Members,
        group: EpisodeId,
        sequence: u32,
        accepted: u32,
        changes: &mut Vec<Change>,
    ) {
        for member in take(&mut self.changed) {
            let before = self.all.get(&member).copied();
            let listing = match (members.find_firing(&member), before) {
                (Some(issue), Some(before)) if before.is_in(sequence) || before.is_in(accepted) => {
                    before.continued(issue, sequence, accepted)
                }
                (Some(issue), _) => {
                    let address = members.address(&member);
                    Listing { severity: Some(issue.severity), address, ..Listing::new(group, issue.episode, sequence) }
                }
                (None, Some(before)) => Listing { until: before.until.or(Some(sequence)), ..before },
                (None, None) => continue,
            };
            changes.push(listing.save());
            self.all.insert(member.clone(), listing);
            self.unconfirmed.insert(member);
        }
    }

    /// Forgets the members that have left, because the destination has the last event.
    pub(super) fn confirm(&mut self, changes: &mut Vec<Change>) {
        for member in take(&mut self.unconfirmed) {
            if self.all.get(&member).is_some_and(|listing| listing.until.is_some()) {
                changes.extend(self.forget(&member));
            }
        }
    }

    /// Forgets all members, because the group has closed.
    pub(super) fn clear(&mut self, changes: &mut Vec<Change>) {
        changes.extend(take(self).all.values().map(Listing::deletion));
    }
}

//! Ends the alert of a group whose members have other recipients now.

use std::mem::take;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::internal::to_moved;
use tidegate_event::{Facts, IssueEvent, IssueKey};
use tidegate_store::Change;

use super::Group;
use crate::handover::Address;
use crate::lane::{Fingerprint, Outbox};
use crate::pipeline::listings::Listing;
use crate::pipeline::{Effects, group_text};
use crate::{Integration, alert_key};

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
        if self.key.is_digest() {
            let has_audience = |key: &IssueKey| key.annotations().value(Integration::AUDIENCE).is_some();
            let has_other_audience = has_audience(&self.key)
                && identity.is_some_and(has_audience)
                && !self.identity.as_ref().is_some_and(|digest| integration.may_have_fallen_from(digest, member));
            return identity != self.identity.as_ref() && (has_risen || has_other_audience);
        }
        let has_other_address = address.is_some_and(|address| !self.listings.fits(&member.key, address));
        // A service that tracks each member has its labels, and would count the move as a resolution.
        has_risen && (has_other_address || (!self.form.is_whole && !group_text::fits(&self.key, member)))
    }

    /// Removes a member that needs another alert.
    pub(in crate::pipeline) fn move_out(&mut self, member: &IssueKey, effects: &mut Effects) {
        effects.changes.extend(self.listings.forget(member));
        self.leave(member);
        self.ends.set_moved(true);
    }

    /// Lists all members at the address of the alert, if an earlier version has created it. That version rendered the address of a
    /// member without the labels of its group, and let a group have members of several recipients.
    pub(in crate::pipeline) fn convert_addresses(
        &mut self,
        integration: &Integration,
        ledger: &Ledger,
        outbox: &Outbox,
        changes: &mut Vec<Change>,
    ) {
        let Some(last) = self.last.as_ref().filter(|_| self.addressee.is_none() && integration.has_address_template())
        else {
            return;
        };
        let convert = |member: &IssueKey, saved: Address| {
            let issue = IssueEvent { severity: saved.severity, ..ledger.find(member)?.clone() };
            integration.convert_address(&issue, saved)
        };
        let own = |(member, listing): (&IssueKey, &Listing)| {
            let saved = listing.address?;
            Some((member.clone(), listing.since, convert(member, saved).unwrap_or(saved)))
        };
        let members: Vec<_> = self.listings.iter().filter_map(own).collect();
        let ended = self.ends.alerts.iter().filter_map(|alert| {
            let key = alert_key(alert.labels.value("alertname")?.clone(), alert.labels.clone());
            let key = key.with_annotations(alert.annotations.clone());
            integration.address_of(&IssueEvent {
                key,
                severity: alert.severity,
                facts: Facts::default(),
                ..last.clone()
            })
        });
        // An alert stays where its first message went, until a rise replaces it. If that place is unknown, all members move.
        let was_replaced = self.progress(outbox).is_some_and(|progress| progress.delivered().raised_at.is_some());
        let first = members.iter().filter(|(_, since, _)| *since <= 1 && !was_replaced).map(|(.., address)| *address);
        let hash = shared_hash(members.iter().map(|(.., address)| *address).chain(ended))
            .or_else(|| shared_hash(first))
            .unwrap_or(Address::UNKNOWN);
        for (member, _, address) in members {
            changes.extend(self.listings.set_address(&member, Address { hash, ..address }));
        }
    }

    /// Ends the alert if its members have other recipients now. They start the next one.
    pub(super) fn hand_over(
        &mut self,
        outbox: &mut Outbox,
        random: &mut Random,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) {
        if self.is_superseded() {
            return self.restart(outbox, random, now, effects);
        }
        if self.ends.has_moved() && self.lists_open_member() {
            self.ends.set_moved(false);
        }
        // The closed members may be outside the scope of a new key.
        if self.members.firing_count() > 0 && self.progress(outbox).is_some_and(|it| it.delivered().is_inherited) {
            self.ends.clear();
        }
    }

    /// Returns whether the last open member has moved out, or an edit has given the group's new members another address.
    fn is_superseded(&self) -> bool {
        let Some(last) = &self.last else { return false };
        let mut new = self.listings.new_members(&self.members, last.sequence);
        let present =
            new.find_map(|member| self.members.address(&member.key).filter(|_| !self.listings.contains(&member.key)));
        let is_elsewhere = |present: Address| self.listings.address().is_some_and(|listed| listed.hash != present.hash);
        present.is_some_and(is_elsewhere) || (self.ends.has_moved() && !self.lists_open_member())
    }

    fn lists_open_member(&self) -> bool {
        self.listings.keys().any(|member| self.members.contains(member))
    }

    fn restart(&mut self, outbox: &mut Outbox, random: &mut Random, now: DateTime<Utc>, effects: &mut Effects) {
        let mut moved = self.last.as_ref().filter(|_| self.ends.has_moved() || self.lists_open_member()).map(to_moved);
        if let Some(digest) = moved.as_mut().filter(|_| self.key.is_digest()) {
            "The open issues of this digest have moved to other alerts.".clone_into(&mut digest.cause);
        }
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

/// Returns the hash of some addresses, if there is exactly one.
#[expect(clippy::option_option, reason = "the destination's own address has no hash")]
fn shared_hash(mut addresses: impl Iterator<Item = Address>) -> Option<Option<Fingerprint>> {
    let first = addresses.next()?.hash;
    addresses.all(|other| other.hash == first).then_some(first)
}

//! Reports how far the members of the groups are delivered.

use tidegate_event::{IssueEvent, IssueKey, Severity};

use super::Groups;
use crate::lane::{Outbox, Progress};
use crate::pipeline::listings::Listing;
use crate::pipeline::{OpenDeliveries, OpenDelivery};

impl Groups {
    /// Returns the delivery states of the members. It looks up no member, because there may be very many.
    pub(in crate::pipeline) fn deliveries(&self, outbox: &Outbox) -> OpenDeliveries {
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
    pub(in crate::pipeline) fn delivery(&self, member: &IssueEvent, outbox: &Outbox) -> OpenDelivery {
        let group = self.find(&member.key, None);
        let due = group.filter(|group| group.members.find_firing(&member.key).is_some()).and_then(|group| group.due);
        let listed = group.and_then(|group| {
            let listing = group.listings.get(&member.key).filter(|listing| listing.member == member.episode)?;
            Some(listed_delivery(listing, group.progress(outbox)?))
        });
        OpenDelivery { due, ..listed.unwrap_or_default() }
    }

    /// Returns the severity with which the alert of a group shows a member; `None` if it does not list the member.
    pub(in crate::pipeline) fn shown_severity(&self, member: &IssueKey, outbox: &Outbox) -> Option<Severity> {
        let group = self.find(member, None).filter(|group| group.last.is_some())?;
        group.listings.get(member)?.severity_in(shown_sequence(group.progress(outbox)))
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

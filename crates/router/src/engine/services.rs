//! Applies the mute or the acknowledgement of a stopped service to all streams that its alert lists.
//!
//! A listed stream can open its issue minutes after the response, so this runs whenever such an issue changes.

use std::collections::BTreeSet;

use chrono::{DateTime, Utc};
use tidegate_delivery::{TenantPipeline, listed_streams};
use tidegate_event::IssueEvent;
use tidegate_event::internal::{Given, Owner, stated};

use super::Engine;
use super::responses::Target;

pub(super) fn is_stream(issue: &IssueEvent) -> bool {
    stated(&issue.key).incident.is_some()
}

impl Engine {
    pub(super) fn cover_listed_streams(&mut self) {
        if !std::mem::take(&mut self.has_service_change) {
            return;
        }
        let streams: Vec<&IssueEvent> = self.issues.ledger().open().filter(|issue| is_stream(issue)).collect();
        let now = self.clocks.machine.now();
        let listed = self.unacknowledged_streams(&streams, now);

        let party = |tenant: Option<&str>| self.integrations.of_owner(&TenantPipeline::owner(tenant));
        let changes = self.mutes.add_listed_streams(&streams, party, |id| self.storage.is_mute_changing(id));
        if !changes.is_empty() {
            self.storage.add(changes);
            self.integrations.set_mutes(self.mutes.active().to_vec(), self.issues.ledger());
        }
        for (target, given) in listed {
            self.step(|engine| engine.issues.acknowledge(&[target], Some(&given), now));
        }
    }

    /// Returns the stalled streams that an acknowledged alert lists, each with that acknowledgement.
    fn unacknowledged_streams(&self, streams: &[&IssueEvent], now: DateTime<Utc>) -> Vec<(Target, Given)> {
        let stalled = || streams.iter().copied().filter(|issue| !issue.waits_to_close());
        let owners: BTreeSet<Owner> =
            stalled().flat_map(IssueEvent::acknowledgements).map(|(owner, _)| owner).collect();
        let mut listed = Vec::new();
        for owner in owners {
            let given = |issue: &IssueEvent| {
                issue.given_by(&owner).filter(|given| given.acknowledgement.until.is_none_or(|end| now < end))
            };
            let handled = stalled().filter(|issue| given(issue).is_some());
            let others = stalled().filter(|issue| issue.seen_by(&owner).acknowledgement().is_none());
            for (first, stream) in listed_streams(handled, others, &self.integrations.of_owner(&owner)) {
                listed
                    .extend(given(first).map(|given| (Target { owner: owner.clone(), issue: stream.clone() }, given)));
            }
        }
        listed
    }
}

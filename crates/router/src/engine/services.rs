//! Applies the mute or the acknowledgement of a stopped service to all streams that its alert lists.
//!
//! A listed stream can open its issue minutes after the response, so this runs whenever such an issue changes.

use tidegate_delivery::listed_streams;
use tidegate_event::internal::stated;
use tidegate_event::{IssueEvent, Name};

use super::Engine;
use super::issues::AcknowledgementChange;

pub(super) fn is_stream(issue: &IssueEvent) -> bool {
    stated(&issue.key).incident.is_some()
}

impl Engine {
    pub(super) fn cover_listed_streams(&mut self) {
        if !std::mem::take(&mut self.has_service_change) {
            return;
        }
        let streams: Vec<&IssueEvent> = self.issues.ledger().open().filter(|issue| is_stream(issue)).collect();
        let integrations = self.integrations.party(None);
        let now = self.clocks.machine.now();

        let stalled = streams.iter().copied().filter(|issue| !issue.waits_to_close());
        let is_handled =
            |issue: &&IssueEvent| issue.acknowledgement().is_some_and(|given| given.until.is_none_or(|end| now < end));
        let listed = listed_streams(stalled.clone().filter(is_handled), stalled.clone(), &integrations).into_iter();
        let listed: Vec<_> =
            listed.filter_map(|(first, stream)| Some((first.acknowledgement()?.clone(), stream.clone()))).collect();

        let is_changing = |id: &Name| self.storage.unsaved_mute_changes().any(|change| change.id() == id);
        let changes = self.mutes.add_listed_streams(&streams, |tenant| self.integrations.party(tenant), is_changing);
        self.integrations.cover_tenants_streams(&stalled.collect::<Vec<_>>(), now);
        if !changes.is_empty() {
            self.storage.add(changes);
            self.integrations.set_mutes(self.mutes.active().to_vec(), self.issues.ledger());
        }
        for (given, stream) in listed {
            self.step(|engine| engine.issues.acknowledge(&mut vec![stream], &AcknowledgementChange::Give(given)));
        }
    }
}

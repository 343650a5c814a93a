//! Builds the outcome and the receipt from the results of the changes.

use tidegate_sink::{Outcome, Reason, Receipt};

use super::merge::Replacement;
use super::{Change, Conversation};
use crate::receipt::AlertReceipt;

impl Conversation<'_> {
    /// Returns whether the rejection of `change` rejects the event. Otherwise the receipt only has a note.
    pub(super) fn is_essential(&self, change: Change) -> bool {
        let is_declined = self.results.declined.contains(&change);
        match change {
            Change::Create => true,
            Change::Close => !is_declined || !self.issue.is_closed(),
            Change::Acknowledge => false,
            Change::Message | Change::Description | Change::Priority | Change::Note => {
                !is_declined && self.results.applied.is_empty()
            }
        }
    }

    /// Accepts the event, with a note about the parts that the service has rejected.
    pub(super) fn accepted(&self, receipt: &AlertReceipt) -> Outcome {
        let responders =
            self.omits_responders.then(|| "created without `responders`: the service rejected them".to_owned());
        let rejected = match self.results.rejected.as_slice() {
            [(Change::Acknowledge, reason)] => Some(format!("not acknowledged: {reason}")),
            _ => self.rejection().map(|reason| reason.to_string()),
        };
        let replacement = match self.replacement {
            Replacement::None | Replacement::Closing => None,
            Replacement::Created => Some("an older alert was still open; a new alert has replaced it"),
            Replacement::Failed => Some("added to an older alert; this may have paged nobody"),
            Replacement::Unchecked => {
                Some("the lookup has failed; if an older alert is still open, this has paged nobody")
            }
        };
        let notes: Vec<String> = responders.into_iter().chain(replacement.map(str::to_owned)).chain(rejected).collect();
        let with_notes =
            |receipt: Receipt| if notes.is_empty() { receipt } else { receipt.with_note(notes.join("; ")) };
        Outcome::Accepted(Receipt::new(receipt).ok().map(with_notes))
    }

    pub(super) fn receipt(&self) -> AlertReceipt {
        let severity = Some(self.issue.severity);
        AlertReceipt {
            alias: self.alias.clone(),
            alert_id: self.alert_id.clone(),
            severity,
            unconfirmed: false,
            acknowledged: self.acknowledged,
            creating: None,
            key_hash: self.context.key_hash,
            has_status: self.has_status,
            replacing: None,
            has_replaced_older: self.has_replaced_older,
            failed_checks: None,
        }
    }

    /// Returns the reason if any change was rejected. It lists the parts of a partly applied update.
    pub(super) fn rejection(&self) -> Option<Reason> {
        let names = |changes: Vec<Change>| changes.into_iter().map(Change::name).collect::<Vec<_>>().join(", ");
        let rejected = names(self.results.rejected.iter().map(|(change, _)| *change).collect());
        let (_, mut reason) = self.results.rejected.first()?.clone();
        if !self.results.applied.is_empty() {
            let applied = names(self.results.applied.clone());
            reason.message = format!("{}; rejected: {rejected}; applied: {applied}", reason.message);
        }
        Some(reason)
    }
}

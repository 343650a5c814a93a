//! The effect of an accepted or a failed delivery on what the destination has.

use tidegate_event::{Event, IssueEvent, Notice, time};
use tidegate_sink::{Keeps, Receipt, SinkError};

use super::{Delivered, Fingerprint};
use crate::lane::outbox::Purpose;
use crate::lane::outbox::settle::Ended;

impl Delivered {
    /// Records that the destination has the event of a delivery.
    pub(in crate::lane::outbox) fn accept(&mut self, ended: &Ended, receipt: Option<Receipt>) {
        let (stamp, purpose, at) = (ended.waiting.stamp(), ended.purpose(), time::truncate(ended.at));
        // An edit keeps the time of the last page, so this must come before the new state.
        let last_page = self.received().map(|received| received.notified_at);
        self.notified_at = if purpose == Some(Purpose::Edit) { last_page } else { None };
        if matches!(purpose, Some(Purpose::RaiseSeverity | Purpose::RaiseMember)) {
            self.raised_at = Some(at);
        }
        if purpose.is_some_and(Purpose::notifies) {
            self.announced = None;
        }

        let issue = ended.waiting.issue();
        (self.accepted, self.accepted_order) = (Some((stamp.severity, at)), stamp.order);
        self.is_recovered = issue.is_some_and(IssueEvent::is_recovered);
        self.circumstances = issue.map(|issue| issue.facts.circumstances().clone()).unwrap_or_default();
        self.acknowledgement = ended.waiting.acknowledgement().map(Fingerprint::of);
        self.mute = None;
        // A pager creates no alert for a recovery.
        self.may_be_missing &= issue.is_some_and(IssueEvent::waits_to_close);
        self.receipt = receipt.or(self.receipt.take());

        self.is_seen = true;
        (self.is_in_doubt, self.may_be_acknowledged, self.may_be_closed) = (false, false, false);
    }

    /// Records the changes that a failed delivery may have made at the destination.
    pub(in crate::lane::outbox) fn fail(&mut self, ended: &Ended, error: &SinkError, keeps: Keeps) {
        self.is_seen |= error.kind().may_have_applied();
        self.is_in_doubt |= error.kind().may_have_applied();
        if let Some(receipt) = error.receipt() {
            self.receipt = Some(receipt.clone());
            // The receipt has the progress of the new page, which the retry must not repeat.
            if let Event::Issue(issue) = &*ended.delivery.event
                && issue.notice() == Some(Notice::AcknowledgementEnded)
            {
                self.may_be_acknowledged = false;
            }
        }
        let may_have_changed = error.kind().may_have_applied() || error.receipt().is_some();
        if may_have_changed && keeps == Keeps::Alerts {
            // The next event must not wait for the update interval, even if the severity has fallen again.
            self.may_be_closed |= ended.purpose() == Some(Purpose::RaiseSeverity);
            // The pager may be acknowledged now, so it needs an event even if the acknowledgement ends before the retry.
            if self.acknowledgement != ended.waiting.acknowledgement().map(Fingerprint::of) {
                self.acknowledgement = Some(Fingerprint::UNKNOWN);
            }
        }
    }
}

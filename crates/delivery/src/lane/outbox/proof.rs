//! Decides whether a service that has rejected an alert has since proved that it accepts others. The heartbeat depends on this.
//!
//! The rejection of a new [`Page`] makes its episode *unproven*, until the service accepts that episode or a later alert that needs
//! attention. The retries of that page need no further proof, so one invalid alert does not keep the heartbeat paused.
//!
//! An unproven episode still counts after its end, and while it is held. If no other request follows then, a successful probe is enough.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tidegate_event::internal::stable_hash;
use tidegate_event::{Event, GroupedAlert, IssueEvent, Severity};
use tidegate_sink::{Outcome, Profile};

use super::{Delivered, Outbox, Progress};
use crate::lane::{Stamp, Ticket};

/// The proof that the service of an outbox accepts alerts.
#[derive(Debug, Default)]
pub(super) struct Proof {
    unproven: Unproven,
    /// The last accepted alert, and the last rejection of a new page. Concurrent calls can end in any order.
    last_accepted: Option<SendOrder>,
    last_rejected: Option<SendOrder>,
}

/// The saved part of a [`Proof`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Unproven {
    /// Increases with each proof, so that the records of the episodes need no change.
    round: u32,
    /// The number of unproven episodes, including those that have ended.
    count: u32,
}

/// The call of a delivery, and its index in that call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SendOrder(pub(super) Ticket, pub(super) usize);

/// The last rejection of an episode, until the service accepts one of its events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rejected {
    page: Page,
    /// The last [round](Unproven::round) in which the episode was unproven.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    round: Option<u32>,
}

/// The recipient of a request, and the issues that it notifies people of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Page {
    recipient: Recipient,
    /// The hash of each issue within its group, with its severity. It is empty for an edit or a close.
    issues: BTreeSet<(u32, Severity)>,
    /// The number of issues that a large group does not list.
    unlisted: usize,
    /// The next request without the acknowledgement then counts as a page.
    is_acknowledged: bool,
}

/// The hash of a destination and its secret address, such as a routing key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Recipient(u32);

impl Recipient {
    pub(super) fn of(profile: &Profile) -> Self {
        let key = profile.address_hash().unwrap_or_default().to_be_bytes();
        Self(folded_hash(profile.destination().bytes().chain(key)))
    }
}

impl Page {
    fn new(event: &Event, notifies: bool, recipient: Recipient) -> Self {
        let issue = if let Event::Issue(issue) = event { Some(issue) } else { None };
        let is_acknowledged = issue.is_some_and(|issue| issue.acknowledgement().is_some());
        let empty = Self { recipient, issues: BTreeSet::new(), unlisted: 0, is_acknowledged };
        if !notifies || !needs_attention(event) {
            return empty;
        }
        let Some(group) = issue.and_then(|issue| issue.key.group()) else {
            return Self { issues: [(0, Stamp::of(event).severity)].into(), ..empty };
        };
        let firing = || group.alerts.iter().filter(|alert| alert.ends_at.is_none());
        Self {
            issues: firing().map(|alert| (member_hash(alert), alert.severity)).collect(),
            unlisted: group.firing.saturating_sub(firing().count()),
            ..empty
        }
    }

    /// Returns whether it has another recipient, a further issue or a higher severity.
    fn is_new_since(&self, former: &Self) -> bool {
        let is_news = |&(issue, severity): &(u32, Severity)| {
            former.issues.range((issue, severity)..=(issue, Severity::Critical)).next().is_none()
        };
        self.recipient != former.recipient || self.unlisted > former.unlisted || self.issues.iter().any(is_news)
    }
}

impl Proof {
    /// Records the outcome of a delivery.
    pub(super) fn record(
        &mut self,
        sent: &Event,
        (recipient, order): (Recipient, SendOrder),
        outcome: &Outcome,
        delivered: &mut Delivered,
    ) {
        match outcome {
            Outcome::Accepted(_) => self.accepted(sent, order, &mut delivered.rejected),
            Outcome::Rejected(_) => {
                let page = Page::new(sent, notifies(sent, delivered), recipient);
                self.rejected(page, order, &mut delivered.rejected);
            }
            Outcome::Failed(_) | Outcome::Untouched => {}
        }
    }

    fn accepted(&mut self, event: &Event, order: SendOrder, saved: &mut Option<Box<Rejected>>) {
        if saved.take().is_some_and(|rejected| self.is_unproven(&rejected)) {
            self.unproven.count -= 1;
        }
        if needs_attention(event) {
            self.last_accepted = self.last_accepted.max(Some(order));
            if self.last_rejected.is_none_or(|rejected| rejected < order) {
                self.prove_all();
            }
        }
    }

    fn rejected(&mut self, page: Page, order: SendOrder, saved: &mut Option<Box<Rejected>>) {
        let is_new = saved.as_ref().is_none_or(|former| page.is_new_since(&former.page));
        let mut rejected = Rejected { page, round: saved.as_ref().and_then(|former| former.round) };
        if is_new && self.last_accepted.is_none_or(|accepted| accepted < order) {
            self.unproven.count = self.unproven.count.saturating_add(u32::from(!self.is_unproven(&rejected)));
            self.last_rejected = self.last_rejected.max(Some(order));
            rejected.round = Some(self.unproven.round);
        }
        *saved = Some(Box::new(rejected));
    }

    fn is_unproven(&self, rejected: &Rejected) -> bool {
        self.unproven.count > 0 && rejected.round == Some(self.unproven.round)
    }

    fn prove_all(&mut self) {
        if self.unproven.count > 0 {
            self.unproven = Unproven { round: self.unproven.round.wrapping_add(1), count: 0 };
        }
    }
}

impl Unproven {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    pub(crate) fn is_unused(&self) -> bool {
        *self == Self::default()
    }
}

impl Rejected {
    /// Converts the mark of 0.1.7 for an alert that others have passed. `page`: the severity that it should have notified people of.
    pub(super) fn of_0_1_7(event: &Event, page: Option<Severity>, profile: &Profile) -> Self {
        let notifies = page.is_some_and(|page| page >= Stamp::of(event).severity);
        Self { page: Page::new(event, notifies, Recipient::of(profile)), round: None }
    }
}

impl Outbox {
    pub(in crate::lane) fn unproven(&self) -> Unproven {
        self.proof.unproven
    }

    pub(in crate::lane) fn restore_unproven(&mut self, unproven: Unproven) {
        self.proof.unproven = unproven;
    }

    /// Returns whether the service may reject every alert.
    pub(in crate::lane) fn lacks_proof(&self) -> bool {
        self.proof.unproven.count > 0
    }

    /// Returns whether a proof is missing, and the destination lacks no event of an open, unheld issue because of that.
    pub(in crate::lane) fn awaits_probe(&self) -> bool {
        let is_outdated = |progress: Progress<'_>| {
            let is_unproven = progress.delivered().rejected.as_ref().is_some_and(|it| self.proof.is_unproven(it));
            is_unproven && progress.key().is_some() && progress.is_rejected() && !progress.is_held()
        };
        self.lacks_proof() && !self.all_episodes().any(is_outdated)
    }

    /// Records a successful probe. It sends no alert, so the next rejection of each unproven episode needs a proof again.
    pub(in crate::lane) fn probed(&mut self) {
        for (id, entry) in &mut self.entries {
            for episode in &mut entry.episodes {
                if episode.delivered.rejected.take_if(|rejected| self.proof.is_unproven(rejected)).is_some() {
                    self.saving.changed.insert(id);
                }
            }
        }
        self.proof.prove_all();
    }
}

/// Returns whether an event that needs attention would notify people.
fn notifies(event: &Event, delivered: &Delivered) -> bool {
    matches!(event, Event::Issue(issue) if issue.notice().is_some())
        || delivered.severity().is_none_or(|shown| shown < Stamp::of(event).severity)
        || delivered.rejected.as_ref().is_some_and(|former| former.page.is_acknowledged)
}

/// A service can reject every new alert, and still accept closes and acknowledgements. A recovery may need no request.
fn needs_attention(event: &Event) -> bool {
    let is_handled =
        |issue: &IssueEvent| issue.is_closed() || issue.waits_to_close() || issue.acknowledgement().is_some();
    !matches!(event, Event::Issue(issue) if is_handled(issue))
}

/// Returns a hash that stays the same when the severity of the member changes.
fn member_hash(alert: &GroupedAlert) -> u32 {
    let labels = alert.labels.iter().filter(|(name, _)| &***name != "severity");
    folded_hash(labels.flat_map(<[_; 2]>::from).flat_map(|text| text.bytes().chain([0xff])))
}

/// Returns the FNV-1a hash, folded to 32 bits. It is saved, so it must not change.
fn folded_hash(bytes: impl Iterator<Item = u8>) -> u32 {
    let hash = stable_hash(bytes);
    u32::try_from((hash >> 32) ^ (hash & u64::from(u32::MAX))).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use tidegate_testkit::sample;

    use super::*;

    fn order(call: u64) -> SendOrder {
        SendOrder(Ticket(call), 0)
    }

    /// Returns whether a proof is missing after the calls have ended in this order. The call 2 is rejected.
    fn lacks_proof(ends: [u64; 2]) -> bool {
        let (mut proof, event) = (Proof::default(), Event::from(sample::issue()));
        for call in ends {
            match call {
                2 => proof.rejected(Page::new(&event, true, Recipient(0)), order(call), &mut None),
                _ => proof.accepted(&event, order(call), &mut None),
            }
        }
        proof.unproven.count > 0
    }

    #[test]
    fn only_an_alert_that_was_sent_later_is_a_proof_whichever_call_ends_first() {
        assert_eq!([[1, 2], [2, 1], [2, 3], [3, 2]].map(lacks_proof), [true, true, false, false]);
    }
}

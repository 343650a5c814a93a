//! Keeps the alert of a stopped service open until its last stream has recovered.
//!
//! Each stream is a single issue, and all except one are held as duplicates. If that one recovers, another stream takes over
//! its delivered state. The router copies a mute or an acknowledgement to the listed streams (`router/src/engine/services.rs`).

use std::cmp::Reverse;

use chrono::{DateTime, Utc};
use tidegate_detect::Ledger;
use tidegate_event::internal::{Kind, Part};
use tidegate_event::{IssueEvent, IssueKey};

use super::Recipient;
use crate::pipeline::Holds;
use crate::pipeline::services::shared_incident;

impl Recipient<'_> {
    /// Passes the alert of a recovered stream to another one that it lists, if any is still stalled.
    pub(in crate::pipeline) fn pass_on(
        &mut self,
        issue: &IssueEvent,
        holds: &Holds,
        ledger: &Ledger,
        now: DateTime<Utc>,
    ) {
        if let Some(heir) = self.heir(issue, holds, ledger) {
            self.lane.outbox.pass_on(issue, &self.integration.view(heir), now);
        }
    }

    /// Passes on the alerts that had a request in flight when their stream recovered.
    pub(super) fn pass_on_settled(&mut self, holds: &Holds, ledger: &Ledger, now: DateTime<Utc>) {
        let streams = self.lane.outbox.progressed().iter().filter(|key| can_share_alert(key));
        let latest: Vec<IssueEvent> = streams.filter_map(|key| self.state.singles.latest(key)).cloned().collect();
        for issue in &latest {
            self.pass_on(issue, holds, ledger, now);
        }
    }

    /// Returns whether another stream continues an alert with the ID of an issue that is about to be sent.
    pub(super) fn has_passed_on(&self, issue: &IssueEvent) -> bool {
        let outbox = &self.lane.outbox;
        can_share_alert(&issue.key)
            && outbox
                .progress(issue)
                .is_some_and(|progress| progress.is_unseen() && progress.delivered().agent.is_none())
            && outbox.last_episodes().any(|other| other.delivered().first_key() == Some(&issue.key))
    }

    fn heir<'a>(&self, issue: &IssueEvent, holds: &Holds, ledger: &'a Ledger) -> Option<&'a IssueEvent> {
        let incident = Some(shared_incident(&issue.key).filter(|_| issue.is_closed() || issue.waits_to_close())?);
        let (integration, outbox) = (self.integration, &self.lane.outbox);
        let delivered = outbox.progress(issue).filter(|progress| !progress.is_in_flight())?.delivered();
        let shows_stall = delivered.is_seen && delivered.order < u64::from(issue.sequence) && !delivered.is_recovered;
        if !shows_stall || !integration.alerts_people() {
            return None;
        }
        let recipients = integration.recipients_of(issue);
        let is_held = |stream: &IssueEvent| holds.reason(stream, integration.name()).is_some();
        let is_heir = |other: &&IssueEvent| {
            shared_incident(&other.key) == incident
                && other.key != issue.key
                && !other.waits_to_close()
                && other.severity <= issue.severity
                && outbox.episodes(&other.key).all(|progress| progress.unsent().is_some())
                && !self.state.groups.contains(&other.key)
                && integration.recipients_of(other) == recipients
                // A stream that is muted on its own must not keep the alert open.
                && (!is_held(other) || is_held(issue))
        };
        ledger.open().filter(is_heir).min_by_key(|other| (is_held(other), Reverse(other.severity)))
    }
}

fn can_share_alert(issue: &IssueKey) -> bool {
    Kind::of(issue).is_some_and(|kind| matches!(kind.part, Part::Subscription | Part::Consumer))
}

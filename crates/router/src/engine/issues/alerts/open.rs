//! One open alert, and the effect of each report on it.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::{Condition, Finding, Ledger};
use tidegate_event::{IssueKey, Labels, Link, Name};

use super::record::AlertRecord;
use super::senders::SenderId;
use crate::AlertSettings;
use crate::engine::effects::Effects;

/// How far the clock of a sender may be ahead.
pub(super) const SKEW: TimeDelta = TimeDelta::seconds(5);

pub(super) struct OpenAlert {
    /// With the latest annotations.
    pub(super) key: IssueKey,
    pub(super) record: AlertRecord,
    /// Its time in `checks`.
    pub(super) check_at: DateTime<Utc>,
    /// Whether the ledger has the texts of `key`. After a start, the settings may give it another severity.
    pub(super) is_rendered: bool,
    /// The end with which one of several senders has resolved it, if no other has repeated it since.
    pub(super) resolved_by_one: Option<DateTime<Utc>>,
    /// The time of its last saved report, until a sender repeats it after a restore.
    pub(super) unconfirmed_since: Option<DateTime<Utc>>,
    /// When it would have expired if its sender had not been refused.
    pub(super) held_since: Option<DateTime<Utc>>,
}

/// A received alert, with the defaults for its times.
#[derive(Clone, Copy)]
pub(super) struct Report<'a> {
    pub(super) key: &'a IssueKey,
    pub(super) sender: SenderId<'a>,
    pub(super) starts_at: DateTime<Utc>,
    pub(super) ends_at: DateTime<Utc>,
    pub(super) has_start: bool,
    pub(super) now: DateTime<Utc>,
    /// The earliest end of an alert after an interruption that ends now.
    pub(super) timeout: DateTime<Utc>,
    /// The start of the freeze in which it may have been sent.
    pub(super) delayed_from: Option<DateTime<Utc>>,
}

impl Report<'_> {
    /// Returns whether its end may have passed only because the request has waited during a freeze.
    pub(super) fn may_be_delayed(&self) -> bool {
        self.delayed_from.is_some_and(|from| from < self.ends_at)
    }

    pub(super) fn expires_at(&self) -> DateTime<Utc> {
        if self.may_be_delayed() { self.ends_at.max(self.timeout) } else { self.ends_at }
    }
}

impl OpenAlert {
    pub(super) fn new(key: IssueKey, record: AlertRecord) -> Self {
        Self {
            key,
            check_at: record.ends_at,
            record,
            is_rendered: false,
            resolved_by_one: None,
            unconfirmed_since: None,
            held_since: None,
        }
    }

    /// Returns whether the alert has started again since the state was saved. That may be a backup, which lacks the close.
    pub(super) fn has_started_again(&mut self, report: Report<'_>) -> bool {
        self.unconfirmed_since.take_if(|since| report.starts_at <= *since);
        self.unconfirmed_since.is_some_and(|since| self.record.senders.all_start_after(since, report.sender))
    }

    pub(super) fn is_ended_by(&self, report: Report<'_>) -> bool {
        let sender = self.record.senders.find(report.sender);
        let is_earlier = report.ends_at < sender.map_or(self.record.ends_at, |sender| sender.expires_at);
        report.ends_at <= report.now || (report.ends_at <= report.now + SKEW && is_earlier)
    }

    /// Returns whether a report with a past end may be a delayed repetition. Those never shorten an alert.
    pub(super) fn may_be_repeated_by(&self, report: Report<'_>) -> bool {
        let sender = self.record.senders.find(report.sender);
        report.may_be_delayed() && sender.is_none_or(|sender| sender.ends_at <= report.ends_at)
    }

    /// Records a repetition. Returns whether the record must be saved.
    pub(super) fn fire(&mut self, report: Report<'_>) -> bool {
        let record = &mut self.record;
        // Delayed requests arrive in any order, so all are compared with the end from before the freeze.
        let before = record.senders.find(report.sender).filter(|_| report.may_be_delayed());
        let ends_at = before.map_or(report.ends_at, |sender| sender.ends_at);
        let has_new_sender = record.senders.fire(report.sender, ends_at, report.expires_at());
        let has_lost_sender = record.senders.expire(report.now);
        record.starts_at = record.starts_at.min(report.starts_at);
        record.updated_at = report.now;
        (self.resolved_by_one, self.held_since) = (None, None);
        // A restart extends all alerts to the timeout, so the usual repetition needs no write.
        has_new_sender || has_lost_sender || report.ends_at.max(record.ends_at) > report.timeout
    }

    /// Records the resolve of one sender. Returns whether the record must be saved.
    pub(super) fn resolve(&mut self, report: Report<'_>) -> bool {
        let record = &mut self.record;
        let is_new = record.senders.resolve(report.sender);
        let has_lost_sender = record.senders.expire(report.now);
        record.starts_at = record.starts_at.min(report.starts_at);
        record.updated_at = report.now;
        self.resolved_by_one = Some(report.ends_at).filter(|end| !record.senders.has_start_after(*end));
        is_new || has_lost_sender
    }

    /// Passes the texts of `key` to the ledger, unless it has them.
    pub(super) fn render(
        &mut self,
        key: &IssueKey,
        settings: &AlertSettings,
        ledger: &mut Ledger,
        now: DateTime<Utc>,
        effects: &mut Effects,
    ) {
        // The ledger has no issue while the resource is retired.
        if self.is_rendered && self.has_annotations(key.annotations()) && ledger.find(key).is_some() {
            return;
        }
        self.key = key.clone();
        self.is_rendered = true;
        let finding = Finding { key: key.clone(), condition: Condition::Met(settings.details(key)), at: now };
        effects.events.extend(ledger.apply_since(finding, self.record.starts_at));
    }

    /// Compares the annotations. Several senders take turns with their links, which is no change.
    fn has_annotations(&self, annotations: &Labels) -> bool {
        let has_one_sender = self.record.senders.firing().nth(1).is_none();
        let counts = |(name, _): &(&Name, &Name)| has_one_sender || ***name != *Link::SOURCE;
        self.key.annotations().iter().filter(counts).eq(annotations.iter().filter(counts))
    }
}

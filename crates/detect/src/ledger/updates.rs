//! Decides when the change of an open issue becomes an event.
//!
//! An *update* waits for the update interval, unless it is urgent. A *remark* never waits, and leaves the updates alone: its event has
//! the content of the last update, and that update's [`PagerText`]. So a pager gets the same requests with and without remarks.

use std::mem::take;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Kind, PagerText, SteadyTimes, set_steady_times, steady_times};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey};

use super::Ledger;
use super::content::Content;
use super::entry::Entry;
use crate::compose::Report;
use crate::kurrentdb::lenders::can_lend;

/// The reason to compose an open issue again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trigger {
    /// Any change is an update at once.
    Urgent,
    /// A finding, or a change of its cluster or its lenders.
    Ordinary,
    /// The first gossip round. It can change the form of a command, which counts as a remark.
    FirstRound,
}

impl Ledger {
    pub(super) fn compose(&self, key: &IssueKey, episode: EpisodeId, report: &Report) -> Content {
        let compose = |report: &Report| self.composer.compose(key, episode, report, self.present_near(key));
        Content::new(report, compose(report), report.without_remarks().as_ref().map(compose))
    }

    /// Composes an open issue from its report. Returns the event that is due now, and keeps an update that must wait.
    pub(super) fn update(&mut self, key: &IssueKey, trigger: Trigger, at: DateTime<Utc>) -> Option<IssueEvent> {
        let entry = self.open.get(key)?;
        let content = self.compose(&entry.subject, entry.last.episode, &entry.report);
        let is_urgent = trigger == Trigger::Urgent || entry.must_repeat || entry.is_urgent(&content);
        let remark = if is_urgent { None } else { self.remark(entry, &content, trigger) };
        let is_all_in_remark = remark.as_ref() == Some(&content);

        let entry = self.open.get_mut(key)?;
        entry.has_other_lenders = false;
        let was_pending = entry.pending.take().is_some();
        if !take(&mut entry.must_repeat) && content.equals(&entry.last) {
            return None;
        }
        if is_all_in_remark && !was_pending {
            return self.emit_remark(key, content, at);
        }
        entry.pending = Some(content);
        self.waiting.insert(key.clone());
        // If the remark's event had the delayed update too, a pager would never get that.
        if is_urgent || is_all_in_remark || entry.is_due(at, self.update_interval) {
            return self.emit_pending(key, at);
        }
        self.emit_remark(key, remark?, at)
    }

    /// Returns the content of the last event with the present remarks, if they have changed. `present` has no urgent change.
    fn remark(&self, entry: &Entry, present: &Content, trigger: Trigger) -> Option<Content> {
        if trigger != Trigger::FirstRound && present.composed.circumstances == entry.last.facts.circumstances() {
            return None;
        }
        let report = Report::of(&entry.last).with_remarks_of(&entry.report);
        Some(self.compose(&entry.subject, entry.last.episode, &report)).filter(|remark| !remark.equals(&entry.last))
    }

    /// Returns the delayed update of an issue now, if there is one.
    pub fn emit_pending(&mut self, key: &IssueKey, at: DateTime<Utc>) -> Option<IssueEvent> {
        let entry = self.open.get_mut(key)?;
        let event = entry.pending.take()?.into_next(&entry.last, at);
        let event = self.record(event, at);
        self.update_borrowers(key);
        Some(event)
    }

    fn emit_remark(&mut self, key: &IssueKey, mut remark: Content, at: DateTime<Utc>) -> Option<IssueEvent> {
        let entry = self.open.get_mut(key)?;
        let (pending, emitted_at) = (entry.pending.take(), entry.emitted_at);
        let text = PagerText::of(&entry.last);
        remark.pager = Some(Arc::new(PagerText { remark_events: text.remark_events.saturating_add(1), ..text }));
        let mut event = remark.into_next(&entry.last, at);
        event.facts.memo_mut().since_update = Some((event.at - emitted_at).num_milliseconds());
        let event = self.record(event, emitted_at);
        self.open.get_mut(key)?.pending = pending;
        self.update_borrowers(key);
        Some(event)
    }

    /// Marks the issues that have gained or lost a lender. The next tick updates them.
    pub(super) fn update_borrowers(&mut self, changed: &IssueKey) {
        if !can_lend(changed) {
            return;
        }
        let has_other_lenders = |entry: &&Entry| {
            Kind::of(&entry.subject).is_some_and(|kind| kind.explained_by.contains(&&**changed.kind()))
                && self.compose(&entry.subject, entry.last.episode, &entry.report).composed.circumstances.lenders
                    != entry.last.facts.circumstances().lenders
        };
        let borrowers = self.entries_in(changed.resource().cluster.clone()).filter(has_other_lenders);
        for key in borrowers.map(|entry| entry.last.key.clone()).collect::<Vec<_>>() {
            self.open.entry(key.clone()).and_modify(|entry| entry.has_other_lenders = true);
            self.waiting.insert(key);
        }
    }

    /// Records `event` as the last of its episode.
    pub(super) fn record(&mut self, mut event: IssueEvent, emitted_at: DateTime<Utc>) -> IssueEvent {
        if let Some(offset) = self.clock_offset {
            let at = event.at - offset;
            let received_at = self.open.get(&event.key).map_or(at, |entry| steady_times(&entry.last).received_at);
            set_steady_times(&mut event, SteadyTimes { received_at, at });
        }
        if event.is_closed() {
            if let Some(entry) = self.open.remove(&event.key) {
                event = entry.correct_acknowledgements(event);
            }
            self.waiting.remove(&event.key);
            self.closed.insert(event.episode);
            self.onsets.record_close(&event.key, event.at);
            return event;
        }
        let new = || Entry::new(event.clone(), emitted_at);
        let entry = self.open.entry(event.key.clone()).or_insert_with(new);
        if entry.last.severity != event.severity {
            entry.lower = None;
        }
        entry.last = event.clone();
        entry.has_recovered |= event.is_recovered();
        entry.emitted_at = emitted_at;
        entry.pending = None;
        if entry.is_waiting() {
            self.waiting.insert(event.key.clone());
        }
        event
    }
}

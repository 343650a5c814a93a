//! Decides when the change of an open issue becomes an event.
//!
//! An *update* waits for the update interval, unless it is urgent. A *remark* never waits, and leaves the updates alone: its event has
//! the content of the last update, and that update's [`PagerText`]. So a pager gets the same requests with and without remarks.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::{Comeback, PagerText, Precaution, SteadyTimes, node, set_steady_times, steady_times};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Presence, Resource};

use super::Ledger;
use super::content::Content;
use super::entry::Entry;
use crate::compose::Report;
use crate::compose::troubles::{SHARED_KINDS, is_logged_stop, reads_troubles};

/// The reason to compose an open issue again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trigger {
    /// The first sign of the issue after a restore. It is an update even without a change.
    Repeat,
    /// Any change is an update at once.
    Urgent,
    /// A finding, or a change of other issues or of its cluster's leader.
    Ordinary,
    /// A change of its cluster's bans or last copies. Another remedy is then more than a remark.
    Advice,
    /// The first gossip round. It can change the form of a command, which counts as a remark.
    FirstRound,
}

/// The consequence of composing an open issue again.
enum Decision {
    /// Its last event has the present content.
    Unchanged,
    /// Only a remark has changed.
    Remark(Content),
    Update(Content),
    /// The update waits for its time. A changed remark does not.
    Delay {
        update: Content,
        remark: Option<Box<Content>>,
    },
}

impl Ledger {
    pub(super) fn compose(&self, key: &IssueKey, episode: EpisodeId, report: &Report) -> Content {
        let inherited = self.open.get(key).map(|entry| entry.inherited.clone()).unwrap_or_default();
        let compose = |report: &Report| {
            let mut message = self.composer.compose(key, episode, report, self.neighbours(key));
            message.composed.circumstances.precautions.retain(|precaution| !inherited.contains(precaution));
            message
        };
        let mut content = Content::new(report, compose(report), report.without_remarks().as_ref().map(compose));
        if let Some(last) = self.find(key).filter(|_| self.keeps_pager_plan(key, &content)) {
            content.keep_pager_plan(PagerText::of(last));
        }
        content.inherited = inherited;
        content
    }

    /// Returns whether the alert of a logged stop needs no start, because its node runs. Only a ban is news until it is back.
    fn keeps_pager_plan(&self, key: &IssueKey, content: &Content) -> bool {
        let runs = || {
            let node = node(key).and_then(|name| self.composer.cluster(key)?.resolve(name));
            is_logged_stop(key) && node.is_some_and(|node| node.presence == Presence::Up)
        };
        let plan = content.pager_circumstances();
        let is_only_outage =
            plan.precautions.contains(&Precaution::SafeOrder) && !plan.had_lone_leader && plan.last_copies == 0;
        content.composed.circumstances.comeback == Some(Comeback::IsBack) || (is_only_outage && runs())
    }

    /// Composes an open issue from its report. Returns the event that is due now, and keeps an update that must wait.
    pub(super) fn update(&mut self, key: &IssueKey, trigger: Trigger, at: DateTime<Utc>) -> Option<IssueEvent> {
        self.inherit(key);
        let decision = self.decide(self.open.get(key)?, trigger, at);
        let entry = self.open.get_mut(key)?;
        (entry.pending, entry.may_have_other_plan) = (None, false);
        let event = match decision {
            Decision::Unchanged => None,
            Decision::Remark(remark) => self.emit_remark(key, remark, at),
            Decision::Update(update) => self.emit_update(key, update, at),
            Decision::Delay { update, remark } => {
                entry.pending = Some(update);
                remark.and_then(|remark| self.emit_remark(key, *remark, at))
            }
        };
        self.watch(key);
        event
    }

    /// Like [`update`](Self::update), after a measurement of the issue itself.
    pub(super) fn update_or_repeat(
        &mut self,
        key: &IssueKey,
        trigger: Trigger,
        at: DateTime<Utc>,
    ) -> Option<IssueEvent> {
        let must_repeat = std::mem::take(&mut self.open.get_mut(key)?.must_repeat);
        self.update(key, if must_repeat { Trigger::Repeat } else { trigger }, at)
    }

    /// Lets the ticks read an issue, if it has work for later. Each change of an entry ends with this.
    pub(super) fn watch(&mut self, key: &IssueKey) {
        if self.open.get(key).is_some_and(Entry::is_waiting) {
            self.waiting.insert(key.clone());
        }
    }

    fn decide(&self, entry: &Entry, trigger: Trigger, at: DateTime<Utc>) -> Decision {
        let present = self.compose(&entry.subject, entry.last.episode, &entry.report);
        match trigger {
            Trigger::Repeat => return Decision::Update(present),
            _ if present.equals(&entry.last) => return Decision::Unchanged,
            _ if entry.is_reworded_by_upgrade(&present) => return Decision::Remark(present),
            Trigger::Urgent => return Decision::Update(present),
            _ if entry.is_urgent(&present) => return Decision::Update(present),
            Trigger::Ordinary | Trigger::Advice | Trigger::FirstRound => {}
        }
        match self.remark(entry, &present, trigger) {
            Some(remark) if needs_update(entry, &present, &remark, trigger) => Decision::Update(present),
            Some(remark) if remark == present => Decision::Remark(remark),
            _ if entry.is_due(&present, at, self.update_interval) => Decision::Update(present),
            remark => Decision::Delay { update: present, remark: remark.map(Box::new) },
        }
    }

    /// Returns the content of the last event with the present remarks, if they have changed. `present` has no urgent change.
    fn remark(&self, entry: &Entry, present: &Content, trigger: Trigger) -> Option<Content> {
        let is_due =
            trigger == Trigger::FirstRound || present.composed.circumstances != *entry.last.facts.circumstances();
        if !is_due && !entry.may_have_other_plan {
            return None;
        }
        let report = Report::of(&entry.last).with_remarks_of(&entry.report);
        let remark = self.compose(&entry.subject, entry.last.episode, &report);
        // Other changes of a plan can wait for the update that is coming anyway.
        (!remark.equals(&entry.last) && (is_due || remark == *present)).then_some(remark)
    }

    /// Returns the delayed update of an issue now, if there is one.
    pub fn emit_pending(&mut self, key: &IssueKey, at: DateTime<Utc>) -> Option<IssueEvent> {
        let update = self.open.get_mut(key)?.pending.take()?;
        self.emit_update(key, update, at)
    }

    fn emit_update(&mut self, key: &IssueKey, update: Content, at: DateTime<Utc>) -> Option<IssueEvent> {
        let event = update.into_next(&self.open.get(key)?.last, at);
        Some(self.emit(event, at))
    }

    fn emit_remark(&mut self, key: &IssueKey, mut remark: Content, at: DateTime<Utc>) -> Option<IssueEvent> {
        let Entry { ref last, emitted_at, .. } = *self.open.get(key)?;
        let text = PagerText::of(last);
        remark.pager = Some(Arc::new(PagerText { remark_events: text.remark_events.saturating_add(1), ..text }));
        let mut event = remark.into_next(last, at);
        keep_update_time(&mut event, emitted_at);
        Some(self.emit(event, emitted_at))
    }

    /// Records a new event, and marks the issues whose plan it may change. `emitted_at`: the time of the last update.
    pub(super) fn emit(&mut self, event: IssueEvent, emitted_at: DateTime<Utc>) -> IssueEvent {
        let event = self.record(event, emitted_at);
        self.share_trouble(&event.key);
        event
    }

    /// Marks the issues whose plan may have the trouble of a `changed` one.
    pub(super) fn share_trouble(&mut self, changed: &IssueKey) {
        if SHARED_KINDS.contains(&&**changed.kind()) {
            self.mark_plans(changed.resource(), Some(changed));
        }
    }

    /// Lets the next tick compose the issues of a cluster that show its plan. The findings of a gossip round come first.
    pub(super) fn mark_plans(&mut self, cluster: &Resource, except: Option<&IssueKey>) {
        let entries = self.entries_in(cluster.cluster.clone());
        let keys = entries.filter(|entry| reads_troubles(&entry.subject, &entry.report)).map(|entry| &entry.last.key);
        for key in keys.filter(|key| Some(*key) != except).cloned().collect::<Vec<_>>() {
            self.open.entry(key.clone()).and_modify(|entry| entry.may_have_other_plan = true);
            self.watch(&key);
        }
    }

    /// Records `event` as the last of its episode. `emitted_at`: the time of its last update.
    pub(super) fn record(&mut self, mut event: IssueEvent, emitted_at: DateTime<Utc>) -> IssueEvent {
        if let Some(offset) = self.clock_offset {
            let at = event.at - offset;
            let received_at = self.open.get(&event.key).map_or(at, |entry| steady_times(&entry.last).received_at);
            set_steady_times(&mut event, SteadyTimes { received_at, at });
        }
        if event.is_closed() { self.record_close(event) } else { self.record_open(event, emitted_at) }
    }

    fn record_close(&mut self, mut event: IssueEvent) -> IssueEvent {
        if let Some(entry) = self.open.remove(&event.key) {
            event = entry.correct_acknowledgements(event);
        }
        self.waiting.remove(&event.key);
        self.closed.insert(event.episode);
        self.onsets.record_close(&event.key, event.at);
        event
    }

    fn record_open(&mut self, event: IssueEvent, emitted_at: DateTime<Utc>) -> IssueEvent {
        let entry = self.open.entry(event.key.clone()).or_insert_with(|| Entry::new(event.clone(), emitted_at));
        if entry.last.severity != event.severity {
            entry.lower = None;
        }
        entry.last = event.clone();
        entry.has_recovered |= event.is_recovered();
        entry.emitted_at = emitted_at;
        self.watch(&event.key);
        event
    }
}

/// Returns whether the event of a `remark` would hide a change from pagers, or keep a remedy that is wrong now.
fn needs_update(entry: &Entry, present: &Content, remark: &Content, trigger: Trigger) -> bool {
    if remark == present {
        // The event would have the present state of the cluster, so no later update would bring that to a pager.
        let has_new_advice = trigger == Trigger::Advice && *present.pager_remedy() != entry.last.for_pager().remedy;
        entry.pending.is_some() || has_new_advice
    } else {
        // The former remedy may start a node whose trouble has ended, because that node runs now. A comeback of the
        // issue's own node changes the precautions too, but not those of a pager.
        remark.pager_circumstances().precautions != PagerText::of(&entry.last).circumstances.precautions
    }
}

/// Saves the time of the last update in an event that is none, so that a restart does not postpone the next update.
pub(super) fn keep_update_time(event: &mut IssueEvent, updated_at: DateTime<Utc>) {
    event.facts.memo_mut().since_update_ms = Some((event.at - updated_at).num_milliseconds());
}

/// Returns the time of the last update up to this event.
pub(super) fn update_time(event: &IssueEvent) -> DateTime<Utc> {
    let since = event.facts.memo().since_update_ms.and_then(TimeDelta::try_milliseconds);
    since.and_then(|since| event.at.checked_sub_signed(since)).unwrap_or(event.at)
}

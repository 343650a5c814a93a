//! The periodic work of the engine: the checks of its components, and the saves that can wait.

use super::Engine;
use super::storage::store_issue;
use super::timers::NamedTimers;

impl Engine {
    pub(super) fn tick(&mut self) {
        self.follow_clock();
        let now = self.clocks.steady.now();
        let date = self.clocks.machine.now();
        // First, so that the pipeline has seen each close and rise while its mute or a tenant's acknowledgement was in effect.
        let risen = self.mutes.follow_episodes(self.issues.ledger(), |id| self.storage.is_mute_changing(id), date);
        self.storage.add_later(risen);
        // During a takeover, a tenant without an integration may still get one.
        if !self.is_takeover {
            self.integrations.forget_former_tenants();
        }
        if self.lease.is_required()
            && let Some(frozen_at) = self.freezes.tick(now)
        {
            self.storage.restart_timers(frozen_at, now);
        }
        if self.additions.is_due(now) {
            self.finish_restore();
        }
        if !self.is_takeover {
            self.inherited = NamedTimers::default();
        }
        self.storage.merge_unsaved(now);
        self.history.measure_usage(date);
        if self.storage.has_room() {
            let is_catching_up = self.freezes.is_catching_up() || self.clocks.is_catching_up();
            self.step(|engine| engine.issues.tick(is_catching_up, date));
            self.step(|engine| engine.sources.check(date));
            self.step(|engine| engine.sources.check_polls(engine.issues.coverage_tracker()));
            self.step(|engine| engine.integrations.check(&engine.issues, &engine.saved_drops, now));
            self.step(|engine| engine.listeners.check());
            self.step(|engine| engine.log_losses.check(now));
            self.save_drops();
            self.step(|engine| engine.issues.check_alerts(date));
            self.save_progress(false);
        } else {
            self.issues.postpone_alerts(date);
        }
        if self.lease.is_valid() {
            let has_issue = self.issues.has_own(store_issue::key());
            self.step(|engine| engine.storage.check(engine.integrations.read_faults(), has_issue, now));
        }
        self.refuse_unsaved_requests();
        self.check_mutes();
        self.issue_counts.invalidate();
        self.storage.add_later(self.integrations.clean_up(now));
        self.storage.add_later(self.issues.take_unsaved_catalog());
        self.storage.add_later(self.history.take_review());
        self.storage.add_later(self.history.expire(|issue, episode| self.integrations.needs(issue, episode), date));
        self.storage.add_later(self.history.expire_deleted(self.integrations.awaits_close()));
        let delivered_to = if self.additions.needs_lines() { None } else { self.integrations.delivered_to() };
        self.storage.delete_lines(delivered_to);
        self.storage.probe_state(now);
    }

    /// Passes a step of the machine's clock to the components.
    pub(super) fn follow_clock(&mut self) {
        let Some(step) = self.clocks.take_step() else { return };
        tracing::warn!(seconds = step.num_seconds(), "the machine's clock was set, or the machine was suspended");
        self.issues.step_clock(step);
        self.sources.step_clock(step);
        self.integrations.step_clock(step);
        self.storage.add_later(self.mutes.step_clock(step));
    }

    /// Saves the progress of the detectors and the daily history. Not while the state fails, because the reserve is for issues.
    pub(super) fn save_progress(&mut self, is_last: bool) {
        if !self.storage.is_state_failing() {
            self.step(|engine| engine.issues.save_progress(is_last));
            let now = self.clocks.machine.now();
            self.storage.add_later(self.history.save_evidence(is_last, |issue| self.issues.trace(issue), now));
            self.storage.add_later(self.history.save_worst(is_last, self.issues.ledger(), now));
            self.storage.add_later(self.history.take_changes(is_last, now));
        }
    }

    /// Saves the counts of dropped events, together with the events of their issues.
    fn save_drops(&mut self) {
        let counts: Vec<_> = self.integrations.drop_counts().chain(self.log_losses.drop_counts()).collect();
        // During a takeover, an integration may still come and continue its count.
        if !self.is_takeover {
            self.storage.add_later(self.saved_drops.delete_others(&counts));
        }
        self.storage.add_later(self.saved_drops.update(counts, &self.issues));
    }
}

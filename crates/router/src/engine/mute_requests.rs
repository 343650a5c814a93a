//! The requests that change mutes. A change is checked and saved first, and takes effect when it is durable.

use super::Engine;
use super::storage::{MUTES_STAY, Requested};
use crate::RouterError;
use crate::handle::{EpisodeMute, MuteChange};

impl Engine {
    pub(super) fn change_mute(&mut self, change: MuteChange) -> Result<Requested, RouterError> {
        self.mutes.validate(&change, self.storage.unsaved_mute_changes(), self.clocks.machine.now())?;
        self.storage.check_state(MUTES_STAY)?;
        self.storage.add([change.record()]);
        Ok(Requested::Mute(change))
    }

    pub(super) fn mute_episode(&mut self, request: &EpisodeMute) -> Result<Requested, RouterError> {
        let ledger = self.issues.ledger();
        let firing = self.integrations.select_to_mute(request.episode, request.origin.as_ref(), ledger);
        let change = self.mutes.of_episode(request, firing, ledger, self.clocks.machine.now())?;
        self.change_mute(change)
    }

    pub(super) fn apply_saved_mutes(&mut self, changes: Vec<MuteChange>) {
        let mut needs_check = false;
        for change in changes {
            self.has_service_change |= change.added().is_some_and(|mute| !mute.matcher.episodes.is_empty());
            match self.mutes.activate(&change, self.clocks.machine.now()) {
                Some(mute) => self.integrations.add_mute(mute, self.issues.ledger()),
                None => needs_check = true,
            }
            self.storage.add(self.mutes.apply(change, self.clocks.machine.now()));
        }
        if needs_check {
            self.check_mutes();
        }
    }

    /// Saves the mute as it was before a refused change.
    pub(super) fn undo_mute(&mut self, change: &MuteChange) {
        self.storage.add([self.mutes.record(change.id())]);
    }

    /// Removes the mutes that have ended. If others are active than before, updates the pipeline.
    pub(super) fn check_mutes(&mut self) {
        let now = self.clocks.machine.now();
        let checked = self.mutes.check(now, |id| self.storage.is_mute_changing(id));
        self.storage.add_later(checked.changes);
        self.storage.add_later(self.history.record_mute_ends(checked.ended, now));
        if let Some(active) = checked.active {
            self.integrations.set_mutes(active, self.issues.ledger());
        }
    }
}

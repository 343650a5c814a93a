//! Requests to add and end mutes. They take effect once they are saved, so an error means that nothing has changed.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_event::Name;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::Engine;
use crate::handle::MuteChange;
use crate::{Mute, RouterError, RouterErrorKind};

/// How long a request waits for its save. The HTTP server waits for 10 s.
const SAVE_TIMEOUT: Duration = Duration::from_secs(8);

type Reply = oneshot::Sender<Result<(), RouterError>>;

/// A request that waits for its save.
pub(super) struct UnsavedMute {
    change: MuteChange,
    /// The number of the save.
    save: u64,
    since: Instant,
    reply: Reply,
}

impl MuteChange {
    fn id(&self) -> &Name {
        match self {
            Self::Add(mute) => &mute.id,
            Self::End(id) => id,
        }
    }

    fn added(&self) -> Option<&Mute> {
        match self {
            Self::Add(mute) => Some(mute),
            Self::End(_) => None,
        }
    }
}

impl Engine {
    /// Adds a change to the next save, or refuses it.
    pub(super) fn request_mute_change(&mut self, change: MuteChange, reply: Reply) {
        // The caller has stopped waiting, and may have reported an error.
        if reply.is_closed() {
            return;
        }
        if let Err(error) = self.check_mute_change(&change, self.now()) {
            drop(reply.send(Err(error)));
            return;
        }
        self.state.next().add([change.added().map_or_else(|| Mute::deletion(change.id()), Mute::save)]);
        self.unsaved_mutes.push_back(UnsavedMute { change, save: self.state.number(), since: Instant::now(), reply });
    }

    fn check_mute_change(&self, change: &MuteChange, now: DateTime<Utc>) -> Result<(), RouterError> {
        match change {
            MuteChange::Add(mute) => {
                let unsaved = self.unsaved_mutes.iter().filter_map(|unsaved| unsaved.change.added());
                self.mutes.check_new(mute, unsaved, now)?;
            }
            MuteChange::End(id) => self.mutes.check_end(id)?,
        }
        let failure = self.state.fault().filter(|fault| fault.is_failure(now));
        failure.map_or(Ok(()), |fault| Err(not_saved(&fault.why)))
    }

    /// Applies the changes that are durable.
    pub(super) fn apply_saved_mutes(&mut self) {
        let now = self.now();
        let durable = self.state.durable();
        let mut replies = Vec::new();
        while let Some(saved) = self.unsaved_mutes.pop_front_if(|unsaved| unsaved.save <= durable) {
            let changes = match saved.change {
                MuteChange::Add(mute) => self.mutes.add(*mute),
                MuteChange::End(id) => self.mutes.end(&id, now),
            };
            self.state.next().add(changes);
            replies.push(saved.reply);
        }
        if !replies.is_empty() {
            self.check_mutes();
        }
        for reply in replies {
            drop(reply.send(Ok(())));
        }
    }

    /// Refuses the waiting changes if the store has failed or takes too long.
    pub(super) fn refuse_unsaved_mutes(&mut self) {
        let is_late = self.unsaved_mutes.front().is_some_and(|oldest| oldest.since.elapsed() >= SAVE_TIMEOUT);
        let Some(fault) = self.state.fault().filter(|fault| is_late || fault.kind.is_some()) else { return };
        for UnsavedMute { change, reply, .. } in self.unsaved_mutes.drain(..) {
            // The save is repeated or may still succeed, so a later change must undo it.
            self.state.next().add([self.mutes.record(change.id())]);
            drop(reply.send(Err(not_saved(&fault.why))));
        }
    }

    /// Removes the mutes that have ended. If others are active than before, updates the pipeline.
    pub(super) fn check_mutes(&mut self) {
        let now = self.now();
        let is_changing = |id: &Name| self.unsaved_mutes.iter().any(|unsaved| unsaved.change.id() == id);
        let checked = self.mutes.check(now, is_changing);
        self.state.next().add_later(checked.changes);
        if let Some(active) = checked.active {
            self.pipeline.set_mutes(active, &self.ledger);
        }
    }
}

fn not_saved(why: &str) -> RouterError {
    RouterError::new(RouterErrorKind::Store, format!("cannot save the change, so the mutes stay as they were ({why})"))
}

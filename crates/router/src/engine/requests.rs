//! The requests that are confirmed once they are saved. An error means that nothing has changed.

use std::time::Duration;

use tidegate_event::IssueEvent;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::Engine;
use crate::handle::MuteChange;
use crate::{RouterError, RouterErrorKind};

/// How long a request waits for its save. The HTTP server waits for 10 s.
const SAVE_TIMEOUT: Duration = Duration::from_secs(8);
pub(super) const MUTES_STAY: &str = "the mutes stay as they were";
pub(super) const ACKNOWLEDGEMENT_STAYS: &str = "the acknowledgement stays as it was";

pub(super) type Reply = oneshot::Sender<Result<(), RouterError>>;

/// The change of a request.
pub(super) enum Requested {
    /// It takes effect after the save.
    Mute(MuteChange),
    /// With the previous events of its issues. The new ones are sent after the save, like all events.
    Acknowledgement(Vec<IssueEvent>),
}

/// A request that waits for its save.
pub(super) struct UnsavedRequest {
    change: Requested,
    /// The number of the save.
    save: u64,
    since: Instant,
    reply: Reply,
}

impl UnsavedRequest {
    pub(super) fn mute_change(&self) -> Option<&MuteChange> {
        match &self.change {
            Requested::Mute(change) => Some(change),
            Requested::Acknowledgement(_) => None,
        }
    }
}

impl Engine {
    /// Checks that the store is not failing. `consequence` is a part of the error message.
    pub(super) fn check_store(&self, consequence: &str) -> Result<(), RouterError> {
        let failure = self.state.fault().filter(|fault| fault.is_failure(self.now()));
        failure.map_or(Ok(()), |fault| Err(not_saved(consequence, &fault.why)))
    }

    /// Replies after the next save.
    pub(super) fn await_save(&mut self, change: Requested, reply: Reply) {
        self.state.next().request();
        let save = self.state.number();
        self.unsaved_requests.push_back(UnsavedRequest { change, save, since: Instant::now(), reply });
    }

    /// Applies and confirms the changes that are durable.
    pub(super) fn confirm_saved_requests(&mut self) {
        let durable = self.state.durable();
        let mut replies = Vec::new();
        while let Some(saved) = self.unsaved_requests.pop_front_if(|unsaved| unsaved.save <= durable) {
            match saved.change {
                Requested::Mute(change) => self.apply_mute_change(change),
                Requested::Acknowledgement(_) => {}
            }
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
    pub(super) fn refuse_unsaved_requests(&mut self) {
        let is_late = self.unsaved_requests.front().is_some_and(|oldest| oldest.since.elapsed() >= SAVE_TIMEOUT);
        let Some(fault) = self.state.fault().filter(|fault| is_late || fault.kind.is_some()) else { return };
        // The save is repeated or may still succeed, so a later change must undo it.
        while let Some(UnsavedRequest { change, reply, .. }) = self.unsaved_requests.pop_back() {
            let consequence = match change {
                Requested::Mute(change) => {
                    self.state.next().add([self.mutes.record(change.id())]);
                    MUTES_STAY
                }
                Requested::Acknowledgement(before) => {
                    self.restore_acknowledgements(&before);
                    ACKNOWLEDGEMENT_STAYS
                }
            };
            drop(reply.send(Err(not_saved(consequence, &fault.why))));
        }
    }
}

fn not_saved(consequence: &str, why: &str) -> RouterError {
    RouterError::new(RouterErrorKind::Store, format!("cannot save the change, so {consequence} ({why})"))
}

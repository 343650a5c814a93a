//! The requests that are confirmed once they are saved.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::StoreFault;
use crate::engine::responses::Target;
use crate::handle::MuteChange;
use crate::{RouterError, RouterErrorKind};

/// How long a request waits for its save. The HTTP server waits for 10 s.
const SAVE_TIMEOUT: Duration = Duration::from_secs(8);
pub(crate) const MUTES_STAY: &str = "the mutes stay as they were";
pub(crate) const ACKNOWLEDGEMENT_STAYS: &str = "the acknowledgement stays as it was";
pub(crate) const ISSUES_STAY: &str = "no issue was closed";
// The save may have succeeded although its response is missing. The next one undoes it.
const MAY_APPLY: &str = "it is not in effect. It may still apply if the agent restarts or a standby takes over before the next \
    save; check it then";
const CLOSE_WAITS: &str = "the close is sent only after a later save, and a restart before then undoes it";

pub(crate) type Reply = oneshot::Sender<Result<(), RouterError>>;

/// The change of a request.
pub(crate) enum Requested {
    /// It takes effect after the save.
    Mute(MuteChange),
    /// The new events are sent after the save, like all events.
    Acknowledgement(Vec<Target>),
    /// It cannot be undone, because a closed episode never continues. Its events wait for a save that succeeds.
    Close,
}

/// A request that waits for its save.
struct UnsavedRequest {
    change: Requested,
    /// The number of the save.
    save: u64,
    since: Instant,
    reply: Reply,
}

/// The requests that wait for their save, the oldest first.
#[derive(Default)]
pub(super) struct UnsavedRequests(VecDeque<UnsavedRequest>);

impl UnsavedRequests {
    pub(super) fn add(&mut self, change: Requested, save: u64, reply: Reply) {
        self.0.push_back(UnsavedRequest { change, save, since: Instant::now(), reply });
    }

    pub(super) fn mute_changes(&self) -> impl Iterator<Item = &MuteChange> {
        self.0.iter().filter_map(|request| match &request.change {
            Requested::Mute(change) => Some(change),
            Requested::Acknowledgement(_) | Requested::Close => None,
        })
    }

    /// Removes the oldest request if it is in the save `durable`, or an earlier one.
    pub(super) fn pop_saved(&mut self, durable: u64) -> Option<(Requested, Reply)> {
        self.0.pop_front_if(|request| request.save <= durable).map(|request| (request.change, request.reply))
    }

    /// Refuses all requests if the store has failed or takes too long. Returns their changes, the latest first.
    pub(super) fn refuse(&mut self, fault: &StoreFault) -> Vec<Requested> {
        let is_late = self.0.front().is_some_and(|oldest| oldest.since.elapsed() >= SAVE_TIMEOUT);
        if !is_late && fault.kind.is_none() {
            return Vec::new();
        }
        let refuse = |UnsavedRequest { change, reply, .. }| {
            let consequence = match change {
                Requested::Mute(_) | Requested::Acknowledgement(_) => MAY_APPLY,
                Requested::Close => CLOSE_WAITS,
            };
            drop(reply.send(Err(not_saved(consequence, &fault.why))));
            change
        };
        self.0.drain(..).rev().map(refuse).collect()
    }
}

pub(super) fn not_saved(consequence: &str, why: &str) -> RouterError {
    RouterError::new(RouterErrorKind::Store, format!("cannot save the change, so {consequence} ({why})"))
}

//! Requests to add and end mutes. They take effect once they are saved, so an error means that nothing has changed.

use chrono::{DateTime, Utc};
use tidegate_event::{IssueEvent, Name};

use super::Engine;
use super::requests::{MUTES_STAY, Reply, Requested, UnsavedRequest};
use crate::handle::{EpisodeMute, MuteChange};
use crate::{Mute, RouterError};

impl MuteChange {
    pub(super) fn id(&self) -> &Name {
        match self {
            Self::Add(mute) => &mute.id,
            Self::End(id, _) => id,
        }
    }

    fn added(&self) -> Option<&Mute> {
        match self {
            Self::Add(mute) => Some(mute),
            Self::End(..) => None,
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
        self.await_save(Requested::Mute(change), reply);
    }

    /// Requests the mute of an episode, or of the members of a group.
    pub(super) fn request_episode_mute(&mut self, request: &EpisodeMute, reply: Reply) {
        let EpisodeMute { episode, duration, author, scope } = request;
        // The members that an earlier mute of a group holds are no longer firing.
        let earlier = self.mutes.episodes(&Mute::id_of_episode(*episode));
        let is_muted = |issue: &&IssueEvent| earlier.is_some_and(|muted| muted.contains(&issue.episode));
        let mut members: Vec<IssueEvent> = self.ledger.open().filter(is_muted).cloned().collect();
        match self.issues_of(*episode, *scope) {
            Ok(firing) => members.extend(firing),
            Err(error) if members.is_empty() => return drop(reply.send(Err(error))),
            Err(_) => {}
        }
        let mute = Mute::of_episode(*episode, &members, *duration, self.now()).with_author(author);
        self.request_mute_change(MuteChange::Add(Box::new(mute)), reply);
    }

    fn check_mute_change(&self, change: &MuteChange, now: DateTime<Utc>) -> Result<(), RouterError> {
        match change {
            MuteChange::Add(mute) => {
                let unsaved = self.unsaved_requests.iter().filter_map(|unsaved| unsaved.mute_change()?.added());
                self.mutes.check_new(mute, unsaved, now)?;
            }
            MuteChange::End(id, _) => self.mutes.check_end(id)?,
        }
        self.check_store(MUTES_STAY)
    }

    /// Applies a change that is durable.
    pub(super) fn apply_mute_change(&mut self, change: MuteChange) {
        let now = self.now();
        let changes = match change {
            MuteChange::Add(mute) => self.mutes.add(*mute),
            MuteChange::End(id, author) => {
                self.stories.mute_enders.insert(id.clone(), author);
                self.mutes.end(&id, now)
            }
        };
        self.state.next().add(changes);
    }

    /// Removes the mutes that have ended. If others are active than before, updates the pipeline.
    pub(super) fn check_mutes(&mut self) {
        let now = self.now();
        let unsaved = || self.unsaved_requests.iter().filter_map(UnsavedRequest::mute_change);
        let is_changing = |id: &Name| unsaved().any(|change| change.id() == id);
        let checked = self.mutes.check(now, is_changing);
        self.state.next().add_later(checked.changes);
        self.state.next().add_later(self.stories.mutes_ended(checked.ended, now));
        if let Some(active) = checked.active {
            self.pipeline.set_mutes(active, &self.ledger);
        }
    }
}

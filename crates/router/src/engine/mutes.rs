//! Applies the mutes to the integrations.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use tidegate_delivery::{mute_ended, mute_started};
use tidegate_event::Name;

use super::Engine;
use crate::{Mute, MuteWindow, RouterError, RouterErrorKind};

#[derive(Default)]
pub(super) struct Mutes {
    /// The mutes in the state, by ID.
    saved: BTreeMap<Name, Mute>,
    windows: Vec<MuteWindow>,
    /// The mutes that the integrations apply.
    applied: Vec<Mute>,
}

impl Mutes {
    pub(super) fn new(saved: Vec<Mute>, windows: Vec<MuteWindow>) -> Self {
        let saved = saved.into_iter().map(|mute| (mute.id.clone(), mute)).collect();
        Self { saved, windows, applied: Vec::new() }
    }

    /// Returns the saved mutes and those of the current windows, the earliest end first.
    pub(super) fn list(&self, now: DateTime<Utc>) -> Vec<Mute> {
        let windows = self.windows.iter().filter_map(|window| window.current(now));
        let mut mutes: Vec<Mute> = self.saved.values().cloned().chain(windows).collect();
        mutes.sort_by_key(|mute| mute.end);
        mutes
    }

    /// Checks that an ID does not belong to a window.
    fn check_id(&self, id: &Name) -> Result<(), RouterError> {
        if self.windows.iter().all(|window| window.id() != id) {
            return Ok(());
        }
        let context = format!("the mute `{id}` is a window of the configuration; change it there");
        Err(RouterError::new(RouterErrorKind::InvalidMute, context))
    }
}

impl Engine {
    pub(super) fn mute(&mut self, mute: Mute) -> Result<(), RouterError> {
        mute.validate(self.now())?;
        self.mutes.check_id(&mute.id)?;
        self.state.next().add([mute.save()]);
        self.mutes.saved.insert(mute.id.clone(), mute);
        self.check_mutes();
        Ok(())
    }

    pub(super) fn unmute(&mut self, id: &Name) -> Result<(), RouterError> {
        self.mutes.check_id(id)?;
        if self.mutes.saved.remove(id).is_none() {
            return Err(RouterError::new(RouterErrorKind::NotFound, format!("there is no mute `{id}`")));
        }
        self.state.next().add([Mute::deletion(id)]);
        self.check_mutes();
        Ok(())
    }

    pub(super) fn set_mute_windows(&mut self, windows: Vec<MuteWindow>) {
        self.mutes.windows = windows;
        self.check_mutes();
    }

    /// Deletes the mutes that have ended. If others are active than before, updates the integrations.
    pub(super) fn check_mutes(&mut self) {
        let now = self.now();
        let ended = self.mutes.saved.extract_if(.., |_, mute| mute.end <= now);
        self.state.next().add_later(ended.map(|(id, _)| Mute::deletion(&id)));
        let mut active = self.mutes.list(now);
        active.retain(|mute| mute.is_active(now));
        if active == self.mutes.applied {
            return;
        }
        let before = std::mem::replace(&mut self.mutes.applied, active);
        let is_in = |mutes: &[Mute], mute: &Mute| mutes.iter().any(|other| other.id == mute.id);
        self.mutes.applied.iter().filter(|mute| !is_in(&before, mute)).for_each(mute_started);
        before.iter().filter(|mute| !is_in(&self.mutes.applied, mute)).for_each(mute_ended);
        self.pipeline.set_mutes(self.mutes.applied.clone(), &self.ledger);
    }
}

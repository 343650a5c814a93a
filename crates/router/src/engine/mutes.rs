//! The mutes, the maintenance windows and the expired silences.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::{mute_ended, mute_started};
use tidegate_event::Name;
use tidegate_store::{Change, StateStore, StoreError};

use crate::{Mute, MuteWindow, RouterError, RouterErrorKind, Silence};

/// How long an expired silence is listed, as in Alertmanager.
const RETENTION: TimeDelta = TimeDelta::days(5);
/// The most expired silences, and the most bytes of their matchers. The oldest are deleted first.
const MAX_EXPIRED: usize = 5_000;
const MAX_EXPIRED_BYTES: usize = 16 << 20;

#[derive(Default)]
pub(super) struct Mutes {
    /// The mutes in the state, by ID.
    saved: BTreeMap<Name, Mute>,
    windows: Vec<MuteWindow>,
    /// The mutes that were active at the last check, the earliest end first.
    active: Vec<Mute>,
    /// The oldest first.
    expired: VecDeque<Arc<Silence>>,
    expired_bytes: usize,
}

/// The result of [`Mutes::check`].
pub(super) struct Checked {
    /// The changes to save.
    pub(super) changes: Vec<Change>,
    /// The active mutes, the earliest end first, if they have changed.
    pub(super) active: Option<Vec<Mute>>,
}

impl Mutes {
    pub(super) async fn load(state: &dyn StateStore, windows: Vec<MuteWindow>) -> Result<Self, StoreError> {
        let saved = Mute::load(state).await?.into_iter().map(|mute| (mute.id.clone(), mute)).collect();
        let mut mutes = Self { saved, windows, ..Self::default() };
        let mut expired = Silence::load(state).await?;
        expired.sort_by_key(|silence| silence.end);
        for silence in expired {
            mutes.keep_expired(silence);
        }
        Ok(mutes)
    }

    /// Returns the saved mutes and those of the current windows, the earliest end first.
    pub(super) fn list(&self, now: DateTime<Utc>) -> Vec<Mute> {
        let windows = self.windows.iter().filter_map(|window| window.current(now));
        let mut mutes: Vec<Mute> = self.saved.values().cloned().chain(windows).collect();
        mutes.sort_by_key(|mute| mute.end);
        mutes
    }

    /// Returns the expired silences, the latest first.
    pub(super) fn expired(&self) -> Vec<Arc<Silence>> {
        self.expired.iter().rev().cloned().collect()
    }

    /// Adds a mute, or replaces the one with its ID. Returns the changes to save.
    pub(super) fn add(&mut self, mute: Mute, now: DateTime<Utc>) -> Result<Vec<Change>, RouterError> {
        mute.validate(now)?;
        self.check_id(&mute.id)?;
        let mut changes = vec![mute.save()];
        changes.extend(self.forget_id(&mute.id));
        self.saved.insert(mute.id.clone(), mute);
        Ok(changes)
    }

    /// Ends a mute now. Returns the changes to save.
    pub(super) fn end(&mut self, id: &Name, now: DateTime<Utc>) -> Result<Vec<Change>, RouterError> {
        self.check_id(id)?;
        let missing = || RouterError::new(RouterErrorKind::NotFound, format!("there is no mute `{id}`"));
        let mut mute = self.saved.remove(id).ok_or_else(missing)?;
        mute.start = mute.start.min(now);
        mute.end = mute.end.min(now);
        mute.created_at = now;
        Ok(self.expire(&mute))
    }

    pub(super) fn set_windows(&mut self, windows: Vec<MuteWindow>) {
        self.windows = windows;
    }

    /// Removes the mutes that have ended and the oldest expired silences, and finds the active mutes.
    pub(super) fn check(&mut self, now: DateTime<Utc>) -> Checked {
        let mut ended: Vec<Mute> = self.saved.extract_if(.., |_, mute| mute.end <= now).map(|(_, mute)| mute).collect();
        ended.sort_by_key(|mute| mute.end);
        let mut changes: Vec<Change> = ended.iter().flat_map(|mute| self.expire(mute)).collect();
        while self.expired.front().is_some_and(|oldest| self.is_full() || now - oldest.end >= RETENTION) {
            changes.extend(self.forget(0));
        }
        Checked { changes, active: self.update_active(now).then(|| self.active.clone()) }
    }

    /// Returns whether the active mutes have changed.
    fn update_active(&mut self, now: DateTime<Utc>) -> bool {
        let mut active = self.list(now);
        active.retain(|mute| mute.is_active(now));
        if active == self.active {
            return false;
        }
        let is_in = |mutes: &[Mute], mute: &Mute| mutes.iter().any(|other| other.id == mute.id);
        active.iter().filter(|mute| !is_in(&self.active, mute)).for_each(mute_started);
        self.active.iter().filter(|mute| !is_in(&active, mute)).for_each(mute_ended);
        self.active = active;
        true
    }

    /// Returns the changes for a mute that has ended, and keeps it for the list if it is a silence.
    fn expire(&mut self, mute: &Mute) -> Vec<Change> {
        let mut changes = vec![Mute::deletion(&mute.id)];
        if let Some(silence) = Silence::of(mute) {
            changes.extend(self.forget_id(&silence.id));
            changes.push(silence.save());
            self.keep_expired(silence);
        }
        changes
    }

    fn keep_expired(&mut self, silence: Silence) {
        self.expired_bytes += size(&silence);
        self.expired.push_back(Arc::new(silence));
    }

    fn is_full(&self) -> bool {
        self.expired.len() > MAX_EXPIRED || self.expired_bytes > MAX_EXPIRED_BYTES
    }

    fn forget_id(&mut self, id: &Name) -> Option<Change> {
        self.forget(self.expired.iter().position(|silence| silence.id == *id)?)
    }

    fn forget(&mut self, index: usize) -> Option<Change> {
        let silence = self.expired.remove(index)?;
        self.expired_bytes -= size(&silence);
        Some(Silence::deletion(&silence.id))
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

fn size(silence: &Silence) -> usize {
    silence.matchers.iter().map(|(name, _, value)| name.len() + value.len()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Matcher, MuteMatcher, Operator, Selector};

    #[test]
    fn the_oldest_expired_silences_make_room() {
        let now = DateTime::UNIX_EPOCH;
        for (count, length, kept) in [(MAX_EXPIRED + 1, 1, MAX_EXPIRED), (3, MAX_EXPIRED_BYTES / 3, 2)] {
            let matchers = Matcher::new("team", Operator::Equal, "a".repeat(length)).into_iter().collect();
            let matcher = MuteMatcher::new().with_labels(Selector::new(matchers));
            let mut mutes = Mutes::default();
            for number in 0..count {
                let mute = Mute::new(number.to_string(), matcher.clone(), now, now);
                mutes.keep_expired(Silence::of(&mute).expect("a silence"));
            }
            assert_eq!(mutes.check(now).changes.len(), 1);
            assert_eq!(mutes.expired.len(), kept);
            assert_eq!(&*mutes.expired[0].id, "1");
        }
    }
}

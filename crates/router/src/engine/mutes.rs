//! The mutes, the maintenance windows and the expired silences.

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::{mute_ended, mute_started};
use tidegate_detect::Ledger;
use tidegate_event::{EpisodeId, IssueEvent, Name, Severity};
use tidegate_store::{Change, StateStore, StoreError};

use crate::handle::{EpisodeMute, MuteChange};
use crate::{Integration, Matcher, Mute, MuteMatcher, MuteWindow, Operator, RouterError, RouterErrorKind, Silence};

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
    /// The people who have ended mutes since the last check, by the ID of the mute.
    enders: HashMap<Name, String>,
    /// Whether no open issue has changed and no mute was added since the last `follow_episodes`, which reads all open issues.
    is_checked: bool,
}

/// The result of [`Mutes::check`].
pub(super) struct Checked {
    /// The changes to save.
    pub(super) changes: Vec<Change>,
    /// The active mutes, the earliest end first, if they have changed.
    pub(super) active: Option<Vec<Mute>>,
    /// The mutes that are no longer active, also those that ended while the router was stopped. Each has the person who has
    /// ended it, if anyone has.
    pub(super) ended: Vec<(Mute, String)>,
}

impl EpisodeMute {
    fn id(&self) -> Name {
        match &self.tenant {
            Some(tenant) => Mute::id_of_episode_for(self.episode, tenant),
            None => Mute::id_of_episode(self.episode),
        }
    }
}

impl MuteChange {
    pub(super) fn id(&self) -> &Name {
        match self {
            Self::Add(mute) => &mute.id,
            Self::End(id, _) => id,
        }
    }

    pub(super) fn added(&self) -> Option<&Mute> {
        match self {
            Self::Add(mute) => Some(mute),
            Self::End(..) => None,
        }
    }

    /// Returns the change of its record.
    pub(super) fn record(&self) -> Change {
        self.added().map_or_else(|| Mute::deletion(self.id()), Mute::save)
    }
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

    /// Checks that a new mute is valid and fits next to the saved and the `unsaved` ones, or that there is a mute to end.
    pub(super) fn validate<'a>(
        &'a self,
        change: &MuteChange,
        unsaved: impl Iterator<Item = &'a MuteChange>,
        now: DateTime<Utc>,
    ) -> Result<(), RouterError> {
        match change {
            MuteChange::Add(mute) => {
                mute.validate(now)?;
                self.check_id(&mute.id)?;
                mute.check_room(self.saved.values().chain(unsaved.filter_map(MuteChange::added)))
            }
            MuteChange::End(id, _) => {
                self.check_id(id)?;
                let missing = || RouterError::new(RouterErrorKind::NotFound, format!("there is no mute `{id}`"));
                self.saved.get(id).map(drop).ok_or_else(missing)
            }
        }
    }

    /// Returns the change that mutes an issue or the members of a group. `firing`: that issue, or the members that fire.
    pub(super) fn of_episode(
        &self,
        request: &EpisodeMute,
        firing: Result<Vec<IssueEvent>, RouterError>,
        ledger: &Ledger,
        now: DateTime<Utc>,
    ) -> Result<MuteChange, RouterError> {
        // The members that an earlier mute of a group holds are no longer firing.
        let earlier = self.saved.get(&request.id());
        let is_muted = |issue: &&IssueEvent| earlier.is_some_and(|mute| mute.matcher.has_episode(issue));
        let mut members: Vec<IssueEvent> = ledger.open().filter(is_muted).cloned().collect();
        match firing {
            Ok(firing) => members.extend(firing),
            Err(error) if members.is_empty() => return Err(error),
            Err(_) => {}
        }
        let mut mute = Mute::of_episode(request.episode, &members, request.duration, now)
            .with_author(&request.author)
            .with_reason(&request.reason);
        (mute.id, mute.matcher.integration) =
            (request.id(), request.tenant.as_deref().map(MuteMatcher::integrations_of));
        Ok(MuteChange::Add(Box::new(mute)))
    }

    /// Activates the mute of a change that is about to be applied, if it is new and starts at once. Returns that mute.
    ///
    /// Other changes need a [`check`](Self::check), which reads all mutes.
    pub(super) fn activate(&mut self, change: &MuteChange, now: DateTime<Utc>) -> Option<Mute> {
        let mute = change.added().filter(|mute| mute.is_active(now) && !self.saved.contains_key(&mute.id))?;
        mute_started(mute);
        let position = self.active.partition_point(|other| other.end <= mute.end);
        self.active.insert(position, mute.clone());
        Some(mute.clone())
    }

    /// Applies a change that is durable. Returns the changes of the expired silences.
    pub(super) fn apply(&mut self, change: MuteChange, now: DateTime<Utc>) -> Vec<Change> {
        match change {
            MuteChange::Add(mute) => self.add(*mute),
            MuteChange::End(id, author) => {
                self.enders.insert(id.clone(), author);
                self.end(&id, now)
            }
        }
    }

    /// Returns the change that gives the record of an ID its present content.
    pub(super) fn record(&self, id: &Name) -> Change {
        self.saved.get(id).map_or_else(|| Mute::deletion(id), Mute::save)
    }

    /// Adds a mute that was saved, or replaces the one with its ID. Returns the changes of the expired silences.
    fn add(&mut self, mute: Mute) -> Vec<Change> {
        let changes = self.forget_id(&mute.id).into_iter().collect();
        self.saved.insert(mute.id.clone(), mute);
        // Its episodes may have closed or risen during the save.
        self.is_checked = false;
        changes
    }

    /// Ends a mute whose record was deleted. Returns the changes of the expired silences.
    fn end(&mut self, id: &Name, now: DateTime<Utc>) -> Vec<Change> {
        let Some(mut mute) = self.saved.remove(id) else { return Vec::new() };
        mute.start = mute.start.min(now);
        mute.end = mute.end.min(now);
        mute.created_at = now;
        self.expire(&mute)
    }

    /// Extends the mutes of stopped services to the `streams` that their alerts list. Returns the changes to save.
    pub(super) fn add_listed_streams<'a>(
        &mut self,
        streams: &[&IssueEvent],
        party: impl Fn(Option<&str>) -> Vec<&'a Integration>,
        is_changing: impl Fn(&Name) -> bool,
    ) -> Vec<Change> {
        let mut changes = Vec::new();
        for mute in self.saved.values_mut().filter(|mute| !mute.matcher.episodes.is_empty() && !is_changing(&mute.id)) {
            if mute.matcher.add_listed_streams(streams, &party(mute.matcher.tenant())) {
                self.active.iter_mut().filter(|active| active.id == mute.id).for_each(|active| active.clone_from(mute));
                changes.push(mute.save());
            }
        }
        changes
    }

    /// Returns the active mutes, the earliest end first.
    pub(super) fn active(&self) -> &[Mute] {
        &self.active
    }

    /// Records an event. A close or a higher severity may end the mute of its episode.
    pub(super) fn observe(&mut self, event: &IssueEvent) {
        self.is_checked &= event.sequence == 1 && !event.is_closed();
    }

    /// Ends each mute for its episodes that have risen, and entirely if none is left. Returns the changes to save.
    ///
    /// The next [`check`](Self::check) removes the mutes that have ended.
    pub(super) fn follow_episodes(
        &mut self,
        ledger: &Ledger,
        is_changing: impl Fn(&Name) -> bool,
        now: DateTime<Utc>,
    ) -> Vec<Change> {
        let mut changes = Vec::new();
        if std::mem::replace(&mut self.is_checked, true) {
            return changes;
        }
        let open: LazyCell<HashMap<EpisodeId, Severity>, _> =
            LazyCell::new(|| ledger.open().map(|issue| (issue.episode, issue.severity)).collect());
        for mute in self.saved.values_mut().filter(|mute| !mute.matcher.episodes.is_empty()) {
            let has_risen = mute.matcher.end_risen(|episode| open.get(&episode).copied(), now);
            let is_muted =
                |episode: &EpisodeId| open.contains_key(episode) && mute.matcher.risen_at(*episode).is_none();
            if !mute.matcher.episodes.iter().any(is_muted) {
                mute.end = mute.end.min(now);
            }
            if has_risen && !is_changing(&mute.id) {
                changes.push(mute.save());
            }
        }
        changes
    }

    /// Ends the mutes that can only match one cluster. The next [`check`](Self::check) removes them.
    pub(super) fn end_of_cluster(&mut self, cluster: &Name, now: DateTime<Utc>) {
        let names_it =
            |one: &Matcher| (one.name(), one.operator(), one.value()) == ("cluster", Operator::Equal, &**cluster);
        for Mute { matcher, start, end, .. } in self.saved.values_mut() {
            if matcher.resource.cluster.as_ref() == Some(cluster)
                || matcher.labels.matchers.as_slice().iter().any(names_it)
            {
                *start = now.min(*start);
                *end = now.min(*end);
            }
        }
    }

    /// Moves the mutes that began at their creation back with the machine's clock. Returns the changes to save.
    ///
    /// The end of a silence is a date from outside. A step forward may be a suspend, which must not prolong a mute.
    pub(super) fn step_clock(&mut self, step: TimeDelta) -> Vec<Change> {
        let began_at_once = |mute: &&mut Mute| mute.start <= mute.created_at;
        let mut changes = Vec::new();
        for mute in self.saved.values_mut().filter(|_| step < TimeDelta::zero()).filter(began_at_once) {
            mute.start += step;
            mute.created_at += step;
            if !mute.is_silence() || mute.matcher.own_issues {
                mute.end += step;
            }
            changes.push(mute.save());
        }
        changes
    }

    pub(super) fn windows(&self) -> &[MuteWindow] {
        &self.windows
    }

    pub(super) fn set_windows(&mut self, windows: Vec<MuteWindow>) {
        self.windows = windows;
    }

    /// Removes the mutes that have ended and the oldest expired silences, and finds the active mutes.
    ///
    /// A mute that `is_changing` stays: its deletion would overwrite the save that extends it.
    pub(super) fn check(&mut self, now: DateTime<Utc>, is_changing: impl Fn(&Name) -> bool) -> Checked {
        let ended = self.saved.extract_if(.., |id, mute| mute.end <= now && !is_changing(id));
        let mut ended: Vec<Mute> = ended.map(|(_, mute)| mute).collect();
        ended.sort_by_key(|mute| mute.end);
        let mut changes: Vec<Change> = ended.iter().map(|mute| Mute::deletion(&mute.id)).collect();
        changes.extend(ended.iter().flat_map(|mute| self.expire(mute)));
        while self.expired.front().is_some_and(|oldest| self.is_full() || now - oldest.end >= RETENTION) {
            changes.extend(self.forget(0));
        }
        let before = self.update_active(now);
        if let Some(before) = &before {
            let others: Vec<Mute> = difference(before, &self.active).cloned().collect();
            let others: Vec<Mute> = difference(&others, &ended).cloned().collect();
            ended.extend(others);
        }
        let mut authors = std::mem::take(&mut self.enders);
        let with_author = |mute: Mute| {
            let author = authors.remove(&mute.id).unwrap_or_default();
            (mute, author)
        };
        let ended = ended.into_iter().map(with_author).collect();
        Checked { changes, active: before.map(|_| self.active.clone()), ended }
    }

    /// Returns the mutes that were active before, if they have changed.
    fn update_active(&mut self, now: DateTime<Utc>) -> Option<Vec<Mute>> {
        let mut active = self.list(now);
        active.retain(|mute| mute.is_active(now));
        if active == self.active {
            return None;
        }
        difference(&active, &self.active).for_each(mute_started);
        difference(&self.active, &active).for_each(mute_ended);
        Some(std::mem::replace(&mut self.active, active))
    }

    /// Keeps a mute that has ended for the list if it is a silence. Returns the changes to save.
    fn expire(&mut self, mute: &Mute) -> Vec<Change> {
        let mut changes = Vec::new();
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

/// Returns the `mutes` whose IDs are not in `others`.
fn difference<'a>(mutes: &'a [Mute], others: &'a [Mute]) -> impl Iterator<Item = &'a Mute> {
    let others: HashSet<&Name> = others.iter().map(|mute| &mute.id).collect();
    mutes.iter().filter(move |mute| !others.contains(&mute.id))
}

fn size(silence: &Silence) -> usize {
    let matchers = silence.matchers.iter().map(|(name, _, value)| (name, value));
    matchers.chain(silence.annotations.iter()).map(|(name, value)| name.len() + value.len()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Selector;

    #[test]
    fn activated_mutes_leave_nothing_for_the_next_check() {
        let now = DateTime::UNIX_EPOCH;
        let mut mutes = Mutes::default();
        let add = |id: &str, hours| {
            MuteChange::Add(Box::new(Mute::new(id, MuteMatcher::new(), now, now + TimeDelta::hours(hours))))
        };
        for change in [add("a", 3), add("b", 1), add("c", 2)] {
            assert!(mutes.activate(&change, now).is_some());
            mutes.apply(change, now);
        }
        assert!(mutes.check(now, |_| false).active.is_none());
        assert!(mutes.activate(&add("a", 4), now).is_none());
    }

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
            assert_eq!(mutes.check(now, |_| false).changes.len(), 1);
            assert_eq!(mutes.expired.len(), kept);
            assert_eq!(&*mutes.expired[0].id, "1");
        }
    }
}

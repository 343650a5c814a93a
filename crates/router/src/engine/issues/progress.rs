//! Saves the progress of the detectors, such as the time above a limit, so that it survives a restart.
//!
//! The progress is a text. The router saves it at its stop and at intervals: a short text at each tick in which it has changed,
//! a long one up to 5 minutes apart. After a start, the detector excludes the pause from its durations.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher;

use chrono::{DateTime, TimeDelta, Utc};
use foldhash::fast::FixedState;
use tidegate_delivery::size;
use tidegate_event::Name;
use tidegate_store::{Change, Space, StateStore, StoreError};

use super::Issues;
use crate::engine::effects::Effects;
use crate::overrides::default_progress;

/// The start of the keys, before the kind. A value is the time in Unix milliseconds, a line break, and the detector's text.
const PREFIX: &str = "progress/";
/// The name under which the coverage is saved. No rule can have it.
const COVERAGE: &str = "(coverage)";
/// The name under which the identity of the state is saved while issues are open. Its time shows when the router last ran.
const STATE: &str = "(state)";
/// The identity that is saved until the issues of a restore are confirmed, so that the next start is a restore too.
const RESTORED: &str = "(restored)";
/// After a longer stop, the state may be an old snapshot of the same volume or database.
const LONGEST_RESTART: TimeDelta = TimeDelta::minutes(5);
/// The average rate at which one detector is saved, in bytes per second. Large texts are saved less often.
const RATE: usize = 1 << 10;
/// Less than the time between two ticks.
const SHORTEST_INTERVAL: TimeDelta = TimeDelta::milliseconds(500);
const LONGEST_INTERVAL: TimeDelta = TimeDelta::minutes(5);
/// How often an unchanged text is saved. Its time shows for how long the router has been measuring.
const REFRESH: TimeDelta = TimeDelta::seconds(30);
/// The size from which a text is saved at the longest interval, in bytes.
const LARGE: usize = 64 << 10;
/// The largest text, in bytes.
const LARGEST: usize = 8 << 20;
/// After this number of bytes in one tick, the other detectors wait for the next one.
const PER_TICK: usize = 1 << 20;

pub(super) struct Progress {
    /// The records at the start, until the detectors have them.
    loaded: BTreeMap<Name, (DateTime<Utc>, String)>,
    saves: BTreeMap<Name, Save>,
    started_at: DateTime<Utc>,
    /// A text that differs for a copy of the state.
    identity: String,
}

/// The saves of one detector.
#[derive(Default)]
struct Save {
    /// The hash of the text in the state, and its time. The hash is 0 for a text from before the start.
    last: Option<(u64, DateTime<Utc>)>,
    /// When the detector was last called, and the time until the next call.
    checked_at: DateTime<Utc>,
    interval: TimeDelta,
    is_too_large: bool,
}

impl Issues {
    /// Passes the saved progress to the detectors.
    pub(in crate::engine) fn restore_progress(&mut self, sources: &BTreeSet<Name>) {
        let now = self.clock.now();
        let panics = self.detectors.call(None, &mut self.findings, |detector, _| {
            let Some((saved_at, text)) = self.progress.loaded.remove(detector.kind()) else { return };
            let text = if detector.variation().is_some() { text } else { default_progress(text) };
            detector.restore_progress(&text, (now - saved_at).to_std().unwrap_or_default());
        });
        self.report_panics(panics);
        if let Some((_, text)) = self.progress.loaded.remove(COVERAGE) {
            self.coverage.restore_progress(&text, sources);
        }
        self.progress.loaded.clear();
    }

    /// Returns the changes that save the progress of the detectors that are due, or of all at the stop.
    pub(in crate::engine) fn save_progress(&mut self, is_last: bool) -> Effects {
        let now = self.clock.now();
        let mut effects = Effects::default();
        let mut bytes = 0;
        let panics = self.detectors.call(None, &mut self.findings, |detector, _| {
            if is_last || (bytes < PER_TICK && self.progress.is_due(detector.kind(), now)) {
                let change = self.progress.save(detector.kind(), detector.save_progress(), is_last, now);
                bytes += change.as_ref().map_or(0, size);
                effects.later_changes.extend(change);
            }
        });
        self.report_panics(panics);
        if is_last || self.progress.is_due(COVERAGE, now) {
            effects.later_changes.extend(self.progress.save(COVERAGE, self.coverage.save_progress(), is_last, now));
        }
        if is_last || self.progress.is_state_due(now) {
            let identity = if self.is_restoring(now) { RESTORED } else { &self.progress.identity };
            let identity = self.ledger.open().next().map(|_| identity.to_owned());
            effects.later_changes.extend(self.progress.save(STATE, identity, is_last, now));
        }
        effects
    }

    /// Returns whether an issue from a restore waits for its first report. One that is no longer measured never gets it.
    fn is_restoring(&self, now: DateTime<Utc>) -> bool {
        self.alerts.has_unconfirmed()
            || (now - self.progress.started_at <= LONGEST_RESTART && self.ledger.has_repeats())
    }
}

impl Progress {
    pub(super) async fn load(state: &dyn StateStore, identity: String, now: DateTime<Utc>) -> Result<Self, StoreError> {
        let mut progress = Self { loaded: BTreeMap::new(), saves: BTreeMap::new(), started_at: now, identity };
        for (key, value) in state.load(Space::Catalog, PREFIX).await? {
            let kind = Name::from(key.strip_prefix(PREFIX).unwrap_or_default());
            // An unreadable record only delays an alert, so it does not prevent the start.
            progress.loaded.extend(parse(&value).map(|record| (kind.clone(), record)));
            progress.saves.insert(kind, Save { last: Some((0, now)), ..Save::default() });
        }
        Ok(progress)
    }

    /// Returns whether the state may be from a backup: it is a copy, or was last saved long before the start.
    ///
    /// `last_event`: the time of its latest event. `is_moved`: an import or export has moved it, which is no copy.
    pub(super) fn may_be_restored(&self, last_event: Option<DateTime<Utc>>, is_moved: bool) -> bool {
        let is_copy = !is_moved && self.loaded.get(STATE).is_some_and(|(_, identity)| *identity != self.identity);
        let saved_at = self.last_saved_at().max(last_event);
        is_copy || saved_at.is_some_and(|at| self.started_at - at > LONGEST_RESTART)
    }

    /// Returns the last time at which the router before this one is known to have run.
    pub(super) fn last_saved_at(&self) -> Option<DateTime<Utc>> {
        self.loaded.values().map(|(at, _)| *at).max()
    }

    fn is_state_due(&self, now: DateTime<Utc>) -> bool {
        self.saves
            .get(STATE)
            .and_then(|save| save.last)
            .is_none_or(|(hash, at)| hash == 0 || (now - at).abs() >= REFRESH)
    }

    /// Returns the deletions for the kinds that no detector has any more.
    pub(super) fn remove_unknown(&mut self, is_known: impl Fn(&Name) -> bool) -> Vec<Change> {
        let unknown = self.saves.extract_if(.., |kind, _| ![COVERAGE, STATE].contains(&&**kind) && !is_known(kind));
        unknown.map(|(kind, _)| Change::delete(Space::Catalog, key(&kind))).collect()
    }

    fn is_due(&self, kind: &str, now: DateTime<Utc>) -> bool {
        self.saves.get(kind).is_none_or(|save| (now - save.checked_at).abs() >= save.interval)
    }

    /// Returns the change that saves the progress of a detector, unless the state has it.
    fn save(&mut self, kind: &str, text: Option<String>, is_last: bool, now: DateTime<Utc>) -> Option<Change> {
        let save = self.saves.entry(kind.into()).or_default();
        let size = text.as_ref().map_or(0, String::len);
        save.checked_at = now;
        // The saves are closer after a start, in case the router crashes often. That would cost too much for a large text.
        let uptime = (now - self.started_at).abs();
        let interval = if size < LARGE { interval(size).min(uptime) } else { LONGEST_INTERVAL };
        save.interval = interval.max(SHORTEST_INTERVAL);
        if size > LARGEST && !std::mem::replace(&mut save.is_too_large, true) {
            tracing::warn!(
                detector = kind,
                "the detector has too many series to save; it starts again after a restart"
            );
        }
        let Some(text) = text.filter(|_| size <= LARGEST) else {
            return save.last.take().map(|_| Change::delete(Space::Catalog, key(kind)));
        };
        let hash = FixedState::default().hash_one(&text);
        if !is_last && save.last.is_some_and(|(last, at)| last == hash && (now - at).abs() < REFRESH.min(uptime / 4)) {
            return None;
        }
        save.last = Some((hash, now));
        Some(Change::put(Space::Catalog, key(kind), format!("{}\n{text}", now.timestamp_millis())))
    }
}

/// Returns the time between two saves of a text.
fn interval(size: usize) -> TimeDelta {
    TimeDelta::seconds(i64::try_from(size / RATE).unwrap_or_default())
}

fn key(kind: &str) -> String {
    format!("{PREFIX}{kind}")
}

fn parse(value: &[u8]) -> Option<(DateTime<Utc>, String)> {
    let (time, text) = str::from_utf8(value).ok()?.split_once('\n')?;
    Some((DateTime::from_timestamp_millis(time.parse().ok()?)?, text.to_owned()))
}

//! Keeps the coverage of all clusters and machines up to date.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use foldhash::fast::FixedState;
use indexmap::IndexMap;
use tidegate_event::fleet;
use tidegate_event::internal::{Kind, Need, Shortage, Supply};
use tidegate_event::{Name, Resource, Sample};

use super::assessment::assess;
use super::kinds::Kinds;
use super::missing::{MissingData, MissingInputs};
use super::part::Entry;
use super::progress;
use super::result::{Coverage, CoverageLine, CoverageState, scope_of};
use super::scope::Scope;
use super::signals::figure_of;
use crate::not_measured::loss_sample;
use crate::variation::Variation;
use crate::{BlindSpot, ClusterRounds, Detector};

/// The most clusters and machines, and the most nodes and volumes in each. The detectors have the same limit.
pub(super) const MAX_RESOURCES: usize = fleet::MAX_NODES;
/// The time between two searches for silent resources, and the most that a tick counts, in milliseconds.
const STEP: i64 = 5_000;

/// Computes the [`Coverage`] from the signals of the sources. Like a detector, it has no clock.
#[derive(Debug, Default)]
pub struct CoverageTracker {
    /// The kinds whose detectors are not turned off.
    enabled: Kinds,
    variations: BTreeMap<Name, Arc<dyn Variation>>,
    /// The kinds whose detectors have panicked.
    failed: Kinds,
    /// The kinds whose detectors ignore resources of a cluster or machine.
    limited: BTreeMap<Resource, Vec<(&'static str, Supply)>>,
    /// The rules and custom detectors that lack data.
    blind_rules: Vec<CoverageLine>,
    scopes: IndexMap<Resource, Assessed, FixedState>,
    /// The last result. Most clusters have the same one, and share it.
    last_lines: Arc<[CoverageLine]>,
    /// The source of the signals that are being processed.
    pub(super) source: Name,
    /// The table of missing data, by source. It does not depend on the detectors.
    pub(super) missing: BTreeMap<Name, MissingInputs>,
    /// The rows of `source`, while its signals are being processed.
    pub(super) inputs: MissingInputs,
    pub(super) rounds: ClusterRounds,
    /// The resource of the last log line.
    pub(super) last_log: Resource,
    /// The milliseconds since the start, without steps of the clock and pauses of the program.
    pub(super) elapsed: i64,
    pub(super) last_tick: Option<DateTime<Utc>>,
    next_expiry: i64,
}

#[derive(Debug, Default)]
struct Assessed {
    scope: Scope,
    lines: Arc<[CoverageLine]>,
    /// Whether the recovery was sent.
    is_cleared: bool,
}

impl CoverageTracker {
    /// Creates a tracker for the built-in kinds among `enabled`. Without any, there is no coverage of clusters and machines.
    pub fn new<'a>(enabled: impl IntoIterator<Item = &'a str>) -> Self {
        Self { enabled: Kinds::named(enabled), ..Self::default() }
    }

    /// Adds the overrides of these detectors.
    pub fn with_overrides(self, detectors: &[Box<dyn Detector>]) -> Self {
        let variations = detectors.iter().filter_map(|one| Some((one.kind().into(), one.variation()?))).collect();
        Self { variations, ..self }
    }

    /// Returns whether clusters have a coverage.
    pub fn is_enabled(&self) -> bool {
        !self.enabled.is_empty()
    }

    /// Returns the coverage at the last tick, sorted by resource.
    pub fn list(&self) -> Vec<Coverage> {
        let assessed = self.scopes.iter().filter(|(_, one)| !one.lines.is_empty());
        let mut all: BTreeMap<_, _> = assessed.map(|(name, one)| (name.clone(), Arc::clone(&one.lines))).collect();
        if !self.blind_rules.is_empty() {
            let lines = all.entry(Resource::new()).or_default();
            *lines = self.blind_rules.iter().chain(lines.iter()).cloned().collect();
        }
        all.into_iter().map(|(resource, lines)| Coverage { resource, lines }).collect()
    }

    /// Returns the table of missing data, sorted by source.
    pub fn missing_data(&self) -> Vec<MissingData> {
        // A node agent can measure a figure that the database omits.
        let is_replaced = |row: &MissingData| {
            let supply = |figure| self.supply(&row.resource.without_part(), Need::Machine(figure));
            figure_of(&row.resource).and_then(supply) == Some(&Supply::Available)
        };
        let rows = self.missing.iter().flat_map(|(source, inputs)| inputs.list(source));
        rows.filter(|row| row.is_failing || !is_replaced(row)).collect()
    }

    /// Removes the missing data of a source that was removed or replaced.
    pub fn remove_source(&mut self, source: &Name) {
        self.missing.remove(source);
        self.scopes.values_mut().for_each(|one| one.scope.remove_arrivals(source));
    }

    /// Sets the blind spots of all detectors, each with its kind and its text.
    pub fn set_blind_spots<'a>(&mut self, spots: impl Iterator<Item = (&'a Name, &'a BlindSpot, &'a str)>) {
        let mut limited: BTreeMap<Resource, Vec<_>> = BTreeMap::new();
        self.blind_rules.clear();
        for (name, spot, why) in spots {
            match Kind::named(name)
                .filter(|kind| self.enabled.contains(kind) && !kind.needs.is_empty() && !spot.scopes.is_empty())
            {
                Some(kind) => {
                    let supply = supply_at(spot);
                    for scope in &spot.scopes {
                        limited.entry(scope.clone()).or_default().push((kind.name, supply.clone()));
                    }
                }
                None => CoverageLine::new(CoverageState::NotWatched, name, why, "").merge_into(&mut self.blind_rules),
            }
        }
        for name in limited.keys().chain(self.limited.keys()) {
            if let Some(Assessed { scope, .. }) = self.scopes.get_mut(name) {
                scope.has_changed |= limited.get(name) != self.limited.get(name);
                scope.is_loss_confirmed = true;
            }
        }
        self.limited = limited;
    }

    /// Records that a detector has panicked.
    pub fn set_failed(&mut self, kind: &str) {
        if let Some(kind) = Kind::named(kind) {
            self.failed.set(kind, true);
            self.scopes.values_mut().for_each(|one| one.scope.has_changed = true);
        }
    }

    /// Records that a source has failed.
    pub fn set_unavailable(&mut self, source: &Name) {
        let supply = Shortage::Interrupted.because(&format!("the source {source} is unavailable"), "");
        for Assessed { scope, .. } in self.scopes.values_mut() {
            scope.excuse(|name, _| name == source, self.elapsed);
            for part in scope.parts.values_mut() {
                scope.has_changed |= part.interrupt(source, &supply, |_| true);
            }
        }
    }

    /// Restarts the wait for some silent sources, because another issue reports that the router delays them.
    pub fn excuse_silence(&mut self, is_delayed: impl Fn(&Name) -> bool) {
        self.scopes.values_mut().for_each(|one| one.scope.excuse(|source, _| is_delayed(source), self.elapsed));
    }

    /// Updates the coverage. Returns the samples for the detector `not-measured`, and the coverage whose losses have changed.
    pub fn tick(&mut self, now: DateTime<Utc>, is_retired: impl Fn(&Resource) -> bool) -> (Vec<Sample>, Vec<Coverage>) {
        self.advance(now);
        let mut samples = Vec::new();
        let mut changes = Vec::new();
        let mut scopes = std::mem::take(&mut self.scopes);
        for (name, one) in scopes.iter_mut().filter(|(_, one)| !one.lines.is_empty() || one.scope.has_data()) {
            if one.scope.has_changed {
                one.scope.remove(&is_retired);
                changes.extend(self.update(name, one));
            }
            samples.extend(one.sample(name, now));
        }
        scopes.retain(|_, one| !one.scope.parts.is_empty());
        self.scopes = scopes;
        (samples, changes)
    }

    /// Returns the watched and the lost kinds as text; `None` if there are none.
    pub fn save_progress(&self) -> Option<String> {
        progress::save(self.scopes.values().flat_map(|one| &one.scope.parts))
    }

    /// Continues with the saved progress of the configured `sources`. Call it before the first signal.
    pub fn restore_progress(&mut self, saved: &str, sources: &BTreeSet<Name>) {
        for (resource, part) in progress::restore(saved, sources) {
            self.scopes.entry(scope_of(&resource)).or_default().scope.parts.insert(resource, part);
        }
    }

    /// Removes a resource and everything that belongs to it.
    pub fn remove(&mut self, removed: &Resource) {
        self.missing.values_mut().chain([&mut self.inputs]).for_each(|inputs| inputs.remove(removed));
        let remove = |one: &mut Assessed| one.scope.remove(|resource| removed.covers(resource));
        match removed.cluster {
            Some(_) => self.scopes.get_mut(&scope_of(removed)).into_iter().for_each(remove),
            None => self.scopes.values_mut().for_each(remove),
        }
    }

    pub(super) fn now(&self) -> i64 {
        self.elapsed
    }

    pub(super) fn set(&mut self, resource: &Resource, need: Need, supply: Supply) {
        self.set_entry(resource, Entry { need, supply, reported_at: self.elapsed });
    }

    pub(super) fn set_entry(&mut self, resource: &Resource, entry: Entry) {
        let source = self.source.clone();
        if let Some(scope) = self.scope(resource) {
            scope.set(&source, resource, entry);
        }
    }

    pub(super) fn supply(&self, resource: &Resource, need: Need) -> Option<&Supply> {
        self.scopes.get(&scope_of(resource))?.scope.supply(resource, need)
    }

    /// Returns the cluster or machine of a resource that has sent data; `None` if there is no room for the resource.
    pub(super) fn scope(&mut self, resource: &Resource) -> Option<&mut Scope> {
        let name = scope_of(resource);
        if self.enabled.is_empty() || (self.scopes.len() >= MAX_RESOURCES && !self.scopes.contains_key(&name)) {
            return None;
        }
        let scope = &mut self.scopes.entry(name).or_default().scope;
        (scope.parts.len() < MAX_RESOURCES || scope.parts.contains_key(resource)).then_some(scope)
    }

    fn advance(&mut self, now: DateTime<Utc>) {
        let last = self.last_tick.replace(now).unwrap_or(now);
        self.elapsed += (now - last).num_milliseconds().clamp(0, STEP);
        if self.elapsed >= self.next_expiry {
            self.next_expiry = self.elapsed + STEP;
            self.last_log = Resource::new();
            self.scopes.values_mut().for_each(|one| one.scope.expire(self.elapsed));
        }
    }

    /// Assesses a cluster or machine. Returns its coverage if other kinds are lost than before.
    fn update(&mut self, name: &Resource, one: &mut Assessed) -> Option<Coverage> {
        let lines = assess(name, &mut one.scope, |kind, resource| self.detector(name, kind, resource));
        one.scope.has_changed = false;
        let has_same_losses = lost_kinds(&lines).eq(lost_kinds(&one.lines));
        if *self.last_lines != *lines {
            self.last_lines = lines.into();
        }
        one.lines = Arc::clone(&self.last_lines);
        (!has_same_losses).then(|| Coverage { resource: name.clone(), lines: Arc::clone(&one.lines) })
    }

    /// Returns whether the detector of a kind processes the data of a resource in the cluster or machine `name`.
    fn detector(&self, name: &Resource, kind: &Kind, resource: &Resource) -> Supply {
        if !self.enabled.contains(kind) || self.variations.get(kind.name).is_some_and(|it| !it.is_enabled(resource)) {
            Shortage::NotApplicable.because("the detector is turned off", "")
        } else if self.failed.contains(kind) {
            Shortage::Interrupted.because("the detector has failed", "restart the agent")
        } else if let Some((_, supply)) = self.limited.get(name).into_iter().flatten().find(|one| one.0 == kind.name) {
            supply.clone()
        } else {
            Supply::Available
        }
    }
}

impl Assessed {
    /// Returns a sample each time that a source confirms a loss, and one when nothing is lost. So the time in which a node
    /// is down does not count towards the issue.
    fn sample(&mut self, name: &Resource, now: DateTime<Utc>) -> Option<Sample> {
        let is_confirmed = std::mem::take(&mut self.scope.is_loss_confirmed);
        if self.lines.iter().any(|line| line.is_lost) {
            self.is_cleared = false;
            return is_confirmed.then(|| loss_sample(name, &self.lines, self.scope.silent_for, now));
        }
        // After a start, a saved loss has no line until its node responds.
        if self.is_cleared || self.scope.parts.values().any(|part| !part.lost.is_empty()) {
            return None;
        }
        self.is_cleared = true;
        Some(loss_sample(name, &[], None, now))
    }
}

/// Returns the supply where a detector ignores resources.
fn supply_at(spot: &BlindSpot) -> Supply {
    if spot.is_at_limit {
        let reason = "the detector has reached its limit, and ignores further resources";
        Shortage::Missing.because(reason, "divide the clusters among more agents")
    } else {
        Shortage::Partial.because(spot.why.trim_end_matches('.'), "")
    }
}

fn lost_kinds(lines: &[CoverageLine]) -> impl Iterator<Item = &Name> {
    lines.iter().filter(|line| line.is_lost).flat_map(|line| &line.kinds)
}

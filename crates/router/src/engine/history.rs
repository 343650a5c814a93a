//! The past of issues and clusters: closed episodes, their stories and evidence, and the daily figures.

mod closed;
mod deleted;
mod evidence;
mod recaps;
mod stories;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::Clock;
use tidegate_delivery::{
    OpenDeliveries, RouterError, SavedEvents, Standing, forget_issue, issue_changed, store_error as failed,
};
use tidegate_detect::internal::omit_stalled_streams;
use tidegate_detect::{ClusterRound, Ledger};
use tidegate_event::internal::Trace;
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, Name, Resource, Severity};
use tidegate_store::Change;
use tokio::time::Instant;

use self::closed::Closed;
pub(super) use self::deleted::Deleted;
use self::evidence::Recorder;
use self::recaps::Recaps;
use self::stories::Stories;
use crate::{Mute, Readings, ResponseTimes, RouterBuilder};

/// The records in one save. All change at midnight, and must not delay the save of an issue.
const PER_TICK: usize = 200;
/// The time between two searches for expired histories.
const SWEEP: Duration = Duration::from_hours(1);

pub(super) struct History {
    clock: Arc<dyn Clock>,
    closed: Closed,
    deleted: Deleted,
    stories: Stories,
    recaps: Recaps,
    evidence: Recorder,
    readings: Readings,
    /// The resources that are measured although no source names them.
    measured: Vec<Resource>,
    swept_at: Instant,
}

impl History {
    /// Restores the history, and takes the recaps from `saved`. `parts` is mutable because a builder is not `Sync`.
    pub(super) async fn load(parts: &mut RouterBuilder, saved: &mut SavedEvents) -> Result<Self, RouterError> {
        let (readings, state) = (parts.readings.clone(), parts.state.clone());
        readings.set_limits(&parts.detectors);
        readings.inherit(parts.clock.now());
        for event in saved.events.values() {
            if let Event::Issue(issue) = &**event
                && !issue.is_closed()
            {
                readings.observe_issue(issue);
            }
        }
        readings.load_daily(&*state).await.map_err(|error| failed("cannot read the daily history", error))?;
        let stories =
            Stories::load(&*state, &saved.events).await.map_err(|error| failed("cannot read the stories", error))?;
        let evidence =
            Recorder::load(&*state, saved).await.map_err(|error| failed("cannot read the evidence", error))?;
        let deleted = Deleted::load(&*state).await?;
        let mut closed = Closed::load(saved);
        closed.remove(|event| deleted.episodes.contains_key(&event.episode));
        let recaps = Recaps::load(&*state, saved).await;
        let recaps = recaps.map_err(|error| failed("cannot read the totals of the closed issues", error))?;
        Ok(Self {
            clock: Arc::clone(&parts.clock),
            closed,
            deleted,
            stories,
            recaps,
            evidence,
            readings,
            measured: parts.measured.clone(),
            swept_at: Instant::now(),
        })
    }

    /// Records a gossip round. Returns the changes of the timeline.
    pub(super) fn add_round(&mut self, round: &ClusterRound<'_>) -> Vec<Change> {
        self.evidence.add_round(round);
        Vec::from_iter(self.stories.clusters.observe(round))
    }

    /// Keeps a log line for the evidence.
    pub(super) fn add_line(&mut self, line: &Arc<Event>, writer: &Resource, source: &Name) {
        self.readings.recent_lines().add(line, writer, source);
        self.evidence.follow(source, &self.readings);
    }

    /// Records an update that the ledger has delayed.
    pub(super) fn add_delayed(&mut self, update: &IssueEvent) {
        self.recaps.observe_delayed(update);
        self.evidence.add_values(update);
    }

    /// Records who has taken acknowledgements back. Call it before their events are recorded.
    pub(super) fn take_back(&mut self, issues: &[IssueEvent], author: &str) -> Vec<Change> {
        issues.iter().map(|issue| self.stories.take_back(issue.episode, author, self.clock.now())).collect()
    }

    /// Forgets a change of an acknowledgement that was refused. Call it before the `restored` event is recorded.
    pub(super) fn undo_acknowledgement(&mut self, restored: &IssueEvent) -> Option<Change> {
        let deletion = self.stories.undo(restored);
        if !self.stories.log.was_acknowledged(restored.episode) {
            self.recaps.forget_acknowledgement(restored.episode);
        }
        deletion
    }

    /// Returns the changes that save the evidence that is due, or all of it at the stop.
    pub(super) fn save_evidence(
        &mut self,
        is_last: bool,
        trace: impl FnMut(&IssueEvent) -> Option<Trace>,
        now: DateTime<Utc>,
    ) -> Vec<Change> {
        self.evidence.save_due(is_last, &self.readings, trace, now)
    }

    /// Returns the changes that save the worst states of delayed updates.
    pub(super) fn save_worst(&mut self, is_last: bool, ledger: &Ledger, now: DateTime<Utc>) -> Vec<Change> {
        // After a crash, the chart must not show a worse value than the text.
        self.recaps.save_delayed(|episode| is_last || self.evidence.saved_at(episode) == Some(now), ledger, now)
    }

    /// Returns the changes that save an event of an issue or a group. `standings`: those of an issue that has just closed.
    pub(super) fn record(
        &mut self,
        event: &IssueEvent,
        standings: Vec<Standing>,
        log_source: Option<&Name>,
    ) -> impl Iterator<Item = Change> + use<> {
        issue_changed(event);
        self.readings.observe_issue(event);
        self.evidence.observe(event, log_source, &self.readings);
        if event.is_closed() {
            self.closed.add(self.recaps.at_worst(event));
        }
        std::iter::once(self.recaps.save(event, standings)).chain(self.stories.observe(event, self.clock.now()))
    }

    /// Returns the change that saves the last event of an open issue again.
    pub(super) fn save(&mut self, event: &IssueEvent) -> Change {
        self.recaps.save(event, Vec::new())
    }

    /// Records that an integration has received an issue, if that is still open.
    pub(super) fn record_delivery(&mut self, issue: &IssueKey, integration: &Name, ledger: &Ledger) -> Option<Change> {
        self.recaps.add_notified(ledger.find(issue)?, integration)
    }

    /// Adds the [recorded](Self::record_delivery) deliveries of all open issues, or `only` of one.
    pub(super) fn with_earlier_deliveries(
        &self,
        mut all: BTreeMap<Name, OpenDeliveries>,
        only: Option<EpisodeId>,
    ) -> BTreeMap<Name, OpenDeliveries> {
        self.recaps.add_earlier_deliveries(&mut all, only);
        all
    }

    /// Returns the changes of the totals of the closed issues.
    pub(super) fn take_review(&mut self) -> Vec<Change> {
        self.recaps.take_review(self.clock.now())
    }

    /// Returns the records of the mutes that have ended, each with its author.
    pub(super) fn record_mute_ends(&mut self, ended: Vec<(Mute, String)>, now: DateTime<Utc>) -> Vec<Change> {
        ended.into_iter().map(|(mute, author)| self.stories.log.mute_ended(mute, author, now)).collect()
    }

    /// Adds the worst state of its episode to each event that reports a recovery.
    pub(super) fn add_problems(&self, events: &mut [IssueEvent], ledger: &Ledger) {
        for event in events.iter_mut().filter(|event| event.is_closed() || event.is_recovered()) {
            event.facts.set_problem(self.recaps.problem(event.episode));
            omit_stalled_streams(event, ledger);
        }
    }

    /// Returns the deletions of old stories, and of the old closed episodes that are not needed.
    pub(super) fn expire(
        &mut self,
        is_needed: impl Fn(&IssueKey, EpisodeId) -> bool,
        now: DateTime<Utc>,
    ) -> Vec<Change> {
        let mut deletions = Vec::new();
        for episode in self.closed.expire(is_needed, now) {
            deletions.push(forget_issue(episode));
            deletions.extend(self.evidence.forget(episode));
        }
        deletions.extend(self.stories.log.expire(now));
        deletions
    }

    pub(super) fn deleted(&self) -> &Deleted {
        &self.deleted
    }

    pub(super) fn closed(&self) -> Vec<Arc<IssueEvent>> {
        self.closed.list()
    }

    pub(super) fn times_to_acknowledge(&self) -> &BTreeMap<Severity, ResponseTimes> {
        &self.stories.times_to_acknowledge
    }

    pub(super) fn times_to_resolve(&self) -> &BTreeMap<Severity, ResponseTimes> {
        &self.stories.times_to_resolve
    }

    /// Removes the readings of the `dropped` resources, except for their nodes that are still named or measured.
    pub(super) fn remove(&self, dropped: &BTreeSet<Resource>, named: &BTreeSet<Resource>) {
        if !dropped.is_empty() {
            self.readings.remove_all(dropped, &named.iter().chain(&self.measured).cloned().collect());
        }
    }

    /// Deletes the history of a cluster, and returns the changes to save.
    pub(super) fn delete_cluster(&mut self, name: &str) -> Vec<Change> {
        let cluster = Resource::new().with_cluster(name);
        self.readings.remove(&cluster);
        let mut changes = Vec::from_iter(self.stories.clusters.remove(name));
        for event in self.closed.remove(|event| cluster.covers(event.key.resource())) {
            changes.extend(self.evidence.forget(event.episode));
            self.deleted.episodes.insert(event.episode, event.key.clone());
        }
        changes.push(self.deleted.save());
        changes
    }

    /// Returns the deletions of the episodes of deleted clusters that are no longer needed.
    pub(super) fn expire_deleted(&mut self, is_needed: impl Fn(&IssueKey, EpisodeId) -> bool) -> Vec<Change> {
        let delivered = self.deleted.episodes.extract_if(.., |episode, issue| !is_needed(issue, *episode));
        let mut changes: Vec<_> = delivered.map(|(episode, _)| forget_issue(episode)).collect();
        if !changes.is_empty() {
            changes.push(self.deleted.save());
        }
        changes
    }

    /// Returns the next changes of the state, or all of them at the stop.
    pub(super) fn take_changes(&mut self, is_last: bool, now: DateTime<Utc>) -> Vec<Change> {
        if self.swept_at.elapsed() >= SWEEP {
            self.swept_at = Instant::now();
            self.readings.expire_daily(now);
        }
        if is_last {
            self.readings.save_clusters();
        }
        self.readings.take_changes(if is_last { usize::MAX } else { PER_TICK })
    }

    pub(super) fn measure_usage(&self, now: DateTime<Utc>) {
        self.readings.measure_usage(now);
    }
}

//! The open issues, and everything that opens and closes them: detectors, alerts of other programs, and the router itself.

mod acknowledgements;
mod alerts;
mod blind_spots;
mod catalog;
mod closing;
mod coverage;
mod detectors;
mod labels;
mod observation;
mod orphans;
mod progress;
mod readers;
mod refusal_issue;
mod retirement;
mod server_figures;
mod shard;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Clock;
use tidegate_delivery::{
    Notifications, Record, RouterError, SavedEvents, is_group, record_downtime, store_error as failed,
};
use tidegate_detect::internal::{CoverageTracker, Deployment, Fallback, writer};
use tidegate_detect::{
    ClusterRound, Condition, Detector, Finding, IssueDetails, Ledger, PendingIssue, Ratios, RuleStatus,
};
use tidegate_event::internal::{Audience, NodeAgent, SUPPLY, Trace, as_raised, is_built_in_metric, with_values_of};
use tidegate_event::{
    ClusterChange, ControlPlaneEvent, Event, IssueEvent, IssueKey, LogRecord, Name, Notification, Origin, Resource,
    Sample, Signal,
};
use tidegate_store::{Change, StateStore};

pub(crate) use self::acknowledgements::{AcknowledgementChange, Episodes};
use self::alerts::{Alerts, Unsaved};
pub(crate) use self::alerts::{Refusal, size as alert_size};
use self::blind_spots::BlindSpots;
use self::catalog::Catalog;
use self::detectors::Detectors;
pub(super) use self::orphans::Configured;
use self::progress::Progress;
use self::refusal_issue::RefusalIssue;
use self::shard::Shard;
pub(super) use self::shard::plain;
use super::effects::Effects;
use super::history::Deleted;
use crate::demand::Demand;
use crate::{Alert, AlertStatus, Handle, OWN_KINDS, Readings, RouterBuilder};

pub(super) struct Issues {
    clock: Arc<dyn Clock>,
    ledger: Ledger,
    detectors: Detectors,
    demand: Demand,
    progress: Progress,
    blind_spots: BlindSpots,
    coverage: CoverageTracker,
    /// The kinds of issue of the detectors and of the router.
    detected: Arc<BTreeSet<Name>>,
    /// The findings that the ledger has not seen yet.
    findings: Vec<Finding>,
    ratios: Ratios,
    fallback: Fallback,
    readings: Readings,
    alerts: Alerts,
    refusal_issue: RefusalIssue,
    notifications: Notifications,
    has_notifications: Arc<AtomicBool>,
    catalog: Catalog,
    /// The resources that are measured, although no source may name them.
    measured: BTreeSet<Resource>,
    shard: Shard,
    acknowledgement_timeout: Option<Duration>,
    /// The number of invalid signals.
    refused: u64,
}

/// The timers of the alerts of other programs, for the next router after a reload.
pub(super) struct AlertTimers {
    alerts: Unsaved,
    refusal_issue: RefusalIssue,
}

/// The latest state of issues and notifications. A replay must not send an older one.
#[derive(Clone, Copy)]
pub(super) struct Latest<'a> {
    pub(super) ledger: &'a Ledger,
    pub(super) notifications: &'a Notifications,
}

impl Issues {
    /// Restores the issues. It takes the detectors from `parts`, and the notifications from `saved`.
    pub(super) async fn load(
        parts: &mut RouterBuilder,
        handle: &Handle,
        saved: &mut SavedEvents,
        deleted: &Deleted,
    ) -> Result<Self, RouterError> {
        let state = Arc::clone(&parts.state);
        let catalog = Catalog::find(&*state, Catalog::KEY).await;
        let catalog = catalog.map_err(|error| failed("cannot read the catalog", error))?.unwrap_or_default();
        let progress = Progress::load(&*state, std::mem::take(&mut parts.state_identity), parts.clock.now()).await;
        let progress = progress.map_err(|error| failed("cannot read the progress of the detectors", error))?;
        let mut ledger = Ledger::new(parts.random.fork());
        *ledger.labels_mut() = std::mem::take(&mut parts.labels);
        ledger.set_steady_issues(parts.has_steady_issues);
        ledger.set_invocation(parts.invocation.clone());
        // Before the issues, because each call reads all of them.
        for (resource, why) in &catalog.retired {
            ledger.retire(resource, why, parts.clock.now());
        }
        let issues = saved.events.values().filter_map(|event| match &**event {
            Event::Issue(issue) => Some(&**issue),
            _ => None,
        });
        // The router closes its own issues at a start, which is no recovery.
        let is_measured = |key: &IssueKey| key.origin() == Origin::Own && !OWN_KINDS.contains(&&**key.kind());
        for issue in issues.clone().filter(|issue| {
            issue.is_closed() && is_measured(&issue.key) && !deleted.episodes.contains_key(&issue.episode)
        }) {
            ledger.restore_close(issue);
        }
        let last_event = issues.clone().map(|issue| issue.at).max();
        let may_be_restored = progress.may_be_restored(last_event, catalog.is_shared != parts.shard.is_some());
        ledger.restore(issues.filter(|issue| !issue.is_closed() && !is_group(&issue.key)).cloned());
        if may_be_restored {
            ledger.repeat_open();
        }
        // After an ordinary restart, the state shows that a problem without an issue has not paged.
        let has_run_before = catalog.settings.is_some() || last_event.or(progress.last_saved_at()).is_some();
        if may_be_restored || !has_run_before {
            ledger.set_started_at(parts.clock.now());
        }
        let coverage =
            CoverageTracker::new(parts.enabled_kinds.iter().map(|kind| &**kind)).with_overrides(&parts.detectors);
        handle.has_notifications.store(saved.notifications.next_number() > 0, Ordering::Relaxed);
        Ok(Self {
            clock: Arc::clone(&parts.clock),
            shard: Shard::new(parts.shard.as_deref(), &ledger),
            ledger,
            demand: Demand::new(parts.detectors.iter().map(Detector::inputs).collect()),
            detectors: Detectors::new(std::mem::take(&mut parts.detectors)),
            progress,
            blind_spots: BlindSpots::default(),
            coverage,
            detected: Arc::clone(&handle.detected),
            findings: Vec::new(),
            ratios: Ratios::standard(),
            fallback: Fallback::new(std::mem::take(&mut parts.host_intervals)),
            readings: parts.readings.clone(),
            alerts: Alerts::new(parts.alerts.clone(), may_be_restored, handle.refused_posts.clone()),
            refusal_issue: RefusalIssue::default(),
            notifications: std::mem::take(&mut saved.notifications),
            has_notifications: Arc::clone(&handle.has_notifications),
            catalog,
            measured: parts.measured.drain(..).collect(),
            acknowledgement_timeout: parts.acknowledgement_timeout,
            refused: 0,
        })
    }

    /// Records the hashes of the detectors' settings. The open issues of a changed detector follow its new severities at once.
    pub(super) fn apply_settings(&mut self, settings: BTreeMap<String, u32>) -> Effects {
        if self.catalog.settings.as_ref().map_or(settings.is_empty(), |saved| *saved == settings) {
            return Effects::default();
        }
        if let Some(saved) = &self.catalog.settings {
            self.ledger.follow_new_settings(|kind| settings.get(kind) != saved.get(kind), self.clock.now());
        }
        self.catalog.settings = Some(settings);
        Effects::of_changes([self.save_catalog()])
    }

    /// Closes the issues of retired resources, restores the alerts, and records whether the state is shared now.
    pub(super) async fn resume(&mut self, state: &dyn StateStore) -> Result<Effects, RouterError> {
        let now = self.clock.now();
        let mut effects = Effects::default();
        if self.was_shared() != self.shard.is_shared() {
            self.catalog.is_shared = self.shard.is_shared();
            effects.changes.push(self.save_catalog());
        }
        let downtime = record_downtime(state, self.progress.last_saved_at(), now).await;
        effects.later_changes.extend(downtime.map_err(|error| failed("cannot read the timeline", error))?);
        if self.ledger.open().any(|issue| self.ledger.is_retired(issue.key.resource())) {
            for (resource, why) in &self.catalog.retired {
                effects.events.extend(self.ledger.retire(resource, why, now));
            }
        }
        let restored = self.alerts.restore(state, &self.ledger, now).await;
        restored.map_err(|error| failed("cannot read the open issues", error))?;
        Ok(effects)
    }

    /// Opens the issues that the last router could not save, unless they are open.
    pub(super) fn reopen(&mut self, unsaved: Vec<IssueEvent>) -> Effects {
        let mut effects = Effects::default();
        for IssueEvent { key, severity, summary, cause, remedy, evidence, opened_at, .. } in unsaved {
            if self.ledger.find(&key).is_none() {
                let condition = Condition::Met(IssueDetails { severity, summary, cause, remedy, evidence });
                let finding = Finding::new(key, condition, self.clock.now());
                effects.events.extend(self.ledger.apply_since(finding, opened_at));
            }
        }
        effects
    }

    /// Returns whether the state was shared at the last start, until [`resume`](Self::resume).
    pub(super) fn was_shared(&self) -> bool {
        self.catalog.is_shared
    }

    /// Returns the node that stands for the shard in keys; `None` if the state is not shared.
    pub(super) fn shard(&self) -> Option<Name> {
        self.shard.node.clone()
    }

    pub(super) fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    pub(super) fn resume_ledger(&mut self, timers: tidegate_detect::internal::LedgerTimers) {
        self.ledger.resume_timers(timers);
    }

    pub(super) fn latest(&self) -> Latest<'_> {
        Latest { ledger: &self.ledger, notifications: &self.notifications }
    }

    pub(super) fn demand(&self) -> &Demand {
        &self.demand
    }

    /// Returns whether a detector, or the router itself, may need each series of a metric.
    pub(super) fn reads(&self, metric: &str) -> bool {
        is_built_in_metric(metric) || self.detectors.require(metric)
    }

    /// Processes a gossip round, before its signal.
    pub(super) fn take_round(&mut self, round: &ClusterRound<'_>) -> Effects {
        let has_moved = round.state.changes.contains(&ClusterChange::Moved);
        let mut effects = if has_moved { self.close_former_cluster(&round.views.resource) } else { Effects::default() };
        effects.events.extend(self.ledger.observe_round(round));
        effects
    }

    /// Returns the node that wrote a line. That of a pod belongs to its polled node.
    pub(super) fn locate<'a>(&mut self, line: &'a LogRecord) -> Cow<'a, Resource> {
        let mut writer = writer(line);
        if let Cow::Owned(pod) = &mut writer
            && let Some(node) = self.ledger.polled_node(pod)
        {
            self.coverage.locate(node, &line.resource);
            pod.node = Some(node.clone());
        }
        writer
    }

    /// Returns the recent values of an issue, if only its detector has them.
    pub(super) fn trace(&mut self, issue: &IssueEvent) -> Option<Trace> {
        let mut trace = None;
        self.call_detectors(None, |detector, _| {
            if *detector.kind() == **issue.key.kind() {
                trace = detector.trace(issue);
            }
        });
        trace
    }

    /// Processes a signal. Adds the samples that it completes, such as the disk usage, to `ratios`.
    pub(super) fn take(&mut self, signal: &Signal, ratios: &mut Vec<Sample>) -> Effects {
        let mut effects = Effects::default();
        match signal {
            Signal::Event(Event::Metric(sample))
                if matches!(sample.audience, Audience::Sinks | Audience::Coverage) || *sample.name == *SUPPLY => {}
            Signal::Event(Event::Metric(sample))
                if sample.payload::<Deployment>().is_some() || sample.payload::<NodeAgent>().is_some() =>
            {
                self.ledger.observe(sample);
            }
            Signal::Event(Event::Metric(sample)) => {
                if let Some(figures) = sample.payload() {
                    self.take_server_figures(sample, figures, &mut effects);
                } else {
                    self.fallback.observe(sample, || self.clock.now());
                    self.observe(signal, ratios, &mut effects);
                }
            }
            Signal::Gap { resource, .. } if self.fallback.fills(resource, self.clock.now()) => {}
            Signal::Event(Event::Issue(issue)) => {
                self.refused += 1;
                tracing::warn!(
                    issue = issue.key.id(),
                    "a source has submitted an issue; only detectors can open issues"
                );
            }
            Signal::Restored { resource } => {
                if self.reinstate(resource, &mut effects) {
                    self.observe(signal, ratios, &mut effects);
                    self.show_open_issues(|issue| resource.covers(issue.key.resource()));
                }
            }
            Signal::Retired { resource, why } => {
                self.observe(signal, ratios, &mut effects);
                self.fallback.remove(resource);
                self.retire(resource, why, &mut effects);
            }
            Signal::Event(_) | Signal::Views(_) | Signal::Gap { .. } => self.observe(signal, ratios, &mut effects),
        }
        effects
    }

    /// Remembers a new notification. Returns the changes, and the hash of the oldest one if that is forgotten.
    pub(super) fn take_notification(
        &mut self,
        notification: &Notification,
        lacks_recipient: bool,
    ) -> (Vec<Change>, Option<u128>) {
        self.has_notifications.store(true, Ordering::Relaxed);
        self.notifications.add(notification, lacks_recipient)
    }

    /// Opens, updates and closes the issues of alerts. Also returns whether new ones were refused.
    pub(super) fn take_alerts(&mut self, alerts: &[(IssueKey, Alert)]) -> (Effects, Option<Refusal>) {
        let now = self.clock.now();
        let (mut effects, refusal) = self.alerts.take(alerts, &mut self.ledger, now);
        if let Some(refusal) = refusal {
            effects.reports.push((RefusalIssue::key(), self.refusal_issue.open(refusal.limit, now)));
        }
        (effects, refusal)
    }

    /// Opens, updates or closes an issue of the program that runs the router.
    pub(super) fn take_raised(&mut self, key: IssueKey, condition: Condition) -> Effects {
        let mut effects = Effects::default();
        if self.ledger.is_retired(key.resource()) {
            tracing::warn!(issue = key.id(), "the program has raised an issue on a retired resource, which opens none");
        } else if matches!(condition, Condition::Met(_)) && self.catalog.raised.insert(key.kind().clone()) {
            effects.changes.push(self.save_catalog());
        }
        self.findings.push(Finding::new(as_raised(key), condition, self.clock.now()));
        self.apply_findings(&mut effects);
        effects
    }

    /// Turns the reports about the router itself into events.
    pub(super) fn take_reports(&mut self, effects: &mut Effects) {
        for (key, condition) in std::mem::take(&mut effects.reports) {
            self.findings.push(Finding::new(self.own_key(key), condition, self.clock.now()));
        }
        self.apply_findings(effects);
    }

    /// Passes the time to the ledger, and to the detectors. Silence is not reported while the sources are catching up.
    pub(super) fn tick(&mut self, is_catching_up: bool, now: DateTime<Utc>) -> Effects {
        let mut effects = Effects::default();
        self.call_detectors(None, |detector, findings| {
            if !is_catching_up || !detector.reports_silence() {
                detector.tick(now, findings);
            }
        });
        if !is_catching_up {
            self.check_blind_spots(now);
            self.check_coverage(now);
            self.fallback.expire(now);
        }
        self.apply_findings(&mut effects);
        effects.add_updates(self.ledger.take_due(now));
        effects
    }

    pub(super) fn step_clock(&mut self, step: TimeDelta) {
        self.ledger.step_clock(step);
        self.alerts.step_clock(step);
        self.call_detectors(None, |detector, _| detector.step_clock(step));
    }

    /// Closes the alerts that were not sent again, and updates the issues for refused ones.
    pub(super) fn check_alerts(&mut self, now: DateTime<Utc>) -> Effects {
        let mut effects = self.alerts.check(&mut self.ledger, now);
        if self.has_own(RefusalIssue::key()) {
            effects.reports.extend(self.refusal_issue.check(now).map(|condition| (RefusalIssue::key(), condition)));
        }
        effects
    }

    /// Gives the senders time to repeat their alerts, because the router cannot receive any.
    pub(super) fn postpone_alerts(&mut self, now: DateTime<Utc>) {
        self.alerts.postpone(now);
    }

    pub(super) fn take_alert_timers(&mut self) -> AlertTimers {
        AlertTimers { alerts: self.alerts.take_unsaved(), refusal_issue: std::mem::take(&mut self.refusal_issue) }
    }

    pub(super) fn resume_alerts(&mut self, before: AlertTimers) {
        self.alerts.resume(before.alerts);
        self.refusal_issue = before.refusal_issue;
    }

    /// Returns whether an issue about the router itself is open. `key` is without the shard.
    pub(super) fn has_own(&self, key: IssueKey) -> bool {
        self.find_own(key).is_some()
    }

    pub(super) fn find_own(&self, key: IssueKey) -> Option<&IssueEvent> {
        self.ledger.find(&self.own_key(key))
    }

    /// Returns the status of each detector that has one.
    pub(super) fn rules(&mut self) -> BTreeMap<Name, RuleStatus> {
        let mut rules = BTreeMap::new();
        self.call_detectors(None, |detector, _| {
            rules.extend(detector.status().map(|status| (Name::from(detector.kind()), status)));
        });
        for (kind, status) in &mut rules {
            status.blind_spot = self.blind_spots.text(kind);
        }
        rules
    }

    pub(super) fn pending(&mut self, cluster: &Resource) -> Vec<(Name, PendingIssue)> {
        let mut all = Vec::new();
        self.call_detectors(None, |detector, _| {
            all.extend(detector.pending(cluster).into_iter().map(|pending| (Name::from(detector.kind()), pending)));
        });
        for (kind, pending) in &mut all {
            self.ledger.complete_pending(kind, pending);
        }
        all
    }

    pub(super) fn alerts(&self) -> Vec<AlertStatus> {
        self.alerts.list(&self.ledger)
    }

    pub(super) fn refused(&self) -> u64 {
        self.refused
    }

    fn own_key(&self, key: IssueKey) -> IssueKey {
        let identity = self.shard.key(key.clone(), &self.ledger);
        if identity == key { key } else { with_values_of(identity, &key) }
    }

    /// Returns the change that saves the configured and the retired resources.
    fn save_catalog(&mut self) -> Change {
        self.catalog.retired = self.retired();
        self.catalog.is_unsaved = false;
        let Catalog { retired, failure_reporters, .. } = &mut self.catalog;
        failure_reporters.retain(|(failed, _)| {
            retired
                .iter()
                .any(|(resource, why)| resource == failed && why == ControlPlaneEvent::INSTANCES_PROVISION_FAILED)
        });
        self.catalog.put(Catalog::KEY)
    }
}

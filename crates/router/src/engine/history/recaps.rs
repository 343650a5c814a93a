//! Keeps the recap of each open episode, and counts the closed ones for the review.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use foldhash::HashMap;
use tidegate_delivery::{OpenDeliveries, Recap, ReviewLog, SavedEvents, Stage, Standing, is_group, save_issue_with};
use tidegate_detect::Ledger;
use tidegate_detect::internal::UNSTABLE;
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, Name, Origin, WorstState};
use tidegate_store::{Change, StateStore, StoreError};

/// How long a new worst state waits for its save, and how many are saved in one tick.
const SAVE_AFTER: TimeDelta = TimeDelta::seconds(30);
const SAVES_PER_TICK: usize = 10;

pub(super) struct Recaps {
    /// Most alerts of other programs have none.
    open: HashMap<EpisodeId, Recap>,
    /// The episodes whose worst state has changed since their last save, with the time of the first change.
    unsaved: BTreeMap<EpisodeId, (IssueKey, DateTime<Utc>)>,
    review: ReviewLog,
}

impl Recaps {
    pub(super) async fn load(state: &dyn StateStore, saved: &mut SavedEvents) -> Result<Self, StoreError> {
        let mut recaps = Self {
            open: saved.recaps.drain().collect(),
            unsaved: BTreeMap::new(),
            review: ReviewLog::load(state).await?,
        };
        for event in saved.events.values() {
            if let Event::Issue(issue) = &**event
                && !issue.is_closed()
            {
                recaps.observe(issue);
            }
        }
        Ok(recaps)
    }

    /// Returns the change that saves an event with its recap. `standings`: those of an issue that has just closed.
    pub(super) fn save(&mut self, issue: &IssueEvent, standings: Vec<Standing>) -> Change {
        self.unsaved.remove(&issue.episode);
        if !issue.is_closed() {
            self.observe(issue);
            return save_issue_with(issue, self.open.get(&issue.episode));
        }
        let mut recap = self.open.remove(&issue.episode).unwrap_or_default();
        if !is_group(&issue.key) {
            self.add_standings(&mut recap, standings);
            self.review.add(issue, &recap);
        }
        save_issue_with(issue, Some(&recap))
    }

    /// Returns an event with the content of the worst one of its episode.
    pub(super) fn at_worst(&self, last: &IssueEvent) -> IssueEvent {
        self.open.get(&last.episode).map_or_else(|| last.clone(), |recap| recap.at_worst(last.clone()))
    }

    /// Returns the texts of the worst event of an open episode.
    pub(super) fn problem(&self, episode: EpisodeId) -> Option<WorstState> {
        let worst = self.open.get(&episode)?.worst.as_ref()?;
        let cause = worst.cause.strip_suffix(UNSTABLE).unwrap_or(&worst.cause);
        Some(WorstState {
            severity: worst.severity,
            summary: worst.summary.clone(),
            cause: cause.to_owned(),
            value: worst.value().cloned(),
        })
    }

    /// Records that an integration has received an open issue. Returns the change, if that is new.
    pub(super) fn add_notified(&mut self, issue: &IssueEvent, integration: &Name) -> Option<Change> {
        let recap = self.open.entry(issue.episode).or_default();
        recap.add_notified(integration).then(|| save_issue_with(issue, Some(recap)))
    }

    /// Forgets an acknowledgement that was refused.
    pub(super) fn forget_acknowledgement(&mut self, episode: EpisodeId) {
        self.open.entry(episode).and_modify(|recap| recap.acknowledged_at = None);
    }

    /// Adds the deliveries that the groups have forgotten, and those of removed integrations.
    pub(super) fn add_earlier_deliveries(&self, all: &mut BTreeMap<Name, OpenDeliveries>, only: Option<EpisodeId>) {
        let add = |(episode, recap): (&EpisodeId, &Recap)| {
            for integration in recap.notified() {
                all.entry(integration.clone()).or_default().add_earlier_delivery(*episode);
            }
        };
        match only {
            Some(episode) => self.open.get_key_value(&episode).into_iter().for_each(add),
            None => self.open.iter().for_each(add),
        }
    }

    /// Returns the changes of the review since the last call.
    pub(super) fn take_review(&mut self, now: DateTime<Utc>) -> Vec<Change> {
        self.review.take_changes(now)
    }

    /// Records an update that the ledger has delayed.
    pub(super) fn observe_delayed(&mut self, update: &IssueEvent) {
        self.observe(update);
        let worst = self.open.get(&update.episode).and_then(|recap| recap.worst.as_ref());
        if worst.is_some_and(|worst| worst.at == update.at) {
            self.unsaved.entry(update.episode).or_insert((update.key.clone(), update.at));
        }
    }

    /// Returns the changes that save the last events again, where such an update was the worst one.
    pub(super) fn save_delayed(
        &mut self,
        is_urgent: impl Fn(EpisodeId) -> bool,
        ledger: &Ledger,
        now: DateTime<Utc>,
    ) -> Vec<Change> {
        let mut due: Vec<_> = self.unsaved.extract_if(.., |episode, _| is_urgent(*episode)).collect();
        due.extend(
            self.unsaved.extract_if(.., |_, (_, since)| (now - *since).abs() >= SAVE_AFTER).take(SAVES_PER_TICK),
        );
        let due = due.iter().filter_map(|(_, (key, _))| ledger.find(key));
        due.map(|last| save_issue_with(last, self.open.get(&last.episode))).collect()
    }

    fn observe(&mut self, issue: &IssueEvent) {
        if issue.key.origin() != Origin::Alert || issue.acknowledgement().is_some() {
            self.open.entry(issue.episode).or_default().observe(issue);
        }
    }

    /// Completes the recap of a closed issue, and adds its recipients to the recaps of its groups.
    fn add_standings(&mut self, recap: &mut Recap, standings: Vec<Standing>) {
        let groups: Vec<EpisodeId> = standings.iter().filter_map(|standing| standing.group).collect();
        for standing in standings.into_iter().filter(|standing| standing.stage != Stage::Excluded) {
            if !recap.notified().any(|integration| *integration == standing.integration) {
                recap.deliveries.push(standing);
            }
        }
        for group in groups {
            let Some(of_group) = self.open.get_mut(&group) else { continue };
            for integration in recap.notified() {
                of_group.add_notified(integration);
            }
        }
    }
}

//! Records the acknowledgements for the story of an issue, and measures the times to acknowledge and to resolve.

use std::collections::{BTreeMap, HashMap};

use chrono::{DateTime, Utc};
use tidegate_delivery::{ClusterLog, Events, StoryLog, is_group};
use tidegate_event::{Acknowledgement, EpisodeId, Event, IssueEvent, Severity};
use tidegate_store::{Change, StateStore, StoreError};

use crate::ResponseTimes;

pub(super) struct Stories {
    pub(super) log: StoryLog,
    pub(super) clusters: ClusterLog,
    /// The acknowledgement and the severity in the last event of each acknowledged episode.
    acknowledged: HashMap<EpisodeId, (Acknowledgement, Severity)>,
    pub(super) times_to_acknowledge: BTreeMap<Severity, ResponseTimes>,
    pub(super) times_to_resolve: BTreeMap<Severity, ResponseTimes>,
}

impl Stories {
    pub(super) async fn load(state: &dyn StateStore, events: &Events) -> Result<Self, StoreError> {
        // Prometheus misses the first increase of a series that did not exist before.
        let times = BTreeMap::from(Severity::ALL.map(|severity| (severity, ResponseTimes::default())));
        let log = StoryLog::load(state).await?;
        let mut stories = Self {
            log,
            clusters: ClusterLog::load(state).await?,
            acknowledged: HashMap::new(),
            times_to_acknowledge: times.clone(),
            times_to_resolve: times,
        };
        for event in events.values() {
            if let Event::Issue(issue) = &**event {
                stories.remember(issue);
            }
        }
        Ok(stories)
    }

    /// Returns the record to save with an event, if its acknowledgement has changed.
    pub(super) fn observe(&mut self, issue: &IssueEvent, now: DateTime<Utc>) -> Option<Change> {
        let before = self.remember(issue);
        // The members of a group are measured.
        let is_measured = !is_group(&issue.key);
        if issue.is_closed() {
            if is_measured {
                self.times_to_resolve.entry(issue.severity).or_default().add(issue.at - issue.opened_at);
            }
            return None;
        }
        let Some(given) = issue.acknowledgement() else {
            let (given, severity) = before?;
            let cause = match given.until {
                _ if issue.severity > severity => "the severity has risen",
                Some(until) if until <= now => "its time has passed",
                _ => "",
            };
            return Some(self.log.unacknowledged(issue.episode, "", cause, now));
        };
        if before.is_some_and(|(before, _)| before == *given) {
            return None;
        }
        if is_measured && !self.log.was_acknowledged(issue.episode) {
            self.times_to_acknowledge.entry(issue.severity).or_default().add(now - issue.opened_at);
        }
        Some(self.log.acknowledged(issue.episode, given, now))
    }

    /// Records who has taken an acknowledgement back. Call it before the event is observed.
    pub(super) fn take_back(&mut self, episode: EpisodeId, author: &str, now: DateTime<Utc>) -> Change {
        self.acknowledged.remove(&episode);
        self.log.unacknowledged(episode, author, "", now)
    }

    /// Deletes the record of a change that was refused. Call it before the event that undoes the change is observed.
    pub(super) fn undo(&mut self, restored: &IssueEvent) -> Option<Change> {
        self.remember(restored);
        self.log.forget_last(restored.episode)
    }

    /// Stores the acknowledgement of an event, and returns the previous one.
    fn remember(&mut self, issue: &IssueEvent) -> Option<(Acknowledgement, Severity)> {
        match issue.acknowledgement().filter(|_| !issue.is_closed()) {
            Some(given) => self.acknowledged.insert(issue.episode, (given.clone(), issue.severity)),
            None => self.acknowledged.remove(&issue.episode),
        }
    }
}

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::{EpisodeId, Event, IssueKey, Name, Resource};
use tidegate_store::{Position, Space, StateStore, StoreError};

use super::format_1::{KeyRecord, Lane};
use crate::Integration;
use crate::lane::{AlertLane, Stamp, Subject, alerts_key};
use crate::pipeline::Singles;
use crate::saved::record::Record;

/// Reads a journal for one integration.
#[derive(Debug)]
pub(crate) struct JournalLane {
    pub(crate) alerts: AlertLane,
    /// Events before this position are known.
    pub(crate) position: Position,
    /// Issue events before this position are known.
    issues_from: Position,
    /// The same for single issues and notifications.
    known: HashMap<Subject, Position>,
    /// The episodes whose end was sent.
    closed: HashSet<EpisodeId>,
}

impl JournalLane {
    pub(crate) fn new(alerts: AlertLane, position: Position, issues_from: Position) -> Self {
        Self { alerts, position, issues_from, known: HashMap::new(), closed: HashSet::new() }
    }

    /// Restores the lane of an integration; `None` if it had none.
    pub(super) async fn load(
        state: &dyn StateStore,
        integration: &Integration,
        end: Position,
        now: DateTime<Utc>,
    ) -> Result<Option<Self>, StoreError> {
        let name = integration.name();
        let profile = integration.sink().profile();
        let is_here = |lane: &Lane| lane.destination == *profile.destination();
        let (position, issues_from) = match Lane::find(state, &alerts_key(name)).await?.filter(is_here) {
            Some(lane) => (lane.position, lane.since),
            // A change to this destination was not complete. It gets all notifications since then, and the open issues.
            None => match Lane::find(state, &format!("{name}/next")).await?.filter(is_here) {
                Some(next) => (next.position, end),
                None => return Ok(None),
            },
        };
        let subscription = integration.subscription().clone();
        let alerts = AlertLane::new(name.clone(), subscription, profile, integration.policy())
            .into_standalone(Singles::default());
        let mut lane = Self::new(alerts, position, issues_from);
        for (key, bytes) in state.load(Space::Key, &key_prefix(name, profile.destination())).await? {
            match KeyRecord::read(&key, &bytes) {
                Ok(record) => lane.restore(&record, now),
                Err(error) => tracing::error!(integration = %name, error = &error as &dyn std::error::Error,
                    "a delivery record is unreadable; its issue may be sent again"),
            }
        }
        Ok(Some(lane))
    }

    pub(crate) fn restore(&mut self, record: &KeyRecord, now: DateTime<Utc>) {
        let subject = record.subject();
        self.closed.extend(record.closed());
        self.known.insert(subject.clone(), record.from);
        for (episode, delivered, waiting) in record.episodes(self.alerts.destination()) {
            self.alerts.outbox.restore_episode(subject.clone(), episode, delivered, waiting, now);
        }
        self.alerts.run_standalone(now);
    }

    /// Offers an event of the journal, unless it is known.
    pub(crate) fn read(&mut self, position: Position, event: &Arc<Event>, now: DateTime<Utc>) {
        let (Some(subject), stamp) = (Subject::of(event), Stamp::of(event)) else { return };
        let from = if matches!(subject, Subject::Issue(_)) { self.issues_from } else { Position::START };
        let from = from.max(self.position).max(self.known.get(&subject).copied().unwrap_or_default());
        // It was sent before the journal had it.
        let is_known = self.alerts.outbox.last_order(&subject, stamp.episode).is_some_and(|order| order >= stamp.order);
        if position >= from && !is_known && !self.closed.contains(&stamp.episode) {
            self.alerts.offer(event, now);
        }
    }
}

/// Returns the start of the keys of all records of an integration and destination.
fn key_prefix(integration: &str, destination: &Name) -> String {
    format!("{integration}/{}/", IssueKey::new("", Resource::new().with_part(destination.clone())).id())
}

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::{EpisodeId, Event, IssueKey, Name, Resource};
use tidegate_store::{Position, Space, StateStore, StoreError};

use super::format_1::{KeyRecord, Lane};
use crate::Integration;
use crate::lane::{AlertLane, Stamp, Subject, alerts_key};
use crate::pipeline::{Placement, Singles};
use crate::saved::record::Record;

/// Reads a journal for one integration.
#[derive(Debug)]
pub(super) struct JournalLane {
    pub(super) alerts: AlertLane,
    /// Decides on the issues. The saved outbox must not have a close that needs no message.
    singles: Singles,
    /// Events before this position are known.
    position: Position,
    /// Issue events before this position are known.
    issues_from: Position,
    /// The same for single issues and notifications.
    known: HashMap<Subject, Position>,
    /// The episodes whose end was sent.
    closed: HashSet<EpisodeId>,
}

impl JournalLane {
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
        let alerts = AlertLane::new(name.clone(), subscription, profile, integration.policy());
        let singles = Singles::default();
        let mut lane = Self { alerts, singles, position, issues_from, known: HashMap::new(), closed: HashSet::new() };
        for (key, bytes) in state.load(Space::Key, &key_prefix(name, profile.destination())).await? {
            match KeyRecord::read(&key, &bytes) {
                Ok(record) => lane.restore(&record, now),
                Err(error) => tracing::error!(integration = %name, error = &error as &dyn std::error::Error,
                    "a delivery record is unreadable; its issue may be sent again"),
            }
        }
        Ok(Some(lane))
    }

    fn restore(&mut self, record: &KeyRecord, now: DateTime<Utc>) {
        let subject = record.subject();
        self.closed.extend(record.closed());
        self.known.insert(subject.clone(), record.from);
        for (episode, delivered, waiting) in record.episodes(self.alerts.destination()) {
            self.alerts.outbox.restore_episode(subject.clone(), episode, delivered, waiting, now);
        }
        let AlertLane { outbox, subscription, .. } = &mut self.alerts;
        self.singles.decide_due(&outbox.take_progressed(), subscription, outbox, now);
    }

    /// Offers an event of the journal, unless it is known.
    pub(super) fn read(&mut self, position: Position, event: &Arc<Event>, now: DateTime<Utc>) {
        let (Some(subject), stamp) = (Subject::of(event), Stamp::of(event)) else { return };
        let from = if matches!(subject, Subject::Issue(_)) { self.issues_from } else { Position::START };
        let from = from.max(self.position).max(self.known.get(&subject).copied().unwrap_or_default());
        // It was sent before the journal had it.
        let is_known = self.alerts.outbox.last_order(&subject, stamp.episode).is_some_and(|order| order >= stamp.order);
        if position >= from && !is_known && !self.closed.contains(&stamp.episode) {
            self.offer(event, now);
        }
    }

    /// Format 1 had no groups, so each issue is a single one.
    fn offer(&mut self, event: &Arc<Event>, now: DateTime<Utc>) {
        let Event::Issue(issue) = &**event else { return self.alerts.offer(event, now) };
        if self.alerts.takes(event) {
            let AlertLane { outbox, subscription, .. } = &mut self.alerts;
            let timing = subscription.timing(outbox.policy(), issue);
            Singles::put(event, &timing, outbox, now);
            self.singles.update(event, Placement { timing, ..Placement::default() }, outbox, now);
        }
    }
}

/// Returns the start of the keys of all records of an integration and destination.
fn key_prefix(integration: &str, destination: &Name) -> String {
    format!("{integration}/{}/", IssueKey::new("", Resource::new().with_part(destination.clone())).id())
}

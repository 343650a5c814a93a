//! Delivers past events again.

use std::collections::HashMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_base::Random;
use tidegate_event::{Event, EventKind, Name, time};
use tidegate_store::{EventLog, Position, Space, StateStore, StoreError};

use crate::error::store_error;
use crate::lane::{DeadLetter, LaneRecord, Subject, alerts_key};
use crate::saved::events::SavedEvents;
use crate::saved::logs::{end_of, look_through};
use crate::saved::reader::Records;
use crate::saved::record::Record;
use crate::{Events, Integration, RouterError};

/// The request to deliver the events since a time again.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Replay {
    #[serde(with = "time")]
    /// The time since which events are delivered again.
    pub since: DateTime<Utc>,
    /// The ids of the new deliveries are derived from it.
    pub salt: u64,
}

impl Record for Replay {
    const SPACE: Space = Space::Lane;
}

impl Replay {
    /// Returns the key of the request for an integration.
    pub fn key(integration: &str) -> String {
        format!("{integration}/replay")
    }
}

/// The events of a replay.
#[derive(Debug)]
pub struct Replayed {
    /// The request.
    pub request: Replay,
    /// Issues and notifications.
    pub events: Vec<Arc<Event>>,
    /// The first log record or sample, and the end of the log.
    pub lines: Option<(Position, Position)>,
    /// The requested dead letters.
    pub letters: Vec<DeadLetter>,
}

impl Replayed {
    /// Reads the events for `integration`. This can take long. `cursor`: the position that it has delivered.
    ///
    /// # Errors
    /// When a store cannot be read.
    pub async fn read(
        request: Replay,
        integration: Name,
        state: Arc<dyn StateStore>,
        bulk: Arc<dyn EventLog>,
        cursor: Option<Position>,
    ) -> Result<Self, StoreError> {
        let started_at = LaneRecord::find(&*state, &alerts_key(&integration)).await?;
        let started_at = started_at.and_then(|record| record.started_at);
        let events = latest(SavedEvents::load(&*state).await?.events, request.since, started_at);
        let letters = state.load(Space::DeadLetter, &format!("{integration}/")).await?;
        let mut lines = None;
        if let Some(cursor) = cursor
            && let Some(first) = first_since(&*bulk, request.since, cursor).await?
        {
            lines = Some((first, end_of(&*bulk).await?));
        }
        Ok(Self { request, events, lines, letters: DeadLetter::requested(&letters) })
    }
}

/// The events that a replay would send.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct ReplayPlan {
    /// The last event of each issue and the last revision of each notification, oldest first.
    pub events: Vec<Arc<Event>>,
    /// The number of log records.
    pub logs: u64,
    /// The number of samples.
    pub metrics: u64,
    /// The time of the oldest issue or notification, and of the oldest event in the bulk log. Nothing older can be
    /// replayed.
    pub held_since: [Option<DateTime<Utc>>; 2],
}

impl Records {
    /// Returns what [`replay`](Records::replay) would send to `integration` now. The first argument has no effect any more.
    ///
    /// # Errors
    /// When a store cannot be read.
    pub async fn plan_replay(
        &self,
        _journal: &dyn EventLog,
        bulk: &dyn EventLog,
        integration: &Integration,
        since: DateTime<Utc>,
    ) -> Result<ReplayPlan, RouterError> {
        let failed = |error| store_error("cannot read the events to send again", error);
        let name = integration.name();
        let profile = integration.sink().profile();
        let subscription = integration.subscription().clone().limited_to(profile.kinds());
        let events = SavedEvents::load(&**self.state()).await.map_err(failed)?.events;
        let oldest = events.values().map(|event| event.at()).min();
        let lane = LaneRecord::find(&**self.state(), &alerts_key(name)).await.map_err(failed)?;
        let mut events = latest(events, since, lane.and_then(|lane| lane.started_at));
        events.retain(|event| integration.excludes(event).is_none());
        let mut plan = ReplayPlan { events, held_since: [oldest, None], ..ReplayPlan::default() };
        let end = end_of(bulk).await.map_err(failed)?;
        let count = |_, event: &Arc<Event>| {
            plan.held_since[1].get_or_insert(event.at());
            if integration.has_batch_lane() && event.at() >= since && subscription.takes(name, event) {
                *(if event.kind() == EventKind::Log { &mut plan.logs } else { &mut plan.metrics }) += 1;
            }
            true
        };
        look_through(bulk, Position::START, end, count).await.map_err(failed)?;
        Ok(plan)
    }

    /// Requests a replay of everything since a time. A running router starts it with
    /// `Handle::replay`, others do at their next start.
    ///
    /// The integration receives the current state of each issue and the last revision of each notification, never
    /// earlier ones. Logs and metrics are sent again as far as the bulk log still has them. All are new deliveries,
    /// with ids derived from `random`.
    ///
    /// # Errors
    /// When the request cannot be saved.
    pub async fn replay(
        &self,
        integration: &str,
        since: DateTime<Utc>,
        random: &mut Random,
    ) -> Result<(), RouterError> {
        let replay = Replay { since: time::truncate(since), salt: random.below(u64::MAX) | 1 };
        let failed = |error| store_error("cannot save the request to send events again", error);
        self.state().save(&[replay.put(Replay::key(integration))]).await.map_err(failed)
    }
}

/// Returns the last event since a time of each issue and notification, oldest first. Issues that closed before
/// `started_at` are unknown to the integration.
fn latest(events: Events, since: DateTime<Utc>, started_at: Option<DateTime<Utc>>) -> Vec<Arc<Event>> {
    let is_open = |event: &Event| matches!(event, Event::Issue(issue) if !issue.is_closed());
    let mut last: HashMap<Subject, Arc<Event>> = HashMap::new();
    for event in events.into_values() {
        let Some(subject) = Subject::of(&event) else { continue };
        let known = last.entry(subject).or_insert_with(|| Arc::clone(&event));
        // An issue has one open episode at most.
        if (is_open(&event), event.at()) > (is_open(known), known.at()) {
            *known = event;
        }
    }
    let is_unknown = |event: &Event| matches!(event, Event::Issue(issue) if issue.is_closed() && started_at.is_some_and(|start| issue.at < start));
    let mut events: Vec<Arc<Event>> =
        last.into_values().filter(|event| event.at() >= since && !is_unknown(event)).collect();
    // Events of the same time need an order too, so that a replay can be repeated.
    events.sort_by_cached_key(|event| (event.at(), format!("{event:?}")));
    events
}

/// Returns the position of the first event since a time, if it is before `before`.
async fn first_since(
    log: &dyn EventLog,
    since: DateTime<Utc>,
    before: Position,
) -> Result<Option<Position>, StoreError> {
    let mut first = None;
    let find = |position, event: &Arc<Event>| {
        first = (event.at() >= since).then_some(position);
        first.is_none()
    };
    look_through(log, Position::START, before, find).await?;
    Ok(first)
}

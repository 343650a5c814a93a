//! What the stores contain about issues and positions.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::Deserialize;
use tidegate_event::internal::{Owner, without_text};
use tidegate_event::{EpisodeId, Event, IssueEvent, Name, Notification};
use tidegate_sink::{Delivery, DeliveryId};
use tidegate_store::{Change, EventLog, Position, Space};

use crate::error::store_error;
use crate::lane::{
    Delivered, ISSUES, LaneRecord, NOTIFICATIONS, Stamp, Subject, Waiting, alerts_key, batch_key, closed_by_hand,
    read_episode,
};
use crate::pipeline::Chain;
use crate::saved::events::{SavedEvents, find_issue};
use crate::saved::logs::{end_of, look_through};
use crate::saved::migrate::{BOOK, Converted, NOTE};
use crate::saved::notifications::NotificationRecord;
use crate::saved::reader::Records;
use crate::saved::record::Record;
use crate::{Attempt, History, RouterError};

/// The positions in a record of any kind.
#[derive(Deserialize)]
struct Positions {
    #[serde(default)]
    position: Option<Position>,
    #[serde(default)]
    from: Option<Position>,
}

impl Records {
    /// Returns the highest positions in the journal and in the bulk log that the records refer to. If log files were
    /// lost, a new log must continue after these positions, or the integrations skip its events.
    ///
    /// Only state of format 1 refers to the journal.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn farthest(&self) -> Result<[Position; 2], RouterError> {
        let [mut journal, mut bulk] = [Position::START; 2];
        let records = [(Space::Lane, ""), (Space::Key, ""), (Space::Snapshot, BOOK), (Space::Snapshot, NOTE)];
        for (space, prefix) in records {
            let failed = |error| store_error("cannot read the positions in the logs", error);
            for (key, bytes) in self.state().load(space, prefix).await.map_err(failed)? {
                // Unreadable records are reported when they are used.
                let Ok(found) = serde_json::from_slice::<Positions>(&bytes) else { continue };
                if space == Space::Lane && key.contains("/batch/") {
                    // A position from a shared state, which may belong to the log of another machine.
                    continue;
                }
                let is_of_bulk = space == Space::Lane && key.ends_with(&batch_key(""));
                let farthest = if is_of_bulk { &mut bulk } else { &mut journal };
                *farthest = [found.position, found.from].into_iter().flatten().fold(*farthest, Position::max);
            }
        }
        Ok([journal, bulk])
    }

    /// Returns whether a router has converted the journal of format 1, so that it can
    /// be deleted.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn has_converted_journal(&self) -> Result<bool, RouterError> {
        let converted = Converted::find(&**self.state(), Converted::KEY).await;
        Ok(converted.map_err(|error| store_error("cannot read the state", error))?.is_some())
    }

    /// Returns the time from which `escalate_after` counts for an open issue. If it flaps, that is in an earlier episode.
    ///
    /// # Errors
    /// When the store cannot be read.
    #[doc(hidden)]
    pub async fn escalation_start(&self, issue: &IssueEvent) -> Result<DateTime<Utc>, RouterError> {
        let last = Chain::find(&**self.state(), &Chain::name(&issue.key)).await;
        let last = last.map_err(|error| store_error("cannot read the start of an escalation", error))?;
        Ok(Chain::start(last.as_ref(), issue))
    }

    /// Returns the deliveries that close the open alerts of each integration, also of integrations that were removed from the
    /// configuration.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn open_alerts(&self, now: DateTime<Utc>) -> Result<BTreeMap<Name, Vec<Delivery>>, RouterError> {
        let failed = |error| store_error("cannot read the open alerts", error);
        let events = SavedEvents::load_issues(&**self.state()).await.map_err(failed)?;
        let mut alerts: BTreeMap<Name, Vec<Delivery>> = BTreeMap::new();
        for (key, bytes) in self.state().load(Space::Key, "").await.map_err(failed)? {
            let Some((integration, name)) = key.split_once('/') else { continue };
            let Some(Event::Issue(issue)) = events.get(name).map(|event| &**event) else { continue };
            let (delivered, _) = read_episode(&key, &bytes, &events[name]).map_err(failed)?;
            if !delivered.is_seen {
                continue;
            }
            let id = DeliveryId::new(integration, &format!("close/{}", issue.episode));
            let mut closing = closed_by_hand(&issue.seen_by(&Owner::Operator).for_pager(), now);
            closing.key = delivered.alert_key(&closing.key);
            let closing = if delivered.is_inherited { without_text(&closing) } else { closing };
            let delivery = Delivery::new(id, Arc::new(closing.into())).with_maybe_applied();
            let delivery = Delivery { prior: delivered.receipt, ..delivery };
            alerts.entry(integration.into()).or_default().push(delivery);
        }
        Ok(alerts)
    }

    /// Returns whether the alerts of an integration stay open after its removal.
    #[doc(hidden)]
    pub async fn keeps_alerts(&self, integration: &str) -> bool {
        let lane = LaneRecord::find(&**self.state(), &alerts_key(integration)).await;
        lane.ok().flatten().is_none_or(|lane| lane.keeps_alerts())
    }

    /// Deletes the record of an [open alert](Self::open_alerts) that was closed. Call it only while no router uses the store.
    ///
    /// # Errors
    /// When the store cannot be written.
    pub async fn forget_alert(&self, integration: &str, alert: &Delivery) -> Result<(), RouterError> {
        let Event::Issue(issue) = &*alert.event else { return Ok(()) };
        let deletion = Change::delete(Space::Key, format!("{integration}/{ISSUES}{}", issue.episode));
        let saved = self.state().save(&[deletion]).await;
        saved.map_err(|error| store_error("cannot delete the record of an alert", error))
    }

    /// Returns the events of the issues that `wanted` selects, by episode and in order: the last event of each episode of
    /// the last seven days, and the events in `journal`, which is part of state of format 1.
    ///
    /// # Errors
    /// When the store or the journal cannot be read.
    pub async fn issues(
        &self,
        journal: &dyn EventLog,
        wanted: impl Fn(&IssueEvent) -> bool,
    ) -> Result<BTreeMap<EpisodeId, Vec<IssueEvent>>, RouterError> {
        let failed = |error| store_error("cannot read the issues", error);
        let mut found: BTreeMap<EpisodeId, BTreeMap<u32, IssueEvent>> = BTreeMap::new();
        let mut add = |event: &Event| {
            if let Event::Issue(issue) = event
                && wanted(issue)
            {
                found.entry(issue.episode).or_default().insert(issue.sequence, (**issue).clone());
            }
        };
        let end = end_of(journal).await.map_err(failed)?;
        let look = |_, event: &Arc<Event>| {
            add(event);
            true
        };
        look_through(journal, Position::START, end, look).await.map_err(failed)?;
        SavedEvents::load_issues(&**self.state()).await.map_err(failed)?.values().for_each(|event| add(event));
        Ok(found.into_iter().map(|(episode, events)| (episode, events.into_values().collect())).collect())
    }

    /// Returns the last event of an episode; `None` if the episode is unknown or closed for more than seven days.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn issue(&self, episode: EpisodeId) -> Result<Option<IssueEvent>, RouterError> {
        let found = find_issue(&**self.state(), episode).await;
        found.map_err(|error| store_error("cannot read the issue", error))
    }

    /// Returns the attempts to deliver an issue or a notification to an integration, oldest first: the first 5, the first
    /// accepted one and the last 15, for seven days.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn attempts(&self, integration: &str, event: &Event) -> Result<Vec<Attempt>, RouterError> {
        let Some(subject) = Subject::of(event) else { return Ok(Vec::new()) };
        let prefix = format!("{integration}/{}/", subject.record(Stamp::of(event).episode));
        let records = self.load(Space::History, &prefix).await?;
        // `history` reports unreadable records.
        Ok(History::read(&records, |_| true).attempts.remove(integration).unwrap_or_default())
    }

    /// Returns whether an integration receives an issue only as a part of the [digest](crate::ISSUE_DIGEST), because many
    /// issues opened at once.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn is_in_digest(&self, integration: &str, event: &Event) -> Result<bool, RouterError> {
        Ok(self.episode(integration, event).await?.is_some_and(|(delivered, _)| delivered.in_digest))
    }

    /// Returns whether an integration holds back an issue that it has never sent: because of a mute, because another alert
    /// covers the same incident, or because the problem has ended during such a hold.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn is_held(&self, integration: &str, event: &Event) -> Result<bool, RouterError> {
        let episode = self.episode(integration, event).await?;
        Ok(episode.is_some_and(|(delivered, waiting)| waiting.is_some() && !delivered.is_seen))
    }

    async fn episode(
        &self,
        integration: &str,
        event: &Event,
    ) -> Result<Option<(Delivered, Option<Waiting>)>, RouterError> {
        let Some(subject) = Subject::of(event) else { return Ok(None) };
        let key = format!("{integration}/{}", subject.record(Stamp::of(event).episode));
        let failed = |error| store_error("cannot read the deliveries", error);
        let records = self.state().load(Space::Key, &key).await.map_err(failed)?;
        let Some((key, bytes)) = records.first() else { return Ok(None) };
        read_episode(key, bytes, &Arc::new(event.clone())).map(Some).map_err(failed)
    }

    /// Returns the last revisions of up to 65,536 notifications, newest first.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn notifications(&self) -> Result<Vec<Notification>, RouterError> {
        let failed = |error| store_error("cannot read the notifications", error);
        let records = NotificationRecord::readable(self.state(), NOTIFICATIONS).await.map_err(failed)?;
        let mut notifications: Vec<_> = records.into_iter().filter_map(|(_, record)| record.notification).collect();
        notifications.sort_by(|one, other| (other.at, &other.id).cmp(&(one.at, &one.id)));
        Ok(notifications)
    }
}

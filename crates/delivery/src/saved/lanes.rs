//! Loads and deletes the saved deliveries of an integration.

use std::cmp::Reverse;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use tidegate_store::{Change, EventLog, Space, StateStore, StoreError};

use crate::handover::Handover;
use crate::lane::{AlertLane, BatchLane, LaneRecord, alerts_key, batch_key, shared_batch_key};
use crate::pipeline::Singles;
use crate::saved::logs::end_of;
use crate::saved::record::Record;
use crate::{DeadLetter, Events, Integration, RemovedIntegrations, Retention};

/// The most positions in the bulk logs of other machines that a shared state keeps for an integration.
const MAX_OTHER_LOGS: usize = 7;

/// The spaces in which a key starts with the name of an integration.
pub const INTEGRATION_SPACES: [Space; 4] = [Space::Lane, Space::Key, Space::History, Space::DeadLetter];

/// The saved deliveries of an integration.
#[derive(Debug)]
pub struct SavedLanes {
    /// The issues and notifications.
    pub alerts: AlertLane,
    /// The limits of the dead letters and of the history.
    pub retention: Retention,
    /// The dead letters whose retry was requested.
    pub letters: Vec<DeadLetter>,
    /// Whether the integration had this destination before.
    pub is_known: bool,
    /// Whether the integration had another destination or owner before.
    pub is_moved: bool,
}

impl SavedLanes {
    /// Gives an integration its saved destination if its own is unknown, so that it keeps its alerts.
    ///
    /// # Errors
    /// When the state cannot be read.
    #[doc(hidden)]
    pub async fn locate(state: &dyn StateStore, integration: Integration) -> Result<Integration, StoreError> {
        if integration.profile().is_destination_known() {
            return Ok(integration);
        }
        Ok(match LaneRecord::find(state, &alerts_key(integration.name())).await? {
            Some(saved) => integration.or_destination(saved.destination),
            None => integration,
        })
    }

    /// Loads the deliveries, and adds the changes that this causes. Also returns the issues for `RecipientState::resume`.
    /// `is_changing`: whether earlier changes of them are not saved yet.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub async fn load(
        state: &dyn StateStore,
        integration: &Integration,
        events: &Events,
        removed: &mut RemovedIntegrations,
        mut is_changing: bool,
        now: DateTime<Utc>,
        changes: &mut Vec<Change>,
    ) -> Result<(Self, Singles), StoreError> {
        let name = integration.name();
        let prefix = format!("{name}/");
        let mut saved = LaneRecord::find(state, &alerts_key(name)).await?;
        let mut records = state.load(Space::Key, &prefix).await?;
        let letters = state.load(Space::DeadLetter, &prefix).await?;
        let mut retention = Retention::default();
        retention.restore(Space::DeadLetter, &letters);
        retention.restore(Space::History, &state.load(Space::History, &prefix).await?);
        if saved.is_some() {
            removed.remove(name);
        } else if let Some((lane, renamed)) = removed.take_over(state, integration, changes).await? {
            saved = Some(LaneRecord {
                address_hash: lane.address_hash,
                scope: lane.scope,
                id_salt: lane.id_salt,
                unproven: lane.unproven,
                ..LaneRecord::of(integration)
            });
            records = renamed;
            is_changing = true;
        }
        let mut alerts = new_lane(integration);
        let mut singles = Singles::default();
        let is_moved = has_moved(saved.as_ref(), integration);
        let is_known = saved.is_some() && !is_moved;
        if !is_moved && let Some(record) = saved.take() {
            for error in alerts.restore(&records, events, now) {
                tracing::error!(integration = %name, error = &error as &dyn std::error::Error,
                    "a delivery record is unreadable; its issue may be sent again");
            }
            singles = Singles::resume(events, &mut alerts, now);
            alerts.set_record(record);
            changes.extend(alerts.hand_over(integration, events.values().cloned(), now));
            if is_changing {
                changes.extend(alerts.saved.as_ref().map(|record| record.put(alerts_key(name))));
                alerts.outbox.save_all();
            }
        } else {
            // The alerts in another destination stay as they are, but the events that wait for it go to this one.
            if is_moved {
                let mut former = new_lane(integration);
                former.saved = saved;
                former.restore(&records, events, now);
                // This drops the closes that need no message.
                Singles::resume(events, &mut former, now);
                alerts.take_waiting(&former, integration, now);
            }
            start(&mut alerts, integration, records, now, changes);
        }
        alerts.outbox.avoid_ids(removed.ids_of_other_keys(integration));
        Ok((Self { alerts, retention, letters: DeadLetter::requested(&letters), is_known, is_moved }, singles))
    }

    /// Like [`load`](Self::load), for an integration that does not continue its running lane.
    /// The retention is empty, because the running one continues. `durable` is the `state` without its unsaved changes.
    ///
    /// # Errors
    /// When the state cannot be read.
    #[doc(hidden)]
    pub async fn load_without_alerts(
        state: &dyn StateStore,
        durable: &dyn StateStore,
        integration: &Integration,
        removed: &RemovedIntegrations,
        now: DateTime<Utc>,
        changes: &mut Vec<Change>,
    ) -> Result<(Self, Singles), StoreError> {
        let prefix = format!("{}/", integration.name());
        let letters = state.load(Space::DeadLetter, &prefix).await?;
        let saved = LaneRecord::find(durable, &alerts_key(integration.name())).await?;
        let is_moved = has_moved(saved.as_ref(), integration);
        let mut alerts = new_lane(integration);
        start(&mut alerts, integration, state.load(Space::Key, &prefix).await?, now, changes);
        alerts.outbox.avoid_ids(removed.ids_of_other_keys(integration));
        let letters = DeadLetter::requested(&letters);
        Ok((Self { alerts, retention: Retention::default(), letters, is_known: false, is_moved }, Singles::default()))
    }
}

fn has_moved(saved: Option<&LaneRecord>, integration: &Integration) -> bool {
    saved.is_some_and(|saved| !Handover { saved, integration }.continues())
}

fn new_lane(integration: &Integration) -> AlertLane {
    let (name, subscription) = (integration.name().clone(), integration.subscription().clone());
    AlertLane::new(name, subscription, integration.profile(), integration.policy())
}

/// Gives a new lane its record, and deletes the `records` of the former one.
fn start(
    lane: &mut AlertLane,
    integration: &Integration,
    records: Vec<(String, Bytes)>,
    now: DateTime<Utc>,
    changes: &mut Vec<Change>,
) {
    changes.extend(records.into_iter().map(|(key, _)| Change::delete(Space::Key, key)));
    let record = lane.saved.insert(LaneRecord { started_at: Some(now), ..LaneRecord::of(integration) });
    changes.push(record.put(alerts_key(integration.name())));
}

impl BatchLane {
    /// Loads the lane for logs and metrics, at its saved position or at the end of the log. Adds the changes that this
    /// causes. Returns `None` if the integration accepts neither.
    ///
    /// # Errors
    /// When a store cannot be read.
    #[doc(hidden)]
    pub async fn load(
        state: &dyn StateStore,
        (bulk, bulk_number): (&dyn EventLog, u64),
        integration: &Integration,
        now: DateTime<Utc>,
        changes: &mut Vec<Change>,
    ) -> Result<Option<Self>, StoreError> {
        let name = integration.name().clone();
        let profile = integration.profile();
        let records = state.load(Space::Lane, &batch_key(&name)).await?;
        let read = |(key, bytes): &(String, Bytes)| Ok((key.clone(), LaneRecord::read(key, bytes)?));
        let mut records = records.iter().map(read).collect::<Result<Vec<_>, StoreError>>()?;
        if !integration.has_batch_lane() {
            changes.extend(records.into_iter().map(|(key, _)| Change::delete(Space::Lane, key)));
            return Ok(None);
        }
        let is_shared = integration.is_in_shard();
        let key = if is_shared { shared_batch_key(&name, bulk_number) } else { batch_key(&name) };
        // After an import or export, the position in this log has the other kind of key.
        let is_own = |(found, record): &mut (String, LaneRecord)| *found == key || record.log == Some(bulk_number);
        let own: Vec<_> = records.extract_if(.., is_own).collect();
        records.sort_by_key(|(_, record)| Reverse(record.started_at));
        let old = records.iter().skip(if is_shared { MAX_OTHER_LOGS } else { 0 }).chain(&own);
        changes.extend(old.filter(|(old, _)| *old != key).map(|(old, _)| Change::delete(Space::Lane, old.clone())));
        let saved = own.into_iter().map(|(_, record)| record).max_by_key(|record| record.log == Some(bulk_number));
        let end = end_of(bulk).await?;
        // A log in memory starts again after a restart.
        let record = saved.filter(|saved| saved.position <= end);
        let record = record.unwrap_or_else(|| LaneRecord::new(end, profile.destination().clone()));
        let record = LaneRecord { log: Some(bulk_number), started_at: is_shared.then_some(now), ..record };
        // It may just have been deleted, with an integration of this name.
        changes.push(record.put(key.clone()));
        let subscription = integration.subscription().clone();
        let policy = integration.policy();
        let lane = Self::resume(name, subscription, profile, policy, record.position, end);
        Ok(Some(lane.of_log(bulk_number, record.rewound).saved_as(key, record.started_at)))
    }
}

/// Returns the deletion of everything saved for an integration.
///
/// # Errors
/// When the state cannot be read.
pub async fn deletions(state: &dyn StateStore, integration: &str) -> Result<Vec<Change>, StoreError> {
    let mut changes = Vec::new();
    for space in INTEGRATION_SPACES {
        let records = state.load(space, &format!("{integration}/")).await?;
        changes.extend(records.into_iter().map(|(key, _)| Change::delete(space, key)));
    }
    Ok(changes)
}

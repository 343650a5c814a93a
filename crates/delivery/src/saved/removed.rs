use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tidegate_event::{EpisodeId, Event, Name};
use tidegate_store::{Change, Space, StateStore, StoreError};

use crate::lane::{ISSUES, LaneRecord, alerts_key};
use crate::saved::reader::owner;
use crate::saved::record::Record;
use crate::{Events, Integration};

/// Integrations that were removed from the configuration. Their alerts may still be open, so their deliveries stay saved
/// until an integration with the same name or destination closes them.
#[derive(Debug, Default)]
pub struct RemovedIntegrations {
    /// The records of the lanes and the known episodes, by integration.
    integrations: BTreeMap<Name, (LaneRecord, BTreeSet<EpisodeId>)>,
}

impl RemovedIntegrations {
    /// Finds the removed integrations with deliveries of known issues. Adds the deletion of the remaining state of all
    /// others, except for their dead letters.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub async fn find(
        state: &dyn StateStore,
        integrations: &[Integration],
        events: &Events,
        changes: &mut Vec<Change>,
    ) -> Result<Self, StoreError> {
        let is_removed = |key: &str| integrations.iter().all(|one| **one.name() != *owner(key));
        let mut open: BTreeMap<Name, BTreeSet<EpisodeId>> = BTreeMap::new();
        for (key, _) in state.load(Space::Key, "").await?.into_iter().filter(|(key, _)| is_removed(key)) {
            let name = key.split_once('/').map(|(_, name)| name).filter(|name| name.starts_with(ISSUES));
            if let Some(Event::Issue(issue)) = name.and_then(|name| events.get(name)).map(|event| &**event) {
                open.entry(owner(&key).into()).or_default().insert(issue.episode);
            } else {
                changes.push(Change::delete(Space::Key, key));
            }
        }
        let mut removed = Self::default();
        for (integration, episodes) in open {
            if let Some(lane) = LaneRecord::find(state, &alerts_key(&integration)).await? {
                tracing::warn!(%integration, destination = %lane.destination, alerts = episodes.len(),
                    "a removed integration may have open alerts; add it again to close them");
                removed.integrations.insert(integration, (lane, episodes));
            }
        }
        let kept: BTreeSet<String> = removed.integrations.keys().map(|name| alerts_key(name)).collect();
        for space in [Space::Lane, Space::History] {
            let keys = state.load(space, "").await?.into_iter().map(|(key, _)| key);
            let old = keys.filter(|key| is_removed(key) && !kept.contains(key));
            changes.extend(old.map(|key| Change::delete(space, key)));
        }
        Ok(removed)
    }

    /// Returns whether there are none.
    pub fn is_empty(&self) -> bool {
        self.integrations.is_empty()
    }

    /// Returns whether the last event of an episode must stay saved.
    pub fn needs(&self, episode: EpisodeId) -> bool {
        self.integrations.values().any(|(_, episodes)| episodes.contains(&episode))
    }

    pub(crate) fn remove(&mut self, integration: &str) {
        self.integrations.remove(integration);
    }

    /// Moves the deliveries of a removed integration with the same `destination` to a new one. Returns the record of its lane,
    /// and the deliveries with their new keys.
    pub(crate) async fn take_over(
        &mut self,
        state: &dyn StateStore,
        name: &Name,
        destination: &Name,
        changes: &mut Vec<Change>,
    ) -> Result<Option<(LaneRecord, Vec<(String, Bytes)>)>, StoreError> {
        let mut same = self.integrations.iter().filter(|(_, (lane, _))| lane.destination == *destination);
        let Some((before, lane)) = same.next().map(|(before, (lane, _))| (before.clone(), lane.clone())) else {
            return Ok(None);
        };
        let records = state.load(Space::Key, &format!("{before}/")).await?;
        changes.push(Change::delete(Space::Lane, alerts_key(&before)));
        changes.extend(records.iter().map(|(key, _)| Change::delete(Space::Key, key.clone())));
        tracing::info!(integration = %name, %before, "the integration continues the alerts of a removed one");
        self.remove(&before);
        let renamed = |(key, value): (String, Bytes)| (format!("{name}{}", &key[before.len()..]), value);
        Ok(Some((lane, records.into_iter().map(renamed).collect())))
    }
}

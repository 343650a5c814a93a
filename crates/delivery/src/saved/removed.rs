use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use tidegate_event::{EpisodeId, Event, IssueEvent, Name};
use tidegate_store::{Change, Space, StateStore, StoreError};

use crate::handover::{Handover, Scope};
use crate::lane::{ISSUES, LaneRecord, Stamp, Subject, alerts_key, read_episode};
use crate::saved::reader::owner;
use crate::saved::record::Record;
use crate::{Events, Integration};

/// Integrations that have saved deliveries, but are not configured. Their alerts may still be open, so these deliveries stay
/// until an integration with the same name, or a renamed one, continues them.
#[derive(Debug, Default)]
pub struct RemovedIntegrations {
    integrations: BTreeMap<Name, Removed>,
    /// Their names by tenant and by cluster, or under `None` if they have no tenant. Some may have returned.
    by_scope: BTreeMap<Option<Name>, Vec<Name>>,
}

#[derive(Debug)]
struct Removed {
    lane: LaneRecord,
    /// The last event of each delivery. The state can be behind.
    events: Events,
    /// The alerts that the destination has, and that no configured integration selects. A renamed integration must still close them.
    unrouted: BTreeSet<String>,
}

impl Removed {
    fn alerts(&self) -> usize {
        self.events.keys().filter(|name| name.starts_with(ISSUES)).count()
    }

    fn has_address_of(&self, other: &Integration) -> bool {
        let handover = Handover { saved: &self.lane, integration: other };
        !handover.has_new_destination() && !handover.has_new_key()
    }

    fn has_heir(&self, record: &str, integrations: &[Integration]) -> bool {
        let mut heirs = integrations.iter().filter(|one| self.has_address_of(one));
        self.events.get(record).is_some_and(|event| heirs.any(|heir| heir.subscription().covers(event)))
    }

    /// Returns the deliveries that an integration with another name may continue: those to its address, within its scope.
    fn inheritable(&self, heir: &Integration) -> BTreeSet<String> {
        if !self.has_address_of(heir) {
            return BTreeSet::new();
        }
        let clusters = heir.subscription().without_routes();
        let is_same_team = Handover { saved: &self.lane, integration: heir }.is_renamed();
        let (own, foreign): (Vec<_>, Vec<_>) = self.events.iter().partition(|(record, event)| {
            heir.subscription().covers(event)
                || (self.unrouted.contains(*record) && (is_same_team || clusters.covers(event)))
        });
        let has_digest = is_same_team || foreign.is_empty();
        own.into_iter().filter(|(_, event)| has_digest || !is_digest(event)).map(|(name, _)| name.clone()).collect()
    }
}

fn is_digest(event: &Event) -> bool {
    matches!(event, Event::Issue(issue) if issue.key.is_digest())
}

impl RemovedIntegrations {
    /// Finds the removed integrations. Adds the deletion of their state, except for their alerts and dead letters.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub async fn find(
        state: &dyn StateStore,
        integrations: &[Integration],
        events: &Events,
        changes: &mut Vec<Change>,
    ) -> Result<Self, StoreError> {
        let names: BTreeSet<&str> = integrations.iter().map(|one| &**one.name()).collect();
        let is_removed = |key: &str| !names.contains(owner(key));
        let mut queues: BTreeMap<Name, Events> = BTreeMap::new();
        let mut accepted: BTreeMap<Name, BTreeSet<String>> = BTreeMap::new();
        for (key, bytes) in state.load(Space::Key, "").await?.into_iter().filter(|(key, _)| is_removed(key)) {
            let found = key.split_once('/').and_then(|(_, name)| events.get_key_value(name));
            if let Some((name, event)) = found {
                queues.entry(owner(&key).into()).or_default().insert(name.clone(), Arc::clone(event));
                let is_accepted = read_episode(&key, &bytes, event)
                    .is_ok_and(|(delivered, _)| delivered.accepted.is_some() || delivered.in_digest);
                accepted.entry(owner(&key).into()).or_default().extend(is_accepted.then(|| name.clone()));
            }
            if found.is_none_or(|(name, _)| !name.starts_with(ISSUES)) {
                changes.push(Change::delete(Space::Key, key));
            }
        }
        let mut removed = Self::default();
        for (integration, events) in queues {
            let Some(lane) = LaneRecord::find(state, &alerts_key(&integration)).await? else { continue };
            let former = Removed { lane, events, unrouted: BTreeSet::new() };
            let mut unrouted = accepted.remove(&integration).unwrap_or_default();
            unrouted.retain(|record| !former.has_heir(record, integrations));
            let names = former.lane.scope.as_ref().and_then(Scope::names);
            for name in names.map_or(vec![None], |names| names.cloned().map(Some).collect()) {
                removed.by_scope.entry(name).or_default().push(integration.clone());
            }
            removed.integrations.insert(integration, Removed { unrouted, ..former });
        }
        let kept: BTreeSet<String> = removed.with_alerts().map(|(name, _)| alerts_key(name)).collect();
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

    /// Returns the removed integrations whose alerts can be in the scope of an integration, by name.
    fn related(&self, integration: &Integration) -> Vec<(&Name, &Removed)> {
        let scope = integration.subscription();
        let Some(tenant) = scope.isolated_tenant() else { return self.integrations.iter().collect() };
        let keys = scope.clusters().chain([tenant]).cloned().map(Some).chain([None]);
        let names: BTreeSet<&Name> = keys.filter_map(|key| self.by_scope.get(&key)).flatten().collect();
        names.into_iter().filter_map(|name| self.integrations.get_key_value(name)).collect()
    }

    fn with_alerts(&self) -> impl Iterator<Item = (&Name, &Removed)> {
        self.integrations.iter().filter(|(_, removed)| removed.alerts() > 0)
    }

    /// Records that the configured integrations are loaded. One that is added later is another team, unless its routes match.
    pub fn end_start(&mut self) {
        self.integrations.values_mut().for_each(|removed| removed.unrouted.clear());
    }

    /// Logs those that may have open alerts, except for the integrations whose alerts the program closes.
    pub fn warn(&self, closing: &BTreeSet<Name>) {
        let stays_open = |(name, removed): &(&Name, &Removed)| removed.lane.keeps_alerts() && !closing.contains(*name);
        for (integration, removed) in self.with_alerts().filter(stays_open) {
            tracing::warn!(%integration, destination = %removed.lane.destination, alerts = removed.alerts(),
                "a removed integration may have open alerts; add it again to close them");
        }
    }

    /// Returns whether the last event of an episode must stay saved.
    pub fn needs(&self, episode: EpisodeId) -> bool {
        let name = format!("{ISSUES}{episode}");
        self.integrations.values().any(|removed| removed.events.contains_key(&name))
    }

    /// Records a later event of an issue or a group.
    pub fn observe_issue(&mut self, issue: &IssueEvent) {
        if !self.is_empty() && self.needs(issue.episode) {
            self.observe(&Arc::new(issue.clone().into()));
        }
    }

    /// Records a later event of a delivery.
    pub fn observe(&mut self, event: &Arc<Event>) {
        let Some(subject) = Subject::of(event).filter(|_| !self.is_empty()) else { return };
        let name = subject.record(Stamp::of(event).episode);
        for last in self.integrations.values_mut().filter_map(|removed| removed.events.get_mut(&name)) {
            *last = Arc::clone(event);
        }
    }

    /// Returns the events of the deliveries that an integration may continue.
    pub fn events_for(&self, integration: &Integration) -> Events {
        let former = self
            .integrations
            .get(integration.name())
            .or_else(|| self.integrations.get(&self.predecessor(integration)?.0));
        former.map(|removed| removed.events.clone()).unwrap_or_default()
    }

    /// Returns the IDs of the alerts that other keys have left open at the destination of an integration.
    pub(crate) fn ids_of_other_keys(&self, integration: &Integration) -> impl Iterator<Item = String> {
        let has_other_key = move |removed: &&Removed| {
            let handover = Handover { saved: &removed.lane, integration };
            !handover.has_new_destination() && handover.has_new_key()
        };
        let events = self
            .related(integration)
            .into_iter()
            .map(|(_, removed)| removed)
            .filter(has_other_key)
            .flat_map(|removed| removed.events.values());
        events.filter_map(|event| match &**event {
            Event::Issue(issue) if !issue.is_closed() => Some(issue.key.id()),
            _ => None,
        })
    }

    /// Returns whether one of them may have open alerts.
    pub fn has_alerts(&self, integration: &str) -> bool {
        self.integrations.get(integration).is_some_and(|removed| removed.alerts() > 0)
    }

    /// Forgets an alert of one of them, so that its issue pages again if the integration returns. Returns the deletion.
    pub fn forget_alert(&mut self, integration: &str, episode: EpisodeId) -> Option<Change> {
        let record = format!("{ISSUES}{episode}");
        self.integrations.get_mut(integration)?.events.remove(&record)?;
        Some(Change::delete(Space::Key, format!("{integration}/{record}")))
    }

    /// Forgets one of them.
    pub fn remove(&mut self, integration: &str) {
        self.integrations.remove(integration);
    }

    /// Returns the likely former name of an integration, and the deliveries that it continues.
    fn predecessor(&self, integration: &Integration) -> Option<(Name, BTreeSet<String>)> {
        let all = self
            .related(integration)
            .into_iter()
            .rev()
            .map(|(name, removed)| (name, removed, removed.inheritable(integration)));
        let (name, _, inherited) = all.filter(|(.., own)| !own.is_empty()).max_by_key(|(_, removed, own)| {
            (own.iter().any(|record| !removed.unrouted.contains(record)), own.len() == removed.events.len(), own.len())
        })?;
        Some((name.clone(), inherited))
    }

    /// Moves the deliveries of a renamed integration. Returns the record of its lane, and the deliveries with their new keys.
    pub(crate) async fn take_over(
        &mut self,
        state: &dyn StateStore,
        integration: &Integration,
        changes: &mut Vec<Change>,
    ) -> Result<Option<(LaneRecord, Vec<(String, Bytes)>)>, StoreError> {
        let Some((before, inherited)) = self.predecessor(integration) else { return Ok(None) };
        let name = integration.name();
        let prefix = format!("{before}/");
        let mut records = state.load(Space::Key, &prefix).await?;
        records.retain(|(key, _)| key.strip_prefix(&prefix).is_some_and(|record| inherited.contains(record)));
        let Some(removed) = self.integrations.get_mut(&before) else { return Ok(None) };
        let lane = removed.lane.clone();
        removed.events.retain(|record, _| !inherited.contains(record));
        if removed.events.is_empty() {
            changes.push(Change::delete(Space::Lane, alerts_key(&before)));
            self.remove(&before);
        }
        changes.extend(records.iter().map(|(key, _)| Change::delete(Space::Key, key.clone())));
        tracing::info!(integration = %name, %before, "the integration continues the alerts of a removed one");
        let renamed = |(key, value): (String, Bytes)| (format!("{name}{}", &key[before.len()..]), value);
        Ok(Some((lane, records.into_iter().map(renamed).collect())))
    }
}

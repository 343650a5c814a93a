//! Groups of alerts. A group is an issue that only its integration receives, instead of the alerts.
//!
//! An alert joins its group once it is not muted, and leaves it if it is muted before the first message.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem::take;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidegate_delivery::{Events, Record, integration_of_group, is_alert};
use tidegate_detect::Condition;
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey, Name};
use tidegate_store::{Change, Space, StoreError};

use super::{Engine, group_text};

/// The start of the record names.
const MEMBERS: &str = "member/";
/// The most closed alerts that a group keeps.
const MAX_CLOSED: usize = 20;

#[derive(Default)]
pub(super) struct Groups {
    by_key: BTreeMap<IssueKey, Group>,
    /// The group of each open alert in each integration.
    members: BTreeMap<(EpisodeId, Name), IssueKey>,
    changed: BTreeSet<IssueKey>,
    /// The events of alerts since the last update.
    pub(super) events: Vec<Arc<Event>>,
    /// Whether mutes or routes have changed, so that any open alert may join.
    pub(super) must_check_all: bool,
}

#[derive(Default)]
struct Group {
    open: BTreeMap<EpisodeId, IssueEvent>,
    /// The latest first.
    closed: VecDeque<IssueEvent>,
}

#[derive(Serialize, Deserialize)]
struct Member {
    group: IssueKey,
    episode: EpisodeId,
}

impl Record for Member {
    const SPACE: Space = Space::Catalog;
}

fn record_name(integration: &str, episode: EpisodeId) -> String {
    format!("{MEMBERS}{integration}/{episode}")
}

impl Groups {
    fn add(&mut self, integration: &Name, key: IssueKey, alert: &IssueEvent) {
        let (group, member) = (self.by_key.entry(key.clone()).or_default(), (alert.episode, integration.clone()));
        if alert.is_closed() {
            group.open.remove(&alert.episode);
            group.closed.insert(group.closed.partition_point(|other| other.at > alert.at), alert.clone());
            self.members.remove(&member);
        } else {
            group.open.insert(alert.episode, alert.clone());
            self.members.insert(member, key.clone());
        }
        self.changed.insert(key);
    }
}

impl Engine {
    pub(super) async fn restore_groups(&mut self, events: &Events) -> Result<(), StoreError> {
        for (name, bytes) in self.stores.state.load(Member::SPACE, MEMBERS).await? {
            if let Ok(Member { group, episode }) = Member::read(&name, &bytes)
                && let Some(integration) = integration_of_group(&group)
                && let Some(Event::Issue(alert)) = events.get(&format!("issue/{episode}")).map(|event| &**event)
            {
                self.groups.add(integration, group.clone(), alert);
            } else {
                self.state.next().add_later([Change::delete(Member::SPACE, name)]);
            }
        }
        self.review_groups();
        Ok(())
    }

    /// Includes all groups in the next update, which closes those without alerts or without an integration.
    pub(super) fn review_groups(&mut self) {
        let keys = self.ledger.open().map(|issue| &issue.key);
        self.groups.changed.extend(keys.filter(|key| integration_of_group(key).is_some()).cloned());
    }

    /// Opens, updates and closes the groups whose alerts have changed.
    pub(super) fn update_groups(&mut self) {
        let (mut events, must_check_all) = (take(&mut self.groups.events), take(&mut self.groups.must_check_all));
        if must_check_all && self.integrations.values().any(|one| !one.integration.subscription().routes().is_empty()) {
            let alerts = self.ledger.open().filter(|issue| is_alert(&issue.key));
            events.extend(alerts.map(|alert| Arc::new(Event::from(alert.clone()))));
        }
        for event in events {
            self.add_to_groups(&event);
        }
        if must_check_all {
            self.remove_muted();
        }
        for key in take(&mut self.groups.changed) {
            self.update_group(&key);
        }
    }

    fn add_to_groups(&mut self, event: &Event) {
        let Event::Issue(alert) = event else { return };
        for (name, integration) in &self.integrations {
            if let Some(key) = self.groups.members.get(&(alert.episode, name.clone())) {
                if self.groups.by_key.get(key).and_then(|group| group.open.get(&alert.episode)) != Some(&**alert) {
                    self.groups.add(name, key.clone(), alert);
                }
            } else if let Some(group) = integration.alerts.group_of(event).filter(|_| !alert.is_closed()) {
                self.groups.add(name, group.clone(), alert);
                self.state.next().add([Member { group, episode: alert.episode }.put(record_name(name, alert.episode))]);
            }
        }
    }

    /// Removes the muted alerts from the groups that were not sent yet.
    fn remove_muted(&mut self) {
        let now = self.now();
        for (key, group) in &mut self.groups.by_key {
            let Some(name) = integration_of_group(key) else { continue };
            let lane = self.integrations.get_mut(name).map(|integration| &mut integration.alerts);
            let Some(lane) = lane.filter(|lane| lane.is_unsent(key)) else { continue };
            for (episode, _) in group.open.extract_if(.., |_, alert| lane.mutes_issue(&alert.key)) {
                self.groups.members.remove(&(episode, name.clone()));
                self.groups.changed.insert(key.clone());
                self.state.next().add([Change::delete(Member::SPACE, record_name(name, episode))]);
            }
            if group.open.is_empty() && group.closed.is_empty() {
                lane.withdraw(key, now);
            }
        }
    }

    fn update_group(&mut self, key: &IssueKey) {
        let Some(integration) = integration_of_group(key) else { return };
        let (mut group, now) = (self.groups.by_key.remove(key).unwrap_or_default(), self.now());
        let is_configured = self.integrations.contains_key(integration);
        let (details, annotations) =
            group_text::describe(key, group.open.values().collect(), group.closed.make_contiguous());
        let cause = if is_configured {
            details.cause.clone()
        } else {
            "The integration is not configured any more.".to_owned()
        };
        if !group.open.is_empty() || !group.closed.is_empty() {
            self.report(key.clone().with_annotations(annotations), Condition::Met(details));
        }
        let (event, dropped): (_, Vec<IssueEvent>) = if is_configured && !group.open.is_empty() {
            let dropped = group.closed.split_off(group.closed.len().min(MAX_CLOSED));
            self.groups.by_key.insert(key.clone(), group);
            // The lane limits the rate of updates.
            (self.ledger.emit_pending(key, now), dropped.into())
        } else {
            (self.ledger.close(key, &cause, now), group.open.into_values().chain(group.closed).collect())
        };
        self.emit(event);
        for alert in dropped {
            self.groups.members.remove(&(alert.episode, integration.clone()));
            self.state.next().add([Change::delete(Member::SPACE, record_name(integration, alert.episode))]);
        }
    }
}

//! The queue of accepted changes, and the alerts that they change.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::{Value, json};
use tidegate_base::Random;

use super::alert::{OpsgenieAlert, OpsgenieState};

/// The name of an alert or a request in a path.
#[derive(Debug)]
pub(super) enum Subject {
    Alias(String),
    Id(String),
}

/// A change in the queue.
#[derive(Debug)]
struct Change {
    due: DateTime<Utc>,
    id: String,
    operation: String,
    alias: String,
    /// The alert that it names by ID.
    alert_id: Option<String>,
    body: Value,
    /// Whether it arrived while the integration was turned off.
    discarded: bool,
    /// The team of the key; `None` for a global key.
    team: Option<String>,
}

impl Change {
    fn subject(&self) -> Subject {
        self.alert_id.clone().map_or_else(|| Subject::Alias(self.alias.clone()), Subject::Id)
    }

    fn responders(&self) -> Vec<String> {
        if let Some(team) = &self.team {
            return vec![team.clone()];
        }
        let listed = self.body["responders"].as_array().into_iter().flatten();
        let names = listed.filter_map(|one| ["name", "username", "id"].iter().find_map(|key| one[key].as_str()));
        names.map(str::to_owned).collect()
    }
}

#[derive(Debug, Default)]
pub(super) struct Queue {
    /// The maximum delay of a change. Without it, changes are processed immediately.
    pub(super) lag: Option<(Random, Duration)>,
    /// Whether only changes of the same kind stay in order.
    pub(super) overtaking: bool,
    /// The delay of each close. Other changes overtake it.
    pub(super) close_delay: Duration,
    /// Whether the integration is turned off, so that new changes will not be applied.
    pub(super) discarding: bool,
    /// Alerts with this text in their message are ignored.
    pub(super) filter: Option<String>,
    pub(super) alerts: Vec<OpsgenieAlert>,
    /// The ids of the acknowledged alerts.
    pub(super) acknowledged: BTreeSet<String>,
    /// The notified responders, by alert id.
    pub(super) responders: BTreeMap<String, Vec<String>>,
    changes: Vec<Change>,
    /// The status of each processed change, by request id.
    results: BTreeMap<String, Value>,
    accepted: u64,
}

impl Queue {
    /// Adds a change and returns its request id.
    pub(super) fn push(
        &mut self,
        operation: &str,
        subject: &Subject,
        body: Value,
        team: Option<String>,
        now: DateTime<Utc>,
    ) -> String {
        let (alias, alert_id) = match subject {
            Subject::Alias(alias) => (alias.clone(), None),
            Subject::Id(id) => {
                (self.find(subject).map(|alert| alert.alias.clone()).unwrap_or_default(), Some(id.clone()))
            }
        };
        self.accepted += 1;
        let id = format!("5d2f6b1e-0c3a-4b7e-9a51-{:012x}", self.accepted);
        let lag = self.lag.as_mut().map_or(Duration::ZERO, |(random, longest)| {
            let longest = if random.one_in(4) { *longest } else { *longest / 8 };
            random.duration(longest)
        });
        let lag = if operation == "close" { lag + self.close_delay } else { lag };
        let may_overtake = self.overtaking || !self.close_delay.is_zero();
        let precedes = |change: &&Change| change.alias == alias && (!may_overtake || change.operation == operation);
        let earliest = self.changes.iter().filter(precedes).map(|change| change.due).max().unwrap_or(now);
        let due = (now + TimeDelta::from_std(lag).unwrap_or_default()).max(earliest);
        let (operation, discarded) = (operation.to_owned(), self.discarding);
        self.changes.push(Change { due, id: id.clone(), operation, alias, alert_id, body, discarded, team });
        id
    }

    /// Processes the changes that are due at `now`, or all changes.
    pub(super) fn process(&mut self, now: Option<DateTime<Utc>>) {
        let is_due = |change: &Change| now.is_none_or(|now| change.due <= now);
        let (mut due, later): (Vec<_>, Vec<_>) = std::mem::take(&mut self.changes).into_iter().partition(is_due);
        self.changes = later;
        due.sort_by_key(|change| change.due);
        for change in due {
            let (status, alert) = self.apply(&change);
            let is_success = matches!(&*status, "Created alert" | "Done");
            let (alert_id, alias) = alert.unwrap_or_default();
            let result = json!({
                "action": change.operation,
                "isSuccess": is_success,
                "success": is_success,
                "status": status,
                "alertId": alert_id,
                "alias": alias,
            });
            self.results.insert(change.id, result);
        }
    }

    /// Returns the result of the request `id`; `None` if it is unknown or still in the queue.
    pub(super) fn status(&self, id: &str) -> Option<Value> {
        self.results.get(id).cloned()
    }

    /// Returns the open alert of `subject`, or else the last one that is not deleted.
    pub(super) fn find(&mut self, subject: &Subject) -> Option<&mut OpsgenieAlert> {
        let is_named = |alert: &OpsgenieAlert| match subject {
            Subject::Alias(alias) => alert.alias == *alias,
            Subject::Id(id) => alert.id == *id,
        };
        let exists = |alert: &&mut OpsgenieAlert| is_named(alert) && alert.state != OpsgenieState::Deleted;
        self.alerts.iter_mut().filter(exists).max_by_key(|alert| alert.is_open())
    }

    /// Applies a change. Returns its status, and the id and alias of the alert.
    fn apply(&mut self, change: &Change) -> (String, Option<(String, String)>) {
        let text = |name: &str| change.body[name].as_str().unwrap_or_default().to_owned();
        if change.discarded {
            return ("Integration is disabled.".to_owned(), None);
        }
        if change.operation == "create" {
            if self.filter.as_ref().is_some_and(|filter| text("message").contains(filter)) {
                return ("Alert is not created: ignored by integration filter".to_owned(), None);
            }
            return ("Created alert".to_owned(), Some(self.create(change)));
        }
        let Some(alert) = self.find(&change.subject()).filter(|alert| alert.is_open()) else {
            return (format!("There is no open alert with alias [{}].", change.alias), None);
        };
        let names = Some((alert.id.clone(), alert.alias.clone()));
        match change.operation.as_str() {
            "message" => alert.message = text("message"),
            "description" => alert.description = text("description"),
            "priority" => alert.priority = text("priority"),
            "close" => alert.state = OpsgenieState::Closed,
            _ => {}
        }
        if let Some(note) = change.body["note"].as_str() {
            alert.notes.push(note.to_owned());
        }
        if change.operation == "acknowledge" {
            let id = alert.id.clone();
            self.acknowledged.insert(id);
        }
        ("Done".to_owned(), names)
    }

    fn create(&mut self, change: &Change) -> (String, String) {
        if let Some(alert) = self.find(&change.subject()).filter(|alert| alert.is_open()) {
            alert.count += 1;
            return (alert.id.clone(), alert.alias.clone());
        }
        let id = format!("e7c1a2b3-4d5e-4f60-8a9b-{:012x}-{}", self.alerts.len() + 1, change.due.timestamp_millis());
        self.responders.insert(id.clone(), change.responders());
        let alert = OpsgenieAlert::new(id, &change.body);
        let names = (alert.id.clone(), alert.alias.clone());
        self.alerts.push(alert);
        names
    }
}

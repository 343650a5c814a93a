//! The facts about an episode that its last event lacks. They are saved in the record of that event.

use std::collections::HashMap;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::internal::{has_same_wording, magnitude};
use tidegate_event::{EpisodeId, IssueEvent, Name, Origin, Reading, Severity, time};
use tidegate_store::{Space, StateStore, StoreError};

use crate::error::store_error;
use crate::lane::ISSUES;
use crate::{Records, RouterError, Stage, Standing};

/// The most episodes whose records are read one by one.
const FEW: usize = 100;
/// The rises of one episode that the timeline shows.
const RISES: usize = 20;

/// The worst state of an episode, its first acknowledgement, and its deliveries.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[doc(hidden)]
pub struct Recap {
    /// `None` for an alert of another program: its severity never changes, and its last event has its texts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub worst: Option<Box<Worst>>,
    /// The first event; `None` for an alert of another program, and for the episodes of earlier versions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) opening: Option<Box<Moment>>,
    /// The events with a higher severity than the one before.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) rises: Vec<Moment>,
    /// The severity of the last event.
    #[serde(skip)]
    pub(crate) severity: Option<Severity>,
    /// The time of the first acknowledgement.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acknowledged_at: Option<DateTime<Utc>>,
    /// Of a closed issue: each integration that selected it. Otherwise some of those that were notified.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deliveries: Vec<Standing>,
}

/// An event as the timeline shows it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Moment {
    #[serde(with = "time")]
    pub(crate) at: DateTime<Utc>,
    pub(crate) severity: Severity,
    pub(crate) summary: String,
}

/// The content of the worst event of an episode.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Worst {
    /// The time of the event.
    #[serde(with = "time")]
    pub at: DateTime<Utc>,
    /// Its severity.
    pub severity: Severity,
    /// Its summary.
    pub summary: String,
    /// Its cause.
    pub cause: String,
    /// Its remedy; `None` in the records of earlier versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Name>,
    /// Its readings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<Reading>,
    /// The number of firing members, for a group.
    #[serde(default)]
    firing: usize,
}

#[derive(Deserialize)]
struct IssueRecord {
    recap: Option<Recap>,
}

impl Recap {
    /// Records an open event.
    pub fn observe(&mut self, issue: &IssueEvent) {
        if let Some(given) = issue.acknowledgement() {
            self.acknowledged_at.get_or_insert(given.at);
        }
        let moment = || Moment { at: issue.at, severity: issue.severity, summary: issue.summary.clone() };
        match self.severity.replace(issue.severity) {
            _ if issue.key.origin() != Origin::Own => {}
            None if issue.sequence == 1 => self.opening = Some(Box::new(moment())),
            Some(before) if before < issue.severity && self.rises.len() < RISES => self.rises.push(moment()),
            _ => {}
        }
        let is_worse = self.worst.as_ref().is_none_or(|worst| worst.is_exceeded_by(issue));
        if is_worse && issue.key.origin() != Origin::Alert {
            self.worst = Some(Box::new(Worst::of(issue)));
        }
    }

    /// Records that an integration was notified. Returns whether that is new.
    pub fn add_notified(&mut self, integration: &Name) -> bool {
        let is_new = !self.notified().any(|known| known == integration);
        if is_new {
            self.deliveries.push(Standing::new(integration, Stage::Delivered));
        }
        is_new
    }

    /// Returns the integrations that were notified.
    pub fn notified(&self) -> impl Iterator<Item = &Name> {
        self.deliveries.iter().filter(|one| one.stage == Stage::Delivered).map(|one| &one.integration)
    }

    /// Returns whether it follows from the last event, and so needs no room in the record.
    pub(crate) fn follows_from(&self, issue: &IssueEvent) -> bool {
        let is_worst = self.worst.as_ref().is_none_or(|worst| **worst == Worst::of(issue));
        let is_opening = self.rises.is_empty() && (self.opening.is_none() || issue.sequence == 1);
        !issue.is_closed() && is_worst && is_opening && self.acknowledged_at.is_none() && self.deliveries.is_empty()
    }

    /// Returns the last event with the severity, texts and readings of the worst one.
    pub fn at_worst(&self, last: IssueEvent) -> IssueEvent {
        let Some(worst) = self.worst.clone() else { return last };
        IssueEvent {
            severity: worst.severity,
            summary: worst.summary,
            cause: worst.cause,
            remedy: worst.remedy.unwrap_or(last.remedy),
            evidence: worst.evidence,
            ..last
        }
    }

    /// Reads it from the record of an issue; `None` if that has none.
    pub(crate) fn read(record: &[u8]) -> Option<Self> {
        // The search costs much less than parsing the record again.
        str::from_utf8(record).ok().filter(|text| text.contains(r#""recap":"#))?;
        serde_json::from_slice::<IssueRecord>(record).ok()?.recap
    }

    /// Reads those of all episodes that have one, by the name of their record.
    async fn load(state: &dyn StateStore, prefix: &str) -> Result<HashMap<String, Self>, StoreError> {
        let records = state.load(Space::Snapshot, prefix).await?;
        Ok(records.into_iter().filter_map(|(key, value)| Some((key, Self::read(&value)?))).collect())
    }
}

impl Worst {
    /// Returns the worst value.
    pub fn value(&self) -> Option<&Reading> {
        magnitude(&self.evidence)
    }

    fn of(issue: &IssueEvent) -> Self {
        Self {
            at: issue.at,
            severity: issue.severity,
            summary: issue.summary.clone(),
            cause: issue.cause.clone(),
            remedy: Some(issue.remedy.clone()),
            evidence: issue.evidence.clone(),
            firing: issue.key.group().map_or(0, |group| group.firing),
        }
    }

    /// At the same severity, an event is worse if it has more members, or if its main reading is further from normal.
    fn is_exceeded_by(&self, issue: &IssueEvent) -> bool {
        if issue.severity != self.severity {
            return issue.severity > self.severity;
        }
        if let Some(group) = issue.key.group() {
            return group.firing > self.firing;
        }
        let Some(next) = issue.value().filter(|_| !issue.stale && !issue.is_recovered()) else { return false };
        let Some(worst) = self.value().filter(|worst| worst.name == next.name) else {
            // The value may have been unknown at first.
            return self.value().is_none() && has_same_wording(&self.summary, &issue.summary);
        };
        if worst.limit.is_some_and(|limit| worst.value < limit) {
            next.value < worst.value
        } else {
            next.value > worst.value
        }
    }
}

impl Records {
    /// Returns the recaps of these episodes. Episodes of earlier versions have none, nor do most open ones.
    ///
    /// # Errors
    /// When the store cannot be read.
    #[doc(hidden)]
    pub async fn recaps(&self, episodes: &[EpisodeId]) -> Result<HashMap<EpisodeId, Recap>, RouterError> {
        let name = |episode: &EpisodeId| format!("{ISSUES}{episode}");
        let prefixes = if episodes.len() > FEW { vec![ISSUES.to_owned()] } else { episodes.iter().map(name).collect() };
        let mut found = HashMap::new();
        for prefix in prefixes {
            let recaps = Recap::load(&**self.state(), &prefix).await;
            found.extend(recaps.map_err(|error| store_error("cannot read the issues", error))?);
        }
        Ok(episodes.iter().filter_map(|episode| Some((*episode, found.remove(&name(episode))?))).collect())
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::{IssueKey, Resource};

    use super::*;

    fn worst(events: &[(Severity, f64)]) -> String {
        let mut recap = Recap::default();
        let at = DateTime::UNIX_EPOCH;
        for (severity, value) in events {
            let key = IssueKey::new("level", Resource::new());
            let mut issue = IssueEvent::new(key, EpisodeId::new(at, [0; 10]), *severity, value.to_string(), at);
            issue.evidence = vec![Reading::new("level", *value, "1").with_limit(50.0)];
            recap.observe(&issue);
        }
        recap.worst.expect("an own issue").summary
    }

    #[test]
    fn the_remedy_belongs_to_the_worst_event() {
        let at = DateTime::UNIX_EPOCH;
        let event = |severity, remedy: &str| IssueEvent {
            remedy: remedy.into(),
            ..IssueEvent::new(IssueKey::new("level", Resource::new()), EpisodeId::new(at, [0; 10]), severity, "", at)
        };
        let mut recap = Recap::default();
        recap.observe(&event(Severity::Error, "Repair the network."));
        assert_eq!(&*recap.at_worst(event(Severity::Warning, "Start the node.")).remedy, "Repair the network.");
    }

    #[test]
    fn the_worst_event_has_the_highest_severity_and_is_furthest_beyond_its_limit() {
        use Severity::{Critical, Warning};
        assert_eq!(worst(&[(Warning, 60.0), (Critical, 91.0), (Warning, 99.0)]), "91");
        assert_eq!(worst(&[(Warning, 60.0), (Warning, 70.0), (Warning, 5.0)]), "70");
        assert_eq!(worst(&[(Warning, 40.0), (Warning, 30.0), (Warning, 95.0)]), "30");
    }
}

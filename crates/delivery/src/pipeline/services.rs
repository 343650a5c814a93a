//! The streams of a stopped service. Each has its own issue, but those with the same recipients share one alert.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::internal::stated;
use tidegate_event::{IssueEvent, IssueKey, Name};

use crate::Integration;

/// The cluster and the ID of an incident that issues of one kind share.
pub(super) type SharedIncident = (Option<Name>, Name);

pub(super) fn shared_incident(issue: &IssueKey) -> Option<SharedIncident> {
    stated(issue).incident.clone().map(|id| (issue.resource().cluster.clone(), id))
}

/// Returns the other `open` streams that the alerts for `shown` stand for, each after the issue that lists it.
///
/// A stream is left out if it is more severe, or if any of the `integrations` routes it differently.
pub fn listed_streams<'a, 'b>(
    shown: impl IntoIterator<Item = &'a IssueEvent>,
    open: impl IntoIterator<Item = &'b IssueEvent>,
    integrations: &[&Integration],
) -> Vec<(&'a IssueEvent, &'b IssueEvent)> {
    let mut incidents: BTreeMap<SharedIncident, Vec<&IssueEvent>> = BTreeMap::new();
    let mut episodes = BTreeSet::new();
    for issue in shown {
        let Some(incident) = shared_incident(&issue.key) else { continue };
        incidents.entry(incident).or_default().push(issue);
        episodes.insert(issue.episode);
    }
    let lists = |first: &IssueEvent, other: &IssueEvent| {
        let has_same_recipients =
            |one: &&Integration| !one.alerts_people() || one.recipients_of(other) == one.recipients_of(first);
        other.severity <= first.severity && integrations.iter().all(has_same_recipients)
    };
    let with_first = |other: &'b IssueEvent| {
        let candidates = incidents.get(&shared_incident(&other.key)?).filter(|_| !episodes.contains(&other.episode))?;
        Some((*candidates.iter().find(|first| lists(first, other))?, other))
    };
    open.into_iter().take_while(|_| !incidents.is_empty()).filter_map(with_first).collect()
}

/// Adds the [listed streams](listed_streams) to `issues`.
pub fn with_listed<'a, 'b>(
    mut issues: Vec<IssueEvent>,
    open: impl IntoIterator<Item = &'a IssueEvent>,
    integrations: impl IntoIterator<Item = &'b Integration>,
) -> Vec<IssueEvent> {
    let listed = listed_streams(&issues, open, &Vec::from_iter(integrations));
    let listed: Vec<IssueEvent> = listed.into_iter().map(|(_, stream)| stream.clone()).collect();
    issues.extend(listed);
    issues
}

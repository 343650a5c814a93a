//! The recipients of each kind of issue in each cluster.

mod addresses;
mod build;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use chrono::TimeDelta;
use serde::{Deserialize, Serialize};
use tidegate_event::{IssueEvent, Name, Severity, figure};

use crate::{Integration, MuteWindow, Selection};

/// The recipients of all built-in alerts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    pub(super) rows: Vec<Row>,
    /// The alerts that it cannot predict.
    pub(super) notes: BTreeSet<String>,
    /// The scheduled mutes and the inhibitions, which hold alerts only at times.
    pub(super) holds: BTreeSet<String>,
    /// The clusters with an issue whose configured responders are empty, by integration.
    #[serde(default)]
    pub(super) unowned: BTreeMap<Name, BTreeSet<Cluster>>,
}

/// The owner of some issues.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Cluster {
    /// A cluster.
    Named(Name),
    /// The machines, logs and checks that have no cluster.
    None,
    /// tidegate itself.
    Agent,
}

/// Clusters with the same issues and recipients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Row {
    pub(super) clusters: BTreeSet<Cluster>,
    /// Sorted by subject.
    pub(super) entries: Vec<(Subject, Outcome)>,
}

/// A kind of issue, or those of its issues that differ from the others.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Subject {
    pub(super) kind: Name,
    /// Such as `subscription="billing"`; empty for all other issues of the kind.
    pub(super) only: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Outcome {
    /// The recipients for each severity that the issue can have.
    pub(super) targets: BTreeMap<Severity, Vec<Target>>,
    /// Whether an override has changed these severities.
    pub(super) is_overridden: bool,
    /// Whether it is from a detector, and no recipient would select it at any severity.
    pub(super) is_lost: bool,
}

/// A recipient.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Target {
    /// Its `escalate_after`.
    pub after: Duration,
    /// The name of the integration.
    pub integration: Name,
    /// The channel or the responders, one in each line; empty for those of the destination itself.
    pub address: String,
}

impl Target {
    /// Returns the recipients of a new issue in the order in which they get it. Only permanent `windows` apply.
    pub fn all<'a>(
        issue: &IssueEvent,
        integrations: impl IntoIterator<Item = &'a Integration>,
        windows: &[MuteWindow],
    ) -> Vec<Self> {
        let steps = Self::steps(issue, integrations, windows);
        steps.iter().map(|(one, selection)| Self::new(one, selection, one.selected_address(issue))).collect()
    }

    fn new(integration: &Integration, selection: &Selection, address: String) -> Self {
        Self { after: selection.timing.escalate_after, integration: integration.name().clone(), address }
    }

    /// Like [`all`](Self::all), without rendering the addresses.
    fn steps<'a>(
        issue: &IssueEvent,
        integrations: impl IntoIterator<Item = &'a Integration>,
        windows: &[MuteWindow],
    ) -> Vec<(&'a Integration, Selection)> {
        let is_muted = |integration: &Integration| {
            let mut permanent = windows.iter().filter(|window| window.schedule().is_permanent());
            permanent.any(|window| window.matcher().holds_episode(issue, &issue.label_view(), Some(integration.name())))
        };
        let selected = integrations.into_iter().filter_map(|one| Some((one, one.select(issue).ok()?)));
        let mut steps: Vec<_> = selected.filter(|(one, _)| !is_muted(one)).collect();
        steps.sort_by_key(|(one, selection)| (selection.timing.escalate_after, one.name()));
        steps
    }

    /// Lists sorted recipients, such as `slack; pagerduty after 15 min`.
    pub fn list(targets: &[Self]) -> String {
        let step = |step: &[Self]| {
            let names: Vec<String> = step.iter().map(Self::to_string).collect();
            names.join(", ") + &step.first().map(Self::delay).unwrap_or_default()
        };
        let steps: Vec<String> = targets.chunk_by(|one, other| one.after == other.after).map(step).collect();
        if steps.is_empty() { "nobody".to_owned() } else { steps.join("; ") }
    }

    /// Returns a text such as ` after 15 min`, or an empty one.
    pub(super) fn delay(&self) -> String {
        let delay = TimeDelta::from_std(self.after).ok().filter(|delay| !delay.is_zero());
        delay.map(|delay| format!(" after {}", figure::span(delay))).unwrap_or_default()
    }
}

impl Table {
    /// Returns the recipients of a kind in a cluster, apart from the exceptions for single nodes and parts.
    pub fn targets(&self, cluster: &Cluster, kind: &str, severity: Severity) -> Option<&[Target]> {
        let row = self.rows.iter().find(|row| row.clusters.contains(cluster))?;
        Some(row.outcome(&Subject { kind: kind.into(), only: String::new() })?.targets.get(&severity)?)
    }

    /// Returns each integration with the clusters for which its configured responders are empty.
    pub fn unowned(&self) -> impl Iterator<Item = (&Name, &BTreeSet<Cluster>)> {
        self.unowned.iter()
    }

    /// Returns each cluster with the kinds that no recipient selects, on any node and at any severity.
    pub fn lost(&self) -> impl Iterator<Item = (&Cluster, BTreeSet<&str>)> {
        self.rows.iter().flat_map(|row| {
            let kinds = row.entries.chunk_by(|(one, _), (other, _)| one.kind == other.kind);
            let is_lost = |entries: &&[(Subject, Outcome)]| {
                let mut of_nodes = entries
                    .iter()
                    .filter(|(subject, _)| subject.only.is_empty() || subject.only.starts_with("instance="));
                of_nodes.all(|(_, outcome)| outcome.is_lost)
            };
            let lost: BTreeSet<&str> = kinds.filter(is_lost).flatten().map(|(subject, _)| &*subject.kind).collect();
            row.clusters.iter().map(move |cluster| (cluster, lost.clone()))
        })
    }
}

impl Row {
    /// Returns the outcome of a subject, or else that of its kind.
    pub(super) fn outcome(&self, subject: &Subject) -> Option<&Outcome> {
        let find = |only: &str| self.entries.iter().find(|(other, _)| other.kind == subject.kind && other.only == only);
        find(&subject.only).or_else(|| find("")).map(|(_, outcome)| outcome)
    }
}

/// Returns the most frequent value. Of two equally frequent ones, it returns the greater.
pub(super) fn most_common<T: Ord>(values: impl Iterator<Item = T>) -> Option<T> {
    let mut counts = BTreeMap::new();
    values.for_each(|value| *counts.entry(value).or_insert(0_usize) += 1);
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(value, _)| value)
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.integration)?;
        if self.address.is_empty() { Ok(()) } else { write!(f, " ({})", self.address.replace('\n', ", ")) }
    }
}

impl fmt::Display for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Named(name) => name,
            Self::None => "(no cluster)",
            Self::Agent => "(tidegate itself)",
        })
    }
}

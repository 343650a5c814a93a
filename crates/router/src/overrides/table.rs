//! Decides which override applies to an issue.

use std::collections::BTreeSet;

use tidegate_detect::Detector;
use tidegate_detect::internal::Variation;
use tidegate_event::internal::{Kind, Part, ResourceLabels};
use tidegate_event::{IssueKey, Labels, Name, Resource};

use crate::{Matcher, Matchers, Selector};

#[derive(Debug, Clone)]
pub(super) struct Table {
    pub(super) kind: Name,
    /// The last one is the default, and matches everything.
    pub(super) rows: Vec<Row>,
    pub(super) labels: ResourceLabels,
}

#[derive(Debug, Clone)]
pub(super) struct Row {
    pub(super) selector: Selector,
    is_enabled: bool,
    threshold: Option<f64>,
}

impl Row {
    pub(super) fn new(selector: Selector, detector: Option<&dyn Detector>) -> Self {
        let threshold = detector.and_then(Detector::metric_limit).map(|(_, threshold)| threshold);
        Self { selector, is_enabled: detector.is_some(), threshold }
    }

    pub(super) fn allows_cluster(&self, cluster: &str) -> bool {
        self.selector.matchers.as_slice().iter().all(|matcher| matcher.name() != "cluster" || matcher.matches(cluster))
    }
}

impl Table {
    pub(super) fn default_row(&self) -> usize {
        self.rows.len() - 1
    }

    pub(super) fn row_of(&self, issue: &IssueKey) -> usize {
        let labels = self.labels_of(issue.clone());
        self.rows.iter().position(|row| row.selector.matches(&labels)).unwrap_or(self.default_row())
    }

    pub(super) fn row_at(&self, resource: &Resource) -> usize {
        self.row_of(&self.key(resource))
    }

    fn key(&self, resource: &Resource) -> IssueKey {
        IssueKey::new(self.kind.clone(), resource.clone())
    }

    fn labels_of(&self, issue: IssueKey) -> Labels {
        self.labels.apply(issue).label_view(None)
    }

    fn part(&self) -> Part {
        Kind::named(&self.kind).map_or(Part::Other, |kind| kind.part)
    }
}

impl Variation for Table {
    fn is_enabled(&self, resource: &Resource) -> bool {
        let labels = self.labels_of(self.key(resource));
        // The result is `None` if it depends on the node or the part within the resource.
        let result = |matcher: &Matcher| match (labels.value(matcher.name()), matcher.name()) {
            (None, name) if ["instance", "part"].contains(&name) || self.part().names().contains(&name) => None,
            (value, _) => Some(matcher.matches(value.map_or("", |value| value))),
        };
        let matches = |all: &Matchers, unknown: bool| all.as_slice().iter().all(|one| result(one).unwrap_or(unknown));
        // An enabled row counts if it may match, and one that is turned off only if it must.
        let applies = |Row { selector, is_enabled, .. }: &&Row| {
            matches(&selector.matchers, *is_enabled)
                && !selector.except.iter().any(|except| matches(except, !is_enabled))
        };
        self.rows.iter().find(applies).is_some_and(|row| row.is_enabled)
    }

    fn is_turned_off(&self, issue: &IssueKey) -> bool {
        !self.rows[self.row_of(issue)].is_enabled
    }

    fn threshold(&self, resource: &Resource) -> Option<f64> {
        self.rows[self.row_at(resource)].threshold
    }

    fn unused(&self, resources: &BTreeSet<Resource>) -> Vec<String> {
        let part = self.part();
        let can_have_issue = |resource: &&Resource| {
            part.names().is_empty() || resource.part.as_ref().is_some_and(|name| part.labels(name).next().is_some())
        };
        let used: BTreeSet<usize> =
            resources.iter().filter(can_have_issue).map(|resource| self.row_at(resource)).collect();
        (0..self.default_row())
            .filter(|row| !used.contains(row))
            .map(|row| self.rows[row].selector.to_string())
            .collect()
    }
}

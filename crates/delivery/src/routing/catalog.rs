//! The issues that a configuration can open.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::internal::{Kind, Part, ResourceLabels, is_same_node};
use tidegate_event::{IssueKey, Labels, Name, Resource, Severity};

use crate::{InhibitRule, Selector};

/// The values that a probe has found for the labels that only a server has, such as `subscription`.
pub type FoundNames = BTreeMap<&'static str, BTreeSet<Name>>;

/// The kinds of issue of a configuration, and the places where each can open.
#[derive(Debug, Default)]
pub struct Catalog {
    /// The detectors, rules and checks, and the kinds about tidegate itself.
    pub kinds: Vec<PossibleKind>,
    /// The clusters and nodes. A resource has one place for each of its sources.
    pub places: Vec<Place>,
    /// The labels of the sources.
    pub labels: ResourceLabels,
    /// The inhibitions.
    pub inhibit_rules: Vec<InhibitRule>,
    /// The names that the configuration itself lists completely, such as those of the consumers.
    pub names: FoundNames,
    /// Whether Prometheus can send alerts with any labels.
    pub accepts_alerts: bool,
    /// Whether other programs can post notifications about any resource.
    pub accepts_notifications: bool,
}

/// A kind of issue with its settings.
#[derive(Debug, Clone, Default)]
pub struct PossibleKind {
    /// The value of `alertname`.
    pub name: Name,
    /// `None` for a rule, a check or a custom detector.
    pub built_in: Option<&'static Kind>,
    /// The severities without an override; none if it is turned off.
    pub severities: BTreeSet<Severity>,
    /// The overrides with their severities. The first one that matches applies.
    pub overrides: Vec<(Selector, BTreeSet<Severity>)>,
    /// The labels of a rule or check.
    pub labels: Labels,
    /// Whether its issues have the labels of a series.
    pub has_series: bool,
    /// Whether it is a rule or a check.
    pub is_named: bool,
}

/// A cluster or a node, as one source monitors it.
#[derive(Debug, Default)]
pub struct Place {
    /// The cluster and the node. The node `*` stands for those that the source finds by itself.
    pub resource: Resource,
    /// The indices of its kinds in the catalog.
    pub kinds: Vec<usize>,
    /// The labels of a Prometheus target.
    pub labels: Labels,
    /// The labels that the configuration does not determine.
    pub unknown: Unknown,
    /// Whether it stands for tidegate itself.
    pub is_agent: bool,
}

/// The labels of a place that can have other values than the configured ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Unknown {
    /// The label `cluster`.
    pub cluster: bool,
    /// The label `instance`.
    pub node: bool,
    /// All labels of a series, because another program sets them.
    pub series: bool,
}

impl Catalog {
    /// Returns the kind with this name, unless it has no detector.
    pub fn kind(&self, name: &str) -> Option<&PossibleKind> {
        self.kinds.iter().find(|kind| *kind.name == *name)
    }

    /// Returns the labels that a place gives its issues.
    pub(super) fn labels_of(&self, place: &Place) -> Labels {
        self.labels
            .apply(IssueKey::new("", place.resource.clone()).with_extra_labels(place.labels.clone()))
            .label_view(None)
    }

    /// Returns those `labels` of a place that are the same for all its issues.
    pub(super) fn fixed(&self, labels: &Labels) -> Labels {
        let is_of_kind = |name: &str| {
            self.kinds.iter().any(|kind| kind.labels.value(name).is_some() || kind.part().names().contains(&name))
        };
        let is_fixed = |name: &str| !["alertname", "instance", "part"].contains(&name) && !is_of_kind(name);
        labels.iter().filter(|(name, _)| is_fixed(name)).map(|(name, value)| (name.clone(), value.clone())).collect()
    }

    /// Returns the configured values of each label.
    pub(super) fn values(&self) -> BTreeMap<Name, BTreeSet<Name>> {
        let mut values: BTreeMap<Name, BTreeSet<Name>> = BTreeMap::new();
        let mut add = |name: &Name, value: &Name| {
            values
                .entry(name.clone())
                .or_default()
                .extend(Some(value.clone()).filter(|value| !matches!(&**value, "" | "*")));
        };
        for place in &self.places {
            self.labels_of(place).iter().for_each(|(name, value)| add(name, value));
        }
        for kind in &self.kinds {
            kind.labels.iter().for_each(|(name, value)| add(name, value));
            add(&"alertname".into(), &kind.name);
        }
        let of_parts = Kind::ALL.iter().flat_map(|kind| kind.part.names());
        for name in of_parts.chain(&["cluster", "instance", "part"]) {
            values.entry((*name).into()).or_default();
        }
        values.entry("alertname".into()).or_default().extend(Kind::ALL.iter().map(|kind| kind.name.into()));
        values.insert("severity".into(), Severity::ALL.iter().map(|severity| severity.as_str().into()).collect());
        values
    }
}

impl PossibleKind {
    /// Returns the severities of the issue with these labels; none if it is turned off.
    pub fn severities_of(&self, labels: &Labels) -> &BTreeSet<Severity> {
        let found = self.overrides.iter().find(|(selector, _)| selector.matches(labels));
        found.map_or(&self.severities, |(_, severities)| severities)
    }

    pub(super) fn part(&self) -> Part {
        self.built_in.map_or(Part::Other, |kind| kind.part)
    }
}

impl Place {
    pub(super) fn is_node(&self, name: &Name) -> bool {
        self.resource.node.as_ref().is_some_and(|node| is_same_node(name, node))
    }
}

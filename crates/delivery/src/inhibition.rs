//! Alerts that mute other alerts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidegate_event::{IssueEvent, IssueKey, Labels, Name, Origin};

use crate::Matchers;
use crate::mute::{is_about_tidegate, names_kind};

/// Mutes the target alerts while a source alert is open, such as the warnings about a node that is down.
///
/// Alerts that match both sides do not mute each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InhibitRule {
    pub(crate) source: Matchers,
    pub(crate) target: Matchers,
    pub(crate) equal: Vec<Name>,
    pub(crate) own_issues: bool,
}

impl InhibitRule {
    /// Creates a rule.
    pub fn new(source: Matchers, target: Matchers) -> Self {
        Self { source, target, equal: Vec::new(), own_issues: false }
    }

    /// Sets the labels that must be equal in both alerts, or missing in both.
    pub fn with_equal(mut self, labels: impl IntoIterator<Item = impl Into<Name>>) -> Self {
        self.equal = labels.into_iter().map(Into::into).collect();
        self
    }

    /// Sets whether tidegate's own issues can be sources and targets too. Default: false.
    pub fn with_own_issues(mut self, covers: bool) -> Self {
        self.own_issues = covers;
        self
    }

    fn covers(&self, issue: &IssueKey) -> bool {
        issue.origin() == Origin::Alert || (self.own_issues && issue.origin() == Origin::Own)
    }

    fn is_target(&self, issue: &IssueKey, labels: &Labels) -> bool {
        self.covers(issue)
            && self.target.matches(labels)
            && (!is_about_tidegate(issue) || names_kind(&self.target, issue.kind()))
    }
}

/// The sources that have the same effect.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Scope {
    pub(crate) rule: usize,
    /// The values of the rule's `equal` labels.
    pub(crate) equal: Vec<Option<Name>>,
    /// Whether the sources match the target too.
    are_targets: bool,
}

/// The [`InhibitRule`]s with their open source alerts. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Inhibitions {
    rules: Arc<[InhibitRule]>,
    sources: Arc<Sources>,
}

#[derive(Debug, Clone, Default)]
struct Sources {
    by_scope: BTreeMap<Scope, BTreeSet<IssueKey>>,
    /// The scopes of each source. Those of an own issue change with its severity.
    scopes: BTreeMap<IssueKey, Vec<Scope>>,
}

impl Inhibitions {
    /// Creates the state without open alerts.
    pub fn new(rules: Vec<InhibitRule>) -> Self {
        Self { rules: rules.into(), sources: Arc::default() }
    }

    /// Records an event. Returns whether that can mute or unmute other alerts.
    pub fn observe(&mut self, issue: &IssueEvent) -> bool {
        !self.update(issue).is_empty()
    }

    /// Records an event. Returns the scopes that have got their first source or lost their last.
    pub(crate) fn update(&mut self, issue: &IssueEvent) -> Vec<Scope> {
        let scopes = self.scopes_of(issue);
        if self.sources.scopes.get(&issue.key).map_or(&[][..], Vec::as_slice) == scopes {
            return Vec::new();
        }
        let sources = Arc::make_mut(&mut self.sources);
        let mut changed = Vec::new();
        for scope in sources.scopes.remove(&issue.key).unwrap_or_default() {
            if sources.by_scope.get_mut(&scope).is_some_and(|keys| keys.remove(&issue.key) && keys.is_empty()) {
                sources.by_scope.remove(&scope);
                changed.push(scope);
            }
        }
        for scope in &scopes {
            let keys = sources.by_scope.entry(scope.clone()).or_default();
            changed.extend(keys.is_empty().then(|| scope.clone()));
            keys.insert(issue.key.clone());
        }
        if !scopes.is_empty() {
            sources.scopes.insert(issue.key.clone(), scopes);
        }
        changed
    }

    /// Returns the scopes in which an issue is a source.
    fn scopes_of(&self, issue: &IssueEvent) -> Vec<Scope> {
        if issue.is_closed() || self.rules.is_empty() {
            return Vec::new();
        }
        let labels = issue.label_view();
        let rules = self.rules.iter().enumerate();
        let matching = rules.filter(|(_, rule)| rule.covers(&issue.key) && rule.source.matches(&labels));
        matching.map(|(number, rule)| self.scope(number, &labels, rule.target.matches(&labels))).collect()
    }

    /// Returns an open alert that mutes `alert`. For an own issue, use [`Holds`](crate::Holds), which has its severity.
    pub fn source_of(&self, alert: &IssueKey) -> Option<&IssueKey> {
        self.inhibitor(alert, &alert.label_view(None))
    }

    /// Returns an open issue that mutes the issue with this view as labels.
    pub(crate) fn inhibitor(&self, issue: &IssueKey, labels: &Labels) -> Option<&IssueKey> {
        let has_sources = |rule: usize| {
            let first = Scope { rule, equal: Vec::new(), are_targets: false };
            self.sources.by_scope.range(first..).next().is_some_and(|(scope, _)| scope.rule == rule)
        };
        let rules = self.rules.iter().enumerate();
        let mut matching = rules.filter(|(number, rule)| has_sources(*number) && rule.is_target(issue, labels));
        matching.find_map(|(number, rule)| {
            let find = |are_targets| self.sources.by_scope.get(&self.scope(number, labels, are_targets))?.first();
            find(false).or_else(|| find(true).filter(|_| !rule.source.matches(labels)))
        })
    }

    /// Returns the `equal` labels of each rule.
    pub(crate) fn equal_labels(&self) -> impl Iterator<Item = &[Name]> {
        self.rules.iter().map(|rule| rule.equal.as_slice())
    }

    fn scope(&self, rule: usize, labels: &Labels, are_targets: bool) -> Scope {
        let equal = self.rules[rule].equal.iter().map(|name| labels.value(name).cloned()).collect();
        Scope { rule, equal, are_targets }
    }
}

//! Alerts that mute other alerts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidegate_event::{IssueEvent, IssueKey, Name};

use crate::{Matchers, is_alert};

/// Mutes the target alerts while a source alert is open, such as the warnings about a node that is down.
///
/// Alerts that match both sides do not mute each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InhibitRule {
    source: Matchers,
    target: Matchers,
    equal: Vec<Name>,
}

impl InhibitRule {
    /// Creates a rule.
    pub fn new(source: Matchers, target: Matchers) -> Self {
        Self { source, target, equal: Vec::new() }
    }

    /// Sets the labels that must be equal in both alerts, or missing in both.
    pub fn with_equal(mut self, labels: impl IntoIterator<Item = impl Into<Name>>) -> Self {
        self.equal = labels.into_iter().map(Into::into).collect();
        self
    }
}

/// The sources that have the same effect.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Scope {
    rule: usize,
    equal: Vec<Option<Name>>,
    /// Whether the sources match the target too.
    are_targets: bool,
}

/// The [`InhibitRule`]s with their open source alerts. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Inhibitions {
    rules: Arc<[InhibitRule]>,
    sources: Arc<BTreeMap<Scope, BTreeSet<IssueKey>>>,
}

impl Inhibitions {
    /// Creates the state without open alerts.
    pub fn new(rules: Vec<InhibitRule>) -> Self {
        Self { rules: rules.into(), sources: Arc::default() }
    }

    /// Records an event. Returns whether that can mute or unmute other alerts.
    pub fn observe(&mut self, issue: &IssueEvent) -> bool {
        let (mut has_changed, labels) = (false, issue.key.labels());
        for (number, rule) in self.rules.iter().enumerate() {
            if !is_alert(&issue.key) || !rule.source.matches(labels) {
                continue;
            }
            let scope = self.scope(number, &issue.key, rule.target.matches(labels));
            let sources = Arc::make_mut(&mut self.sources);
            let scopes = sources.len();
            if !issue.is_closed() {
                sources.entry(scope).or_default().insert(issue.key.clone());
            } else if sources.get_mut(&scope).is_some_and(|keys| keys.remove(&issue.key) && keys.is_empty()) {
                sources.remove(&scope);
            }
            has_changed |= sources.len() != scopes;
        }
        has_changed
    }

    /// Returns an open alert that mutes `alert`.
    pub fn source_of(&self, alert: &IssueKey) -> Option<&IssueKey> {
        if self.sources.is_empty() || !is_alert(alert) {
            return None;
        }
        let mut rules = self.rules.iter().enumerate().filter(|(_, rule)| rule.target.matches(alert.labels()));
        rules.find_map(|(number, rule)| {
            let find = |are_targets| self.sources.get(&self.scope(number, alert, are_targets))?.first();
            find(false).or_else(|| find(true).filter(|_| !rule.source.matches(alert.labels())))
        })
    }

    fn scope(&self, rule: usize, alert: &IssueKey, are_targets: bool) -> Scope {
        let equal = self.rules[rule].equal.iter().map(|name| alert.labels().value(name).cloned()).collect();
        Scope { rule, equal, are_targets }
    }
}

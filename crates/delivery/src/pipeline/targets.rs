//! An index of the open issues by the `equal` values of inhibit rules, so that a new source costs only its own targets.

use std::collections::{BTreeSet, HashMap};
use std::hash::BuildHasher;

use foldhash::fast::FixedState;
use tidegate_event::{IssueEvent, IssueKey, Name};

use crate::Inhibitions;
use crate::inhibition::Scope;

#[derive(Debug)]
pub(super) struct Targets {
    /// The `equal` labels of each rule.
    rules: Vec<Vec<Name>>,
    /// The different ones among them.
    distinct: BTreeSet<Vec<Name>>,
    /// By the hash of names and values. A collision only adds candidates.
    issues: HashMap<u64, BTreeSet<IssueKey>, FixedState>,
}

impl Targets {
    pub(super) fn new(inhibitions: &Inhibitions) -> Self {
        let rules: Vec<Vec<Name>> = inhibitions.equal_labels().map(<[Name]>::to_vec).collect();
        Self { distinct: rules.iter().cloned().collect(), rules, issues: HashMap::default() }
    }

    /// Adds an open issue, or removes a closed one.
    pub(super) fn update(&mut self, issue: &IssueEvent) {
        if self.distinct.is_empty() {
            return;
        }
        let labels = issue.label_view();
        for names in &self.distinct {
            let hash = hash(names.iter().map(|name| (name, labels.value(name))));
            if !issue.is_closed() {
                self.issues.entry(hash).or_default().insert(issue.key.clone());
            } else if self.issues.get_mut(&hash).is_some_and(|keys| keys.remove(&issue.key) && keys.is_empty()) {
                self.issues.remove(&hash);
            }
        }
    }

    /// Returns the issues that the sources of `scope` may inhibit.
    pub(super) fn of(&self, scope: &Scope) -> impl Iterator<Item = &IssueKey> {
        let names = self.rules.get(scope.rule).into_iter().flatten();
        let hash = hash(names.zip(scope.equal.iter().map(Option::as_ref)));
        self.issues.get(&hash).into_iter().flatten()
    }
}

fn hash<'a>(pairs: impl Iterator<Item = (&'a Name, Option<&'a Name>)>) -> u64 {
    // The severity of an own issue changes while it is open.
    let stable = pairs.filter(|(name, _)| &***name != "severity");
    stable.fold(0, |hash, pair| FixedState::default().hash_one((hash, pair)))
}

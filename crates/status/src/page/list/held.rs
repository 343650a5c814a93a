//! Finds the issues that are inhibited, or muted for all integrations.

use std::collections::{BTreeMap, HashMap};

use tidegate_event::IssueEvent;
use tidegate_router::{Holds, Matcher, Mute, Operator};

/// The active mutes by a label that they require, so that an issue is compared with only a few of them.
pub(super) struct Held<'a> {
    /// By the name of the label, then by its value.
    by_label: BTreeMap<&'a str, HashMap<&'a str, Vec<&'a Mute>>>,
    others: Vec<&'a Mute>,
    inhibitions: Holds,
}

impl<'a> Held<'a> {
    pub(super) fn new(holds: &'a Holds) -> Self {
        let inhibitions = Holds::new(Vec::new(), holds.inhibitions().clone());
        let mut held = Self { by_label: BTreeMap::new(), others: Vec::new(), inhibitions };
        let is_required = |matcher: &&Matcher| matcher.operator() == Operator::Equal && !matcher.value().is_empty();
        for mute in holds.mutes().iter().filter(|mute| mute.matcher.integration.is_none()) {
            match mute.matcher.labels.matchers.as_slice().iter().find(is_required) {
                Some(label) => {
                    held.by_label.entry(label.name()).or_default().entry(label.value()).or_default().push(mute);
                }
                None => held.others.push(mute),
            }
        }
        held
    }

    pub(super) fn contains(&self, issue: &IssueEvent) -> bool {
        let labels = issue.label_view();
        let indexed = self.by_label.iter().filter_map(|(name, mutes)| mutes.get(&**labels.value(name)?));
        indexed.flatten().chain(&self.others).any(|mute| mute.matcher.holds_episode(issue, &labels, None))
            || self.inhibitions.reason(issue, "").is_some()
    }
}

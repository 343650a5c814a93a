//! The coverage as the status page, the commands and the API show it.

use std::sync::Arc;

use serde::Serialize;
use tidegate_event::{Name, Resource};

use crate::figure::capitalized;

/// The most nodes that the text of a line names.
const NAMED_NODES: usize = 5;
pub(super) const NO_DATA_YET: &str = "No data has arrived yet.";

/// The kinds of issue that are watched for a cluster, or for a machine without a cluster. Cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Coverage {
    /// The cluster or the machine. It is empty for rules, and for log files without a cluster or node.
    pub resource: Resource,
    /// The results, sorted by their state. Each kind has one state, and a line for each reason.
    pub lines: Arc<[CoverageLine]>,
}

/// The kinds of issue with the same result.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub struct CoverageLine {
    /// The result.
    pub state: CoverageState,
    /// The kinds, sorted.
    pub kinds: Vec<Name>,
    /// The nodes on which they are not watched; empty if the line applies to all.
    pub nodes: Vec<Name>,
    /// The reason, in sentences; empty if they are watched.
    pub reason: String,
    /// The fix, as a sentence; empty if there is none.
    pub fix: String,
    /// Whether they were watched before. That opens the issue `not-measured`.
    #[serde(rename = "lost")]
    pub is_lost: bool,
    /// Whether one of the kinds needs the leader's list of projections or subscriptions, which was not read.
    #[doc(hidden)]
    #[serde(skip)]
    pub lacks_list: bool,
}

/// Whether an issue of some kind can open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CoverageState {
    /// The problem could occur without an issue, at least on one node.
    NotWatched,
    /// The detector has all data that it needs.
    Watched,
    /// The problem cannot occur, or the detector is turned off.
    NotApplicable,
}

impl Coverage {
    /// Returns the kinds in a state, sorted.
    pub fn kinds(&self, state: CoverageState) -> Vec<&str> {
        let lines = self.lines.iter().filter(|line| line.state == state);
        let mut kinds: Vec<&str> = lines.flat_map(|line| &line.kinds).map(|kind| &**kind).collect();
        kinds.sort_unstable();
        kinds.dedup();
        kinds
    }

    /// Returns the name in a sentence, such as `cluster orders`.
    pub fn name(&self) -> String {
        if self.resource.is_empty() { "rules and other data".to_owned() } else { self.resource.to_string() }
    }

    /// Returns the numbers of kinds, such as `20 watched, 4 not watched`.
    pub fn totals(&self) -> String {
        let total = |state: CoverageState| format!("{} {}", self.kinds(state).len(), state.label());
        format!("{}, {}", total(CoverageState::Watched), total(CoverageState::NotWatched))
    }

    /// Returns a key that sorts lost coverage first, and complete coverage last.
    pub fn urgency(&self) -> u8 {
        let urgency = |line: &CoverageLine| u8::from(!line.is_lost) + u8::from(line.state != CoverageState::NotWatched);
        self.lines.iter().map(urgency).min().unwrap_or(2)
    }
}

impl CoverageLine {
    pub(super) fn new(state: CoverageState, kind: &str, reason: &str, fix: &str) -> Self {
        let kinds = vec![kind.into()];
        Self {
            state,
            kinds,
            nodes: Vec::new(),
            reason: sentence(reason),
            fix: sentence(fix),
            is_lost: false,
            lacks_list: false,
        }
    }

    /// Returns whether the first measurement of a node is still missing.
    #[doc(hidden)]
    pub fn awaits_data(&self) -> bool {
        self.reason == NO_DATA_YET
    }

    /// Returns the result in words, such as `no longer watched`.
    pub fn label(&self) -> &'static str {
        if self.is_lost { "no longer watched" } else { self.state.label() }
    }

    /// Returns the kinds with the first nodes, such as `gc-pause, queue-delay on n1, n2`.
    pub fn subject(&self) -> String {
        let kinds = self.kinds.join(", ");
        match self.nodes.split_at(self.nodes.len().min(NAMED_NODES)) {
            ([], _) => kinds,
            (named, []) => format!("{kinds} on {}", named.join(", ")),
            (named, others) => format!("{kinds} on {} and {} more", named.join(", "), others.len()),
        }
    }

    /// Adds the line to `lines`, or its kinds to the line with the same result.
    pub(super) fn merge_into(self, lines: &mut Vec<Self>) {
        match lines.iter_mut().find(|line| line.result() == self.result()) {
            Some(line) => {
                line.kinds.extend(self.kinds);
                line.lacks_list |= self.lacks_list;
            }
            None => lines.push(self),
        }
    }

    fn result(&self) -> impl PartialEq {
        (self.state, self.is_lost, &self.reason, &self.fix, &self.nodes)
    }
}

impl CoverageState {
    /// All states.
    pub const ALL: [Self; 3] = [Self::NotWatched, Self::Watched, Self::NotApplicable];

    /// Returns the state as in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NotWatched => "not_watched",
            Self::Watched => "watched",
            Self::NotApplicable => "not_applicable",
        }
    }

    /// Returns the state in words.
    pub fn label(self) -> &'static str {
        match self {
            Self::NotWatched => "not watched",
            Self::Watched => "watched",
            Self::NotApplicable => "does not apply",
        }
    }
}

/// Returns the cluster of a resource, or else its machine.
pub(crate) fn scope_of(resource: &Resource) -> Resource {
    let node = if resource.cluster.is_some() { None } else { resource.node.clone() };
    Resource { cluster: resource.cluster.clone(), node, part: None }
}

fn sentence(text: &str) -> String {
    if text.is_empty() || text.ends_with(['.', '?']) { capitalized(text) } else { capitalized(text) + "." }
}

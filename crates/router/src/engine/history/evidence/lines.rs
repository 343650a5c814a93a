//! Selects the log lines in the evidence of an issue.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::internal::{Kind, may_be_same_node, node_names};
use tidegate_event::{ClusterState, Event, IssueEvent, IssueKey, LogRecord, Name, Resource};

use crate::readings::recent_lines::{RecentLines, importance, pattern, shortened};

const LINES: usize = 50;
/// The lines just before the opening that stay at any level.
const CONTEXT: usize = 10;
/// How long before the start of the problem a line may still explain it.
const RELEVANT_FOR: TimeDelta = TimeDelta::hours(1);
/// That time for a subscription, projection, connector or consumer, if the line does not name it. Its issue has no node, so the
/// lines of each earlier incident in its cluster would qualify.
const RELEVANT_FOR_READER: TimeDelta = TimeDelta::minutes(10);
/// The most names of an issue's nodes. A pod in a crash loop can get a new one at each start.
const NAMES: usize = 256;

/// Follows the logs that concern an issue.
pub(super) struct Collector {
    /// All names of its nodes. Without any, it concerns each log of its cluster.
    nodes: BTreeSet<Name>,
    /// The number of the last line that it has considered.
    position: u64,
    /// The lines that are not yet copied into the evidence.
    new: Vec<Arc<Event>>,
}

impl Collector {
    pub(super) fn new(issue: &IssueKey) -> Self {
        Self { nodes: node_names(issue).cloned().collect(), position: 0, new: Vec::new() }
    }

    /// Adds the nodes that a later event of the issue is about.
    pub(super) fn add_nodes(&mut self, issue: &IssueKey) {
        if !self.nodes.is_empty() {
            self.add_names(node_names(issue));
        }
    }

    /// Adds the other addresses of its nodes, including those of their replacements.
    pub(super) fn add_addresses(&mut self, cluster: &ClusterState) {
        for node in &cluster.nodes {
            if node.names().any(|name| self.nodes.contains(name)) {
                self.add_names(node.names());
            }
        }
    }

    fn add_names<'a>(&mut self, names: impl Iterator<Item = &'a Name>) {
        for name in names {
            if self.nodes.len() < NAMES && self.nodes.insert(name.clone()) {
                self.position = 0;
            }
        }
    }

    fn concerns(&self, log: &Resource) -> bool {
        let is_own = |name: &Name| self.nodes.iter().any(|node| may_be_same_node(name, node));
        self.nodes.is_empty() || log.node.as_ref().is_some_and(is_own)
    }

    /// Takes the lines that have arrived since the last call. With a `source`, it takes only the lines of that one.
    pub(super) fn collect(&mut self, recent: &RecentLines, issue: &IssueEvent, source: Option<&Name>) {
        let resource = issue.key.resource();
        let reader = reader_name(&issue.key);
        let is_relevant = |line: &&Arc<Event>| {
            let relevant_for = match (reader, &***line) {
                (Some(name), Event::Log(record)) if !record.message.contains(name) => RELEVANT_FOR_READER,
                _ => RELEVANT_FOR,
            };
            issue.began_at() - line.at() <= relevant_for
        };
        for (writer, log) in recent.of_cluster(resource) {
            let is_on_machine = resource.node.is_some() && log.machine == resource.node;
            if source.is_none_or(|source| *source == log.source) && (is_on_machine || self.concerns(writer)) {
                self.new.extend(log.after(self.position).into_iter().filter(is_relevant).cloned());
            }
        }
        self.position = recent.position();
    }

    /// Adds the collected lines to the `saved` ones, and drops the least important beyond the limit.
    pub(super) fn merge_into(&mut self, saved: &mut Vec<LogRecord>, issue: &IssueEvent) {
        let known = saved.len();
        // A new name of a node repeats the collection.
        let mut seen = BTreeSet::new();
        for event in std::mem::take(&mut self.new).iter().filter(|event| seen.insert(Arc::as_ptr(event))) {
            let Event::Log(line) = &**event else { continue };
            let line = shortened(line);
            if !saved[..known].contains(&line) {
                saved.push(line);
            }
        }
        saved.sort_by_key(|line| line.at);
        if saved.len() > LINES {
            let kept = select(saved, issue);
            let mut indexes = 0..;
            saved.retain(|_| indexes.next().is_some_and(|index| kept.contains(&index)));
        }
    }
}

/// Returns the name of the subscription, projection, connector or consumer that an issue is about.
fn reader_name(issue: &IssueKey) -> Option<&str> {
    let part = Kind::of(issue)?.part;
    let (_, name) = part.labels(issue.resource().part.as_deref()?).next()?;
    part.is_reader().then_some(name)
}

/// Returns the indexes of the lines to keep. Repetitions are dropped first, then the lowest levels, then the most distant lines.
fn select(lines: &[LogRecord], issue: &IssueEvent) -> Vec<usize> {
    let distance = |at: DateTime<Utc>| (at - issue.began_at()).abs().min((at - issue.opened_at).abs());
    let mut similar: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for (index, line) in lines.iter().enumerate() {
        similar.entry((&line.resource.node, line.level, pattern(line))).or_default().push(index);
    }
    // The first, the last and the nearest line stand for their repetitions.
    let mut distinct = BTreeSet::new();
    let mut nearest = BTreeSet::new();
    for indexes in similar.values() {
        distinct.extend(indexes.first().into_iter().chain(indexes.last()).copied());
        nearest.extend(indexes.iter().copied().min_by_key(|index| distance(lines[*index].at)));
    }
    let opening = lines.partition_point(|line| line.at <= issue.opened_at);
    let context = opening.saturating_sub(CONTEXT)..opening;
    let mut indexes: Vec<usize> = (0..lines.len()).collect();
    indexes.sort_by_cached_key(|index| {
        let line = &lines[*index];
        let is_nearest = nearest.contains(index);
        let priority = (context.contains(index), is_nearest || distinct.contains(index), importance(line), is_nearest);
        (Reverse(priority), distance(line.at))
    });
    indexes.truncate(LINES);
    indexes
}

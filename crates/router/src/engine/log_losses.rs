//! The issues for log lines that never reach this router: those that a node agent has dropped, and those in unread or rotated files.

use std::collections::{HashMap, VecDeque};

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::DROPPED_EVENTS;
use tidegate_detect::{Condition, IssueDetails, Ledger};
use tidegate_event::internal::{LossReport, as_catching_up};
use tidegate_event::{IssueKey, Name, Reading, Resource, Sample, Severity};

use super::effects::Effects;
use super::integrations::{DropCount, Drops, SavedDrops, Totals};
use super::issues::plain;
use crate::{SINK_UNAVAILABLE, SOURCE_UNAVAILABLE};

/// The reading in the issue for unread files.
const UNREAD_FILES: &str = "tidegate.unread_files";
/// The time without a report after which that issue closes: its source was removed, or has stopped.
const UNREPORTED: TimeDelta = TimeDelta::minutes(5);
/// The number of reports whose repetition is recognised.
const KNOWN_REPORTS: usize = 1024;

/// The times are on the steady clock.
#[derive(Default)]
pub(super) struct LogLosses {
    lines: HashMap<IssueKey, Drops>,
    /// With the time of the last report.
    files: HashMap<IssueKey, DateTime<Utc>>,
    /// The last reports about lines: the key of their issue, their ID and their total.
    totals: VecDeque<(IssueKey, Name, u64)>,
}

impl LogLosses {
    /// Continues the open issues.
    pub(super) fn restore(ledger: &Ledger, saved: &SavedDrops, now: DateTime<Utc>) -> Self {
        let mut losses = Self::default();
        for issue in ledger.open().filter(|issue| !issue.waits_to_close()) {
            let has = |name: &str| issue.evidence.iter().any(|reading| *reading.name == *name);
            match &**issue.key.kind() {
                SINK_UNAVAILABLE | SOURCE_UNAVAILABLE if has(DROPPED_EVENTS) && name_and_node(&issue.key).is_some() => {
                    let Some((drops, totals)) = saved.of_issue(issue, now) else { continue };
                    let key = plain(&issue.key);
                    losses.totals.extend(totals.into_iter().map(|(id, total)| (key.clone(), id, total)));
                    losses.lines.insert(key, drops);
                }
                SOURCE_UNAVAILABLE if has(UNREAD_FILES) => _ = losses.files.insert(plain(&issue.key), now),
                _ => {}
            }
        }
        losses
    }

    /// Returns the keys of the open issues, without the shard.
    pub(super) fn issue_keys(&self) -> impl Iterator<Item = IssueKey> {
        self.lines.keys().chain(self.files.keys()).cloned()
    }

    pub(super) fn take(&mut self, report: LossReport, sample: &Sample, now: DateTime<Utc>) -> Effects {
        Effects::of_reports(match report {
            LossReport::Lines { integration, id } => {
                self.add_lines(&key(SINK_UNAVAILABLE, &integration, &sample.resource), id, sample.value(), now)
            }
            LossReport::Rotated { source, id } => {
                let key = key(SOURCE_UNAVAILABLE, &format!("{source} (rotated files)"), &sample.resource);
                self.add_lines(&key, id, sample.value(), now)
            }
            LossReport::Files { source } => {
                let key = key(SOURCE_UNAVAILABLE, &source, &sample.resource);
                if sample.value() > 0.0 {
                    self.files.insert(key.clone(), now);
                    Some((key, Condition::Met(unread_files(&source, sample))))
                } else {
                    self.files
                        .remove(&key)
                        .map(|_| (key, Condition::cleared(format!("Source {source} reads all its files."))))
                }
            }
        })
    }

    /// Returns the lost lines of the open issues.
    pub(super) fn drop_counts(&self) -> Vec<DropCount> {
        let mut totals: HashMap<_, Totals> = HashMap::new();
        for (key, id, total) in self.totals.iter().filter(|(key, ..)| self.lines.contains_key(key)) {
            totals.entry(key).or_default().push((id.clone(), *total));
        }
        let count = |(key, drops): (&IssueKey, &Drops)| DropCount {
            key: key.clone(),
            drops: *drops,
            totals: totals.remove(key).unwrap_or_default(),
        };
        self.lines.iter().map(count).collect()
    }

    fn add_lines(&mut self, key: &IssueKey, id: Name, total: f64, now: DateTime<Utc>) -> Option<(IssueKey, Condition)> {
        let new = self.new_lines(key, id, total);
        let drops = Drops::after(self.lines.get(key).copied(), new, now).filter(|_| new > 0)?;
        self.lines.insert(key.clone(), drops);
        Some(dropped_lines(key, drops))
    }

    /// Returns the lines that a report adds to the earlier ones with its ID.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
    fn new_lines(&mut self, key: &IssueKey, id: Name, total: f64) -> u64 {
        let total = total as u64;
        let known = self.totals.iter().position(|(_, known, _)| *known == id).and_then(|at| self.totals.remove(at));
        let before = known.map_or(0, |(.., total)| total);
        self.totals.truncate(KNOWN_REPORTS - 1);
        self.totals.push_front((key.clone(), id, total.max(before)));
        total.saturating_sub(before)
    }

    /// Ends the escalation of issues without new losses, and closes them later.
    pub(super) fn check(&mut self, now: DateTime<Utc>) -> Effects {
        let mut reports = Vec::new();
        self.lines.retain(|key, drops| {
            let next = Drops::after(Some(*drops), 0, now);
            match next {
                None => reports.push((key.clone(), drops.cleared("No further log lines were lost"))),
                Some(next) if next == *drops => {}
                Some(next) => {
                    *drops = next;
                    reports.push(dropped_lines(key, next));
                }
            }
            next.is_some()
        });
        let unreported = self.files.extract_if(|_, at| now - *at >= UNREPORTED);
        reports
            .extend(unreported.map(|(key, _)| (key, Condition::cleared("The source no longer reports unread files."))));
        reports.sort_by_cached_key(|(key, _)| key.id());
        Effects::of_reports(reports)
    }
}

/// The node is in the part, because the key of an own issue has its shard there.
fn key(kind: &str, name: &str, resource: &Resource) -> IssueKey {
    let part = format!("{name} on {}", resource.node.as_deref().unwrap_or("this machine"));
    IssueKey::new(kind, Resource { cluster: resource.cluster.clone(), node: None, part: Some(part.into()) })
}

/// Returns the name and the node in a [`key`]. The name of an own integration has no space.
fn name_and_node(key: &IssueKey) -> Option<(&str, &str)> {
    key.resource().part.as_ref()?.rsplit_once(" on ")
}

fn dropped_lines(key: &IssueKey, drops: Drops) -> (IssueKey, Condition) {
    let (_, node) = name_and_node(key).unwrap_or_default();
    let (summary, cause, remedy) = if **key.kind() == *SINK_UNAVAILABLE {
        (
            format!("The node agent on {node} has dropped log lines"),
            "Its store filled up or was damaged before the central agent had saved them.",
            "Check that the central agent is reachable and has disk space. The dropped lines may have raised no alerts, so read the \
             node's log files for errors during the outage. To bridge longer outages, raise `bulk_size` of the node agent.",
        )
    } else {
        (
            format!("Log lines on {node} were rotated away before they were forwarded"),
            "The agent's disk was failing or full meanwhile.",
            "If you need these lines, get them from the rotated files. Include those files in `path` of the source, or keep them \
             for longer.",
        )
    };
    let so_far = if drops.is_ongoing { " so far" } else { "" };
    let cause = format!("{cause} Lost lines{so_far}: {:.0}.", drops.count());
    let details =
        IssueDetails { severity: Severity::Error, summary, cause, remedy: remedy.into(), evidence: drops.evidence() };
    (if drops.is_ongoing { key.clone() } else { as_catching_up(key.clone()) }, Condition::Met(details))
}

fn unread_files(source: &str, sample: &Sample) -> IssueDetails {
    let node = sample.resource.node.as_ref().map(|node| format!(" on {node}")).unwrap_or_default();
    IssueDetails {
        severity: Severity::Error,
        summary: format!("Source {source}{node} does not read all its log files"),
        cause: format!(
            "Its path matches more files than a source can follow. Files that are not read: {:.0}.",
            sample.value()
        ),
        remedy: "Narrow `path` of the source, divide the files among several sources, or move old log files elsewhere."
            .into(),
        evidence: vec![Reading { name: UNREAD_FILES.into(), value: sample.value(), limit: None, unit: "1".into() }],
    }
}

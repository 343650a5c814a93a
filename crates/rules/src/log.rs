//! Rules on log lines.

use std::collections::BTreeMap;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::{Condition, Detector, Finding, Inputs, RuleStatus};
use tidegate_event::{Event, IssueEvent, Labels, LogRecord, Resource, Signal};

use self::builder::Settings;
use self::filter::Filter;
use self::node::Node;

mod builder;
mod filter;
mod node;
#[cfg(test)]
mod tests;
mod text;

pub use self::builder::LogRuleBuilder;
use crate::RuleAlert;

/// The most nodes with an issue of their own. Further nodes share one.
const MAX_NODES: usize = 10_000;
/// The part of the issue that further nodes share.
const OTHER_NODES: &str = "other nodes";
/// The age from which lines are ignored. It exceeds the error of a log whose time zone is set wrongly.
const MAX_AGE: TimeDelta = TimeDelta::hours(24);
/// The part of the gaps that a source of logs reports.
const LOGS: &str = "logs";

/// A detector that counts the matching log lines of each node.
///
/// - **Opens** when enough lines were written within a time, by their own times. So lines that are read late, such as after
///   a restart, still open the issue. Lines older than a day are ignored.
/// - **Closes** when fewer lines were read in that time, or after a [quiet time](LogRuleBuilder::with_quiet). After a
///   restart, the time begins again.
/// - **Unknown** from a [gap](Signal::Gap) of the part `logs` until the node's next line.
///
/// ```
/// use std::time::Duration;
/// use tidegate_rules::{LogRule, RuleAlert};
///
/// let rule = LogRule::builder(RuleAlert::new("payment-errors"))
///     .with_pattern(r"payment \d+ failed")
///     .with_count(3)
///     .with_within(Duration::from_secs(300))
///     .build()?;
/// # Ok::<(), tidegate_rules::RuleError>(())
/// ```
#[derive(Debug)]
pub struct LogRule {
    settings: Settings,
    filter: Filter,
    nodes: BTreeMap<Resource, Node>,
    /// The resource of the last line, and the key of its node if the rule selects it. Lines arrive in batches from one
    /// file, so this saves a look-up for most of them.
    current: Option<(Resource, Option<Resource>)>,
    /// The nodes with an open issue that the rule no longer selects. The next tick closes their issues.
    excluded: Vec<Resource>,
    /// The time of the last tick.
    now: Option<DateTime<Utc>>,
}

impl LogRule {
    /// Returns the settings of a rule that opens at the first matching line.
    pub fn builder(alert: RuleAlert) -> LogRuleBuilder {
        LogRuleBuilder::new(alert)
    }

    /// Returns the rule in words.
    pub fn describe(&self) -> String {
        text::rule(&self.settings)
    }

    fn read(&mut self, record: &LogRecord, findings: &mut Vec<Finding>) {
        if self.current.as_ref().is_none_or(|(resource, _)| *resource != record.resource) {
            self.current = Some((record.resource.clone(), self.select(&record.resource)));
        }
        let Some((_, Some(resource))) = &self.current else { return };
        if !self.filter.matches(record) || self.now.is_some_and(|now| self.settings.is_too_old(record.at, now)) {
            return;
        }
        let Some(node) = self.nodes.get_mut(resource) else { return };
        node.add(record, self.now, &self.settings);
        // The source may save its position before the next tick, so the issue must open now.
        if let Some(now) = self.now
            && let Some(condition) = node.open(resource, now, &self.settings)
        {
            findings.push(finding(&self.settings, resource, condition, now));
        }
    }

    /// Notes that the log of a node is readable. Returns the key of the node, unless the rule excludes it.
    fn select(&mut self, resource: &Resource) -> Option<Resource> {
        if !self.filter.selects(resource) {
            return None;
        }
        let mut key = Resource { part: None, ..resource.clone() };
        if self.nodes.len() >= MAX_NODES && !self.nodes.contains_key(&key) {
            key = Resource::new().with_part(OTHER_NODES);
        }
        self.nodes.entry(key.clone()).or_default().note_line();
        Some(key)
    }

    fn resume(&mut self, issue: &IssueEvent) {
        let resource = issue.key.resource();
        if self.filter.selects(resource) || resource.part.as_deref() == Some(OTHER_NODES) {
            self.nodes.entry(resource.clone()).or_default().resume(issue);
        } else {
            self.excluded.push(resource.clone());
        }
    }

    fn gap(&mut self, gap: &Resource, why: &str) {
        let source = Resource { part: None, ..gap.clone() };
        for (_, node) in self.nodes.iter_mut().filter(|(resource, _)| source.covers(resource)) {
            node.note_gap(why);
        }
        self.current = None;
    }
}

impl Detector for LogRule {
    fn kind(&self) -> &str {
        self.settings.alert.name()
    }

    fn inputs(&self) -> Inputs {
        Inputs::none().with_logs()
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Log(record)) => self.read(record, findings),
            Signal::Event(Event::Issue(issue)) if issue.key.kind() == self.settings.alert.name() => {
                self.resume(issue);
            }
            Signal::Gap { resource, why } if resource.part.as_deref() == Some(LOGS) => self.gap(resource, why),
            Signal::Retired { resource, .. } | Signal::Restored { resource } => {
                // The ledger has closed the issues of a retired node, and ignores findings until it is restored.
                let is_retired = matches!(signal, Signal::Retired { .. });
                self.nodes.retain(|key, _| !(is_retired && resource.covers(key)));
                self.nodes.iter_mut().filter(|(key, _)| resource.covers(key)).for_each(|(_, node)| node.repeat());
                self.current = None;
            }
            _ => {}
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let has_new_clock = self.now.replace(now).is_none_or(|earlier| now < earlier);
        self.current = None;
        for resource in self.excluded.drain(..) {
            let condition = Condition::cleared("The rule no longer matches this node.");
            findings.push(finding(&self.settings, &resource, condition, now));
        }
        self.nodes.retain(|resource, node| {
            if has_new_clock {
                node.set_clock(now);
            }
            let condition = node.tick(resource, now, &self.settings);
            findings.extend(condition.map(|condition| finding(&self.settings, resource, condition, now)));
            node.is_needed(now, &self.settings)
        });
    }

    fn status(&self) -> Option<RuleStatus> {
        let mut status = RuleStatus::new(self.describe());
        let Some(now) = self.now else { return Some(status) };
        status.matched = self.nodes.len();
        status.series = self.nodes.iter().map(|(resource, node)| node.status(resource, now, &self.settings)).collect();
        status.series.sort_by_key(|series| series.state);
        status.series.truncate(RuleStatus::MAX_SERIES);
        Some(status)
    }
}

fn finding(settings: &Settings, resource: &Resource, condition: Condition, now: DateTime<Utc>) -> Finding {
    Finding::new(settings.alert.key(resource.clone(), &Labels::new()), condition, now)
}

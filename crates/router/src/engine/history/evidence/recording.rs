//! The evidence of one episode while it grows.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::{Course, Evidence, NodeRecord, Update};
use tidegate_detect::kinds::charts::{self, WRITES};
use tidegate_event::internal::{Kind, Resolution, Trace, has_same_wording};
use tidegate_event::{ClusterState, IssueEvent, Name, Resource, text};

use super::lines::Collector;
use crate::Readings;

/// The time before the issue that its charts show.
const BEFORE: TimeDelta = TimeDelta::minutes(30);
/// The characters that are saved of a summary, and of a remedy. The latter has room for the plan of an outage.
pub(super) const SUMMARY: usize = 500;
const REMEDY: usize = 2_500;
const POINTS: u32 = 300;
/// Of more node changes, the first half and the latest ones stay.
const CHANGES: usize = 60;
/// The most changes of the summary.
const UPDATES: usize = 20;
/// How long the charts continue after the close, so that they show the recovery.
const AFTER: TimeDelta = TimeDelta::minutes(1);

pub(super) struct Recording {
    pub(super) issue: IssueEvent,
    pub(super) evidence: Evidence,
    lines: Collector,
    pub(super) saved_at: Option<DateTime<Utc>>,
    subject: Option<(Resource, Name)>,
    /// The values in the findings. They are the chart of a metric that nothing else records.
    found: Trace,
}

impl Recording {
    pub(super) fn new(issue: &IssueEvent, evidence: Evidence) -> Self {
        let saved_metric = evidence.value.as_ref().map(|course| course.metric.clone());
        let subject =
            charts::subject(issue).map(|(resource, metric)| (resource, saved_metric.unwrap_or(metric.into())));
        Self {
            issue: issue.clone(),
            evidence,
            lines: Collector::new(&issue.key),
            saved_at: None,
            subject,
            found: Trace::default(),
        }
    }

    /// Records an event, or an update that the ledger has delayed.
    pub(super) fn observe(&mut self, event: &IssueEvent) {
        self.lines.add_nodes(&event.key);
        self.add_summary(event);
        let Some((_, metric)) = &self.subject else { return };
        match event.evidence.iter().find(|reading| reading.name == *metric && !event.stale) {
            Some(reading) => {
                let course = || Course {
                    metric: metric.clone(),
                    unit: reading.unit.clone(),
                    limit: reading.limit,
                    points: Trace::default(),
                };
                self.evidence.value.get_or_insert_with(course);
                self.found.add(event.at, reading.value, Resolution::FULL);
                self.found.thin(POINTS);
            }
            None => self.found.interrupt(),
        }
    }

    fn add_summary(&mut self, event: &IssueEvent) {
        let Evidence { opening, updates, .. } = &mut self.evidence;
        if event.is_closed() || updates.len() >= UPDATES {
            return;
        }
        let summary = text::line(&event.summary, SUMMARY);
        if !has_same_wording(&summary, updates.last().map_or(opening, |last| &last.summary)) {
            // A part of a command can be a different command.
            let remedy = text::cut_with_code(&event.remedy, REMEDY, |_| None, |_| None);
            updates.push(Update { at: event.at, summary, remedy });
        }
    }

    /// Returns whether the issue has closed, and the charts are complete.
    pub(super) fn has_ended(&self, now: DateTime<Utc>) -> bool {
        self.issue.is_closed() && (now - self.issue.at).abs() >= AFTER
    }

    pub(super) fn add_round(&mut self, state: &ClusterState, at: DateTime<Utc>) {
        self.lines.add_addresses(state);
        let Evidence { nodes, changes, .. } = &mut self.evidence;
        let current = state.nodes.iter().map(|node| NodeRecord::new(node, state, at));
        if nodes.is_empty() {
            return nodes.extend(current);
        }
        for node in current.filter(|node| node.is_faulty || !state.commits.is_undecided()) {
            let last = nodes.iter().chain(&*changes).rfind(|last| last.name == node.name);
            if last.is_none_or(|last| last.state != node.state) {
                changes.push(node);
            }
            if changes.len() > CHANGES {
                changes.remove(CHANGES / 2);
            }
        }
    }

    /// Returns whether it is time for a save. The saves of a lasting issue are up to a minute apart.
    pub(super) fn is_due(&self, now: DateTime<Utc>) -> bool {
        let interval = ((now - self.issue.opened_at) / 10).clamp(TimeDelta::seconds(5), TimeDelta::minutes(1));
        self.saved_at.is_none_or(|at| (now - at).abs() >= interval)
    }

    /// Adds the new values and lines to the evidence. `of_detector`: the values of a rule.
    pub(super) fn update(&mut self, readings: &Readings, of_detector: Option<Trace>) {
        let start = self.issue.opened_at.checked_sub_signed(BEFORE).unwrap_or(self.issue.opened_at);
        let cluster = Resource { cluster: self.issue.key.resource().cluster.clone(), ..Resource::new() };
        extend(&mut self.evidence.writes, readings.course(&cluster, WRITES), start);
        if let Some((resource, metric)) = &self.subject {
            let measured =
                |resource: &Resource| Kind::of(&self.issue.key).and_then(|_| readings.course(resource, metric));
            let recent = measured(resource).or_else(|| {
                // Only the longest delay of all queues is recorded, so that shows the time before the issue.
                let is_new = self.evidence.value.as_ref()?.points.last_at().is_none();
                let mut points =
                    measured(&resource.without_part()).filter(|_| is_new).map(|node| node.points).unwrap_or_default();
                points.continue_with(&of_detector.unwrap_or_else(|| self.found.clone()));
                Some(Course { points, ..self.evidence.value.clone()? })
            });
            extend(&mut self.evidence.value, recent, start);
        }
        self.collect_lines(readings);
        self.lines.merge_into(&mut self.evidence.lines, &self.issue);
    }

    pub(super) fn collect_lines(&mut self, readings: &Readings) {
        self.lines.collect(&readings.recent_lines(), &self.issue, self.evidence.log_source.as_ref());
    }
}

fn extend(course: &mut Option<Course>, recent: Option<Course>, start: DateTime<Utc>) {
    let Some(mut recent) = recent else { return };
    let points = std::mem::take(&mut recent.points).since(start);
    let course = course.get_or_insert(recent);
    course.points.continue_with(&points);
    course.points.thin(POINTS);
}

//! Adds the servers before 25.1 to `projection-state-size`. They have no metric for it, but log a warning.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::figure::time;
use tidegate_event::{Event, IssueEvent, IssueKey, LogRecord, Reading, Resource, Sample, Signal};

use super::{LINES, MAX_NODES};
use crate::clock::to_ms;
use crate::figure::decimal;
use crate::list::{Entries, PROJECTIONS};
use crate::resources::{LeftOut, join_progress, split_progress};
use crate::{BlindSpot, Condition, Detector, Finding, Inputs, PendingIssue, Threshold};

const WARNING: &str = "Checkpoint size for the Projection ";
/// How long an issue stays open after its line. The server logs it once for each start of the projection.
const KEEP: TimeDelta = TimeDelta::days(1);

/// The detector `projection-state-size`: a threshold for the metric, and the issues that log lines have opened.
#[derive(Debug)]
pub struct StateSize {
    measured: Threshold,
    /// The projections with an issue from a line, and the time of that line. Each restart moves it forward by its downtime.
    logged: BTreeMap<Resource, DateTime<Utc>>,
    entries: Entries,
    left_out: LeftOut,
}

impl StateSize {
    /// Adds the log lines to [`Threshold::projection_state_size`].
    pub fn new(measured: Threshold) -> Self {
        Self { measured, logged: BTreeMap::new(), entries: Entries::default(), left_out: LeftOut::default() }
    }

    fn line(&mut self, record: &LogRecord) -> Option<Finding> {
        let name = record.fields.get("projectionName")?;
        let size = record.fields.get("stateSize")?.as_f64()?;
        let cluster = Resource { cluster: record.resource.cluster.clone(), ..Resource::new() };
        let resource = cluster.with_part(format!("projection {}", name.as_str()?));
        if self.measured.has_denominator(&resource) {
            return None;
        }
        if self.logged.len() >= MAX_NODES && !self.logged.contains_key(&resource) {
            self.left_out.add(&resource, record.at.timestamp_millis());
            return None;
        }
        self.logged.insert(resource.clone(), record.at);
        let cause = format!(
            "The leader logged a checkpoint of {} MB at {}. The server recommends less than 16 MB, and faults a projection \
             whose checkpoint is too large to write.",
            decimal((size * 10.0).round() / 10.0),
            time(record.at)
        );
        let details = self.measured.details(&resource, format!("State of {resource} is large")).with_cause(cause);
        let details = details.with_evidence([Reading::new(LINES, 1.0, "{line}")]);
        Some(self.finding(resource, Condition::Met(details), record.at).last_seen(Some(record.at.timestamp_millis())))
    }

    /// Closes the issues of deleted projections, and those that the metric replaces after an upgrade.
    fn sample(&mut self, sample: &Sample, findings: &mut Vec<Finding>) {
        let in_cluster = |resource: &Resource| resource.cluster == sample.resource.cluster;
        if self.measured.has_denominator(&sample.resource) {
            let cause = "The server now reports the size as a metric.";
            self.close(|resource, _| in_cluster(resource), cause, sample.at, findings);
        } else if PROJECTIONS.has(sample)
            && let Some(entries) = PROJECTIONS.read(&mut self.entries, sample)
        {
            let is_deleted = |resource: &Resource, _| in_cluster(resource) && !entries.includes(resource);
            self.close(is_deleted, PROJECTIONS.cause(sample), sample.at, findings);
        }
    }

    fn close(
        &mut self,
        has_ended: impl Fn(&Resource, DateTime<Utc>) -> bool,
        cause: &str,
        at: DateTime<Utc>,
        findings: &mut Vec<Finding>,
    ) {
        let ended: Vec<_> = self.logged.extract_if(.., |resource, logged_at| has_ended(resource, *logged_at)).collect();
        findings.extend(ended.into_iter().map(|(resource, _)| self.finding(resource, Condition::cleared(cause), at)));
    }

    fn finding(&self, resource: Resource, condition: Condition, at: DateTime<Utc>) -> Finding {
        Finding::new(IssueKey::new(self.kind(), resource), condition, at)
    }
}

impl Detector for StateSize {
    fn kind(&self) -> &str {
        self.measured.kind()
    }

    fn inputs(&self) -> Inputs {
        self.measured.inputs().with_logs()
    }

    fn metric_limit(&self) -> Option<(&str, f64)> {
        self.measured.metric_limit()
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Log(record)) if record.message.starts_with(WARNING) => {
                findings.extend(self.line(record));
            }
            Signal::Event(Event::Metric(sample)) if !self.logged.is_empty() => self.sample(sample, findings),
            Signal::Event(Event::Issue(issue))
                if **issue.key.kind() == *self.kind()
                    && issue.evidence.iter().any(|reading| *reading.name == *LINES) =>
            {
                self.logged.insert(issue.key.resource().clone(), issue.last_seen_at().unwrap_or(issue.at));
                return;
            }
            Signal::Retired { resource, .. } => self.logged.retain(|projection, _| !resource.covers(projection)),
            _ => {}
        }
        self.measured.observe(signal, findings);
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let cause = "The server has not logged the warning again for a day. It does not report the size, so the state may \
                     still be large.";
        self.close(|_, logged_at| now - logged_at >= KEEP, cause, now, findings);
        self.left_out.expire(now.timestamp_millis());
        self.measured.tick(now, findings);
    }

    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        self.measured.pending(cluster)
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.measured.blind_spot().or_else(|| self.left_out.blind_spot())
    }

    fn save_progress(&self) -> Option<String> {
        let logged = Vec::from_iter(&self.logged);
        let logged = if logged.is_empty() { None } else { serde_json::to_string(&logged).ok() };
        join_progress(self.measured.save_progress(), logged)
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        let (measured, logged) = split_progress(saved);
        self.measured.restore_progress(measured, pause);
        for (resource, saved_at) in serde_json::from_str::<Vec<(Resource, DateTime<Utc>)>>(logged).unwrap_or_default() {
            if let Some(at) = self.logged.get_mut(&resource) {
                *at = saved_at.max(*at).checked_add_signed(TimeDelta::milliseconds(to_ms(pause))).unwrap_or(*at);
            }
        }
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.logged.remove(issue.key.resource());
        self.measured.forget_issue(issue);
    }
}

//! The findings of a rule, with their texts. Times are in milliseconds.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::internal::waiting_to_close;
use tidegate_detect::{Condition, Finding, IssueDetails, Ledger};
use tidegate_event::internal::set_within_limit;
use tidegate_event::{Labels, Reading, Resource, Sample, Severity, figure};

use super::Limit;
use super::counter::Value;
use super::ratio::Undefined;
use super::series::Series;
use super::settings::{Settings, Trigger};

const HOW_TO_END: &str =
    "If the series was removed on purpose, close the issue with `tidegate close` or on the status page.";

/// The units that alerts show.
#[derive(Debug, Clone, Copy, Default)]
pub(super) enum Unit {
    #[default]
    None,
    Bytes,
    Seconds,
    Percent,
}

impl Unit {
    pub(super) fn of(sample: &Sample) -> Self {
        match &*sample.unit {
            "By" => Self::Bytes,
            "s" => Self::Seconds,
            "%" => Self::Percent,
            _ => Self::None,
        }
    }
}

pub(super) fn date(at: i64) -> DateTime<Utc> {
    DateTime::from_timestamp_millis(at).unwrap_or(DateTime::UNIX_EPOCH)
}

pub(super) fn span(duration: i64) -> String {
    figure::span(TimeDelta::milliseconds(duration))
}

/// Returns a limit in words: `above 100 for 5 min`.
fn words(limit: Limit) -> String {
    let equal = if limit.is_inclusive { "at or " } else { "" };
    let held = if limit.duration > 0 { format!(" for {}", span(limit.duration)) } else { String::new() };
    format!("{equal}{} {}{held}", limit.side(), limit.value)
}

/// Returns the resource to follow a metric: ` at /var on node a`, ` on node a`, or nothing.
fn on(resource: &Resource) -> String {
    match resource {
        resource if resource.is_empty() => String::new(),
        resource if resource.part.is_some() => format!(" at {resource}"),
        resource => format!(" on {resource}"),
    }
}

/// Returns the part and the node of a series, to follow its value.
impl Settings {
    pub(super) fn description(&self) -> String {
        let (open, close) = match self.trigger {
            Trigger::Absent(duration) => return format!("{} absent for {}", self.query, span(duration)),
            Trigger::Limit { open, close } => (open, close),
        };
        let critical = self.critical.map(|critical| format!(", critical from {critical}")).unwrap_or_default();
        let close = if close == open.opposite() { String::new() } else { format!(", closes {}", words(close)) };
        format!("{} {}{critical}{close}", self.query, words(open))
    }

    pub(super) fn reading(&self, unit: Unit, value: f64) -> Reading {
        let is_rate = self.query.rate.is_some() && self.query.divisor.is_none();
        let unit = match (unit, is_rate) {
            (Unit::Bytes, false) => "By",
            (Unit::Bytes, true) => "By/s",
            (Unit::Seconds, false) => "s",
            (Unit::Percent, false) => "%",
            (Unit::None, false) => "1",
            (_, true) => "/s",
        };
        match self.trigger {
            Trigger::Limit { open, .. } => Reading::new(self.reading_name.clone(), value, unit).with_limit(open.value),
            Trigger::Absent(_) => Reading::new(self.query.metric.clone(), value, unit),
        }
    }

    pub(super) fn default_remedy(&self) -> String {
        format!("Find out why the value has changed. If it is normal, adjust rule {}.", self.alert.name())
    }

    pub(super) fn met(&self, series: &Series, value: Value, is_critical: bool, began: i64, at: i64) -> Finding {
        let resource = series.resource();
        let reading = self.reading(series.unit, value.number);
        let figures = figure::reading(&reading);
        let (number, limit) = figures.split_at(figures.find(" (limit").unwrap_or(figures.len()));
        let bound = if value.is_partial && self.query.divisor.is_none() { "at least " } else { "" };
        let (name, subject) = (self.alert.name(), self.query.subject(&series.labels));
        let summary = format!("{name}: {subject} is {bound}{number}{}{limit}", on(&series.origin));
        let state = match self.trigger {
            Trigger::Limit { open, close } if !open.is_met(value.number) => {
                format!(" The issue closes when the value is {}.", words(close))
            }
            _ => String::new(),
        };
        let partial = if value.is_partial { " The samples cover only a part of the period." } else { "" };
        // The user's own summary may lack the value.
        let measured = if self.alert.has_summary() { format!("Measured {bound}{figures}. ") } else { String::new() };
        let cause = format!("{measured}Rule: {}.{state}{partial}", self.description());
        let severity = if is_critical { Severity::Critical } else { self.alert.severity() };
        let details = IssueDetails::new(severity, summary).with_cause(cause).with_remedy(self.default_remedy());
        let mut finding = self.open(resource, &series.labels, details.with_evidence([reading]), began, at);
        set_within_limit(&mut finding.key, self.is_normal(value));
        finding
    }

    /// Returns whether an issue with this value only waits to close.
    pub(super) fn is_normal(&self, value: Value) -> bool {
        !value.is_partial && matches!(self.trigger, Trigger::Limit { close, .. } if close.is_met(value.number))
    }

    pub(super) fn without_traffic(&self, series: &Series, at: i64) -> Finding {
        let key = self.alert.key(series.resource(), &series.labels);
        waiting_to_close(key, "The ratio has no value, as when both sides are 0.", date(at))
    }

    pub(super) fn cleared(&self, series: &Series, value: Value, at: i64) -> Finding {
        if value.number.is_nan() {
            let cause = format!("The ratio has no value, as when both sides are 0. Rule: {}.", self.description());
            return self.finding(series.resource(), &series.labels, Condition::cleared(cause), at);
        }
        let reading = self.reading(series.unit, value.number);
        let cause = format!("Measured {}. Rule: {}.", figure::reading(&reading), self.description());
        self.finding(series.resource(), &series.labels, Condition::Cleared { cause, evidence: vec![reading] }, at)
    }

    pub(super) fn unknown(&self, series: &Series, why: &str, at: i64) -> Finding {
        self.finding(series.resource(), &series.labels, Condition::Unknown { why: why.to_owned() }, at)
    }

    pub(super) fn gone(&self, series: &Series, at: i64) -> Finding {
        let silence = span(self.close_absent.unwrap_or(0));
        let cause = format!("The series has had no sample for {silence}, so the rule considers it removed.");
        self.finding(series.resource(), &series.labels, Condition::cleared(cause), at)
    }

    pub(super) fn why_stale(&self, undefined: Option<Undefined>) -> String {
        let problem = match undefined {
            Some(Undefined::OneSide) => "One side of the ratio has had no sample",
            Some(Undefined::Missing) => "The series has had too few samples for a value",
            None => "The series has had no sample",
        };
        let end = match self.close_absent {
            Some(duration) => format!("The issue closes after {} without any sample.", span(duration)),
            None => HOW_TO_END.to_owned(),
        };
        format!("{problem} for more than {}. {end}", span(self.stale_after))
    }

    /// Returns the finding for an absent series.
    pub(super) fn absent(&self, series: &Series, began: i64, at: i64) -> Finding {
        let problem = format!("{} is absent{}", self.query.subject(&series.labels), on(&series.origin));
        let cause = format!("The series has had no sample since {}.", figure::time(date(began)));
        let remedy = format!("Check the program that reports the metric. {HOW_TO_END}");
        let details = self.absence(&problem, &cause, at - began).with_remedy(remedy);
        let mut finding = self.open(series.resource(), &series.labels, details, began, at);
        let annotations = finding.key.annotations().iter().map(|(name, value)| (&**name, &**value));
        let annotations = annotations.chain([(Ledger::ABSENT, "true")]).collect();
        finding.key = finding.key.with_annotations(annotations);
        finding
    }

    /// Returns the finding for a metric without any series. `unread` is a resource whose metrics could not be read.
    pub(super) fn missing(&self, unread: Option<&Resource>, began: i64, at: i64) -> Finding {
        let (metric, since) = (&self.query.metric, figure::time(date(began)));
        let (problem, doubt) = match unread {
            Some(resource) => (
                format!("no sample of {metric} has arrived, and {resource} could not be read"),
                " The metric may exist on a target that fails.",
            ),
            None => (format!("{metric} is absent"), ""),
        };
        let cause = format!("No series has matched since {since} or earlier.{doubt}");
        let remedy = "Check the source, and compare the rule with the output of `tidegate metrics`.";
        let details = self.absence(&problem, &cause, at - began).with_remedy(remedy);
        self.open(Resource::new(), &Labels::new(), details, began, at)
    }

    fn absence(&self, problem: &str, cause: &str, duration: i64) -> IssueDetails {
        let seconds = |duration: i64| (duration / 1_000) as f64;
        let reading = Reading::new(self.reading_name.clone(), seconds(duration), "s");
        IssueDetails::new(self.alert.severity(), format!("{}: {problem}", self.alert.name()))
            .with_cause(format!("{cause} Rule: {}.", self.description()))
            .with_evidence([reading.with_limit(seconds(self.silence()))])
    }

    /// Returns the finding for an absent series that has a sample again.
    pub(super) fn returned(&self, resource: Resource, labels: &Labels, at: i64) -> Finding {
        self.finding(resource, labels, Condition::cleared(format!("{} is being reported.", self.query)), at)
    }

    fn open(&self, resource: Resource, labels: &Labels, details: IssueDetails, began: i64, at: i64) -> Finding {
        let key = self.alert.key(resource, labels);
        let details = self.alert.render(&key, details, date(began));
        Finding::new(key.with_began_at(date(began)), Condition::Met(details), date(at))
    }

    fn finding(&self, resource: Resource, labels: &Labels, condition: Condition, at: i64) -> Finding {
        Finding::new(self.alert.key(resource, labels), condition, date(at))
    }
}

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::{Condition, Detector, Finding, Inputs, IssueDetails};
use tidegate_event::{Event, IssueKey, LogRecord, Name, Resource, Severity, Signal, figure};
use tracing::Level;

use crate::layer::{OWN_TARGET, TARGET_FIELD, into_text, is_ignored, is_within, log_level};
use crate::{TracingBuilder, TracingError, TracingErrorKind};

/// A rule that opens an issue when an event meets all its conditions. Pass it to
/// [`Tracing::detector`](crate::Tracing::detector).
///
/// The message and fields of the event become the cause. The issue closes after a quiet period without such an event.
/// The period starts again after a restart, and when the layer drops events.
#[derive(Debug, Clone)]
#[must_use]
pub struct IssueRule {
    kind: Name,
    details: IssueDetails,
    level: Level,
    target: Option<String>,
    fields: Vec<(String, String)>,
    quiet_period: Duration,
}

impl IssueRule {
    /// Creates a rule for all events of level error. Each rule needs its own `kind`, such as `payments-fail`.
    pub fn new(kind: impl Into<Name>, summary: impl Into<String>) -> Self {
        Self {
            kind: kind.into(),
            details: IssueDetails::new(Severity::Error, summary),
            level: Level::ERROR,
            target: None,
            fields: Vec::new(),
            quiet_period: Duration::from_mins(10),
        }
    }

    /// Sets the least severe level that matches. Default: error.
    pub fn with_level(mut self, level: Level) -> Self {
        self.level = level;
        self
    }

    /// Requires this target or one of its submodules.
    pub fn with_target(mut self, target: impl Into<String>) -> Self {
        self.target = Some(target.into());
        self
    }

    /// Requires a field with this value, compared as text: `"503"`, `"true"`. Call it once for each field.
    pub fn with_field(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.fields.push((name.into(), value.into()));
        self
    }

    /// Sets the severity of the issue. Default: error.
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.details.severity = severity;
        self
    }

    /// Sets the recommended action.
    pub fn with_remedy(mut self, remedy: impl Into<Name>) -> Self {
        self.details.remedy = remedy.into();
        self
    }

    /// Sets the time without a matching event after which the issue closes. Default: 10 minutes.
    pub fn with_quiet_period(mut self, period: Duration) -> Self {
        self.quiet_period = period;
        self
    }

    fn matches(&self, record: &LogRecord, target: &str) -> bool {
        record.level >= Some(log_level(self.level))
            && self.target.as_ref().is_none_or(|module| is_within(target, module))
            && self.fields.iter().all(|(name, value)| record.fields.get(name).map(into_text).as_ref() == Some(value))
    }
}

pub(crate) struct RuleDetector {
    rule: IssueRule,
    key: IssueKey,
    /// The start of each quiet period, set by the next tick. An issue from before a restart can have another resource.
    open: BTreeMap<IssueKey, Option<DateTime<Utc>>>,
}

impl RuleDetector {
    pub(crate) fn new(rule: IssueRule, layer: &TracingBuilder) -> Result<Self, TracingError> {
        let IssueRule { kind, level, quiet_period, .. } = &rule;
        if *quiet_period < Duration::from_secs(1) {
            let context = format!("rule `{kind}` has a quiet period of {quiet_period:?}; it must be at least 1 s");
            return Err(TracingError::new(TracingErrorKind::OutOfRange, context));
        }
        if log_level(*level) < log_level(layer.level) {
            let context = format!("the layer skips level {level} of rule `{kind}`; set `TracingBuilder::with_level`");
            return Err(TracingError::new(TracingErrorKind::UnreachableRule, context));
        }
        if let Some(target) = rule.target.as_ref().filter(|target| is_ignored(target, &layer.ignored)) {
            let context = format!("the layer skips target `{target}` of rule `{kind}`; use another target");
            return Err(TracingError::new(TracingErrorKind::UnreachableRule, context));
        }
        let resource: Resource = layer.resource.clone();
        Ok(Self { key: IssueKey::new(kind.clone(), resource), rule, open: BTreeMap::new() })
    }
}

impl Detector for RuleDetector {
    fn kind(&self) -> &str {
        &self.rule.kind
    }

    fn inputs(&self) -> Inputs {
        Inputs::none().with_logs()
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Log(record)) if record.resource == *self.key.resource() => {
                let Some(target) = record.fields.get(TARGET_FIELD).map(into_text) else { return };
                if target == OWN_TARGET {
                    // A dropped event may have matched.
                    self.open.values_mut().for_each(|since| *since = None);
                } else if self.rule.matches(record, &target) {
                    self.open.insert(self.key.clone(), None);
                    let details: IssueDetails = self.rule.details.clone().with_cause(cause(record));
                    findings.push(Finding::new(
                        self.key.clone().with_last_seen_at(record.at),
                        Condition::Met(details),
                        record.at,
                    ));
                }
            }
            Signal::Event(Event::Issue(issue)) => {
                self.open.insert(issue.key.clone(), None);
            }
            _ => {}
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        self.open.retain(|key, since| {
            // The clock may have been set back.
            since.take_if(|since| *since > now);
            let quiet = now - *since.get_or_insert(now);
            let is_resolved: bool = quiet.to_std().is_ok_and(|quiet| quiet >= self.rule.quiet_period);
            if is_resolved {
                let cause = format!("The program has not logged this problem for {}.", figure::span(quiet));
                findings.push(Finding::new(key.clone(), Condition::cleared(cause), now));
            }
            !is_resolved
        });
    }

    /// Returns the start of each quiet period in milliseconds, by the ID of its issue.
    fn save_progress(&self) -> Option<String> {
        let periods = self.open.iter().filter_map(|(key, since)| Some((key.id(), (*since)?.timestamp_millis())));
        let periods: BTreeMap<String, i64> = periods.collect();
        if periods.is_empty() { None } else { serde_json::to_string(&periods).ok() }
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        let periods: BTreeMap<String, i64> = serde_json::from_str(saved).unwrap_or_default();
        let pause = TimeDelta::from_std(pause).unwrap_or(TimeDelta::MAX);
        for (key, since) in &mut self.open {
            let saved = periods.get(&key.id()).copied().and_then(DateTime::from_timestamp_millis);
            *since = saved.and_then(|since| since.checked_add_signed(pause));
        }
    }
}

/// Returns the message and the fields: `The bank does not respond. order=17`.
fn cause(record: &LogRecord) -> String {
    let message: Option<String> = (!record.message.is_empty()).then(|| record.message.clone());
    let fields = record.fields.to_map().into_iter().filter(|(name, _)| name != TARGET_FIELD);
    message.into_iter().chain(fields.map(|(name, value)| format!("{name}={value}"))).collect::<Vec<String>>().join(" ")
}

//! A custom detector: opens an issue when a log contains a text, and closes it once the log has continued without the
//! text for a while.
//!
//! It shows how to write a detector. To alert on a text in a log, a `[[rule]]` is enough: see `docs/rules.md`.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde::Deserialize;
use tidegate::config::{DurationConfig, Registry};
use tidegate::detect::{Condition, Detector, Finding, IssueDetails};
use tidegate::event::{Event, IssueKey, LogRecord, Resource, Severity, Signal, figure, text};

/// The settings in `[detector.projection-error]`.
#[derive(Debug, Clone, Deserialize)]
pub struct LogTextConfig {
    /// The text to search for.
    pub text: String,
    /// How long the log must continue without the text before the issue closes.
    pub quiet: DurationConfig,
    /// What to do about the issue.
    pub remedy: String,
}

/// Searches log records for a text.
#[derive(Debug)]
pub struct LogText {
    kind: String,
    config: LogTextConfig,
    /// The resources with an open issue, and the start of their quiet period. `None`: it starts with the next record.
    open: BTreeMap<Resource, Option<DateTime<Utc>>>,
}

impl LogText {
    /// Creates a detector for issues of `kind`.
    pub fn new(kind: impl Into<String>, config: LogTextConfig) -> Self {
        Self { kind: kind.into(), config, open: BTreeMap::new() }
    }

    fn check(&mut self, record: &LogRecord) -> Option<Condition> {
        if record.message.contains(&self.config.text) {
            self.open.insert(record.resource.clone(), Some(record.at));
            let summary = format!("\"{}\" in the log of {}", self.config.text, record.resource);
            let details = IssueDetails::new(Severity::Error, summary).with_cause(text::line(&record.message, 300));
            return Some(Condition::Met(details.with_remedy(self.config.remedy.as_str())));
        }
        let quiet_since = *self.open.get_mut(&record.resource)?.get_or_insert(record.at);
        let quiet = record.at - quiet_since;
        if quiet.to_std().is_ok_and(|quiet| quiet >= self.config.quiet.get()) {
            self.open.remove(&record.resource);
            let cause = format!("The log has continued without \"{}\" for {}.", self.config.text, figure::span(quiet));
            return Some(Condition::cleared(cause));
        }
        None
    }
}

impl Detector for LogText {
    fn kind(&self) -> &str {
        &self.kind
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Log(record)) => {
                if let Some(condition) = self.check(record) {
                    let key = IssueKey::new(self.kind.as_str(), record.resource.clone());
                    findings.push(Finding::new(key, condition, record.at));
                }
            }
            // An issue that was open before a restart. Its quiet period starts again.
            Signal::Event(Event::Issue(issue)) => {
                self.open.insert(issue.key.resource().clone(), None);
            }
            // Log records may be missing, so the quiet period starts again.
            Signal::Gap { resource, .. } => {
                for (_, quiet_since) in self.open.iter_mut().filter(|(open, _)| resource.covers(open)) {
                    *quiet_since = None;
                }
            }
            Signal::Retired { resource, .. } | Signal::Restored { resource } => {
                self.open.retain(|open, _| !resource.covers(open));
            }
            _ => {}
        }
    }

    /// Called once a second, for detectors that depend on the current time.
    fn tick(&mut self, _now: DateTime<Utc>, _findings: &mut Vec<Finding>) {}
}

/// Returns the standard registry with `[detector.projection-error]` added.
pub fn registry() -> Registry {
    register(Registry::standard())
}

/// Adds `[detector.projection-error]` to a registry.
pub fn register(registry: Registry) -> Registry {
    registry.with_detector("projection-error", |section| {
        let config: LogTextConfig = section.parse()?;
        if config.text.is_empty() {
            return Err(section.refuse_at("text", "`text` is empty; it must be a part of a log message"));
        }
        Ok(LogText::new(section.kind(), config))
    })
}

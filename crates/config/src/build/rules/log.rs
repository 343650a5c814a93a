//! The keys of a rule on logs.

use std::collections::BTreeMap;

use serde::Deserialize;
use tidegate_detect::Detector;
use tidegate_event::LogLevel;
use tidegate_rules::{LogRule, RuleAlert};

use crate::build::alerts::selector;
use crate::{DurationConfig, Refused, Section};

/// The keys that select log lines.
pub(super) const KEYS: [&str; 3] = ["log", "level", "fields"];

#[derive(Deserialize)]
struct LogKeys {
    log: Option<String>,
    level: Option<LogLevel>,
    fields: Option<BTreeMap<String, String>>,
    r#match: Option<String>,
    open: Option<OpenKeys>,
    close: Option<CloseKeys>,
}

#[derive(Deserialize, Default)]
struct OpenKeys {
    count: Option<u32>,
    within: Option<DurationConfig>,
}

#[derive(Deserialize)]
struct CloseKeys {
    quiet: DurationConfig,
}

/// Parses the section, sets its rule in words and returns the detector.
pub(super) fn build(section: &Section<'_>, alert: RuleAlert) -> Result<Box<dyn Detector>, Refused> {
    let keys: LogKeys = section.parse()?;
    let mut rule = LogRule::builder(alert).with_matchers(selector(section, keys.r#match.as_deref(), None).matchers);
    if let Some(pattern) = keys.log {
        rule = rule.with_pattern(pattern);
    }
    if let Some(level) = keys.level {
        rule = rule.with_level(level);
    }
    for (name, value) in keys.fields.unwrap_or_default() {
        rule = rule.with_field(name, value);
    }
    let OpenKeys { count, within } = keys.open.unwrap_or_default();
    if let Some(count) = count {
        rule = rule.with_count(usize::try_from(count).unwrap_or(usize::MAX));
    }
    if let Some(within) = within {
        rule = rule.with_within(within.get());
    }
    if let Some(close) = keys.close {
        rule = rule.with_quiet(close.quiet.get());
    }
    let rule = rule.build().map_err(|error| section.refuse(error))?;
    section.set_rule(rule.describe());
    Ok(Box::new(rule))
}

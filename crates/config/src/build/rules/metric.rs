//! The keys of a rule on a metric.

use std::time::Duration;

use serde::Deserialize;
use tidegate_detect::Detector;
use tidegate_router::Matchers;
use tidegate_rules::{Limit, MetricRule, MetricRuleBuilder, Query, RuleAlert};

use crate::detectors::stale_after;
use crate::report::Problem;
use crate::{ConfigErrorKind, DurationConfig, Refused, Section};

/// The default `stale_after`.
const STALE_AFTER: Duration = Duration::from_mins(1);

#[derive(Deserialize)]
struct MetricKeys {
    metric: Option<String>,
    rate: Option<String>,
    over: Option<DurationConfig>,
    #[serde(rename = "match")]
    matchers: Option<String>,
    divided_by: Option<String>,
    divided_by_match: Option<String>,
    open: Open,
    close: Option<Close>,
    critical: Option<f64>,
    stale_after: Option<DurationConfig>,
    max_series: Option<usize>,
}

#[derive(Deserialize)]
struct Open {
    above: Option<f64>,
    below: Option<f64>,
    absent: Option<DurationConfig>,
    #[serde(rename = "for")]
    duration: Option<DurationConfig>,
}

#[derive(Deserialize)]
struct Close {
    above: Option<f64>,
    below: Option<f64>,
    absent: Option<DurationConfig>,
    #[serde(rename = "for")]
    duration: Option<DurationConfig>,
}

/// Parses the section, sets its rule in words and returns the detector.
pub(super) fn build(section: &Section<'_>, alert: RuleAlert) -> Result<Box<dyn Detector>, Refused> {
    let keys: MetricKeys = section.parse()?;
    check_interval(section, "stale_after", keys.stale_after);
    check_interval(section, "open.absent", keys.open.absent);
    let mut builder = builder(section, alert, &keys)?;
    builder = builder.with_stale_after(stale_after(keys.stale_after, STALE_AFTER, section.measure_interval()));
    if let Some(absent) = keys.close.as_ref().and_then(|close| close.absent) {
        check_interval(section, "close.absent", Some(absent));
        builder = builder.with_close_absent(absent.get());
    }
    if let Some(critical) = keys.critical {
        builder = builder.with_critical(critical);
    }
    if let Some(max_series) = keys.max_series {
        builder = builder.with_max_series(max_series);
    }
    let rule = builder.build().map_err(|error| section.refuse(error))?;
    section.set_rule(rule.description());
    Ok(Box::new(rule))
}

fn builder(section: &Section<'_>, alert: RuleAlert, keys: &MetricKeys) -> Result<MetricRuleBuilder, Refused> {
    let query = query(section, keys)?;
    let open = match (keys.open.above, keys.open.below, keys.open.absent) {
        (Some(limit), None, None) => Limit::above(limit),
        (None, Some(limit), None) => Limit::below(limit),
        (None, None, Some(absent)) => {
            return match ["open.for", "close", "stale_after"].into_iter().find(|key| section.has(key)) {
                Some(key) => Err(section.refuse(format!("`{key}` cannot be used with `open.absent`; remove it"))),
                None => Ok(MetricRule::absent(alert, query, absent.get())),
            };
        }
        _ => return Err(section.refuse("`open` needs exactly one of `above`, `below` and `absent`")),
    };
    let builder = MetricRule::builder(alert, query, open.with_duration(or_zero(keys.open.duration)));
    let Some(close) = &keys.close else { return Ok(builder) };
    let limit = match (close.above, close.below) {
        (Some(limit), None) => Limit::above(limit),
        (None, Some(limit)) => Limit::below(limit),
        (None, None) => open.opposite(),
        (Some(_), Some(_)) => return Err(section.refuse("`close` has both `above` and `below`; remove one of them")),
    };
    Ok(builder.with_close(limit.with_duration(or_zero(close.duration))))
}

fn query(section: &Section<'_>, keys: &MetricKeys) -> Result<Query, Refused> {
    for (key, needed) in [("over", "rate"), ("divided_by_match", "divided_by")] {
        if section.has(key) && !section.has(needed) {
            return Err(section.refuse(format!("`{key}` has no effect without `{needed}`; set it or remove `{key}`")));
        }
    }
    let query = match (keys.metric.as_deref(), keys.rate.as_deref()) {
        (Some(metric), None) => Query::value(metric),
        (None, Some(counter)) => Query::rate(counter, or_zero(keys.over)),
        _ => return Err(section.refuse("`rate` replaces `metric`; keep one of them, with the name of the metric")),
    };
    let query = query.with_matchers(matchers(section, "match", keys.matchers.as_deref())?);
    let Some(divisor) = keys.divided_by.as_deref() else { return Ok(query) };
    Ok(query.with_divisor(divisor, matchers(section, "divided_by_match", keys.divided_by_match.as_deref())?))
}

fn matchers(section: &Section<'_>, key: &str, text: Option<&str>) -> Result<Matchers, Refused> {
    text.map_or_else(|| Ok(Matchers::default()), |text| text.parse().map_err(|error| section.refuse_at(key, error)))
}

fn or_zero(duration: Option<DurationConfig>) -> Duration {
    duration.map_or(Duration::ZERO, DurationConfig::get)
}

/// Rejects a metric of KurrentDB that no source reads under this name, because its rule could never open an issue.
#[cfg(feature = "source-kurrentdb")]
pub(super) fn check_sources(section: &Section<'_>, sources: &[crate::ConfiguredSource]) {
    for key in ["metric", "rate", "divided_by"] {
        let Some(name) = section.find(key).and_then(|node| crate::read::text_of(node).ok()?) else { continue };
        // A source such as `prometheus` keeps the names of the server.
        let may_have = |source: &&crate::ConfiguredSource| {
            let is_generic = source.measure_interval.is_some() && source.measured.is_empty();
            source.kurrentdb().is_some() || (is_generic && !name.starts_with("kurrentdb."))
        };
        let reasons = sources.iter().filter(may_have).map(|source| source.kurrentdb()?.why_unread(&name));
        if let Some(reason) = reasons.collect::<Option<Vec<_>>>().as_deref().and_then(<[String]>::first) {
            section.refuse_at(key, format!("no source reads `{}`: {reason}", name.escape_debug()));
        }
    }
}

/// Warns of a time that can pass between two regular samples. It is no error, because the rule may read a faster source.
fn check_interval(section: &Section<'_>, key: &str, duration: Option<DurationConfig>) {
    let (Some(duration), Some(interval)) = (duration, section.measure_interval()) else { return };
    let minimum = interval.saturating_mul(2);
    if duration.get() >= minimum {
        return;
    }
    let (found, minimum, label) = (duration.get().as_secs_f64(), minimum.as_secs_f64(), &section.label);
    let message = format!(
        "`{key}` is {found}s; if the rule reads the slowest source, it needs at least {minimum}s, twice the interval ({label})"
    );
    section.report.warn(Problem::new(ConfigErrorKind::InvalidValue, section.span_of(key), message));
}

//! The standard detectors and their keys.

use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use tidegate_detect::internal::{Standard, Unit, thresholds};
use tidegate_detect::{
    ClusterConsensus, ClusterConsensusBuilder, DiskFullSoon, EventsLost, LogTruncation, NodeFatal, ReplicationLag,
    Rule, ScavengeFailed, StorageErrors, SubscriptionSkipped, Threshold, ThresholdBuilder,
};
use tidegate_event::Severity;
use tidegate_event::figure::number;
use tidegate_event::internal::{Kind, Need};

use self::share::Share;
use crate::{DurationConfig, Refused, Registry, Section};

/// Applies the common keys `severity`, `remedy` and `stale_after`, and builds the detector. A macro, because each detector
/// has its own builder type.
macro_rules! finish {
    ($section:ident, $builder:expr, $keys:ident, $interval:expr) => {{
        let (mut builder, interval) = ($builder, $interval);
        if let Some(severity) = $keys.severity {
            builder = builder.with_severity(severity);
        }
        if let Some(remedy) = $keys.remedy {
            builder = builder.with_remedy(remedy);
        }
        if let Some(interval) = interval {
            builder = builder.with_source_interval(interval);
        }
        let stale_after = stale_after($keys.stale_after, builder.stale_after(), interval);
        builder.with_stale_after(stale_after).build().map_err(|error| $section.refuse(error))
    }};
}

mod describe;
mod disk_full;
mod kurrentdb;
mod log;
mod losses;
mod replication;
mod share;

/// A limit of a threshold as written in the file.
trait Limit: DeserializeOwned + Copy {
    /// Returns the limit in the unit of the metric.
    fn value(self) -> f64;
}

impl Limit for f64 {
    fn value(self) -> f64 {
        self
    }
}

impl Limit for DurationConfig {
    fn value(self) -> f64 {
        self.get().as_secs_f64()
    }
}

#[derive(Deserialize)]
struct ThresholdKeys<L> {
    open: Option<Open<L>>,
    close: Option<Close<L>>,
    critical: Option<L>,
    severity: Option<Severity>,
    remedy: Option<String>,
    stale_after: Option<DurationConfig>,
}

#[derive(Deserialize)]
struct Open<L> {
    above: Option<L>,
    #[serde(rename = "for")]
    duration: Option<DurationConfig>,
    samples: Option<u32>,
}

#[derive(Deserialize)]
struct Close<L> {
    below: Option<L>,
    #[serde(rename = "for")]
    duration: Option<DurationConfig>,
    samples: Option<u32>,
}

#[derive(Deserialize)]
struct CommonKeys {
    severity: Option<Severity>,
    remedy: Option<String>,
    stale_after: Option<DurationConfig>,
}

#[derive(Deserialize)]
struct ConsensusKeys {
    #[serde(default)]
    open: Rounds,
    #[serde(default)]
    close: Rounds,
    severity: Option<Severity>,
    remedy: Option<String>,
    stale_after: Option<DurationConfig>,
}

#[derive(Deserialize, Default)]
struct Rounds {
    rounds: Option<u32>,
}

pub(crate) fn register(registry: Registry) -> Registry {
    let registry = thresholds().fold(registry, |registry, row| {
        registry.with_default_detector((row.builder)().kind(), move |section| standard_threshold(section, row))
    });
    kurrentdb::register(registry)
        .with_default_detector(ClusterConsensus::UNAVAILABLE, |section| {
            consensus(section, ClusterConsensus::availability())
        })
        .with_default_detector(ClusterConsensus::KIND, |section| consensus(section, ClusterConsensus::builder()))
        .with_default_detector(DiskFullSoon::KIND, disk_full::disk_full_soon)
        .with_default_detector(ReplicationLag::KIND, replication::replication_lag)
        .with_default_detector(EventsLost::KIND, losses::events_lost)
        .with_default_detector(SubscriptionSkipped::KIND, losses::subscription_skipped)
        .with_default_detector(LogTruncation::KIND, log::log_truncation)
        .with_default_detector(StorageErrors::KIND, log::storage_errors)
        .with_default_detector("archive-failing", log::archive_failing)
        .with_default_detector("auto-scavenge-failed", log::auto_scavenge_failed)
        // Only for the logs of KurrentDB: other programs also write Fatal lines.
        .with_detector(NodeFatal::KIND, log::node_fatal)
        .with_detector(ScavengeFailed::KIND, log::scavenge_failed)
}

fn standard_threshold(section: &Section<'_>, row: Standard) -> Result<Threshold, Refused> {
    let builder = (row.builder)();
    match row.unit {
        Unit::Number => threshold::<f64>(section, builder, number),
        Unit::PerCore => threshold::<f64>(section, builder, |limit| format!("{} per core", number(limit))),
        Unit::Share => threshold::<Share>(section, builder, describe::percent),
        Unit::Seconds => threshold::<DurationConfig>(section, builder, |limit| format!("{} s", number(limit))),
        Unit::Duration => threshold::<DurationConfig>(section, builder, |limit| {
            describe::duration(Duration::try_from_secs_f64(limit).unwrap_or_default())
        }),
        Unit::TimeLeft => kurrentdb::expiry(section, builder),
        Unit::Fixed(rule) => without_limits(section, builder, rule),
    }
}

/// Returns the longest interval at which the sources send the data of a threshold.
fn source_interval(section: &Section<'_>) -> Option<Duration> {
    let needs_gossip = Kind::named(section.kind()).is_some_and(|kind| kind.needs.contains(&Need::Gossip));
    if needs_gossip { section.round_interval() } else { section.measure_interval() }
}

/// Applies the keys of a section to a standard detector. The other limits move along where they would contradict the
/// limit for opening.
fn threshold<L: Limit>(
    section: &Section<'_>,
    builder: ThresholdBuilder,
    show: impl Fn(f64) -> String,
) -> Result<Threshold, Refused> {
    let keys: ThresholdKeys<L> = section.parse()?;
    let (standard_open, standard_close) = (builder.open(), builder.close());
    let open = keys.open.map(|open| (open.above.map(L::value), open.duration, open.samples));
    let close = keys.close.map(|close| (close.below.map(L::value), close.duration, close.samples));
    let (configured_above, open_for, open_samples) = open.unwrap_or_default();
    let (configured_below, close_for, close_samples) = close.unwrap_or_default();
    let configured_critical = keys.critical.map(L::value);
    let above = configured_above.unwrap_or(standard_open.limit());
    let below = configured_below.unwrap_or(if configured_above.is_some() { above } else { standard_close.limit() });
    // A number of things may be limited to zero.
    let allows_zero = standard_open.limit() == 0.0;
    check_limit(section, "open.above", configured_above, allows_zero)?;
    check_limit(section, "close.below", configured_below, allows_zero)?;
    check_limit(section, "critical", configured_critical, allows_zero)?;
    let critical = configured_critical.or(builder.critical().map(|standard| standard.max(above)));
    let open = rule(standard_open.with_limit(above), open_for, open_samples);
    let close = rule(standard_close.with_limit(below), close_for, close_samples);
    let interval = source_interval(section);
    // Setting a threshold to its default removes its exception, so an omitted one must not be set.
    let mut builder = builder.with_close(close);
    if configured_above.is_some() {
        builder = builder.with_open(open);
    } else {
        builder = builder.with_open_timing(open);
    }
    if configured_critical.is_some() || critical != builder.critical() {
        builder = builder.with_critical(critical);
    }
    let exception = builder.exception().map(|words| format!("; {words}")).unwrap_or_default();
    section.set_rule(describe::threshold([open, close], critical, interval, show) + &exception);
    finish!(section, builder, keys, interval)
}

/// Applies the common keys to a detector whose limits are fixed. `rule` describes when it opens and closes.
pub(crate) fn without_limits(
    section: &Section<'_>,
    builder: ThresholdBuilder,
    rule: &str,
) -> Result<Threshold, Refused> {
    let keys: CommonKeys = section.parse()?;
    section.set_rule(rule);
    finish!(section, builder, keys, source_interval(section))
}

fn consensus(section: &Section<'_>, mut builder: ClusterConsensusBuilder) -> Result<ClusterConsensus, Refused> {
    let keys: ConsensusKeys = section.parse()?;
    if let Some(rounds) = keys.open.rounds {
        builder = builder.with_open_rounds(rounds);
    }
    if let Some(rounds) = keys.close.rounds {
        builder = builder.with_close_rounds(rounds);
    }
    section.set_rule(describe::consensus(&builder));
    finish!(section, builder, keys, section.round_interval())
}

/// Applies a duration and a number of samples to a standard rule. With a duration of zero, one sample is enough.
fn rule(standard: Rule, duration: Option<DurationConfig>, samples: Option<u32>) -> Rule {
    let at_once = duration.is_some_and(|duration| duration.get().is_zero());
    let samples = samples.unwrap_or(if at_once { 1 } else { standard.samples() });
    standard.with_duration(duration.map_or(standard.duration(), DurationConfig::get)).with_samples(samples)
}

/// Returns the configured value, or the default, which is at least three intervals of the slowest source.
pub(crate) fn stale_after(
    configured: Option<DurationConfig>,
    standard: Duration,
    interval: Option<Duration>,
) -> Duration {
    let minimum = interval.map_or(Duration::ZERO, |interval| interval.saturating_mul(3));
    configured.map_or(standard.max(minimum), DurationConfig::get)
}

/// Rejects limits that no value of the metric can be below.
fn check_limit(section: &Section<'_>, key: &str, limit: Option<f64>, allows_zero: bool) -> Result<(), Refused> {
    match limit {
        Some(limit) if limit < 0.0 || (limit == 0.0 && !allows_zero) => {
            let valid = if allows_zero { "at least" } else { "above" };
            Err(section.refuse_at(key, format!("{key} is {limit}; it must be {valid} 0")))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;

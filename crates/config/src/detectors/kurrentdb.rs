//! The detectors for the metrics of KurrentDB.

use std::time::Duration;

use chrono::TimeDelta;
use serde::Deserialize;
use tidegate_detect::internal::{NotMeasured, StateSize};
use tidegate_detect::{
    ClientLeak, ConsumerLagging, Rule, Stalled, StalledBuilder, Threshold, ThresholdBuilder, UnstableLeadership,
};
use tidegate_event::Severity;
use tidegate_event::figure::span;

use super::share::Share;
use super::{CommonKeys, describe, stale_after, threshold};
use crate::{DurationConfig, Refused, Registry, Section};

#[derive(Deserialize)]
struct NotMeasuredKeys {
    open: Option<OpenFor>,
    severity: Option<Severity>,
    remedy: Option<String>,
    stale_after: Option<DurationConfig>,
}

#[derive(Deserialize)]
struct OpenFor {
    #[serde(rename = "for")]
    duration: DurationConfig,
}

fn not_measured(section: &Section<'_>) -> Result<Threshold, Refused> {
    let keys: NotMeasuredKeys = section.parse()?;
    let builder = Threshold::not_measured();
    let open = super::rule(builder.open(), keys.open.map(|open| open.duration), None);
    let duration = span(TimeDelta::from_std(open.duration()).unwrap_or(TimeDelta::MAX));
    section
        .set_rule(format!("opens if metrics cannot be read or coverage is lost for {duration}, closes with the data"));
    finish!(section, builder.with_open(open), keys, section.measure_interval())
}

pub(super) fn register(registry: Registry) -> Registry {
    registry
        .with_default_detector("not-measured", |section| not_measured(section).map(NotMeasured::new))
        .with_default_detector("projection-state-size", |section| {
            threshold::<Share>(section, Threshold::projection_state_size(), describe::percent).map(StateSize::new)
        })
        .with_default_detector(ClientLeak::KIND, client_leak)
        .with_default_detector(ConsumerLagging::KIND, consumer_lagging)
        .with_default_detector("projection-stalled", |section| stalled(section, Stalled::projection()))
        .with_default_detector("subscription-stalled", |section| stalled(section, Stalled::subscription()))
        .with_default_detector(UnstableLeadership::KIND, unstable_leadership)
}

#[derive(Deserialize)]
struct ExpiryKeys {
    #[serde(default)]
    open: Before,
    critical: Option<DurationConfig>,
    severity: Option<Severity>,
    remedy: Option<String>,
    stale_after: Option<DurationConfig>,
}

#[derive(Deserialize, Default)]
struct Before {
    below: Option<DurationConfig>,
}

/// Applies the time left until the expiry date. The limits of the detector are the seconds since that date.
pub(super) fn expiry(section: &Section<'_>, mut builder: ThresholdBuilder) -> Result<Threshold, Refused> {
    let keys: ExpiryKeys = section.parse()?;
    if let Some(below) = keys.open.below {
        let rule = Rule::at_once(-below.get().as_secs_f64());
        builder = builder.with_open(rule).with_close(rule).with_critical_within_open();
    }
    if let Some(critical) = keys.critical {
        builder = builder.with_critical(-critical.get().as_secs_f64());
    }
    let left = |seconds: f64| describe::duration(Duration::try_from_secs_f64(-seconds).unwrap_or_default());
    let (open, critical) = (left(builder.open().limit()), builder.critical().map(left).unwrap_or_default());
    let (open_fits, critical_fits) = builder.fits_lifetime();
    let quarter = if open_fits { " (at most a quarter of the lifetime)" } else { "" };
    let tenth = if critical_fits { " (at most a tenth of the lifetime)" } else { "" };
    section.set_rule(format!(
        "opens {open} before the date{quarter}, critical from {critical}{tenth}, closes with a later date"
    ));
    finish!(section, builder, keys, None)
}

#[derive(Deserialize)]
struct AfterKeys {
    #[serde(default)]
    open: After,
    severity: Option<Severity>,
    remedy: Option<String>,
    stale_after: Option<DurationConfig>,
}

#[derive(Deserialize, Default)]
struct After {
    #[serde(rename = "for")]
    duration: Option<DurationConfig>,
}

fn stalled(section: &Section<'_>, builder: StalledBuilder) -> Result<Stalled, Refused> {
    let keys: AfterKeys = section.parse()?;
    let open_after = keys.open.duration.map_or(builder.open_after(), DurationConfig::get);
    section.set_rule(format!(
        "opens after {} without progress although there is work, closes with progress",
        describe::duration(open_after)
    ));
    finish!(section, builder.with_open_after(open_after), keys, section.measure_interval())
}

fn consumer_lagging(section: &Section<'_>) -> Result<ConsumerLagging, Refused> {
    let keys: CommonKeys = section.parse()?;
    section.set_rule("opens when a consumer is more than its max_lag behind and not catching up, closes below that");
    // The source measures consumers at least this often, whatever its other intervals are.
    let interval = section.measure_interval().map(|interval| interval.min(Duration::from_secs(15)));
    finish!(section, ConsumerLagging::builder(), keys, interval)
}

fn client_leak(section: &Section<'_>) -> Result<ClientLeak, Refused> {
    let keys: AfterKeys = section.parse()?;
    let builder = ClientLeak::builder();
    let open_after = keys.open.duration.map_or(builder.open_after(), DurationConfig::get);
    let time = describe::duration(open_after);
    section.set_rule(format!("opens when the open calls or connections have grown for {time}, closes when they fall"));
    finish!(section, builder.with_open_after(open_after), keys, section.measure_interval())
}

#[derive(Deserialize)]
struct LeadershipKeys {
    #[serde(default)]
    open: Changes,
    severity: Option<Severity>,
    remedy: Option<String>,
    stale_after: Option<DurationConfig>,
}

#[derive(Deserialize, Default)]
struct Changes {
    changes: Option<u32>,
    within: Option<DurationConfig>,
}

fn unstable_leadership(section: &Section<'_>) -> Result<UnstableLeadership, Refused> {
    let keys: LeadershipKeys = section.parse()?;
    let builder = UnstableLeadership::builder();
    let changes = keys.open.changes.unwrap_or(builder.changes());
    let within = keys.open.within.map_or(builder.within(), DurationConfig::get);
    let time = describe::duration(within);
    section.set_rule(format!(
        "opens after {changes} changes of the leader within {time}, closes after {time} without one"
    ));
    let is_set = keys.open.changes.is_some() || keys.open.within.is_some();
    let builder = if is_set { builder.with_open(changes, within) } else { builder };
    finish!(section, builder, keys, section.round_interval())
}

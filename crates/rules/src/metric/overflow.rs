//! The series that a rule leaves out, because it has reached `max_series`.

use std::collections::HashMap;

use foldhash::fast::FixedState;
use tidegate_detect::{Condition, Finding, IssueDetails};
use tidegate_event::{Labels, Resource, Sample};

use super::identity;
use super::settings::Settings;
use super::texts::date;

/// The most series that are counted.
const MAX_COUNTED: usize = 10_000;

#[derive(Debug, Default)]
pub(super) struct Overflow {
    /// When each series was last received, in milliseconds.
    series: HashMap<u64, i64, FixedState>,
    /// One of the series.
    example: Option<Resource>,
    /// When a sample was last left out; `i64::MAX` until the first tick after a restart without saved progress.
    last: Option<i64>,
    /// When the issue was last reported.
    reported: Option<i64>,
}

/// Returns the resource of the issue.
pub(super) fn resource() -> Resource {
    Resource::new().with_part("max_series")
}

impl Overflow {
    pub(super) fn len(&self) -> usize {
        self.series.len()
    }

    pub(super) fn add(&mut self, sample: &Sample, received: i64) {
        let id = identity::of_sample(sample);
        if self.series.len() < MAX_COUNTED || self.series.contains_key(&id) {
            self.series.insert(id, received);
        }
        self.last = Some(received);
        self.example.get_or_insert_with(|| Resource {
            part: identity::format(sample.resource.part.as_ref(), &sample.labels),
            ..sample.resource.clone()
        });
    }

    pub(super) fn resume(&mut self) {
        self.last.get_or_insert(i64::MAX);
    }

    /// Returns when a sample was last left out, while the issue is open.
    pub(super) fn last(&self) -> Option<i64> {
        self.last
    }

    /// Continues the wait of an open issue.
    pub(super) fn restore(&mut self, last: Option<i64>) {
        self.last = self.last.map(|resumed| last.unwrap_or(resumed));
    }

    pub(super) fn tick(&mut self, settings: &Settings, now: i64) -> Option<Finding> {
        let last = self.last?.min(now);
        self.last = Some(last);
        let key = || settings.alert.key(resource(), &Labels::new());
        if now - last > settings.stale_after {
            *self = Self::default();
            return Some(Finding::new(key(), Condition::cleared("The rule no longer leaves out series."), date(now)));
        }
        if self.reported.is_some_and(|at| (now - at).abs() < settings.stale_after) {
            return None;
        }
        let example = self.example.take()?;
        self.series.retain(|_, received| now - *received <= settings.stale_after);
        self.reported = Some(now);
        let (name, count, max) = (settings.alert.name(), self.series.len().max(1), settings.max_series);
        let details = IssueDetails::new(
            settings.alert.severity(),
            format!("Rule {name} does not check all its series"),
        )
        .with_cause(format!(
            "The rule has reached its limit of {max} series. It leaves out at least {count} more, such as {example}. \
                 They cannot open an issue."
        ))
        .with_remedy(format!("Raise `max_series` of rule {name}, or select fewer series with `match`."));
        Some(Finding::new(key(), Condition::Met(details), date(now)))
    }
}

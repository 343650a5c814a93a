use std::borrow::Cow;

use tidegate_event::internal::{Audience, system};
use tidegate_event::{Name, Reading, Resource, Sample};

use crate::pair::{Defect, LASTING, Pair, Quotient, Term};
use crate::scope::{Parts, Scope};

const DAY: f64 = 86_400.0;

/// The metric of a [`Threshold`](crate::Threshold): a single metric, or the ratio of two.
///
/// Each resource is one series. Labels are ignored, unless [`with_part`](Self::with_part) or
/// [`with_label`](Self::with_label) names them.
#[derive(Debug, Clone)]
pub struct Measure {
    /// The name of the value in the evidence.
    name: Name,
    unit: Name,
    ratio: Option<Ratio>,
    /// Whether the value is a date.
    is_date: bool,
    /// The label that a sample must have, with its value.
    label: Option<(Name, Name)>,
    /// The metric and the label that give the reason for the value.
    reason: Option<(Name, Name)>,
    /// Whether the reason only adds to the value, so that the evidence stays.
    is_reason_a_note: bool,
    /// The metric that replaces the value of the same time if it comes first.
    replacement: Option<Name>,
    /// The metric of a second share, which has the same limits as the ratio.
    second_share: Option<Name>,
    /// The label of the denominator that a cluster has in common, with its value.
    common: Option<(Name, Name)>,
    scope: Scope,
}

/// The metrics of a ratio, and their unit.
#[derive(Debug, Clone)]
struct Ratio {
    numerator: Name,
    denominator: Name,
    unit: Name,
    /// Whether the denominator is valid until the next one.
    is_capacity: bool,
}

impl Measure {
    /// Uses the metric `name`, measured in `unit`.
    pub fn value(name: impl Into<Name>, unit: impl Into<Name>) -> Self {
        Self {
            name: name.into(),
            unit: unit.into(),
            ratio: None,
            is_date: false,
            label: None,
            reason: None,
            is_reason_a_note: false,
            replacement: None,
            second_share: None,
            common: None,
            scope: Scope::default(),
        }
    }

    /// Uses the ratio of two metrics, both measured in `unit`. `name` names the ratio in the evidence.
    ///
    /// The two samples of a measurement can come in any order. A denominator that comes less often is valid for the
    /// detector's `stale_after`.
    pub fn ratio(
        name: impl Into<Name>,
        numerator: impl Into<Name>,
        denominator: impl Into<Name>,
        unit: impl Into<Name>,
    ) -> Self {
        let ratio = Ratio {
            numerator: numerator.into(),
            denominator: denominator.into(),
            unit: unit.into(),
            is_capacity: false,
        };
        Self { ratio: Some(ratio), ..Self::value(name, "1") }
    }

    /// Like [`ratio`](Self::ratio), with a denominator that is valid until the next one, such as the size of a disk.
    pub(crate) fn of_capacity(name: &str, used: &str, capacity: &str, unit: &str) -> Self {
        let ratio =
            Ratio { numerator: used.into(), denominator: capacity.into(), unit: unit.into(), is_capacity: true };
        Self { ratio: Some(ratio), ..Self::value(name, "1") }
    }

    /// Uses the seconds since the date that the metric `name` has as Unix time. They are negative before the date, so
    /// that `Rule::at_once(-86_400.0)` opens an issue one day before.
    pub fn since(name: impl Into<Name>) -> Self {
        Self { is_date: true, ..Self::value(name, "s") }
    }

    /// Uses only the samples in which the label `name` has this value.
    pub fn with_label(mut self, name: impl Into<Name>, value: impl Into<Name>) -> Self {
        self.label = Some((name.into(), value.into()));
        self
    }

    /// Names the part of the resource by labels, so that each part has its own issue: `queue {name}`. Samples without
    /// these labels are ignored. Call it again to add a template for samples that lack a label of the first one.
    pub fn with_part(mut self, template: impl Into<Name>) -> Self {
        self.scope.parts.push(template.into());
        self
    }

    /// Assigns the issue to the cluster. Use it for metrics that only the leader reports, because the leader changes.
    pub fn of_cluster(mut self) -> Self {
        self.scope.is_cluster = true;
        self
    }

    /// Adds a [reason](crate::Figures::reason) to the texts: the value of `label` in the metric `name`. It replaces the
    /// evidence, except for a date, whose own sample has the label.
    pub fn with_reason(mut self, name: impl Into<Name>, label: impl Into<Name>) -> Self {
        self.reason = Some((name.into(), label.into()));
        self
    }

    /// Like [`with_reason`](Self::with_reason), but keeps the evidence.
    pub(crate) fn with_note(self, name: &str, label: &str) -> Self {
        Self { is_reason_a_note: true, ..self.with_reason(name, label) }
    }

    /// Uses one denominator for a whole cluster: the samples in which the label `name` has this value.
    ///
    /// Use it for a numerator that is reported only while it is high. If it is missing for half of the detector's
    /// `stale_after`, while there is a denominator, the issue closes.
    pub fn with_common_denominator(mut self, name: impl Into<Name>, value: impl Into<Name>) -> Self {
        self.common = Some((name.into(), value.into()));
        self
    }

    /// Lets the metric `name` replace the value, if its sample comes first. The [reason](crate::Figures::reason) is then `name`.
    pub(crate) fn with_replacement(mut self, name: &str) -> Self {
        self.replacement = Some(name.into());
        self
    }

    /// Lets the share `name` replace a ratio while it is higher and not within the limit. Its sample must come first. The
    /// [reason](crate::Figures::reason) is then `name`.
    pub(crate) fn with_second_share(mut self, name: &str) -> Self {
        self.second_share = Some(name.into());
        self
    }

    pub(super) fn second_share(&self) -> Option<&Name> {
        self.second_share.as_ref()
    }

    /// Returns the milliseconds for which a denominator is valid.
    pub(super) fn validity(&self, stale_after: i64) -> i64 {
        if self.ratio.as_ref().is_some_and(|ratio| ratio.is_capacity) { LASTING } else { stale_after }
    }

    /// Returns a defect and its fix in sentences; `None` if the coverage reports it.
    pub(super) fn describe(&self, defect: Defect) -> Option<String> {
        let Ratio { numerator, denominator, .. } = self.ratio.as_ref().filter(|_| self.common.is_none())?;
        match defect {
            Defect::NoDenominator if **denominator == *system::CORES => None,
            Defect::NoDenominator => Some(format!(
                "Samples of `{numerator}` have no current `{denominator}`. Send both in each measurement, for the same resource."
            )),
            Defect::Ambiguous => Some(format!(
                "Several series of `{numerator}` differ only by a label, so some are ignored. Give each its own resource, with \
                 `Resource::with_part`."
            )),
        }
    }

    pub(super) fn has_replacement(&self) -> bool {
        self.replacement.is_some()
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the names, to validate them.
    pub(super) fn names(&self) -> impl Iterator<Item = &Name> {
        std::iter::once(&self.name).chain(self.ratio.iter().flat_map(|ratio| [&ratio.numerator, &ratio.denominator]))
    }

    /// Returns the metrics that can have a [role](Self::part).
    pub(super) fn metrics(&self) -> Vec<Name> {
        match &self.ratio {
            None => {
                let reason = self.reason.iter().map(|(name, _)| name).filter(|name| **name != self.name);
                std::iter::once(&self.name).chain(reason).chain(&self.replacement).cloned().collect()
            }
            Some(ratio) => {
                [&ratio.numerator, &ratio.denominator].into_iter().chain(&self.second_share).cloned().collect()
            }
        }
    }

    /// Returns the role of `sample` in the measure, if it has one.
    #[inline]
    pub(super) fn part(&self, sample: &Sample) -> Option<Part> {
        match &self.ratio {
            None if *sample.name == *self.name => has(sample, self.label.as_ref()).then_some(self.whole()),
            None if self.replacement.as_ref() == Some(&sample.name) => Some(Part::Replacement),
            // The copy of a reason for sinks lacks the text.
            None if sample.audience == Audience::Sinks => None,
            None => self.reason.as_ref().is_some_and(|(name, _)| *sample.name == **name).then_some(Part::Reason),
            Some(ratio) if *sample.name == *ratio.numerator => Some(Part::Numerator),
            Some(ratio) if *sample.name == *ratio.denominator => match &self.common {
                None => Some(Part::Denominator),
                label => has(sample, label.as_ref()).then_some(Part::Common),
            },
            Some(_) => (self.second_share() == Some(&sample.name)).then_some(Part::SecondShare),
        }
    }

    fn whole(&self) -> Part {
        if self.is_date { Part::Date } else { Part::Whole }
    }

    /// Returns the resource of the issue.
    #[inline]
    pub(super) fn resource<'a>(&self, sample: &'a Sample, parts: &mut Parts) -> Option<Cow<'a, Resource>> {
        self.scope.resource(sample, parts)
    }

    /// Returns the reason in a sample of [`Part::Reason`] or [`Part::Date`].
    pub(super) fn reason(&self, sample: &Sample) -> Option<Name> {
        self.reason.as_ref().and_then(|(_, label)| sample.labels.value(label)).cloned()
    }

    pub(super) fn evidence(&self, quotient: Quotient, limit: f64, reason: Option<&str>) -> Vec<Reading> {
        if let Some(name) = &self.second_share
            && reason.is_some()
        {
            return vec![Reading::new(name.clone(), quotient.value, self.unit.clone()).with_limit(limit)];
        }
        if self.reason.is_some() && !self.is_date && !self.is_reason_a_note {
            return Vec::new();
        }
        if self.is_date {
            // Whole days, so that the issue is updated once a day.
            return vec![
                Reading::new("tidegate.time_left", (-quotient.value / DAY).floor(), "d").with_limit(-limit / DAY),
            ];
        }
        let mut evidence = vec![Reading::new(self.name.clone(), quotient.value, self.unit.clone()).with_limit(limit)];
        if let Some(Ratio { numerator, denominator, unit, .. }) = &self.ratio {
            evidence.push(Reading::new(numerator.clone(), quotient.numerator, unit.clone()));
            evidence.push(Reading::new(denominator.clone(), quotient.denominator, unit.clone()));
        }
        evidence
    }
}

/// Returns whether a sample has the label, if there is one.
fn has(sample: &Sample, label: Option<&(Name, Name)>) -> bool {
    label.is_none_or(|(name, value)| sample.labels.value(name) == Some(value))
}

/// The role of a sample in a measure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    Whole,
    Replacement,
    SecondShare,
    Date,
    Numerator,
    Denominator,
    /// The denominator of all resources of a cluster.
    Common,
    Reason,
}

impl Part {
    /// Adds a sample. Returns the value to compare, if it is complete. Times are in milliseconds.
    #[inline]
    pub(super) fn complete(self, pair: &mut Pair, sample: &Sample, value: f64, keep: i64) -> Option<Quotient> {
        match self {
            Self::Whole | Self::Replacement => Some(Quotient { value, numerator: value, denominator: 1.0 }),
            Self::Date => Some(Quotient {
                value: sample.at.timestamp_millis() as f64 / 1_000.0 - value,
                numerator: value,
                denominator: 1.0,
            }),
            Self::Numerator => pair.numerator(Term::of(sample), keep),
            Self::Denominator => pair.denominator(Term::of(sample)),
            Self::Common | Self::Reason | Self::SecondShare => None,
        }
    }
}

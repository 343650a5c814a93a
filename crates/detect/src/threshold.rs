use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, Utc};
use foldhash::HashMap;
use tidegate_event::internal::Kind;
use tidegate_event::{Event, IssueEvent, Name, Resource, Sample, Severity, Signal};

use crate::clock::to_ms;
use crate::figure::duration;
use crate::kinds::payloads::{Lifetime, Restarts};
use crate::list::List;
use crate::machine::Heap;
use crate::pair::{Defect, Quotient, Term};
use crate::remedy::{Remedy, WriteRemedy};
use crate::resources::{LeftOut, Resources};
use crate::scope::Parts;
use crate::sequence::{Rules, closes};
use crate::{BlindSpot, Condition, Detector, Finding, Inputs, IssueDetails, PendingIssue};
use measure::Part;
use series::{Crossing, Details, Series};

mod builder;
mod heap;
mod measure;
mod refinements;
mod rule;
mod series;
#[cfg(test)]
mod tests;
mod wording;

pub use builder::ThresholdBuilder;
pub use measure::Measure;
pub(crate) use refinements::Refinements;
pub use rule::Rule;
pub(crate) use wording::limits;
pub use wording::{Figures, Wording};

/// The milliseconds for which a value with spikes is only an observation.
const SPIKE: i64 = 60_000;

/// A detector that compares a metric with a limit, separately for each resource.
///
/// The issue opens by one [`Rule`] and closes by another. A value equal to a limit neither opens nor closes it, except
/// that 0 counts as below a limit of 0, because a number of things is never lower.
///
/// - **Missing data**: without a measurement for `stale_after`, or after a [`Gap`](Signal::Gap), the state is unknown,
///   and consecutive samples are counted again. It never closes an issue. The time is that of the ticks, so a source
///   with a wrong clock does not count as silent.
/// - **Slow sources**: if one and a half of a series' usual intervals are longer than `stale_after`, they replace it.
/// - **Order**: a sample that is not newer than the last one is ignored, unless the ticks show that the clock was set
///   back. If it is older by more than `stale_after` or 10 minutes, the source's clock was set back, and counting starts again.
/// - **Invalid values**: a ratio with a negative numerator, or a denominator that is not positive, is ignored.
/// - **Memory**: limited by [`with_max_series`](ThresholdBuilder::with_max_series). A series without an issue is
///   removed after an hour without measurements.
///
/// ```
/// use tidegate_detect::{Detector, Measure, Rule, Threshold};
///
/// let queue = Threshold::builder("queue-length", Measure::value("queue.length", "{item}"), Rule::at_once(100.0))
///     .with_remedy("Check why the consumer is slow.")
///     .build()?;
/// assert_eq!(queue.kind(), "queue-length");
/// # Ok::<(), tidegate_detect::DetectError>(())
/// ```
#[derive(Debug)]
pub struct Threshold {
    measure: Measure,
    refinements: Refinements,
    pub(crate) rules: Rules,
    close: Rule,
    pub(crate) severity: Severity,
    critical: Option<f64>,
    pub(crate) stale_after: Duration,
    wording: Box<dyn Wording>,
    remedy: Remedy,
    /// The list that shows when a subject is gone.
    list: Option<&'static List>,
    subject: String,
    series: Resources<Series>,
    parts: Parts,
    /// The common denominator of each cluster.
    common: HashMap<Option<Name>, f64>,
    /// The resources whose samples give no reliable ratio, by the reason.
    defects: BTreeMap<Defect, LeftOut>,
}

impl Threshold {
    /// Creates a builder for issues of `kind`, which open when `measure` is above the limit of `open`.
    pub fn builder(kind: impl Into<Name>, measure: Measure, open: Rule) -> ThresholdBuilder {
        ThresholdBuilder::new(kind.into(), measure, open)
    }

    /// Returns the number of monitored series.
    pub fn series(&self) -> usize {
        self.series.len()
    }

    /// Returns the severity and the remedy, for an issue of the same kind that has no sample.
    pub(crate) fn details(&self, resource: &Resource, summary: String) -> IssueDetails {
        IssueDetails::new(self.severity, summary).with_remedy(self.remedy.text_for(resource))
    }

    /// Returns whether a cluster has reported its common denominator.
    pub(crate) fn has_denominator(&self, resource: &Resource) -> bool {
        self.common.contains_key(&resource.cluster)
    }

    #[inline]
    fn sample(&mut self, sample: &Sample, findings: &mut Vec<Finding>) {
        let Some(part) = self.measure.part(sample) else {
            self.remedy.observe(sample);
            if self.refinements.exemption == Some(&sample.name) {
                let at = sample.at.timestamp_millis();
                self.note(sample, |series| series.history.get_or_insert_default().exempt_at = Some(at));
            }
            if sample.has_payload() {
                self.payload(sample, findings);
            }
            if let Some(list) = self.list {
                self.series.observe_list(list, sample, findings);
            }
            return;
        };
        if part == Part::Common {
            return self.common_denominator(sample, findings);
        }
        let Some(resource) = self.measure.resource(sample, &mut self.parts) else { return };
        let at = sample.at.timestamp_millis();
        let common = if self.common.is_empty() { None } else { self.common.get(&sample.resource.cluster).copied() };
        let now = self.series.now();
        let measured = self.series.update(&resource, at, |series, times| {
            if matches!(part, Part::Reason | Part::Date) {
                series.state.explain(self.measure.reason(sample));
            }
            if part == Part::SecondShare {
                series.state.set_second_share(sample.value(), at);
            }
            if resource.node.is_none() {
                series.state.set_reporter(sample.resource.node.as_ref());
            }
            if let Some(denominator) = common {
                series.state.pair.denominator(Term::new(denominator, at));
            }
            if !series.is_open() && series.state.history.as_ref().is_some_and(|history| history.may_be_other_task(at)) {
                series.state.history = None;
            }
            let value = self.refinements.apply(sample.value(), at, &mut series.state.history);
            let quotient =
                part.complete(&mut series.state.pair, sample, value, self.measure.validity(times.stale_after));
            if let Some(defect) = series.state.pair.defect() {
                self.defects.entry(defect).or_default().add(&resource, now.unwrap_or(at));
            }
            let mut quotient = quotient?;
            if !series.advance(times) {
                return None;
            }
            if self.measure.has_replacement() {
                series.state.explain((part == Part::Replacement).then(|| sample.name.clone()));
            }
            if let Some(name) = self.measure.second_share() {
                quotient = series.state.select_share(quotient, name, &self.rules, times);
            }
            let age = match series.state.details().restarts {
                Some(restarts) => to_ms(restarts.since_first),
                None if self.refinements.is_age => Duration::try_from_secs_f64(value).map_or(0, to_ms),
                None => series.state.history.as_ref().and_then(|it| it.above_zero_since).map_or(0, |since| at - since),
            };
            let (rules, _) = self.refinements.limits(self.rules, self.critical, series.state.details().lifetime);
            Some((series.measure(&rules, quotient, at, at - age), quotient))
        });
        match measured {
            None | Some((Crossing::Same, _)) => {}
            Some((verdict, quotient)) => self.report(verdict, quotient, &resource, sample, findings),
        }
    }

    /// Processes a sample that carries a fact for one of the refinements.
    fn payload(&mut self, sample: &Sample, findings: &mut Vec<Finding>) {
        if !self.refinements.payloads().any(|name| *name == *sample.name) {
            return;
        }
        if let Some(restarts) = sample.payload::<Restarts>() {
            self.note(sample, |series| series.set_restarts(*restarts));
        } else if let Some(lifetime) = sample.payload::<Lifetime>() {
            self.note(sample, |series| series.set_lifetime(*lifetime));
        } else if let Some(heap) = sample.payload::<Heap>() {
            self.heap(sample, *heap, findings);
        }
    }

    /// Records a fact that precedes the value of a series.
    fn note(&mut self, sample: &Sample, record: impl FnOnce(&mut Series)) {
        self.series.update(&sample.resource, sample.at.timestamp_millis(), |series, _| {
            record(&mut series.state);
            Some(())
        });
    }

    /// Stores the denominator of a cluster, and closes issues whose numerator is no longer reported.
    fn common_denominator(&mut self, sample: &Sample, findings: &mut Vec<Finding>) {
        let cluster = Resource { cluster: sample.resource.cluster.clone(), ..Resource::new() };
        let silence = to_ms(self.stale_after) / 2;
        for resource in self.series.open_and_silent(&cluster, sample.at.timestamp_millis(), silence) {
            let low = format!("The {} is no longer reported; only high values are.", self.subject);
            let unlisted = self.series.unlisted(&resource);
            findings.push(self.series.close_gone(&resource, unlisted.as_deref().unwrap_or(&low), sample.at));
        }
        self.common.insert(cluster.cluster, sample.value());
    }

    #[cold]
    fn report(
        &mut self,
        verdict: Crossing,
        quotient: Quotient,
        resource: &Resource,
        sample: &Sample,
        findings: &mut Vec<Finding>,
    ) {
        let details = self.series.get(resource).map(|series| series.state.details());
        let figures = self.figures(resource, quotient, details);
        let limit = self.wording.limit(figures.close);
        let restarts = details.and_then(|details| details.restarts);
        let has_stayed_up = restarts.is_some_and(|restarts| restarts.have_ended);
        let note = match verdict {
            Crossing::Cleared => self.close.closed(&limit, "samples"),
            _ if has_stayed_up => " The node has stayed up since its last start.".to_owned(),
            _ if figures.value > figures.open => String::new(),
            _ => self.close.closes(&limit, "samples"),
        };
        let mut cause = self.wording.cause(&figures);
        if let Some(former) = details.and_then(|details| details.former_limit)
            && (former..figures.open).contains(&figures.value)
        {
            // One sentence with the figures, so that the cause has two.
            let [from, to] = [former, figures.open].map(|limit| self.wording.limit(limit));
            cause = format!("The limit was raised from {from} to {to}: {cause}");
        }
        cause.push_str(&note);
        let (evidence, special_remedy): (_, Option<WriteRemedy>) = if self.is_heap(resource) {
            (heap::evidence(quotient, figures.open), Some(heap::remedy))
        } else {
            let unused = figures.denominator - figures.numerator;
            (
                self.measure.evidence(quotient, figures.open, figures.reason),
                self.refinements.remedy(figures.reason, unused),
            )
        };
        let condition = if verdict == Crossing::Cleared {
            Condition::Cleared { cause, evidence }
        } else {
            let summary = self.wording.summary(&figures);
            let remedy = match special_remedy {
                Some(write) => self.remedy.text_with(write, sample),
                None => self.remedy.text(sample),
            };
            Condition::Met(IssueDetails { severity: figures.severity, summary, cause, remedy, evidence })
        };
        let has_recovered = has_stayed_up || closes(figures.value, figures.close);
        let last_start = restarts.map(|restarts| sample.at.timestamp_millis() - to_ms(restarts.since_last));
        let trouble = self.refinements.is_repair.then(|| self.remedy.as_repair(resource, &condition)).flatten();
        let finding = self.series.measured(resource, condition, has_recovered, sample.at);
        findings.push(finding.last_seen(last_start).with_trouble(trouble));
    }

    fn figures<'a>(&self, resource: &'a Resource, quotient: Quotient, details: Option<&'a Details>) -> Figures<'a> {
        let Quotient { value, numerator, denominator } = quotient;
        let lowest = self.series.get(resource).and_then(|series| series.state.history.as_ref()?.lowest);
        let critical = if self.is_heap(resource) { None } else { self.critical };
        let (rules, critical) =
            self.refinements.limits(self.rules, critical, details.and_then(|details| details.lifetime));
        let may_be_critical = !self.refinements.is_critical_only_after_growth || lowest < Some(value);
        let is_critical = may_be_critical && critical.is_some_and(|critical| value >= critical);
        Figures {
            resource,
            value,
            numerator,
            denominator,
            open: rules.open.limit,
            close: rules.close.limit,
            critical,
            severity: if is_critical { Severity::Critical } else { self.severity },
            reason: details.and_then(|details| details.reason.as_deref()),
            reporter: details.and_then(|details| details.reporter.as_deref()),
        }
    }
}

impl Detector for Threshold {
    fn kind(&self) -> &str {
        self.series.kind()
    }

    fn inputs(&self) -> Inputs {
        let list = self.list.into_iter().flat_map(List::metrics).chain(self.refinements.exemption);
        let inputs = self.refinements.payloads().fold(Inputs::none(), Inputs::with_marker);
        inputs.with_metrics(self.measure.metrics()).with_metrics(list).with_metrics(self.remedy.metric())
    }

    fn metric_limit(&self) -> Option<(&str, f64)> {
        Some((self.measure.name(), self.rules.open.limit))
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Metric(sample)) => self.sample(sample, findings),
            other => self.series.observe(other, findings),
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let why = || format!("The {} has not been measured for {}.", self.subject, duration(self.stale_after));
        self.series.tick(now, why, findings);
        self.defects.values_mut().for_each(|resources| resources.expire(now.timestamp_millis()));
    }

    fn pending(&self, cluster: &Resource) -> Vec<PendingIssue> {
        let has_spikes = Kind::named(self.kind()).is_none_or(|kind| kind.has_spikes);
        let pending = |(resource, series): (&Resource, &Series)| {
            let (since, value) = series.pending()?;
            let figures = self.figures(resource, value, Some(series.details()));
            let mut pending = PendingIssue::new(resource.clone(), figures.severity, self.wording.summary(&figures));
            pending.cause = Some(self.wording.cause(&figures));
            pending.remedy = self
                .remedy
                .of_node(resource, self.refinements.remedy(figures.reason, figures.denominator - figures.numerator));
            let is_new = self.series.now().is_none_or(|now| now - since < SPIKE);
            Some(PendingIssue { is_observation: has_spikes && is_new, ..pending })
        };
        // Until its issue opens, a large heap may be only garbage.
        let series = self.series.without_issue(cluster).filter(|(resource, _)| !self.is_heap(resource));
        series.filter_map(pending).collect()
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        let describe = |(defect, resources): (&Defect, &LeftOut)| resources.because(self.measure.describe(*defect)?);
        self.series.blind_spot().or_else(|| self.defects.iter().find_map(describe))
    }

    fn save_progress(&self) -> Option<String> {
        self.series.save_progress(&format!("{:?}", self.rules))
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        self.series.restore_progress(&format!("{:?}", self.rules), saved, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.series.remove(issue.key.resource());
    }
}

//! Runs the sources that measure, without a router, a state folder or log files.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};
use tidegate::base::{Clock, SystemClock};
use tidegate::config::{ConfiguredSource, Plan};
use tidegate::detect::internal::{CONSUMER_COUNT, CONSUMER_LISTED};
use tidegate::detect::{LagReading, Ratios};
use tidegate::event::internal::{Audience, SUPPLY};
use tidegate::event::{Event, Resource, Sample, Signal, time};
use tidegate::sinks::console::escape;
use tidegate::source::{Intake, SourceError};
use tokio::time::sleep;

use crate::failure::chain;

/// The time for a response, after the interval in which a source starts its first requests.
const RESPONSE_TIME: Duration = Duration::from_secs(15);
/// The longest round, for sources with long intervals.
const LONGEST_ROUND: Duration = Duration::from_secs(75);

/// A result of a source.
pub(crate) enum Measured {
    /// The samples of one measurement, with the ratios that the router derives.
    Samples(Vec<Sample>),
    /// A failure or a missing value that the source has reported.
    Gap(Gap),
    /// A source that has stopped or a node without a result, as an escaped line.
    Missing(String),
}

/// A failed measurement. `metrics --for` saves it as a line of JSON, and `test-rule` plays it.
#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename = "gap")]
pub(crate) struct Gap {
    pub(crate) resource: Resource,
    pub(crate) why: String,
    #[serde(with = "time")]
    pub(crate) at: DateTime<Utc>,
}

impl Gap {
    /// Returns whether all metrics of a node or cluster are missing.
    pub(crate) fn is_total(&self) -> bool {
        self.resource.part.as_deref().is_none_or(|part| part == "metrics")
    }

    /// Returns the resource and the reason.
    pub(crate) fn text(&self) -> String {
        format!("{}: {}", self.resource, self.why)
    }

    /// Returns the text as an escaped line.
    pub(crate) fn line(&self) -> String {
        escape(&self.text()).into_owned()
    }
}

/// Returns the sources that measure.
pub(crate) fn sources(plan: &Plan) -> impl Iterator<Item = &ConfiguredSource> {
    plan.sources().iter().filter(|source| source.measure_interval().is_some())
}

/// Measures for `duration`, or else until each node has responded or failed once.
pub(crate) fn measure(plan: &Plan, duration: Option<Duration>) -> BoxStream<'_, Measured> {
    let runs = sources(plan).map(|source| stream::unfold(Some(Run::new(source, duration)), Run::step));
    stream::select_all(runs.map(|run| run.flat_map(stream::iter).boxed())).boxed()
}

/// Passes the signals and results of one round to `observe`. For a source that does not measure, that is its first intake.
pub(crate) async fn observe_round(
    source: &ConfiguredSource,
    observe: impl Fn(&[Signal], Vec<Measured>),
) -> Result<(), SourceError> {
    let mut run = Run::new(source, None);
    while let Some(intake) = run.intakes.try_next().await? {
        observe(&intake.signals, run.accept(intake.signals.clone()));
        intake.ack.complete();
        if run.is_complete() || source.measure_interval().is_none() {
            return Ok(());
        }
    }
    observe(&[], run.silent_nodes());
    Ok(())
}

/// An open source.
struct Run<'a> {
    source: &'a ConfiguredSource,
    intakes: BoxStream<'a, Result<Intake, SourceError>>,
    is_one_round: bool,
    /// The nodes without a result.
    awaited: BTreeSet<Resource>,
    /// Some samples, such as the expiry of certificates, come with the gossip.
    awaits_gossip: bool,
    awaits_consumers: bool,
    ratios: Ratios,
}

impl<'a> Run<'a> {
    fn new(source: &'a ConfiguredSource, duration: Option<Duration>) -> Self {
        let round = source.measure_interval().unwrap_or_default().saturating_add(RESPONSE_TIME).min(LONGEST_ROUND);
        let intakes = stream::once(source.local_source().open(None)).try_flatten();
        Self {
            source,
            intakes: intakes.take_until(sleep(duration.unwrap_or(round))).boxed(),
            is_one_round: duration.is_none(),
            awaited: source.resources().iter().filter_map(node_of).collect(),
            awaits_gossip: source.kurrentdb().is_some_and(|cluster| cluster.gossip_interval().is_some()),
            awaits_consumers: false,
            ratios: Ratios::standard(),
        }
    }

    /// Returns the results of the next intake, and the run unless it has ended.
    async fn step(run: Option<Self>) -> Option<(Vec<Measured>, Option<Self>)> {
        let mut run = run?;
        match run.intakes.next().await {
            Some(Ok(intake)) => {
                let results = run.accept(intake.signals);
                intake.ack.complete();
                let is_complete = run.is_complete();
                Some((results, (!is_complete).then_some(run)))
            }
            Some(Err(error)) => {
                let name = escape(run.source.source().name());
                Some((vec![Measured::Missing(format!("source {name} has stopped: {}", chain(&error)))], None))
            }
            None => Some((run.silent_nodes(), None)),
        }
    }

    fn is_complete(&self) -> bool {
        self.is_one_round && self.awaited.is_empty() && !self.awaits_gossip && !self.awaits_consumers
    }

    fn accept(&mut self, signals: Vec<Signal>) -> Vec<Measured> {
        let (mut results, mut samples) = (Vec::new(), Vec::new());
        for signal in signals {
            if let Some(node) = self.measured_node(&signal) {
                self.awaited.remove(&node);
            }
            self.ratios.observe(&signal, &mut samples);
            match signal {
                Signal::Event(Event::Metric(sample)) if sample.audience == Audience::Sinks => {}
                Signal::Event(Event::Metric(sample))
                    if matches!(&*sample.name, CONSUMER_LISTED | CONSUMER_COUNT | LagReading::METRIC) =>
                {
                    // The list comes first, and the readings of all consumers follow in one intake.
                    self.awaits_consumers = &*sample.name == CONSUMER_COUNT && sample.value() > 0.0;
                }
                Signal::Event(Event::Metric(sample)) if !sample.has_payload() && *sample.name != *SUPPLY => {
                    samples.push(sample);
                }
                // The first round replaces the configured addresses by the nodes that the source polls.
                Signal::Views(views) if std::mem::take(&mut self.awaits_gossip) => {
                    let polled = views.nodes.iter().map(|polled| views.resource.clone().with_node(polled.node.clone()));
                    self.awaited = polled.collect();
                }
                Signal::Gap { resource, why } => {
                    results.push(Measured::Gap(Gap { resource, why, at: SystemClock::new().now() }));
                }
                _ => {}
            }
        }
        results.push(Measured::Samples(samples));
        results
    }

    /// Returns the node whose measurement `signal` completes.
    fn measured_node(&self, signal: &Signal) -> Option<Resource> {
        let last = self.source.last_metric();
        match signal {
            Signal::Event(Event::Metric(sample)) if last.is_none_or(|last| *sample.name == *last) => {
                node_of(&sample.resource)
            }
            Signal::Gap { resource, .. } if last.is_none() || resource.part.as_deref() == Some("metrics") => {
                node_of(resource)
            }
            _ => None,
        }
    }

    fn silent_nodes(&self) -> Vec<Measured> {
        let line = |node: &Resource| escape(&format!("{node}: no measurement has arrived in time")).into_owned();
        self.awaited.iter().map(line).map(Measured::Missing).collect()
    }
}

fn node_of(resource: &Resource) -> Option<Resource> {
    resource.node.is_some().then(|| resource.without_part())
}

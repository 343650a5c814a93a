//! Reports the state of a node agent's sources as samples.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use futures::future::{self, join_all};
use futures::stream::{self, BoxStream, StreamExt as _};
use tidegate_base::error::describe;
use tidegate_base::{Clock, SystemClock, pod};
use tidegate_event::internal::Audience;
use tidegate_event::{Cursor, Event, Resource, Signal};
use tidegate_sink::Sink;
use tidegate_source::{Intake, MetricDemand, Source, SourceError};
use tokio::sync::broadcast;
use tokio::time::{Interval, MissedTickBehavior, interval};

use crate::live::LiveQueue;
use crate::volumes::VolumeList;
use crate::wire::{MAX_ITEMS, Pulse, gap_sample};

/// The longest time between two pulses.
pub(crate) const MAX_PERIOD: Duration = Duration::from_secs(10);

/// A source that reports regularly that a node agent is alive, and which of its sources fail. It also sends the
/// samples of those sources, ahead of the log lines that wait in the integration.
///
/// Add it to the router next to the sources that [`watch`](Self::watch) returns. Its name is `tidegate.node`.
#[derive(Clone)]
pub struct NodeReporter {
    sources: Vec<Arc<SourceState>>,
    live: broadcast::Sender<Arc<Event>>,
    queues: Vec<Arc<LiveQueue>>,
    has_local_samples: bool,
    clock: Arc<dyn Clock>,
}

#[derive(Debug)]
struct SourceState {
    name: String,
    node: Resource,
    interval: Option<Duration>,
    problem: Mutex<Option<String>>,
    volumes: Mutex<Option<VolumeList>>,
}

impl SourceState {
    fn set_error(&self, error: Option<&SourceError>) {
        let problem = error.map(|error| format!("the source {} fails: {}", self.name, describe(error)));
        *self.problem.lock().unwrap_or_else(PoisonError::into_inner) = problem;
    }

    fn problem(&self) -> Option<String> {
        self.problem.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn volumes(&self) -> MutexGuard<'_, Option<VolumeList>> {
        self.volumes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl NodeReporter {
    /// Creates a reporter without sources. `sinks` are the [`Forwarder`](crate::Forwarder)s of the integrations.
    pub fn new(sinks: impl IntoIterator<Item = Arc<dyn Sink>>) -> Self {
        let live = broadcast::Sender::new(MAX_ITEMS);
        let queues = sinks.into_iter().map(|sink| Arc::new(LiveQueue::new(sink, &live))).collect();
        Self { sources: Vec::new(), live, queues, has_local_samples: false, clock: Arc::new(SystemClock::new()) }
    }

    /// Sets whether the sources that are added later also submit their samples to this router, for its detectors and
    /// other integrations. They then take room in the batches of log lines. Default: `false`.
    pub fn with_local_samples(self, has_local_samples: bool) -> Self {
        Self { has_local_samples, ..self }
    }

    /// Sets the clock, also for the sources that are added later. Default: the system clock.
    pub fn with_clock(self, clock: impl Clock + 'static) -> Self {
        Self { clock: Arc::new(clock), ..self }
    }

    /// Adds a source of `node`, and returns a replacement that also submits its gaps as samples. `interval` is the time
    /// between two measurements, or `None` for a source of logs.
    pub fn watch<S: Source>(&mut self, source: S, node: Resource, interval: Option<Duration>) -> impl Source + use<S> {
        let state = Arc::new(SourceState {
            name: source.name().to_owned(),
            node,
            interval,
            problem: Mutex::default(),
            volumes: Mutex::default(),
        });
        self.sources.push(Arc::clone(&state));
        let (live, clock) = (self.live.clone(), Arc::clone(&self.clock));
        Watched { source, state, live, has_local_samples: self.has_local_samples, clock }
    }

    fn period(&self) -> Duration {
        let intervals = self.sources.iter().filter_map(|source| source.interval);
        intervals.fold(MAX_PERIOD, Duration::min).max(Duration::from_secs(1))
    }

    /// Sends one pulse for each node. The returned copies travel with the log lines, and show how late those are.
    fn pulses(&self) -> Intake {
        let (at, period) = (self.clock.system_time(), self.period());
        let mut pulses: Vec<Pulse> = Vec::new();
        for source in &self.sources {
            let (node, interval, problem) = (source.node.clone(), source.interval, source.problem());
            let volumes = source.volumes().clone();
            if let Some(pulse) = pulses.iter_mut().find(|pulse| pulse.node == node) {
                pulse.interval = pulse.interval.max(interval);
                pulse.problem = pulse.problem.take().or(problem);
                pulse.volumes = pulse.volumes.take().or(volumes);
            } else {
                pulses.push(Pulse { node, at, period, interval, problem, pod: pod::own(), volumes });
            }
        }
        let live: Vec<_> = pulses.iter().cloned().filter_map(Pulse::into_signal).collect();
        send_samples(&self.live, &live);
        Intake::new(pulses.into_iter().filter_map(|pulse| Pulse { volumes: None, ..pulse }.into_signal()).collect())
    }
}

fn send_samples(live: &broadcast::Sender<Arc<Event>>, signals: &[Signal]) {
    for signal in signals {
        if let Signal::Event(event @ Event::Metric(_)) = signal {
            // It fails only if there is no sink.
            let _ = live.send(Arc::new(event.clone()));
        }
    }
}

/// Adds the sample that carries each gap, or its end, before that signal.
fn with_gap_samples(signals: Vec<Signal>, at: DateTime<Utc>) -> Vec<Signal> {
    signals.into_iter().flat_map(|signal| [gap_sample(&signal, at), Some(signal)]).flatten().collect()
}

/// Keeps a sample out of the log and the readings of the local router. That router still needs it to see the end of a gap.
fn hide_sample(signal: &mut Signal) {
    if let Signal::Event(Event::Metric(sample)) = signal {
        sample.audience = Audience::Coverage;
    }
}

impl fmt::Debug for NodeReporter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeReporter").field("sources", &self.sources).finish_non_exhaustive()
    }
}

#[async_trait]
impl Source for NodeReporter {
    fn name(&self) -> &'static str {
        "tidegate.node"
    }

    async fn open(&self, _: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let mut ticks = interval(self.period());
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let next = |(reporter, mut ticks): (Self, Interval)| async move {
            ticks.tick().await;
            Some((Ok(reporter.pulses()), (reporter, ticks)))
        };
        let sending = join_all(self.queues.iter().cloned().map(LiveQueue::run));
        let sending = stream::once(sending).filter_map(|_| future::ready(None));
        Ok(stream::select(stream::unfold((self.clone(), ticks), next), sending).boxed())
    }
}

struct Watched<S> {
    source: S,
    state: Arc<SourceState>,
    live: broadcast::Sender<Arc<Event>>,
    has_local_samples: bool,
    clock: Arc<dyn Clock>,
}

// It does not pass on the demand of the local router, because the rules of the central agent need all samples.
#[async_trait]
impl<S: Source> Source for Watched<S> {
    fn name(&self) -> &str {
        self.source.name()
    }

    fn unnamed(&self) -> Option<&dyn tidegate_source::unnamed::Unnamed> {
        self.source.unnamed()
    }

    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        self.open_at(from, None, MetricDemand::default()).await
    }

    async fn open_at(
        &self,
        from: Option<Cursor>,
        ahead: Option<Cursor>,
        _: MetricDemand,
    ) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let opened = self.source.open_at(from, ahead, MetricDemand::default()).await;
        self.state.set_error(opened.as_ref().err());
        let (state, clock) = (Arc::clone(&self.state), Arc::clone(&self.clock));
        let (live, has_local_samples) = (self.live.clone(), self.has_local_samples);
        let report = move |result: Result<Intake, SourceError>| {
            let mut intake = result.inspect_err(|error| state.set_error(Some(error)))?;
            let now = clock.system_time();
            let hide_samples = |signals: &mut [Signal]| {
                if !has_local_samples {
                    signals.iter_mut().for_each(hide_sample);
                }
            };
            // A gap travels with the data that ends it, because their order matters: live with samples, or in the log with lines.
            if state.interval.is_some() {
                send_samples(&live, &with_gap_samples(intake.signals.clone(), now));
                if let Some(list) = VolumeList::of(&intake.signals) {
                    *state.volumes() = Some(list);
                }
                hide_samples(&mut intake.signals);
            } else {
                send_samples(&live, &intake.signals);
                hide_samples(&mut intake.signals);
                intake.signals = with_gap_samples(intake.signals, now);
            }
            Ok(intake)
        };
        Ok(opened?.map(report).boxed())
    }
}

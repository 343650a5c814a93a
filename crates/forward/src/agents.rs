//! The source of the central agent.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, TimeDelta, Utc};
use futures::stream::{self, BoxStream, StreamExt as _};
use serde::{Deserialize, Serialize};
use tidegate_base::{Clock, SystemClock};
use tidegate_event::{Cursor, Event, Name, Resource, Signal, text};
use tidegate_source::{Ack, Intake, Source, SourceError};
use tokio::sync::{Mutex, mpsc};
use tokio::time::{Interval, MissedTickBehavior, interval};

use crate::nodes::{Expected, NodeReport, Nodes};
use crate::positions::Positions;
use crate::volumes::UsedLists;
use crate::wire::{Batch, Item, MAX_NAME, Pulse, gap_of, has_valid_names};

/// The default interval, as for the source `host`.
const INTERVAL: Duration = Duration::from_secs(10);
/// The age from which a sample is dropped, because detectors treat each sample as the present state.
const MAX_AGE: TimeDelta = TimeDelta::seconds(30);
/// The difference between the clocks from which the time of a sample is corrected. A smaller one can be a slow request.
const MAX_SKEW: TimeDelta = TimeDelta::seconds(5);
/// The most batches that wait for the source. Further ones wait in their callers.
const MAX_WAITING: usize = 16;

/// A source that receives the samples and log records of node agents. Cheap to clone.
///
/// It ignores repeated events, samples that are older than 30 s, and events whose cluster or node has a name of more than
/// 255 bytes. At each interval, it reports the silent nodes to the detector `not-measured`. Its cursor has the nodes and
/// the position of each sender.
#[derive(Clone)]
pub struct Agents {
    name: Name,
    expected: Arc<Expected>,
    clock: Arc<dyn Clock>,
    sender: mpsc::Sender<(Batch, Ack)>,
    batches: Arc<Mutex<mpsc::Receiver<(Batch, Ack)>>>,
    state: Arc<std::sync::Mutex<State>>,
}

/// The reason why [`Agents::submit`] has not saved a batch.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SubmitError {
    /// The body is not a batch of samples and log records.
    #[error("{0}")]
    Invalid(String),
    /// The router has stopped. The node agent must send the batch again.
    #[error("the router stopped before it saved the batch")]
    Stopped,
    /// The sender may not report for a cluster of the batch. It must keep the batch.
    #[error("{0}")]
    OtherCluster(String),
}

impl Agents {
    /// Creates a source without expected nodes. A node is expected from its first report on.
    pub fn new(name: impl Into<Name>) -> Self {
        let (sender, receiver) = mpsc::channel(MAX_WAITING);
        Self {
            name: name.into(),
            expected: Arc::new(Expected {
                listed: BTreeSet::new(),
                removed: BTreeSet::new(),
                monitored: None,
                interval: INTERVAL,
            }),
            clock: Arc::new(SystemClock::new()),
            sender,
            batches: Arc::new(Mutex::new(receiver)),
            state: Arc::default(),
        }
    }

    /// Sets the nodes that must send host metrics, even if they have never reported. A node that leaves this list stays
    /// expected until it is [removed](Self::with_removed).
    pub fn with_nodes(mut self, nodes: impl IntoIterator<Item = Resource>) -> Self {
        Arc::make_mut(&mut self.expected).listed = nodes.into_iter().collect();
        self
    }

    /// Sets the nodes that are no longer expected. Their issues close.
    pub fn with_removed(mut self, nodes: impl IntoIterator<Item = Resource>) -> Self {
        Arc::make_mut(&mut self.expected).removed = nodes.into_iter().collect();
        self
    }

    /// Sets the resources of the router's other sources. A database node outside them ends if its agent gets another cluster.
    #[doc(hidden)]
    pub fn with_monitored(mut self, resources: Vec<Resource>) -> Self {
        Arc::make_mut(&mut self.expected).monitored = Some(resources);
        self
    }

    /// Sets the longest interval at which a node measures, from 1 ms to 1 day. Default: 10 s.
    pub fn with_interval(mut self, interval: Duration) -> Self {
        Arc::make_mut(&mut self.expected).interval = interval.clamp(Duration::from_millis(1), Duration::from_hours(24));
        self
    }

    /// Sets the clock. Default: the system clock.
    pub fn with_clock(self, clock: impl Clock + 'static) -> Self {
        Self { clock: Arc::new(clock), ..self }
    }

    /// Returns the longest interval at which a node measures.
    pub fn interval(&self) -> Duration {
        self.expected.interval
    }

    /// Returns whether a node is [removed](Self::with_removed).
    #[doc(hidden)]
    pub fn is_removed(&self, node: &Resource) -> bool {
        self.expected.removed.contains(node)
    }

    /// Returns the last report of each expected node, while a router runs the source.
    #[doc(hidden)]
    pub fn reports(&self) -> Vec<NodeReport> {
        self.state().nodes.reports(self.clock.system_time())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Submits the body of a request. Returns when the batch is durable, so it waits while no router runs the source.
    /// For the live samples of a [`NodeReporter`](crate::NodeReporter), it returns when the source has read them.
    /// While a store fails, it [returns earlier](Ack::for_logs).
    ///
    /// # Errors
    /// If the body is invalid, or the router stops.
    pub async fn submit(&self, body: &[u8]) -> Result<(), SubmitError> {
        self.submit_for(body, None).await
    }

    /// Like [`submit`](Self::submit), for a sender whose token may be limited to one `cluster`.
    #[doc(hidden)]
    pub async fn submit_for(&self, body: &[u8], cluster: Option<&str>) -> Result<(), SubmitError> {
        let mut batch = Batch::parse(body).map_err(SubmitError::Invalid)?;
        cluster.map_or(Ok(()), |cluster| batch.limit_to(cluster)).map_err(SubmitError::OtherCluster)?;
        let (ack, saved) = Ack::for_logs();
        self.sender.send((batch, ack)).await.map_err(|_| SubmitError::Stopped)?;
        saved.await.map_err(|_| SubmitError::Stopped)
    }
}

#[async_trait]
impl Source for Agents {
    fn name(&self) -> &str {
        &self.name
    }

    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let mut state: State = from.and_then(|cursor| serde_json::from_str(cursor.as_str()).ok()).unwrap_or_default();
        let first = Intake::new(state.nodes.configure(&self.expected)).with_cursor(state.to_cursor());
        *self.state() = state;
        let mut ticks = interval(self.interval());
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let next = |(agents, mut ticks): (Self, Interval)| async move {
            let intake = tokio::select! {
                biased;
                _ = ticks.tick() => agents.state().tick(&agents.expected, agents.clock.system_time()),
                Some((batch, ack)) = async { agents.batches.lock().await.recv().await } => {
                    agents.state().intake(batch, ack, &agents)
                }
            };
            Some((intake, (agents, ticks)))
        };
        Ok(stream::iter([first]).chain(stream::unfold((self.clone(), ticks), next)).map(Ok).boxed())
    }
}

impl fmt::Debug for Agents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Agents").field("name", &self.name).finish_non_exhaustive()
    }
}

/// The cursor of the source.
#[derive(Debug, Default, Serialize, Deserialize)]
struct State {
    positions: Positions,
    nodes: Nodes,
    #[serde(skip)]
    lists: UsedLists,
}

impl State {
    fn tick(&mut self, expected: &Expected, now: DateTime<Utc>) -> Intake {
        let mut intake = Intake::new(self.nodes.remove_renamed(expected, now));
        intake.signals.extend(self.nodes.remove_replaced(now));
        intake.cursor = (!intake.signals.is_empty()).then(|| self.to_cursor());
        intake.signals.extend(self.nodes.samples(now));
        intake
    }

    fn intake(&mut self, batch: Batch, ack: Ack, agents: &Agents) -> Intake {
        let is_live = batch.is_live();
        let intake = Intake::new(self.accept(batch, agents));
        if is_live {
            ack.complete();
            return intake;
        }
        // A repeated batch waits for a save too, because its first copy may not be durable yet.
        intake.with_cursor(self.to_cursor()).with_ack(ack)
    }

    fn accept(&mut self, Batch { sent_at, mut items, .. }: Batch, agents: &Agents) -> Vec<Signal> {
        let now = agents.clock.system_time();
        remove_long_names(&mut items);
        self.positions.keep_new(&mut items, now);
        let mut signals = Vec::with_capacity(items.len());
        for Item { mut event, position } in items {
            let age = sent_at - event.at();
            let is_current = age <= MAX_AGE;
            if let Some(mut pulse) = Pulse::of(&event) {
                if let Some(list) = pulse.volumes.take()
                    && is_current
                {
                    signals.extend(self.lists.use_once(&pulse.node, list, now));
                }
                self.nodes.observe(pulse, is_current, position, &agents.expected, now);
            } else if let Some(gap) = gap_of(&event) {
                // A source reports a gap only once, so an old one may still apply.
                signals.push(gap);
            } else if is_current || matches!(event, Event::Log(_)) {
                if let Event::Metric(sample) = &mut event {
                    self.lists.observe(sample);
                    if (now - sent_at).abs() > MAX_SKEW {
                        sample.at = now - age.max(TimeDelta::zero());
                    }
                }
                signals.push(event.into());
            }
        }
        signals
    }

    fn to_cursor(&self) -> Cursor {
        // Serializing texts and integers cannot fail.
        Cursor::new(serde_json::to_string(self).unwrap_or_default())
    }
}

/// Removes the events whose names are too long. Refusing the batch would lose the others too.
fn remove_long_names(items: &mut Vec<Item>) {
    let removed: Vec<Item> = items.extract_if(.., |item| !has_valid_names(item.event.resource())).collect();
    if let Some(first) = removed.first() {
        let (events, first) = (removed.len(), text::line(&first.event.resource().to_string(), 100));
        tracing::warn!(
            events,
            first,
            "dropped events of a node agent: `cluster` or `node` has more than {MAX_NAME} bytes"
        );
    }
}

//! The source of the central agent.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use futures::stream::{self, BoxStream, StreamExt as _};
use tidegate_base::{Clock, SystemClock};
use tidegate_event::{Cursor, Name, Resource};
use tidegate_source::{Intake, MetricDemand, Progress, Source, SourceError};
use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::time::{Interval, MissedTickBehavior, interval};

use crate::nodes::{Expected, NodeReport};
use crate::state::{Response, State};
use crate::wire::{Batch, Sender};

/// The default interval, as for the source `host`.
const INTERVAL: Duration = Duration::from_secs(10);
/// The most batches that wait for the source. Further ones wait in their callers.
const MAX_WAITING: usize = 16;

type Request = (Batch, Sender, oneshot::Sender<Response>);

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
    sender: mpsc::Sender<Request>,
    batches: Arc<Mutex<mpsc::Receiver<Request>>>,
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
    /// A store fails. The detectors get the lines, but the node agent must keep them.
    #[error("a store fails, so the batch is not saved")]
    Unsaved,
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
    ///
    /// # Errors
    /// If the body is invalid, a store fails, or the router stops.
    pub async fn submit(&self, body: &[u8]) -> Result<(), SubmitError> {
        self.submit_for(body, None).await
    }

    /// Like [`submit`](Self::submit), for a sender whose token may be limited to one `cluster`.
    #[doc(hidden)]
    pub async fn submit_for(&self, body: &[u8], cluster: Option<&str>) -> Result<(), SubmitError> {
        let (mut batch, sender) = Batch::parse(body).map_err(SubmitError::Invalid)?;
        cluster.map_or(Ok(()), |cluster| batch.limit_to(cluster)).map_err(SubmitError::OtherCluster)?;
        let (reply, response) = oneshot::channel();
        self.sender.send((batch, sender, reply)).await.map_err(|_| SubmitError::Stopped)?;
        let mut confirmation = match response.await.map_err(|_| SubmitError::Stopped)? {
            Response::Accepted => return Ok(()),
            Response::Unsaved => return Err(SubmitError::Unsaved),
            Response::Pending(confirmation) => confirmation,
        };
        match confirmation.progress().await.map_err(|_| SubmitError::Stopped)? {
            Progress::Stored => Ok(()),
            Progress::Delayed { .. } => {
                self.state().delay(confirmation);
                Err(SubmitError::Unsaved)
            }
        }
    }
}

#[async_trait]
impl Source for Agents {
    fn name(&self) -> &str {
        &self.name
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
        let (state, first) = State::restore(from.as_ref(), ahead.as_ref(), &self.expected);
        *self.state() = state;
        let mut ticks = interval(self.interval());
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let next = |(agents, mut ticks): (Self, Interval)| async move {
            let intakes = tokio::select! {
                biased;
                _ = ticks.tick() => agents.state().tick(&agents.expected, agents.clock.system_time()),
                Some((batch, sender, reply)) = async { agents.batches.lock().await.recv().await } => {
                    let (intakes, response) = agents.state().take(batch, sender, &agents.expected, agents.clock.system_time());
                    // The request may have ended.
                    let _ = reply.send(response);
                    intakes
                }
            };
            Some((stream::iter(intakes), (agents, ticks)))
        };
        Ok(stream::iter([first]).chain(stream::unfold((self.clone(), ticks), next).flatten()).map(Ok).boxed())
    }
}

impl fmt::Debug for Agents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Agents").field("name", &self.name).finish_non_exhaustive()
    }
}

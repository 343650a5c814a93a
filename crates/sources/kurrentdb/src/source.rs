use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use tidegate_base::Secret;
use tidegate_event::internal::{Kind, NOT_MEASURED, Need, Shortage};
use tidegate_event::{ClusterState, Cursor, Name, Resource};
use tidegate_scrape::Filter;
use tidegate_source::unnamed::{Fit, Unnamed};
use tidegate_source::{Inspection, Intake, MetricDemand, PollIntervals, Source, SourceError};

use crate::builder::METRICS_INTERVAL;
use crate::client::Credentials;
use crate::gossip::{GossipSettings, Retry, RoundPoller, path_responses, responses};
use crate::latest::Calls;
use crate::metrics::{Reader, why_unread};
use crate::metrics_polling::MetricsSettings;
use crate::node::Node;
use crate::node_client::NodeClient;
use crate::platform::Platform;
use crate::poller::Poller;
use crate::probe::inspect;
use crate::stop_check::{self, StopCheck};
use crate::supplies::{self, Supplies};
use crate::{GossipResponse, KurrentDbBuilder, PathResponse};

/// The interval of a [short run](KurrentDb::for_short_run). Nodes exchange their gossip as often.
const SHORT_INTERVAL: Duration = Duration::from_secs(2);

/// A source that polls the gossip and the metrics of a KurrentDB cluster. Cheap to clone.
///
/// Its cursor holds the size and the members of the cluster. It ignores acks: a lost round or measurement is replaced by
/// the next one.
#[derive(Clone)]
pub struct KurrentDb {
    pub(crate) inner: Arc<Inner>,
}

#[derive(Clone)]
pub(crate) struct Inner {
    pub(crate) name: String,
    pub(crate) is_unnamed: bool,
    pub(crate) cluster: Resource,
    pub(crate) gossip: Arc<GossipSettings>,
    /// Whether the open source polls the gossip. The checks always do.
    pub(crate) polls_gossip: bool,
    /// The cursor of a running source, for the checks.
    pub(crate) memory: Option<Cursor>,
    pub(crate) least_size: Option<u32>,
    pub(crate) metrics: Option<MetricsSettings>,
    #[cfg(feature = "consumers")]
    pub(crate) lag: Arc<crate::lag::LagSettings>,
    pub(crate) client: Arc<NodeClient>,
    pub(crate) platform: Platform,
    /// The absolute path of the CA certificate, for the commands in remedies.
    pub(crate) ca_file: Option<String>,
}

impl KurrentDb {
    /// Returns a builder for the cluster of this name. [Its nodes](KurrentDbBuilder::with_nodes) are required;
    /// everything else has a default.
    pub fn builder(cluster: impl Into<String>) -> KurrentDbBuilder {
        KurrentDbBuilder::new(cluster.into())
    }

    pub(crate) fn new(inner: Inner) -> Self {
        Self { inner: Arc::new(inner) }
    }

    /// Returns the resource of the cluster.
    pub fn cluster(&self) -> &Resource {
        &self.inner.cluster
    }

    /// Returns the configured resources: the cluster and its nodes, by `host:port`. The router closes issues of
    /// resources that are no longer configured.
    pub fn resources(&self) -> Vec<Resource> {
        let nodes = self.inner.gossip.nodes.iter().map(|node| self.inner.cluster.clone().with_node(node.name.clone()));
        std::iter::once(self.inner.cluster.clone()).chain(nodes).collect()
    }

    /// Returns the time between two rounds of gossip; `None` if gossip is disabled.
    pub fn gossip_interval(&self) -> Option<Duration> {
        let intervals = self.inner.gossip.intervals;
        self.inner.polls_gossip.then(|| intervals.real(intervals.regular))
    }

    /// Returns the time between two requests for a node's metrics; `None` if metrics are disabled.
    pub fn metrics_interval(&self) -> Option<Duration> {
        self.inner.metrics.as_ref().map(|settings| settings.interval)
    }

    /// Disables the standard samples (load, memory, disks) of `nodes`, because another source measures them, such as a
    /// host source on each node.
    ///
    /// The router's detectors still use the server's figures for anything that the other source does not measure.
    pub fn yielding(mut self, nodes: impl IntoIterator<Item = impl Into<Name>>) -> Self {
        let nodes: Vec<Name> = nodes.into_iter().map(Into::into).collect();
        let inner = Arc::make_mut(&mut self.inner);
        Arc::make_mut(&mut inner.gossip).named.extend(nodes.iter().cloned());
        if let Some(settings) = &mut inner.metrics {
            settings.measured_elsewhere.extend(nodes);
        }
        self
    }

    /// Returns a source for a run of some seconds without other sources: it polls the gossip every 2 s, and measures all
    /// nodes itself.
    #[doc(hidden)]
    pub fn for_short_run(mut self) -> Self {
        let inner = Arc::make_mut(&mut self.inner);
        Arc::make_mut(&mut inner.gossip).intervals.regular = SHORT_INTERVAL;
        if let Some(settings) = &mut inner.metrics {
            settings.interval = METRICS_INTERVAL;
            settings.is_short_run = true;
            settings.measured_elsewhere.clear();
        }
        self
    }

    /// Returns a source that requests no metrics.
    #[doc(hidden)]
    pub fn without_metrics(mut self) -> Self {
        Arc::make_mut(&mut self.inner).metrics = None;
        self
    }

    /// Returns a source that measures no consumers.
    #[doc(hidden)]
    #[cfg(feature = "consumers")]
    pub fn without_consumers(mut self) -> Self {
        Arc::make_mut(&mut self.inner).lag = Arc::default();
        self
    }

    /// Lets [`ok_to_stop`](Self::ok_to_stop), [`state`](Self::state) and [`inspect`](Self::inspect) start from the cursor of a
    /// running source. It has the members that have left the gossip.
    pub fn remembering(mut self, cursor: Cursor) -> Self {
        Arc::make_mut(&mut self.inner).memory = Some(cursor);
        self
    }

    /// Sets the size for the checks from a flag, unless the configured or the remembered one is larger.
    #[doc(hidden)]
    pub fn with_size(mut self, voters: u32) -> Self {
        Arc::make_mut(&mut self.inner).least_size = Some(voters);
        self
    }

    /// Returns the state of the cluster after one gossip round.
    pub async fn state(&self) -> ClusterState {
        Box::pin(self.inner.round_poller().poll(Retry::All, Calls::default())).await.state
    }

    /// Replaces the credentials, such as by those from a prompt.
    #[doc(hidden)]
    pub fn with_login(mut self, username: String, password: Secret) -> Self {
        let client = &mut Arc::make_mut(&mut self.inner).client;
        Arc::make_mut(client).credentials = Some(Credentials::Basic { username, password });
        self
    }

    /// Checks whether the cluster would keep a majority without `node`, which is a host with an optional scheme and port.
    ///
    /// A yes takes 6 s. In that time, all other voting nodes must be alive, follow the same leader, and flush its log to
    /// their disks. If in doubt, the result is no. The leader may also not stop while a persistent subscription would skip
    /// its waiting messages.
    pub async fn ok_to_stop(&self, node: &str) -> StopCheck {
        Box::pin(stop_check::run(&self.inner, node, true)).await
    }

    /// Like [`ok_to_stop`](Self::ok_to_stop), but accepts that persistent subscriptions can skip messages.
    pub async fn ok_to_stop_ignoring_subscriptions(&self, node: &str) -> StopCheck {
        Box::pin(stop_check::run(&self.inner, node, false)).await
    }

    /// Returns a sentence for each figure that detectors need, but that is certain to be missing, such as the number of
    /// cores if it is not configured, or metrics that are excluded.
    pub fn missing_figures(&self) -> Vec<String> {
        let Some(settings) = &self.inner.metrics else { return Vec::new() };
        let of_node = |node: &Node| {
            let resource = settings.resource(node);
            let missing = settings.reader(node).missing_figures();
            missing.into_iter().map(move |missing| format!("{missing} ({resource})"))
        };
        let mut excluded = self.inner.turned_off();
        excluded.retain(|(need, _)| matches!(need, Need::Metric(_)));
        let excluded =
            supplies::notes(&excluded).into_iter().map(|missing| format!("{missing} ({})", self.inner.cluster));
        self.inner.gossip.nodes.iter().flat_map(of_node).chain(excluded).collect()
    }

    /// Returns the kinds of issue that the source can never measure with its settings, so that their open issues can close.
    #[doc(hidden)]
    pub fn unmeasured_kinds(&self) -> Vec<&'static str> {
        let mut off: Vec<Need> = self.inner.turned_off().into_iter().map(|(need, _)| need).collect();
        off.extend(self.inner.reader().iter().flat_map(Reader::missing_figures).map(|missing| missing.need()));
        let is_unmeasured = |kind: &&Kind| {
            // A detector finds some problems with only one of its metrics.
            let has_metric = kind.needs.iter().any(|need| matches!(need, Need::Metric(_)) && !off.contains(need));
            !has_metric && kind.needs.iter().any(|need| off.contains(need))
        };
        let kinds = Kind::ALL.iter().filter(is_unmeasured);
        kinds.map(|kind| kind.name).chain(self.inner.metrics.is_none().then_some(NOT_MEASURED)).collect()
    }

    /// Returns why the source has no samples of a KurrentDB metric under this name, with the remedy; `None` if it can
    /// have some, or if the name is not one of KurrentDB.
    pub fn why_unread(&self, metric: &str) -> Option<String> {
        let Some(settings) = &self.inner.metrics else {
            return metric.starts_with("kurrentdb.").then(|| "the KurrentDB source has `metrics = false`".to_owned());
        };
        why_unread(metric, &Filter::new(&settings.include, &settings.exclude))
    }

    /// Polls each node once. A failure is a node that is down, or whose gossip or metrics cannot be read. A note is a figure
    /// that detectors need, but that a node does not report because of its version or configuration. The advice is about the
    /// cluster's versions, insecure mode, number of voting nodes and clocks.
    pub async fn inspect(&self) -> Inspection {
        self.inspect_with_state().await.0
    }

    /// Returns the result of [`inspect`](Self::inspect), and the state that it has found.
    pub async fn inspect_with_state(&self) -> (Inspection, ClusterState) {
        Box::pin(inspect(&self.inner)).await
    }

    /// Returns the failures and the notes of [`inspect`](Self::inspect) in one list.
    pub async fn probe(&self) -> Vec<String> {
        self.inspect().await.into_sentences()
    }

    /// Requests the gossip of each configured node at `interval`, without end. Unlike a round of gossip, a node that does
    /// not respond delays no other.
    pub fn gossip_responses(&self, interval: Duration) -> BoxStream<'static, GossipResponse> {
        responses(&self.inner.gossip.nodes, &self.inner.client, interval)
    }

    /// Requests the metrics of each configured node and the leader's lists at the
    /// [interval of the metrics](Self::metrics_interval), without end. Requests the features of each node and the lists
    /// of the followers once a minute. The stream is empty if metrics are disabled.
    pub fn path_responses(&self) -> BoxStream<'static, PathResponse> {
        match &self.inner.metrics {
            Some(settings) => path_responses(&self.inner.gossip.nodes, &self.inner.client, settings),
            None => stream::empty().boxed(),
        }
    }
}

impl Inner {
    /// Returns the needs that the settings leave out.
    pub(crate) fn turned_off(&self) -> Supplies {
        let reader = self.reader();
        let off = |key| Shortage::Off.because(&format!("the source has `{key} = false`"), "remove that key");
        let supply = |need: Need| match (need, &reader) {
            (Need::Gossip, _) if !self.polls_gossip => Some(off("gossip")),
            (_, None) if need.is_scraped() => Some(off("metrics")),
            (Need::Metric(metric), Some(reader)) if reader.excludes(metric) => Some(supplies::excluded(metric)),
            _ => None,
        };
        Kind::all_needs().iter().filter_map(|need| Some((*need, supply(*need)?))).collect()
    }

    /// Returns the names of the configured consumers.
    #[cfg_attr(not(feature = "consumers"), expect(clippy::unused_self, reason = "there are none"))]
    pub(crate) fn consumer_names(&self) -> Vec<Name> {
        #[cfg(feature = "consumers")]
        return self.lag.names().cloned().collect();
        #[cfg(not(feature = "consumers"))]
        Vec::new()
    }

    /// Returns the reader of the first node; `None` if metrics are disabled.
    fn reader(&self) -> Option<Reader> {
        Some(self.metrics.as_ref()?.reader(self.gossip.nodes.first()?))
    }

    /// Returns a number from 0 to 1 that is the same at every start, to spread requests to clusters that start
    /// together.
    pub(crate) fn phase(&self) -> f64 {
        let mut hasher = DefaultHasher::new();
        self.cluster.hash(&mut hasher);
        // The upper 53 bits, the precision of an `f64`.
        (hasher.finish() >> 11) as f64 / (1_u64 << 53) as f64
    }

    /// Returns the poller for a check.
    pub(crate) fn round_poller(&self) -> RoundPoller {
        let mut poller = RoundPoller::new(Arc::clone(&self.gossip), Arc::clone(&self.client), self.memory.as_ref());
        if let Some(voters) = self.least_size {
            poller.tracker.raise_size(voters as usize);
        }
        poller
    }
}

#[async_trait]
impl Source for KurrentDb {
    fn name(&self) -> &str {
        &self.inner.name
    }

    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let poller = Poller::start(&self.inner, from.as_ref());
        Ok(stream::unfold(poller, async |mut poller| poller.next().await.map(|intake| (intake, poller))).boxed())
    }

    async fn open_with_demand(
        &self,
        from: Option<Cursor>,
        demand: MetricDemand,
    ) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let mut inner = Inner::clone(&self.inner);
        if let Some(settings) = &mut inner.metrics {
            settings.demand = demand;
        }
        Self::new(inner).open(from).await
    }

    fn regular_polls(&self) -> PollIntervals {
        PollIntervals { gossip: self.gossip_interval(), samples: self.metrics_interval() }
    }

    fn unnamed(&self) -> Option<&dyn Unnamed> {
        self.inner.is_unnamed.then_some(self)
    }
}

impl Unnamed for KurrentDb {
    fn cluster_name(&self) -> Option<&str> {
        self.inner.cluster.cluster.as_deref()
    }

    fn fit(&self, cursor: &Cursor) -> Fit {
        crate::gossip::memory::fit(cursor, &self.inner.gossip)
    }
}

impl fmt::Debug for KurrentDb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Inner { name, cluster, .. } = &*self.inner;
        f.debug_struct("KurrentDb").field("name", name).field("cluster", &cluster.to_string()).finish_non_exhaustive()
    }
}

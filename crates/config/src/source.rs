use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tidegate_event::{Labels, Resource};
use tidegate_source::{Inspection, Source, SourceError};

/// A source with its settings that other components need.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct ConfiguredSource {
    pub(crate) source: Box<dyn Source>,
    /// In a node agent, the source before its samples are forwarded.
    pub(crate) local: Option<Arc<dyn Source>>,
    pub(crate) resources: Vec<Resource>,
    pub(crate) measure_interval: Option<Duration>,
    pub(crate) round_interval: Option<Duration>,
    pub(crate) measured: Vec<Resource>,
    pub(crate) may_read_logs: bool,
    pub(crate) has_kurrentdb_logs: bool,
    /// Whether the resources are targets of the source `prometheus`.
    pub(crate) has_targets: bool,
    /// Whether it receives the samples and logs of any node.
    pub(crate) has_node_agents: bool,
    pub(crate) has_coverage: bool,
    pub(crate) last_metric: Option<&'static str>,
    /// Its `type`, or `check`.
    pub(crate) kind: String,
    /// The names of its `[[source.consumer]]` tables.
    pub(crate) consumers: Vec<String>,
    pub(crate) include: Vec<String>,
    notes: Vec<String>,
    details: Option<Details>,
    probe: Option<Probe>,
    yielding: Option<Yielding>,
    #[cfg(feature = "source-kurrentdb")]
    kurrentdb: Option<tidegate_source_kurrentdb::KurrentDb>,
    #[cfg(feature = "source-prometheus")]
    pub(crate) prometheus: Option<tidegate_source_prometheus::Prometheus>,
    #[cfg(feature = "source-checks")]
    pub(crate) check: Option<tidegate_source_checks::Check>,
    #[cfg(feature = "source-tail")]
    pub(crate) tail: Option<tidegate_source_tail::Tail>,
    #[cfg(feature = "forward")]
    pub(crate) agents: Option<(tidegate_forward::Agents, tidegate_base::Secret)>,
    #[cfg(feature = "forward")]
    pub(crate) node_listener: Option<crate::NodeListener>,
}

type Details = Box<dyn Fn() -> Pin<Box<dyn Future<Output = Result<String, SourceError>> + Send>> + Send + Sync>;
type Probe = Box<dyn Fn() -> Pin<Box<dyn Future<Output = Inspection> + Send>> + Send + Sync>;
type Yielding = Box<dyn FnOnce(&[Resource]) -> ConfiguredSource + Send + Sync>;

impl ConfiguredSource {
    /// Creates a source without resources and intervals. Its name must be the [name](crate::Section::name) of the section.
    pub fn new(source: impl Source + 'static) -> Self {
        Self {
            source: Box::new(source),
            local: None,
            resources: Vec::new(),
            measure_interval: None,
            round_interval: None,
            measured: Vec::new(),
            may_read_logs: true,
            has_kurrentdb_logs: false,
            has_targets: false,
            has_node_agents: false,
            has_coverage: false,
            last_metric: None,
            kind: String::new(),
            consumers: Vec::new(),
            include: Vec::new(),
            notes: Vec::new(),
            details: None,
            probe: None,
            yielding: None,
            #[cfg(feature = "source-kurrentdb")]
            kurrentdb: None,
            #[cfg(feature = "source-prometheus")]
            prometheus: None,
            #[cfg(feature = "source-checks")]
            check: None,
            #[cfg(feature = "source-tail")]
            tail: None,
            #[cfg(feature = "forward")]
            agents: None,
            #[cfg(feature = "forward")]
            node_listener: None,
        }
    }

    /// Sets the resources that the configuration names, for
    /// [`with_polled_source`](tidegate_router::RouterBuilder::with_polled_source).
    pub fn with_resources(mut self, resources: impl IntoIterator<Item = Resource>) -> Self {
        self.resources = resources.into_iter().collect();
        self
    }

    /// Sets the measurement interval. The `stale_after` of a detector must be at least three times as long.
    pub fn with_measure_interval(mut self, interval: Duration) -> Self {
        self.measure_interval = Some(interval);
        self
    }

    /// Sets the interval for polling the gossip of all nodes. The `stale_after` of `cluster-consensus` must be at least
    /// three times as long.
    pub fn with_round_interval(mut self, interval: Duration) -> Self {
        self.round_interval = Some(interval);
        self
    }

    /// Sets whether the source reads the log files of KurrentDB. The detectors that need them are then active.
    pub fn with_kurrentdb_logs(mut self, has_kurrentdb_logs: bool) -> Self {
        self.has_kurrentdb_logs = has_kurrentdb_logs;
        self
    }

    /// Sets the nodes whose load, memory and disks this source measures on their own machine. Other sources then leave
    /// these nodes out: see [`with_yielding`](Self::with_yielding).
    pub fn with_measured(mut self, nodes: impl IntoIterator<Item = Resource>) -> Self {
        self.measured = nodes.into_iter().collect();
        self
    }

    /// Sets a function that rebuilds the source without the load, memory and disks of the given nodes, which other
    /// sources measure on their own machines.
    pub fn with_yielding(mut self, yielding: impl FnOnce(&[Resource]) -> Self + Send + Sync + 'static) -> Self {
        self.yielding = Some(Box::new(yielding));
        self
    }

    /// Sets notes for the operator, such as figures the source cannot measure, one sentence each.
    pub fn with_notes(mut self, notes: impl IntoIterator<Item = String>) -> Self {
        self.notes = notes.into_iter().collect();
        self
    }

    /// Returns the notes for the operator.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// Sets a function that describes the monitored system in one line, such as its memory and volumes.
    pub fn with_details<F>(mut self, details: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<String, SourceError>> + Send + 'static,
    {
        self.details = Some(Box::new(move || Box::pin(details())));
        self
    }

    /// Describes the monitored system in one line; `None` if the source has no description.
    pub async fn details(&self) -> Option<Result<String, SourceError>> {
        match &self.details {
            Some(details) => Some(details().await),
            None => None,
        }
    }

    /// Sets a function that queries the monitored system and returns notes for the operator, such as figures it does
    /// not report, one sentence each.
    pub fn with_probe<F>(self, probe: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Vec<String>> + Send + 'static,
    {
        self.with_inspection(move || {
            let notes = probe();
            async move {
                let mut inspection = Inspection::default();
                inspection.notes = notes.await;
                inspection
            }
        })
    }

    /// Like [`with_probe`](Self::with_probe), for a function that also returns failures. They fail `check --probe`.
    pub fn with_inspection<F>(mut self, inspect: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Inspection> + Send + 'static,
    {
        self.probe = Some(Box::new(move || Box::pin(inspect())));
        self
    }

    /// Queries the monitored system, and returns its failures and new notes; `None` if the source cannot do this.
    pub async fn inspect(&self) -> Option<Inspection> {
        let mut inspection = self.probe.as_ref()?().await;
        inspection.notes.retain(|note| !self.notes.contains(note));
        Some(inspection)
    }

    /// Returns the failures and the notes of [`inspect`](Self::inspect) in one list.
    pub async fn probe(&self) -> Option<Vec<String>> {
        self.inspect().await.map(Inspection::into_sentences)
    }

    /// Rebuilds the source if other sources measure some of its nodes on their own machines.
    pub(crate) fn yield_to(mut self, measured: &[Resource]) -> Self {
        match self.yielding.take() {
            Some(yielding) if !measured.is_empty() => {
                Self { kind: self.kind, consumers: self.consumers, include: self.include, ..yielding(measured) }
            }
            _ => self,
        }
    }

    #[cfg(feature = "source-kurrentdb")]
    pub(crate) fn with_kurrentdb(mut self, source: tidegate_source_kurrentdb::KurrentDb) -> Self {
        self.kurrentdb = Some(source);
        self.has_coverage = true;
        self
    }

    /// Returns the source of a KurrentDB cluster, to record its gossip; `None` for other types.
    #[cfg(feature = "source-kurrentdb")]
    pub fn kurrentdb(&self) -> Option<&tidegate_source_kurrentdb::KurrentDb> {
        self.kurrentdb.as_ref()
    }

    /// Returns the kinds of issue that a KurrentDB source cannot measure with its settings; `None` for other types.
    #[cfg_attr(not(feature = "source-kurrentdb"), expect(clippy::unused_self, reason = "there is no such source"))]
    pub(crate) fn unmeasured_kinds(&self) -> Option<Vec<&'static str>> {
        #[cfg(feature = "source-kurrentdb")]
        return self.kurrentdb().map(tidegate_source_kurrentdb::KurrentDb::unmeasured_kinds);
        #[cfg(not(feature = "source-kurrentdb"))]
        None
    }

    /// Returns the patterns of its key `include`.
    #[doc(hidden)]
    pub fn included_metrics(&self) -> &[String] {
        &self.include
    }

    #[cfg_attr(not(feature = "source-prometheus"), allow(unused_variables, clippy::unused_self))]
    pub(crate) fn target_labels(&self, target: &Resource) -> Labels {
        #[cfg(feature = "source-prometheus")]
        if let Some(labels) = self.prometheus.as_ref().and_then(|source| source.labels(target)) {
            return labels.clone();
        }
        Labels::new()
    }

    /// Returns the check of a `[[check]]`; `None` for other sources. The program has to pass heartbeats to it.
    #[cfg(feature = "source-checks")]
    pub fn check(&self) -> Option<&tidegate_source_checks::Check> {
        self.check.as_ref()
    }

    /// Returns the source of log files, to parse a saved log with its settings; `None` for other types.
    #[cfg(feature = "source-tail")]
    pub fn tail(&self) -> Option<&tidegate_source_tail::Tail> {
        self.tail.as_ref()
    }

    /// Returns the source `agents` with its token; `None` for other types. The program has to pass the batches to it.
    #[cfg(feature = "forward")]
    pub fn agents(&self) -> Option<(&tidegate_forward::Agents, &tidegate_base::Secret)> {
        self.agents.as_ref().map(|(agents, token)| (agents, token))
    }

    /// Returns the measurement interval; `None` if the source does not measure.
    pub fn measure_interval(&self) -> Option<Duration> {
        self.measure_interval
    }

    /// Returns whether one round of the source shows its coverage, and changes nothing.
    #[doc(hidden)]
    pub fn has_coverage(&self) -> bool {
        self.has_coverage
    }

    /// Returns the metric that ends the measurement of a node; `None` if each intake is a whole measurement.
    #[doc(hidden)]
    pub fn last_metric(&self) -> Option<&str> {
        self.last_metric
    }

    /// Returns the longest interval at which the source submits data; `None` if it only submits events.
    pub fn interval(&self) -> Option<Duration> {
        self.measure_interval.max(self.round_interval)
    }

    /// Returns the source.
    pub fn source(&self) -> &dyn Source {
        &*self.source
    }

    /// Returns the source for a command that reads it. In a node agent, it returns its samples instead of forwarding them.
    #[doc(hidden)]
    pub fn local_source(&self) -> &dyn Source {
        self.local.as_deref().unwrap_or(&*self.source)
    }

    /// Returns the node for which a node agent forwards its data; `None` if that data stays in this agent.
    #[doc(hidden)]
    pub fn forwarded_node(&self) -> Option<&Resource> {
        self.local.as_ref().and(self.resources.first())
    }

    /// Returns the nodes that it [measures on their own machine](Self::with_measured).
    #[doc(hidden)]
    pub fn measured(&self) -> &[Resource] {
        &self.measured
    }

    /// Declares that the source never submits log lines.
    #[allow(dead_code, reason = "only optional sources call it")]
    pub(crate) fn without_logs(mut self) -> Self {
        self.may_read_logs = false;
        self
    }

    /// Returns the resources that the configuration names.
    pub fn resources(&self) -> &[Resource] {
        &self.resources
    }
}

impl fmt::Debug for ConfiguredSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConfiguredSource")
            .field("source", &self.source.name())
            .field("resources", &self.resources)
            .field("measure_interval", &self.measure_interval)
            .field("round_interval", &self.round_interval)
            .finish()
    }
}

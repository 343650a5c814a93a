//! The story of a cluster: a scenario or a recording.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_event::internal::{Kind, Need};
use tidegate_event::{Event, Name, Signal};
use tidegate_mock_kurrentdb::Cluster;
use tidegate_source_kurrentdb::KurrentDbBuilder;

use crate::nodes::{CORES, MEMORY, Nodes};
use crate::recording::Replay;
use crate::scenario::{METRICS_INTERVAL, Report};
use crate::{Recording, Scenario, Scene};

/// The metrics of KurrentDB that the standard detectors use besides their needs. Others would flood metric services.
const METRICS: [&str; 9] = [
    "kurrentdb.projection_*",
    "kurrentdb.persistent_sub_*",
    "kurrentdb.proc_up_time_seconds",
    "kurrentdb.checkpoints",
    "kurrentdb.elections_count",
    "kurrentdb.grpc_method_duration_seconds_count",
    "kurrentdb.indexes_secondary_lag_seconds",
    "kurrentdb.io_events",
    "kurrentdb.queue_busy_seconds",
];

#[derive(Debug, Clone)]
pub(crate) enum Story {
    Scenario(Scenario),
    Recording(Arc<Recording>),
}

/// The nodes at a position in the story.
pub(crate) trait Play: Send {
    fn cluster(&self) -> &Cluster;

    /// Returns the simulated time since the start.
    fn elapsed(&self) -> Duration;

    /// Advances the simulated time, at most to the end of the story.
    fn advance(&mut self, time: Duration);

    /// Returns the new signals that do not come from the KurrentDB source.
    fn take_reports(&mut self) -> Vec<Report>;

    /// Returns the new log lines, each with the number of its node.
    fn take_log(&mut self) -> Vec<(usize, String)> {
        Vec::new()
    }
}

impl Story {
    /// Returns the number of nodes.
    pub(crate) fn size(&self) -> usize {
        match self {
            Self::Scenario(_) => 3,
            Self::Recording(recording) => recording.nodes().len(),
        }
    }

    /// Returns the names of the nodes that listen on these addresses.
    pub(crate) fn names(&self, addresses: &[SocketAddr]) -> Vec<Name> {
        match self {
            Self::Scenario(scenario) => scenario
                .node_names()
                .unwrap_or_else(|| addresses.iter().map(|address| address.to_string().into()).collect()),
            Self::Recording(recording) => recording.nodes().to_vec(),
        }
    }

    pub(crate) fn is_endless(&self) -> bool {
        matches!(self, Self::Scenario(scenario) if scenario.is_endless())
    }

    pub(crate) fn duration(&self) -> Duration {
        match self {
            Self::Scenario(scenario) => scenario.duration(),
            Self::Recording(recording) => recording.duration(),
        }
    }

    pub(crate) fn scenes(&self, names: &[Name]) -> Vec<Scene> {
        match self {
            Self::Scenario(scenario) => scenario.scenes(names),
            Self::Recording(recording) => recording.scenes(),
        }
    }

    /// Adds the settings of the source that depend on the story.
    pub(crate) fn configure(&self, source: KurrentDbBuilder) -> KurrentDbBuilder {
        let needed =
            Kind::all_needs().iter().flat_map(|need| if let Need::Metric(metric) = need { metric.names } else { &[] });
        let source = source
            .with_metrics_interval(Duration::from_secs(METRICS_INTERVAL.into()))
            .with_include(METRICS.iter().chain(needed).copied());
        match self {
            Self::Scenario(scenario) => {
                let source = scenario.consumer().into_iter().fold(source, KurrentDbBuilder::with_consumer);
                source.with_expected_nodes(3).with_physical_cores(CORES).with_physical_memory(MEMORY)
            }
            // Recorded nodes may not respond for some seconds of simulated time.
            Self::Recording(_) => source.with_paced_timeouts(),
        }
    }

    /// Returns whether a signal of the source is part of the story. While a recording has no metrics, the source still
    /// requests them, because a failed request starts a round of gossip.
    pub(crate) fn includes(&self, signal: &Signal, elapsed: Duration) -> bool {
        let Self::Recording(recording) = self else { return true };
        let is_missing_metrics = match signal {
            Signal::Event(Event::Metric(sample)) => sample.name.starts_with("kurrentdb.metrics_missing"),
            other => matches!(other, Signal::Gap { .. }),
        };
        !is_missing_metrics || recording.has_metrics_at(elapsed)
    }

    /// Creates the nodes. Their clocks start at `now` and move at `speed`.
    pub(crate) fn start(&self, now: DateTime<Utc>, speed: f64, random: Random) -> Box<dyn Play> {
        match self {
            Self::Scenario(scenario) => Box::new(Nodes::new(*scenario, now, speed, random)),
            Self::Recording(recording) => Box::new(Replay::new(Arc::clone(recording), now, speed)),
        }
    }
}

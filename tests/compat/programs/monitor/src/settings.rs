//! The settings file of the program. The settings of each sink work with any serde format.

use std::path::PathBuf;

use serde::Deserialize;
use tidegate::base::Secret;
use tidegate::serde_json;
use tidegate::sinks::cloudwatch_logs::CloudWatchLogsConfig;
use tidegate::sinks::cloudwatch_metrics::CloudWatchMetricsConfig;
use tidegate::sinks::opsgenie::OpsgenieConfig;
use tidegate::sinks::slack::SlackConfig;
use tidegate::sources::kurrentdb::KurrentDb;
use tidegate::sources::tail::Tail;

use crate::programs::monitor::Result;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Settings {
    pub(crate) state_dir: PathBuf,
    pub(crate) cluster: Cluster,
    pub(crate) slack: SlackConfig,
    pub(crate) opsgenie: OpsgenieConfig,
    pub(crate) logs: CloudWatchLogsConfig,
    pub(crate) metrics: CloudWatchMetricsConfig,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Cluster {
    name: String,
    nodes: Vec<String>,
    username: String,
    password: Secret,
    ca_file: Option<PathBuf>,
    /// The size of each node, which the detectors for load and memory need.
    physical_cores: u32,
    memory_gib: u32,
    /// The node that writes to `log_dir`.
    local_node: String,
    log_dir: PathBuf,
}

impl Settings {
    pub(crate) fn read(path: &str) -> Result<Self> {
        let text = std::fs::read_to_string(path).map_err(|error| format!("cannot read {path}: {error}"))?;
        Ok(serde_json::from_str(text.trim_start_matches('\u{feff}')).map_err(|error| format!("{path}: {error}"))?)
    }
}

impl Cluster {
    /// Returns the source that polls the gossip and the metrics of all nodes.
    pub(crate) fn source(&self) -> Result<KurrentDb> {
        let mut source = KurrentDb::builder(&*self.name)
            .with_nodes(&self.nodes)
            .with_credentials(&self.username, self.password.clone())
            .with_physical_cores(self.physical_cores)
            .with_physical_memory(u64::from(self.memory_gib) << 30);
        if let Some(path) = &self.ca_file {
            source = source.with_ca_file(path);
        }
        Ok(source.build()?)
    }

    /// Returns the source that follows the log of the local node.
    pub(crate) fn log(&self) -> Result<Tail> {
        Ok(Tail::builder().with_cluster(&*self.name).with_node(&*self.local_node).with_path(&self.log_dir).build()?)
    }
}

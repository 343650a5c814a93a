//! The whole setup of the tutorial: one cluster, three node agents, and CloudWatch for metrics and logs.

use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use chrono::Utc;
use tempfile::TempDir;

use super::{Monitored, PERIOD};
use crate::logs::file::line;
use crate::logs::fleet::LogService;
use crate::metrics::cloudwatch::CLOUDWATCH;
use crate::metrics::collector::Collector;
use crate::process::{Process, Usage, reserve_address};
use crate::report::{megabytes, row, table};

struct NodeAgent {
    process: Process,
    log: File,
    _logs: TempDir,
}

impl NodeAgent {
    /// Starts the agent with the files that `init` has written to `setup`.
    fn start(setup: &Path) -> Self {
        let logs = TempDir::new().expect("a directory");
        let log = File::create(logs.path().join("log20260725.json")).expect("a file");
        let config = std::fs::read_to_string(setup.join("tidegate.toml")).expect("the file of `init`");
        let config = config
            .replace("/var/lib/tidegate", "state")
            .replace("/var/log/kurrentdb", &logs.path().to_string_lossy())
            .replace("file = \"", &format!("file = \"{}/", setup.display()));
        Self { process: Process::agent_with_file(&config), log, _logs: logs }
    }
}

/// Runs `node-agents`.
pub(crate) async fn measure() {
    let (metrics, logs) = (Collector::start(CLOUDWATCH), LogService::start(Duration::ZERO));
    let config = format!(
        "{}[[integration]]\nname = 'metrics'\nsource = ['metrics', 'issues']\nmetrics = 'essential'\n\
         endpoint = 'http://{}'\n{}\n",
        logs.integration(),
        metrics.address(),
        CLOUDWATCH.settings
    );
    let mut central = Monitored::start(&config).await;
    central.agent.run_command(&["init", "config", "--node-agents", &reserve_address().to_string()]).await;
    let setups = std::fs::read_dir(central.agent.folder().join("tidegate-nodes")).expect("the files of `init`");
    let mut nodes: Vec<_> = setups.map(|setup| NodeAgent::start(&setup.expect("a directory").path())).collect();

    let before: Vec<_> = usages(&central, &nodes).map(|usage| usage.cpu).collect();
    for _ in 0..PERIOD.as_secs() {
        for node in &mut nodes {
            // An information line, because the file of `init` skips debug lines.
            node.log.write_all(line(1, Utc::now()).as_bytes()).expect("written");
            node.process.assert_running();
        }
        central.stay_healthy(Duration::from_secs(1)).await;
    }
    assert!(metrics.take().samples > 0, "tidegate has not forwarded its samples");
    let (received, written) = (logs.lines.load(Ordering::Relaxed) as u64, nodes.len() as u64 * PERIOD.as_secs());
    assert!(received * 10 >= written * 9, "only {received} of {written} log lines have arrived");

    table("One cluster with node agents and CloudWatch:", &["agent", "CPU time per minute", "peak memory"]);
    for (index, (usage, before)) in usages(&central, &nodes).zip(before).enumerate() {
        let agent = if index == 0 { "central".to_owned() } else { format!("node {index}") };
        let cores = usage.cpu.saturating_sub(before).div_duration_f64(PERIOD);
        row(&[&agent, &format!("{:.2} s", cores * 60.0), &megabytes(usage.peak_memory)]);
    }
}

/// Returns the usage of the central agent, and then that of each node agent.
fn usages<'a>(central: &'a Monitored, nodes: &'a [NodeAgent]) -> impl Iterator<Item = Usage> + 'a {
    [&central.agent].into_iter().chain(nodes.iter().map(|node| &node.process)).map(Process::usage)
}

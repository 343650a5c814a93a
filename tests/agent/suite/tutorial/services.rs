//! The cluster, the chat and the pager of the tutorial.

use std::io::{BufRead as _, BufReader};
use std::time::Duration;

use flate2::read::GzDecoder;
use serde_json::Value;
use tidegate_base::{Clock as _, ManualClock, SystemClock};
use tidegate_testkit::kurrentdb::{Cluster, Nodes, Reply};
use tidegate_testkit::model::PagerDutyService;
use tidegate_testkit::server::{Server, text};

use crate::common::ClosedPort;
use crate::common::services::ROUTING_KEY;
use crate::common::slack::Slack;

pub(super) const PASSWORD: &str = "s3cret";
const RECORDING: &[u8] = include_bytes!("../../../../crates/simulated/tests/incidents/data/healthy-26.jsonl.gz");
const FOLLOWER: usize = 3;

pub(super) struct Services {
    pub(super) cluster: Cluster,
    pub(super) nodes: Nodes,
    pub(super) slack: Slack,
    pub(super) pager: PagerDutyService,
    pager_server: Server,
    pub(super) status_port: ClosedPort,
}

impl Services {
    pub(super) async fn start() -> Self {
        let pager = PagerDutyService::new(ROUTING_KEY);
        let service = pager.clone();
        let pager_server = Server::start(move |request| service.answer(request)).await;
        // Reports sort the nodes by their addresses.
        let (cluster, nodes) =
            std::iter::repeat_with(serve).find(|(_, nodes)| nodes.urls().is_sorted()).expect("endless");
        for node in 1..=cluster.size() {
            let response = text(200, recorded_metrics(node));
            cluster.replay_path(node, "/metrics", Reply::Answer { after: Duration::ZERO, response });
        }
        tokio::spawn(follow_real_time(cluster.clone()));
        Self { cluster, nodes, slack: Slack::start().await, pager, pager_server, status_port: ClosedPort::for_server() }
    }

    /// Points a configuration at the mocks.
    pub(super) fn redirect(&self, config: &str) -> String {
        let mut config = config.replace("127.0.0.1:2115", &self.status_port.address());
        for (sink, server) in [("slack", &self.slack.server), ("pagerduty", &self.pager_server)] {
            let key = format!("sink = \"{sink}\"\n");
            config = config.replace(&key, &format!("{key}endpoint = \"{}\"\n", server.url()));
        }
        config
    }

    pub(super) fn stop_follower(&self) {
        self.cluster.kill(FOLLOWER);
    }

    pub(super) fn start_follower(&self) {
        self.cluster.start(FOLLOWER);
    }
}

fn serve() -> (Cluster, Nodes) {
    let clock = ManualClock::starting_at(SystemClock::new().now());
    let cluster = Cluster::builder().with_clock(clock).with_credentials("tidegate", PASSWORD).build();
    let nodes = cluster.serve_tls().expect("free ports");
    (cluster, nodes)
}

async fn follow_real_time(cluster: Cluster) {
    let mut steps = tokio::time::interval(Duration::from_millis(200));
    loop {
        steps.tick().await;
        cluster.advance(steps.period());
    }
}

/// Returns the first `/metrics` page of a real node.
fn recorded_metrics(node: usize) -> String {
    let lines = BufReader::new(GzDecoder::new(RECORDING)).lines().map(|line| line.expect("gzip"));
    let start = format!(r#""node":"10.20.0.1{node}","path":"/metrics""#);
    let line = lines.into_iter().find(|line| line.contains(&start)).expect("a page");
    line.parse::<Value>().expect("JSON")["body"].as_str().expect("a body").to_owned()
}

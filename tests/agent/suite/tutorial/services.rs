//! The cluster, the chat and the pager of the tutorial.

use std::time::Duration;

use chrono::TimeDelta;
use flate2::read::GzDecoder;
use tidegate_base::{Clock as _, ManualClock, SystemClock};
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::kurrentdb::{Cluster, Nodes, Version};
use tidegate_testkit::model::PagerDutyService;
use tidegate_testkit::server::Server;

use crate::common::services::ROUTING_KEY;
use crate::common::slack::Slack;

pub(super) const PASSWORD: &str = "s3cret";
/// The `/metrics` pages of a real cluster of version 26.1.
const LEADER_METRICS: &[u8] = include_bytes!("leader.prom.gz");
const FOLLOWER_METRICS: &[u8] = include_bytes!("follower.prom.gz");
pub(super) const FOLLOWER: usize = 3;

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
            let page = if cluster.leaders() == [node] { LEADER_METRICS } else { FOLLOWER_METRICS };
            cluster.set_metrics(node, std::io::read_to_string(GzDecoder::new(page)).expect("gzip"));
            cluster.set_certificate_expiry(node, cluster.now() + TimeDelta::days(300) + TimeDelta::hours(6));
        }
        tokio::spawn(follow_real_time(cluster.clone()));
        Self { cluster, nodes, slack: Slack::start().await, pager, pager_server, status_port: ClosedPort::for_server() }
    }

    /// Points a configuration at the mocks.
    pub(super) fn redirect(&self, config: &str) -> String {
        let mut config = config.replace("127.0.0.1:2115", &self.status_port.address().to_string());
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
    // By default, a starting node hangs for a moment. A poll that happens to hit it adds a line to the agent's log.
    let builder = Cluster::builder().with_version(Version::V26_1_2).with_boot(Duration::from_secs(5), Duration::ZERO);
    let cluster = builder.with_clock(clock).with_credentials("tidegate", PASSWORD).build();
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

//! Stand-ins for KurrentDB, Slack, Opsgenie and CloudWatch on 127.0.0.1. A real platform has no such file.

use std::collections::BTreeSet;
use std::time::Duration;

use tidegate::base::{Secret, SystemClock};
use tidegate_testkit::kurrentdb;
use tidegate_testkit::model::{CloudWatchService, OpsgenieService, SlackService};
use tidegate_testkit::server::Server;
use tokio::time::{sleep, timeout};

use crate::commit_0702b26b::platform::Result;
use crate::commit_0702b26b::platform::tenant::{Cluster, Service, Tenant};

const MEMORY: u64 = 16 << 30;
const STEP: Duration = Duration::from_millis(100);

/// The accounts of one customer.
pub(crate) struct Accounts {
    name: String,
    pub(crate) slack: SlackService,
    pub(crate) opsgenie: OpsgenieService,
    cloudwatch: CloudWatchService,
    _servers: [Server; 3],
}

/// Returns a new customer without clusters.
pub(crate) async fn customer(name: &str) -> (Tenant, Accounts) {
    let (channel, secret) = (format!("C0{}00001", name.to_uppercase()), format!("xoxb-{name}"));
    let slack = SlackService::new(&channel, &secret).with_clock(SystemClock::new());
    let opsgenie = OpsgenieService::new(&secret).with_clock(SystemClock::new());
    let cloudwatch = CloudWatchService::new(name, &secret).with_clock(SystemClock::new());
    let (chat, pager, metrics) = (slack.clone(), opsgenie.clone(), cloudwatch.clone());
    let chat = Server::start(move |request| chat.answer(request)).await;
    let pager = Server::start(move |request| pager.answer(request)).await;
    let metrics = Server::start(move |request| metrics.answer(request)).await;
    let secret = Secret::literal(secret);
    let services = vec![
        Service::Slack { url: chat.url(), channel, token: secret.clone() },
        Service::Opsgenie { url: pager.url(), key: secret.clone() },
        Service::CloudWatch { url: metrics.url(), key_id: Secret::literal(name), key: secret },
    ];
    let accounts = Accounts { name: name.to_owned(), slack, opsgenie, cloudwatch, _servers: [chat, pager, metrics] };
    (Tenant { name: name.to_owned(), clusters: Vec::new(), services }, accounts)
}

/// Starts three nodes, one of which is running out of memory.
pub(crate) async fn overloaded_cluster(id: &str) -> Result<Cluster> {
    let cluster = kurrentdb::Cluster::builder().insecure().build();
    cluster.set_memory(1, MEMORY / 100 * 96, MEMORY);
    for node in [2, 3] {
        cluster.set_memory(node, MEMORY / 2, MEMORY);
    }
    let servers = cluster.serve().await?;
    let nodes = servers.urls();
    tokio::spawn(async move {
        let _servers = servers;
        loop {
            sleep(STEP).await;
            cluster.advance(STEP);
        }
    });
    Ok(Cluster { nodes, ..unprovisioned_cluster(id) })
}

pub(crate) fn unprovisioned_cluster(id: &str) -> Cluster {
    Cluster { id: id.to_owned(), nodes: Vec::new(), cores: 4, memory_bytes: MEMORY }
}

pub(crate) async fn wait_until(condition: impl Fn() -> bool) -> Result {
    let wait = async {
        while !condition() {
            sleep(STEP).await;
        }
    };
    Ok(timeout(Duration::from_mins(2), wait).await?)
}

impl Accounts {
    /// Prints the contents of the services.
    pub(crate) fn print(&self) {
        let name = &self.name;
        for message in self.slack.messages() {
            println!("  {name}, Slack: {}", message.body()["text"].as_str().unwrap_or_default());
        }
        for alert in self.opsgenie.alerts() {
            println!("  {name}, Opsgenie: {:?}: {}", alert.state, alert.message);
        }
        let clusters: BTreeSet<_> =
            self.cloudwatch.series().into_iter().filter_map(|mut one| one.dimensions.remove("cluster")).collect();
        for cluster in clusters {
            println!("  {name}, CloudWatch: metrics of {cluster}");
        }
    }
}

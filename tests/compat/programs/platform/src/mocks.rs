//! Stand-ins for KurrentDB, Slack, Opsgenie and CloudWatch on 127.0.0.1, and for a browser. A real platform has no such file.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use axum::http::Method;
use tidegate::base::SystemClock;
use tidegate::http::{Call, HttpTransport, Transport};
use tidegate::serde_json::{Value, json};
use tidegate_testkit::kurrentdb;
use tidegate_testkit::model::{CloudWatchService, OpsgenieService, SlackService};
use tidegate_testkit::server::Server;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::programs::platform::Result;
use crate::programs::platform::console::{Console, routes};
use crate::programs::platform::tenant::Cluster;

const MEMORY: u64 = 16 << 30;
const STEP: Duration = Duration::from_millis(100);

/// The accounts of one customer.
pub(crate) struct Accounts {
    name: String,
    /// The settings of an integration for each account, by ID.
    pub(crate) settings: BTreeMap<&'static str, Value>,
    pub(crate) slack: SlackService,
    pub(crate) opsgenie: OpsgenieService,
    cloudwatch: CloudWatchService,
    servers: [Server; 3],
}

/// Opens the accounts of a customer.
pub(crate) async fn accounts(name: &str) -> Accounts {
    let (channel, secret) = (format!("C0{}00001", name.to_uppercase()), format!("xoxb-{name}"));
    let slack = SlackService::new(&channel, &secret).with_clock(SystemClock::new());
    let opsgenie = OpsgenieService::new(&secret).with_clock(SystemClock::new());
    let cloudwatch = CloudWatchService::new(name, &secret).with_clock(SystemClock::new());
    let (chat, pager, metrics) = (slack.clone(), opsgenie.clone(), cloudwatch.clone());
    let chat = Server::start(move |request| chat.answer(request)).await;
    let pager = Server::start(move |request| pager.answer(request)).await;
    let metrics = Server::start(move |request| metrics.answer(request)).await;
    let settings = BTreeMap::from([
        ("chat", json!({ "sink": "slack", "endpoint": chat.url(), "channel_id": channel, "token": secret })),
        ("pager", json!({ "sink": "opsgenie", "endpoint": pager.url(), "api_key": secret, "source": "issues" })),
        (
            "metrics",
            json!({
                "sink": "cloudwatch-metrics", "endpoint": metrics.url(), "source": "metrics", "metrics": "essential",
                "region": "eu-west-1", "access_key_id": name, "secret_access_key": secret,
            }),
        ),
    ]);
    Accounts { name: name.to_owned(), settings, slack, opsgenie, cloudwatch, servers: [chat, pager, metrics] }
}

/// A browser with the console.
pub(crate) struct Browser {
    url: String,
    server: JoinHandle<std::io::Result<()>>,
}

impl Browser {
    pub(crate) async fn open(console: Console) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        Ok(Self { url, server: tokio::spawn(axum::serve(listener, routes(console)).into_future()) })
    }

    /// Sends a request, and prints the response.
    pub(crate) async fn send(&self, method: Method, path: &str, body: &Value) -> Result {
        let request = Call::new(method.clone(), &self.url, path).with_json(body).build()?;
        let response = HttpTransport::new()?.send(request).await?;
        println!("  {method} {path}: {} {}", response.status().as_u16(), String::from_utf8_lossy(response.body()));
        Ok(())
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        self.server.abort();
    }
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
    pub(crate) fn urls(&self) -> impl Iterator<Item = String> {
        self.servers.iter().map(Server::url)
    }

    pub(crate) fn addresses(&self) -> impl Iterator<Item = SocketAddr> {
        self.servers.iter().map(Server::address)
    }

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

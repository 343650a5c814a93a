//! A state folder that commit 455b484 wrote while node 3 of a cluster was down.
//!
//! It also has a delivered group of the alerts `Down`, the alerts `Silenced` and `Muted`, and a mute of `disk-usage`.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use serde_json::{Value, json};
use tidegate_base::{Clock, SystemClock};
use tidegate_testkit::kurrentdb::{Cluster, Nodes};
use tidegate_testkit::server::{self, Server};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, MutexGuard};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::{Agent, Site, TIME_LIMIT, folder, unpack};

#[path = "../agent/common/http.rs"]
#[expect(dead_code, reason = "shared with other tests")]
mod client;
mod commit_0702b26b;
mod commit_232e2cba;
mod commit_2f3901ca;
mod commit_367728cf;
mod commit_4b2bde96;
mod commit_85464003;
mod commit_85abf3e0;
mod commit_e0c869f2;
mod commit_f02b45b3;

/// The addresses are part of the state: with others, the agent would find a new destination and new nodes.
const HOST: Ipv4Addr = Ipv4Addr::new(127, 0, 45, 5);
const WEBHOOK_PORT: u16 = 24400;
const NODE_PORTS: [u16; 3] = [24401, 24402, 24403];
/// The tests take turns on these ports. That wait has no time limit.
static PORTS: Mutex<()> = Mutex::const_new(());

const CONSENSUS: &str = "cluster-consensus_c.orders";
const GROUP: &str = "alert-group_l.4ff338e592dbef6a4e1a2c06f9c178bf";
const SILENCE: &str = "3a5b4c28-4062-461e-bef3-8b6e9f2511d2";
const MUTE: &str = "edb419de";

/// The unpacked folder with the cluster and the webhook of its configuration.
struct Upgrade {
    site: Site,
    cluster: Cluster,
    webhook: Server,
    _nodes: Nodes,
    _forwarding: JoinSet<()>,
    _turn: MutexGuard<'static, ()>,
}

impl Upgrade {
    async fn new() -> Self {
        Self::from_commit("455b484").await
    }

    async fn from_commit(commit: &str) -> Self {
        let turn = PORTS.lock().await;
        let listener = bind(WEBHOOK_PORT).await;
        let webhook = Server::start(|request| match request.uri().path() {
            "/v2/enqueue" => server::json(202, &json!({ "status": "success", "message": "Event processed" })),
            _ => server::text(200, ""),
        })
        .await;
        let mut forwarding = JoinSet::new();
        forwarding.spawn(forward(listener, webhook.address()));
        let mut listeners = Vec::new();
        for port in NODE_PORTS {
            listeners.push(bind(port).await.into_std().expect("a listener"));
        }
        let cluster = Cluster::builder().insecure().build();
        let nodes = cluster.serve_on(listeners).expect("three listeners");
        let site = unpack(&folder("upgrade").join(commit));
        Self { site, cluster, webhook, _nodes: nodes, _forwarding: forwarding, _turn: turn }
    }

    /// Starts the agent, and returns it with the address of its server.
    async fn start(&self) -> (Agent, String) {
        let agent = self.site.start();
        agent.wait_for_output("Ctrl-C").await;
        let output = std::fs::read_to_string(self.site.path("output")).expect("readable");
        let (_, port) = output.split_once("http://127.0.0.1:").expect("an address");
        let (port, _) = port.split_once('/').expect("a path");
        (agent, format!("127.0.0.1:{port}"))
    }

    /// Returns the messages since the upgrade.
    fn messages(&self) -> Vec<Value> {
        let received = self.webhook.received();
        received.iter().map(|received| serde_json::from_slice(received.request.body()).expect("JSON")).collect()
    }

    /// Returns the summaries of the issues that were opened since the upgrade.
    fn opened(&self) -> Vec<Value> {
        let opened = self.messages().into_iter().filter(|message| message["type"] == "issue.opened");
        opened.map(|message| message["data"]["summary"].clone()).collect()
    }

    /// Returns whether the webhook has received the close of the episode that was open before the upgrade.
    fn has_closed(&self, id: &str) -> bool {
        let before = std::fs::read_to_string(self.site.path("received.jsonl")).expect("readable");
        let mut before = before.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
        let open = before.find(|message| message["id"] == id).expect("an open issue");
        self.has_closed_episode(&open)
    }

    fn has_closed_episode(&self, open: &Value) -> bool {
        let is_same = |data: &Value| data["id"] == open["id"] && data["episode"] == open["episode"];
        self.messages().iter().any(|message| message["type"] == "issue.closed" && is_same(&message["data"]))
    }

    /// Waits until `count` requests for gossip have failed.
    async fn wait_for_failed_rounds(&self, address: &str, count: usize) {
        let mut times = BTreeSet::new();
        self.wait_until(async || {
            let response = client::get(address, "/api/v1/clusters").await;
            let clusters: Value = serde_json::from_str(&response.body).expect("JSON");
            let nodes = clusters["items"][0]["nodes"].as_array().into_iter().flatten();
            times.extend(nodes.filter(|node| node["error"].is_string()).map(|node| node["at"].to_string()));
            times.len() >= count
        })
        .await;
    }

    async fn wait_until(&self, mut condition: impl AsyncFnMut() -> bool) {
        let began = Instant::now();
        while !condition().await {
            assert!(began.elapsed() < TIME_LIMIT, "received only {:#?}", self.messages());
            sleep(Duration::from_millis(20)).await;
        }
    }
}

/// Waits while another test uses the port.
async fn bind(port: u16) -> TcpListener {
    let began = Instant::now();
    loop {
        match TcpListener::bind((HOST, port)).await {
            Ok(listener) => return listener,
            Err(error) => assert!(began.elapsed() < 3 * TIME_LIMIT, "cannot listen at {HOST}:{port}: {error}"),
        }
        sleep(Duration::from_millis(20)).await;
    }
}

async fn forward(listener: TcpListener, to: SocketAddr) {
    let mut connections = JoinSet::new();
    while let Ok((mut client, _)) = listener.accept().await {
        connections.spawn(async move { copy_bidirectional(&mut client, &mut TcpStream::connect(to).await?).await });
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn groups_silences_and_mutes_continue() {
    let upgrade = Upgrade::new().await;
    let (agent, address) = upgrade.start().await;
    let mutes = upgrade.site.run(&["mute", "list"]);
    for expected in [SILENCE, MUTE, "disk-usage on node 127.0.45.5:24402 of cluster orders", "by ben: New disk"] {
        assert!(mutes.contains(expected), "{mutes}");
    }

    let ended = ["a", "b"].map(|instance| {
        let labels = json!({ "alertname": "Down", "instance": instance });
        json!({ "labels": labels, "endsAt": SystemClock::new().now() })
    });
    let response = client::send(&address, "POST /api/v2/alerts", &json!(ended).to_string()).await;
    assert_eq!(response.expect("a response").status, 200);
    upgrade.wait_until(async || upgrade.has_closed(GROUP)).await;
    assert_eq!(upgrade.opened(), [""; 0]);

    let expected = ["Silenced: node c", "Muted: node d"];
    client::send(&address, &format!("DELETE /api/v2/silence/{SILENCE}"), "").await;
    upgrade.wait_until(async || upgrade.opened() == expected[..1]).await;
    upgrade.site.run(&["mute", "end", MUTE]);
    upgrade.wait_until(async || upgrade.opened() == expected).await;
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn consensus_issue_closes_if_the_node_has_returned_before_the_upgrade() {
    let upgrade = Upgrade::new().await;
    let (agent, _) = upgrade.start().await;
    upgrade.wait_until(async || upgrade.has_closed(CONSENSUS)).await;
    agent.stop().await;
    assert_eq!(upgrade.opened(), [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn consensus_issue_closes_if_the_node_returns_after_the_upgrade() {
    let upgrade = Upgrade::new().await;
    upgrade.cluster.kill(3);
    upgrade.cluster.advance(Duration::from_secs(20));
    let (agent, address) = upgrade.start().await;
    upgrade.wait_for_failed_rounds(&address, 3).await;
    assert!(!upgrade.has_closed(CONSENSUS) || !upgrade.opened().is_empty(), "no alert is open for the stopped node");

    upgrade.cluster.start(3);
    upgrade.cluster.advance(Duration::from_mins(1));
    let is_closed = |message: &Value| upgrade.has_closed_episode(&message["data"]);
    upgrade.wait_until(async || upgrade.has_closed(CONSENSUS) && upgrade.messages().iter().all(is_closed)).await;
    agent.stop().await;
}

//! An agent that keeps its state over restarts. It discovers the nodes through one service, or has a service for each.

use std::sync::Arc;

use tidegate_base::Random;
use tidegate_event::{Resource, Signal};
use tidegate_mock_kurrentdb::Cluster;
use tidegate_router::Handle;
use tidegate_source_kurrentdb::{Consumer, KurrentDb, KurrentDbBuilder};
use tidegate_store::{MemoryLog, MemoryState};
use tidegate_testkit::TokioClock;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use crate::console::{Events, router};
use crate::day::{CORES, MEMORY};
use crate::service::{forward, own_network};

/// The number of the service that leads to any node.
const ALL_NODES: usize = 4;

pub(crate) struct Agent {
    pub(crate) events: Events,
    /// The signals of other sources. They wait while the agent is stopped, like the lines in a log file.
    pub(crate) unread: Vec<Signal>,
    pub(crate) consumers: Vec<Consumer>,
    clock: TokioClock,
    random: Random,
    discover: bool,
    expects_nodes: bool,
    bulk: Arc<MemoryLog>,
    state: Arc<MemoryState>,
    running: Option<(Handle, JoinHandle<()>)>,
}

impl Agent {
    pub(crate) async fn new(seed: u32, cluster: &Cluster, clock: TokioClock) -> Self {
        for (number, nodes) in [(1, 1..=1), (2, 2..=2), (3, 3..=3), (ALL_NODES, 1..=3)] {
            let listener = TcpListener::bind(service(number)).await.expect("a free address");
            let cluster = cluster.clone();
            let address = move |node| cluster.address(node).parse().expect("an address");
            tokio::spawn(forward(listener, move || nodes.clone().map(&address).collect()));
        }
        Self {
            events: Events::default(),
            unread: Vec::new(),
            consumers: Vec::new(),
            clock,
            random: Random::seeded(seed.into()),
            discover: seed % 2 == 1,
            expects_nodes: seed % 4 >= 2,
            bulk: Arc::new(MemoryLog::bounded(1 << 20)),
            state: Arc::default(),
            running: None,
        }
    }

    /// Returns a node with the name that the KurrentDB source uses.
    pub(crate) fn resource(&self, cluster: &Cluster, node: usize) -> Resource {
        let name = if self.discover { cluster.address(node) } else { service(node) };
        Resource::new().with_cluster("orders").with_node(name)
    }

    /// Starts the agent unless it runs, and submits the unread signals.
    pub(crate) async fn run(&mut self) {
        let (handle, task) = self.running.take().unwrap_or_else(|| self.start());
        if !self.unread.is_empty() {
            handle.publish(self.unread.drain(..)).await.expect("a running router");
        }
        self.running = Some((handle, task));
    }

    pub(crate) async fn stop(&mut self) {
        let Some((handle, task)) = self.running.take() else { return };
        handle.stop();
        task.await.expect("no panic");
    }

    fn start(&mut self) -> (Handle, JoinHandle<()>) {
        let source = self.source();
        let resources = source.resources();
        let router = router(self.clock, &self.events)
            .with_polled_source(source, resources)
            .with_storage(Arc::clone(&self.bulk), Arc::clone(&self.state))
            .with_random(self.random.fork())
            .build()
            .expect("valid settings");
        (router.handle(), tokio::spawn(async { _ = router.run().await.expect("an orderly stop") }))
    }

    fn source(&self) -> KurrentDb {
        let services = if self.discover { ALL_NODES..=ALL_NODES } else { 1..=3 };
        let source = KurrentDb::builder("orders")
            .with_nodes(services.map(|number| format!("http://{}", service(number))))
            .with_discover(self.discover)
            .with_physical_cores(CORES)
            .with_physical_memory(MEMORY)
            .with_clock(self.clock);
        let source = if self.expects_nodes { source.with_expected_nodes(3) } else { source };
        self.consumers.iter().cloned().fold(source, KurrentDbBuilder::with_consumer).build().expect("valid settings")
    }
}

fn service(number: usize) -> String {
    format!("{}{number}:2113", own_network())
}

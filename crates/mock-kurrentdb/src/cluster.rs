use std::fmt;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::Request;
use tidegate_base::ManualClock;
use tokio::sync::watch;

use super::node::Node;
use super::response;
use super::world::{STEP, World};
use super::{ClusterBuilder, Reply, State};

/// A simulated KurrentDB cluster. Clones are the same cluster. Nodes have numbers, from 1.
///
/// # Panics
/// All methods with the number of a node panic if there is no such node.
#[derive(Clone)]
pub struct Cluster {
    world: Arc<Mutex<World>>,
    clock: ManualClock,
    /// Counts all changes that may start or end a process.
    changes: watch::Sender<u64>,
}

/// A node that receives the requests to another one.
#[derive(Clone, Debug)]
pub(crate) struct Diversion {
    pub(crate) cluster: Cluster,
    pub(crate) node: usize,
}

impl Cluster {
    /// Creates a builder with the default settings.
    pub fn builder() -> ClusterBuilder {
        ClusterBuilder::new()
    }

    pub(crate) fn new(world: World, clock: ManualClock) -> Self {
        Self { world: Arc::new(Mutex::new(world)), clock, changes: watch::Sender::new(0) }
    }

    /// Advances the simulated time.
    pub fn advance(&self, time: Duration) {
        self.advance_in_steps(time, STEP);
    }

    /// Advances the simulated time in steps of 5 s. That is fast, but too coarse for elections and restarts.
    pub fn skip(&self, time: Duration) {
        self.advance_in_steps(time, Duration::from_secs(5));
    }

    fn advance_in_steps(&self, time: Duration, step: Duration) {
        let now = {
            let mut world = self.world();
            world.advance(time, step);
            world.now
        };
        self.clock.set(now);
        self.changed();
    }

    /// Returns the simulated time.
    pub fn now(&self) -> DateTime<Utc> {
        self.world().now
    }

    /// Returns a clock with the simulated time.
    pub fn clock(&self) -> ManualClock {
        self.clock.clone()
    }

    /// Returns the number of nodes, including read-only replicas.
    pub fn size(&self) -> usize {
        self.world().nodes.len()
    }

    /// Returns the state of a node; `None` while its process does not run.
    pub fn state(&self, node: usize) -> Option<State> {
        self.with(node, |node| node.process.runs().then_some(node.state))
    }

    /// Returns the numbers of the leaders. There may be two during a partition.
    pub fn leaders(&self) -> Vec<usize> {
        let leads = |(index, node): (usize, &Node)| (node.state == State::Leader && node.is_up()).then_some(index + 1);
        self.world().nodes.iter().enumerate().filter_map(leads).collect()
    }

    /// Returns the length of a node's log in bytes.
    pub fn written(&self, node: usize) -> i64 {
        self.with(node, |node| node.writer)
    }

    /// Returns the `host:port` of a node for clients.
    pub fn address(&self, node: usize) -> String {
        self.with(node, |node| {
            let (host, port) = node.endpoint.client();
            format!("{host}:{port}")
        })
    }

    /// Returns the response of a node to `request` at the current time.
    pub fn ask(&self, node: usize, request: &Request<Bytes>) -> Reply {
        let diversion = self.with(node, |node| node.faults.diversion.clone());
        if let Some(Diversion { cluster, node }) = diversion {
            return cluster.ask(node, request);
        }
        response::handle(&self.world(), node - 1, request)
    }

    /// Returns the response to a `GET` request for `path`, such as `/gossip`.
    ///
    /// # Panics
    /// If `path` is invalid.
    pub fn get(&self, node: usize, path: &str) -> Reply {
        self.ask(node, &response::get(path))
    }

    pub(crate) fn world(&self) -> MutexGuard<'_, World> {
        self.world.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn changed(&self) {
        self.changes.send_modify(|count| *count += 1);
    }

    pub(crate) fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    /// Reads or changes a node.
    #[expect(clippy::panic, reason = "an invalid number is an error of the test")]
    pub(crate) fn with<T>(&self, number: usize, access: impl FnOnce(&mut Node) -> T) -> T {
        let mut world = self.world();
        let size = world.nodes.len();
        match number.checked_sub(1).and_then(|index| world.nodes.get_mut(index)) {
            Some(node) => access(node),
            None => panic!("there is no node {number}; valid are 1 to {size}"),
        }
    }

    /// Sets the address of a node.
    pub(crate) fn set_address(&self, node: usize, address: SocketAddr) {
        self.with(node, |node| {
            (node.endpoint.host, node.endpoint.port) = (address.ip().to_string(), address.port());
        });
    }

    /// Returns whether a node accepts connections.
    pub(crate) fn listens(&self, node: usize) -> bool {
        let world = self.world();
        let node = &world.nodes[node - 1];
        match &node.faults.recorded {
            Some(recorded) => recorded.listens(),
            None => node.process.listens(world.now),
        }
    }

    /// Converts a simulated duration to tokio's time.
    pub(crate) fn in_tokio_time(&self, simulated: Duration) -> Duration {
        let speed = self.world().settings.speed;
        Duration::try_from_secs_f64(simulated.as_secs_f64() / speed).unwrap_or(simulated)
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let world = self.world();
        let nodes = world.nodes.iter().map(|node| (&node.endpoint.host, node.process, node.state));
        f.debug_struct("Cluster").field("now", &world.now).field("nodes", &nodes.collect::<Vec<_>>()).finish()
    }
}

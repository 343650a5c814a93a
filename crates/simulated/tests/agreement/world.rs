//! The mock cluster with its network. The last digit of each IP address is the number of its node.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::Value;
use tidegate_base::{Random, Secret};
use tidegate_mock_kurrentdb::{Cluster, Nodes};
use tidegate_source_kurrentdb::KurrentDb;
use tidegate_testkit::TokioClock;
use tokio::net::TcpListener;
use tokio::time::sleep;

use crate::plan::{Addresses, Plan, Rights, Step};
use crate::service::{forward, own_network};

const SERVICES: usize = 200;
const UNREACHABLE: usize = 210;
const BALANCER: usize = 250;
const TICK: Duration = Duration::from_millis(500);

pub(crate) struct World {
    pub(crate) plan: Plan,
    pub(crate) cluster: Cluster,
    pub(crate) clock: TokioClock,
    pub(crate) hung: BTreeSet<usize>,
    /// The nodes that have started during the history.
    pub(crate) restarted: BTreeSet<usize>,
    /// The nodes that were in a response, and those that were running, while the agent could read the cluster.
    pub(crate) listed: BTreeSet<usize>,
    pub(crate) seen_running: BTreeSet<usize>,
    /// The last part of each node's IP address.
    hosts: Arc<Mutex<Vec<usize>>>,
    _nodes: Nodes,
}

impl World {
    pub(crate) async fn start(plan: &Plan) -> Self {
        let seed = plan.seed;
        let address = move |host| address(seed, host);
        let cluster = Cluster::builder().with_nodes(plan.voters).with_replicas(plan.replicas);
        let cluster = cluster.with_write_rate(if plan.is_busy { 4_096.0 } else { 0.0 });
        let cluster = cluster.with_random(Random::seeded(plan.seed.into())).build();
        cluster.keep_metrics(&["proc_up_time", "statuses"]);
        if plan.rights != Rights::Ops {
            cluster.forbid("/info/options");
        }
        let nodes = cluster.serve_at(&plan.nodes().map(address).collect::<Vec<_>>()).await.expect("free addresses");
        let hosts = Arc::new(Mutex::new(plan.nodes().collect::<Vec<_>>()));
        let services = plan.nodes().map(|node| (SERVICES + node, node..=node));
        for (service, nodes) in services.chain([(BALANCER, plan.nodes())]) {
            let listener = TcpListener::bind(address(service)).await.expect("a free address");
            let hosts = Arc::clone(&hosts);
            let current = move |node: usize| address(hosts.lock().expect("no panic")[node - 1]);
            tokio::spawn(forward(listener, move || nodes.clone().map(&current).collect()));
        }
        for node in plan.nodes() {
            match plan.addresses {
                Addresses::ClientNames => cluster.advertise(node, address(SERVICES + node)),
                Addresses::Unreachable => cluster.advertise(node, address(UNREACHABLE + node)),
                _ => {}
            }
        }
        let clock = TokioClock::starting_at(cluster.now());
        let [hung, restarted, listed, seen_running] = Default::default();
        Self { plan: plan.clone(), cluster, clock, hung, restarted, listed, seen_running, hosts, _nodes: nodes }
    }

    pub(crate) fn source(&self) -> KurrentDb {
        let plan = &self.plan;
        let nodes = plan.nodes().filter(|node| plan.leads_to(*node));
        let hosts: Vec<usize> = match plan.addresses {
            Addresses::Balancer => vec![BALANCER],
            Addresses::Names | Addresses::ClientNames | Addresses::Unreachable => {
                nodes.map(|node| SERVICES + node).collect()
            }
            _ => nodes.collect(),
        };
        let mut source = KurrentDb::builder("orders")
            .with_nodes(hosts.into_iter().map(|host| format!("http://{}", address(plan.seed, host))))
            .with_discover(plan.discovers())
            .with_clock(self.clock);
        if plan.rights != Rights::NoUser {
            source = source.with_credentials("admin", Secret::literal("changeit"));
        }
        if plan.has_expected_nodes {
            source = source.with_expected_nodes(plan.voters.try_into().expect("small"));
        }
        source.build().expect("valid settings")
    }

    pub(crate) async fn apply(&mut self, step: Step) {
        match step {
            Step::Death(node) => self.kill(node),
            Step::Replacement(node) => self.restart(node..=node, node..=node).await,
            Step::PowerFailure(returning) => self.restart(self.plan.nodes(), 1..=returning).await,
            Step::HungDisk(node) => {
                self.cluster.hang_disk(node);
                self.hung.extend(self.runs(node).then_some(node));
            }
            Step::Expiry => self.cluster.skip(Duration::from_mins(32)),
        }
    }

    fn kill(&mut self, node: usize) {
        self.cluster.kill(node);
        self.hung.remove(&node);
    }

    async fn restart(&mut self, ending: impl Iterator<Item = usize>, starting: impl Iterator<Item = usize>) {
        ending.for_each(|node| self.kill(node));
        self.run_during(sleep(Duration::from_secs(4))).await;
        for node in starting {
            if self.plan.has_pod_ips {
                let host = &mut self.hosts.lock().expect("no panic")[node - 1];
                *host += 10;
                self.cluster.relocate(node, address(self.plan.seed, *host).ip());
            }
            self.cluster.start(node);
            self.restarted.insert(node);
        }
    }

    /// Lets time pass. After a full gossip interval, it records what the agent could have seen.
    pub(crate) async fn run(&mut self, time: Duration) {
        self.run_during(sleep(time)).await;
        if time >= Duration::from_secs(30) && self.is_readable(true) {
            self.listed.extend(self.listed_now());
            let running: Vec<usize> = self.plan.nodes().filter(|node| self.runs(*node)).collect();
            self.seen_running.extend(running);
        }
    }

    pub(crate) async fn run_during<T>(&self, work: impl Future<Output = T>) -> T {
        let ticks = async {
            loop {
                sleep(TICK).await;
                self.cluster.advance(TICK);
            }
        };
        tokio::select! {
            biased;
            result = ticks => result,
            result = work => result,
        }
    }

    pub(crate) fn forget_evidence(&mut self) {
        self.listed.clear();
        self.seen_running.clear();
    }

    pub(crate) fn runs(&self, node: usize) -> bool {
        self.cluster.state(node).is_some()
    }

    /// Returns whether a node runs whose address is configured, or with `remembers` was discovered.
    pub(crate) fn is_readable(&self, remembers: bool) -> bool {
        let was_discovered = |node| remembers && self.plan.reaches(node) && self.seen_running.contains(&node);
        self.plan.nodes().any(|node| self.runs(node) && (self.plan.leads_to(node) || was_discovered(node)))
    }

    /// Returns the nodes that the gossip has as members or seeds.
    pub(crate) fn listed_now(&self) -> BTreeSet<usize> {
        let mut listed = BTreeSet::new();
        for node in self.plan.nodes().filter(|node| self.plan.reaches(*node)) {
            let Some(response) = self.cluster.get(node, "/gossip").within(TICK) else { continue };
            let gossip: Value = serde_json::from_slice(response.body()).expect("JSON");
            let members = gossip["members"].as_array().expect("members");
            listed.extend(members.iter().map(|member| number(member["httpEndPointIp"].as_str().expect("a host"))));
        }
        listed
    }
}

/// Each seed has its own port. A closed connection of an earlier seed can delay a new one, which is a timeout in paused time.
fn address(seed: u32, host: usize) -> SocketAddr {
    format!("{}{host}:{}", own_network(), 10_000 + seed % 5_000).parse().expect("an address")
}

/// Returns the node that has or had an address; 0 for the balancer.
pub(crate) fn number(address: &str) -> usize {
    let host = address.split(':').next().expect("a host");
    host[host.len() - 1..].parse().expect("a digit")
}

//! Two mock clusters, the names in front of them, and the first agent.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tidegate_base::Random;
use tidegate_mock_kurrentdb::{Backup, Cluster, Nodes};
use tidegate_testkit::TokioClock;
use tokio::net::TcpListener;
use tokio::time::sleep;

use super::file::{File, Style};
use super::story::Story;
use crate::agent::Agent;
use crate::service::{forward, own_network};

/// The last part of an IP address. A machine is named by its first one.
pub(super) type Host = usize;
/// The machines behind each name.
type Names = BTreeMap<Host, Vec<Host>>;

/// The host before those of the second cluster, and before the names of single nodes.
pub(super) const GREEN: Host = 100;
pub(super) const NAMES: Host = 200;
pub(super) const BALANCER: Host = 250;
const TICK: Duration = Duration::from_millis(500);

pub(super) struct Site {
    pub(super) story: Story,
    pub(super) blue: Cluster,
    pub(super) green: Cluster,
    /// An early backup of the first cluster.
    pub(super) backup: Backup,
    pub(super) clock: TokioClock,
    pub(super) agent: Agent,
    pub(super) style: Style,
    pub(super) file: File,
    /// The machines that the operator regards as the cluster, each with its name.
    pub(super) members: BTreeMap<Host, Host>,
    /// The machines that were turned off for good.
    pub(super) retired: BTreeSet<Host>,
    /// The address that the first node of the second cluster has taken over.
    pub(super) reused: Option<Host>,
    /// Whether the configured addresses have last all led to the second cluster.
    pub(super) is_green: bool,
    names: Arc<Mutex<Names>>,
    _nodes: [Nodes; 2],
}

impl Site {
    pub(super) async fn start(story: &Story) -> Self {
        let seed = story.seed;
        let (blue, blue_nodes) = serve(story, 0).await;
        let (green, green_nodes) = serve(story, GREEN).await;
        let backup = blue.back_up(1);
        let nodes = 1..=story.voters + story.replicas;
        for node in nodes.clone() {
            green.kill(node);
            green.restore(node, if story.is_green_restored { backup } else { Backup::EMPTY });
            green.start(node);
        }
        let names = Arc::new(Mutex::new(Names::new()));
        for name in (1..=blue.size()).map(|node| NAMES + node).chain([BALANCER]) {
            let listener = TcpListener::bind(address(seed, name)).await.expect("a free address");
            let names = Arc::clone(&names);
            let (turn, step) = (AtomicUsize::new(0), usize::from(story.takes_turns));
            let hosts = move || {
                let mut hosts = names.lock().expect("no panic").get(&name).cloned().unwrap_or_default();
                let first = turn.fetch_add(step, Ordering::Relaxed) % hosts.len().max(1);
                hosts.rotate_left(first);
                hosts
            };
            tokio::spawn(forward(listener, move || hosts().into_iter().map(|host| address(seed, host)).collect()));
        }
        let clock = TokioClock::starting_at(blue.now());
        let file = File { nodes: vec![BALANCER], ..File::default() };
        let mut site = Self {
            story: story.clone(),
            agent: Agent::with_source(file.source(seed, clock), clock),
            style: story.style,
            members: nodes.map(|node| (node, NAMES + node)).collect(),
            retired: BTreeSet::new(),
            reused: None,
            is_green: false,
            _nodes: [blue_nodes, green_nodes],
            blue,
            green,
            backup,
            clock,
            file,
            names,
        };
        site.update_names();
        site.update_file().await;
        site.agent.start();
        site
    }

    /// Points the names at the members. As with DNS, open connections stay.
    pub(super) fn update_names(&self) {
        self.names().extend(self.members.iter().map(|(machine, name)| (*name, vec![*machine])));
        self.names().insert(BALANCER, self.voters());
    }

    pub(super) fn names(&self) -> MutexGuard<'_, Names> {
        self.names.lock().expect("no panic")
    }

    /// Writes the configuration for the members.
    pub(super) async fn update_file(&mut self) {
        let (machines, names): (Vec<Host>, Vec<Host>) = self.members.iter().unzip();
        let size = self.story.has_expected_nodes.then(|| self.voters().len());
        self.set_file(File::new(self.style, &machines, names, size)).await;
    }

    pub(super) async fn set_file(&mut self, file: File) {
        if file != self.file {
            self.agent.reload(file.source(self.story.seed, self.clock)).await;
            self.file = file;
        }
    }

    /// Records the cluster to which all configured addresses lead, if there is one.
    pub(super) fn note_move(&mut self) {
        self.is_green ^= self.file.nodes.iter().all(|host| (self.machine_at(*host) > GREEN) != self.is_green);
    }

    pub(super) fn cluster_of(&self, machine: Host) -> &Cluster {
        if machine > GREEN { &self.green } else { &self.blue }
    }

    pub(super) fn runs(&self, machine: Host) -> bool {
        self.cluster_of(machine).state(machine % GREEN).is_some()
    }

    pub(super) fn is_voter(&self, machine: Host) -> bool {
        self.story.replicas == 0 || machine % GREEN != self.story.voters + 1
    }

    pub(super) fn voters(&self) -> Vec<Host> {
        self.members.keys().copied().filter(|machine| self.is_voter(*machine)).collect()
    }

    /// Returns the machine to which an address leads.
    pub(super) fn machine_at(&self, host: Host) -> Host {
        let hosts = self.names().get(&host).cloned().unwrap_or_else(|| vec![host % NAMES]);
        let machines: Vec<Host> =
            hosts.into_iter().map(|host| if Some(host) == self.reused { GREEN + 1 } else { host }).collect();
        machines.iter().copied().find(|machine| self.runs(*machine)).unwrap_or(machines[0])
    }

    /// Returns whether a leader of the first cluster commits writes within the next seconds.
    pub(super) async fn commits_writes(&self) -> bool {
        let before = self.blue.bytes_missing_from(&[]);
        self.run(4 * TICK).await;
        self.blue.bytes_missing_from(&[]) > before
    }

    pub(super) async fn run(&self, time: Duration) {
        self.run_during(sleep(time)).await;
    }

    pub(super) async fn run_during<T>(&self, work: impl Future<Output = T>) -> T {
        let ticks = async {
            loop {
                sleep(TICK).await;
                self.blue.advance(TICK);
                self.green.advance(TICK);
            }
        };
        tokio::select! {
            biased;
            result = ticks => result,
            result = work => result,
        }
    }
}

async fn serve(story: &Story, base: Host) -> (Cluster, Nodes) {
    let cluster = Cluster::builder().with_nodes(story.voters).with_replicas(story.replicas).with_spares(2);
    let cluster = cluster.with_version(story.version);
    // The second cluster is idle, so that it stays behind the first one.
    let cluster = cluster.with_write_rate(if base == 0 { 4_096.0 } else { 0.0 });
    let cluster = cluster.with_random(Random::seeded(u64::from(story.seed) * 1_000 + base as u64)).build();
    cluster.keep_metrics(&["proc_up_time", "statuses"]);
    if !story.reads_size {
        cluster.forbid("/info/options");
    }
    let addresses: Vec<SocketAddr> = (1..=cluster.size()).map(|node| address(story.seed, base + node)).collect();
    let nodes = cluster.serve_at(&addresses).await.expect("free addresses");
    (cluster, nodes)
}

/// Each seed has its own port, which the other test does not use.
pub(super) fn address(seed: u32, host: Host) -> SocketAddr {
    format!("{}{host}:{}", own_network(), 15_000 + seed % 5_000).parse().expect("an address")
}

/// Returns the hosts of the addresses in a text.
pub(super) fn hosts_in(text: &str) -> Vec<Host> {
    text.split(&own_network())
        .skip(1)
        .filter_map(|rest| rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok())
        .collect()
}

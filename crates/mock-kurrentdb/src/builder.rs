use std::fmt;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::{Clock as _, ManualClock, Random};

use super::backup::Branch;
use super::cluster::Cluster;
use super::entry::{Entry, Epoch, Guid};
use super::node::{Endpoint, Node, Process};
use super::world::World;
use super::{State, Version};

/// The state of a running cluster: the epoch and its start, the length of the log, the uptime of about a day, and the
/// time from the start to the last scavenge.
const EPOCH: i32 = 12;
const EPOCH_POSITION: i64 = 118_402_311;
const WRITTEN: i64 = 118_951_690;
const UPTIME: TimeDelta = TimeDelta::seconds(86_231);
const SCAVENGED_AFTER: TimeDelta = TimeDelta::seconds(45_960);
const SEED: u64 = 2_113;

/// The settings of all nodes.
#[derive(Clone)]
pub(crate) struct Settings {
    /// How long a starting node refuses connections, and then does not respond. `None`: a random time.
    pub(crate) start: Option<(Duration, Duration)>,
    pub(crate) shutdown: Duration,
    /// In bytes per second.
    pub(crate) write_rate: f64,
    pub(crate) secure: bool,
    /// Name and password; `None` if everything is public.
    pub(crate) credentials: Option<(String, String)>,
    /// The paths that the user may not read.
    pub(crate) forbidden: Vec<String>,
    /// The metrics that are turned off, without their prefix.
    pub(crate) disabled_metrics: Vec<String>,
    pub(crate) dns_seeds: Vec<String>,
    pub(crate) speed: f64,
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settings").field("start", &self.start).field("secure", &self.secure).finish_non_exhaustive()
    }
}

/// A builder for a [`Cluster`].
#[derive(Debug)]
#[must_use]
pub struct ClusterBuilder {
    nodes: usize,
    replicas: usize,
    spares: usize,
    version: Version,
    random: Random,
    clock: ManualClock,
    advertised: Option<String>,
    cold: bool,
    settings: Settings,
}

impl ClusterBuilder {
    pub(crate) fn new() -> Self {
        Self {
            nodes: 3,
            replicas: 0,
            spares: 0,
            version: Version::default(),
            random: Random::seeded(SEED),
            clock: ManualClock::new(),
            advertised: None,
            cold: false,
            settings: Settings {
                start: None,
                shutdown: Duration::from_millis(500),
                write_rate: 4_096.0,
                secure: true,
                credentials: Some(("admin".to_owned(), "changeit".to_owned())),
                forbidden: Vec::new(),
                disabled_metrics: Vec::new(),
                dns_seeds: Vec::new(),
                speed: 1.0,
            },
        }
    }

    /// Sets the number of voting nodes. Default: 3.
    pub fn with_nodes(mut self, nodes: usize) -> Self {
        self.nodes = nodes;
        self
    }

    /// Sets the number of read-only replicas. Their numbers follow those of the voting nodes. Default: none.
    pub fn with_replicas(mut self, replicas: usize) -> Self {
        self.replicas = replicas;
        self
    }

    /// Adds voting nodes that have never run and are no seeds, for resizes and replacements. They have the last numbers.
    pub fn with_spares(mut self, spares: usize) -> Self {
        self.spares = spares;
        self
    }

    /// Sets the version of all nodes. [`Cluster::upgrade`] changes that of one node. Default: 26.1.
    pub fn with_version(mut self, version: Version) -> Self {
        self.version = version;
        self
    }

    /// Sets the source of random peers, durations and ids. Default: a fixed seed.
    pub fn with_random(mut self, random: Random) -> Self {
        self.random = random;
        self
    }

    /// Sets the clock, which defines the start and moves with [`Cluster::advance`]. Default: a new one.
    pub fn with_clock(mut self, clock: ManualClock) -> Self {
        self.clock = clock;
        self
    }

    /// Sets the duration of a start: a node refuses connections for `refuses`, and then does not respond for `hangs`.
    /// Default: 4 to 11 s and 0.2 s, as with a small database.
    pub fn with_boot(mut self, refuses: Duration, hangs: Duration) -> Self {
        self.settings.start = Some((refuses, hangs));
        self
    }

    /// Sets the write rate in bytes per second. Default: 4 KiB.
    pub fn with_write_rate(mut self, rate: f64) -> Self {
        self.settings.write_rate = rate;
        self
    }

    /// Sets the name and password of the only user. Default: `admin` and `changeit`.
    pub fn with_credentials(mut self, name: impl Into<String>, password: impl Into<String>) -> Self {
        self.settings.credentials = Some((name.into(), password.into()));
        self
    }

    /// Disables TLS in gossip and authentication, like the server's option `Insecure`.
    pub fn insecure(mut self) -> Self {
        (self.settings.secure, self.settings.credentials) = (false, None);
        self
    }

    /// Lets the nodes find each other by these addresses from DNS. As the nodes advertise names, the addresses stay in
    /// gossip as placeholders. Default: the nodes are configured with the names.
    pub fn with_dns_seeds(mut self, hosts: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.settings.dns_seeds = hosts.into_iter().map(Into::into).collect();
        self
    }

    /// Advertises other addresses to clients: `<host>-<number>.<domain>:443`. Default: the addresses of the nodes.
    pub fn with_advertised(mut self, host: &str, domain: &str) -> Self {
        self.advertised = Some(format!("{host}-#.{domain}"));
        self
    }

    /// Starts all nodes now, with an empty database. Default: a healthy cluster that has run for a day.
    pub fn cold(mut self) -> Self {
        self.cold = true;
        self
    }

    /// Sets how much faster than tokio's time the test moves the simulated time. Delays on sockets are shorter by this
    /// factor. Default: 1.
    pub fn with_speed(mut self, speed: f64) -> Self {
        self.settings.speed = speed;
        self
    }

    /// Creates the cluster.
    ///
    /// # Panics
    /// Without voting nodes.
    pub fn build(self) -> Cluster {
        assert!(self.nodes > 0, "a cluster needs at least one voting node");
        let (now, clock, cold) = (self.clock.now(), self.clock.clone(), self.cold);
        let members = self.nodes + self.replicas;
        let mut world = self.world(now);
        for index in 0..members {
            if cold {
                world.start(index);
            } else {
                set_running(&mut world, index);
            }
        }
        if !cold {
            for index in 0..members {
                for other in 0..members {
                    let entry = world.nodes[other].own_entry(now);
                    world.nodes[index].view[other] = Some(entry);
                }
            }
        }
        Cluster::new(world, clock)
    }

    fn world(self, now: DateTime<Utc>) -> World {
        let Self { nodes: voters, replicas, spares, version, mut random, settings, advertised, .. } = self;
        let size = voters + replicas + spares;
        let mut nodes = Vec::with_capacity(size);
        for number in 1..=size {
            let endpoint = Endpoint {
                host: format!("node{number}.kdb.example.net"),
                port: 2113,
                advertised: advertised.as_ref().map(|name| (name.replace('#', &number.to_string()), 443)),
                replication_port: 1112,
            };
            let mut node = Node::new(endpoint, version, now, random.fork());
            node.is_seed = number <= voters + replicas;
            node.replica = node.is_seed && number > voters;
            (node.size, node.next_size) = (voters, voters);
            (node.view, node.lost) = (vec![None; size], vec![None; size]);
            nodes.push(node);
        }
        World::new(now, settings, nodes, random)
    }
}

/// Sets the state of a node in a running cluster. The first node leads.
fn set_running(world: &mut World, index: usize) {
    let now = world.now;
    let dns = world.settings.dns_seeds.clone();
    let epoch = Epoch { position: EPOCH_POSITION, number: EPOCH, id: Guid::default() };
    let epoch = if index == 0 { Epoch { id: Guid::new(&mut world.random), ..epoch } } else { world.nodes[0].epoch };
    let node = &mut world.nodes[index];
    (node.process, node.started) = (Process::Running, now - UPTIME);
    (node.leader, node.epoch, node.writer, node.elections) = (Some(0), epoch, WRITTEN, 3);
    (node.committed, world.committed) = (WRITTEN, WRITTEN);
    world.branches.insert(epoch.id, Branch { parent: Guid::default(), start: 0, committed: WRITTEN });
    let states: &[State] = match (index, node.replica) {
        (0, _) => &[State::Initializing, State::Unknown, State::PreLeader, State::Leader],
        (_, false) => &[State::Initializing, State::Unknown, State::CatchingUp, State::Follower],
        (_, true) => &[State::Initializing, State::ReadOnlyLeaderless, State::ReadOnlyReplica],
    };
    for (state, seconds) in states.iter().zip((0..).step_by(15)) {
        node.set_state(*state, node.started + TimeDelta::seconds(seconds));
    }
    node.scavenged_at = Some(node.started + SCAVENGED_AFTER);
    node.rounds = 1_000;
    node.gossips_at = now + node.random.duration(Duration::from_secs(2));
    let stamp = node.stamp(now - UPTIME);
    node.dns_seeds = dns.into_iter().map(|host| (host, Entry::placeholder(stamp))).collect();
}

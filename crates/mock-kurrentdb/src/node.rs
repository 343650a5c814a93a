use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Random;

use super::archive::Upload;
use super::cluster::Diversion;
use super::entry::{Entry, Epoch, Guid};
use super::firewall::Firewall;
use super::host::Host;
use super::log::Truncation;
use super::recorded::Replayed;
use super::secondary_index::SecondaryIndex;
use super::workload::Series;
use super::{State, Version};

/// The addresses of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Endpoint {
    pub(crate) host: String,
    pub(crate) port: u16,
    /// The address for clients, if it is different.
    pub(crate) advertised: Option<(String, u16)>,
    pub(crate) replication_port: u16,
}

impl Endpoint {
    /// Returns the address for clients.
    pub(crate) fn client(&self) -> (&str, u16) {
        self.advertised.as_ref().map_or((&self.host, self.port), |(host, port)| (host, *port))
    }
}

/// The state of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Process {
    Down,
    /// It accepts connections from `listens` on, and processes requests from `runs` on.
    Starting {
        listens: DateTime<Utc>,
        runs: DateTime<Utc>,
    },
    Running,
    /// It ends at `until`, and starts again if `again`.
    Stopping {
        until: DateTime<Utc>,
        again: bool,
    },
}

impl Process {
    /// Returns whether it accepts connections.
    pub(crate) fn listens(self, now: DateTime<Utc>) -> bool {
        match self {
            Self::Down => false,
            Self::Starting { listens, .. } => listens <= now,
            Self::Running | Self::Stopping { .. } => true,
        }
    }

    /// Returns whether it processes requests.
    pub(crate) fn runs(self) -> bool {
        matches!(self, Self::Running | Self::Stopping { .. })
    }
}

/// A fault of all responses of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HttpFault {
    /// The process hangs: it only accepts connections.
    Frozen,
    /// All responses are 503.
    Unavailable,
    /// Gossip requests of clients time out. Everything else works.
    Blocked,
}

/// The injected faults of a node.
#[derive(Debug, Clone, Default)]
pub(crate) struct Faults {
    pub(crate) http: Option<HttpFault>,
    pub(crate) slow: Duration,
    /// Whether replication to it is stopped.
    pub(crate) stalled: bool,
    /// Whether it refuses all credentials.
    pub(crate) lacks_password: bool,
    /// The bytes that wait for its disk, if that hangs.
    pub(crate) unflushed: Option<i64>,
    /// The start of a scavenge that does not end.
    pub(crate) scavenging_since: Option<DateTime<Utc>>,
    /// The node that receives its requests.
    pub(crate) diversion: Option<Diversion>,
    /// The responses that replace all simulated ones.
    pub(crate) recorded: Option<Replayed>,
    /// The page that replaces the simulated `/metrics`.
    pub(crate) metrics: Option<String>,
}

/// A node.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Node {
    pub(crate) endpoint: Endpoint,
    pub(crate) version: Version,
    /// The version from its next start on.
    pub(crate) next_version: Version,
    pub(crate) replica: bool,
    /// Its `ClusterSize`, now and from its next start on.
    pub(crate) size: usize,
    pub(crate) next_size: usize,
    /// Whether the other nodes start with its address.
    pub(crate) is_seed: bool,
    pub(crate) process: Process,
    pub(crate) started: DateTime<Utc>,
    pub(crate) state: State,
    pub(crate) since: DateTime<Utc>,
    pub(crate) leader: Option<usize>,
    /// When an interrupted connection to the leader is available again.
    pub(crate) reconnects_at: DateTime<Utc>,
    /// Since when it leads without a quorum.
    pub(crate) without_quorum_since: Option<DateTime<Utc>>,
    /// Since when the connection to each other node is lost.
    pub(crate) lost: Vec<Option<DateTime<Utc>>>,
    /// Whether it resigned, and so loses the next election.
    pub(crate) resigned: bool,
    /// Whether its former process has waited for a leader with the size 1.
    pub(crate) was_rejected: bool,
    pub(crate) elections: u64,
    pub(crate) instance: Guid,
    pub(crate) writer: i64,
    /// The end of the log that a majority has, while it leads.
    pub(crate) committed: i64,
    pub(crate) epoch: Epoch,
    /// Its entries about all nodes.
    pub(crate) view: Vec<Option<Entry>>,
    /// Addresses from DNS, which stay in gossip without a member.
    pub(crate) dns_seeds: Vec<(String, Entry)>,
    pub(crate) gossips_at: DateTime<Utc>,
    pub(crate) rounds: u32,
    /// The difference of its clock.
    pub(crate) skew: TimeDelta,
    stamped: DateTime<Utc>,
    /// Its past and present states, each with its last time in seconds since 1970.
    pub(crate) statuses: Vec<(String, i64)>,
    /// The last values that it reported as the leader.
    pub(crate) reported: Vec<(&'static str, String)>,
    pub(crate) reported_series: Vec<Series>,
    /// The records of the workload before its start.
    pub(crate) earlier_records: u32,
    pub(crate) truncation: Truncation,
    pub(crate) secondary_index: SecondaryIndex,
    pub(crate) upload: Option<Upload>,
    /// The start of the last scavenge.
    pub(crate) scavenged_at: Option<DateTime<Utc>>,
    /// The expiry date of its certificate for new connections.
    #[cfg(feature = "tls")]
    pub(crate) certificate_expiry: Option<DateTime<Utc>>,
    /// The lines that it has logged.
    pub(crate) log: Vec<String>,
    pub(crate) faults: Faults,
    pub(crate) firewall: Option<Firewall>,
    pub(crate) host: Host,
    pub(crate) random: Random,
}

impl Node {
    pub(crate) fn new(endpoint: Endpoint, version: Version, now: DateTime<Utc>, mut random: Random) -> Self {
        Self {
            endpoint,
            version,
            next_version: version,
            replica: false,
            size: 1,
            next_size: 1,
            is_seed: true,
            process: Process::Down,
            started: now,
            state: State::Initializing,
            since: now,
            leader: None,
            reconnects_at: now,
            without_quorum_since: None,
            lost: Vec::new(),
            resigned: false,
            was_rejected: false,
            elections: 0,
            instance: Guid::new(&mut random),
            writer: 0,
            committed: 0,
            epoch: Epoch::NONE,
            view: Vec::new(),
            dns_seeds: Vec::new(),
            gossips_at: now,
            rounds: 0,
            skew: TimeDelta::zero(),
            stamped: DateTime::<Utc>::MIN_UTC,
            statuses: Vec::new(),
            reported: Vec::new(),
            reported_series: Vec::new(),
            earlier_records: 0,
            truncation: Truncation::default(),
            secondary_index: SecondaryIndex::default(),
            upload: None,
            scavenged_at: None,
            #[cfg(feature = "tls")]
            certificate_expiry: None,
            log: Vec::new(),
            faults: Faults::default(),
            firewall: None,
            host: Host::new(version),
            random,
        }
    }

    /// Returns whether its process runs and does not hang.
    pub(crate) fn is_up(&self) -> bool {
        self.process.runs() && !self.is_frozen()
    }

    pub(crate) fn is_frozen(&self) -> bool {
        self.faults.http == Some(HttpFault::Frozen)
    }

    /// Returns the time of its own clock, in steps of 100 ns like the server, and later than the last one.
    pub(crate) fn stamp(&mut self, now: DateTime<Utc>) -> DateTime<Utc> {
        let tick = |ticks: i64| TimeDelta::nanoseconds(ticks * 100);
        let part = i64::try_from(self.random.below(10_000)).unwrap_or_default();
        let at = now + self.skew + tick(part);
        // If the clock was set back, the time goes back too.
        let is_again = at <= self.stamped && self.stamped - at < TimeDelta::milliseconds(1);
        self.stamped = if is_again { self.stamped + tick(1) } else { at };
        self.stamped
    }

    /// Creates its own entry.
    pub(crate) fn own_entry(&mut self, now: DateTime<Utc>) -> Entry {
        Entry {
            instance: self.instance,
            stamp: self.stamp(now),
            state: self.state,
            alive: true,
            writer: self.writer,
            committed: if self.state == State::Leader { self.committed.min(self.writer) } else { self.writer },
            unflushed: self.faults.unflushed.unwrap_or_default(),
            epoch: self.epoch,
            replica: self.replica,
            version: Some(self.version),
        }
    }

    pub(crate) fn set_state(&mut self, state: State, now: DateTime<Utc>) {
        let seconds = now.timestamp();
        self.record_status(self.state.status(), seconds);
        (self.state, self.since) = (state, now);
        self.record_status(state.status(), seconds);
    }

    pub(crate) fn record_status(&mut self, status: String, seconds: i64) {
        match self.statuses.iter_mut().find(|(known, _)| *known == status) {
            Some((_, seen)) => *seen = seconds,
            None => self.statuses.push((status, seconds)),
        }
    }

    pub(crate) fn for_at_least(&self, time: Duration, now: DateTime<Utc>) -> bool {
        (now - self.since).to_std().unwrap_or_default() >= time
    }
}

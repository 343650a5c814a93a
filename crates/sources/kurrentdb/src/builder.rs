use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tidegate_base::{Clock, Secret, SystemClock};
use tidegate_event::{Name, Resource};
use tidegate_scrape::TlsFiles;

use crate::address::Address;
use crate::client::Credentials;
use crate::gossip::{GossipSettings, Intervals, NODE_LIMIT};
use crate::metrics_polling::{MetricsSettings, TIMEOUT};
use crate::node::Node;
use crate::node_client::{NodeClient, is_exposed};
use crate::platform::Platform;
use crate::source::Inner;
use crate::{Connections, KurrentDb, KurrentDbError, KurrentDbErrorKind};

/// The polling interval of Kurrent Cloud.
const GOSSIP_INTERVAL: Duration = Duration::from_secs(30);
/// Longer than a rolling restart takes a node away: up to 11 s with a small database.
const CONFIRM: Duration = Duration::from_secs(15);
pub(crate) const METRICS_INTERVAL: Duration = Duration::from_secs(15);
/// A license has a term of months.
const LICENSE_INTERVAL: Duration = Duration::from_hours(1);
const SHORTEST_GOSSIP_INTERVAL: Duration = Duration::from_secs(1);
/// A node starts processes for each request of its metrics.
const SHORTEST_METRICS_INTERVAL: Duration = Duration::from_secs(5);

/// Builds a [`KurrentDb`]. [`build`](KurrentDbBuilder::build) validates all settings.
#[must_use]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct KurrentDbBuilder {
    name: String,
    is_unnamed: bool,
    cluster: String,
    nodes: Vec<String>,
    credentials: Option<Credentials>,
    tls: TlsFiles,
    allow_http: bool,
    gossip_interval: Option<Duration>,
    confirm: Option<Duration>,
    metrics_interval: Option<Duration>,
    discover: bool,
    removed: Vec<String>,
    expected_nodes: Option<u32>,
    pace: f64,
    has_paced_timeouts: bool,
    include: Vec<String>,
    exclude: Vec<String>,
    has_original_names: bool,
    reads_parked: bool,
    #[cfg(feature = "consumers")]
    consumers: Vec<crate::Consumer>,
    physical_cores: Option<u32>,
    physical_memory: Option<u64>,
    platform: Platform,
    clock: Arc<dyn Clock>,
    connections: Connections,
}

impl KurrentDbBuilder {
    pub(crate) fn new(cluster: String) -> Self {
        Self {
            name: "kurrentdb".to_owned(),
            is_unnamed: true,
            cluster,
            nodes: Vec::new(),
            credentials: None,
            tls: TlsFiles::default(),
            allow_http: false,
            gossip_interval: Some(GOSSIP_INTERVAL),
            confirm: None,
            metrics_interval: Some(METRICS_INTERVAL),
            discover: false,
            removed: Vec::new(),
            expected_nodes: None,
            pace: 1.0,
            has_paced_timeouts: false,
            include: Vec::new(),
            exclude: Vec::new(),
            has_original_names: false,
            reads_parked: false,
            #[cfg(feature = "consumers")]
            consumers: Vec::new(),
            physical_cores: None,
            physical_memory: None,
            platform: Platform::default(),
            clock: Arc::new(SystemClock::new()),
            connections: Connections::new(),
        }
    }

    /// Sets the name of the source, unique within a router. Default: `kurrentdb`, or `kurrentdb-CLUSTER` if the router already
    /// has that name. Without a name, its saved cursor follows its nodes or its cluster.
    pub fn with_name(mut self, name: impl Into<String>) -> Self {
        (self.name, self.is_unnamed) = (name.into(), false);
        self
    }

    /// Sets a name that only follows from the order of the sources, if `is_unnamed`.
    #[doc(hidden)]
    pub fn with_section_name(self, name: &str, is_unnamed: bool) -> Self {
        Self { is_unnamed, ..self.with_name(name) }
    }

    /// Sets the nodes to poll, 1 to 32, as `https://host:port` or `http://host:port`. The default port is 2113. Prefer
    /// the addresses that the nodes advertise to clients.
    pub fn with_nodes(mut self, nodes: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.nodes = nodes.into_iter().map(Into::into).collect();
        self
    }

    /// Sets a user of the database. Metrics usually require one, gossip only if anonymous access is disabled. The user
    /// needs no permissions. Default: none.
    pub fn with_credentials(mut self, username: impl Into<String>, password: impl Into<Secret>) -> Self {
        self.credentials = Some(Credentials::Basic { username: username.into(), password: password.into() });
        self
    }

    /// Sets the system that runs the nodes, for the commands in remedies. Default: systemd.
    pub fn with_platform(mut self, platform: Platform) -> Self {
        self.platform = platform;
        self
    }

    /// Sets the access token for a cluster with OAuth. Default: none.
    ///
    /// The source reads it for each request, so another program can renew its file. This method and
    /// [`with_credentials`](Self::with_credentials) replace each other's value.
    pub fn with_bearer_token(mut self, token: impl Into<Secret>) -> Self {
        self.credentials = Some(Credentials::Bearer(token.into()));
        self
    }

    /// Sets a PEM file with certificate authorities to trust, in addition to those of this machine.
    /// [`build`](Self::build) reads it. Default: none.
    pub fn with_ca_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.tls.ca_file = Some(path.into());
        self
    }

    /// Sets PEM files with a client certificate and its private key, for nodes that require one. [`build`](Self::build)
    /// reads them. Default: none.
    pub fn with_client_certificate(mut self, certificate: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        (self.tls.client_certificate, self.tls.client_key) = (Some(certificate.into()), Some(key.into()));
        self
    }

    /// Allows credentials over plain HTTP to other machines, where anyone on the network can read them. Default:
    /// rejected for configured nodes; discovered nodes are polled without credentials.
    pub fn with_http_allowed(mut self) -> Self {
        self.allow_http = true;
        self
    }

    /// Sets the time between two rounds of gossip, at least 1 s. Default: 30 s.
    pub fn with_gossip_interval(mut self, interval: Duration) -> Self {
        self.gossip_interval = Some(interval);
        self
    }

    /// Disables gossip.
    pub fn without_gossip(mut self) -> Self {
        self.gossip_interval = None;
        self
    }

    /// Sets how long a fault must last to be reported. Default: 15 s, in which a node restarts, or half of
    /// a gossip interval below 30 s.
    pub fn with_confirm(mut self, confirm: Duration) -> Self {
        self.confirm = Some(confirm);
        self
    }

    /// Sets the time between two requests for a node's metrics, at least 5 s. Default: 15 s.
    pub fn with_metrics_interval(mut self, interval: Duration) -> Self {
        self.metrics_interval = Some(interval);
        self
    }

    /// Disables metrics.
    pub fn without_metrics(mut self) -> Self {
        self.metrics_interval = None;
        self
    }

    /// Sets whether to poll members discovered by gossip too, at their client address, up to 32 nodes in total.
    /// Default: `false`.
    pub fn with_discover(mut self, discover: bool) -> Self {
        self.discover = discover;
        self
    }

    /// Sets the read-only replicas that were removed on purpose, as `host:port`. The gossip lists a removed replica like
    /// one that has failed. Default: none.
    pub fn with_removed(mut self, nodes: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.removed = nodes.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the expected number of voting nodes, without read-only replicas. Default: the server's `ClusterSize` if the
    /// user may read it, or else the largest number seen in three consecutive healthy rounds.
    pub fn with_expected_nodes(mut self, nodes: u32) -> Self {
        self.expected_nodes = Some(nodes);
        self
    }

    /// Sets the metrics to emit, as patterns with `*` and `?` for names such as `kurrentdb.io_bytes`; see
    /// [`metrics`](crate::metrics). Standard samples are always emitted. Default, also for an empty list: all.
    pub fn with_include(mut self, patterns: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.include = patterns.into_iter().map(Into::into).collect();
        self
    }

    /// Sets whether sinks receive all series of the server under its names. Detectors keep tidegate's names. Default: `false`.
    pub fn with_original_names(mut self, has_original_names: bool) -> Self {
        self.has_original_names = has_original_names;
        self
    }

    /// Sets whether to read the latest parked messages, for their reasons and event types. Default: `false`.
    pub fn with_parked_reasons(mut self, reads_parked: bool) -> Self {
        self.reads_parked = reads_parked;
        self
    }

    /// Adds a consumer whose lag is measured with the metrics, and at least every 15 s.
    #[cfg(feature = "consumers")]
    pub fn with_consumer(mut self, consumer: crate::Consumer) -> Self {
        self.consumers.push(consumer);
        self
    }

    /// Sets the metrics to exclude, as patterns of the same form. Default: none.
    pub fn with_exclude(mut self, patterns: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.exclude = patterns.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the number of physical cores of each node's machine, which KurrentDB does not report. Default: unknown.
    /// Then `core-load` needs a host source on the node.
    pub fn with_physical_cores(mut self, cores: u32) -> Self {
        self.physical_cores = Some(cores);
        self
    }

    /// Sets the memory in bytes of each node's machine, or the limit of its container. KurrentDB does not report it
    /// from version 25.1 on. Default: unknown. Then `memory-usage` needs an older server or a host source on the node.
    ///
    /// It is the memory of a voting node. The source scales it for a read-only replica, by the ratio of their heap limits.
    pub fn with_physical_memory(mut self, bytes: u64) -> Self {
        self.physical_memory = Some(bytes);
        self
    }

    /// Sets the speed of the nodes' time relative to real time, for simulated nodes. Divides all intervals, but not the
    /// time limits of requests. Default: 1.
    pub fn with_pace(mut self, pace: f64) -> Self {
        self.pace = pace;
        self
    }

    /// Also divides the time limits of requests by the [pace](Self::with_pace), for nodes that sometimes do not respond.
    pub fn with_paced_timeouts(mut self) -> Self {
        self.has_paced_timeouts = true;
        self
    }

    /// Sets the clock for the timestamps of rounds and samples. Default: the system clock.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Arc::new(clock);
        self
    }

    /// Shares connections with other clusters. Default: not shared.
    pub fn with_connections(mut self, connections: Connections) -> Self {
        self.connections = connections;
        self
    }

    /// Builds the source. Reads the certificate files.
    ///
    /// # Errors
    /// If a setting is missing or invalid. The error has the key of the setting.
    pub fn build(self) -> Result<KurrentDb, KurrentDbError> {
        self.check_names()?;
        self.check_ranges()?;
        let nodes = self.parse_nodes()?;
        let removed = self.removed.iter().map(|text| parse_removed(text)).collect::<Result<_, _>>()?;
        let client = self.connections.client(&self.tls)?;
        let (credentials, allow_http) = (self.credentials, self.allow_http);
        let pace = self.pace;
        let timeout_pace = if self.has_paced_timeouts { pace } else { 1.0 };
        let client =
            NodeClient { client, credentials, allow_http, clock: self.clock, pace: timeout_pace, uses_oauth: false };
        let client = Arc::new(client);
        let cluster = Resource::new().with_cluster(Name::from(self.cluster));
        let paced = |interval: Duration| Duration::try_from_secs_f64(interval.as_secs_f64() / pace).unwrap_or(interval);
        let interval = self.gossip_interval.unwrap_or(GOSSIP_INTERVAL);
        let gossip = Arc::new(GossipSettings {
            cluster: cluster.clone(),
            nodes,
            intervals: Intervals {
                regular: interval,
                confirm: self.confirm.unwrap_or(CONFIRM.min(interval / 2)),
                pace,
            },
            expected_voters: self.expected_nodes,
            removed,
            discover: self.discover,
            named: BTreeSet::new(),
        });
        let metrics = self.metrics_interval.map(|interval| MetricsSettings {
            cluster: cluster.clone(),
            interval: paced(interval),
            timeout: TIMEOUT.min(interval),
            pace,
            license_interval: paced(LICENSE_INTERVAL),
            demand: tidegate_source::MetricDemand::default(),
            include: self.include,
            exclude: self.exclude,
            has_original_names: self.has_original_names,
            platform: self.platform,
            reads_parked: self.reads_parked,
            physical_cores: self.physical_cores,
            physical_memory: self.physical_memory,
            is_short_run: false,
            measured_elsewhere: BTreeSet::new(),
        });
        Ok(KurrentDb::new(Inner {
            name: self.name,
            is_unnamed: self.is_unnamed,
            cluster,
            gossip,
            polls_gossip: self.gossip_interval.is_some(),
            memory: None,
            least_size: None,
            #[cfg(feature = "consumers")]
            lag: Arc::new(crate::lag::LagSettings::new(self.consumers, self.gossip_interval.is_some())?),
            metrics,
            client,
            platform: self.platform,
            ca_file: self.tls.ca_file.and_then(|file| Some(std::path::absolute(file).ok()?.display().to_string())),
        }))
    }

    fn check_names(&self) -> Result<(), KurrentDbError> {
        let is_invalid = |name: &str| name.is_empty() || name.contains(':') || name.chars().any(char::is_control);
        let (kind, key, message) = if self.name.is_empty() {
            (KurrentDbErrorKind::Missing, "name", "name is empty; set one, such as `kurrentdb`")
        } else if self.cluster.is_empty() {
            (KurrentDbErrorKind::Missing, "cluster", "cluster is empty; set a name, such as `orders`")
        } else if matches!(&self.credentials, Some(Credentials::Basic { username, .. }) if is_invalid(username)) {
            let message = "the username is empty or contains a colon or a control character; set a valid one";
            (KurrentDbErrorKind::Missing, "credentials.username", message)
        } else if self.gossip_interval.is_none() && self.metrics_interval.is_none() {
            let message = "gossip and metrics are both disabled; enable at least one of them";
            (KurrentDbErrorKind::Contradiction, "metrics_interval", message)
        } else if self.gossip_interval.is_none() && self.discover {
            let message = "discover needs gossip, which is disabled; enable gossip or disable discover";
            (KurrentDbErrorKind::Contradiction, "discover", message)
        } else {
            return Ok(());
        };
        Err(KurrentDbError::new(kind, key, message))
    }

    fn check_ranges(&self) -> Result<(), KurrentDbError> {
        let invalid = |key, message: String| Err(KurrentDbError::new(KurrentDbErrorKind::InvalidFigure, key, message));
        for (key, interval, shortest) in [
            ("gossip_interval", self.gossip_interval, SHORTEST_GOSSIP_INTERVAL),
            ("metrics_interval", self.metrics_interval, SHORTEST_METRICS_INTERVAL),
        ] {
            if let Some(interval) = interval.filter(|interval| *interval < shortest) {
                let (interval, shortest) = (interval.as_secs_f64(), shortest.as_secs());
                return invalid(key, format!("{key} is {interval} s; the shortest is {shortest} s"));
            }
        }
        if let (Some(interval), Some(confirm)) = (self.gossip_interval, self.confirm)
            && (confirm.is_zero() || confirm >= interval)
        {
            let (confirm, interval) = (confirm.as_secs_f64(), interval.as_secs_f64());
            let range = format!("longer than 0 s and shorter than gossip_interval, {interval} s");
            return invalid("confirm", format!("confirm is {confirm} s; it must be {range}"));
        }
        if !(self.pace.is_finite() && self.pace > 0.0) {
            return invalid("pace", format!("pace is {}; it must be above 0, such as 1", self.pace));
        }
        for (key, number) in [
            ("expected_nodes", self.expected_nodes.map(u64::from)),
            ("physical_cores", self.physical_cores.map(u64::from)),
            ("physical_memory", self.physical_memory),
        ] {
            if number == Some(0) {
                return invalid(key, format!("{key} is 0; set at least 1 or leave it out"));
            }
        }
        for (key, patterns) in [("include", &self.include), ("exclude", &self.exclude)] {
            if patterns.iter().any(String::is_empty) {
                let message = format!("{key} has an empty pattern; expected one such as `kurrentdb.io_*`");
                return Err(KurrentDbError::new(KurrentDbErrorKind::InvalidPattern, key, message));
            }
        }
        Ok(())
    }

    fn parse_nodes(&self) -> Result<Vec<Node>, KurrentDbError> {
        let nodes: Vec<Node> = self.nodes.iter().map(|text| Node::parse(text)).collect::<Result<_, _>>()?;
        let mut seen = BTreeSet::new();
        let needs_tls = self.credentials.is_some() && !self.allow_http;
        let (kind, message) = if nodes.is_empty() {
            let message = "nodes is empty; add at least one, such as `https://10.0.0.1:2113`".to_owned();
            (KurrentDbErrorKind::Missing, message)
        } else if nodes.len() > NODE_LIMIT {
            (KurrentDbErrorKind::InvalidNode, format!("nodes has {} addresses; the limit is {NODE_LIMIT}", nodes.len()))
        } else if let Some(twice) = nodes.iter().find(|node| !seen.insert(&node.address)) {
            (KurrentDbErrorKind::InvalidNode, format!("node `{}` is listed twice; remove one", twice.name))
        } else if let Some(node) = nodes.iter().find(|node| needs_tls && is_exposed(node)) {
            let problem = format!("the credentials would be sent to {} over plain HTTP", node.name);
            (
                KurrentDbErrorKind::PlainHttp,
                format!("{problem}; use https://, or set `allow_http`. For an insecure node, remove the user"),
            )
        } else {
            return Ok(nodes);
        };
        Err(KurrentDbError::new(kind, "nodes", message))
    }
}

/// Returns whether credentials for this address need `allow_http`.
#[doc(hidden)]
pub fn exposes_credentials(address: &str) -> bool {
    Node::parse(address).is_ok_and(|node| is_exposed(&node))
}

/// Parses the name of a node as alerts show it, or its URL.
fn parse_removed(text: &str) -> Result<Address, KurrentDbError> {
    let url = if text.contains("://") { text.to_owned() } else { format!("https://{text}") };
    Node::parse(&url).map(|node| node.address).map_err(|_| {
        // The text before `@` may be a password.
        let found = text.rsplit('@').next().unwrap_or_default().escape_debug();
        let message = format!("removed has the invalid address `{found}`; expected one such as `10.0.0.4:2113`");
        KurrentDbError::new(KurrentDbErrorKind::InvalidNode, "removed", message)
    })
}

impl fmt::Debug for KurrentDbBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Not the nodes: an invalid address may contain a password.
        let Self { name, cluster, .. } = self;
        f.debug_struct("KurrentDbBuilder").field("name", name).field("cluster", cluster).finish_non_exhaustive()
    }
}

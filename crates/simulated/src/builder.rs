use std::fmt;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;

use tidegate_base::{Clock, Random, SystemClock};
use tidegate_event::Name;

use crate::scenario::DEMO;
use crate::story::Story;
use crate::{Cluster, Recording, Scenario, SimulatedError, SimulatedErrorKind};

/// The scenario of 15 minutes takes 37.5 s.
const DEFAULT_SPEED: f64 = 24.0;
const MIN_SPEED: f64 = 0.1;
/// At a higher speed, the response times of a busy machine would open issues.
const MAX_SPEED: f64 = 120.0;
const SEED: u64 = 2_113;

/// A change of the nodes before the story begins.
pub(crate) type Setup = Box<dyn Fn(&tidegate_mock_kurrentdb::Cluster) + Send + Sync>;

/// A builder for a [`Cluster`].
#[must_use]
pub struct ClusterBuilder {
    pub(crate) cluster: Name,
    pub(crate) story: Story,
    pub(crate) speed: f64,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) random: Random,
    pub(crate) setup: Setup,
    pub(crate) seeds: Vec<SocketAddr>,
    pub(crate) physical_memory: Option<u64>,
}

impl ClusterBuilder {
    pub(crate) fn new() -> Self {
        Self {
            cluster: "simulated".into(),
            story: Story::Scenario(Scenario::overview()),
            speed: DEFAULT_SPEED,
            clock: Arc::new(SystemClock::new()),
            random: Random::seeded(SEED),
            setup: Box::new(|_| {}),
            seeds: Vec::new(),
            physical_memory: None,
        }
    }

    /// Sets the name of the cluster. Default: `simulated`.
    pub fn with_cluster(mut self, cluster: impl Into<Name>) -> Self {
        self.cluster = cluster.into();
        self
    }

    /// Sets a change of the nodes before the scenario begins.
    #[doc(hidden)]
    pub fn with_setup(mut self, setup: impl Fn(&tidegate_mock_kurrentdb::Cluster) + Send + Sync + 'static) -> Self {
        self.setup = Box::new(setup);
        self
    }

    /// Lets the source discover the nodes of a recording from `seeds`. The nodes listen on their recorded addresses,
    /// which must be local.
    #[doc(hidden)]
    pub fn with_discovery_from(mut self, seeds: Vec<SocketAddr>) -> Self {
        self.seeds = seeds;
        self
    }

    /// Sets the memory of each recorded node, in bytes.
    #[doc(hidden)]
    pub fn with_physical_memory(mut self, bytes: u64) -> Self {
        self.physical_memory = Some(bytes);
        self
    }

    /// Sets the scenario. Default: the [overview](Scenario::overview).
    pub fn with_scenario(mut self, scenario: Scenario) -> Self {
        self.story = Story::Scenario(scenario);
        self
    }

    /// Plays the endless scenario of `tidegate demo`, at the speed of the clock.
    #[doc(hidden)]
    pub fn with_demo(self) -> Self {
        self.with_cluster("orders").with_scenario(DEMO).with_speed(1.0)
    }

    /// Replays a recording instead of a scenario. Issues name the recorded nodes.
    pub fn with_recording(mut self, recording: Recording) -> Self {
        self.story = Story::Recording(Arc::new(recording));
        self
    }

    /// Sets the speed of the simulated time, from 0.1 to 120. Default: 24, so that the 15 minutes of the overview take
    /// 37.5 s.
    pub fn with_speed(mut self, speed: f64) -> Self {
        self.speed = speed;
        self
    }

    /// Sets the clock, which must be that of the router and move with tokio's timers. Default: the system clock.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Arc::new(clock);
        self
    }

    /// Sets the source of small random variations. All seeds open the same issues. Default: a fixed seed.
    pub fn with_random(mut self, random: Random) -> Self {
        self.random = random;
        self
    }

    /// Creates the cluster. Its nodes listen on free ports of 127.0.0.1.
    ///
    /// Start the router within 5 seconds. Otherwise, the texts of the last alerts may have times in the future.
    ///
    /// # Errors
    /// If the speed is out of range, the name of the cluster is empty, or no port is free.
    pub fn build(self) -> Result<Cluster, SimulatedError> {
        let speed = self.speed;
        // NaN is in no range.
        if !(MIN_SPEED..=MAX_SPEED).contains(&speed) {
            let context = format!(
                "speed is {speed}; it must be at least {MIN_SPEED} and at most {MAX_SPEED}, such as {DEFAULT_SPEED}"
            );
            return Err(SimulatedError::new(SimulatedErrorKind::InvalidSpeed, context));
        }
        if self.cluster.is_empty() {
            let context = "cluster is empty; name one, or leave it out";
            return Err(SimulatedError::new(SimulatedErrorKind::Missing, context));
        }
        listen(&self).and_then(|listeners| Cluster::new(self, listeners)).map_err(|error| {
            let context = format!("no free port for the simulated nodes: {error}");
            SimulatedError::new(SimulatedErrorKind::NoPort, context)
        })
    }
}

impl fmt::Debug for ClusterBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterBuilder")
            .field("cluster", &self.cluster)
            .field("speed", &self.speed)
            .finish_non_exhaustive()
    }
}

/// Binds a port for each node.
fn listen(ClusterBuilder { story, seeds, .. }: &ClusterBuilder) -> io::Result<Vec<TcpListener>> {
    if let Story::Recording(recording) = story
        && !seeds.is_empty()
    {
        return recording.nodes().iter().map(|node| TcpListener::bind(&**node)).collect();
    }
    let bind = |_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
    let mut listeners = (0..story.size()).map(bind).collect::<io::Result<Vec<_>>>()?;
    // Texts list nodes in the order of their names.
    listeners.sort_by_cached_key(|listener| listener.local_addr().map(|address| address.port()).ok());
    Ok(listeners)
}

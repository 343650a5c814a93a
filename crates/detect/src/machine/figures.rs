//! The load, memory and volumes of a node, as the KurrentDB source sends them in one sample.

use tidegate_event::Name;
use tidegate_event::internal::system;

/// The load, memory and volumes of a node, as its server reports them.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ServerFigures {
    /// Whether a host source measures the node. The figures then come with each response, instead of samples. Otherwise they
    /// come at first, and when the volumes change.
    pub is_fallback: bool,
    /// The configured number of physical cores.
    pub cores: Option<f64>,
    /// The load averages, in the order of [`LOAD`](Self::LOAD).
    pub load: [Option<f64>; 3],
    /// The memory.
    pub memory: ServerMemory,
    /// The database volume with its mount point. There are several while a former one cannot be ruled out.
    pub volumes: Vec<(Name, Usage)>,
}

impl ServerFigures {
    /// The name of its sample.
    pub const METRIC: &str = "tidegate.server_figures";
    /// The metrics of the load averages.
    pub const LOAD: [&str; 3] = [system::LOAD, "system.load.5m", "system.load.15m"];
}

/// The memory of a node in bytes, as its server reports it.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct ServerMemory {
    /// The values that count without a host source.
    pub usage: Option<Usage>,
    /// The available memory of the machine.
    pub free: Option<f64>,
    /// The limit of the garbage collector. The machine has at least that much.
    pub heap_limit: Option<f64>,
    /// The memory of the server's process, and the limit that its container would have.
    pub process: Option<Usage>,
    /// Whether the values show that the server has such a limit.
    pub is_limited: bool,
    /// Whether the limit is derived from that of the heap, because none is configured.
    pub is_limit_assumed: bool,
}

impl ServerMemory {
    /// The part of a node for the server's container, if a host source measures the machine.
    pub const CONTAINER: &str = "container";
    /// The part of a node for the machine, if a host source measures only its own control group.
    pub const MACHINE: &str = "machine";
    /// The share of the memory by which two figures for the same memory can differ.
    pub(crate) const TOLERANCE: f64 = 0.1;
}

/// The heap of a server in one response.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Heap {
    /// Its size, which includes garbage, and its limit.
    pub usage: Usage,
    /// The number of full collections since the server has started.
    pub collections: f64,
}

impl Heap {
    /// The name of its sample.
    pub const METRIC: &str = "tidegate.heap";
    /// The part of a node in its sample and its issue.
    pub const PART: &str = "heap";
}

/// The usage of a volume or of memory.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Usage {
    /// The used bytes.
    pub used: f64,
    /// The total bytes.
    pub size: f64,
}

impl Usage {
    /// Returns the free bytes.
    pub fn free(self) -> f64 {
        (self.size - self.used).max(0.0)
    }
}

//! The samples that the detectors for load, memory and disks read.

use chrono::{DateTime, Utc};

use crate::{EventError, Name, Resource, Sample, SampleKind};

/// The names of the metrics that the detectors for load, memory and disks read.
pub mod system {
    /// The number of physical cores.
    pub const CORES: &str = "system.cpu.physical.count";
    /// The one-minute load average.
    pub const LOAD: &str = "system.load.1m";
    /// The memory in bytes.
    pub const MEMORY_TOTAL: &str = "system.memory.total";
    /// The used memory in bytes, without the page cache.
    pub const MEMORY_USED: &str = "system.memory.used";
    /// The memory in bytes that is not used.
    pub const MEMORY_AVAILABLE: &str = "system.memory.available";
    /// The size of a volume in bytes.
    pub const VOLUME_SIZE: &str = "system.filesystem.size";
    /// The used bytes of a volume.
    pub const VOLUME_USED: &str = "system.filesystem.used";
}

/// The measurements of a node, under the names that the built-in detectors read.
///
/// ```
/// use tidegate_event::{Resource, Sample};
/// # let now = chrono::DateTime::UNIX_EPOCH;
///
/// let node = Resource::new().with_cluster("orders").with_node("node1:2113");
/// let [size, used] = Sample::volume(&node, "/data", 400 << 30, 500 << 30, now);
/// assert_eq!(used.value() / size.value(), 0.8);
/// ```
impl Sample {
    /// Creates `system.cpu.physical.count` and `system.load.1m`, the one-minute load average, for `core-load`.
    ///
    /// # Errors
    /// If `load` is not finite.
    pub fn load(node: &Resource, load: f64, physical_cores: u32, at: DateTime<Utc>) -> Result<[Self; 2], EventError> {
        let load = Self::new(system::LOAD, node.clone(), load, "1", at)?.with_kind(SampleKind::Gauge);
        Ok([gauge(system::CORES, node, physical_cores.into(), "1", at), load])
    }

    /// Creates `system.memory.total` and `system.memory.used`, in bytes, for `memory-usage`.
    ///
    /// `used` is the total minus the available memory, so it leaves out the page cache.
    pub fn memory(node: &Resource, used: u64, total: u64, at: DateTime<Utc>) -> [Self; 2] {
        [gauge(system::MEMORY_TOTAL, node, total, "By", at), gauge(system::MEMORY_USED, node, used, "By", at)]
    }

    /// Creates `system.filesystem.size` and `system.filesystem.used`, in bytes, for `disk-usage` and `disk-full-soon`.
    pub fn volume(node: &Resource, mount_point: impl Into<Name>, used: u64, size: u64, at: DateTime<Utc>) -> [Self; 2] {
        let volume = node.clone().with_part(mount_point);
        [gauge(system::VOLUME_SIZE, &volume, size, "By", at), gauge(system::VOLUME_USED, &volume, used, "By", at)]
    }
}

fn gauge(name: &str, resource: &Resource, value: u64, unit: &str, at: DateTime<Utc>) -> Sample {
    Sample::finite(name.into(), resource.clone(), value as f64, unit.into(), at).with_kind(SampleKind::Gauge)
}

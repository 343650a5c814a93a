//! A tidegate source for the machine it runs on: load, memory and disk space. Linux only.
//!
//! ```
//! # use tidegate_source::Source;
//! use std::time::Duration;
//!
//! use tidegate_source_host::Host;
//!
//! let host = Host::builder()
//!     .with_cluster("orders")
//!     .with_node("10.0.0.1:2113")
//!     .with_interval(Duration::from_secs(10))
//!     .with_volumes(["/var/lib/kurrentdb"])
//!     .build()?;
//! assert_eq!(host.name(), "host");
//!
//! // The configured resources, for `RouterBuilder::with_polled_source`.
//! let resources: Vec<String> = host.resources().iter().map(ToString::to_string).collect();
//! assert_eq!(
//!     resources,
//!     ["node 10.0.0.1:2113 of cluster orders", "/var/lib/kurrentdb on node 10.0.0.1:2113 of cluster orders"]
//! );
//! # Ok::<(), tidegate_source_host::HostError>(())
//! ```
//!
//! # Samples
//! The source measures once when it is opened and then at every interval (default: 10 s). The samples of one
//! measurement share a timestamp and an [`Intake`](tidegate_source::Intake). Samples of a volume have its mount point
//! as `part`.
//!
//! | sample | unit | read from |
//! |---|---|---|
//! | `system.load.1m`, `.5m`, `.15m` | `1` | `/proc/loadavg` |
//! | `system.cpu.physical.count` | `1` | `/sys/devices/system/cpu` |
//! | `system.memory.used`, `.total`, `.available` | `By` | `/proc/meminfo`, or the limit of the control group |
//! | `system.paging.used`, `.total` | `By` | `/proc/meminfo`, if the machine has swap space |
//! | `system.filesystem.used`, `.size` of each volume | `By` | `/proc/self/mountinfo` and `statvfs` |
//! | `system.filesystem.inode_usage` of each volume that counts its inodes | `1` | `statvfs` |
//! | `system.filesystem.missing` of each configured volume: 1 if it is unusable, else 0 | `1` | `/proc/self/mountinfo` and `statvfs` |
//!
//! - **Cores** are the physical cores that are online. Many virtual machines do not expose them; each logical core
//!   counts there. [`Host::basis`] reports this, and the source logs one warning.
//! - **Memory** in use is everything except the memory that the kernel reports as available and the ZFS cache above its
//!   minimum. In a container, the total is the smallest memory limit of the process's control group and its ancestors,
//!   and caches that the kernel could drop are not in use. If such a limit applies to the agent alone, such as
//!   `MemoryMax` in its systemd unit, disable this with [`HostBuilder::with_cgroup`]. Load and cores are always those of
//!   the whole machine.
//! - **Volumes** are the local filesystems that store data, each device once, at its shortest mount point. This
//!   excludes filesystems in memory, images that are always full (squashfs, iso9660), pseudo, network and read-only
//!   filesystems, and single files that are mounted. It includes the root of a container, such as an overlay, but no
//!   other volume on the same disk: one with the same size and, within 0.1 %, the same free space.
//!   [`HostBuilder::with_volumes`] selects other volumes, of any type.
//! - **Size** is the space that users can fill: used plus available, without the blocks reserved for root. In terms of
//!   `df -B1`, `system.filesystem.used` is `Used`, `system.filesystem.size` is `Used` + `Available`, and their ratio is
//!   `Use%` before rounding.
//!
//! # Failures
//! A value that cannot be read becomes a [`Gap`](tidegate_event::Signal::Gap) with the reason; the other samples are
//! sent. The resource of a gap is the volume, or the part `load`, `cpu`, `memory` or `filesystems` of the node. A gap
//! of the node itself would cover all of them. A volume that is not mounted is a gap once. If nothing can be read, the
//! stream ends with an error.
//!
//! A configured volume is unusable if it is not mounted, has turned read-only, or does not respond. It is then a gap at
//! most once, and `system.filesystem.missing_reason` has the label `reason` until it recovers.
//!
//! A volume that does not respond within 5 s (or the interval, if shorter) is a gap, and is queried again only after
//! the first query has returned. The query blocks a thread of the runtime. To exit while a volume hangs, end the
//! runtime with tokio's `Runtime::shutdown_timeout`.
//!
//! The source requires a tokio runtime with timers.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod basis;
mod builder;
mod cgroup;
mod cpu;
mod error;
mod faults;
mod filesystems;
mod host;
mod kernel_files;
mod measurement;
mod memory;
mod mounts;
mod volume_selection;
mod volumes;

pub use basis::Basis;
pub use builder::HostBuilder;
pub use error::{HostError, HostErrorKind};
pub use filesystems::{Filesystems, Space};
pub use host::Host;
pub use volumes::Volume;

use std::fmt;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tidegate_base::{Clock, SystemClock};
use tidegate_event::{Name, Resource};

use crate::filesystems::{Filesystems, LocalFilesystems};
use crate::host::Inner;
use crate::kernel_files::{KernelFiles, read};
use crate::volumes::FilesystemQueries;
use crate::{Host, HostError, HostErrorKind};

/// Frequent enough to detect a full disk soon after the two minutes that it must last, and cheap.
const INTERVAL: Duration = Duration::from_secs(10);

/// Builds a [`Host`]. [`build`](HostBuilder::build) validates all settings.
#[must_use]
pub struct HostBuilder {
    name: String,
    cluster: Option<Name>,
    node: Option<Name>,
    interval: Duration,
    volumes: Vec<String>,
    cgroup: bool,
    clock: Arc<dyn Clock>,
    files: KernelFiles,
    filesystems: Arc<dyn Filesystems>,
}

impl HostBuilder {
    pub(crate) fn new() -> Self {
        Self {
            name: "host".to_owned(),
            cluster: None,
            node: None,
            interval: INTERVAL,
            volumes: Vec::new(),
            cgroup: true,
            clock: Arc::new(SystemClock::new()),
            files: KernelFiles::default(),
            filesystems: Arc::new(LocalFilesystems),
        }
    }

    /// Sets the name of the source, unique within a router. Default: `host`.
    pub fn with_name(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Sets the cluster to which this machine belongs. Default: none.
    pub fn with_cluster(mut self, cluster: impl Into<Name>) -> Self {
        self.cluster = Some(cluster.into());
        self
    }

    /// Sets the name of this node, the same as in other sources. Default: the host name.
    pub fn with_node(mut self, node: impl Into<Name>) -> Self {
        self.node = Some(node.into());
        self
    }

    /// Sets the time between two measurements. Default: 10 s.
    pub fn with_interval(mut self, interval: Duration) -> Self {
        self.interval = interval;
        self
    }

    /// Sets the mount points to monitor, of any filesystem type. Those that are not mounted are reported as missing.
    /// Default, also for an empty list: all local filesystems that store data.
    pub fn with_volumes(mut self, volumes: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.volumes = volumes.into_iter().map(Into::into).collect();
        self
    }

    /// Sets whether the memory limit of the process's control group is the total memory, as in a container. Use `false`
    /// if the limit applies to this process alone. Default: `true`.
    pub fn with_cgroup(mut self, cgroup: bool) -> Self {
        self.cgroup = cgroup;
        self
    }

    /// Sets the clock for the timestamps of samples. Default: the system clock.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Arc::new(clock);
        self
    }

    /// Sets the folder of the kernel's process information, for tests. Default: `/proc`.
    pub fn with_proc_root(mut self, root: impl Into<PathBuf>) -> Self {
        self.files.proc = root.into();
        self
    }

    /// Sets the folder of the kernel's device and control group information, for tests. Default: `/sys`.
    pub fn with_sys_root(mut self, root: impl Into<PathBuf>) -> Self {
        self.files.sys = root.into();
        self
    }

    /// Sets the implementation that queries filesystems, for tests. Default: the operating system.
    pub fn with_filesystems(mut self, filesystems: impl Filesystems + 'static) -> Self {
        self.filesystems = Arc::new(filesystems);
        self
    }

    /// Builds the source. Reads the host name if no node name is set.
    ///
    /// # Errors
    /// If a name is empty, the interval is zero, a volume is not an absolute path or contains `..`, or the host name is
    /// needed and cannot be read.
    pub fn build(self) -> Result<Host, HostError> {
        self.check()?;
        let volumes = mount_points(&self.volumes)?;
        let node = match &self.node {
            Some(node) => node.clone(),
            None => host_name(&self.files)?,
        };
        Ok(Host::new(Inner {
            name: self.name,
            node: Resource { cluster: self.cluster, node: Some(node), part: None },
            interval: self.interval,
            volumes,
            cgroup: self.cgroup,
            clock: self.clock,
            files: self.files,
            queries: FilesystemQueries::new(self.filesystems, self.interval),
            warned_of_logical_cores: AtomicBool::new(false),
            warned_of_shared_limit: AtomicBool::new(false),
        }))
    }

    fn check(&self) -> Result<(), HostError> {
        let is_empty = |name: &Option<Name>| name.as_ref().is_some_and(|name| name.is_empty());
        let message = if self.name.is_empty() {
            "name is empty; set one, such as `host`"
        } else if is_empty(&self.cluster) {
            "cluster is empty; set a name or leave it out"
        } else if is_empty(&self.node) {
            "node is empty; set a name, or leave it out to use the host name"
        } else if self.interval.is_zero() {
            "interval is 0; set a longer one, such as 10 s"
        } else {
            return Ok(());
        };
        Err(HostError::new(HostErrorKind::Missing, message))
    }
}

/// Returns each of `volumes` once, spelled as the kernel does: without a trailing or repeated slash.
fn mount_points(volumes: &[String]) -> Result<Vec<Name>, HostError> {
    let mut points: Vec<Name> = Vec::new();
    for volume in volumes {
        let path = Path::new(volume);
        if !path.has_root() || path.components().any(|component| component == Component::ParentDir) {
            let message =
                format!("volume {volume:?} is not an absolute path without `..`, such as `/var/lib/kurrentdb`");
            return Err(HostError::new(HostErrorKind::InvalidVolume, message));
        }
        let point: Name = path.components().collect::<PathBuf>().to_string_lossy().into();
        if !points.contains(&point) {
            points.push(point);
        }
    }
    Ok(points)
}

fn host_name(files: &KernelFiles) -> Result<Name, HostError> {
    let name = read(&files.proc("sys/kernel/hostname"));
    let reason = match name.as_ref().map(|name| name.trim()) {
        Ok(name) if !name.is_empty() => return Ok(name.into()),
        // `Host::open` rejects other systems with a clear message.
        _ if !cfg!(target_os = "linux") => return Ok("localhost".into()),
        Ok(_) => "the host name is empty",
        Err(reason) => reason,
    };
    Err(HostError::new(HostErrorKind::Unnamed, format!("node is not set and has no default: {reason}; set a name")))
}

impl fmt::Debug for HostBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HostBuilder").field("name", &self.name).field("node", &self.node).finish_non_exhaustive()
    }
}

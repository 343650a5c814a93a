use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use tidegate_event::{Name, Resource};
use tokio::task::AbortHandle;
use tokio::time::{Instant, timeout_at};

use crate::filesystems::{Filesystems, Space};
use crate::mounts::Mount;
use crate::volume_selection::{self, MonitoredVolume};

/// The time limit for queries about a volume, unless the measurement interval is shorter.
const TIMEOUT: Duration = Duration::from_secs(5);

/// A volume that a [`Host`](crate::Host) monitors.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Volume {
    /// The resource of its samples; its `part` is the mount point.
    pub resource: Resource,
    /// The filesystem type, such as `ext4`, or the reason why the volume cannot be measured.
    pub filesystem: Result<Name, String>,
}

/// The result of measuring a volume.
pub(crate) type VolumeReading = Result<Usage, Failure>;

/// The space of a volume, and the used share of its inodes.
pub(crate) struct Usage {
    pub(crate) space: Space,
    pub(crate) inodes: Option<f64>,
}

/// The reason why a volume has no [`Usage`].
pub(crate) enum Failure {
    TimedOut(String),
    /// The filesystem has returned an error, as a share does without its server.
    Filesystem(String),
    /// No sign of a failing filesystem, such as a missing permission.
    Other(String),
}

impl Failure {
    pub(crate) fn into_reason(self) -> String {
        match self {
            Self::TimedOut(reason) | Self::Filesystem(reason) | Self::Other(reason) => reason,
        }
    }
}

/// Queries filesystems with a timeout. A filesystem that hangs blocks one thread and delays no other query.
pub(crate) struct FilesystemQueries {
    filesystems: Arc<dyn Filesystems>,
    timeout: Duration,
    /// Queries that timed out, by mount point. Most are still blocked.
    timed_out: Mutex<HashMap<PathBuf, AbortHandle>>,
}

impl FilesystemQueries {
    pub(crate) fn new(filesystems: Arc<dyn Filesystems>, interval: Duration) -> Self {
        Self { filesystems, timeout: TIMEOUT.min(interval), timed_out: Mutex::default() }
    }

    /// Returns the local filesystems that store data, each once, at its shortest mount point that is a folder.
    pub(crate) async fn local_volumes(&self, mounts: &[Mount]) -> Vec<MonitoredVolume> {
        let deadline = Instant::now() + self.timeout;
        let devices = volume_selection::local_devices(mounts);
        let volumes = devices.into_iter().map(|mounts| self.first_folder(mounts, deadline));
        let mut volumes: Vec<MonitoredVolume> = join_all(volumes).await.into_iter().flatten().collect();
        volumes.sort_by(|one, other| one.name.cmp(&other.name));
        volumes
    }

    /// Returns the first of `mounts` that is a folder, or that does not respond, or else one that the agent may not enter.
    async fn first_folder(&self, mounts: Vec<&Mount>, deadline: Instant) -> Option<MonitoredVolume> {
        for &mount in &mounts {
            let name = mount.point.to_string_lossy().into();
            match self.query(&mount.point, deadline, |filesystems, point| filesystems.is_folder(point)).await {
                Ok(true) => return Some(MonitoredVolume { name, mount: Ok(mount.clone()), is_mounted: None }),
                Ok(false) => {}
                Err(failure) => {
                    return Some(MonitoredVolume { name, mount: Err(failure.into_reason()), is_mounted: None });
                }
            }
        }
        let mount = *mounts.first()?;
        let space = self.query(&mount.point, deadline, |filesystems, point| filesystems.space(point)).await.ok()?;
        let name = mount.point.to_string_lossy().into();
        let is_denied = space.is_err_and(|error| error.kind() == ErrorKind::PermissionDenied);
        is_denied.then(|| MonitoredVolume { name, mount: Ok(mount.clone()), is_mounted: None })
    }

    /// Returns the volumes at the configured mount points, mounted or not.
    pub(crate) async fn configured_volumes(&self, mounts: &[Mount], points: &[Name]) -> Vec<MonitoredVolume> {
        let deadline = Instant::now() + self.timeout;
        let find = async |name: &Name| {
            let point = Path::new(&**name);
            if let Some(mount) = volume_selection::mounted_at(mounts, point) {
                return MonitoredVolume { name: name.clone(), mount: Ok(mount.clone()), is_mounted: Some(true) };
            }
            let target = self.query(point, deadline, |filesystems, point| filesystems.target(point)).await;
            let reason = volume_selection::reason_not_mounted(mounts, point, target.ok().flatten().as_deref());
            MonitoredVolume { name: name.clone(), mount: Err(reason), is_mounted: Some(false) }
        };
        join_all(points.iter().map(find)).await
    }

    /// Returns the usage of each of `volumes`, in the same order.
    pub(crate) async fn readings(&self, volumes: &[MonitoredVolume]) -> Vec<VolumeReading> {
        let deadline = Instant::now() + self.timeout;
        join_all(volumes.iter().map(|volume| self.reading(volume, deadline))).await
    }

    async fn reading(&self, volume: &MonitoredVolume, deadline: Instant) -> VolumeReading {
        let mount = volume.mount.as_ref().map_err(|reason| Failure::Other(reason.clone()))?;
        let point = mount.point.display();
        match self.query(&mount.point, deadline, read_usage).await? {
            Ok(usage) if usage.space.size() == 0 => {
                Err(Failure::Other(format!("the {} filesystem at {point} reports a size of 0", mount.kind)))
            }
            Ok(usage) => Ok(usage),
            Err(error) => {
                let reason =
                    format!("cannot read the disk space of {point}: {}", tidegate_base::error::describe(&error));
                match error.kind() {
                    ErrorKind::PermissionDenied | ErrorKind::NotFound | ErrorKind::Unsupported => {
                        Err(Failure::Other(reason))
                    }
                    _ => Err(Failure::Filesystem(reason)),
                }
            }
        }
    }

    /// Runs `query` on a thread for blocking work, unless an earlier query about `point` is still blocked.
    async fn query<T: Send + 'static>(
        &self,
        point: &Path,
        deadline: Instant,
        query: impl FnOnce(&dyn Filesystems, &Path) -> T + Send + 'static,
    ) -> Result<T, Failure> {
        if self.is_blocked(point) {
            return Err(Failure::TimedOut(format!("the filesystem at {} is still not responding", point.display())));
        }
        let (filesystems, path) = (Arc::clone(&self.filesystems), point.to_owned());
        let mut task = tokio::task::spawn_blocking(move || query(&*filesystems, &path));
        let Ok(result) = timeout_at(deadline, &mut task).await else {
            let mut timed_out = self.timed_out.lock().unwrap_or_else(PoisonError::into_inner);
            timed_out.insert(point.to_owned(), task.abort_handle());
            let reason = format!("the filesystem at {} did not respond within {:?}", point.display(), self.timeout);
            return Err(Failure::TimedOut(reason));
        };
        result.map_err(|error| Failure::Other(format!("cannot query the filesystem at {}: {error}", point.display())))
    }

    fn is_blocked(&self, point: &Path) -> bool {
        let mut timed_out = self.timed_out.lock().unwrap_or_else(PoisonError::into_inner);
        timed_out.retain(|_, task| !task.is_finished());
        timed_out.contains_key(point)
    }
}

fn read_usage(filesystems: &dyn Filesystems, point: &Path) -> io::Result<Usage> {
    let space = filesystems.space(point)?;
    Ok(Usage { space, inodes: filesystems.inode_usage(point) })
}

use std::collections::HashMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use tidegate_event::{Name, Resource};
use tokio::task::AbortHandle;
use tokio::time::{Instant, timeout_at};

use crate::filesystems::{Filesystems, Space};
use crate::kernel_files::Measured;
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
                Err(reason) => return Some(MonitoredVolume { name, mount: Err(reason), is_mounted: None }),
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

    /// Returns the space of each of `volumes`, in the same order.
    pub(crate) async fn spaces(&self, volumes: &[MonitoredVolume]) -> Vec<Measured<Space>> {
        let deadline = Instant::now() + self.timeout;
        join_all(volumes.iter().map(|volume| self.space(volume, deadline))).await
    }

    async fn space(&self, volume: &MonitoredVolume, deadline: Instant) -> Measured<Space> {
        let mount = volume.mount.as_ref().map_err(Clone::clone)?;
        let point = mount.point.display();
        match self.query(&mount.point, deadline, |filesystems, point| filesystems.space(point)).await? {
            Ok(space) if space.size() == 0 => {
                Err(format!("the {} filesystem at {point} reports a size of 0", mount.kind))
            }
            Ok(space) => Ok(space),
            Err(error) => {
                Err(format!("cannot read the disk space of {point}: {}", tidegate_base::error::describe(&error)))
            }
        }
    }

    /// Runs `query` on a thread for blocking work, unless an earlier query about `point` is still blocked.
    async fn query<T: Send + 'static>(
        &self,
        point: &Path,
        deadline: Instant,
        query: impl FnOnce(&dyn Filesystems, &Path) -> T + Send + 'static,
    ) -> Measured<T> {
        if self.is_blocked(point) {
            return Err(format!("the filesystem at {} is still not responding", point.display()));
        }
        let (filesystems, path) = (Arc::clone(&self.filesystems), point.to_owned());
        let mut task = tokio::task::spawn_blocking(move || query(&*filesystems, &path));
        let Ok(result) = timeout_at(deadline, &mut task).await else {
            let mut timed_out = self.timed_out.lock().unwrap_or_else(PoisonError::into_inner);
            timed_out.insert(point.to_owned(), task.abort_handle());
            return Err(format!("the filesystem at {} did not respond within {:?}", point.display(), self.timeout));
        };
        result.map_err(|error| format!("cannot query the filesystem at {}: {error}", point.display()))
    }

    fn is_blocked(&self, point: &Path) -> bool {
        let mut timed_out = self.timed_out.lock().unwrap_or_else(PoisonError::into_inner);
        timed_out.retain(|_, task| !task.is_finished());
        timed_out.contains_key(point)
    }
}

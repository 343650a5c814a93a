use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use tidegate_base::Clock;
use tidegate_event::{Cursor, Name, Resource, Signal};
use tidegate_source::{Intake, Source, SourceError, SourceErrorKind};
use tokio::time::MissedTickBehavior;

use crate::kernel_files::{KernelFiles, Measured};
use crate::measurement::{Meter, spawn_blocking};
use crate::mounts::Mount;
use crate::volume_selection::{self, MonitoredVolume};
use crate::volumes::{FilesystemQueries, VolumeReading};
use crate::{Basis, HostBuilder, Volume, mounts};

/// A source that measures load, memory and disk space of this machine. Cheap to clone.
///
/// It ignores acks: a lost measurement is replaced by the next one. Its cursor lists the configured volumes that have
/// been writable.
#[derive(Clone)]
pub struct Host {
    inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) name: String,
    pub(crate) node: Resource,
    pub(crate) interval: Duration,
    /// The configured mount points. Empty: all local filesystems.
    pub(crate) volumes: Vec<Name>,
    pub(crate) cgroup: bool,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) files: KernelFiles,
    pub(crate) queries: FilesystemQueries,
    pub(crate) warned_of_logical_cores: AtomicBool,
    pub(crate) warned_of_shared_limit: AtomicBool,
}

impl Host {
    /// Returns a builder with default settings.
    pub fn builder() -> HostBuilder {
        HostBuilder::new()
    }

    pub(crate) fn new(inner: Inner) -> Self {
        Self { inner: Arc::new(inner) }
    }

    /// Returns the time between two measurements.
    pub fn interval(&self) -> Duration {
        self.inner.interval
    }

    /// Returns the node that this machine is.
    pub fn node(&self) -> &Resource {
        &self.inner.node
    }

    /// Returns the configured resources: the node and each volume of [`HostBuilder::with_volumes`]. The router closes
    /// issues of resources that are no longer configured.
    pub fn resources(&self) -> Vec<Resource> {
        let volumes = self.inner.volumes.iter().map(|name| self.node().clone().with_part(name.clone()));
        std::iter::once(self.node().clone()).chain(volumes).collect()
    }

    /// Returns the monitored volumes: the configured ones in their order, or all local ones by mount point. Includes
    /// volumes that do not respond, for which this waits up to 5 s (or the interval, if shorter).
    ///
    /// # Errors
    /// [`SourceErrorKind::Misconfigured`] on systems other than Linux; [`SourceErrorKind::Unreachable`] if the list of
    /// mounts cannot be read.
    pub async fn volumes(&self) -> Result<Vec<Volume>, SourceError> {
        check_system(std::env::consts::OS)?;
        let inner = Arc::clone(&self.inner);
        let mounts = spawn_blocking(move || mounts::mounts(&inner.files)).await?;
        let volumes = self.inner.measure_volumes(mounts).await;
        let volumes = volumes.map_err(|reason| SourceError::new(SourceErrorKind::Unreachable, reason))?;
        let volume = |(MonitoredVolume { name, mount, .. }, _)| Volume {
            resource: self.node().clone().with_part(name),
            filesystem: mount.map(|mount| mount.kind.into()),
        };
        Ok(volumes.into_iter().map(volume).collect())
    }

    /// Measures once and returns the signals that the stream would emit. Works whether the source is open or not.
    ///
    /// # Errors
    /// [`SourceErrorKind::Misconfigured`] on systems other than Linux; [`SourceErrorKind::Unreachable`] if nothing can
    /// be read.
    pub async fn measure(&self) -> Result<Vec<Signal>, SourceError> {
        check_system(std::env::consts::OS)?;
        Meter::new(Arc::clone(&self.inner), None).measure().await
    }

    /// Returns whether cores and memory are measured in an unusual way. Values that cannot be read count as usual.
    ///
    /// # Errors
    /// [`SourceErrorKind::Misconfigured`] on systems other than Linux.
    pub async fn basis(&self) -> Result<Basis, SourceError> {
        check_system(std::env::consts::OS)?;
        let inner = Arc::clone(&self.inner);
        spawn_blocking(move || Basis::read(&inner.files, inner.cgroup)).await
    }
}

impl Inner {
    /// Returns the volumes to monitor and their space. Configured volumes are included even if the mounts are unreadable.
    pub(crate) async fn measure_volumes(
        &self,
        mounts: Measured<Vec<Mount>>,
    ) -> Measured<Vec<(MonitoredVolume, VolumeReading)>> {
        let volumes = match mounts {
            mounts if self.volumes.is_empty() => self.queries.local_volumes(&mounts?).await,
            Ok(mounts) => self.queries.configured_volumes(&mounts, &self.volumes).await,
            Err(reason) => {
                let unknown =
                    |name: &Name| MonitoredVolume { name: name.clone(), mount: Err(reason.clone()), is_mounted: None };
                self.volumes.iter().map(unknown).collect()
            }
        };
        let readings = self.queries.readings(&volumes).await;
        let mut volumes = volumes.into_iter().zip(readings).collect();
        if self.volumes.is_empty() {
            volume_selection::remove_volumes_on_root_disk(&mut volumes);
        }
        Ok(volumes)
    }

    /// Logs one warning that the core count is of logical cores.
    pub(crate) fn warn_of_logical_cores(&self) {
        if !self.warned_of_logical_cores.swap(true, Ordering::Relaxed) {
            tracing::warn!(source = %self.name, "this machine does not expose its physical cores; counting logical cores");
        }
    }

    /// Logs one warning that the used memory lacks that of the other containers with the same limit.
    pub(crate) fn warn_of_shared_limit(&self) {
        if !self.warned_of_shared_limit.swap(true, Ordering::Relaxed) {
            tracing::warn!(source = %self.name,
                "the memory limit is that of a pod or task, but only this container's usage is visible, so `memory-usage` can \
                 miss a full pod; set a limit on the container, or `cgroup = false` to measure the machine");
        }
    }
}

#[async_trait]
impl Source for Host {
    fn name(&self) -> &str {
        &self.inner.name
    }

    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        check_system(std::env::consts::OS)?;
        self.inner.files.check_readable()?;
        let mut interval = tokio::time::interval(self.inner.interval);
        // Catching up on missed ticks would measure the same moment several times.
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let meter = Meter::new(Arc::clone(&self.inner), from.as_ref());
        let next = |state: Option<_>| async move {
            let (mut interval, mut meter): (tokio::time::Interval, Meter) = state?;
            interval.tick().await;
            match meter.measure().await {
                Ok(signals) => {
                    let mut intake = Intake::new(signals);
                    intake.cursor = meter.take_cursor();
                    Some((Ok(intake), Some((interval, meter))))
                }
                Err(error) => Some((Err(error), None)),
            }
        };
        Ok(stream::unfold(Some((interval, meter)), next).boxed())
    }
}

fn check_system(system: &str) -> Result<(), SourceError> {
    if system == "linux" {
        return Ok(());
    }
    let context = format!("the host source supports Linux only, and this machine runs {system}");
    Err(SourceError::new(SourceErrorKind::Misconfigured, context))
}

impl fmt::Debug for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Inner { name, node, .. } = &*self.inner;
        f.debug_struct("Host").field("name", name).field("node", &node.to_string()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_other_systems() {
        assert!(check_system("linux").is_ok());
        let error = check_system("macos").expect_err("an unsupported system");
        assert_eq!(error.kind(), SourceErrorKind::Misconfigured);
        let expected = "the host source supports Linux only, and this machine runs macos: misconfigured";
        assert_eq!(error.to_string(), expected);
    }
}

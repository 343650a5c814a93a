//! Takes measurements and turns them into signals.

use std::collections::BTreeSet;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::internal::system;
use tidegate_event::{Cursor, Name, Resource, Sample, Signal};
use tidegate_source::{SourceError, SourceErrorKind};

use crate::cpu::{self, Cores};
use crate::faults::Faults;
use crate::host::Inner;
use crate::kernel_files::Measured;
use crate::memory::{self, Memory};
use crate::mounts::{self, Mount};
use crate::volume_selection::{MonitoredVolume, read_only_points};
use crate::volumes::{Usage, VolumeReading};

/// Measures repeatedly, and reports volumes that have disappeared since the measurement before.
pub(crate) struct Meter {
    host: Arc<Inner>,
    known_volumes: BTreeSet<Name>,
    /// The configured volumes that were not mounted or not responding at the measurement before.
    missing_volumes: BTreeSet<Name>,
    /// The list of volumes that was sent last.
    listed_volumes: Option<BTreeSet<Name>>,
    faults: Faults,
}

struct KernelValues {
    load: Measured<[f64; 3]>,
    cores: Measured<Cores>,
    memory: Measured<Memory>,
    mounts: Measured<Vec<Mount>>,
}

impl Meter {
    pub(crate) fn new(host: Arc<Inner>, cursor: Option<&Cursor>) -> Self {
        let faults = Faults::new(&host.volumes, cursor);
        Self { host, known_volumes: BTreeSet::new(), missing_volumes: BTreeSet::new(), listed_volumes: None, faults }
    }

    /// Returns the cursor of the source if it has changed.
    pub(crate) fn take_cursor(&mut self) -> Option<Cursor> {
        self.faults.take_cursor()
    }

    pub(crate) async fn measure(&mut self) -> Result<Vec<Signal>, SourceError> {
        let at = self.host.clock.system_time();
        let values = read_kernel_values(&self.host).await?;
        if matches!(values.cores, Ok(Cores::Logical(_))) {
            self.host.warn_of_logical_cores();
        }
        if values.memory.as_ref().is_ok_and(|memory| memory.is_shared) {
            self.host.warn_of_shared_limit();
        }
        let node = self.host.node.clone();
        let mut signals = Signals { node: &node, at, list: Vec::new() };
        signals.add_cores(values.cores);
        signals.add_load(values.load);
        signals.add_memory(values.memory);
        // The kernel makes a volume read-only after an error. That is no recovery, so it stays in the list.
        let mounts = values.mounts.as_ref().ok().filter(|_| self.host.volumes.is_empty());
        let read_only = mounts.map(|mounts| read_only_points(mounts)).unwrap_or_default();
        let volumes = self.host.measure_volumes(values.mounts).await;
        match volumes {
            Ok(volumes) => {
                let mounted = volumes.iter().filter(|(volume, _)| volume.is_mounted != Some(false));
                let listed = mounted.map(|(volume, _)| volume.name.clone()).chain(read_only.iter().cloned()).collect();
                let names: BTreeSet<Name> = volumes.iter().map(|(volume, _)| volume.name.clone()).collect();
                for name in self.known_volumes.difference(&names) {
                    let state = if read_only.contains(name) { "read-only" } else { "no longer mounted" };
                    signals.add_gap(name.clone(), format!("{name} is {state}"));
                }
                // The gap of a volume that has turned read-only is repeated, so that its coverage stays lost.
                self.known_volumes.retain(|name| read_only.contains(name));
                self.known_volumes.extend(names);
                for (volume, reading) in volumes {
                    self.report_volume(&volume, reading, &mut signals);
                }
                if self.listed_volumes.as_ref() != Some(&listed) {
                    signals.add_list(&listed);
                    self.listed_volumes = Some(listed);
                }
            }
            Err(reason) => {
                signals.add_gap("filesystems", reason.clone());
                for name in &self.known_volumes {
                    signals.add_gap(name.clone(), reason.clone());
                }
            }
        }
        Ok(signals.list)
    }

    fn report_volume(&mut self, volume: &MonitoredVolume, reading: VolumeReading, signals: &mut Signals<'_>) {
        let name = &volume.name;
        let is_checked = volume.is_mounted.is_some();
        let fault = if is_checked { self.faults.check(volume, &reading) } else { None };
        let was_missing = self.missing_volumes.remove(name);
        if fault.is_some() && reading.is_err() {
            self.missing_volumes.insert(name.clone());
        }
        if is_checked && fault.is_none() {
            signals.add_missing(name, None);
        }
        match reading {
            Ok(mut usage) => {
                // A volume that is meant to be read-only needs no free inodes, and an image has none.
                if fault.is_none() && volume.mount.as_ref().is_ok_and(|mount| mount.read_only) {
                    usage.inodes = None;
                }
                signals.add_usage(name, &usage);
            }
            // Detectors start again after a gap, so a fault has only one.
            Err(_) if was_missing && fault.is_some() => {}
            Err(failure) => signals.add_gap(name.clone(), failure.into_reason()),
        }
        if fault.is_some() {
            signals.add_missing(name, fault);
        }
    }
}

async fn read_kernel_values(host: &Arc<Inner>) -> Result<KernelValues, SourceError> {
    let host = Arc::clone(host);
    let read = move || {
        host.files.check_readable()?;
        let mounts = mounts::mounts(&host.files);
        Ok(KernelValues {
            load: cpu::load_averages(&host.files),
            cores: cpu::online_cores(&host.files, mounts.as_deref().unwrap_or_default()),
            memory: memory::memory(&host.files, host.cgroup),
            mounts,
        })
    };
    spawn_blocking(read).await?
}

pub(crate) async fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, SourceError> {
    let failed = |error| SourceError::new(SourceErrorKind::Unreachable, "measuring this machine").with_source(error);
    tokio::task::spawn_blocking(work).await.map_err(failed)
}

/// The signals of one measurement.
struct Signals<'a> {
    node: &'a Resource,
    at: DateTime<Utc>,
    list: Vec<Signal>,
}

impl Signals<'_> {
    fn add_cores(&mut self, cores: Measured<Cores>) {
        match cores {
            Ok(Cores::Physical(count) | Cores::Logical(count)) => {
                self.add_sample(system::CORES, None, count as f64, "1");
            }
            Err(reason) => self.add_gap("cpu", reason),
        }
    }

    fn add_load(&mut self, load: Measured<[f64; 3]>) {
        match load {
            Ok([one, five, fifteen]) => {
                self.add_sample(system::LOAD, None, one, "1");
                self.add_sample("system.load.5m", None, five, "1");
                self.add_sample("system.load.15m", None, fifteen, "1");
            }
            Err(reason) => self.add_gap("load", reason),
        }
    }

    fn add_memory(&mut self, memory: Measured<Memory>) {
        let memory = match memory {
            Ok(memory) => memory,
            Err(reason) => return self.add_gap("memory", reason),
        };
        self.add_bytes(system::MEMORY_TOTAL, None, memory.total);
        self.add_bytes(system::MEMORY_USED, None, memory.used);
        self.add_bytes(system::MEMORY_AVAILABLE, None, memory.total.saturating_sub(memory.used));
        if let Some(swap) = memory.swap {
            self.add_bytes("system.paging.total", None, swap.total);
            self.add_bytes("system.paging.used", None, swap.used);
        }
    }

    fn add_usage(&mut self, volume: &Name, usage: &Usage) {
        // The inodes come first, because `disk-usage` decides when it receives the bytes.
        if let Some(share) = usage.inodes {
            self.add_sample("system.filesystem.inode_usage", Some(volume), share, "1");
        }
        self.add_bytes(system::VOLUME_SIZE, Some(volume), usage.space.size());
        self.add_bytes(system::VOLUME_USED, Some(volume), usage.space.used());
    }

    /// Reports which volumes exist, so that the issues of the others close.
    fn add_list(&mut self, volumes: &BTreeSet<Name>) {
        for volume in volumes {
            self.add_sample("system.filesystem.listed", Some(volume), 1.0, "1");
        }
        self.add_sample("system.filesystem.count", None, volumes.len() as f64, "1");
    }

    /// Reports whether a configured volume is unusable, and the reason.
    fn add_missing(&mut self, volume: &Name, reason: Option<String>) {
        let value = if reason.is_some() { 1.0 } else { 0.0 };
        if let Some(reason) = reason {
            let labels = [("reason", reason)].into_iter().collect();
            let resource = self.node.clone().with_part(volume.clone());
            let sample = Sample::new("system.filesystem.missing_reason", resource, value, "1", self.at);
            self.list.extend(sample.ok().map(|sample| sample.with_labels(labels).into()));
        }
        self.add_sample("system.filesystem.missing", Some(volume), value, "1");
    }

    fn add_bytes(&mut self, name: &str, volume: Option<&Name>, bytes: u64) {
        self.add_sample(name, volume, bytes as f64, "By");
    }

    fn add_sample(&mut self, name: &str, volume: Option<&Name>, value: f64, unit: &str) {
        let mut resource = self.node.clone();
        resource.part = volume.cloned();
        // `Sample::new` fails for values that are not finite; all of these are counts or checked when read.
        self.list.extend(Sample::new(name, resource, value, unit, self.at).ok().map(Signal::from));
    }

    fn add_gap(&mut self, part: impl Into<Name>, why: String) {
        self.list.push(Signal::Gap { resource: self.node.clone().with_part(part), why });
    }
}

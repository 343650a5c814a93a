//! Tests of the host source on simulated machines (folders of kernel files) and on this one.

mod builder;
mod node_agent;
mod samples;
mod stream;
#[cfg(target_os = "linux")]
mod this_machine;
mod unusable;
mod volumes;

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, mpsc};

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Clock;
use tidegate_event::{Event, Signal};
use tidegate_source_host::{Filesystems, Host, HostBuilder, Space};

/// Returns the folder of a machine in `tests/fixtures`.
fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(name)
}

/// Copies a fixture, so that a test can change it.
fn copy(name: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    copy_folder(&fixture(name), folder.path());
    folder
}

fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a folder");
    for entry in fs::read_dir(from).expect("a fixture") {
        let entry = entry.expect("a file");
        if entry.path().is_dir() {
            copy_folder(&entry.path(), &to.join(entry.file_name()));
        } else {
            fs::copy(entry.path(), to.join(entry.file_name())).expect("copied");
        }
    }
}

/// Builds a host from the kernel files in `machine`. Its disks have the default [`SPACE`].
fn host(machine: &Path) -> HostBuilder {
    host_with_disks(machine, Disks::default())
}

fn host_with_disks(machine: &Path, disks: Disks) -> HostBuilder {
    Host::builder()
        .with_proc_root(machine.join("proc"))
        .with_sys_root(machine.join("sys"))
        .with_clock(TickingClock::default())
        .with_filesystems(disks)
}

/// A clock that advances by a second at every reading.
#[derive(Default)]
struct TickingClock(AtomicI64);

impl Clock for TickingClock {
    fn now(&self) -> DateTime<Utc> {
        DateTime::UNIX_EPOCH + TimeDelta::seconds(self.0.fetch_add(1, Ordering::Relaxed))
    }
}

type SpaceQuery = Box<dyn Fn() -> io::Result<Space> + Send>;

/// Simulated disks, by mount point.
#[derive(Clone, Default)]
struct Disks {
    /// Results other than [`SPACE`].
    spaces: Arc<Mutex<HashMap<PathBuf, SpaceQuery>>>,
    /// The queries for space so far.
    queried: Arc<Mutex<Vec<PathBuf>>>,
    /// Mount points at which `is_folder` hangs until the sender is dropped.
    hanging: Arc<Mutex<HashMap<PathBuf, mpsc::Receiver<()>>>>,
    links: Arc<Mutex<HashMap<PathBuf, PathBuf>>>,
    inode_usage: Option<f64>,
}

/// 1,000 blocks of 4 KiB, 400 of them in use and 100 reserved for root.
const SPACE: Space = Space { block_bytes: 4096, blocks: 1_000, free: 600, available: 500 };

impl Disks {
    fn set(&self, point: &str, space: impl Fn() -> io::Result<Space> + Send + 'static) {
        self.spaces.lock().expect("no panic").insert(point.into(), Box::new(space));
    }
}

impl Filesystems for Disks {
    fn space(&self, mount_point: &Path) -> io::Result<Space> {
        self.queried.lock().expect("no panic").push(mount_point.to_owned());
        let query = self.spaces.lock().expect("no panic").remove(mount_point);
        let Some(query) = query else { return Ok(SPACE) };
        // Not under the lock: it may hang.
        let space = query();
        self.spaces.lock().expect("no panic").entry(mount_point.to_owned()).or_insert(query);
        space
    }

    fn inode_usage(&self, _mount_point: &Path) -> Option<f64> {
        self.inode_usage
    }

    /// As in a container, where the mounts in `/etc` are single files.
    fn is_folder(&self, path: &Path) -> bool {
        let hanging = self.hanging.lock().expect("no panic").remove(path);
        if let Some(hanging) = hanging {
            let _ = hanging.recv();
        }
        !path.starts_with("/etc")
    }

    fn target(&self, path: &Path) -> Option<PathBuf> {
        self.links.lock().expect("no panic").get(path).cloned()
    }
}

/// The signals of one measurement. Keys are `name` or `name part` for samples, and `part` for gaps.
#[derive(Debug, Default, PartialEq)]
struct Measurement {
    samples: BTreeMap<String, f64>,
    units: BTreeMap<String, String>,
    gaps: BTreeMap<String, String>,
}

impl Measurement {
    fn new(signals: &[Signal]) -> Self {
        let mut measurement = Self::default();
        for signal in signals {
            match signal {
                Signal::Event(Event::Metric(sample)) => {
                    let part = sample.resource.part.as_ref().map(|part| format!(" {part}")).unwrap_or_default();
                    let name = format!("{}{part}", sample.name);
                    measurement.units.insert(name.clone(), sample.unit.to_string());
                    assert_eq!(measurement.samples.insert(name.clone(), sample.value()), None, "{name} twice");
                }
                Signal::Gap { resource, why } => {
                    let part = resource.part.as_ref().expect("a gap of a part").to_string();
                    assert_eq!(measurement.gaps.insert(part.clone(), why.clone()), None, "{part} twice");
                }
                other => panic!("neither sample nor gap: {other:?}"),
            }
        }
        measurement
    }

    fn value(&self, name: &str) -> Option<f64> {
        self.samples.get(name).copied()
    }

    /// Returns the mount points with samples.
    fn volumes(&self) -> Vec<&str> {
        self.samples.keys().filter_map(|name| name.strip_prefix("system.filesystem.used ")).collect()
    }

    fn gap(&self, part: &str) -> &str {
        self.gaps.get(part).map_or("", String::as_str)
    }
}

async fn measure(host: &Host) -> Measurement {
    Measurement::new(&host.measure().await.expect("something can be read"))
}

async fn build_and_measure(builder: HostBuilder) -> Measurement {
    measure(&builder.build().expect("valid settings")).await
}

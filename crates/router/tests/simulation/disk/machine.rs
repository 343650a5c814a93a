use std::fmt::{self, Debug};
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard};

use tidegate_base::Random;
use tidegate_store::StoreError;
use tidegate_store::disk::{DiskStep, File, Files, SimulatedDisk};
use tidegate_testkit::Crash;

use super::faults::Fault;
use tidegate_harness::simulation::stores::RandomStoreFaults;

/// The folders of the stores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Folder {
    Bulk,
    State,
}

/// How a process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    /// Keeps all written data.
    Kill,
    /// Loses any part of the data that was not synced.
    PowerLoss,
}

/// A machine with two folders. It counts the steps (file operations), lets some fail, and can end the process in a
/// given one. Clones are the same machine.
#[derive(Clone)]
pub(super) struct Machine {
    inner: Arc<Mutex<Inner>>,
}

#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
struct Inner {
    disks: [SimulatedDisk; 2],
    random: Random,
    fault: Option<Fault>,
    /// The number of the current process. The steps of earlier ones fail.
    process: u64,
    is_down: bool,
    steps: u64,
    /// The step in which the process ends.
    crash_at: Option<u64>,
    crash: Crash,
    random_faults: Option<RandomStoreFaults>,
    faults_paused: bool,
    /// The number of writes that still fail because the disk is full.
    full_for: u64,
    has_failed_sync: bool,
    is_opening: bool,
}

impl Machine {
    pub(super) fn new(random: &mut Random, fault: Option<Fault>) -> Self {
        let inner = Inner {
            disks: std::array::from_fn(|_| SimulatedDisk::seeded(random.below(u64::MAX))),
            random: random.fork(),
            fault,
            process: 0,
            is_down: false,
            steps: 0,
            crash_at: None,
            crash: Crash::never(),
            random_faults: None,
            faults_paused: false,
            full_for: 0,
            has_failed_sync: false,
            is_opening: false,
        };
        Self { inner: Arc::new(Mutex::new(inner)) }
    }

    /// Returns whether the process has ended in a step.
    pub(super) fn is_down(&self) -> bool {
        self.lock().is_down
    }

    /// Returns the number of processes so far.
    pub(super) fn processes(&self) -> u64 {
        self.lock().process
    }

    /// Ends the current process and starts another one, which ends in its step `crash_in`.
    pub(super) fn start(&self, end: End, faults: &RandomStoreFaults, crash_in: Option<u64>) {
        let mut inner = self.lock();
        for disk in &inner.disks {
            match end {
                End::Kill => disk.restart_after_kill(),
                End::PowerLoss => disk.restart_after_power_loss(),
            }
        }
        inner.has_failed_sync &= end == End::Kill;
        inner.is_opening = true;
        inner.is_down = false;
        inner.crash_at = crash_in.map(|step| inner.steps + step);
        inner.process += 1;
        inner.crash = Crash::never();
        inner.random_faults = Some(faults.clone());
    }

    /// Ends the process with `crash`, and triggers `crash` when the process ends in a step.
    pub(super) fn end_with(&self, crash: &Crash) {
        let mut inner = self.lock();
        (inner.crash, inner.is_opening) = (crash.clone(), false);
    }

    /// Returns whether a sync has failed since the last power loss. A start on a full disk cannot make that data durable, but
    /// the checks count all data that a start reads as confirmed.
    pub(super) fn has_failed_sync(&self) -> bool {
        self.lock().has_failed_sync
    }

    /// Lets the next `writes` fail for lack of space, also while faults are paused.
    pub(super) fn fill(&self, writes: u64) {
        self.lock().full_for = writes;
    }

    /// Pauses or resumes all faults and planned crashes.
    pub(super) fn pause_faults(&self, paused: bool) {
        self.lock().faults_paused = paused;
    }

    /// Returns a folder for the current process.
    pub(super) fn files(&self, folder: Folder) -> Arc<dyn Files> {
        let inner = self.lock();
        let disk = inner.disks[folder as usize].clone();
        let access = Access { machine: self.clone(), folder, process: inner.process };
        Arc::new(OpenFolder { access, disk })
    }

    pub(super) fn file_count(&self, folder: Folder) -> usize {
        self.lock().disks[folder as usize].names().len()
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no test panics here")
    }
}

/// The outcome of a step.
enum Outcome {
    Applied,
    Failed(ErrorKind),
    /// The process ends. The step is applied or not.
    Crashed(bool),
    /// Not applied, but reported as successful.
    Skipped,
}

/// The access of a process to a folder.
#[derive(Clone)]
struct Access {
    machine: Machine,
    folder: Folder,
    process: u64,
}

impl Access {
    /// Counts a step and returns its outcome.
    fn outcome(&self, step: DiskStep) -> io::Result<Outcome> {
        let mut inner = self.machine.lock();
        if inner.is_down || inner.process != self.process || inner.crash.is_tripped() {
            return Err(ended());
        }
        inner.steps += 1;
        if inner.crash_at.is_some_and(|crash_at| inner.steps >= crash_at) && !inner.faults_paused {
            inner.is_down = true;
            inner.crash.trip();
            return Ok(Outcome::Crashed(inner.random.one_in(2)));
        }
        if inner.fault.is_some_and(|fault| fault.skips(self.folder, step)) {
            return Ok(Outcome::Skipped);
        }
        if inner.full_for > 0 && matches!(step, DiskStep::Write | DiskStep::Length | DiskStep::Name) {
            inner.full_for -= 1;
            return Ok(Outcome::Failed(ErrorKind::StorageFull));
        }
        let random_faults = inner.random_faults.as_ref().filter(|_| !inner.faults_paused);
        if random_faults.is_some_and(|faults| faults.next_failure().is_some()) {
            let is_full = inner.random.one_in(2) && !matches!(step, DiskStep::Read | DiskStep::Sync);
            let is_full = is_full && !(inner.is_opening && inner.has_failed_sync);
            inner.has_failed_sync |= step == DiskStep::Sync;
            return Ok(Outcome::Failed(if is_full { ErrorKind::StorageFull } else { ErrorKind::Other }));
        }
        Ok(Outcome::Applied)
    }

    /// Runs `write`, unless the step has another outcome.
    fn write(&self, disk: &SimulatedDisk, step: DiskStep, write: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        match self.outcome(step)? {
            Outcome::Applied => write(),
            Outcome::Skipped => Ok(()),
            Outcome::Failed(kind) => {
                // The disk may apply a part of a failed step.
                disk.fail_next(step, kind);
                write()
            }
            Outcome::Crashed(is_applied) => {
                if is_applied {
                    let _ = write();
                }
                Err(ended())
            }
        }
    }

    /// Runs `read`, unless the step fails.
    fn read<T>(&self, step: DiskStep, read: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        match self.outcome(step)? {
            Outcome::Applied | Outcome::Skipped => read(),
            Outcome::Failed(kind) => Err(kind.into()),
            Outcome::Crashed(_) => Err(ended()),
        }
    }
}

fn ended() -> io::Error {
    io::Error::other("the process has ended")
}

struct OpenFolder {
    access: Access,
    disk: SimulatedDisk,
}

impl Debug for OpenFolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OpenFolder").field("folder", &self.access.folder).finish_non_exhaustive()
    }
}

impl Files for OpenFolder {
    fn list(&self) -> io::Result<Vec<String>> {
        self.access.read(DiskStep::Open, || self.disk.list())
    }

    fn open(&self, name: &str, create: bool) -> io::Result<Box<dyn File>> {
        let file = if create {
            let mut created = None;
            self.access.write(&self.disk, DiskStep::Name, || {
                created = Some(self.disk.open(name, true)?);
                Ok(())
            })?;
            created.ok_or_else(ended)?
        } else {
            self.access.read(DiskStep::Open, || self.disk.open(name, false))?
        };
        Ok(Box::new(OpenFile { access: self.access.clone(), disk: self.disk.clone(), file }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.access.write(&self.disk, DiskStep::Name, || self.disk.rename(from, to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        if !self.disk.names().iter().any(|existing| existing == name) {
            return Err(ErrorKind::NotFound.into());
        }
        self.access.write(&self.disk, DiskStep::Name, || self.disk.remove(name))
    }

    fn sync(&self) -> io::Result<()> {
        self.access.write(&self.disk, DiskStep::SyncNames, || self.disk.sync())
    }

    fn lock(&self) -> Result<Box<dyn Debug + Send + Sync>, StoreError> {
        Files::lock(&self.disk)
    }

    fn path(&self, name: &str) -> String {
        format!("{:?}/{name}", self.access.folder)
    }
}

struct OpenFile {
    access: Access,
    disk: SimulatedDisk,
    file: Box<dyn File>,
}

impl Debug for OpenFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.file.fmt(f)
    }
}

impl File for OpenFile {
    fn length(&self) -> io::Result<u64> {
        self.file.length()
    }

    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        self.access.read(DiskStep::Read, || self.file.read_at(into, offset))
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.access.write(&self.disk, DiskStep::Write, || self.file.write_at(bytes, offset))
    }

    fn allocate(&self, length: u64) -> io::Result<()> {
        self.access.write(&self.disk, DiskStep::Length, || self.file.allocate(length))
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.access.write(&self.disk, DiskStep::Length, || self.file.set_length(length))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.access.write(&self.disk, DiskStep::Sync, || self.file.sync_data())
    }
}

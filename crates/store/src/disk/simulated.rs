mod disk;

use std::fmt::{self, Debug};
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use self::disk::{Contents, Disk, Edit, Rename, without_power};
use super::{File, Files};
use crate::{StoreError, StoreErrorKind};

/// A file operation of a [`SimulatedDisk`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum DiskStep {
    /// Opening a file or listing the folder.
    Open,
    /// Reading from a file.
    Read,
    /// Writing to a file.
    Write,
    /// Reserving space or changing the length of a file.
    Length,
    /// Syncing a file.
    Sync,
    /// Creating, renaming or removing a file.
    Name,
    /// Syncing the folder.
    SyncNames,
}

/// A folder of files in memory that simulates power loss and I/O errors. Clones share the disk.
///
/// After a power loss, each unsynced sector and file name is there or not, depending on the seed. A failed write leaves
/// some of its sectors. After a failed sync, some of the data is on the disk; the rest can still be read, but never
/// becomes durable, as on a real disk.
#[derive(Debug, Clone)]
pub struct SimulatedDisk {
    disk: Arc<Mutex<Disk>>,
}

impl SimulatedDisk {
    /// Creates an empty disk. The seed decides which unsynced data survives a power loss.
    pub fn seeded(seed: u64) -> Self {
        Self { disk: Arc::new(Mutex::new(Disk::seeded(seed))) }
    }

    /// Returns the number of operations so far.
    pub fn steps(&self) -> u64 {
        self.lock().steps
    }

    /// Cuts the power during the operation after the next `steps` ones. That operation may still take effect. All later
    /// ones fail until [`restart_after_power_loss`](Self::restart_after_power_loss).
    pub fn lose_power_after(&self, steps: u64) {
        let mut disk = self.lock();
        disk.power_until = disk.steps.saturating_add(steps);
    }

    /// Returns whether the power is off.
    pub fn is_without_power(&self) -> bool {
        let disk = self.lock();
        disk.steps > disk.power_until
    }

    /// Restarts the machine: drops unsynced data depending on the seed, and all open files and locks.
    pub fn restart_after_power_loss(&self) {
        self.lock().lose_power();
    }

    /// Restarts the process, as after `kill -9`: keeps all written data, drops open files and locks.
    pub fn restart_after_kill(&self) {
        self.lock().restart();
    }

    /// Makes the next operation of this kind fail. Several calls make several operations fail.
    pub fn fail_next(&self, step: DiskStep, error: ErrorKind) {
        self.lock().faults.push_back((step, error));
    }

    /// Sets the size of the disk. Operations that need more fail like on a full disk.
    pub fn set_capacity(&self, bytes: u64) {
        self.lock().capacity = bytes;
    }

    /// Makes all operations but reading fail, or work again.
    pub fn set_read_only(&self, read_only: bool) {
        self.lock().refusal = read_only.then_some(ErrorKind::ReadOnlyFilesystem);
    }

    /// Makes all writes fail for lack of space, or work again. As on a copy-on-write file system, this includes writes that
    /// need no more space.
    pub fn set_full(&self, is_full: bool) {
        self.lock().refusal = is_full.then_some(ErrorKind::StorageFull);
    }

    /// Returns the number of open files.
    pub fn open_files(&self) -> usize {
        self.lock().open
    }

    /// Returns the names of all files, sorted.
    pub fn names(&self) -> Vec<String> {
        self.lock().names.keys().cloned().collect()
    }

    /// Returns the contents of a file; empty if it does not exist.
    pub fn contents(&self, name: &str) -> Vec<u8> {
        let disk = self.lock();
        disk.names.get(name).map(|file| disk.files[*file].bytes.clone()).unwrap_or_default()
    }

    /// Flips a bit of a file durably, as a failing disk does.
    pub fn flip(&self, name: &str, byte: usize, bit: u8) {
        let mut disk = self.lock();
        let Some(file) = disk.names.get(name).copied() else { return };
        let Contents { bytes, durable, .. } = &mut disk.files[file];
        for bytes in [bytes, durable] {
            if let Some(byte) = bytes.get_mut(byte) {
                *byte ^= 1 << (bit % 8);
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Disk> {
        self.disk.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Files for SimulatedDisk {
    fn list(&self) -> io::Result<Vec<String>> {
        let mut disk = self.lock();
        if !disk.step(DiskStep::Open)? {
            return Err(without_power());
        }
        Ok(disk.names.keys().cloned().collect())
    }

    fn open(&self, name: &str, create: bool) -> io::Result<Box<dyn File>> {
        let mut disk = self.lock();
        if create {
            let file = disk.files.len();
            disk.files.push(Contents::default());
            disk.rename(vec![Rename::Add(name.to_owned(), file)])?;
        } else if !disk.step(DiskStep::Open)? {
            return Err(without_power());
        }
        if let Some(error) = disk.fault(DiskStep::Open) {
            return Err(error);
        }
        let file = *disk.names.get(name).ok_or(ErrorKind::NotFound)?;
        disk.open += 1;
        Ok(Box::new(OpenFile { disk: self.clone(), file, run: disk.run }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut disk = self.lock();
        let file = *disk.names.get(from).ok_or(ErrorKind::NotFound)?;
        disk.rename(vec![Rename::Add(to.to_owned(), file), Rename::Remove(from.to_owned())])
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let mut disk = self.lock();
        if !disk.names.contains_key(name) {
            return Err(ErrorKind::NotFound.into());
        }
        disk.rename(vec![Rename::Remove(name.to_owned())])
    }

    fn sync(&self) -> io::Result<()> {
        let mut disk = self.lock();
        let powered = disk.step(DiskStep::SyncNames)?;
        if let Some(error) = disk.fault(DiskStep::SyncNames) {
            return Err(error);
        }
        if !powered {
            return Err(without_power());
        }
        disk.unsynced_names.clear();
        disk.durable_names = disk.names.clone();
        Ok(())
    }

    fn lock(&self) -> Result<Box<dyn Debug + Send + Sync>, StoreError> {
        let mut disk = SimulatedDisk::lock(self);
        if disk.locked {
            return Err(StoreError::new(StoreErrorKind::InUse, "the simulated disk is already open"));
        }
        disk.locked = true;
        Ok(Box::new(Lock { disk: self.clone(), run: disk.run }))
    }

    fn path(&self, name: &str) -> String {
        format!("simulated/{name}")
    }
}

#[derive(Debug)]
struct Lock {
    disk: SimulatedDisk,
    run: u64,
}

impl Drop for Lock {
    fn drop(&mut self) {
        let mut disk = self.disk.lock();
        if disk.run == self.run {
            disk.locked = false;
        }
    }
}

struct OpenFile {
    disk: SimulatedDisk,
    file: usize,
    run: u64,
}

impl OpenFile {
    fn disk(&self) -> io::Result<MutexGuard<'_, Disk>> {
        let disk = self.disk.lock();
        if disk.run == self.run { Ok(disk) } else { Err(io::Error::other("the file was opened before the restart")) }
    }
}

impl Debug for OpenFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OpenFile").field("file", &self.file).finish_non_exhaustive()
    }
}

impl Drop for OpenFile {
    fn drop(&mut self) {
        let mut disk = self.disk.lock();
        if disk.run == self.run {
            disk.open -= 1;
        }
    }
}

fn at(offset: u64) -> io::Result<usize> {
    usize::try_from(offset).map_err(io::Error::other)
}

impl File for OpenFile {
    fn length(&self) -> io::Result<u64> {
        Ok(self.disk()?.files[self.file].bytes.len() as u64)
    }

    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut disk = self.disk()?;
        if !disk.step(DiskStep::Read)? {
            return Err(without_power());
        }
        if let Some(error) = disk.fault(DiskStep::Read) {
            return Err(error);
        }
        let bytes = disk.files[self.file].bytes.get(at(offset)?..).unwrap_or_default();
        let read = bytes.len().min(into.len());
        into[..read].copy_from_slice(&bytes[..read]);
        Ok(read)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.disk()?.edit(self.file, Edit::Write(at(offset)?, bytes.to_vec()), DiskStep::Write)
    }

    fn allocate(&self, length: u64) -> io::Result<()> {
        let length = length.max(self.length()?);
        self.disk()?.edit(self.file, Edit::Length(at(length)?), DiskStep::Length)
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.disk()?.edit(self.file, Edit::Length(at(length)?), DiskStep::Length)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.disk()?.sync(self.file)
    }
}

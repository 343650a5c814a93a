//! The state of a simulated disk.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::{self, Debug};
use std::io::{self, ErrorKind};

use tidegate_base::Random;

use super::DiskStep;

/// The unit that a disk writes completely or not at all, in bytes.
const SECTOR: usize = 512;

pub(super) struct Disk {
    pub(super) random: Random,
    pub(super) files: Vec<Contents>,
    pub(super) names: BTreeMap<String, usize>,
    pub(super) durable_names: BTreeMap<String, usize>,
    pub(super) unsynced_names: Vec<Rename>,
    /// Increases with each restart. Files opened before it have no effect.
    pub(super) run: u64,
    pub(super) locked: bool,
    pub(super) open: usize,
    pub(super) steps: u64,
    pub(super) power_until: u64,
    pub(super) faults: VecDeque<(DiskStep, ErrorKind)>,
    /// The error of all changes, if they fail.
    pub(super) refusal: Option<ErrorKind>,
    pub(super) capacity: u64,
}

#[derive(Debug, Default)]
pub(super) struct Contents {
    /// The contents as they are read.
    pub(super) bytes: Vec<u8>,
    /// The contents on the disk.
    pub(super) durable: Vec<u8>,
    pub(super) unsynced: Vec<Edit>,
}

#[derive(Debug, Clone)]
pub(super) enum Edit {
    Write(usize, Vec<u8>),
    Length(usize),
}

#[derive(Debug, Clone)]
pub(super) enum Rename {
    Add(String, usize),
    Remove(String),
}

impl Disk {
    pub(super) fn seeded(seed: u64) -> Self {
        Self {
            random: Random::seeded(seed),
            files: Vec::new(),
            names: BTreeMap::new(),
            durable_names: BTreeMap::new(),
            unsynced_names: Vec::new(),
            run: 0,
            locked: false,
            open: 0,
            steps: 0,
            power_until: u64::MAX,
            faults: VecDeque::new(),
            refusal: None,
            capacity: u64::MAX,
        }
    }

    /// Keeps a part of the unsynced data, by chance.
    pub(super) fn lose_power(&mut self) {
        for file in &mut self.files {
            let unsynced = std::mem::take(&mut file.unsynced);
            survive(&mut file.durable, unsynced, &mut self.random);
            file.bytes.clone_from(&file.durable);
        }
        for rename in std::mem::take(&mut self.unsynced_names) {
            if self.random.below(2) == 0 {
                rename.apply(&mut self.durable_names);
            }
        }
        self.names.clone_from(&self.durable_names);
        self.restart();
    }

    pub(super) fn restart(&mut self) {
        self.run += 1;
        self.locked = false;
        self.open = 0;
        self.power_until = u64::MAX;
        self.faults.clear();
    }

    /// Counts an operation. Returns `Ok(false)` if the power is cut during this one.
    pub(super) fn step(&mut self, step: DiskStep) -> io::Result<bool> {
        self.steps += 1;
        if self.steps > self.power_until.saturating_add(1) {
            return Err(without_power());
        }
        match (self.refusal, step) {
            (None, _)
            | (_, DiskStep::Read | DiskStep::Open)
            | (Some(ErrorKind::StorageFull), DiskStep::Sync | DiskStep::SyncNames) => {
                Ok(self.steps <= self.power_until)
            }
            (Some(kind), _) => Err(kind.into()),
        }
    }

    pub(super) fn fault(&mut self, step: DiskStep) -> Option<io::Error> {
        let index = self.faults.iter().position(|(faulty, _)| *faulty == step)?;
        self.faults.remove(index).map(|(_, kind)| kind.into())
    }

    fn used(&self) -> u64 {
        self.names.values().map(|file| self.files[*file].bytes.len() as u64).sum()
    }

    /// Changes file names, in one operation.
    pub(super) fn rename(&mut self, renames: Vec<Rename>) -> io::Result<()> {
        let powered = self.step(DiskStep::Name)?;
        if let Some(error) = self.fault(DiskStep::Name) {
            return Err(error);
        }
        for rename in renames {
            rename.clone().apply(&mut self.names);
            self.unsynced_names.push(rename);
        }
        if powered { Ok(()) } else { Err(without_power()) }
    }

    /// Writes to `file` or changes its length.
    pub(super) fn edit(&mut self, file: usize, edit: Edit, step: DiskStep) -> io::Result<()> {
        let powered = self.step(step)?;
        let now = self.files[file].bytes.len();
        let length = match &edit {
            Edit::Write(offset, bytes) => now.max(offset + bytes.len()),
            Edit::Length(length) => *length,
        };
        let grown = length.saturating_sub(now) as u64;
        let full = grown > 0 && self.used() + grown > self.capacity;
        let error = self.fault(step).or_else(|| full.then(|| ErrorKind::StorageFull.into()));
        if let Some(error) = error {
            if let Edit::Write(offset, mut bytes) = edit {
                // Some of the bytes were written, as far as there is room.
                let max = if full { now.saturating_sub(offset).min(bytes.len()) } else { bytes.len() };
                bytes.truncate(usize::try_from(self.random.below(max as u64 + 1)).unwrap_or(0));
                self.files[file].apply(Edit::Write(offset, bytes));
            }
            return Err(error);
        }
        self.files[file].apply(edit);
        if powered { Ok(()) } else { Err(without_power()) }
    }

    pub(super) fn sync(&mut self, file: usize) -> io::Result<()> {
        let powered = self.step(DiskStep::Sync)?;
        let failed = self.fault(DiskStep::Sync);
        if !powered {
            return Err(without_power());
        }
        let Contents { durable, unsynced, .. } = &mut self.files[file];
        let unsynced = std::mem::take(unsynced);
        if let Some(error) = failed {
            survive(durable, unsynced, &mut self.random);
            return Err(error);
        }
        for edit in unsynced {
            apply(durable, edit);
        }
        Ok(())
    }
}

impl Contents {
    fn apply(&mut self, edit: Edit) {
        apply(&mut self.bytes, edit.clone());
        self.unsynced.push(edit);
    }
}

fn apply(bytes: &mut Vec<u8>, edit: Edit) {
    match edit {
        Edit::Length(length) => {
            let zeros = vec![0; length.saturating_sub(bytes.len())];
            bytes.truncate(length);
            bytes.extend_from_slice(&zeros);
        }
        Edit::Write(offset, written) => {
            let end = offset + written.len();
            if bytes.len() < end {
                bytes.resize(end, 0);
            }
            bytes[offset..end].copy_from_slice(&written);
        }
    }
}

/// Applies some sectors of the unsynced edits: mostly all or none of an edit, so that all orders occur. A write beyond
/// the end also applies the length that the file had been given for it.
fn survive(durable: &mut Vec<u8>, unsynced: Vec<Edit>, random: &mut Random) {
    // 0: all edits, 1: none, 2: whole edits by chance, 3: single sectors by chance.
    let mode = random.below(4);
    let mut file_length = 0;
    let write = |durable: &mut Vec<u8>, file_length: usize, offset: usize, bytes: &[u8]| {
        if offset + bytes.len() > durable.len() {
            durable.resize(file_length.max(durable.len()), 0);
        }
        apply(durable, Edit::Write(offset, bytes.to_vec()));
    };
    for edit in unsynced {
        let whole = match mode {
            0 => true,
            1 => false,
            _ => random.below(2) == 0,
        };
        match edit {
            Edit::Write(offset, bytes) if whole => write(durable, file_length, offset, &bytes),
            Edit::Length(length) if whole => {
                file_length = length;
                apply(durable, Edit::Length(length));
            }
            Edit::Length(length) => file_length = length,
            Edit::Write(offset, bytes) if mode == 3 => {
                let mut at = 0;
                while at < bytes.len() {
                    let end = bytes.len().min((offset + at + 1).next_multiple_of(SECTOR) - offset);
                    if random.below(2) == 0 {
                        write(durable, file_length, offset + at, &bytes[at..end]);
                    }
                    at = end;
                }
            }
            Edit::Write(..) => {}
        }
    }
}

impl Rename {
    fn apply(self, names: &mut BTreeMap<String, usize>) {
        match self {
            Self::Add(name, file) => names.insert(name, file),
            Self::Remove(name) => names.remove(&name),
        };
    }
}

pub(super) fn without_power() -> io::Error {
    io::Error::other("the power is off")
}

impl Debug for Disk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Disk").field("names", &self.names).field("steps", &self.steps).finish_non_exhaustive()
    }
}

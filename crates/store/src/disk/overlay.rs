//! A view of a folder that keeps its changes in memory, so that a store can be repaired and read on a full disk.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::error::unless_full;
use super::{Directory, File, Files, Folder};
use crate::StoreError;

/// The unit in which changes are kept, in bytes.
const PAGE: u64 = 4096;

/// [`Files`] that reads the real files and never changes them. The caller holds the lock of the folder.
#[derive(Debug)]
pub(super) struct Overlay {
    real: Arc<dyn Files>,
    /// `None` after [`discard`](Self::discard).
    names: Mutex<Option<Names>>,
    takes_lock: bool,
}

/// Returns a view of a folder in which a store can be opened without changing it, and without keeping its owner out.
///
/// While the owner writes, opening or reading the store can fail.
#[doc(hidden)]
pub fn unlocked_view(directory: Directory) -> Arc<dyn Files> {
    Arc::new(Overlay { takes_lock: false, ..Overlay::new(Arc::new(Folder::created_by_lock(directory))) })
}

/// The names that were used. `None` stands for a removed file.
type Names = BTreeMap<String, Option<Entry>>;

#[derive(Debug, Clone)]
struct Entry {
    /// `None` for a file that exists only in memory.
    real_name: Option<String>,
    edits: SharedEdits,
}

/// `None` while the file is the same as the real one.
type SharedEdits = Arc<Mutex<Option<Edits>>>;

/// The differences from a real file.
struct Edits {
    length: u64,
    /// The part of the real file that was never truncated. Zeros follow.
    real_length: u64,
    /// The changed pages by their number.
    pages: BTreeMap<u64, Vec<u8>>,
}

impl Debug for Edits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Edits").field("length", &self.length).field("pages", &self.pages.len()).finish()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn entry(names: &mut Names, name: &str) -> io::Result<Entry> {
    let real = || Some(Entry { real_name: Some(name.to_owned()), edits: Arc::default() });
    names.entry(name.to_owned()).or_insert_with(real).clone().ok_or_else(|| ErrorKind::NotFound.into())
}

impl Overlay {
    pub(super) fn new(real: Arc<dyn Files>) -> Self {
        Self { real, names: Mutex::new(Some(Names::new())), takes_lock: true }
    }

    /// Forgets all changes. From now on, it and its open files read the real files.
    pub(super) fn discard(&self) {
        for entry in lock(&self.names).take().into_iter().flat_map(Names::into_values).flatten() {
            *lock(&entry.edits) = None;
        }
    }

    fn change_names(&self, change: impl FnOnce(&mut Names) -> io::Result<()>) -> io::Result<()> {
        change(lock(&self.names).as_mut().ok_or(ErrorKind::ReadOnlyFilesystem)?)
    }
}

impl Files for Overlay {
    fn list(&self) -> io::Result<Vec<String>> {
        let mut list = self.real.list()?;
        for (name, entry) in lock(&self.names).iter().flatten() {
            if entry.as_ref().is_none_or(|entry| entry.real_name.as_ref() != Some(name)) {
                list.retain(|real| real != name);
                list.extend(entry.as_ref().map(|_| name.clone()));
            }
        }
        Ok(list)
    }

    fn open(&self, name: &str, create: bool) -> io::Result<Box<dyn File>> {
        if create {
            let new = Entry { real_name: None, edits: Arc::default() };
            self.change_names(|names| {
                names.insert(name.to_owned(), Some(new));
                Ok(())
            })?;
        }
        let entry = lock(&self.names).as_mut().map(|names| entry(names, name)).transpose()?;
        let Some(Entry { real_name, edits }) = entry else { return self.real.open(name, false) };
        let real = real_name.map(|name| self.real.open(&name, false)).transpose()?;
        Ok(Box::new(OverlayFile { real, edits }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.change_names(|names| {
            let moved = entry(names, from)?;
            names.extend([(from.to_owned(), None), (to.to_owned(), Some(moved))]);
            Ok(())
        })
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.change_names(|names| {
            names.insert(name.to_owned(), None);
            Ok(())
        })
    }

    fn sync(&self) -> io::Result<()> {
        unless_full(self.real.sync())
    }

    fn lock(&self) -> Result<Box<dyn Debug + Send + Sync>, StoreError> {
        if self.takes_lock { self.real.lock() } else { Ok(Box::new(())) }
    }

    fn path(&self, name: &str) -> String {
        self.real.path(name)
    }
}

#[derive(Debug)]
struct OverlayFile {
    real: Option<Box<dyn File>>,
    edits: SharedEdits,
}

/// Converts a length within one page or buffer.
fn small(length: u64) -> usize {
    usize::try_from(length).unwrap_or(usize::MAX)
}

impl OverlayFile {
    fn real_length(&self) -> io::Result<u64> {
        self.real.as_ref().map_or(Ok(0), |real| real.length())
    }

    fn read_real(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        self.real.as_ref().map_or(Ok(0), |real| real.read_at(into, offset))
    }

    /// Fills all of `into`, with zeros after the end.
    fn read_edited(&self, edits: &Edits, into: &mut [u8], offset: u64) -> io::Result<()> {
        let on_disk = small(edits.real_length.saturating_sub(offset)).min(into.len());
        let read = self.read_real(&mut into[..on_disk], offset)?;
        into[read..].fill(0);
        let end = offset + into.len() as u64;
        for (number, page) in edits.pages.range(offset / PAGE..end.div_ceil(PAGE)) {
            let start = number * PAGE;
            let (from, to) = (start.max(offset), (start + PAGE).min(end));
            into[small(from - offset)..small(to - offset)]
                .copy_from_slice(&page[small(from - start)..small(to - start)]);
        }
        Ok(())
    }

    fn edit(&self, edit: impl FnOnce(&mut Edits) -> io::Result<()>) -> io::Result<()> {
        let real_length = self.real_length()?;
        edit(lock(&self.edits).get_or_insert(Edits { length: real_length, real_length, pages: BTreeMap::new() }))
    }
}

impl File for OverlayFile {
    fn length(&self) -> io::Result<u64> {
        lock(&self.edits).as_ref().map_or_else(|| self.real_length(), |edits| Ok(edits.length))
    }

    fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        let edits = lock(&self.edits);
        let Some(edits) = &*edits else { return self.read_real(into, offset) };
        let length = small(edits.length.saturating_sub(offset)).min(into.len());
        self.read_edited(edits, &mut into[..length], offset)?;
        Ok(length)
    }

    fn write_at(&self, mut bytes: &[u8], mut offset: u64) -> io::Result<()> {
        self.edit(|edits| {
            while !bytes.is_empty() {
                let (number, start) = (offset / PAGE, small(offset % PAGE));
                let mut page = vec![0; small(PAGE)];
                self.read_edited(edits, &mut page, number * PAGE)?;
                let (part, rest) = bytes.split_at(bytes.len().min(page.len() - start));
                // The stores rewrite whole files when they open them, which must take no memory.
                if page[start..][..part.len()] != *part {
                    page[start..][..part.len()].copy_from_slice(part);
                    edits.pages.insert(number, page);
                }
                (bytes, offset) = (rest, offset + part.len() as u64);
                edits.length = edits.length.max(offset);
            }
            Ok(())
        })
    }

    fn allocate(&self, length: u64) -> io::Result<()> {
        self.set_length(length.max(self.length()?))
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.edit(|edits| {
            (edits.length, edits.real_length) = (length, edits.real_length.min(length));
            edits.pages.split_off(&length.div_ceil(PAGE));
            if let Some(last) = edits.pages.get_mut(&(length / PAGE)) {
                last[small(length % PAGE)..].fill(0);
            }
            Ok(())
        })
    }

    /// Syncs the real file, because a killed process may have left data that is read now and is not durable.
    fn sync_data(&self) -> io::Result<()> {
        self.real.as_ref().map_or(Ok(()), |real| unless_full(real.sync_data()))
    }
}

#[cfg(all(test, feature = "contract"))]
mod tests {
    use tidegate_base::Random;

    use super::*;
    use crate::disk::SimulatedDisk;

    fn contents(file: &dyn File, offset: u64) -> Vec<u8> {
        let mut bytes = vec![7; small(6 * PAGE)];
        let read = file.read_at(&mut bytes, offset).unwrap();
        bytes.truncate(read);
        bytes
    }

    fn disk_with_file() -> SimulatedDisk {
        let disk = SimulatedDisk::seeded(0);
        disk.open("file", true).unwrap().write_at(&[1; 10_000], 0).unwrap();
        disk
    }

    #[test]
    fn reads_like_a_real_file_and_leaves_that_unchanged() {
        for seed in 0..200 {
            let mut random = Random::seeded(seed);
            let disk = disk_with_file();
            let overlay = Overlay::new(Arc::new(disk.clone()));
            let files = [overlay.open("file", false).unwrap(), disk_with_file().open("file", false).unwrap()];
            for _ in 0..12 {
                let (step, at) = (random.below(4), random.below(9) * PAGE / 2 + random.below(2) * random.below(99));
                let bytes = vec![u8::try_from(random.below(3)).unwrap(); 1 + small(random.below(PAGE * 3 / 2))];
                for file in &files {
                    match step {
                        0 => file.set_length(at).unwrap(),
                        1 => file.allocate(at).unwrap(),
                        _ => file.write_at(&bytes, at).unwrap(),
                    }
                }
                let from = random.below(2) * random.below(4 * PAGE);
                let reopened = overlay.open("file", false).unwrap();
                assert!(contents(&*reopened, from) == contents(&*files[1], from), "seed {seed}");
            }
            assert!(disk.contents("file") == [1; 10_000], "seed {seed}");
            overlay.discard();
            assert!(contents(&*files[0], 0) == [1; 10_000], "seed {seed}");
        }
    }

    #[test]
    fn names_change_only_in_memory() {
        let disk = disk_with_file();
        let overlay = Overlay::new(Arc::new(disk.clone()));
        overlay.open("new", true).unwrap().write_at(b"text", 0).unwrap();
        overlay.rename("new", "other").unwrap();
        overlay.remove("file").unwrap();
        assert_eq!(overlay.list().unwrap(), ["other"]);
        assert_eq!(overlay.open("file", false).unwrap_err().kind(), ErrorKind::NotFound);
        assert_eq!(contents(&*overlay.open("other", false).unwrap(), 0), b"text");
        assert_eq!(disk.names(), ["file"]);
    }
}

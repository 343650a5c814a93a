//! Finds the configured volumes that are unusable.

use std::collections::BTreeSet;

use tidegate_event::{Cursor, Name};

use crate::volume_selection::MonitoredVolume;
use crate::volumes::{Failure, VolumeReading};

// `volume-missing` selects its texts by these starts of a reason. Node agents of other versions send them too.
const READ_ONLY: &str = "the filesystem is read-only";
const NOT_RESPONDING: &str = "the filesystem is not responding";

/// The configured volumes that have been writable. Only this history shows that a read-only volume is a fault, so the
/// cursor of the source keeps it, with one mount point on each line.
pub(crate) struct Faults {
    once_writable: BTreeSet<Name>,
    saved: String,
}

impl Faults {
    /// Restores the history of the volumes that are still configured.
    pub(crate) fn new(configured: &[Name], cursor: Option<&Cursor>) -> Self {
        let saved = cursor.map_or("", Cursor::as_str);
        let names = saved.lines().map(Name::from);
        let once_writable = names.filter(|name| configured.contains(name)).collect();
        Self { once_writable, saved: saved.to_owned() }
    }

    /// Records the state of a configured volume. Returns the reason if it is unusable.
    pub(crate) fn check(&mut self, volume: &MonitoredVolume, reading: &VolumeReading) -> Option<String> {
        let mount = match &volume.mount {
            Ok(mount) => mount,
            Err(reason) => return Some(reason.clone()),
        };
        // An automount point is always `rw`, even if the volume that replaces it is not.
        if !mount.read_only && mount.kind != "autofs" {
            self.once_writable.insert(volume.name.clone());
        }
        let has_turned_read_only = mount.read_only && self.once_writable.contains(&volume.name);
        match reading {
            Err(Failure::TimedOut(_)) => Some(format!("{NOT_RESPONDING}: the query for its disk space has timed out")),
            Err(Failure::Filesystem(reason)) => Some(format!("{NOT_RESPONDING}; {reason}")),
            _ if mount.has_failed => Some(format!("{READ_ONLY} after an error, so all writes fail")),
            _ if has_turned_read_only => Some(format!("{READ_ONLY}, but was writable before")),
            _ => None,
        }
    }

    /// Returns a cursor if the history has changed since the last one.
    pub(crate) fn take_cursor(&mut self) -> Option<Cursor> {
        let names: Vec<&str> = self.once_writable.iter().map(|name| &**name).collect();
        let text = names.join("\n");
        if text == self.saved {
            return None;
        }
        self.saved.clone_from(&text);
        Some(Cursor::new(text))
    }
}

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use chrono::{DateTime, Utc};
use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use serde::{Deserialize, Serialize};
use tidegate_event::Cursor;
use tidegate_source::unnamed::Fit;

use super::file_id::Inode;
use crate::builder::Settings;
use crate::search::{FileOrder, FoundFile};

const VERSION: u8 = 1;
/// Longer cursors are compressed, since every write has one.
const PLAIN_LIMIT: usize = 4 * 1024;

/// The content of a cursor: the positions in all files. The JSON names are short, since every write has a cursor.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Positions<F> {
    #[serde(rename = "v")]
    version: u8,
    /// The [hash](crate::builder::Settings::owner) of the source's settings. Earlier versions have none.
    #[serde(rename = "w", default, skip_serializing_if = "Option::is_none")]
    owner: Option<u64>,
    /// In cursors of earlier versions: the last file of each series that was read completely, like all before it.
    #[serde(rename = "d")]
    pub(super) finished: Vec<(String, FileOrder)>,
    #[serde(rename = "f")]
    pub(super) files: Vec<F>,
    /// The time of the first start, if it did not find or open every file. Files that existed then and have no position
    /// are read from their end.
    #[serde(rename = "s", default, skip_serializing_if = "Option::is_none")]
    pub(super) first_start: Option<DateTime<Utc>>,
}

/// A position in a file, and what identifies both.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct FilePosition {
    #[serde(rename = "p")]
    pub(super) path: String,
    /// The path without symbolic links, if it has any. Positions of earlier versions have none.
    #[serde(rename = "k", default, skip_serializing_if = "Option::is_none")]
    pub(super) target: Option<String>,
    /// `None` if it is the path.
    #[serde(rename = "r", default, skip_serializing_if = "Option::is_none")]
    pub(super) group: Option<String>,
    #[serde(rename = "n", default, skip_serializing_if = "FileOrder::is_default")]
    pub(super) order: FileOrder,
    #[serde(rename = "i")]
    pub(super) inode: Inode,
    /// The number of bytes at the start of the file that `digest` covers.
    #[serde(rename = "l")]
    pub(super) head: usize,
    #[serde(rename = "h")]
    pub(super) digest: String,
    #[serde(rename = "o")]
    pub(super) offset: u64,
    /// The digest of the bytes before the offset. Positions of earlier versions have none.
    #[serde(rename = "t", default, skip_serializing_if = "Option::is_none")]
    pub(super) before: Option<String>,
    /// The bytes of an incomplete last line that were sent. If the line continues, it is sent again completely.
    #[serde(rename = "s", default, skip_serializing_if = "is_zero")]
    pub(super) sent: usize,
    /// The digest of these bytes. Positions of earlier versions have none.
    #[serde(rename = "u", default, skip_serializing_if = "Option::is_none")]
    pub(super) sent_digest: Option<String>,
    /// The modification time when the file was last read, in seconds since 1970. Positions of earlier versions have none.
    #[serde(rename = "m", default)]
    pub(super) modified: u64,
    /// The time since the start at which the file was found to be gone.
    #[serde(skip)]
    pub(super) closed_at: Duration,
    /// The position is within a line whose rest must be skipped.
    #[serde(rename = "g", default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) skips_line: bool,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "required by serde")]
fn is_zero(number: &usize) -> bool {
    *number == 0
}

impl Positions<FilePosition> {
    /// Parses a cursor; `None` if it is not from this source or from a later version.
    pub(super) fn parse(cursor: &Cursor) -> Option<Self> {
        let text = cursor.as_str();
        let positions: Option<Self> = if text.starts_with('{') {
            serde_json::from_str(text).ok()
        } else {
            let compressed = STANDARD.decode(text).ok()?;
            let mut json = String::new();
            DeflateDecoder::new(&*compressed).read_to_string(&mut json).ok()?;
            serde_json::from_str(&json).ok()
        };
        positions.filter(|positions| positions.version == VERSION)
    }
}

/// Returns how well the cursor of any source fits these settings.
pub(crate) fn fit(cursor: &Cursor, settings: &Settings) -> Fit {
    match Positions::parse(cursor) {
        Some(positions) if positions.owner == Some(settings.owner()) => Fit::Exact,
        Some(positions) if positions.files.iter().any(|file| settings.search_path.covers(file.path.as_ref())) => {
            Fit::Subject
        }
        _ => Fit::Unknown,
    }
}

impl<'a> Positions<&'a FilePosition> {
    pub(super) fn to_cursor(
        files: impl Iterator<Item = &'a FilePosition>,
        finished: &BTreeMap<String, FileOrder>,
        first_start: Option<DateTime<Utc>>,
        owner: u64,
    ) -> Cursor {
        let finished = finished.iter().map(|(group, order)| (group.clone(), order.clone())).collect();
        let positions = Self { version: VERSION, owner: Some(owner), finished, files: files.collect(), first_start };
        // Neither serialising this data nor compressing it in memory can fail.
        let json = serde_json::to_string(&positions).unwrap_or_default();
        if json.len() <= PLAIN_LIMIT {
            return Cursor::new(json);
        }
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
        let compressed = encoder.write_all(json.as_bytes()).and_then(|()| encoder.finish());
        Cursor::new(compressed.map_or(json, |compressed| STANDARD.encode(compressed)))
    }
}

impl FilePosition {
    /// The start of a file. The path must be UTF-8.
    pub(super) fn start(FoundFile { group, order, path }: FoundFile, inode: Inode) -> Self {
        let target = resolve_links(&path);
        let path = path.to_string_lossy().into_owned();
        Self {
            target,
            group: Some(group).filter(|group| *group != path),
            path,
            order,
            inode,
            head: 0,
            digest: String::new(),
            offset: 0,
            before: None,
            sent: 0,
            sent_digest: None,
            modified: 0,
            closed_at: Duration::ZERO,
            skips_line: false,
        }
    }

    /// Moves the position to a file that was found, which has the same content. A renamed file stays in its group, unless
    /// it belongs to a series.
    pub(super) fn moved_to(self, found: Self) -> Self {
        let group = if found.order.is_default() && self.path != found.path {
            Some(self.group.unwrap_or(self.path))
        } else {
            found.group
        };
        Self { path: found.path, target: found.target, group, order: found.order, inode: found.inode, ..self }
    }

    /// Returns the same position in a rotated file, which stays in the group.
    pub(super) fn in_rotated_file(&self, path: &Path, inode: Inode) -> Self {
        let path = path.to_string_lossy().into_owned();
        Self { path, target: None, group: Some(self.group().to_owned()), inode, ..self.clone() }
    }

    /// Returns the path without symbolic links. Rotated files are next to it.
    pub(super) fn real_path(&self) -> PathBuf {
        let target = self.target.clone().or_else(|| resolve_links(self.path.as_ref()));
        target.unwrap_or_else(|| self.path.clone()).into()
    }

    pub(super) fn group(&self) -> &str {
        self.group.as_deref().unwrap_or(&self.path)
    }

    /// Returns whether the file can be a copy of `original` by its name, such as `app.log.1` for `app.log`.
    pub(super) fn extends(&self, original: &Self) -> bool {
        self.path.len() > original.path.len() && self.path.starts_with(&original.path)
    }

    /// Returns whether the file is a copy of `original` and was read at least as far.
    pub(super) fn has_all_of(&self, original: &Self) -> bool {
        self.extends(original) && self.offset >= original.offset && self.digest == original.digest
    }

    /// Returns whether the file was renamed, and another one may have its former path.
    pub(super) fn is_renamed(&self) -> bool {
        self.group.is_some() && self.order.is_default()
    }
}

/// Returns the path without symbolic links, or `None` if it has none.
fn resolve_links(path: &Path) -> Option<String> {
    // A link leads nowhere between the rotation of its file and the creation of the next one.
    let target = path.canonicalize().ok().or_else(|| Some(path.parent()?.join(path.read_link().ok()?)))?;
    if target == std::path::absolute(path).ok()? {
        return None;
    }
    target.into_os_string().into_string().ok()
}

#[cfg(test)]
mod tests {
    use super::super::file_id::digest;
    use super::*;

    #[test]
    fn cursor_with_many_files_is_short() {
        let position = |number: u64| {
            let found = FoundFile {
                group: format!("/var/log/app/{number:04}.log"),
                order: FileOrder::default(),
                path: format!("/var/log/app/{number:04}.log").into(),
            };
            let digest = |name: &str| digest(format!("{name} {number}").as_bytes());
            let mut position = FilePosition::start(found, Inode { device: 2_049, number: 1_000_000 + number });
            (position.head, position.digest, position.before) = (1024, digest("head"), Some(digest("before")));
            (position.offset, position.modified) =
                (10_000 + number * 7_919 % 100_000, 1_784_937_601 + number * 31 % 5_000);
            position
        };
        for (count, limit) in [(10, 2_000), (2_000, 110_000)] {
            let positions: Vec<FilePosition> = (0..count).map(position).collect();
            let cursor = Positions::to_cursor(positions.iter(), &BTreeMap::new(), None, 0);
            assert!(cursor.as_str().len() < limit, "{count} files: {} bytes", cursor.as_str().len());
            assert_eq!(Positions::parse(&cursor).expect("valid").files, positions);
        }
    }
}

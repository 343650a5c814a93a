//! Converts an `alertmanager.yml` into a commented `tidegate.toml`.
//!
//! ```
//! let yaml = "
//! route: { receiver: ops, repeat_interval: 1h }
//! templates: [slack.tmpl]
//! receivers:
//!   - name: ops
//!     pagerduty_configs: [{ routing_key_file: /etc/pagerduty-key }]
//! ";
//! let import = tidegate_import::from_alertmanager(yaml.as_bytes())?;
//! assert!(import.toml().contains(r#"routing_key = { file = "/etc/pagerduty-key" }"#));
//! assert!(import.toml().contains(r#"repeat_interval = "1h""#));
//! assert!(import.notes().iter().any(|note| note.paths() == ["templates"]));
//! # Ok::<(), tidegate_import::ImportError>(())
//! ```
//!
//! Each key is either converted or listed in a [`Note`]. The conversion sends no requests.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod blanks;
mod convert;
mod dates;
mod duration;
mod error;
mod field;
mod files;
mod flatten;
mod go_template;
mod integration;
mod interval;
mod leftover;
mod matcher;
mod note;
mod receiver;
mod route;
mod sink;
mod texts;
mod toml;
mod week;
mod yaml;

use std::fmt;
use std::path::Path;

pub use error::{ImportError, ImportErrorKind};
pub use note::{Note, NoteKind, lost_destinations};

/// The largest file accepted, in bytes.
pub const MAX_SIZE: usize = 1 << 20;

/// A converted configuration.
#[derive(Clone)]
pub struct Import {
    toml: String,
    notes: Vec<Note>,
}

impl Import {
    /// Returns the text of `tidegate.toml`. It contains the secrets of the original, and the notes as comments.
    pub fn toml(&self) -> &str {
        &self.toml
    }

    /// Returns the notes, the most important first.
    pub fn notes(&self) -> &[Note] {
        &self.notes
    }

    /// Returns the notes as text, with a heading for each kind.
    pub fn report(&self) -> String {
        note::report(&self.notes)
    }
}

impl fmt::Debug for Import {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Import").field("notes", &self.notes).finish_non_exhaustive()
    }
}

/// Converts the contents of an `alertmanager.yml`, in UTF-8, or in UTF-16 with a byte order mark. Reads no other files.
///
/// # Errors
/// If the file is not YAML, has an invalid value or exceeds a limit such as [`MAX_SIZE`]. Unknown keys become notes.
pub fn from_alertmanager(bytes: &[u8]) -> Result<Import, ImportError> {
    import(bytes, files::Files(None))
}

/// Like [`from_alertmanager`], but also reads the files that it names, such as templates. Relative paths start in `folder`.
///
/// # Errors
/// As for [`from_alertmanager`]. A file that cannot be read becomes a note.
pub fn from_alertmanager_in(bytes: &[u8], folder: &Path) -> Result<Import, ImportError> {
    import(bytes, files::Files(Some(folder)))
}

fn import(bytes: &[u8], files: files::Files<'_>) -> Result<Import, ImportError> {
    if bytes.len() > MAX_SIZE {
        return Err(ImportError::new(ImportErrorKind::Limit, "the file is larger than the limit of 1 MiB"));
    }
    let text = tidegate_base::text::decode(bytes).valid().map_err(|error| {
        ImportError::at(ImportErrorKind::Syntax, error.line, "found bytes that are not text; save the file as UTF-8")
    })?;
    let convert = |text: &str| convert::convert(&field::Field::root(&yaml::parse(text)?), files);
    convert(&text).map_err(|error| {
        // Special blanks are valid in texts, so they are reported only if they cause the error.
        let is_cause = || {
            !convert(&text.replace(blanks::is_special, " ")).is_err_and(|other| other.to_string() == error.to_string())
        };
        blanks::find(&text).filter(|_| is_cause()).unwrap_or(error)
    })
}

//! Notes on the settings that were not converted exactly.

use std::collections::{BTreeMap, BTreeSet};

use crate::toml::printable;

/// The kind of a [`Note`], from the most to the least important.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum NoteKind {
    /// Alertmanager sends the alerts of a route, but tidegate lacks one or all of their destinations.
    NoDestination,
    /// Alerts may not arrive as intended without a manual change.
    Review,
    /// A setting was left out.
    NotConverted,
    /// The behaviour of tidegate differs.
    Difference,
}

impl NoteKind {
    fn heading(self) -> &'static str {
        match self {
            Self::NoDestination => "WARNING: THESE ROUTES HAVE NO DESTINATION, OR HAVE LOST ONE",
            Self::Review => "Review before you switch",
            Self::NotConverted => "Not converted",
            Self::Difference => "Differences",
        }
    }
}

/// A difference between the original and the converted file. It contains no secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Note {
    kind: NoteKind,
    message: String,
    paths: Vec<String>,
}

impl Note {
    /// Returns the kind of note.
    pub fn kind(&self) -> NoteKind {
        self.kind
    }

    /// Returns the explanation, on one line.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Returns the affected keys, such as `receivers[0].wechat_configs`. A path includes all keys below it.
    pub fn paths(&self) -> &[String] {
        &self.paths
    }
}

/// Collects notes, and merges those with the same message.
#[derive(Default)]
pub(crate) struct Notes(BTreeMap<(NoteKind, String), BTreeSet<String>>);

impl Notes {
    pub(crate) fn add(&mut self, kind: NoteKind, path: &str, message: &str) {
        self.0.entry((kind, printable(message))).or_default().insert(printable(path));
    }

    pub(crate) fn finish(self) -> Vec<Note> {
        self.0
            .into_iter()
            .map(|((kind, message), paths)| Note { kind, message, paths: Vec::from_iter(paths) })
            .collect()
    }
}

/// Returns the notes of the kind [`NoteKind::NoDestination`] that are still in the comments of a converted file.
///
/// The comments are the only record of these notes after the import. The user deletes a note to dismiss its warning.
pub fn lost_destinations(toml: &str) -> Vec<&str> {
    let lines = toml.lines().skip_while(|line| !line.starts_with("# WARNING: THESE ROUTES HAVE NO DESTINATION"));
    let section = lines.skip(1).take_while(|line| line.starts_with("# - ") || line.starts_with("#  "));
    section.filter_map(|line| line.strip_prefix("# - ")).collect()
}

pub(crate) fn report(notes: &[Note]) -> String {
    let (mut text, mut kind) = (String::new(), None);
    for note in notes {
        if kind.replace(note.kind) != Some(note.kind) {
            text.extend([if text.is_empty() { "" } else { "\n" }, note.kind.heading(), "\n"]);
        }
        text.extend(["- ", &note.message, "\n"]);
        text.extend(note.paths.iter().flat_map(|path| ["    ", path, "\n"]));
    }
    text
}

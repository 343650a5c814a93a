//! The position of a source. It outlives the source, which can be replaced, or added after the start.

use tidegate_delivery::SourcePosition;
use tidegate_event::{Cursor, Name};
use tidegate_store::Change;

/// The cursor of a removed source. A deletion would bring back the older position in the bulk log.
const REMOVED: &str = "(removed)";

/// Returns the name under which the position of the detectors is saved, while a source reads ahead for them.
pub(super) fn ahead_name(source: &str) -> Name {
    format!("router/ahead/{source}").into()
}

#[derive(Default)]
pub(super) struct Position {
    pub(super) number: u64,
    pub(super) cursor: Option<Cursor>,
    /// A position that the state does not have yet.
    pub(super) unsaved: Option<Change>,
    /// The number of the last position that was passed to the state.
    saved_number: u64,
}

impl Position {
    /// Returns the cursor to open the source with.
    pub(super) fn resume_at(&self) -> Option<Cursor> {
        self.cursor.clone().filter(|cursor| cursor.as_str() != REMOVED)
    }

    pub(super) fn advance(&mut self, cursor: Cursor) {
        self.number += 1;
        self.cursor = Some(cursor);
    }

    /// Adds a position to the next save, unless the state has a later one.
    pub(super) fn save(&mut self, source: &str, number: u64, cursor: Cursor) {
        if number > self.saved_number {
            self.saved_number = number;
            self.unsaved = Some(SourcePosition::change(source, number, cursor));
        }
    }

    /// Saves the cursor with a new number, if there is one.
    pub(super) fn save_again(&mut self, source: &str) {
        if let Some(cursor) = self.cursor.clone() {
            self.number += 1;
            self.save(source, self.number, cursor);
        }
    }

    /// Lets a later source with this name start anew.
    pub(super) fn remove(&mut self, source: &str) {
        self.cursor = self.cursor.take().map(|_| Cursor::new(REMOVED));
        self.save_again(source);
    }

    /// Restores a position, unless a later one is known.
    pub(super) fn restore(&mut self, number: u64, cursor: Cursor) {
        if number > self.number {
            self.number = number;
            self.cursor = Some(cursor);
        }
    }
}

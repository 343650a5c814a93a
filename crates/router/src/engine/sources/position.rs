//! The position of a source. It outlives the source, which can be replaced, or added after the start.

use std::collections::BTreeMap;

use tidegate_delivery::{SavedEvents, SourcePosition};
use tidegate_event::{Cursor, Name};
use tidegate_store::{Change, Mark, StoreError};

/// The cursor of a removed source. A deletion would bring back the older position in the bulk log.
const REMOVED: &str = "(removed)";

/// Returns the name under which the position of the detectors is saved, while a source reads ahead for them.
pub(super) fn ahead_name(source: &str) -> Name {
    format!("router/ahead/{source}").into()
}

/// Returns whether a position or a mark belongs to the router itself.
pub(super) fn is_of_router(name: &str) -> bool {
    name.starts_with("router/")
}

/// Restores the positions. The state and the bulk log have one each. `was_shared`: the state was shared at the last start.
pub(super) fn restore(
    saved: &SavedEvents,
    marks: Vec<Mark>,
    was_shared: bool,
) -> Result<BTreeMap<Name, Position>, StoreError> {
    let mut positions: BTreeMap<Name, Position> = BTreeMap::new();
    for (name, saved) in saved.positions()? {
        positions.entry(name.into()).or_default().restore(saved.number, saved.cursor);
    }
    for Mark { name, number, cursor } in marks {
        let position = positions.entry(name).or_default();
        // Another machine may have continued since, with lower numbers.
        if was_shared && position.cursor.is_some() {
            position.number = position.number.max(number);
        } else {
            position.restore(number, cursor);
        }
    }
    Ok(positions)
}

/// Returns the cursors of all sources, including those that are no longer configured.
pub(super) fn cursors(positions: &BTreeMap<Name, Position>) -> Vec<(Name, Cursor)> {
    let own = positions.iter().filter(|(name, _)| !is_of_router(name));
    own.filter_map(|(name, position)| Some((name.clone(), position.resume_at()?))).collect()
}

/// Returns the [`cursors`] in the stores of a single agent.
#[cfg(feature = "disk")]
pub(crate) fn saved_cursors(saved: &SavedEvents, marks: Vec<Mark>) -> Result<Vec<(Name, Cursor)>, StoreError> {
    Ok(cursors(&restore(saved, marks, false)?))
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
        self.current().cloned()
    }

    pub(super) fn current(&self) -> Option<&Cursor> {
        self.cursor.as_ref().filter(|cursor| cursor.as_str() != REMOVED)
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
    fn restore(&mut self, number: u64, cursor: Cursor) {
        if number > self.number {
            self.number = number;
            self.cursor = Some(cursor);
        }
    }
}

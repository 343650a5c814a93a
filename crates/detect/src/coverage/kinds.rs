//! A set of kinds. It is small, because each node and volume has two.

use tidegate_event::internal::{Kind, Need};

/// A bit for each position in [`Kind::ALL`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Kinds(u64);

const _: () = assert!(Kind::ALL.len() <= u64::BITS as usize, "the catalogue needs a wider integer");

impl Kinds {
    /// Returns the kinds with these names, and ignores other names.
    pub(super) fn named<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        Self(names.into_iter().fold(0, |bits, name| bits | bit(name)))
    }

    pub(super) fn needing(need: Need) -> Self {
        Self::named(Kind::ALL.iter().filter(|kind| kind.needs.contains(&need)).map(|kind| kind.name))
    }

    pub(super) fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub(super) fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(super) fn contains(self, kind: &Kind) -> bool {
        !self.is_empty() && self.0 & bit(kind.name) != 0
    }

    pub(super) fn set(&mut self, kind: &Kind, is_member: bool) {
        self.0 = if is_member { self.0 | bit(kind.name) } else { self.0 & !bit(kind.name) };
    }

    pub(super) fn iter(self) -> impl Iterator<Item = &'static Kind> {
        Kind::ALL.iter().enumerate().filter(move |(index, _)| self.0 & (1 << index) != 0).map(|(_, kind)| kind)
    }
}

fn bit(name: &str) -> u64 {
    Kind::ALL.iter().position(|kind| kind.name == name).map_or(0, |index| 1 << index)
}

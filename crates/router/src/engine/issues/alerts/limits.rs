//! The limits for open alerts. A rule with a changing label must not use up the memory.

use std::fmt;

use tidegate_event::{IssueKey, Labels, Name};

/// The most open and remembered alerts.
pub(super) const MAX_ALERTS: usize = 200_000;
/// The most bytes in the labels and annotations of open alerts. A new alert must fit.
pub(super) const MAX_BYTES: usize = 128 << 20;
/// The size up to which the annotations of open alerts can grow. Above it, they are shortened.
pub(super) const MAX_GROWN_BYTES: usize = 160 << 20;
/// The bytes that shortened annotations can always have.
const MIN_ANNOTATIONS: usize = 512;
/// The bytes of a label or an annotation, apart from its texts.
const PAIR_OVERHEAD: usize = 32;
/// The annotations that a message shows, the most important first.
const TEXTS: [&str; 4] = ["summary", "title", "description", "message"];
const CUT_MARK: &str = "…";

/// New alerts that did not fit.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Refusal {
    pub(crate) count: usize,
    pub(crate) limit: Limit,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Limit {
    Number,
    Size,
}

/// Writes the reason for a refusal.
impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number => write!(f, "there are {MAX_ALERTS} alerts already"),
            Self::Size => {
                write!(f, "the open alerts would have more than {} MiB of labels and annotations", MAX_BYTES >> 20)
            }
        }
    }
}

/// Returns the bytes of an alert that count towards the limit.
pub(crate) fn size(key: &IssueKey) -> usize {
    size_of_pairs(key.labels()) + size_of_pairs(key.annotations())
}

fn size_of_pairs(pairs: &Labels) -> usize {
    pairs.iter().map(|(name, value)| PAIR_OVERHEAD + name.len() + value.len()).sum()
}

/// Shortens the annotations of an `update` to the size that they had `before`.
///
/// The texts of the message come first, and are cut. Other annotations, such as links, are kept whole or left out.
pub(super) fn shorten(update: &IssueKey, before: &IssueKey) -> IssueKey {
    let mut room = size_of_pairs(before.annotations()).max(MIN_ANNOTATIONS);
    let mut pairs: Vec<_> = update.annotations().iter().collect();
    pairs.sort_by_key(|(name, _)| TEXTS.iter().position(|text| **text == ***name).unwrap_or(TEXTS.len()));
    let mut kept = Vec::new();
    for (name, value) in pairs {
        let Some(longest) = room.checked_sub(PAIR_OVERHEAD + name.len()) else { continue };
        if value.len() <= longest {
            room = longest - value.len();
            kept.push((Name::clone(name), Name::clone(value)));
        } else if TEXTS.contains(&&**name) && longest > CUT_MARK.len() {
            let (start, _) = value.split_at(value.floor_char_boundary(longest - CUT_MARK.len()));
            room = 0;
            kept.push((Name::clone(name), format!("{start}{CUT_MARK}").into()));
        }
    }
    update.clone().with_annotations(kept.into_iter().collect())
}

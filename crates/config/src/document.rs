//! The text of a configuration file, and how its lines are printed in errors.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::Location;
use crate::tree::Span;

/// The maximum number of characters printed of one line.
const WIDTH: usize = 110;
/// The bytes around an error that are read for that. One line can hold the whole file and all its errors.
const CONTEXT: usize = 4096;

#[derive(Clone)]
pub(crate) struct Document {
    pub(crate) name: Arc<str>,
    pub(crate) text: String,
    /// The byte offset of each line.
    lines: Vec<usize>,
    /// Whether it stands for a tenant's data, which must not use anything of the machine.
    pub(crate) is_untrusted: bool,
}

/// Byte ranges of the file that are not printed as they are. Both lists are sorted.
#[derive(Default)]
pub(crate) struct Masks<'a> {
    /// Printed as `***`.
    pub(crate) hidden: &'a [Span],
    /// Keys and values. A `#` outside them starts a comment, which is not printed.
    pub(crate) covered: &'a [Span],
}

impl Document {
    pub(crate) fn new(name: &str, text: String) -> Self {
        let breaks = text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n').map(|(at, _)| at + 1);
        let lines = std::iter::once(0).chain(breaks).collect();
        Self { name: name.into(), text, lines, is_untrusted: false }
    }

    /// Creates the document of a tenant's data. It has no text.
    pub(crate) fn untrusted(name: &str) -> Self {
        Self { is_untrusted: true, ..Self::new(name, String::new()) }
    }

    /// Returns the folder in which relative paths start.
    pub(crate) fn folder(&self) -> PathBuf {
        Path::new(&*self.name).parent().map(Path::to_path_buf).unwrap_or_default()
    }

    /// Returns the line that contains the byte `at`: its number from 0, and its bytes without the line break.
    pub(crate) fn line(&self, at: usize) -> (usize, Range<usize>) {
        let number = self.lines.partition_point(|start| *start <= at).saturating_sub(1);
        let start = self.lines.get(number).copied().unwrap_or_default();
        let end = self.lines.get(number + 1).map_or(self.text.len(), |next| next - 1);
        let line = self.text.get(start..end).unwrap_or_default();
        (number, start..start + line.strip_suffix('\r').unwrap_or(line).len())
    }

    /// Moves the ends of `span` into the text and onto character boundaries.
    pub(crate) fn clamp(&self, span: &Span) -> Span {
        let boundary = |mut at: usize| {
            at = at.min(self.text.len());
            while !self.text.is_char_boundary(at) {
                at -= 1;
            }
            at
        };
        let start = boundary(span.start);
        start..boundary(span.end).max(start)
    }

    /// Returns the line and column of `span`, with the masked line.
    pub(crate) fn locate(&self, span: &Span, masks: &Masks<'_>) -> Location {
        let span = self.clamp(span);
        let (number, line) = self.line(span.start);
        let before = self.text.get(line.start..span.start).unwrap_or_default();
        let column = before.chars().count() + 1;
        let near = line.start.max(span.start.saturating_sub(CONTEXT))..line.end.min(span.start + CONTEXT);
        let (text, marked) = self.masked(&self.clamp(&near), &span, masks);
        let (text, marked) = window(&text, marked);
        Location { line: number + 1, column, text, marked }
    }

    /// Returns the masked line and the character range of `span` in it.
    fn masked(&self, line: &Range<usize>, span: &Span, masks: &Masks<'_>) -> (String, Range<usize>) {
        let covers = |spans: &[Span], at: usize| {
            let next = spans.partition_point(|other| other.start <= at);
            next.checked_sub(1).and_then(|index| spans.get(index)).is_some_and(|other| other.contains(&at))
        };
        let (mut text, mut length, mut start, mut end) = (String::new(), 0, None, None);
        let mut was_hidden = false;
        for (offset, letter) in self.text.get(line.clone()).unwrap_or_default().char_indices() {
            let at = line.start + offset;
            if at >= span.start {
                start.get_or_insert(length);
            }
            if at >= span.end {
                end.get_or_insert(length);
            }
            if letter == '#' && at >= span.end && !covers(masks.covered, at) {
                break;
            }
            let hidden = covers(masks.hidden, at);
            let letters = match letter {
                _ if hidden && was_hidden => String::new(),
                _ if hidden => "***".to_owned(),
                '\t' => " ".to_owned(),
                letter if letter.is_control() => letter.escape_default().to_string(),
                letter => letter.to_string(),
            };
            was_hidden = hidden;
            length += letters.chars().count();
            text.push_str(&letters);
        }
        let start = start.unwrap_or(length);
        let end = end.unwrap_or(length).max(start);
        text.truncate(text.trim_end().len());
        (text, start..end)
    }
}

/// Cuts a long line to the part around the marked range.
fn window(text: &str, marked: Range<usize>) -> (String, Range<usize>) {
    let length = text.chars().count();
    if length <= WIDTH && marked.end <= WIDTH + 1 {
        return (text.to_owned(), marked);
    }
    let first = marked.start.saturating_sub(WIDTH / 3).min(length);
    let last = (first + WIDTH).min(length);
    let (left, right) = (if first > 0 { "…" } else { "" }, if last < length { "…" } else { "" });
    let middle: String = text.chars().skip(first).take(last - first).collect();
    let shift = |at: usize| at.clamp(first, last.max(first)) - first + left.chars().count();
    (format!("{left}{middle}{right}"), shift(marked.start)..shift(marked.end))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn locate(text: &str, span: Span) -> Location {
        Document::new("a.toml", text.to_owned()).locate(&span, &Masks::default())
    }

    #[test]
    fn lines_and_columns_start_at_one_and_count_characters() {
        for (text, span, line, column) in [
            ("", 0..0, 1, 1),
            ("ab", 1..2, 1, 2),
            ("ab\ncd", 3..4, 2, 1),
            ("ab\r\ncd", 4..5, 2, 1),
            ("äöü=1", 6..7, 1, 4),
            ("ab\n", 3..3, 2, 1),
            ("ab", 70..90, 1, 3),
            ("ä", 1..2, 1, 1),
            ("ää", 3..4, 1, 2),
        ] {
            let location = locate(text, span.clone());
            assert_eq!((location.line, location.column), (line, column), "{text:?} {span:?}");
        }
    }

    #[test]
    fn marked_range_ends_at_the_line_break() {
        let location = locate("a = \"\"\"x\ny\"\"\"", 4..13);
        assert_eq!((location.text.as_str(), location.marked), ("a = \"\"\"x", 4..8));
    }

    #[test]
    fn long_lines_are_cut_around_the_marked_range() {
        let text = format!("{}here{}", "a".repeat(1_000), "b".repeat(1_000));
        let location = locate(&text, 1_000..1_004);
        let marked: String = location.text.chars().skip(location.marked.start).take(location.marked.len()).collect();
        assert_eq!((marked.as_str(), location.column), ("here", 1_001));
        assert!(location.text.chars().count() <= WIDTH + 2, "{}", location.text);
    }

    #[test]
    fn masks_hidden_values_and_omits_comments() {
        let spans = [0..1, 4..10];
        let document = Document::new("a.toml", "t = 'abc#' # old: xyz".to_owned());
        let location = document.locate(&(0..1), &Masks { hidden: &spans[1..], covered: &spans });
        assert_eq!((location.text.as_str(), location.marked), ("t = ***", 0..1));
    }
}

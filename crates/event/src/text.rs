//! Prepares text for messages: removes control characters and limits the length.
//!
//! Services limit the number of characters without defining the term. A `limit` here counts UTF-16 code units, which
//! are at least as many as characters by any definition.
//!
//! ```
//! use tidegate_event::text;
//!
//! assert_eq!(text::cut("Disk over 80 % full.", 10), "Disk over…");
//! assert_eq!(text::line("No space left\non \u{1b}[2J/var", 100), "No space left on [2J/var");
//! ```

pub use crate::nearest::nearest;

/// Cuts a text to `limit` and marks the cut with `…`.
///
/// Surrounding white space and control characters are removed. Line breaks and tabs are kept.
pub fn cut(text: &str, limit: usize) -> String {
    cut_escaped(text, limit, |_| None)
}

/// Cuts a text like [`cut`], and replaces line breaks and tabs with spaces.
pub fn line(text: &str, limit: usize) -> String {
    cut(&unbroken(text), limit)
}

/// Cuts a text like [`cut`], and replaces the characters for which `escape` returns a replacement.
///
/// The limit applies to the escaped text. A replacement is never cut.
pub fn cut_escaped(text: &str, limit: usize, escape: impl Fn(char) -> Option<&'static str>) -> String {
    let mut out = String::with_capacity(text.len().min(4 * limit));
    let mut width = 0;
    // The end of the text if it must be cut: one unit is reserved for the mark.
    let mut end = 0;
    for letter in text.trim().chars().filter(|letter| matches!(letter, '\n' | '\t') || !letter.is_control()) {
        let escaped = escape(letter);
        width += escaped.map_or(letter.len_utf16(), |escaped| escaped.encode_utf16().count());
        if width > limit {
            out.truncate(end);
            // A trailing joiner would combine with the mark.
            out.truncate(out.trim_end_matches('\u{200d}').len());
            out.push('…');
            return out;
        }
        match escaped {
            Some(escaped) => out.push_str(escaped),
            None => out.push(letter),
        }
        if width < limit {
            end = out.len();
        }
    }
    // A text of control characters may leave only white space.
    if out.trim().is_empty() { String::new() } else { out }
}

/// Cuts a text like [`line()`], and escapes it like [`cut_escaped`].
pub fn line_escaped(text: &str, limit: usize, escape: impl Fn(char) -> Option<&'static str>) -> String {
    cut_escaped(&unbroken(text), limit, escape)
}

/// Joins lines, at most `most` of them and as many as fit into `limit`. If some are left out, the last line is `…`.
pub fn list(lines: impl IntoIterator<Item = String>, most: usize, limit: usize) -> String {
    let mut out = String::new();
    let mut used = 0;
    for (number, line) in lines.into_iter().enumerate() {
        used += line.encode_utf16().count() + 1;
        if number > 0 {
            out.push('\n');
        }
        // Leave room for the mark.
        if number >= most || used + 1 > limit {
            out.push('…');
            break;
        }
        out.push_str(&line);
    }
    out
}

fn unbroken(text: &str) -> String {
    text.replace(['\n', '\r', '\t', '\u{2028}', '\u{2029}', '\u{85}'], " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn width(text: &str) -> usize {
        text.encode_utf16().count()
    }

    fn entity(letter: char) -> Option<&'static str> {
        match letter {
            '&' => Some("&amp;"),
            '<' => Some("&lt;"),
            _ => None,
        }
    }

    #[test]
    fn removes_control_characters() {
        assert_eq!(cut(" <a> & \"é\"\n\tb\u{1b}[2J\0\r ", 100), "<a> & \"é\"\n\tb[2J");
        assert_eq!(line("a\r\nb\tc\u{2028}d\u{1b}[2J", 100), "a  b c d[2J");
        assert_eq!([cut("\u{1b}\0", 9), cut(" \n", 9), line("\0 \n", 9)], ["", "", ""]);
    }

    #[test]
    fn cuts_between_characters_and_marks_the_cut() {
        assert_eq!([cut("abcdef", 6), cut("abcdefg", 6)], ["abcdef", "abcde…"]);
        assert_eq!([cut("👩👩👩", 5), cut("👩\u{200d}👩x", 4)], ["👩👩…", "👩…"]);
        for limit in 1..99 {
            for unit in ["x", "é", "語", "👩", "👩\u{200d}"] {
                let cut = cut(&unit.repeat(99), limit);
                assert!(cut.ends_with('…') && width(&cut) <= limit, "{limit}: {cut}");
            }
        }
    }

    #[test]
    fn limits_the_escaped_length_and_never_cuts_a_replacement() {
        assert_eq!(cut_escaped("a & b < c > é", 100, entity), "a &amp; b &lt; c > é");
        assert_eq!([cut_escaped("a<", 5, entity), cut_escaped("a<b", 5, entity)], ["a&lt;", "a…"]);
        assert_eq!(line_escaped("&\n&", 100, entity), "&amp; &amp;");
        for limit in 1..100 {
            let cut = cut_escaped(&"<&é👩".repeat(20), limit, entity);
            let left = cut.replace("&amp;", "").replace("&lt;", "");
            assert!(width(&cut) <= limit && !left.contains(['&', ';']), "{limit}: {cut}");
        }
    }

    #[test]
    fn keeps_whole_lines_and_marks_missing_ones() {
        let lines = |count: usize| vec!["👩x".to_owned(); count];
        assert_eq!([list(lines(0), 3, 99), list(lines(3), 3, 99)], ["", "👩x\n👩x\n👩x"]);
        assert_eq!(list(lines(4), 3, 99), "👩x\n👩x\n👩x\n…");
        assert_eq!([list(lines(2), 3, 9), list(lines(2), 3, 8)], ["👩x\n👩x", "👩x\n…"]);
        assert_eq!(list(lines(1), 3, 2), "…");
        for limit in 1..30 {
            assert!(width(&list(lines(9), 9, limit)) <= limit, "{limit}");
        }
    }
}

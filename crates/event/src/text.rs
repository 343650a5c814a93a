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
    for letter in visible(text) {
        let escaped = escape(letter);
        width += escaped_width(letter, escaped);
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

/// Cuts a text like [`cut_escaped`], but in the middle. The output of a program often ends with its error.
///
/// ```
/// assert_eq!(tidegate_event::text::cut_middle("Copying 412 chunks: disk full", 18, |_| None), "Copying …disk full");
/// ```
pub fn cut_middle(text: &str, limit: usize, escape: impl Fn(char) -> Option<&'static str>) -> String {
    let width = |letter| escaped_width(letter, escape(letter));
    if visible(text).map(width).sum::<usize>() <= limit {
        return cut_escaped(text, limit, &escape);
    }
    let mut end = Vec::new();
    let mut room = limit;
    for letter in visible(text).rev() {
        let Some(left) = room.checked_sub(width(letter)).filter(|left| *left >= limit.div_ceil(2)) else { break };
        room = left;
        end.push(letter);
    }
    let mut out = cut_escaped(text, room, &escape);
    for letter in end.into_iter().rev() {
        match escape(letter) {
            Some(escaped) => out.push_str(escaped),
            None => out.push(letter),
        }
    }
    out
}

/// Cuts a text like [`cut_middle`], and replaces line breaks and tabs with spaces.
pub fn line_middle(text: &str, limit: usize, escape: impl Fn(char) -> Option<&'static str>) -> String {
    cut_middle(&unbroken(text), limit, escape)
}

/// Returns the characters that a cut keeps.
fn visible(text: &str) -> impl DoubleEndedIterator<Item = char> {
    text.trim().chars().filter(|letter| matches!(letter, '\n' | '\t') || !letter.is_control())
}

fn escaped_width(letter: char, escaped: Option<&str>) -> usize {
    escaped.map_or(letter.len_utf16(), |escaped| escaped.encode_utf16().count())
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

/// A part of a remedy: plain text or code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Span<'a> {
    /// The text. Code has no backticks and no line breaks.
    pub text: &'a str,
    /// Whether the text was between backticks.
    pub is_code: bool,
}

impl<'a> Span<'a> {
    /// Creates a span of plain text.
    pub const fn plain(text: &'a str) -> Self {
        Self { text, is_code: false }
    }
}

/// Splits a text into plain text and code. No span is empty.
///
/// Code is between two single backticks on one line, and is not blank. Any other backtick stays in the plain text.
///
/// ```
/// let spans = tidegate_event::text::spans("Run `df -h`.");
/// let parts: Vec<_> = spans.iter().map(|span| (span.text, span.is_code)).collect();
/// assert_eq!(parts, [("Run ", false), ("df -h", true), (".", false)]);
/// ```
pub fn spans(text: &str) -> Vec<Span<'_>> {
    let mut spans = Vec::new();
    let mut start = 0;
    let mut opening: Option<usize> = None;
    for (at, mark) in text.match_indices(['`', '\n', '\r', '\u{2028}', '\u{2029}', '\u{85}']) {
        let is_single = mark == "`" && !text[..at].ends_with('`') && !text[at + 1..].starts_with('`');
        match opening.take() {
            Some(open) if is_single && !text[open + 1..at].trim().is_empty() => {
                spans.extend([Span::plain(&text[start..open]), Span { text: &text[open + 1..at], is_code: true }]);
                start = at + 1;
            }
            None if is_single => opening = Some(at),
            _ => {}
        }
    }
    spans.push(Span::plain(&text[start..]));
    spans.retain(|span| !span.text.is_empty());
    spans
}

/// Cuts a text like [`cut_escaped`], and keeps the backticks of its [code](spans).
///
/// `escape` applies to the plain text, and `escape_code` to the code. Code that does not fit is left out as a whole,
/// because the start of a command can be a different command.
pub fn cut_with_code(
    text: &str,
    limit: usize,
    escape: fn(char) -> Option<&'static str>,
    escape_code: fn(char) -> Option<&'static str>,
) -> String {
    let clean = cut(text, text.len());
    let mut out = String::new();
    let mut width = 0;
    // The end of the text if it must be cut: one unit is reserved for the mark.
    let mut end = 0;
    for span in spans(&clean) {
        let (escape, mark) = if span.is_code { (escape_code, "`") } else { (escape, "") };
        // Plain text can be cut after each character.
        for piece in span.text.split_inclusive(|_: char| !span.is_code) {
            let start = out.len();
            // An automatic link would include the opening backtick, and the code would be read as markup.
            if span.is_code && out.rsplit(char::is_whitespace).next().is_some_and(|word| word.contains("://")) {
                out.push(' ');
            }
            out.push_str(mark);
            for letter in piece.chars() {
                match escape(letter) {
                    Some(escaped) => out.push_str(escaped),
                    None => out.push(letter),
                }
            }
            out.push_str(mark);
            width += out[start..].encode_utf16().count();
            if width > limit {
                out.truncate(end);
                out.push('…');
                return out;
            }
            // The first of two backticks would end a span, and a trailing joiner would combine with the mark.
            if width < limit && !matches!(piece, "`" | "\u{200d}") {
                end = out.len();
            }
        }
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
    fn a_cut_in_the_middle_keeps_both_ends_within_the_limit() {
        assert_eq!(cut_middle(" a & b ", 9, entity), "a &amp; b");
        assert_eq!(cut_middle("start, then <<<<", 14, entity), "start, th…&lt;");
        let text = "a😀&".repeat(20);
        for limit in 1..170 {
            let cut = cut_middle(&text, limit, entity);
            assert!(width(&cut) <= limit && cut.contains('…') == (limit < 160), "{limit}: {cut}");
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

    fn marked(text: &str) -> String {
        let mark = |span: Span<'_>| if span.is_code { format!("[{}]", span.text) } else { span.text.to_owned() };
        spans(text).into_iter().map(mark).collect()
    }

    #[test]
    fn code_is_between_single_backticks_on_one_line() {
        assert_eq!(marked("`é`, then `b 👩`"), "[é], then [b 👩]");
        assert_eq!(marked("a ` b\n`c` `` `d` `"), "a ` b\n[c] `` [d] `");
        for plain in ["", "`", "``", "` `", "a `b", "`a\nb`", "`a\u{2028}b`", "``a``", "```a```", "`a``b`"] {
            assert_eq!(marked(plain), plain);
        }
        assert_eq!([spans("").len(), spans("`a`").len()], [0, 1]);
    }

    #[test]
    fn code_has_its_own_escaping() {
        assert_eq!(cut_with_code(" a & `b && c` <\u{1b} ", 100, entity, |_| None), "a &amp; `b && c` &lt;");
        assert_eq!(cut_with_code("https://a`b c`", 100, entity, entity), "https://a `b c`");
        assert_eq!(cut_with_code("\0 \n", 9, entity, entity), "");
    }

    #[test]
    fn code_is_whole_or_left_out() {
        let text = "👩 & `rm /a/b` or `c``d, then more";
        assert_eq!(cut_with_code(text, 17, entity, entity), "👩 &amp; …");
        assert_eq!(cut_with_code(text, 19, entity, entity), "👩 &amp; `rm /a/b`…");
        for limit in 1..50 {
            let cut = cut_with_code(text, limit, entity, entity);
            assert!(width(&cut) <= limit && cut.contains("rm") == cut.contains("`rm /a/b`"), "{limit}: {cut}");
            assert!(spans(&cut).iter().all(|span| !span.is_code || span.text == "rm /a/b"), "{limit}: {cut}");
        }
    }
}

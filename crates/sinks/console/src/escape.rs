use std::borrow::Cow;
use std::fmt::Write as _;

/// Escapes control characters, line breaks and changes of the text direction, as in `\n` or `\u{1b}`.
///
/// Log records and notifications contain text from anywhere. Printed unescaped, it could move the cursor, forge lines
/// or change the title of the terminal.
pub fn escape(text: &str) -> Cow<'_, str> {
    // Without an early exit, the compiler checks many bytes at once.
    if text.bytes().fold(true, |is_plain, byte| is_plain & matches!(byte, b' '..=b'~')) {
        return Cow::Borrowed(text);
    }
    let Some(first) = text.find(needs_escape) else { return Cow::Borrowed(text) };
    let (plain, rest) = text.split_at(first);
    let mut escaped = String::with_capacity(text.len() + 16);
    escaped.push_str(plain);
    for letter in rest.chars() {
        if needs_escape(letter) { escaped.extend(letter.escape_default()) } else { escaped.push(letter) }
    }
    Cow::Owned(escaped)
}

/// Escapes the same characters as [`escape`] in one line of JSON, which keeps its meaning.
///
/// They only occur in strings: such a line has no other control characters, and those below U+0020 are escaped already.
pub fn escape_json(json: String) -> String {
    if !json.contains(needs_escape) {
        return json;
    }
    let mut escaped = String::with_capacity(json.len() + 16);
    for letter in json.chars() {
        if needs_escape(letter) {
            // Writing to a String cannot fail.
            let _ = write!(escaped, "\\u{:04x}", u32::from(letter));
        } else {
            escaped.push(letter);
        }
    }
    escaped
}

/// Matches C0 and C1 controls, DEL, line and paragraph separators, and changes of the text direction. All of them are
/// below U+10000, so a single `\uXXXX` is enough.
fn needs_escape(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{061c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_control_characters_only() {
        let table = [
            ("plain é 💾 a\\b", "plain é 💾 a\\b"),
            ("\u{1b}[2J\r\n\tx", "\\u{1b}[2J\\r\\n\\tx"),
            ("\u{7f}\u{9b}31m\u{0}\u{7}", "\\u{7f}\\u{9b}31m\\u{0}\\u{7}"),
            ("a\u{202e}b\u{2066}c\u{2028}d\u{200f}", "a\\u{202e}b\\u{2066}c\\u{2028}d\\u{200f}"),
        ];
        for (text, escaped) in table {
            assert_eq!(escape(text), escaped);
        }
    }

    #[test]
    fn escaped_json_keeps_its_meaning() {
        let text = "\u{1b}[2J\u{9b}31m \u{202e}\u{7f}é💾\"\\";
        let json = escape_json(serde_json::to_string(text).expect("a string"));
        assert!(!json.contains(needs_escape), "{json:?}");
        assert_eq!(serde_json::from_str::<String>(&json).expect("JSON"), text);
    }
}

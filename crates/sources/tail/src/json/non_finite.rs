//! The numbers that are not JSON, as Python writes them.

use super::Scanner;

/// Returns the `NaN`, `Infinity` or `-Infinity` at the start of `text`.
pub(super) fn word(text: &str) -> Option<&'static str> {
    ["NaN", "Infinity", "-Infinity"].into_iter().find(|word| text.starts_with(word))
}

/// Copies the array or object at the start of `text`, with these numbers as strings. Returns the copy, which is not
/// validated, and the length of the original.
pub(super) fn quote(text: &str) -> Option<(String, usize)> {
    let mut json = String::new();
    let mut rest = text;
    let mut depth = 0_usize;
    loop {
        let length = if let Some(word) = word(rest) {
            json.extend(["\"", word, "\""]);
            word.len()
        } else {
            let character = rest.chars().next()?;
            match character {
                '[' | '{' => depth += 1,
                ']' | '}' => depth = depth.checked_sub(1)?,
                _ => {}
            }
            let length =
                if character == '"' { Scanner::new(rest).string()?.raw.len() + 2 } else { character.len_utf8() };
            json.push_str(rest.get(..length)?);
            length
        };
        rest = rest.get(length..)?;
        if depth == 0 {
            return Some((json, text.len() - rest.len()));
        }
    }
}

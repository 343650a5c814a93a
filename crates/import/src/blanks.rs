//! Finds special blanks, which web pages and chats put in place of ordinary ones. For YAML they are text.

use crate::error::{ImportError, ImportErrorKind};

pub(crate) fn is_special(letter: char) -> bool {
    letter.is_whitespace() && !letter.is_ascii()
}

/// Returns an error for the first special blank in an indentation, or next to the `-` or `:` that starts a value.
pub(crate) fn find(text: &str) -> Option<ImportError> {
    let (number, blank) = (1..).zip(text.lines()).find_map(|(number, line)| Some((number, in_syntax(line)?)))?;
    let name = if matches!(blank, '\u{A0}' | '\u{202F}') { "a no-break space" } else { "a special blank" };
    let message = format!("found {name} (U+{:04X}); replace it by an ordinary space", u32::from(blank));
    Some(ImportError::at(ImportErrorKind::Syntax, number, &message))
}

fn in_syntax(line: &str) -> Option<char> {
    let is_indentation = |letter: char| letter.is_whitespace() || letter == '-';
    let after_key = line.trim_start_matches(is_indentation);
    let after_key = after_key.trim_start_matches(|letter: char| letter.is_alphanumeric() || letter == '_');
    let value = after_key.trim_start_matches(|letter: char| letter.is_whitespace() || letter == ':');
    line.strip_suffix(value)?.chars().find(|letter| is_special(*letter))
}

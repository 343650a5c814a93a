//! Converts the files that people save to text.

use std::borrow::Cow;
use std::io::{self, Read};

/// The text of a file, without its byte order mark.
pub struct Decoded<'a> {
    /// The text, with U+FFFD in place of invalid bytes.
    pub text: Cow<'a, str>,
    /// The error, if the file has invalid bytes or a NUL. Ignore it only if no value can depend on them.
    pub error: Option<NotText>,
}

impl<'a> Decoded<'a> {
    /// Returns the text of a valid file.
    ///
    /// # Errors
    /// If the file has invalid bytes or a NUL.
    pub fn valid(self) -> Result<Cow<'a, str>, NotText> {
        self.error.map_or(Ok(self.text), Err)
    }
}

impl std::fmt::Debug for Decoded<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The text can be a secret.
        f.debug_struct("Decoded").field("error", &self.error).finish_non_exhaustive()
    }
}

/// A file with invalid bytes or a NUL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not UTF-8 text; save the file as UTF-8")]
pub struct NotText {
    /// The first line with a U+FFFD or a NUL, counted from 1.
    pub line: usize,
}

/// Decodes UTF-8, or UTF-16 with a byte order mark.
pub fn decode(bytes: &[u8]) -> Decoded<'_> {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
    // Some parsers stop at a NUL and ignore the rest.
    let error = (has_errors || text.contains('\0')).then(|| {
        let valid = text.split([char::REPLACEMENT_CHARACTER, '\0']).next().unwrap_or_default();
        NotText { line: valid.split('\n').count() }
    });
    Decoded { text, error }
}

/// Reads all of `file` and [decodes](decode) it.
///
/// # Errors
/// If reading fails, or the file is [not text](NotText).
pub fn read(mut file: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    decode(&bytes).valid().map(Cow::into_owned).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn follows_a_byte_order_mark_and_keeps_line_breaks() {
        let text = "é\r\n\u{fffd}😀\n";
        let marked = format!("\u{feff}{text}");
        let utf16 = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect::<Vec<_>>();
        for bytes in [text.as_bytes(), marked.as_bytes(), &utf16(u16::to_le_bytes), &utf16(u16::to_be_bytes)] {
            assert_eq!(read(bytes).expect("text"), text);
        }
    }

    #[test]
    fn errors_name_the_line() {
        for (bytes, line) in [(&b"a\r\n\xe9\n"[..], 2), (b"a\0\n\0", 1), (b"\xff\xfea\0\n\0b", 2), (b"a\n\n\0", 3)] {
            let error = read(bytes).expect_err("not text").to_string();
            assert_eq!(error, format!("line {line} is not UTF-8 text; save the file as UTF-8"));
        }
    }
}

//! Decodes UTF-8 and UTF-16, with or without a byte order mark.

use crate::error::{ImportError, ImportErrorKind, Result};

pub(crate) fn decode(bytes: &[u8]) -> Result<String> {
    let text = match bytes {
        [0xFF, 0xFE, ..] | [_, 0, ..] => utf16(bytes, u16::from_le_bytes)?,
        [0xFE, 0xFF, ..] | [0, ..] => utf16(bytes, u16::from_be_bytes)?,
        _ => str::from_utf8(bytes)
            .map_err(|error| invalid_after(&String::from_utf8_lossy(&bytes[..error.valid_up_to()])))?
            .to_owned(),
    };
    // The parser would stop at a zero and ignore the rest.
    match text.split_once('\0') {
        Some((valid, _)) => Err(invalid_after(valid)),
        None => Ok(text.trim_start_matches('\u{FEFF}').to_owned()),
    }
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String> {
    let (pairs, rest) = bytes.as_chunks();
    let mut text = String::new();
    for letter in char::decode_utf16(pairs.iter().copied().map(unit)) {
        text.push(letter.map_err(|_| invalid_after(&text))?);
    }
    if rest.is_empty() { Ok(text) } else { Err(invalid_after(&text)) }
}

fn invalid_after(valid: &str) -> ImportError {
    let line = valid.split('\n').count();
    ImportError::at(ImportErrorKind::Syntax, line, "found bytes that are not text; save the file as UTF-8 or UTF-16")
}

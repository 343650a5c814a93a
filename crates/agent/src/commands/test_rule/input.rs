//! Reads a file or standard input as text.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use tidegate::sinks::console::escape;

use crate::failure::Failure;

/// The largest input in MiB. All of it is in memory, because it is sorted by time.
const MAX_MIB: u64 = 256;

/// Returns the name for messages.
pub(super) fn name(path: &Path) -> String {
    if path == "-" { "standard input".to_owned() } else { escape(&path.display().to_string()).into_owned() }
}

/// Returns the text without a byte order mark, and with a final line feed.
pub(super) fn read(path: &Path) -> Result<String, Failure> {
    let name = name(path);
    let failed = |error: io::Error| Failure::Usage(format!("cannot read {name}: {error}"));
    let input: Box<dyn Read> =
        if path == "-" { Box::new(io::stdin()) } else { Box::new(File::open(path).map_err(failed)?) };
    let mut bytes = Vec::new();
    let length = input.take((MAX_MIB << 20) + 1).read_to_end(&mut bytes).map_err(failed)?;
    if length as u64 > MAX_MIB << 20 {
        return Err(Failure::Usage(format!("{name} is larger than {MAX_MIB} MiB; use a part of it")));
    }
    if bytes.starts_with(&[0x1f, 0x8b]) {
        return Err(Failure::Usage(format!("{name} is compressed; unpack it, or pipe it through zcat and use -")));
    }
    let mut text = decode(&bytes).replace('\u{feff}', "");
    if !text.ends_with('\n') {
        text.push('\n');
    }
    Ok(text)
}

/// Decodes UTF-8, or the UTF-16 that PowerShell writes.
fn decode(bytes: &[u8]) -> String {
    let unit: fn([u8; 2]) -> u16 = match bytes {
        [0xff, 0xfe, ..] | [1..=255, 0, 1..=255, 0, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] | [0, 1..=255, 0, 1..=255, ..] => u16::from_be_bytes,
        _ => return String::from_utf8_lossy(bytes).into_owned(),
    };
    let units = bytes.as_chunks().0.iter().copied().map(unit);
    char::decode_utf16(units).map(|letter| letter.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
}

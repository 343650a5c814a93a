//! Reads a file or standard input as text.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use tidegate::base::text::{Decoded, decode};
use tidegate::sinks::console::{Screen, escape};

use crate::failure::Failure;

/// The largest input in MiB. All of it is in memory, because it is sorted by time.
const MAX_MIB: u64 = 256;

/// Returns the name for messages.
pub(super) fn name(path: &Path) -> String {
    if path == "-" { "standard input".to_owned() } else { escape(&path.display().to_string()).into_owned() }
}

/// Returns the text without byte order marks, and with a final line feed.
///
/// Invalid bytes only cause a warning, because the agent accepts them in a log too.
pub(super) fn read(path: &Path, screen: &Screen) -> Result<String, Failure> {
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
    let Decoded { text, error } = decode(&bytes);
    if let Some(error) = error {
        screen.print(format!("warning: {name}: {error}\n"));
    }
    // Joined files have a mark each.
    let mut text = text.replace('\u{feff}', "");
    if !text.ends_with('\n') {
        text.push('\n');
    }
    Ok(text)
}

//! Reads answers from the terminal.

use std::io::{self, BufRead, ErrorKind};

/// The byte of Ctrl-C.
const INTERRUPT: u8 = 3;

/// Prints a question and reads a line. Fails with `UnexpectedEof` if the user cancels.
pub(crate) fn line(question: &str) -> io::Result<Vec<u8>> {
    eprint!("{question}\n> ");
    read_line()
}

/// Like [`line`], but returns an empty line at the end of the input.
pub(crate) fn optional_line(question: &str) -> io::Result<Vec<u8>> {
    match line(question) {
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(Vec::new()),
        result => result,
    }
}

/// Reads the further lines of an indented JSON object, up to its end or an empty line. Returns them as one line.
#[cfg(unix)]
fn with_rest_of_json(first: Vec<u8>) -> io::Result<Vec<u8>> {
    if first.trim_ascii() != b"{" {
        return Ok(first);
    }
    let mut json = b"{".to_vec();
    while serde_json::from_slice::<serde::de::IgnoredAny>(&json).is_err() {
        match read_line()?.trim_ascii() {
            [] => break,
            line => json.extend(line),
        }
    }
    Ok(json)
}

fn read_line() -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    let mut input = io::stdin().lock();
    while line.last() != Some(&b'\n') {
        let typed = input.fill_buf()?;
        let Some(&byte) = typed.first().filter(|byte| **byte != INTERRUPT) else {
            eprintln!();
            return Err(ErrorKind::UnexpectedEof.into());
        };
        line.push(byte);
        input.consume(1);
    }
    Ok(line)
}

/// Like [`line`], but the terminal does not show the answer.
#[cfg(unix)]
pub(crate) fn hidden_line(question: &str) -> io::Result<Vec<u8>> {
    use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, tcgetattr, tcsetattr};

    let before = tcgetattr(io::stdin())?;
    let mut hidden = before.clone();
    // As a signal, Ctrl-C would leave the terminal without echo. So it ends the line instead.
    hidden.local_modes.remove(LocalModes::ECHO | LocalModes::ISIG);
    hidden.local_modes.insert(LocalModes::ECHONL);
    hidden.special_codes[SpecialCodeIndex::VEOL] = INTERRUPT;
    tcsetattr(io::stdin(), OptionalActions::Now, &hidden)?;
    let answer = line(question).and_then(with_rest_of_json);
    tcsetattr(io::stdin(), OptionalActions::Now, &before)?;
    answer
}

/// Skips the question, because the terminal would show the answer.
#[cfg(not(unix))]
pub(crate) fn hidden_line(_question: &str) -> io::Result<Vec<u8>> {
    Ok(Vec::new())
}

use std::io::{self, ErrorKind};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::channel::oneshot;

use super::messages::Messages;
use crate::Output;

/// The interval at which an idle thread checks whether the output is closed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a message waits for further ones. Waking this thread for each message costs more than formatting it.
const LINGER: Duration = Duration::from_millis(10);

/// Moves to the start of the line and clears it.
const ERASE: &[u8] = b"\r\x1b[2K";
/// Turns line wrapping off and on, so that a status line never takes two lines.
const NO_WRAP: &str = "\x1b[?7l";
const WRAP: &str = "\x1b[?7h";

/// A job of the output thread.
pub(super) enum Job {
    Events(String, oneshot::Sender<Written>),
    Messages(Messages),
    /// Checks whether the output for events is open.
    Probe(oneshot::Sender<Written>),
    /// Draws a changed status line.
    Status,
    Flush(oneshot::Sender<()>),
}

/// The result of a write.
#[derive(Debug)]
pub(crate) struct Written {
    /// The number of bytes known to be written.
    pub(crate) flushed: usize,
    /// The number of bytes that the writer accepted. It may have lost some of them.
    pub(crate) accepted: usize,
    pub(crate) error: Option<WriteError>,
}

#[derive(Debug)]
pub(crate) enum WriteError {
    Io(Arc<io::Error>),
    /// Too many texts wait to be written.
    QueueFull,
    ThreadEnded,
}

impl From<io::Error> for WriteError {
    fn from(error: io::Error) -> Self {
        Self::Io(Arc::new(error))
    }
}

impl Written {
    pub(crate) fn all(bytes: usize) -> Self {
        Self { flushed: bytes, accepted: bytes, error: None }
    }

    pub(crate) fn nothing(error: WriteError) -> Self {
        Self { flushed: 0, accepted: 0, error: Some(error) }
    }
}

/// The output thread.
pub(super) struct Worker {
    events: Output,
    messages: Output,
    status: Arc<Mutex<Option<String>>>,
    /// Reports that the output for events is closed. `None` afterwards.
    closed: Option<oneshot::Sender<()>>,
    /// The messages that wait for further ones.
    held: Option<Messages>,
    /// Whether the cursor is at the end of a status line.
    is_status_drawn: bool,
    /// Whether the last event was cut off within a line.
    is_line_torn: bool,
}

impl Worker {
    pub(super) fn new(
        events: Output,
        messages: Output,
        status: Arc<Mutex<Option<String>>>,
        closed: oneshot::Sender<()>,
    ) -> Self {
        Self { events, messages, status, closed: Some(closed), held: None, is_status_drawn: false, is_line_torn: false }
    }

    pub(super) fn run(mut self, jobs: &Receiver<Job>) {
        loop {
            let job = jobs.recv_timeout(if self.held.is_some() { LINGER } else { CHECK_INTERVAL });
            self.write_messages();
            match job {
                Ok(job) => self.handle(job),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => break,
            }
            if self.closed.is_some() && (self.events.is_closed)() {
                self.report_closed();
            }
        }
        let _ = self.erase_status();
    }

    fn handle(&mut self, job: Job) {
        match job {
            Job::Events(_, done) if done.is_canceled() => {}
            Job::Events(text, done) => {
                let written = self.write_events(text.as_bytes());
                if matches!(&written.error, Some(WriteError::Io(error)) if error.kind() == ErrorKind::BrokenPipe) {
                    self.report_closed();
                }
                self.draw_status();
                let _ = done.send(written);
            }
            Job::Messages(messages) => self.held = Some(messages),
            Job::Probe(done) => {
                let is_closed = (self.events.is_closed)() || self.closed.is_none();
                let flushed = if is_closed { Err(ErrorKind::BrokenPipe.into()) } else { self.events.writer.flush() };
                let _ = done.send(flushed.map_or_else(|error| Written::nothing(error.into()), |()| Written::all(0)));
            }
            Job::Status => {
                let _ = self.erase_status();
                self.draw_status();
            }
            Job::Flush(done) => {
                let _ = self.events.writer.flush();
                let _ = done.send(());
            }
        }
    }

    fn write_messages(&mut self) {
        let Some(messages) = self.held.take() else { return };
        // There is no output left to report an error to.
        let _ = self.erase_status();
        let _ = self.messages.write_all(messages.take().as_bytes());
        self.draw_status();
    }

    fn write_events(&mut self, text: &[u8]) -> Written {
        if let Err(error) = self.erase_status().and_then(|()| self.end_torn_line()) {
            return Written::nothing(error.into());
        }
        let (accepted, error) = self.events.write_counted(text);
        if let Some(last) = accepted.checked_sub(1) {
            self.is_line_torn = text[last] != b'\n';
        }
        let flush = self.events.writer.flush();
        // If the flush failed, a buffered writer may have lost any part.
        let flushed = if flush.is_ok() { accepted } else { 0 };
        Written { flushed, accepted, error: error.or(flush.err()).map(WriteError::from) }
    }

    fn end_torn_line(&mut self) -> io::Result<()> {
        if self.is_line_torn {
            self.events.write_all(b"\n")?;
            self.is_line_torn = false;
        }
        Ok(())
    }

    fn erase_status(&mut self) -> io::Result<()> {
        if self.is_status_drawn {
            self.events.write_all(ERASE)?;
            self.is_status_drawn = false;
        }
        Ok(())
    }

    /// Draws the status line, if there is one. Errors are ignored: the line holds no events.
    fn draw_status(&mut self) {
        let Some(terminal) = self.events.terminal.as_ref().filter(|terminal| !terminal.dumb) else { return };
        let status = self.status.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some(line) = status.filter(|_| !self.is_line_torn) {
            let line = cut(&line, (terminal.columns)());
            self.is_status_drawn = self.events.write_all(format!("{NO_WRAP}{line}{WRAP}").as_bytes()).is_ok();
        }
    }

    fn report_closed(&mut self) {
        if let Some(closed) = self.closed.take() {
            let _ = closed.send(());
        }
    }
}

/// Cuts a line to one character less than `columns`: on some terminals a cursor in the last column wraps.
fn cut(line: &str, columns: usize) -> String {
    let limit = columns.saturating_sub(1);
    match line.char_indices().nth(limit) {
        None => line.to_owned(),
        Some(_) => line.chars().take(limit.saturating_sub(1)).chain(['…']).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cuts_a_line_to_less_than_the_width() {
        let table = [("abcde", 6, "abcde"), ("abcde", 5, "abc…"), ("äöüßé", 4, "äö…"), ("abc", 1, "…"), ("", 0, "")];
        for (line, columns, expected) in table {
            assert_eq!(cut(line, columns), expected, "{line} in {columns}");
        }
    }
}

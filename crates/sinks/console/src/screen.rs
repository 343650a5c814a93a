use std::fmt;
use std::io;
use std::sync::mpsc::{SyncSender, TrySendError, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};

use futures::FutureExt;
use futures::channel::oneshot;
use tidegate_event::Name;

use crate::Output;
use crate::output::Terminal;

mod messages;
mod worker;

use messages::Messages;
use worker::{Job, Worker};
pub(crate) use worker::{WriteError, Written};

/// The most texts that wait to be written. Consecutive messages are one text.
const QUEUE: usize = 256;

/// A terminal, file or pipe that several parts of a program share without breaking up each other's lines. Clones share
/// it.
///
/// It has two outputs: one for events, written by a [`Console`](crate::Console), and one for the
/// [messages](Screen::print) of the program. If both are the same terminal, the texts appear in the order in which they
/// were submitted. A [status line](Screen::set_status) stays below all other text.
///
/// A separate thread writes, so a paused terminal (Ctrl-S) or a slow reader does not block the program. The thread ends
/// with the last clone.
#[derive(Clone)]
pub struct Screen {
    inner: Arc<Inner>,
}

struct Inner {
    jobs: SyncSender<Job>,
    /// The messages of the last job.
    last: Mutex<Messages>,
    status: Arc<Mutex<Option<String>>>,
    name: Name,
    terminal: Option<Terminal>,
    message_terminal: bool,
    closed: futures::future::Shared<oneshot::Receiver<()>>,
}

impl Screen {
    /// Creates a screen with events on standard output and messages on standard error.
    ///
    /// # Errors
    /// If the process has too many open files or cannot start a thread.
    pub fn standard() -> io::Result<Self> {
        Self::new(Output::stdout()?, Output::stderr()?)
    }

    /// Creates a screen with an output for events and one for messages.
    ///
    /// # Errors
    /// If the process cannot start a thread.
    pub fn new(events: Output, messages: Output) -> io::Result<Self> {
        let (jobs, queue) = sync_channel(QUEUE);
        let (close, closed) = oneshot::channel();
        let status = Arc::new(Mutex::new(None));
        let inner = Inner {
            jobs,
            last: Mutex::default(),
            status: status.clone(),
            name: events.name.clone(),
            terminal: events.terminal.clone(),
            message_terminal: messages.is_terminal(),
            closed: closed.shared(),
        };
        let worker = Worker::new(events, messages, status, close);
        std::thread::Builder::new().name("tidegate-screen".to_owned()).spawn(move || worker.run(&queue))?;
        Ok(Self { inner: Arc::new(inner) })
    }

    /// Returns the name of the output for events, such as `stdout`.
    pub fn name(&self) -> &Name {
        &self.inner.name
    }

    /// Returns whether the output for events is a terminal.
    pub fn is_terminal(&self) -> bool {
        self.inner.terminal.is_some()
    }

    /// Returns whether the output for messages is a terminal.
    pub fn is_message_terminal(&self) -> bool {
        self.inner.message_terminal
    }

    /// Returns whether a [status line](Screen::set_status) is visible: events go to a terminal with escape sequences.
    pub fn shows_status(&self) -> bool {
        self.inner.terminal.as_ref().is_some_and(|terminal| !terminal.dumb)
    }

    /// Returns the current width of the terminal for events.
    pub fn columns(&self) -> Option<usize> {
        self.inner.terminal.as_ref().map(|terminal| (terminal.columns)())
    }

    /// Prints a message of the program, unchanged. It must contain its own line breaks, and [`escape`](crate::escape)
    /// text from other sources.
    ///
    /// Does not block; call [`flush`](Self::flush) before the program ends. The message is lost if it cannot be written or
    /// 256 texts are waiting. Consecutive messages count as one text, up to 32 KiB.
    pub fn print(&self, message: impl Into<String>) {
        let message = message.into();
        let mut last = self.inner.last.lock().unwrap_or_else(PoisonError::into_inner);
        if !last.add(&message) {
            let messages = Messages::new(message);
            if self.inner.jobs.try_send(Job::Messages(messages.clone())).is_ok() {
                *last = messages;
            }
        }
    }

    /// Sets or removes the status line, the last line of the terminal. It is cut to the width of the terminal.
    ///
    /// Does not block. Has no effect unless [`shows_status`](Screen::shows_status) returns true.
    pub fn set_status(&self, line: Option<String>) {
        if self.shows_status() {
            *self.inner.status.lock().unwrap_or_else(PoisonError::into_inner) = line;
            // If the queue is full, the line is drawn with the next text.
            let _ = self.send(Job::Status);
        }
    }

    /// Waits until all texts submitted so far are written or have failed.
    pub async fn flush(&self) {
        let (done, written) = oneshot::channel();
        if self.send(Job::Flush(done)).is_ok() {
            let _ = written.await;
        }
    }

    /// Waits until the output for events is closed: a pipe without a reader, or a closed terminal.
    pub async fn gone(&self) {
        if self.inner.closed.clone().await.is_err() {
            // The thread has panicked, so the state of the output is unknown.
            futures::future::pending::<()>().await;
        }
    }

    /// Writes events. If the future is dropped before the write starts, nothing is written.
    pub(crate) async fn write(&self, text: String) -> Written {
        self.submit(|done| Job::Events(text, done)).await
    }

    /// Checks the output for events without writing.
    pub(crate) async fn probe(&self) -> Written {
        self.submit(Job::Probe).await
    }

    async fn submit(&self, job: impl FnOnce(oneshot::Sender<Written>) -> Job) -> Written {
        let (done, written) = oneshot::channel();
        match self.send(job(done)) {
            Ok(()) => written.await.unwrap_or_else(|_| Written::nothing(WriteError::ThreadEnded)),
            Err(TrySendError::Full(_)) => Written::nothing(WriteError::QueueFull),
            Err(TrySendError::Disconnected(_)) => Written::nothing(WriteError::ThreadEnded),
        }
    }

    /// Queues a job. Later messages are written after it.
    fn send(&self, job: Job) -> Result<(), TrySendError<Job>> {
        let mut last = self.inner.last.lock().unwrap_or_else(PoisonError::into_inner);
        *last = Messages::default();
        self.inner.jobs.try_send(job)
    }
}

impl fmt::Debug for Screen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Screen").field("name", &self.inner.name).field("is_terminal", &self.is_terminal()).finish()
    }
}

//! Writes pending changes to the state file in a second thread, while saves continue.
//!
//! The log keeps these changes until it starts again. Applying them once more after a crash does no harm, because all later
//! ones are applied too.

use std::io;
use std::sync::mpsc::{Receiver, SendError, Sender, channel};
use std::thread;

use redb::Database;

use super::error::{discard, guarded};
use super::pending::Pending;

/// The database, or after a failure the changes.
pub(super) type Finished = Result<Database, Pending>;

pub(super) struct Checkpoint {
    pub(super) database: Database,
    pub(super) path: String,
    pub(super) changes: Pending,
}

impl Checkpoint {
    fn write(self) -> Finished {
        let Self { database, path, changes } = self;
        let Err(error) = guarded(&path, "writing", || changes.write(&database, None)) else { return Ok(database) };
        tracing::warn!(
            error = &error as &dyn std::error::Error,
            "cannot write a checkpoint; the changes remain in state.log"
        );
        discard(database, &path);
        Err(changes)
    }
}

/// Runs one checkpoint at a time. The default has no thread, and runs them in the calling thread.
#[derive(Default)]
pub(super) struct Checkpoints {
    thread: Option<(Sender<Checkpoint>, Receiver<Finished>)>,
    is_running: bool,
}

impl Checkpoints {
    /// Starts the thread. It ends when the result is dropped.
    pub(super) fn with_thread() -> io::Result<Self> {
        let ((start, started), (finish, finished)) = (channel::<Checkpoint>(), channel());
        let work = move || started.iter().all(|checkpoint| finish.send(checkpoint.write()).is_ok());
        thread::Builder::new().name("tidegate-redb".to_owned()).spawn(work)?;
        Ok(Self { thread: Some((start, finished)), is_running: false })
    }

    pub(super) fn is_running(&self) -> bool {
        self.is_running
    }

    /// Starts a checkpoint. Without a thread, returns its result.
    pub(super) fn start(&mut self, checkpoint: Checkpoint) -> Option<Finished> {
        let Some((start, _)) = &self.thread else { return Some(checkpoint.write()) };
        let finished = start.send(checkpoint).err().map(|SendError(checkpoint)| checkpoint.write());
        self.is_running = finished.is_none();
        finished
    }

    /// Returns the result of the running checkpoint, if it has finished.
    pub(super) fn poll(&mut self) -> Option<Finished> {
        self.thread.as_ref()?.1.try_recv().ok().inspect(|_| self.is_running = false)
    }

    /// Waits for the result of the running checkpoint, if there is one.
    pub(super) fn wait(&mut self) -> Option<Finished> {
        self.thread.as_ref().filter(|_| self.is_running)?.1.recv().ok().inspect(|_| self.is_running = false)
    }
}

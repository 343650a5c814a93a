use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures::FutureExt;
use tidegate_base::Random;
use tidegate_store::{
    Append, BatchChunk, Change, Chunk, EventBatch, EventLog, LogReader, Loss, Mark, Position, Selection, Space,
    StateStore, StoreError,
};

use super::Crash;
use crate::shared::Shared;

/// How often an operation lets other tasks run before it takes effect, at most.
const MAX_YIELDS: u64 = 3;

/// The process that uses a store.
#[derive(Debug, Clone)]
struct Process {
    crash: Crash,
    random: Shared<Random>,
}

impl Process {
    fn new(crash: Crash, random: Random) -> Self {
        Self { crash, random: Shared::new(random) }
    }

    async fn begin(&self) {
        self.crash.point().await;
        let yields = self.random.lock().below(MAX_YIELDS + 1);
        self.crash.yielding(yields).await;
    }
}

/// An [`EventLog`] whose process may end before, during or after an append.
///
/// An append that is cancelled, by a crash or otherwise, is applied completely or not at all, at random. The inner log
/// should respond immediately, like a [`MemoryLog`](tidegate_store::MemoryLog); otherwise cancelled appends are never
/// applied.
#[derive(Debug, Clone)]
pub struct CrashingLog<L> {
    log: L,
    process: Process,
}

impl<L: EventLog> CrashingLog<L> {
    /// Wraps `log` for a process that ends with `crash`. For the next process, wrap the same log with another crash.
    pub fn new(log: L, crash: Crash, random: Random) -> Self {
        Self { log, process: Process::new(crash, random) }
    }
}

/// An append in progress.
struct PendingAppend<'a, L: EventLog> {
    log: &'a CrashingLog<L>,
    append: Option<Append>,
}

impl<L: EventLog> Drop for PendingAppend<'_, L> {
    fn drop(&mut self) {
        if let Some(append) = self.append.take()
            && self.log.process.random.lock().one_in(2)
        {
            // The caller is gone, so the result does not matter.
            let _ = self.log.log.append(append).now_or_never();
        }
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<L: EventLog> EventLog for CrashingLog<L> {
    async fn append(&self, append: Append) -> Result<Position, StoreError> {
        let mut pending = PendingAppend { log: self, append: Some(append) };
        self.process.begin().await;
        let appended = self.log.append(pending.append.take().unwrap_or_default()).await;
        self.process.crash.point().await;
        appended
    }

    async fn read(&self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError> {
        self.process.crash.point().await;
        let chunk = self.log.read(from, max_bytes).await;
        self.process.crash.yielding(0).await;
        chunk
    }

    async fn append_batches(&self, batches: Vec<EventBatch>, marks: Vec<Mark>) -> Result<Position, StoreError> {
        self.append(Append::of_batches(&batches, marks)).await
    }

    async fn read_batches(&self, from: Position, max_bytes: usize) -> Result<BatchChunk, StoreError> {
        self.read(from, max_bytes).await.map(BatchChunk::from)
    }

    async fn release(&self, before: Position) -> Result<(), StoreError> {
        self.process.begin().await;
        let released = self.log.release(before).await;
        self.process.crash.point().await;
        released
    }

    async fn marks(&self) -> Result<Vec<Mark>, StoreError> {
        self.process.crash.point().await;
        self.log.marks().await
    }

    fn oldest(&self) -> Option<Position> {
        self.log.oldest()
    }

    fn is_filling(&self) -> bool {
        self.log.is_filling()
    }

    fn size_bytes(&self) -> Option<u64> {
        self.log.size_bytes()
    }

    async fn read_selected(
        &self,
        from: Position,
        max_bytes: usize,
        _: Arc<Selection>,
    ) -> Result<BatchChunk, StoreError> {
        self.read_batches(from, max_bytes).await
    }

    fn set_readers(&self, readers: Vec<LogReader>) {
        self.log.set_readers(readers);
    }

    fn losses(&self, reader: &str) -> Vec<Loss> {
        self.log.losses(reader)
    }
}

/// A [`StateStore`] whose process may end before, during or after a save.
///
/// A cancelled save is applied completely or not at all, at random. The inner store should respond immediately, like a
/// [`MemoryState`](tidegate_store::MemoryState); otherwise cancelled saves are never applied.
#[derive(Debug, Clone)]
pub struct CrashingState<S> {
    state: S,
    process: Process,
}

impl<S: StateStore> CrashingState<S> {
    /// Wraps `state` for a process that ends with `crash`. For the next process, wrap the same store again.
    pub fn new(state: S, crash: Crash, random: Random) -> Self {
        Self { state, process: Process::new(crash, random) }
    }
}

/// A save in progress.
struct PendingSave<'a, S: StateStore> {
    state: &'a CrashingState<S>,
    changes: Option<&'a [Change]>,
}

impl<S: StateStore> Drop for PendingSave<'_, S> {
    fn drop(&mut self) {
        if let Some(changes) = self.changes.take()
            && self.state.process.random.lock().one_in(2)
        {
            // The caller is gone, so the result does not matter.
            let _ = self.state.state.save(changes).now_or_never();
        }
    }
}

#[async_trait]
impl<S: StateStore> StateStore for CrashingState<S> {
    async fn load(&self, space: Space, prefix: &str) -> Result<Vec<(String, Bytes)>, StoreError> {
        self.process.crash.point().await;
        self.state.load(space, prefix).await
    }

    async fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        let mut pending = PendingSave { state: self, changes: Some(changes) };
        self.process.begin().await;
        pending.changes = None;
        let saved = self.state.save(changes).await;
        self.process.crash.point().await;
        saved
    }
}

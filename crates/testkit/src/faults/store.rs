use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use tidegate_base::Random;
use tidegate_store::{
    Append, BatchChunk, Change, Chunk, EventBatch, EventLog, LogReader, Loss, Mark, Position, Selection, Space,
    StateStore, StoreError, StoreErrorKind,
};

use crate::shared::{Chance, Shared};

/// The fault of one append or save.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum StoreFault {
    /// It succeeds.
    #[default]
    None,
    /// It fails with an error of `kind`.
    Fail {
        /// The kind of error.
        kind: StoreErrorKind,
        /// The effect on the store anyway.
        effect: Effect,
    },
}

/// The effect of a failed append or save.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Effect {
    /// Nothing is applied.
    Nothing,
    /// Everything is applied; only the response is lost.
    Everything,
    /// The first changes of a save are applied, as by a store that is not atomic. Nothing of an append is applied.
    First(usize),
    /// Everything or nothing is applied, depending on this seed.
    Some(u64),
}

/// A source of faults for a store: a queue of faults (then none), [`RandomStoreFaults`] or a closure.
pub trait StoreFaults: Send {
    /// Returns the fault of the next append or save.
    fn next(&mut self) -> StoreFault;
}

impl<F: FnMut() -> StoreFault + Send> StoreFaults for F {
    fn next(&mut self) -> StoreFault {
        self()
    }
}

impl StoreFaults for VecDeque<StoreFault> {
    fn next(&mut self) -> StoreFault {
        self.pop_front().unwrap_or_default()
    }
}

/// Seeded random I/O errors, with or without an effect. Clones share the random numbers and the off switch.
#[derive(Debug, Clone)]
pub struct RandomStoreFaults {
    chance: Chance,
    one_in: u64,
}

impl RandomStoreFaults {
    /// Lets one in `one_in` appends and saves fail; 0 means none.
    pub fn new(random: Random, one_in: u64) -> Self {
        Self { chance: Chance::new(random), one_in }
    }

    /// Switches all faults off.
    pub fn stop(&self) {
        self.chance.set_stopped(true);
    }
}

impl StoreFaults for RandomStoreFaults {
    fn next(&mut self) -> StoreFault {
        self.chance.draw(|random| {
            if random.one_in(self.one_in) {
                StoreFault::Fail { kind: StoreErrorKind::Io, effect: Effect::Some(random.below(u64::MAX)) }
            } else {
                StoreFault::None
            }
        })
    }
}

/// A log that injects faults into appends. All other operations reach the inner log.
///
/// A failed append may still be applied; the contract allows the caller to append it again, so that it is in the log
/// twice.
#[derive(Clone)]
pub struct FaultyLog<L> {
    log: L,
    faults: Shared<Box<dyn StoreFaults>>,
}

impl<L: EventLog> FaultyLog<L> {
    /// Injects `faults` into the appends to `log`.
    pub fn new(log: L, faults: impl StoreFaults + 'static) -> Self {
        Self { log, faults: Shared::new(Box::new(faults)) }
    }
}

#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<L: EventLog> EventLog for FaultyLog<L> {
    async fn append(&self, append: Append) -> Result<Position, StoreError> {
        let fault = self.faults.lock().next();
        let StoreFault::Fail { kind, effect } = fault else { return self.log.append(append).await };
        let applied = match effect {
            Effect::Nothing | Effect::First(_) => false,
            Effect::Everything => true,
            Effect::Some(seed) => Random::seeded(seed).one_in(2),
        };
        if applied {
            self.log.append(append).await?;
        }
        Err(StoreError::new(kind, "an injected fault of an append"))
    }

    async fn read(&self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError> {
        self.log.read(from, max_bytes).await
    }

    async fn append_batches(&self, batches: Vec<EventBatch>, marks: Vec<Mark>) -> Result<Position, StoreError> {
        self.append(Append::of_batches(&batches, marks)).await
    }

    async fn read_batches(&self, from: Position, max_bytes: usize) -> Result<BatchChunk, StoreError> {
        self.read(from, max_bytes).await.map(BatchChunk::from)
    }

    async fn release(&self, before: Position) -> Result<(), StoreError> {
        self.log.release(before).await
    }

    async fn marks(&self) -> Result<Vec<Mark>, StoreError> {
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

/// A state store that injects faults into saves, which may be applied anyway. Loads reach the inner store.
#[derive(Clone)]
pub struct FaultyState<S> {
    state: S,
    faults: Shared<Box<dyn StoreFaults>>,
}

impl<S: StateStore> FaultyState<S> {
    /// Injects `faults` into the saves to `state`.
    pub fn new(state: S, faults: impl StoreFaults + 'static) -> Self {
        Self { state, faults: Shared::new(Box::new(faults)) }
    }
}

#[async_trait]
impl<S: StateStore> StateStore for FaultyState<S> {
    async fn load(&self, space: Space, prefix: &str) -> Result<Vec<(String, Bytes)>, StoreError> {
        self.state.load(space, prefix).await
    }

    async fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        let fault = self.faults.lock().next();
        let StoreFault::Fail { kind, effect } = fault else { return self.state.save(changes).await };
        let applied = match effect {
            Effect::Nothing => 0,
            Effect::Everything => changes.len(),
            Effect::First(count) => count.min(changes.len()),
            Effect::Some(seed) => changes.len() * usize::from(Random::seeded(seed).one_in(2)),
        };
        self.state.save(&changes[..applied]).await?;
        Err(StoreError::new(kind, "an injected fault of a save"))
    }
}

impl<L: fmt::Debug> fmt::Debug for FaultyLog<L> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FaultyLog").field("log", &self.log).finish_non_exhaustive()
    }
}

impl<S: fmt::Debug> fmt::Debug for FaultyState<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FaultyState").field("state", &self.state).finish_non_exhaustive()
    }
}

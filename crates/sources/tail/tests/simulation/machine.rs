//! A machine with a simulated disk, and the agent on it.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Poll;

use async_trait::async_trait;
use tidegate_base::Random;
use tidegate_router::{Handle, Router, RouterBuilder};
use tidegate_store::disk::{LogDriver, SimulatedDisk};
use tidegate_store::{
    Append, BatchChunk, Chunk, DiskLog, DiskLogOptions, EventLog, LogReader, Loss, Mark, MemoryState, Position,
    Selection, StoreError, StoreErrorKind,
};
use tidegate_testkit::TokioClock;
use tidegate_testkit::faults::{Effect, FaultyState, StoreFault};
use tokio::task::JoinHandle;

/// The stores that have no space.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Full {
    Nothing,
    BulkLog,
    State,
    Both,
}

pub(crate) struct Machine {
    disk: SimulatedDisk,
    bulk_size: u64,
    state: Arc<MemoryState>,
    is_state_full: Arc<AtomicBool>,
    random: Random,
    running: Option<(Handle, JoinHandle<()>)>,
}

impl Machine {
    pub(crate) fn new(bulk_size: u64, mut random: Random) -> Self {
        let disk = SimulatedDisk::seeded(random.below(u64::MAX));
        Self { disk, bulk_size, state: Arc::default(), is_state_full: Arc::default(), random, running: None }
    }

    pub(crate) fn fill(&self, full: Full) {
        self.disk.set_full(matches!(full, Full::BulkLog | Full::Both));
        self.is_state_full.store(matches!(full, Full::State | Full::Both), Ordering::Relaxed);
    }

    pub(crate) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    pub(crate) fn start(&mut self, clock: TokioClock, configure: impl FnOnce(RouterBuilder) -> RouterBuilder) {
        let options = DiskLogOptions::bounded(self.bulk_size).with_segment_bytes(128 << 10).with_cache_bytes(16 << 10);
        let (log, driver) = DiskLog::driven(Arc::new(self.disk.clone()), options).expect("the log opens");
        let is_full = Arc::clone(&self.is_state_full);
        let fault = move || {
            let full = StoreFault::Fail { kind: StoreErrorKind::Full, effect: Effect::Nothing };
            if is_full.load(Ordering::Relaxed) { full } else { StoreFault::None }
        };
        let (log, state) =
            (DrivenLog { log, driver: Mutex::new(driver) }, FaultyState::new(Arc::clone(&self.state), fault));
        let builder = Router::builder().with_storage(log, state).with_clock(clock).with_random(self.random.fork());
        let router = configure(builder).build().expect("a valid configuration");
        // A stop on a full disk returns an error.
        self.running = Some((router.handle(), tokio::spawn(async move { drop(router.run().await) })));
    }

    pub(crate) async fn stop(&mut self, is_killed: bool) {
        let Some((handle, task)) = self.running.take() else { return };
        if is_killed {
            task.abort();
        } else {
            handle.stop();
        }
        assert!(task.await.err().is_none_or(|error| error.is_cancelled()), "the router does not panic");
        tokio::task::yield_now().await;
        self.disk.restart_after_kill();
    }
}

/// A log whose disk responds at once.
struct DrivenLog {
    log: DiskLog,
    driver: Mutex<LogDriver>,
}

impl DrivenLog {
    async fn drive<T>(&self, call: impl Future<Output = T>) -> T {
        let mut call = pin!(call);
        poll_fn(|context| {
            loop {
                let result = call.as_mut().poll(context);
                let mut driver = self.driver.lock().expect("no panic");
                if std::iter::from_fn(|| driver.turn().then_some(())).count() == 0 || matches!(result, Poll::Ready(_)) {
                    return result;
                }
            }
        })
        .await
    }
}

#[async_trait]
impl EventLog for DrivenLog {
    async fn append(&self, append: Append) -> Result<Position, StoreError> {
        self.drive(self.log.append(append)).await
    }

    async fn read(&self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError> {
        self.drive(self.log.read(from, max_bytes)).await
    }

    async fn read_selected(
        &self,
        from: Position,
        max_bytes: usize,
        selection: Arc<Selection>,
    ) -> Result<BatchChunk, StoreError> {
        self.drive(self.log.read_selected(from, max_bytes, selection)).await
    }

    async fn release(&self, before: Position) -> Result<(), StoreError> {
        self.drive(self.log.release(before)).await
    }

    async fn marks(&self) -> Result<Vec<Mark>, StoreError> {
        self.log.marks().await
    }

    fn set_readers(&self, readers: Vec<LogReader>) {
        self.log.set_readers(readers);
    }

    fn losses(&self, reader: &str) -> Vec<Loss> {
        self.log.losses(reader)
    }

    fn is_filling(&self) -> bool {
        self.log.is_filling()
    }

    fn oldest(&self) -> Option<Position> {
        self.log.oldest()
    }
}

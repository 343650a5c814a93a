//! Stores on disk whose file operations run in a task instead of a thread, so that a schedule depends only on its seed.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use tidegate_base::Random;
use tidegate_store::disk::{LogDriver, StateDriver};
use tidegate_store::{
    Append, Change, Chunk, DiskLog, DiskState, EventLog, Mark, Position, Space, StateStore, StoreError, StoreErrorKind,
};
use tidegate_testkit::Crash;
use tokio::sync::Notify;

use super::expected_log::ExpectedLog;
use super::faults::Fault;
use tidegate_harness::simulation::stores::Durable;

/// Runs the file operations of a store.
pub(super) trait Driver: Send + 'static {
    /// Runs the next operations. Returns false if there were none.
    fn turn(&mut self) -> bool;
    fn close(self);
}

impl Driver for LogDriver {
    fn turn(&mut self) -> bool {
        LogDriver::turn(self)
    }

    fn close(self) {
        LogDriver::close(self);
    }
}

impl Driver for StateDriver {
    fn turn(&mut self) -> bool {
        StateDriver::turn(self)
    }

    fn close(self) {
        StateDriver::close(self);
    }
}

/// The task that runs the driver of a store.
pub(super) struct DriverTask<D> {
    driver: Arc<Mutex<Option<D>>>,
    /// Wakes the task for a new request.
    wake: Arc<Notify>,
}

impl<D: Driver> DriverTask<D> {
    pub(super) fn start(driver: D, crash: &Crash, random: Random) -> Self {
        let task = Self { driver: Arc::new(Mutex::new(Some(driver))), wake: Arc::default() };
        tokio::spawn(run(Arc::clone(&task.driver), Arc::clone(&task.wake), crash.clone(), random));
        task
    }

    /// Ends the task. With `close`, completes the remaining operations first.
    pub(super) fn end(self, close: bool) {
        let driver = self.driver.lock().expect("no test panics here").take();
        if let Some(driver) = driver.filter(|_| close) {
            driver.close();
        }
        self.wake.notify_one();
    }
}

async fn run<D: Driver>(driver: Arc<Mutex<Option<D>>>, wake: Arc<Notify>, crash: Crash, mut random: Random) {
    loop {
        let is_busy = match &mut *driver.lock().expect("no test panics here") {
            Some(driver) => driver.turn(),
            None => return,
        };
        if crash.is_tripped() {
            return;
        }
        if !is_busy {
            wake.notified().await;
        } else if random.one_in(500) {
            // Now and then, the disk is slow.
            tokio::time::sleep(Duration::from_millis(random.below(3_000))).await;
        } else {
            for _ in 0..random.below(3) {
                tokio::task::yield_now().await;
            }
        }
    }
}

/// Waits for the result of `request`. Never returns after the end of the process.
async fn result<T>(mut request: Pin<&mut (dyn Future<Output = T> + Send + '_)>, wake: &Notify, crash: &Crash) -> T {
    poll_fn(|context| {
        if crash.is_tripped() {
            return Poll::Pending;
        }
        let result = request.as_mut().poll(context);
        wake.notify_one();
        result
    })
    .await
}

/// The bulk log in a process that ends with `crash`.
pub(super) struct DrivenLog {
    log: DiskLog,
    expected: ExpectedLog,
    wake: Arc<Notify>,
    crash: Crash,
    random: Mutex<Random>,
    fault: Option<Fault>,
}

impl DrivenLog {
    pub(super) fn new(
        log: DiskLog,
        task: &DriverTask<LogDriver>,
        expected: &ExpectedLog,
        crash: &Crash,
        random: Random,
        fault: Option<Fault>,
    ) -> Self {
        let (expected, wake, crash) = (expected.clone(), Arc::clone(&task.wake), crash.clone());
        Self { log, expected, wake, crash, random: Mutex::new(random), fault }
    }

    async fn append_to(&self, append: Append) -> Result<Position, StoreError> {
        let events = append.events.clone();
        let end = result(self.log.append(append).as_mut(), &self.wake, &self.crash).await?;
        self.expected.add_acknowledged(events, end);
        Ok(end)
    }
}

#[async_trait]
impl EventLog for DrivenLog {
    async fn append(&self, mut append: Append) -> Result<Position, StoreError> {
        self.crash.point().await;
        if self.fault == Some(Fault::SeparateMarks) && !append.events.is_empty() {
            self.append_to(Append::new().with_marks(std::mem::take(&mut append.marks))).await?;
        }
        let appended = self.append_to(append).await;
        self.crash.point().await;
        appended
    }

    async fn read(&self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError> {
        self.crash.point().await;
        // Sometimes reads less than requested.
        let limit = {
            let mut random = self.random.lock().expect("no test panics here");
            if random.one_in(2) { usize::try_from(random.below(2_000)).unwrap_or(max_bytes) } else { max_bytes }
        };
        let mut request = self.log.read(from, max_bytes.min(limit));
        let chunk = result(request.as_mut(), &self.wake, &self.crash).await?;
        self.expected.check(from, &chunk);
        Ok(chunk)
    }

    async fn release(&self, before: Position) -> Result<(), StoreError> {
        self.crash.point().await;
        self.expected.release(before);
        let released = result(self.log.release(before).as_mut(), &self.wake, &self.crash).await;
        self.crash.point().await;
        released
    }

    async fn marks(&self) -> Result<Vec<Mark>, StoreError> {
        self.crash.point().await;
        self.log.marks().await
    }
}

/// The state in a process that ends with `crash`.
#[derive(Clone)]
pub(super) struct DrivenState {
    state: Arc<DiskState>,
    wake: Arc<Notify>,
    crash: Crash,
    /// The caller is another process. It gets an error when this one ends.
    is_external: bool,
    durable: Durable,
}

impl DrivenState {
    pub(super) fn new(state: DiskState, task: &DriverTask<StateDriver>, durable: &Durable, crash: &Crash) -> Self {
        let (wake, crash, durable) = (Arc::clone(&task.wake), crash.clone(), durable.clone());
        Self { state: Arc::new(state), wake, crash, is_external: false, durable }
    }

    /// Returns the state for another process.
    pub(super) fn external(&self) -> Self {
        Self { is_external: true, ..self.clone() }
    }

    async fn result<T: Send>(
        &self,
        request: Pin<&mut (dyn Future<Output = Result<T, StoreError>> + Send + '_)>,
    ) -> Result<T, StoreError> {
        let ended = async {
            self.crash.tripped().await;
            if !self.is_external {
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            biased;
            () = ended => Err(StoreError::new(StoreErrorKind::Io, "the process has ended")),
            result = result(request, &self.wake, &self.crash) => result,
        }
    }
}

#[async_trait]
impl StateStore for DrivenState {
    async fn load(&self, space: Space, prefix: &str) -> Result<Vec<(String, Bytes)>, StoreError> {
        if !self.is_external {
            self.crash.point().await;
        }
        self.result(self.state.load(space, prefix).as_mut()).await
    }

    async fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        if !self.is_external {
            self.crash.point().await;
        }
        let saved = self.result(self.state.save(changes).as_mut()).await;
        if saved.is_ok() {
            self.durable.add_saved(changes);
        }
        if !self.is_external {
            self.crash.point().await;
        }
        saved
    }
}

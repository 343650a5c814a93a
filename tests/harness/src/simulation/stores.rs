use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use tidegate_base::Random;
use tidegate_event::{Event, IssueEvent, Notification};
use tidegate_store::{
    Append, Change, Chunk, EventLog, Mark, MemoryLog, MemoryState, Position, Space, StateStore, StoreError,
    StoreErrorKind,
};
use tidegate_testkit::faults::{Effect, FaultyLog, FaultyState, StoreFault, StoreFaults};
use tidegate_testkit::{Crash, CrashingLog, CrashingState};
use tokio::time::Instant;

/// The bulk log and the state of a router process.
pub type OpenStores = (Box<dyn EventLog>, Box<dyn StateStore>);

/// The stores. They survive a crash of the router.
#[async_trait]
pub trait Stores: Send + Sync {
    /// Opens the stores for a router process that ends with `crash`.
    fn open(&mut self, crash: &Crash, faults: &RandomStoreFaults, random: &mut Random) -> OpenStores;

    /// May let the next process crash during a random file operation.
    fn plan_crash(&mut self, random: &mut Random);

    /// Returns all events that were ever saved.
    fn durable(&self) -> &Durable;

    /// Returns how much of the bulk log is left, except for the parts that a store never deletes.
    fn bulk_leftovers(&self) -> usize;

    /// Returns the state for a program that runs next to the router.
    fn state(&self) -> Arc<dyn StateStore>;

    /// Returns the records of a space, without faults.
    async fn records(&self, space: Space, prefix: &str) -> Vec<(String, Bytes)>;

    /// Returns the violations of the store contract.
    fn breaches(&self) -> Vec<String>;
}

/// All issue events and notifications that were ever saved, and the outages of the state.
#[derive(Clone, Default)]
pub struct Durable {
    shared: Arc<Mutex<Shared>>,
}

#[derive(Default)]
struct Shared {
    events: Vec<Arc<Event>>,
    ids: HashSet<(String, u32)>,
    /// The start of the current outage.
    failing_since: Option<Instant>,
    outages: Vec<(Instant, Instant)>,
}

impl Durable {
    pub fn events(&self) -> Vec<Arc<Event>> {
        self.lock().events.clone()
    }

    /// Adds the events of a successful save.
    pub fn add_saved(&self, changes: &[Change]) {
        let records = changes.iter().filter(|change| change.space == Space::Snapshot);
        self.add_records(records.filter_map(|change| Some((&*change.key, change.value.as_ref()?))));
    }

    /// Adds the events of saved records.
    pub fn add_records<'a>(&self, records: impl Iterator<Item = (&'a str, &'a Bytes)>) {
        let mut events: Vec<Event> = records.filter_map(|(key, value)| event(key, value)).collect();
        // Within a save, an episode closes before the next one opens.
        events.sort_by_key(|event| matches!(event, Event::Issue(issue) if !issue.is_closed()));
        let mut shared = self.lock();
        for event in events {
            let id = match &event {
                Event::Issue(issue) => (issue.episode.to_string(), issue.sequence),
                Event::Notification(notification) => (notification.id.clone(), notification.revision),
                Event::Log(_) | Event::Metric(_) => continue,
            };
            if shared.ids.insert(id) {
                shared.events.push(Arc::new(event));
            }
        }
    }

    /// Records whether the state works.
    pub fn record_state(&self, works: bool) {
        let mut shared = self.lock();
        match (works, shared.failing_since) {
            (true, Some(since)) => {
                shared.failing_since = None;
                shared.outages.push((since, Instant::now()));
            }
            (false, None) => shared.failing_since = Some(Instant::now()),
            _ => {}
        }
    }

    /// Returns whether an event of that time may have been sent without being saved. A source can repeat old events.
    pub fn may_be_lost(&self, at: Instant) -> bool {
        let shared = self.lock();
        let current = shared.failing_since.map(|since| (since, Instant::now()));
        let mut outages = shared.outages.iter().copied().chain(current);
        outages.any(|(from, to)| to - from >= Duration::from_secs(10) && at <= to)
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().expect("no test panics here")
    }
}

fn event(key: &str, value: &Bytes) -> Option<Event> {
    if key.starts_with("issue/") {
        let issue: IssueEvent = serde_json::from_slice(value).expect("an issue");
        return Some(issue.into());
    }
    let record: serde_json::Value = serde_json::from_slice(value).ok()?;
    let notification: Notification = serde_json::from_value(record.get("notification")?.clone()).ok()?;
    Some(notification.into())
}

/// A state that records the saved events.
#[derive(Clone)]
struct RecordedState<S> {
    state: S,
    durable: Durable,
}

#[async_trait]
impl<S: StateStore> StateStore for RecordedState<S> {
    async fn load(&self, space: Space, prefix: &str) -> Result<Vec<(String, Bytes)>, StoreError> {
        self.state.load(space, prefix).await
    }

    async fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        self.state.save(changes).await?;
        self.durable.add_saved(changes);
        Ok(())
    }
}

/// A state that records whether it works.
pub struct ObservedState<S> {
    pub state: S,
    pub durable: Durable,
}

#[async_trait]
impl<S: StateStore> StateStore for ObservedState<S> {
    async fn load(&self, space: Space, prefix: &str) -> Result<Vec<(String, Bytes)>, StoreError> {
        self.state.load(space, prefix).await
    }

    async fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        let saved = self.state.save(changes).await;
        self.durable.record_state(saved.is_ok());
        saved
    }
}

/// Stores in memory with injected faults.
pub struct MemoryStores {
    bulk: SmallReads,
    state: Arc<MemoryState>,
    durable: Durable,
}

impl MemoryStores {
    pub fn new(random: &mut Random) -> Self {
        let bulk = SmallReads { log: Arc::default(), random: Arc::new(Mutex::new(random.fork())) };
        Self { bulk, state: Arc::default(), durable: Durable::default() }
    }
}

#[async_trait]
impl Stores for MemoryStores {
    fn open(&mut self, crash: &Crash, faults: &RandomStoreFaults, random: &mut Random) -> OpenStores {
        let bulk = FaultyLog::new(self.bulk.clone(), faults.clone());
        let bulk = CrashingLog::new(bulk, crash.clone(), random.fork());
        let state = RecordedState { state: Arc::clone(&self.state), durable: self.durable.clone() };
        let state = FaultyState::new(state, faults.clone());
        let state = CrashingState::new(state, crash.clone(), random.fork());
        (Box::new(bulk), Box::new(ObservedState { state, durable: self.durable.clone() }))
    }

    /// Does nothing: [`CrashingLog`] and [`CrashingState`] crash before and after each operation.
    fn plan_crash(&mut self, _: &mut Random) {}

    fn durable(&self) -> &Durable {
        &self.durable
    }

    fn bulk_leftovers(&self) -> usize {
        self.bulk.log.len()
    }

    fn state(&self) -> Arc<dyn StateStore> {
        Arc::clone(&self.state) as Arc<dyn StateStore>
    }

    async fn records(&self, space: Space, prefix: &str) -> Vec<(String, Bytes)> {
        self.state.load(space, prefix).await.expect("memory does not fail")
    }

    fn breaches(&self) -> Vec<String> {
        Vec::new()
    }
}

/// Random faults of the stores, which can be stopped and resumed.
#[derive(Clone)]
pub struct RandomStoreFaults {
    random: Arc<Mutex<Random>>,
    one_in: u64,
    stopped: Arc<AtomicBool>,
    /// Every operation fails.
    outage: Arc<AtomicBool>,
}

impl RandomStoreFaults {
    /// Lets one append or save in `one_in` fail, or none if that is 0. A failed one may still have been applied.
    pub fn new(random: Random, one_in: u64) -> Self {
        Self { random: Arc::new(Mutex::new(random)), one_in, stopped: Arc::default(), outage: Arc::default() }
    }

    pub fn stop(&self) {
        self.stopped.store(true, Ordering::Relaxed);
        self.outage.store(false, Ordering::Relaxed);
    }

    /// Starts or ends an outage. Returns whether all operations fail now.
    pub fn toggle_outage(&self) -> bool {
        !self.outage.fetch_xor(true, Ordering::Relaxed)
    }

    pub fn resume(&self) {
        self.stopped.store(false, Ordering::Relaxed);
    }

    /// Returns random numbers for the fault if the next operation fails.
    pub fn next_failure(&self) -> Option<MutexGuard<'_, Random>> {
        let mut random = self.random.lock().expect("no test panics here");
        let outage = self.outage.load(Ordering::Relaxed);
        let fails = outage || (!self.stopped.load(Ordering::Relaxed) && random.one_in(self.one_in));
        fails.then_some(random)
    }
}

impl StoreFaults for RandomStoreFaults {
    fn next(&mut self) -> StoreFault {
        let Some(mut random) = self.next_failure() else { return StoreFault::None };
        StoreFault::Fail { kind: StoreErrorKind::Io, effect: Effect::Some(random.below(u64::MAX)) }
    }
}

/// A log that sometimes returns less than was requested.
#[derive(Clone)]
struct SmallReads {
    log: Arc<MemoryLog>,
    random: Arc<Mutex<Random>>,
}

#[async_trait]
impl EventLog for SmallReads {
    async fn append(&self, append: Append) -> Result<Position, StoreError> {
        self.log.append(append).await
    }

    async fn read(&self, from: Position, max_bytes: usize) -> Result<Chunk, StoreError> {
        let small = {
            let mut random = self.random.lock().expect("no test panics here");
            if random.one_in(2) { random.below(2_000) } else { u64::MAX }
        };
        self.log.read(from, max_bytes.min(usize::try_from(small).unwrap_or(usize::MAX))).await
    }

    async fn release(&self, before: Position) -> Result<(), StoreError> {
        self.log.release(before).await
    }

    async fn marks(&self) -> Result<Vec<Mark>, StoreError> {
        self.log.marks().await
    }
}

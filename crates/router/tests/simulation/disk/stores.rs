use std::sync::Arc;

use async_trait::async_trait;
use tidegate_base::Random;
use tidegate_store::disk::{LogDriver, StateDriver};
use tidegate_store::{DiskLog, DiskLogOptions, DiskState, Space, StateStore, StoreError, StoreErrorKind};
use tidegate_testkit::Crash;

use super::driven::{DrivenLog, DrivenState, DriverTask};
use super::expected_log::{ExpectedLog, check_log, load_snapshots};
use super::faults::Fault;
use super::machine::{End, Folder, Machine};
use tidegate_harness::simulation::stores::{Durable, ObservedState, OpenStores, RandomStoreFaults, Stores};

/// How often the stores may fail to open, before they are opened without faults.
const MAX_FAILURES: u32 = 3;

/// The stores on the disks of a simulated machine.
pub(super) struct DiskStores {
    machine: Machine,
    bulk: (ExpectedLog, DiskLogOptions),
    durable: Durable,
    fault: Option<Fault>,
    /// The step in which the next process crashes.
    crash_in: Option<u64>,
    /// How processes end. Random by default.
    end: Option<End>,
    /// Decides which starts find a full disk, and for how long.
    space: Random,
    process: Option<Process>,
}

/// The current process.
struct Process {
    crash: Crash,
    bulk: DriverTask<LogDriver>,
    state: DriverTask<StateDriver>,
    external_state: DrivenState,
}

/// The opened stores with their drivers.
struct Opened {
    bulk: (DiskLog, LogDriver),
    state: (DiskState, StateDriver),
}

impl DiskStores {
    pub(super) fn new(random: &mut Random, fault: Option<Fault>) -> Self {
        let cache = [0, 2_000, 1_000_000][usize::try_from(random.below(3)).expect("one of three")];
        let options = DiskLogOptions::new().with_segment_bytes(2_048 << random.below(4)).with_cache_bytes(cache);
        Self {
            machine: Machine::new(random, fault),
            bulk: (ExpectedLog::default(), options),
            durable: Durable::default(),
            fault,
            crash_in: None,
            end: None,
            space: random.clone().fork(),
            process: None,
        }
    }

    /// Lets the first process end in this step.
    pub(super) fn with_crash_in(mut self, step: u64, end: End) -> Self {
        self.crash_in = Some(step);
        self.end = Some(end);
        self
    }

    pub(super) fn machine(&self) -> &Machine {
        &self.machine
    }

    /// Ends the process, and closes the stores unless it crashed.
    fn end_process(&mut self) {
        let Some(Process { crash, bulk, state, .. }) = self.process.take() else { return };
        let close = !crash.is_tripped();
        bulk.end(close);
        state.end(close);
    }

    fn open_files(&self) -> Result<Opened, StoreError> {
        Ok(Opened {
            bulk: DiskLog::driven(self.machine.files(Folder::Bulk), self.bulk.1.clone())?,
            state: DiskState::driven(self.machine.files(Folder::State))?,
        })
    }

    /// Starts a process. If it cannot open the stores, or crashes meanwhile, starts another one.
    fn start_process(&mut self, crash: &Crash, faults: &RandomStoreFaults, random: &mut Random) -> Opened {
        for failures in 0.. {
            let end = self.end.unwrap_or(if random.one_in(2) { End::Kill } else { End::PowerLoss });
            self.machine.start(end, faults, self.crash_in.take());
            let is_full =
                self.fault.is_none() && self.end.is_none() && !self.machine.has_failed_sync() && self.space.one_in(3);
            self.machine.fill(if is_full { 1 + self.space.below(20) } else { 0 });
            self.machine.pause_faults(is_full || failures >= MAX_FAILURES);
            match self.open_files() {
                Ok(mut opened) if !self.machine.is_down() => {
                    self.machine.pause_faults(true);
                    check_log(&opened.bulk.0, &mut opened.bulk.1, &self.bulk.0);
                    let records = load_snapshots(&opened.state.0, &mut opened.state.1);
                    self.durable.add_records(records.iter().map(|(key, value)| (&**key, value)));
                    self.machine.pause_faults(false);
                    self.machine.end_with(crash);
                    return opened;
                }
                Ok(_) => {}
                Err(error) => {
                    let is_damaged = matches!(error.kind(), StoreErrorKind::Damaged | StoreErrorKind::Invalid);
                    assert!(!is_damaged, "a crash has damaged the stores: {error:?}");
                    assert!(!is_full, "the stores cannot be opened on a full disk: {error:?}");
                    assert!(failures < MAX_FAILURES, "the stores cannot be opened without faults: {error:?}");
                }
            }
        }
        unreachable!("opened or panicked")
    }
}

#[async_trait]
impl Stores for DiskStores {
    fn open(&mut self, crash: &Crash, faults: &RandomStoreFaults, random: &mut Random) -> OpenStores {
        self.end_process();
        let Opened { bulk: (bulk, bulk_driver), state: (state, state_driver) } =
            self.start_process(crash, faults, random);
        let state_task = DriverTask::start(state_driver, crash, random.fork());
        let state = DrivenState::new(state, &state_task, &self.durable, crash);
        let bulk_task = DriverTask::start(bulk_driver, crash, random.fork());
        let bulk = DrivenLog::new(bulk, &bulk_task, &self.bulk.0, crash, random.fork(), self.fault);
        let external_state = state.external();
        self.process = Some(Process { crash: crash.clone(), bulk: bulk_task, state: state_task, external_state });
        (Box::new(bulk), Box::new(ObservedState { state, durable: self.durable.clone() }))
    }

    fn plan_crash(&mut self, random: &mut Random) {
        self.crash_in = match random.below(4) {
            0 => Some(1 + random.below(100)),
            1 => Some(1 + random.below(3_000)),
            _ => None,
        };
    }

    fn durable(&self) -> &Durable {
        &self.durable
    }

    /// Counts the files. Two can remain: the last segment, and one that could not be deleted yet.
    fn bulk_leftovers(&self) -> usize {
        self.machine.file_count(Folder::Bulk).saturating_sub(2)
    }

    fn state(&self) -> Arc<dyn StateStore> {
        let process = self.process.as_ref().expect("a process");
        Arc::new(process.external_state.clone())
    }

    async fn records(&self, space: Space, prefix: &str) -> Vec<(String, bytes::Bytes)> {
        self.machine.pause_faults(true);
        let records = self.state().load(space, prefix).await;
        self.machine.pause_faults(false);
        records.unwrap_or_default()
    }

    fn breaches(&self) -> Vec<String> {
        self.bulk.0.breaches()
    }
}

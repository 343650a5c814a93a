//! Long outages of an integration, with stores on a real disk and simulated time: an hour with 20,000 log lines and 500
//! issues, and a month with 100,000 issues.

mod counting_sink;
mod detector;
mod hour;
#[path = "../router/level.rs"]
mod level;
mod month;
mod stores;

use std::sync::{Mutex, PoisonError};

use peak_alloc::PeakAlloc;

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

/// Runs `test` in simulated time. The tests run one at a time, because they measure the memory of the whole process.
fn run(test: impl Future<Output = ()>) {
    static LOCK: Mutex<()> = Mutex::new(());
    let _guard = LOCK.lock().unwrap_or_else(PoisonError::into_inner);
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_time().start_paused(true).build().expect("a runtime").block_on(test);
}

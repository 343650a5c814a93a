//! Skips simulated time. The router ticks each second, and these ticks would take most of the CPU time of a test.

use std::time::Duration;

use tidegate_router::{Handle, Snapshot};
use tokio::time::{Instant, advance, sleep, sleep_until, timeout_at};

/// The time between two jumps, in which the router finishes its work and saves it.
const SETTLING: Duration = Duration::from_millis(200);

/// Waits in paused time like `sleep`, but jumps ahead by up to `step` at a time.
///
/// The router ticks once for each jump, and any timer can fire up to `step` late. Use `sleep` where a test depends on exact times.
pub async fn pass_time(duration: Duration, step: Duration) {
    let end = Instant::now() + duration;
    loop {
        sleep_until(end.min(Instant::now() + SETTLING)).await;
        let left = end.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return;
        }
        advance(step.min(left).saturating_sub(SETTLING)).await;
    }
}

/// Waits like [`pass_time`], but jumps only while no event waits, so that retries keep their exact times.
pub async fn pass_idle_time(router: &Handle, duration: Duration, step: Duration) {
    let end = Instant::now() + duration;
    while Instant::now() < end {
        // A router does not respond while its stores fail at the start.
        let snapshot = timeout_at(end, router.snapshot()).await;
        let step = step.min(end.saturating_duration_since(Instant::now()));
        if matches!(snapshot, Ok(Ok(snapshot)) if is_idle(&snapshot)) {
            pass_time(step, step).await;
        } else {
            sleep(step).await;
        }
    }
}

/// Returns whether no event waits for any integration.
pub(super) fn is_idle(snapshot: &Snapshot) -> bool {
    snapshot.integrations.iter().all(|status| status.issues_waiting == 0 && status.batch_waiting == 0)
}

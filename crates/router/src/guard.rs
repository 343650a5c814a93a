//! Runs the sinks, sources and listeners of a program, which may panic or block their thread.

use std::any::Any;
use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::time::Duration;

use futures_util::FutureExt as _;
use tidegate_base::error::panic_text;
use tidegate_event::text;
use tokio::time::Instant;

/// The maximum length of the message of a panic in an alert.
const MAX_MESSAGE: usize = 300;

/// A poll of this duration is logged. Shorter ones also happen on a busy machine.
const BLOCKING: Duration = Duration::from_secs(1);

/// Runs `work` of a `component`, such as "sink". Logs when it blocks its thread, and describes a panic as an error.
pub(crate) async fn guarded<T>(component: &str, name: &str, work: impl Future<Output = T>) -> Result<T, String> {
    let mut work = pin!(AssertUnwindSafe(work).catch_unwind());
    let timed = poll_fn(|context| {
        let start = Instant::now();
        let poll = work.as_mut().poll(context);
        let took = start.elapsed();
        if took >= BLOCKING {
            tracing::warn!(
                "the {component} `{name}` has blocked its thread for {took:.1?}, which delays other alerts; unless the \
                 machine is overloaded, move its blocking calls into `tokio::task::spawn_blocking`"
            );
        }
        poll
    });
    timed.await.map_err(|panic| format!("the {component} panicked: {}", panic_message(&*panic)))
}

/// Returns the message of a panic on one line.
pub(crate) fn panic_message(panic: &(dyn Any + Send)) -> String {
    text::line(panic_text(panic), MAX_MESSAGE)
}

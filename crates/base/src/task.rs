//! Yields to other tasks, in any async runtime.

use std::future::poll_fn;
use std::task::Poll;

/// Moves this task to the end of the run queue. Tokio's `yield_now` would also cost a system call.
pub async fn yield_once() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if has_yielded {
            return Poll::Ready(());
        }
        has_yielded = true;
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures_util::FutureExt;
use tidegate_sink::{SinkError, SinkErrorKind};

/// Limits the time of a call of a sink, and turns a panic into an error. Both affect only this integration.
pub(crate) async fn call<T>(
    answer: impl Future<Output = Result<T, SinkError>>,
    timeout: Duration,
) -> Result<T, SinkError> {
    match tokio::time::timeout(timeout, AssertUnwindSafe(answer).catch_unwind()).await {
        Ok(Ok(result)) => result,
        Ok(Err(_)) => Err(SinkError::new(SinkErrorKind::Unconfirmed, "the sink panicked")),
        Err(_) => {
            let context = format!("the sink did not respond within {} s", timeout.as_secs());
            Err(SinkError::new(SinkErrorKind::Unconfirmed, context))
        }
    }
}

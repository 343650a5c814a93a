use std::time::Duration;

use tidegate_sink::{SinkError, SinkErrorKind};

use crate::guard::guarded;

tokio::task_local! {
    static IN_SINK_CALL: ();
}

/// Returns whether a router is calling a sink in this task. It is false in tasks and threads that the sink spawns.
///
/// Code that publishes the program's own logs or metrics skips them then. Otherwise each delivery would cause another.
#[doc(hidden)]
pub fn is_in_sink_call() -> bool {
    IN_SINK_CALL.try_with(|()| ()).is_ok()
}

/// Limits the time of a call of a sink, and turns a panic into an error. Both affect only this integration.
pub(crate) async fn call<T>(
    integration: &str,
    answer: impl Future<Output = Result<T, SinkError>>,
    timeout: Duration,
) -> Result<T, SinkError> {
    let answer = IN_SINK_CALL.scope((), answer);
    match tokio::time::timeout(timeout, guarded("sink", integration, answer)).await {
        Ok(Ok(result)) => result,
        Ok(Err(panic)) => Err(SinkError::new(SinkErrorKind::Unconfirmed, panic)),
        Err(_) => {
            let context = format!("the sink did not respond within {} s", timeout.as_secs());
            Err(SinkError::new(SinkErrorKind::Unconfirmed, context))
        }
    }
}

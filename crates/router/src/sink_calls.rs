use std::sync::Arc;
use std::time::Duration;

use tidegate_delivery::Integration;
use tidegate_event::Name;
use tidegate_sink::{Delivery, Outcome, Probe, Sink, SinkError, SinkErrorKind};
use tracing::Instrument as _;

use crate::guard::guarded;

/// The longest wait for a service that limits the rate of closes.
const LONGEST_WAIT: Duration = Duration::from_mins(1);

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

/// Calls the sink of an integration with a time limit, and turns a panic into an error. Both affect only this integration.
pub(crate) struct SinkCaller {
    integration: Name,
    sink: Arc<dyn Sink>,
    timeout: Duration,
}

impl SinkCaller {
    pub(crate) fn new(integration: &Integration) -> Self {
        Self {
            integration: integration.name().clone(),
            sink: Arc::clone(integration.sink()),
            timeout: integration.policy().delivery_timeout(),
        }
    }

    pub(crate) async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        self.call(|| self.sink.deliver(batch)).await
    }

    pub(crate) async fn probe(&self) -> Result<Probe, SinkError> {
        self.call(|| self.sink.probe()).await
    }

    async fn call<T, F>(&self, start: impl FnOnce() -> F) -> Result<T, SinkError>
    where
        F: Future<Output = Result<T, SinkError>>,
    {
        // A sink can also panic before it returns its future.
        let call = IN_SINK_CALL.scope((), async { start().await });
        let call = call.instrument(tracing::info_span!("sink", integration = %self.integration));
        match tokio::time::timeout(self.timeout, guarded("sink", &self.integration, call)).await {
            Ok(Ok(result)) => result,
            Ok(Err(panic)) => Err(SinkError::new(SinkErrorKind::Unconfirmed, panic)),
            Err(_) => {
                let context = format!("the sink did not respond within {} s", self.timeout.as_secs());
                Err(SinkError::new(SinkErrorKind::Unconfirmed, context))
            }
        }
    }
}

/// Closes an alert without a router, for the `close` command. Waits as long as the service requests.
///
/// # Errors
/// The reason why it is still open.
#[doc(hidden)]
pub async fn close_alert(integration: &Integration, alert: &Delivery) -> Result<(), String> {
    let mut attempts = 0;
    loop {
        let outcomes = SinkCaller::new(integration).deliver(std::slice::from_ref(alert)).await;
        let error = match outcomes.map(|mut outcomes| outcomes.pop()) {
            Ok(Some(Outcome::Accepted(_))) => return Ok(()),
            Ok(Some(Outcome::Rejected(reason))) => return Err(reason.to_string()),
            Ok(Some(Outcome::Untouched) | None) => return Err("it was not sent".to_owned()),
            Ok(Some(Outcome::Failed(error))) | Err(error) => error,
        };
        attempts += 1;
        match error.retry_after().filter(|wait| attempts < 5 && *wait <= LONGEST_WAIT) {
            Some(wait) => tokio::time::sleep(wait).await,
            None => return Err(error.words()),
        }
    }
}

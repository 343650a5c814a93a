//! Checks the credentials of an integration, for `check --probe` and `test`.

use std::time::Duration;

use tidegate::router::Integration;
use tidegate::sink::{Probe, SinkError, SinkErrorKind};
use tidegate::sinks::console::{Screen, escape};
use tokio::time::timeout;

/// The timeout of a request, the same as in the router. Sinks that use the network have shorter ones.
const TIMEOUT: Duration = Duration::from_mins(2);

/// Checks the credentials of an integration and prints the result below `heading`. Returns whether they are valid.
pub(crate) async fn probe(integration: &Integration, heading: &str, screen: &Screen) -> bool {
    let sink = integration.sink();
    screen.print(format!("{} ({}):\n{heading}", integration.name(), escape(sink.profile().destination())));
    if !print_probe(with_timeout(sink.probe()).await, screen) {
        return false;
    }
    let Some(listener) = sink.listener() else { return true };
    print_probe(with_timeout(listener.probe()).await, screen)
}

/// Prints the result of a probe. Returns whether it has passed.
fn print_probe(result: Result<Probe, SinkError>, screen: &Screen) -> bool {
    match result {
        Ok(probe) => {
            for fact in probe.proven() {
                screen.print(format!("  ok           {}\n", escape(fact)));
            }
            for fact in probe.unproven() {
                screen.print(format!("  not checked  {}\n", escape(fact)));
            }
            true
        }
        Err(error) => {
            screen.print(format!("  FAILED       {}\n{}", escape(&error.words()), advice(error.kind())));
            screen.print("  not checked  deliveries: nothing was sent\n");
            false
        }
    }
}

/// Returns the next step for errors whose message does not contain it.
pub(crate) fn advice(kind: SinkErrorKind) -> String {
    let advice = match kind {
        SinkErrorKind::Unreachable => "check the address, port and `https` in the file, and any firewall or proxy",
        SinkErrorKind::Unconfirmed => {
            "check whether the message arrived; if not, check the address in the file and try again"
        }
        SinkErrorKind::Throttled => {
            "wait as long as the message says and try again; other programs may use the same key"
        }
        SinkErrorKind::Unavailable => "try again later: the service or a proxy has an internal error",
        SinkErrorKind::Unauthorized | SinkErrorKind::Misconfigured | SinkErrorKind::Gone => return String::new(),
    };
    format!("  next step    {advice}\n")
}

/// Waits for a sink, for two minutes at most.
pub(crate) async fn with_timeout<T>(response: impl Future<Output = Result<T, SinkError>>) -> Result<T, SinkError> {
    let late = || SinkError::new(SinkErrorKind::Unconfirmed, format!("no response within {} s", TIMEOUT.as_secs()));
    timeout(TIMEOUT, response).await.unwrap_or_else(|_| Err(late()))
}

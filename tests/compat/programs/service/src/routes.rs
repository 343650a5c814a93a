//! The routes of the shop. A handler that finds a problem raises the issue itself, without a source or a detector.

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::post;
use tidegate::{Handle, IssueDetails, IssueKey, Severity};

pub(crate) fn routes(alerts: Handle) -> axum::Router {
    axum::Router::new().route("/checkout/pause", post(pause)).route("/checkout/resume", post(resume)).with_state(alerts)
}

fn checkout_paused() -> IssueKey {
    IssueKey::new("checkout-paused", crate::programs::service::shop())
}

async fn pause(State(alerts): State<Handle>) -> Result<(), StatusCode> {
    let details = IssueDetails::new(Severity::Error, "The checkout is paused").with_cause("Customers cannot order.");
    alerts.raise(checkout_paused(), details).await.map_err(|_| StatusCode::SERVICE_UNAVAILABLE)
}

async fn resume(State(alerts): State<Handle>) -> Result<(), StatusCode> {
    alerts.clear(checkout_paused(), "Customers can order again.").await.map_err(|_| StatusCode::SERVICE_UNAVAILABLE)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use tidegate::sink::{Outcome, Profile};
    use tidegate::{Event, EventKind, Integration, Router, Subscription};
    use tidegate_testkit::mock::MockSink;

    use super::*;

    #[tokio::test]
    async fn two_pauses_send_one_alert() -> Result<(), crate::programs::service::BoxError> {
        // The router catches the panics of a sink, so the test records the calls and checks them at the end.
        let (sender, delivered) = mpsc::channel();
        let mut sink = MockSink::new();
        sink.expect_profile().return_const(Profile::new("mock"));
        sink.expect_deliver().returning(move |batch| {
            sender.send(batch[0].event.clone()).unwrap();
            Ok(vec![Outcome::Accepted(None)])
        });
        let integration = Integration::new("mock", sink, Subscription::new([EventKind::Issue]));
        let router = Router::builder().with_integration(integration).build()?;
        let alerts = router.handle();
        let running = tokio::spawn(router.run());

        assert_eq!(pause(State(alerts.clone())).await, Ok(()));
        assert_eq!(pause(State(alerts.clone())).await, Ok(()));
        alerts.stop();
        running.await??.into_result()?;

        let events: Vec<_> = delivered.try_iter().collect();
        assert_eq!(events.len(), 1, "{events:?}");
        assert!(matches!(&*events[0], Event::Issue(issue) if issue.key == checkout_paused() && !issue.is_closed()));
        Ok(())
    }
}

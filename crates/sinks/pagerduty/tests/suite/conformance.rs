use tidegate_base::Secret;
use tidegate_event::IssueEvent;
use tidegate_sink_pagerduty::PagerDutySink;
use tidegate_testkit::conformance::Suite;
use tidegate_testkit::model::PagerDutyService;
use tidegate_testkit::sample;
use tidegate_testkit::server::{Fault, json, text};

use crate::common::{KEY, service};
use crate::mock::MockedSink;

/// A text that the mock rejects.
const REJECTED: &str = "rejected text";

type Mocked = MockedSink<PagerDutySink, PagerDutyService>;

async fn mocked(fault: Fault) -> Mocked {
    Mocked::new(service().with_refused(REJECTED), fault, |url| {
        PagerDutySink::builder().with_routing_key(Secret::literal(KEY)).with_endpoint(url).build().expect("a sink")
    })
    .await
}

/// Returns sinks whose service fails with the routing key in its response.
async fn failing() -> Vec<Mocked> {
    let mut sinks = Vec::new();
    for status in [400, 401, 403, 404, 410, 413, 422, 500] {
        let errors = serde_json::json!({ "status": KEY, "message": KEY, "errors": ["Invalid routing key", KEY] });
        sinks.push(mocked(Fault::Instead(json(status, &errors))).await);
        sinks.push(mocked(Fault::Instead(text(status, format!("no such key: {KEY}")))).await);
    }
    sinks
}

#[tokio::test]
async fn passes_the_conformance_suite() {
    let suite = Suite::new(async || mocked(Fault::None).await)
        .with_view(|sink: &Mocked, issue| sink.mock.shown(issue))
        .with_failing(failing().await)
        .with_rejected(IssueEvent { summary: REJECTED.to_owned(), ..sample::issue() })
        .with_secrets([KEY])
        .with_deletion(|sink: &Mocked, issue| assert!(sink.mock.resolve_by_hand(&issue.key.id())))
        .with_rotation(|sink: &Mocked| sink.mock.set_key_good(false), |sink| sink.mock.set_key_good(true))
        .with_server_faults(mocked)
        .await;
    let report = suite.run().await;
    println!("{report}");
    report.assert_passed();
    // The sink has no notifications, and PagerDuty does not report what happened to an accepted event.
    let skipped = ["a_notification_is_revised", "what_is_accepted_is_applied"];
    assert_eq!(report.skipped(), skipped);
}

use tidegate_base::Secret;
use tidegate_event::IssueEvent;
use tidegate_harness::quick;
use tidegate_sink::Sink;
use tidegate_sink::SinkErrorKind::{Misconfigured, Throttled, Unauthorized, Unconfirmed};
use tidegate_sink_pagerduty::PagerDutySink;
use tidegate_testkit::acceptance::SinkTests;
use tidegate_testkit::model::PagerDutyService;
use tidegate_testkit::sample;
use tidegate_testkit::server::{Fault, Point, RetryAfter, json, text};

use crate::common::{KEY, invalid, service};

/// A text that the mock rejects.
const REJECTED: &str = "rejected text";

fn sink(url: &str) -> impl Sink + std::fmt::Debug + use<> {
    let builder = PagerDutySink::builder().with_routing_key(Secret::literal(KEY)).with_endpoint(url);
    quick::sink(builder.build_dialect().expect("a dialect"))
}

/// Returns errors with the routing key in the response.
fn errors() -> impl Iterator<Item = Fault> {
    let body = serde_json::json!({ "status": KEY, "message": KEY, "errors": ["Invalid routing key", KEY] });
    let responses = move |status| [json(status, &body), text(status, format!("no such key: {KEY}"))];
    let echoes = [400, 401, 403, 404, 410, 413, 422, 500].into_iter().flat_map(responses);
    echoes.chain([invalid(&["Invalid routing key"])]).map(Fault::Instead)
}

fn assert_paged_once_for_each_severity(pagerduty: &PagerDutyService) {
    let alerts = pagerduty.alerts();
    let alerts: Vec<_> = alerts.iter().map(|alert| (alert.severity(), alert.is_open())).collect();
    assert_eq!(alerts, [("warning", false), ("critical", true)]);
}

#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    let expected = [
        (Fault::throttled(RetryAfter::None), Some(Throttled), Some(30)),
        (Fault::Instead(text(403, "<html>a proxy</html>")), Some(Unauthorized), None),
        (Fault::status(302), Some(Misconfigured), None),
        (Fault::Close(Point::HalfBody), None, None),
        (Fault::After(text(200, "<html>Please log in.</html>")), Some(Unconfirmed), None),
    ];
    let tests = SinkTests::http(|| service().with_refused(REJECTED), sink)
        .with_secrets([KEY, "s3cret"])
        .with_expected(expected)
        .with_error_responses(errors())
        .with_rejected(IssueEvent { summary: REJECTED.to_owned(), ..sample::issue() })
        .with_deletion(|mock, issue| assert!(mock.resolve_by_hand(&issue.key.id())))
        .with_rotation(|mock| mock.set_key_good(false), |mock| mock.set_key_good(true))
        .with_check_after_rise(assert_paged_once_for_each_severity);
    // The sink has no notifications, and PagerDuty does not report what happened to an accepted event.
    assert_eq!(tests.run().await, ["a_notification_is_revised", "what_is_accepted_is_applied"]);
}

#[tokio::test]
async fn passes_the_rules_for_pagers_and_listeners_with_an_api_key() {
    const API_KEY: &str = "s3cret-api-key";
    let sink = |url: &str| {
        let builder = PagerDutySink::builder().with_routing_key(Secret::literal(KEY)).with_endpoint(url);
        builder.with_api_key(Secret::literal(API_KEY)).with_api_endpoint(url).build().expect("a sink")
    };
    let tests = SinkTests::http(|| service().with_api_key(API_KEY), sink)
        .with_secrets([KEY, API_KEY])
        .with_response(|mock, issue| assert!(mock.acknowledge_by_hand(&issue.key.id())));
    let report = tests.report().await;
    report.assert_passed();
    assert!(!report.skipped().iter().any(|rule| rule.contains("listen") || rule.contains("pages")), "{report}");
}

//! The pager and its listener behind a router.

use std::time::Duration;

use tidegate::router::{Route, RouteSettings};
use tidegate::{EventKind, Integration, IssueDetails, Router, Severity, Subscription, sink_fn};
use tidegate_testkit::acceptance::serve;
use tidegate_testkit::sample;
use tokio::time::{sleep, timeout};

use crate::mock::{Alert, MockPager, pager};

async fn wait_for(mock: &MockPager, is_expected: impl Fn(&Alert) -> bool) {
    let wait = async {
        while !mock.lock().alerts.values().any(&is_expected) {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(Duration::from_mins(1), wait).await.expect("the expected alert");
}

#[tokio::test]
async fn an_acknowledgement_arrives_with_its_note_and_its_end_pages() -> Result<(), Box<dyn std::error::Error>> {
    let mock = MockPager::default();
    let server = serve(&mock).await;
    let issues = Subscription::new([EventKind::Issue]);
    let later = Route::default().with_settings(RouteSettings::new().with_escalate_after(Duration::from_mins(15)));
    let router = Router::builder()
        .with_integration(Integration::new("on-call", pager(&server.url()), issues.clone()))
        .with_integration(Integration::new("manager", sink_fn("manager", async |_| Ok(())), issues.with_route(later)))
        .build()?;
    let handle = router.handle();
    tokio::spawn(router.run());

    handle.raise(sample::key("checkout-paused"), IssueDetails::new(Severity::Error, "The checkout is paused")).await?;
    wait_for(&mock, |alert| alert.last_event["escalation"].as_str().is_some_and(|it| it.starts_with("to manager at")))
        .await;

    mock.acknowledge(&handle.snapshot().await?.issues[0]);
    wait_for(&mock, |alert| alert.last_event["acknowledged_by"] == "anna").await;
    let issue = handle.snapshot().await?.issues.remove(0);
    assert_eq!(issue.acknowledgement().map(|given| &*given.note), Some("restarting the node"));

    handle.unacknowledge(issue.episode, "anna").await?;
    wait_for(&mock, |alert| alert.pages == ["New alert", "No longer acknowledged"]).await;
    Ok(())
}

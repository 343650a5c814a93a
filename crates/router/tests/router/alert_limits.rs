//! The limit on the size of all open alerts.

use tidegate_event::Labels;
use tidegate_router::{Alert, RouterErrorKind};

use crate::alerts::{alert, ending, last, submit};
use crate::mock_sink::MockSink;
use crate::world::{World, integration, run, wait};

const MIB: usize = 1 << 20;

fn with_texts(mut alert: Alert, summary: &str, bytes: usize) -> Alert {
    alert.annotations = Labels::from_iter([("summary", summary), ("details", &"x".repeat(bytes))]);
    alert
}

#[tokio::test(start_paused = true)]
async fn new_alerts_are_refused_at_the_limit_and_open_ones_continue() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let builder = || world.router().with_integration(integration("ops", &sink));
    let router = run(builder()).await;
    let small = ending(&world, &alert(&world, "Small", "a", ""), 3_600);
    let large = ending(&world, &with_texts(alert(&world, "Large", "a", ""), "large", 30 * MIB), 3_600);
    submit(&router, &[&small, &large]).await;
    router.crash().await;

    let router = run(builder()).await;
    let new = with_texts(alert(&world, "New", "a", ""), "new", 98 * MIB);
    let grown = with_texts(small.clone(), &"é".repeat(1_000), 130 * MIB);
    let error = router.handle.submit_alerts(vec![new, grown.clone()]).await.expect_err("it does not fit");
    assert_eq!(error.kind(), RouterErrorKind::Full);
    assert!(
        error.to_string().starts_with("refused 1 new alerts, because the open alerts would have more than 128 MiB")
    );
    wait(1).await;
    assert_eq!(sink.accepted().len(), 3);
    assert_eq!(last(&sink).summary, "tidegate refuses new alerts");
    let open = router.handle.alerts().await.expect("the router runs");
    let updated = open.iter().map(|alert| &alert.issue.key).find(|key| **key.kind() == *"Small").expect("open");
    let annotations: Vec<_> = updated.annotations().iter().map(|(_, text)| text.to_string()).collect();
    assert_eq!(annotations, [format!("{}…", "é".repeat(235))]);

    submit(&router, &[&ending(&world, &grown, 0)]).await;
    assert_eq!(sink.accepted()[3..], ["Small a closed"]);
    router.crash().await;
    let router = run(builder()).await;
    wait(290).await;
    assert_eq!(router.open().await.len(), 2, "the issue outlasts a restart");
    wait(20).await;
    assert_eq!(last(&sink).cause, "No alert was refused for 5 minutes.");
}

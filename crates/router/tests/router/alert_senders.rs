//! Alerts from several servers, and across suspensions and reloads.

use std::time::Duration;

use chrono::TimeDelta;
use tidegate_event::{EventKind, Labels, Link, Severity};
use tidegate_router::{Alert, AlertSettings, Subscription};
use tokio::time::{Instant, advance};

use crate::alerts::{alert, ending, last, submit};
use crate::mock_sink::{MockSink, Response};
use crate::world::{World, integration, run, wait};

const OPEN: &str = "Down a open";
const CLOSED: &str = "Down a closed";

/// Returns the alert of the server `host`, which began this many seconds ago.
fn from(world: &World, host: &str, seconds: i64) -> Alert {
    let mut alert = alert(world, "Down", "a", "");
    alert.starts_at = Some(world.now() - TimeDelta::seconds(seconds));
    alert.annotations = Labels::from_iter([(Link::SOURCE, format!("http://{host}:9090/graph?g0.expr=up"))]);
    alert
}

#[tokio::test(start_paused = true)]
async fn alert_of_a_pair_closes_when_both_have_resolved_it() {
    for (host, seconds) in [("two", 10), ("two", 20), ("one", 20)] {
        let world = World::new();
        let sink = MockSink::new("ops");
        let builder = || world.router().with_integration(integration("ops", &sink));
        let [one, two] = [from(&world, "one", 10), from(&world, host, seconds)];
        let router = run(builder()).await;
        for _ in 0..7 {
            submit(&router, &[&one, &two]).await;
            wait(60).await;
        }
        router.crash().await;

        let router = run(builder()).await;
        let resolved = ending(&world, &one, 0);
        submit(&router, &[&resolved, &resolved]).await;
        assert_eq!(sink.accepted(), [OPEN], "{host} {seconds}");
        submit(&router, &[&ending(&world, &two, 0)]).await;
        assert_eq!(sink.accepted().last().map(String::as_str), Some(CLOSED), "{host} {seconds}");
    }
}

#[tokio::test(start_paused = true)]
async fn restarted_server_and_a_person_close_at_once() {
    let world = World::new();
    let sink = MockSink::new("ops");
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    let restarted = from(&world, "one", 5);
    submit(&router, &[&from(&world, "one", 60), &restarted]).await;
    submit(&router, &[&ending(&world, &restarted, 0)]).await;
    assert_eq!(sink.accepted(), [OPEN, CLOSED]);

    submit(&router, &[&from(&world, "one", 0), &from(&world, "two", 0)]).await;
    submit(&router, &[&ending(&world, &alert(&world, "Down", "a", ""), 0)]).await;
    assert_eq!(sink.accepted()[2..], [OPEN, CLOSED]);
}

#[tokio::test(start_paused = true)]
async fn server_that_is_down_keeps_an_alert_open_until_its_end() {
    let world = World::new();
    let sink = MockSink::new("ops");
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    let one = from(&world, "one", 10);
    submit(&router, &[&one, &ending(&world, &from(&world, "two", 10), 30)]).await;
    submit(&router, &[&ending(&world, &one, 0)]).await;
    wait(25).await;
    assert_eq!(sink.accepted(), [OPEN]);
    wait(5).await;
    let close = last(&sink);
    assert!(close.cause.starts_with("The alert is resolved.") && !close.stale, "{close:?}");
}

#[tokio::test(start_paused = true)]
async fn issue_begins_at_the_start_of_its_alert_and_is_stale_when_it_expires() {
    let world = World::new();
    let sink = MockSink::new("ops");
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    let old = ending(&world, &from(&world, "one", 3_600), 10);
    let received_at = world.now();
    submit(&router, &[&old]).await;
    assert_eq!(Some(last(&sink).opened_at), old.starts_at);
    assert_eq!(last(&sink).episode.opened_at(), Some(received_at));
    wait(11).await;
    assert_eq!(Some(last(&sink).opened_at), old.starts_at);
    assert!(last(&sink).is_closed() && last(&sink).stale);
}

#[tokio::test(start_paused = true)]
async fn unchanged_alert_gets_the_severity_of_new_settings() {
    let world = World::new();
    let sink = MockSink::new("ops");
    let builder = || world.router().with_integration(integration("ops", &sink));
    let firing = alert(&world, "Down", "a", "severity=red");
    let router = run(builder()).await;
    submit(&router, &[&firing]).await;
    router.stop().await;
    let router =
        run(builder().with_alert_settings(AlertSettings::new().with_severity("red", Severity::Critical))).await;
    submit(&router, &[&firing]).await;
    assert_eq!(last(&sink).severity, Severity::Critical);
}

#[tokio::test(start_paused = true)]
async fn alert_whose_severity_falls_below_the_filter_is_still_closed() {
    for is_repeated in [false, true] {
        let world = World::new();
        let sink = MockSink::new("ops");
        let warnings = Subscription::new([EventKind::Issue]).with_min_severity(Severity::Warning);
        let builder = || world.router().with_integration(integration("ops", &sink).with_subscription(warnings.clone()));
        let firing = alert(&world, "Down", "a", "severity=P5");
        // Earlier versions treated this value as a warning.
        let router =
            run(builder().with_alert_settings(AlertSettings::new().with_severity("P5", Severity::Warning))).await;
        submit(&router, &[&firing]).await;
        assert!(!last(&sink).is_closed());
        router.stop().await;
        let router = run(builder()).await;
        if is_repeated {
            submit(&router, &[&firing]).await;
        }
        wait(60).await;
        submit(&router, &[&ending(&world, &firing, 0)]).await;
        wait(60).await;
        assert!(last(&sink).is_closed(), "repeated: {is_repeated}");
    }
}

#[tokio::test(start_paused = true)]
async fn usual_words_are_severities_unless_the_settings_differ() {
    let world = World::new();
    let sink = MockSink::new("ops");
    let settings = AlertSettings::new().with_severity("Urgent", Severity::Error);
    let router = run(world.router().with_integration(integration("ops", &sink)).with_alert_settings(settings)).await;
    for (word, expected) in [("SEV1", Severity::Critical), ("urgent", Severity::Error), ("red", Severity::Warning)] {
        submit(&router, &[&alert(&world, "Down", word, &format!("severity={word}"))]).await;
        assert_eq!(last(&sink).severity, expected, "{word}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_three_words_are_below_a_warning_unless_the_settings_differ() {
    let world = World::new();
    let sink = MockSink::new("ops");
    let settings = AlertSettings::new().with_severity("sev5", Severity::Info);
    let router = run(world.router().with_integration(integration("ops", &sink)).with_alert_settings(settings)).await;
    for (expected, words) in [
        (Severity::Warning, ["P4", "P5", "notice", "informational"]),
        (Severity::Info, ["INFO", "none", "low", "sev5"]),
    ] {
        for word in words {
            submit(&router, &[&alert(&world, "Down", word, &format!("severity={word}"))]).await;
            assert_eq!(last(&sink).key.resource().node.as_deref(), Some(word));
            assert_eq!(last(&sink).severity, expected, "{word}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn suspension_closes_only_the_alerts_that_were_resolved() {
    let world = World::new();
    let sink = MockSink::new("ops");
    let router = run(world.router().with_integration(integration("ops", &sink))).await;
    let [firing, resolved] = ["a", "b"].map(|node| alert(&world, "Down", node, ""));
    submit(&router, &[&ending(&world, &firing, 8), &resolved]).await;
    advance(Duration::from_mins(1)).await;
    wait(2).await;
    // These requests have waited in the socket.
    let waited = [ending(&world, &firing, 7), ending(&world, &firing, -30), ending(&world, &resolved, -30)];
    submit(&router, &waited.each_ref()).await;
    wait(290).await;
    assert_eq!(sink.accepted()[2..], ["Down b closed"]);
    wait(15).await;
    assert_eq!(sink.accepted()[3..], [CLOSED]);
}

#[tokio::test(start_paused = true)]
async fn handover_finishes_running_deliveries_and_leaves_the_rest_to_the_next_router() {
    let world = World::new();
    let sink = MockSink::new("ops");
    let builder = || world.router().with_integration(integration("ops", &sink));
    let [running, waiting, late] = ["a", "b", "c"].map(|node| alert(&world, "Down", node, ""));
    let router = run(builder()).await;
    sink.always(Response::Late(Duration::from_secs(4)));
    submit(&router, &[&running]).await;
    submit(&router, &[&waiting]).await;
    let start = Instant::now();
    let (handover, ()) = tokio::join!(router.handle.prepare_handover(Duration::from_secs(5)), async {
        submit(&router, &[&late]).await;
    });
    handover.expect("a running router");
    router.stop().await;
    assert!(start.elapsed() < Duration::from_secs(3), "{:?}", start.elapsed());
    assert_eq!(sink.calls().len(), 1);

    let _router = run(builder()).await;
    wait(20).await;
    assert_eq!(sink.accepted(), [OPEN, "Down b open", "Down c open"]);
}

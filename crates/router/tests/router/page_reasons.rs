//! The reason to page, for a sink whose receipts have no severity.

use std::time::Duration;

use tidegate_base::Secret;
use tidegate_detect::IssueDetails;
use tidegate_event::internal::set_within_limit;
use tidegate_event::{IssueKey, Notice, Severity};
use tidegate_router::RouteSettings;
use tidegate_sink::PageReason::{AcknowledgementEnded, HigherSeverity, NewAlert, Reminder};
use tidegate_sink::{Keeps, PageReason, Profile, Sink as _, SinkErrorKind};

use crate::acknowledgements::{acknowledge, with_settings};
use crate::alerts::last;
use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, resource, run, skip, wait};

fn pager() -> MockSink {
    MockSink::with(Profile::new("pager").with_keeps(Keeps::Alerts))
}

async fn raise(router: &Running, severity: Severity, has_recovered: bool) {
    let mut key = IssueKey::new("paused", resource("a"));
    set_within_limit(&mut key, has_recovered);
    router.handle.raise(key, IssueDetails::new(severity, "Paused")).await.expect("valid");
    wait(1).await;
}

/// Returns the reasons of the accepted deliveries that page.
fn pages(pager: &MockSink) -> Vec<PageReason> {
    let accepted = pager.calls().into_iter().filter(|call| call.accepted).flat_map(|call| call.batch);
    accepted.filter_map(|delivery| delivery.page_reason()).collect()
}

#[tokio::test(start_paused = true)]
async fn each_reason_outlasts_failed_attempts_and_a_crash() {
    for failure in
        [Response::Fail(SinkErrorKind::Unconfirmed), Response::Fail(SinkErrorKind::Unreachable), Response::Reject]
    {
        let (world, pager) = (World::new(), pager());
        let settings = RouteSettings::new().with_repeat_interval(Duration::from_hours(1));
        let builder = || world.router().with_integration(with_settings("pager", &pager, settings.clone()));
        let router = run(builder()).await;
        for severity in [Severity::Warning, Severity::Critical] {
            pager.next([failure]);
            raise(&router, severity, false).await;
            skip(120).await;
        }
        acknowledge(&world, &router, last(&pager).episode).await;
        pager.always(Response::Fail(SinkErrorKind::Unreachable));
        router.handle.unacknowledge(last(&pager).episode, "anna").await.expect("saved");
        skip(120).await;
        router.crash().await;

        pager.always(Response::Accept).next([failure]);
        let _router = run(builder()).await;
        skip(120).await;
        assert_eq!(last(&pager).notice(), Some(Notice::Reminder), "{failure:?}");
        skip(3_700).await;
        assert_eq!(pages(&pager), [NewAlert, HigherSeverity, AcknowledgementEnded, Reminder], "{failure:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_page_that_a_recovery_has_withheld_follows_the_relapse() {
    for is_rise in [false, true] {
        let (world, pager) = (World::new(), pager());
        let builder = || world.router().with_integration(integration("pager", &pager));
        let router = run(builder()).await;
        if is_rise {
            raise(&router, Severity::Warning, false).await;
        }
        let earlier = pages(&pager);
        pager.always(Response::Fail(SinkErrorKind::Unconfirmed));
        raise(&router, Severity::Critical, false).await;
        raise(&router, Severity::Critical, true).await;
        pager.always(Response::Accept);
        skip(120).await;
        assert_eq!(pages(&pager), earlier);
        router.stop().await;

        let router = run(builder()).await;
        raise(&router, Severity::Critical, false).await;
        skip(120).await;
        assert_eq!(pages(&pager)[earlier.len()..], [if is_rise { HigherSeverity } else { NewAlert }]);
    }
}

#[tokio::test(start_paused = true)]
async fn another_key_gets_a_page_for_each_open_alert() {
    let with_key = |key: &str| MockSink::with(pager().profile().clone().with_secret_address(&Secret::literal(key)));
    for settings in [RouteSettings::new(), RouteSettings::new().with_group_by(["cluster"]).with_own_issues(true)] {
        let (world, former, present) = (World::new(), with_key("former"), with_key("present"));
        let builder = |sink| world.router().with_integration(with_settings("pager", sink, settings.clone()));
        let router = run(builder(&former)).await;
        raise(&router, Severity::Warning, false).await;
        present.always(Response::Fail(SinkErrorKind::Unreachable));
        router.handle.replace(with_settings("pager", &present, settings.clone())).await.expect("it exists");
        // A newer event replaces the one that waits.
        let details = IssueDetails::new(Severity::Warning, "Still paused");
        router.handle.raise(IssueKey::new("paused", resource("a")), details).await.expect("valid");
        skip(600).await;
        router.crash().await;

        present.always(Response::Accept);
        let router = run(builder(&present)).await;
        skip(600).await;
        raise(&router, Severity::Warning, false).await;
        skip(600).await;
        assert_eq!(pages(&present), [NewAlert]);
    }
}

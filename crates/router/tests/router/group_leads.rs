//! The title, the remedy and the guide of a group of built-in issues.

use tidegate_detect::IssueDetails;
use tidegate_event::internal::set_within_limit;
use tidegate_event::{Guide, IssueKey, Severity};
use tidegate_router::RouteSettings;

use crate::acknowledgements::{lasting, with_settings};
use crate::alerts::{last, submit};
use crate::mock_sink::MockSink;
use crate::world::{Running, World, resource, run, skip};

async fn start(world: &World, chat: &MockSink) -> Running {
    let settings = RouteSettings::new().with_group_by(["team"]).with_own_issues(true);
    let builder = world.router().with_guide(Guide::command("tidegate guide"));
    run(builder.with_integration(with_settings("chat", chat, settings))).await
}

async fn raise(router: &Running, kind: &str, severity: Severity, has_recovered: bool) {
    let mut key = IssueKey::new(kind, resource("a"));
    set_within_limit(&mut key, has_recovered);
    let cause = format!("{} The cause of {kind}.", "A long sentence. ".repeat(20));
    let details = IssueDetails::new(severity, format!("Title of {kind}")).with_cause(cause);
    router.handle.raise(key, details.with_remedy(format!("Repair {kind}."))).await.expect("valid");
    skip(600).await;
}

#[track_caller]
fn assert_lead(chat: &MockSink, kind: &str, title: &str) {
    let group = last(chat);
    assert_eq!((&*group.summary, &*group.remedy), (title, &*format!("Repair {kind}.")));
    assert_eq!(group.guide_command(), Some(format!("tidegate guide {kind}")));
}

#[tokio::test(start_paused = true)]
async fn group_follows_its_most_severe_member_that_has_not_recovered() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = start(&world, &chat).await;
    raise(&router, "core-load", Severity::Warning, false).await;
    assert_lead(&chat, "core-load", "Title of core-load");

    raise(&router, "memory-usage", Severity::Critical, false).await;
    raise(&router, "disk-usage", Severity::Error, false).await;
    assert_lead(&chat, "memory-usage", "Title of memory-usage (and 2 more)");
    for kind in ["core-load", "memory-usage", "disk-usage"] {
        assert!(last(&chat).cause.contains(&format!("The cause of {kind}.")), "{}", last(&chat).cause);
    }

    raise(&router, "memory-usage", Severity::Critical, true).await;
    assert_lead(&chat, "disk-usage", "Title of disk-usage (and 2 more)");

    for kind in ["memory-usage", "disk-usage"] {
        router.handle.clear(IssueKey::new(kind, resource("a")), "Repaired.").await.expect("valid");
    }
    skip(600).await;
    assert_lead(&chat, "core-load", "Title of core-load");
}

#[tokio::test(start_paused = true)]
async fn title_hides_no_more_severe_alert_of_another_program() {
    let (world, chat) = (World::new(), MockSink::new("chat"));
    let router = start(&world, &chat).await;
    submit(&router, &[&lasting(&world, "b")]).await;
    raise(&router, "core-load", Severity::Info, false).await;
    let group = last(&chat);
    assert_eq!(
        (&*group.summary, &*group.remedy),
        ("2 alerts firing", "For \"Title of core-load\":\nRepair core-load.")
    );
}

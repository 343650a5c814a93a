//! An integration that falls behind with its logs.

use std::sync::Arc;
use std::time::Duration;

use tidegate_event::internal::LossReport;
use tidegate_event::{EventKind, IssueEvent, Severity};
use tidegate_router::{Integration, Policy, RouteSettings, RouterBuilder, Subscription, failed_integration};
use tidegate_sink::SinkErrorKind;
use tidegate_store::{Change, MemoryLog, Space, StateStore};

use crate::mock_sink::{MockSink, Response};
use crate::reloads::reload;
use crate::world::{Running, World, integration, resource, run, wait};

/// An archive with room for a few lines, and a team that receives the alerts.
struct Setup {
    world: World,
    archive: MockSink,
    team: MockSink,
}

impl Setup {
    fn new(response: Response) -> Self {
        let setup = Self { world: World::new(), archive: MockSink::new("archive"), team: MockSink::new("team") };
        setup.archive.always(response);
        setup
    }

    fn router(&self, policy: Policy) -> RouterBuilder {
        let subscription = Subscription::new([EventKind::Log, EventKind::Issue]);
        let archive = Integration::new("archive", self.archive.clone(), subscription);
        self.world
            .router()
            .with_storage(MemoryLog::bounded(10_000), self.world.state.clone())
            .with_integration(archive.with_policy(policy.with_buffer_bytes(1_000)))
            .with_integration(integration("team", &self.team))
    }

    /// Fills the buffer of the lane first, so that it does not read while the bulk log overflows.
    async fn overflow(&self) -> Running {
        let router = run(self.router(Policy::new())).await;
        for count in [10, 200] {
            assert_eq!(issue(&router).await, None);
            router.handle.publish((0..count).map(|_| self.world.line("a line"))).await.expect("acknowledged");
            wait(5).await;
        }
        router
    }
}

async fn issue(router: &Running) -> Option<IssueEvent> {
    router.handle.snapshot().await.expect("the router runs").issues.pop()
}

#[tokio::test(start_paused = true)]
async fn a_drop_alerts_during_a_slow_call_and_closes_after_15_minutes() {
    let setup = Setup::new(Response::Late(Duration::from_secs(100)));
    let router = setup.overflow().await;
    let open = issue(&router).await.expect("an issue");
    assert_eq!(open.summary, "Integration archive fell behind, and may have dropped logs or metrics");
    assert_eq!((failed_integration(&open), setup.team.calls().len()), (None, 1));
    let status = router.handle.snapshot().await.expect("the router runs").integrations.remove(0);
    assert_eq!(status.batch_delay.map(|delay| delay.num_seconds()), Some(10));
    setup.archive.always(Response::Accept);
    wait(890).await;
    assert!(issue(&router).await.is_some());
    wait(10).await;
    assert_eq!(issue(&router).await, None);
    let status = router.handle.snapshot().await.expect("the router runs").integrations.remove(0);
    let (lines, alerts): (Vec<_>, Vec<_>) = setup.archive.accepted().into_iter().partition(|text| text == "a line");
    assert_eq!((lines.len() as u64 + status.lost, status.batch_delay), (210, None));
    assert!(alerts[0].starts_with("sink-unavailable"), "it works, so it receives the alert too");
}

#[tokio::test(start_paused = true)]
async fn a_drop_for_age_alerts() {
    let setup = Setup::new(Response::Fail(SinkErrorKind::Unreachable));
    let router = run(setup.router(Policy::new().with_max_age(Duration::from_mins(1)))).await;
    router.publish(setup.world.line("old")).await;
    wait(65).await;
    assert!(issue(&router).await.expect("an issue").cause.contains("up to 1."));
}

#[tokio::test(start_paused = true)]
async fn a_restart_keeps_the_issue_open() {
    let setup = Setup::new(Response::Hang);
    let router = setup.overflow().await;
    let before = issue(&router).await.expect("an issue");
    router.crash().await;
    setup.archive.always(Response::Accept);
    let router = run(setup.router(Policy::new())).await;
    wait(890).await;
    assert_eq!(issue(&router).await.map(|issue| issue.episode), Some(before.episode));
    wait(20).await;
    assert_eq!(issue(&router).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_reload_does_not_delay_the_close() {
    let setup = Setup::new(Response::Late(Duration::from_secs(20)));
    let router = setup.overflow().await;
    setup.archive.always(Response::Accept);
    wait(600).await;
    let router = reload(router, setup.router(Policy::new())).await;
    wait(280).await;
    assert!(issue(&router).await.is_some());
    wait(30).await;
    assert_eq!(issue(&router).await, None);
}

#[tokio::test(start_paused = true)]
async fn an_outage_after_drops_notifies_again_and_does_not_promise_to_keep_the_events() {
    let setup = Setup::new(Response::Fail(SinkErrorKind::Unreachable));
    let router = setup.overflow().await;
    let drops = issue(&router).await.expect("an issue");
    wait(300).await;
    let outage = issue(&router).await.expect("an issue");
    assert_ne!(outage.episode, drops.episode);
    assert_eq!(failed_integration(&outage).map(|name| &**name), Some("archive"));
    assert!(outage.cause.contains("dropped") && !outage.remedy.contains("keeps"), "{outage:?}");
}

#[tokio::test(start_paused = true)]
async fn drops_escalate_only_while_they_continue() {
    let (setup, pager) = (Setup::new(Response::Late(Duration::from_secs(20))), MockSink::new("pager"));
    let router = setup.overflow().await;
    let later = RouteSettings::new().with_escalate_after(Duration::from_mins(2));
    let step =
        Integration::new("pager", pager.clone(), Subscription::new([EventKind::Issue]).with_route_defaults(later));
    router.handle.add(step).await.expect("a free name");
    wait(300).await;
    assert_eq!(pager.calls().len(), 0);
    router.handle.publish((0..200).map(|_| setup.world.line("a line"))).await.expect("acknowledged");
    wait(30).await;
    assert_eq!(pager.calls().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_restart_with_an_unread_backlog_does_not_resolve_an_outage() {
    let Setup { world, archive, .. } = Setup::new(Response::Fail(SinkErrorKind::Unauthorized));
    let archive = || Integration::new("archive", archive.clone(), Subscription::new([EventKind::Log]));
    let router = run(world.router().with_integration(archive())).await;
    router.publish(world.line("a line")).await;
    wait(5).await;
    let before = issue(&router).await.expect("an issue");
    router.crash().await;
    world.bulk.fail_reads(2);
    let router = run(world.router().with_integration(archive())).await;
    wait(8).await;
    assert_eq!(issue(&router).await.map(|issue| issue.episode), Some(before.episode));
}

#[tokio::test(start_paused = true)]
async fn partial_success_is_a_warning_with_its_count() {
    let setup = Setup::new(Response::Discard(2));
    let router = run(setup.router(Policy::new())).await;
    router.publish(setup.world.line("a line")).await;
    wait(3).await;
    let open = issue(&router).await.expect("an issue");
    assert_eq!((open.severity, failed_integration(&open)), (Severity::Warning, None));
    assert!(open.cause.ends_with("accepted requests: 2. Its last response: too old"), "{}", open.cause);
    wait(900).await;
    assert_eq!(issue(&router).await, None);
}

#[tokio::test(start_paused = true)]
async fn reported_losses_count_once_and_close_after_a_restart_too() {
    let setup = Setup::new(Response::Accept);
    let lines = |id: &str| LossReport::Lines { integration: "central".into(), id: id.into() };
    let router = run(setup.router(Policy::new())).await;
    let files = LossReport::Files { source: "app".into() };
    let reports = [(lines("1"), 5), (lines("1"), 5), (lines("1"), 7), (lines("2"), 1), (files, 3)];
    for (report, count) in reports {
        router.publish(report.to_sample(resource("db1"), count, setup.world.now()).expect("finite").into()).await;
    }
    wait(200).await;
    router.stop().await;
    let router = run(setup.router(Policy::new())).await;
    let issues = router.handle.snapshot().await.expect("the router runs").issues;
    let mut issues: Vec<_> =
        issues.iter().map(|issue| format!("{}: {}", issue.summary, issue.evidence[0].value)).collect();
    issues.sort();
    let expected =
        ["Source app on db1 does not read all its log files: 3", "The node agent on db1 has dropped log lines: 8"];
    assert_eq!(issues, expected);
    wait(910).await;
    assert_eq!(issue(&router).await, None);
}

#[tokio::test(start_paused = true)]
async fn count_of_reported_losses_stays_exact_through_a_kill() {
    // After the kill, the node sends nothing, repeats its report, or has lost more.
    for (later, expected) in [(None, "7"), (Some(7), "7"), (Some(9), "9")] {
        let setup = Setup::new(Response::Accept);
        let report = |count| {
            let report = LossReport::Lines { integration: "central".into(), id: "1".into() };
            report.to_sample(resource("db1"), count, setup.world.now()).expect("finite").into()
        };
        let router = run(setup.router(Policy::new())).await;
        router.publish(report(5)).await;
        router.publish(report(7)).await;
        wait(1).await;
        router.crash().await;
        let router = run(setup.router(Policy::new())).await;
        if let Some(count) = later {
            router.publish(report(count)).await;
        }
        wait(400).await;
        let cause = issue(&router).await.expect("an issue").cause;
        assert!(cause.ends_with(&format!("Lost lines: {expected}.")), "{later:?}: {cause}");
    }
}

#[tokio::test(start_paused = true)]
async fn count_of_an_outage_stays_exact_through_restarts() {
    let setup = Setup::new(Response::Fail(SinkErrorKind::Unreachable));
    let (log, mut published) = (Arc::new(MemoryLog::bounded(10_000)), 0);
    let start = || run(setup.router(Policy::new()).with_storage(Arc::clone(&log), setup.world.state.clone()));
    for lines in [200, 0, 300, 0] {
        let router = start().await;
        for _ in 0..lines {
            router.publish(setup.world.line("a line")).await;
        }
        published += lines;
        wait(600).await;
        router.crash().await;
    }
    setup.archive.always(Response::Accept);
    let router = start().await;
    wait(400).await;
    let lost = published - setup.archive.accepted().iter().filter(|text| *text == "a line").count();
    let cause = issue(&router).await.expect("an issue").cause;
    assert!(cause.ends_with(&format!("up to {lost}.")), "{lost} were lost: {cause}");
}

#[tokio::test(start_paused = true)]
async fn count_of_an_earlier_episode_is_ignored_and_deleted() {
    let setup = Setup::new(Response::Late(Duration::from_secs(20)));
    let saved = || setup.world.state.load(Space::Catalog, "drops/");
    let router = setup.overflow().await;
    let (name, record) = saved().await.expect("readable").pop().expect("a saved count");
    setup.archive.always(Response::Accept);
    // The next episode must not count as flapping.
    wait(2 * 3600).await;
    assert_eq!((issue(&router).await, saved().await.expect("readable")), (None, Vec::new()));

    setup.archive.always(Response::Fail(SinkErrorKind::Unreachable));
    router.publish(setup.world.line("a line")).await;
    wait(400).await;
    assert_eq!(issue(&router).await.as_ref().and_then(failed_integration).map(|name| &**name), Some("archive"));
    router.crash().await;
    // An agent of version 0.1.7 would have left the record.
    setup.world.state.save(&[Change::put(Space::Catalog, name, record)]).await.expect("saved");
    setup.archive.always(Response::Accept);
    let router = run(setup.router(Policy::new())).await;
    wait(120).await;
    assert_eq!((issue(&router).await, saved().await.expect("readable")), (None, Vec::new()));
}

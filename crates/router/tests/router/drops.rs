//! An integration that falls behind with its logs.

use std::time::Duration;

use tidegate_event::{EventKind, IssueEvent};
use tidegate_router::{Integration, Policy, RouterBuilder, Subscription, failed_integration};
use tidegate_sink::SinkErrorKind;
use tidegate_store::MemoryLog;

use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, integration, run, wait};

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
            .with_storage(MemoryLog::new().with_max_bytes(10_000), self.world.state.clone())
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
    assert_eq!(open.summary, "Integration archive has dropped logs or metrics");
    assert_eq!((failed_integration(&open), setup.team.calls().len()), (None, 1));
    let status = router.handle.snapshot().await.expect("the router runs").integrations.remove(0);
    assert_eq!(status.batch_delay.map(|delay| delay.num_seconds()), Some(10));
    setup.archive.always(Response::Accept);
    wait(890).await;
    assert!(issue(&router).await.is_some());
    wait(10).await;
    assert_eq!(issue(&router).await, None);
    let status = router.handle.snapshot().await.expect("the router runs").integrations.remove(0);
    assert_eq!((status.delivered + status.lost, status.batch_delay), (210, None));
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
    let router = run(setup.router(Policy::new())).await;
    wait(890).await;
    assert_eq!(issue(&router).await.map(|issue| issue.episode), Some(before.episode));
    wait(20).await;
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

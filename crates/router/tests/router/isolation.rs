//! Isolated tenants. `simulation/isolation.rs` compares whole schedules.

use std::time::Duration;

use tidegate_base::Secret;
use tidegate_detect::IssueDetails;
use tidegate_event::{EpisodeId, EventKind, IssueKey, LogRecord, Resource, Severity};
use tidegate_router::{Health, Hold, Integration, Route, RouteSettings, RouterErrorKind, Subscription};
use tidegate_sink::{Reply, ResponseAction, Sink, SinkErrorKind};
use tidegate_store::Space;
use tokio::time::Instant;

use crate::acknowledgements::{acknowledge, timeline};
use crate::alerts::{alert, ending, submit};
use crate::mock_listener::{Channel, Mode, Service};
use crate::mock_sink::{MockSink, Response};
use crate::world::{Running, World, run, settle, wait};

pub(crate) fn after(minutes: u64) -> Subscription {
    let delay = RouteSettings::new().with_escalate_after(Duration::from_mins(minutes));
    Subscription::new([EventKind::Issue]).with_route_defaults(delay)
}

/// The name starts with the tenant, which is also its cluster.
fn of_tenant(name: &str, sink: &(impl Sink + Clone + 'static), subscription: Subscription) -> Integration {
    let tenant = name.split('.').next().expect("a name");
    Integration::new(
        name,
        sink.clone(),
        subscription.with_tenant_scope(tenant).with_clusters([tenant]).with_isolation(),
    )
}

fn outage(cluster: &str) -> IssueKey {
    IssueKey::new("outage", Resource::new().with_cluster(cluster))
}

async fn raise(router: &Running, cluster: &str, severity: Severity) {
    router.handle.raise(outage(cluster), IssueDetails::new(severity, "Down")).await.expect("saved");
    wait(1).await;
}

/// A tenant with a chat and a pager after 10 minutes, and the operator's pager after 15.
struct Scene {
    world: World,
    start: Instant,
    chat: Channel,
    pager: MockSink,
    operator: MockSink,
}

impl Scene {
    fn new() -> Self {
        let chat = Channel::new("chat", &Service::new(Mode::Works), "guest");
        let (pager, operator) = (MockSink::new("pager"), MockSink::new("operator"));
        Self { world: World::new(), start: Instant::now(), chat, pager, operator }
    }

    async fn run(&self) -> Running {
        let router = self.world.router().with_acknowledgement_timeout(Duration::from_mins(30));
        let router = run(router.with_integration(Integration::new("operator", self.operator.clone(), after(15)))).await;
        router.handle.add(of_tenant("acme.chat", &self.chat, after(0))).await.expect("added");
        router.handle.add(of_tenant("acme.pager", &self.pager, after(10))).await.expect("added");
        router
    }

    fn timelines(&self) -> [String; 3] {
        [&self.chat.sink, &self.pager, &self.operator].map(|sink| timeline(sink, self.start).join(", "))
    }

    fn records(&self) -> usize {
        self.world.records(Space::Catalog).iter().filter(|name| name.contains("/response/")).count()
    }
}

#[tokio::test(start_paused = true)]
async fn an_acknowledgement_stays_with_its_tenant_until_it_expires() {
    let scene = Scene::new();
    let router = scene.run().await;
    raise(&router, "acme", Severity::Critical).await;
    assert!(matches!(scene.chat.click(scene.chat.episode(), ResponseAction::Acknowledge).await, Reply::Saved(_)));
    wait(60).await;
    router.crash().await;
    let router = scene.run().await;
    wait(1).await;
    assert!(scene.chat.service.open_alerts().await[0].acknowledgement.is_some());
    wait(31 * 60).await;
    router.handle.clear(outage("acme"), "Up.").await.expect("saved");
    wait(5).await;
    let expected = ["0 open, 0 open guest, 30 reminder, 32 closed", "30 open, 32 closed", "15 open, 32 closed"];
    assert_eq!(scene.timelines(), expected);
    assert_eq!(scene.records(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_mute_holds_only_the_integrations_of_its_tenant() {
    let scene = Scene::new();
    let router = scene.run().await;
    raise(&router, "acme", Severity::Critical).await;
    assert!(matches!(scene.chat.click(scene.chat.episode(), ResponseAction::MuteUntilResolved).await, Reply::Saved(_)));
    let later = MockSink::new("later");
    router.handle.add(of_tenant("acme.later", &later, after(0))).await.expect("added");
    wait(20 * 60).await;
    assert_eq!(scene.timelines(), ["0 open", "", "15 open"]);
    assert_eq!(later.accepted(), [""; 0]);
    let snapshot = router.handle.snapshot().await.expect("the router runs");
    assert_eq!(snapshot.mutes[0].matcher.to_string(), "one episode of outage on cluster acme, for tenant acme");
    let holds = snapshot.holds(scene.world.now());
    let is_muted = |name| matches!(holds.reason(&snapshot.issues[0], name), Some(Hold::Mute(_)));
    assert_eq!(["acme.chat", "acme.pager", "operator"].map(is_muted), [true, true, false]);
}

#[tokio::test(start_paused = true)]
async fn only_the_operator_takes_back_the_operators_acknowledgement() {
    let scene = Scene::new();
    let router = scene.run().await;
    raise(&router, "acme", Severity::Critical).await;
    let episode = scene.chat.episode();
    scene.chat.click(episode, ResponseAction::Acknowledge).await;
    acknowledge(&scene.world, &router, episode).await;
    assert!(matches!(scene.chat.click(episode, ResponseAction::Unacknowledge).await, Reply::Refused(_)));
    wait(20 * 60).await;
    router.handle.unacknowledge(episode, "anna").await.expect("saved");
    wait(5).await;
    assert_eq!(scene.timelines(), ["0 open, 0 open guest, 0 open anna, 20 reminder", "20 open", "20 open"]);
}

#[tokio::test(start_paused = true)]
async fn a_failure_shortens_only_the_escalation_of_its_tenant() {
    let scene = Scene::new();
    scene.chat.sink.always(Response::Fail(SinkErrorKind::Unauthorized));
    let router = scene.run().await;
    raise(&router, "acme", Severity::Warning).await;
    wait(14 * 60).await;
    let [_, pager, operator] = scene.timelines();
    assert!(pager.starts_with("0 open"), "{pager}");
    assert_eq!(operator, "");
}

#[tokio::test(start_paused = true)]
async fn isolation_continues_an_escalation_and_its_end_loses_no_close() {
    let scene = Scene::new();
    let router = run(scene.world.router()).await;
    let shared = |name, minutes| after(minutes).with_tenant_scope(name).with_clusters([name]);
    router.handle.add(Integration::new("acme.pager", scene.pager.clone(), shared("acme", 10))).await.expect("added");
    router.handle.add(of_tenant("acme.chat", &scene.chat, after(0))).await.expect("added");
    raise(&router, "acme", Severity::Critical).await;
    wait(5 * 60).await;
    router.handle.replace(of_tenant("acme.pager", &scene.pager, after(10))).await.expect("replaced");
    wait(6 * 60).await;
    scene.chat.click(scene.chat.episode(), ResponseAction::Acknowledge).await;
    router
        .handle
        .replace(Integration::new("acme.chat", scene.chat.clone(), shared("acme", 0)))
        .await
        .expect("replaced");
    wait(1).await;
    router.handle.clear(outage("acme"), "Up.").await.expect("saved");
    wait(5).await;
    let [chat, pager, _] = scene.timelines();
    assert!(pager.starts_with("10 open") && pager.ends_with("11 closed guest"), "{pager}");
    assert!(chat.ends_with("11 closed"), "{chat}");
}

#[tokio::test(start_paused = true)]
async fn only_the_same_token_shares_a_connection() {
    let channel = |name, token: Option<&str>| {
        let mut channel = Channel::new(name, &Service::new(Mode::Works), "guest");
        channel.token = token.map(Secret::literal);
        channel
    };
    let operator = channel("operator", Some("42:right"));
    let tenants = [("a", Some("42:wrong")), ("b", Some("42:right")), ("c", Some("42:wrong")), ("d", None), ("e", None)];
    let tenants = tenants.map(|(name, token)| (name, channel(name, token)));
    let router = run(World::new().router()).await;
    for (name, channel) in &tenants {
        router.handle.add(of_tenant(name, channel, after(0))).await.expect("added");
    }
    let connected = async || {
        settle().await;
        tenants.each_ref().map(|(_, channel)| channel.service.is_connected())
    };
    assert_eq!(connected().await, [true, true, false, true, true]);
    router.handle.add(Integration::new("operator", operator.clone(), after(0))).await.expect("added");
    assert_eq!(connected().await, [true, false, false, true, true]);

    // A click in the tenant's chat arrives on the operator's connection, and still stays with the tenant.
    raise(&router, "b", Severity::Critical).await;
    let mut guest = tenants[1].1.clone();
    guest.service = operator.service.clone();
    assert!(matches!(guest.click(guest.episode(), ResponseAction::Acknowledge).await, Reply::Saved(_)));
    assert_eq!([&guest.sink, &operator.sink].map(|sink| sink.calls().len()), [2, 1]);

    router.handle.remove("operator").await.expect("removed");
    router.handle.remove("a").await.expect("removed");
    assert_eq!(connected().await, [false, true, true, true, true]);
}

#[tokio::test(start_paused = true)]
async fn an_idle_tenant_skips_the_lines_of_others_and_loses_none_of_its_own() {
    let world = World::new();
    let sinks = ["busy", "idle"].map(|name| (name, MockSink::new(name)));
    let start = async || {
        let router = run(world.router()).await;
        for (name, sink) in &sinks {
            router.handle.add(of_tenant(name, sink, Subscription::new([EventKind::Log]))).await.expect("added");
        }
        router
    };
    let line = |cluster, text| LogRecord::new(Resource::new().with_cluster(cluster), text, world.now()).into();
    let router = start().await;
    router.publish(line("busy", "1")).await;
    wait(5).await;
    assert_eq!(world.bulk.waiting(), 0, "no lane waits for lines");
    wait(20).await;
    assert_eq!(world.bulk.len(), 0, "the idle lane keeps no lines in the log");
    sinks[1].1.always(Response::Fail(SinkErrorKind::Unreachable));
    for (cluster, text) in [("busy", "2"), ("idle", "3"), ("busy", "4"), ("idle", "5"), ("busy", "6")] {
        router.publish(line(cluster, text)).await;
        wait(12).await;
    }
    router.crash().await;
    sinks[1].1.always(Response::Accept);
    let router = start().await;
    router.publish(line("busy", "7")).await;
    assert!(router.leftover().await.into_result().is_ok());
    assert_eq!(sinks.map(|(_, sink)| sink.accepted().join(" ")), ["1 2 4 6 7", "3 5"]);
}

#[tokio::test(start_paused = true)]
async fn requests_do_not_hold_an_alert() {
    let scene = Scene::new();
    let router = scene.run().await;
    let poll = async || {
        let mut requests = 0;
        while scene.chat.sink.calls().is_empty() && requests < 1_000 {
            router.handle.snapshot().await.expect("the router runs");
            requests += 1;
        }
        requests
    };
    let raised = router.handle.raise(outage("acme"), IssueDetails::new(Severity::Critical, "Down"));
    let (requests, _) = tokio::join!(futures::future::join_all((0..64).map(|_| poll())), raised);
    assert!(requests.iter().all(|count| *count <= 2), "{requests:?}");
}

#[tokio::test(start_paused = true)]
async fn one_integration_has_a_status_and_isolation_needs_a_tenant() {
    let scene = Scene::new();
    let router = scene.run().await;
    let status = router.handle.integration_status("acme.pager").await.expect("a status");
    assert_eq!((&*status.name, status.health), ("acme.pager", Health::Working));
    let missing = router.handle.integration_status("acme.fax").await.expect_err("no such integration");
    assert_eq!(missing.kind(), RouterErrorKind::NotFound);
    let refused = router.handle.add(Integration::new("lone", MockSink::new("lone"), after(0).with_isolation())).await;
    assert_eq!(refused.expect_err("no tenant").kind(), RouterErrorKind::InvalidSubscription);
}

#[tokio::test(start_paused = true)]
async fn a_rise_before_the_tenant_returns_ends_its_acknowledgement() {
    let scene = Scene::new();
    let router = scene.run().await;
    raise(&router, "acme", Severity::Error).await;
    scene.chat.click(scene.chat.episode(), ResponseAction::Acknowledge).await;
    router.crash().await;
    let router = run(scene.world.router()).await;
    raise(&router, "acme", Severity::Critical).await;
    raise(&router, "acme", Severity::Error).await;
    // The severity falls again after 10 minutes.
    wait(11 * 60).await;
    router.handle.add(of_tenant("acme.pager", &scene.pager, after(10))).await.expect("added");
    wait(15 * 60).await;
    assert_eq!(timeline(&scene.pager, scene.start), ["11 open"]);
}

#[tokio::test(start_paused = true)]
async fn a_tenants_failure_is_never_critical() {
    let (chat, operator) = (MockSink::new("chat"), MockSink::new("operator"));
    chat.always(Response::Fail(SinkErrorKind::Unauthorized));
    let critical = after(0).with_min_severity(Severity::Critical);
    let router =
        World::new().router().with_integration(Integration::new("operator", operator.clone(), critical.clone()));
    let router = router.with_integration(of_tenant("acme.pager", &MockSink::new("pager"), critical));
    let router = run(router.with_integration(of_tenant("acme.chat", &chat, after(0)))).await;
    raise(&router, "acme", Severity::Warning).await;
    wait(300).await;
    assert_eq!(router.handle.snapshot().await.expect("the router runs").issues.len(), 2);
    assert_eq!(operator.accepted(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn an_issue_that_returns_to_the_scope_after_a_restart_waits_again() {
    let scene = Scene::new();
    let pager = |cluster| {
        let scope = after(30).with_tenant_scope("acme").with_clusters([cluster, "both"]).with_isolation();
        Integration::new("pager", scene.pager.clone(), scope)
    };
    let router = run(scene.world.router()).await;
    router.handle.add(pager("first")).await.expect("added");
    raise(&router, "first", Severity::Error).await;
    router.crash().await;
    let router = run(scene.world.router()).await;
    router.handle.add(pager("second")).await.expect("added");
    wait(60 * 60).await;
    router.handle.replace(pager("first")).await.expect("replaced");
    wait(60 * 60).await;
    assert_eq!(timeline(&scene.pager, scene.start), ["90 open"]);
}

#[tokio::test(start_paused = true)]
async fn a_renamed_tenant_closes_its_alerts() {
    let scene = Scene::new();
    let pager = |tenant: &str| {
        let scope = after(0).with_tenant_scope(tenant).with_clusters(["shop"]).with_isolation();
        Integration::new(format!("{tenant}.pager"), scene.pager.clone(), scope)
    };
    let router = run(scene.world.router()).await;
    router.handle.add(pager("acme")).await.expect("added");
    raise(&router, "shop", Severity::Error).await;
    wait(5).await;
    router.crash().await;
    let router = run(scene.world.router()).await;
    router.handle.clear(outage("shop"), "Up.").await.expect("saved");
    router.handle.add(pager("bolt")).await.expect("added");
    wait(5).await;
    assert_eq!(timeline(&scene.pager, scene.start), ["0 open", "0 closed"]);
}

/// Acknowledges an outage for everyone, in a chat that is not isolated.
async fn acknowledge_in_shared_chat(scene: &Scene, router: &Running, name: &str) -> EpisodeId {
    let shared = after(0).with_tenant_scope("acme").with_clusters(["acme"]);
    router.handle.remove("acme.chat").await.expect("removed");
    router.handle.add(Integration::new(name, scene.chat.clone(), shared)).await.expect("added");
    raise(router, "acme", Severity::Critical).await;
    let episode = scene.chat.episode();
    scene.chat.click(episode, ResponseAction::Acknowledge).await;
    episode
}

#[tokio::test(start_paused = true)]
async fn an_acknowledgement_from_before_the_isolation_is_the_operators() {
    let scene = Scene::new();
    let router = scene.run().await;
    let episode = acknowledge_in_shared_chat(&scene, &router, "acme.chat").await;
    router.stop().await;
    let router = scene.run().await;
    wait(5).await;
    let reply = scene.chat.click(episode, ResponseAction::Unacknowledge).await;
    assert!(matches!(&reply, Reply::Refused(why) if why.contains("only the operator")), "{reply:?}");
    router.handle.unacknowledge(episode, "olga").await.expect("saved");
    wait(20 * 60).await;
    assert_eq!(scene.timelines()[1..], ["10 open", "15 open"]);
}

#[tokio::test(start_paused = true)]
async fn a_tenant_takes_back_no_acknowledgement_from_a_destination_that_the_operator_uses() {
    let scene = Scene::new();
    let router = scene.run().await;
    let episode = acknowledge_in_shared_chat(&scene, &router, "operator.chat").await;
    // A tenant can claim the name of any destination, and reach it with a listener of its own.
    let chat = Channel::new("chat", &Service::new(Mode::Works), "guest");
    router.handle.add(of_tenant("acme.chat", &chat, after(0))).await.expect("added");
    wait(5).await;
    let reply = chat.click(episode, ResponseAction::Unacknowledge).await;
    assert!(matches!(&reply, Reply::Refused(why) if why.contains("only the operator")), "{reply:?}");
    wait(20 * 60).await;
    assert_eq!(scene.timelines()[1..], ["", ""]);
}

#[tokio::test(start_paused = true)]
async fn an_acknowledgement_that_is_not_saved_stops_no_escalation() {
    let scene = Scene::new();
    let router = scene.run().await;
    raise(&router, "acme", Severity::Critical).await;
    scene.world.state.fail_saves(true);
    assert!(!matches!(scene.chat.click(scene.chat.episode(), ResponseAction::Acknowledge).await, Reply::Saved(_)));
    wait(11 * 60).await;
    assert_eq!(scene.timelines()[1], "10 open");
    scene.world.state.fail_saves(false);
    wait(60).await;
    assert!(scene.chat.service.open_alerts().await[0].acknowledgement.is_none());
}

#[tokio::test(start_paused = true)]
async fn the_acknowledged_time_of_a_grouped_alert_does_not_count_when_it_returns() {
    let scene = Scene::new();
    let router = run(scene.world.router()).await;
    let grouped = after(0).with_route(Route::default().with_group_by(["alertname"]));
    router.handle.add(of_tenant("acme.chat", &scene.chat, grouped)).await.expect("added");
    router.handle.add(of_tenant("acme.pager", &scene.pager, after(10))).await.expect("added");
    let fire = async || {
        let lag = alert(&scene.world, "Lag", "a", "cluster=acme");
        submit(&router, &[&ending(&scene.world, &lag, 25 * 60)]).await;
    };
    fire().await;
    wait(2 * 60).await;
    assert!(matches!(scene.chat.click(scene.chat.episode(), ResponseAction::Acknowledge).await, Reply::Saved(_)));
    wait(25 * 60).await;
    fire().await;
    wait(10 * 60).await;
    assert_eq!(scene.timelines()[1], "35 open");
}

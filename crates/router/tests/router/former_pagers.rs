//! A reload replaces a pager, whose former key then closes its alerts.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use async_trait::async_trait;
use serde_json::json;
use tidegate_base::Secret;
use tidegate_event::{Event, EventKind};
use tidegate_router::{FormerPagers, Health, Integration, RouteSettings, RouterBuilder, Subscription};
use tidegate_sink::{Delivery, Keeps, Outcome, Probe, Profile, Receipt, Sink, SinkError, SinkErrorKind};
use tokio::task::JoinSet;

use crate::world::{Running, World, run, wait};

/// A paging service. A key is the letter of its account, followed by a number.
#[derive(Clone, Default)]
struct Service {
    /// Whether the keys of an account share their IDs, as in Opsgenie.
    shares_ids: bool,
    state: Arc<Mutex<ServiceState>>,
}

#[derive(Default)]
struct ServiceState {
    /// The account or the key, the ID, and the key that has created it.
    open: Vec<(String, String, String)>,
    revoked: Vec<&'static str>,
    refusals: usize,
}

struct Pager {
    key: &'static str,
    profile: Profile,
    service: Service,
}

impl Service {
    fn with_shared_ids() -> Self {
        Self { shares_ids: true, ..Self::default() }
    }

    fn pager(&self, name: &str, key: &'static str, settings: RouteSettings) -> Integration {
        let profile = Profile::new("pager").with_keeps(Keeps::Alerts).with_secret_address(&Secret::literal(key));
        let profile = if self.shares_ids { profile.with_shared_ids() } else { profile };
        let subscription = Subscription::new([EventKind::Issue]).with_route_defaults(settings);
        Integration::new(name, Pager { key, profile, service: self.clone() }, subscription)
    }

    /// Returns the keys that have created the open alerts.
    fn open(&self) -> Vec<String> {
        self.state().open.iter().map(|(.., key)| key.clone()).collect()
    }

    fn state(&self) -> MutexGuard<'_, ServiceState> {
        self.state.lock().expect("no test panics here")
    }
}

#[async_trait]
impl Sink for Pager {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let mut state = self.service.state();
        if state.revoked.contains(&self.key) {
            state.refusals += 1;
            return Err(SinkError::new(SinkErrorKind::Unauthorized, "unknown key"));
        }
        let Event::Issue(issue) = &*batch[0].event else { panic!("{batch:?}") };
        let (space, id) = (if self.service.shares_ids { &self.key[..1] } else { self.key }, issue.key.pager_id());
        let position = state.open.iter().position(|alert| (&*alert.0, &alert.1) == (space, &id));
        match (position, issue.is_closed()) {
            (Some(position), true) => drop(state.open.remove(position)),
            (None, false) => state.open.push((space.to_owned(), id.clone(), self.key.to_owned())),
            (Some(_), false) | (None, true) => {}
        }
        Ok(vec![Outcome::Accepted(Receipt::new(&json!({ "alert_id": format!("{space} {id}") })).ok())])
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }
}

/// A router with open issues on the nodes `a` and `b`, which reloads like the agent.
struct Agent {
    world: World,
    router: Running,
    former: FormerPagers,
    closing: JoinSet<()>,
}

impl Agent {
    async fn start(pager: &Integration) -> Self {
        let world = World::new();
        let router = run(world.router().with_integration(pager.clone())).await;
        let agent = Self { world, router, former: FormerPagers::default(), closing: JoinSet::new() };
        agent.set_levels(0.9).await;
        agent
    }

    async fn set_levels(&self, value: f64) {
        self.router.handle.publish(["a", "b"].map(|node| self.world.level(node, value))).await.expect("saved");
        wait(30).await;
    }

    async fn reload(mut self, leaving: &Integration, present: Option<&Integration>) -> Self {
        self.closing.shutdown().await;
        self.former.set_leaving(vec![leaving.clone()]);
        self.router.handle.prepare_handover(Duration::from_secs(5)).await.expect("the router runs");
        self.former.collect(&self.router.handle).await;
        self.router.stop().await;
        let builder = self.world.router().with_former_pagers(self.former.clone());
        self.router = run(present.cloned().into_iter().fold(builder, RouterBuilder::with_integration)).await;
        let (former, handle) = (self.former.clone(), self.router.handle.clone());
        self.closing.spawn(async move { match former.run(&handle).await {} });
        wait(30).await;
        self
    }
}

fn single() -> RouteSettings {
    RouteSettings::new()
}

fn grouped() -> RouteSettings {
    RouteSettings::new().with_group_by(["cluster"]).with_own_issues(true).with_group_wait(Duration::from_secs(1))
}

#[tokio::test(start_paused = true)]
async fn each_issue_keeps_one_open_alert_until_it_closes() {
    for (service, name, key, creator) in [
        (Service::default as fn() -> Service, "pager", "a2", "a2"),
        (Service::default, "other", "a2", "a2"),
        (Service::default, "other", "a1", "a1"),
        // The new key continues the alert of its account.
        (Service::with_shared_ids, "pager", "a2", "a1"),
        (Service::with_shared_ids, "pager", "b1", "b1"),
        (Service::with_shared_ids, "other", "a2", "a2"),
        (Service::with_shared_ids, "other", "a1", "a1"),
    ] {
        for (settings, alerts) in [(single(), 2), (grouped(), 1)] {
            let service = service();
            let (former, present) =
                (service.pager("pager", "a1", settings.clone()), service.pager(name, key, settings));
            let agent = Agent::start(&former).await.reload(&former, Some(&present)).await;
            let case = format!("{name} with {key}, shared IDs: {}", service.shares_ids);
            assert_eq!(service.open(), vec![creator; alerts], "{case}");
            agent.set_levels(0.1).await;
            assert_eq!(service.open(), [""; 0], "{case}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_former_key_is_not_used_once_the_new_one_has_continued_its_alerts() {
    let service = Service::with_shared_ids();
    let (former, present) = (service.pager("pager", "a1", single()), service.pager("pager", "a2", single()));
    let agent = Agent::start(&former).await.reload(&former, Some(&present)).await;
    service.state().revoked.push("a1");
    agent.set_levels(0.1).await;
    assert_eq!(service.open(), [""; 0]);
    assert_eq!(service.state().refusals, 0);
}

#[tokio::test(start_paused = true)]
async fn the_former_alerts_stay_until_the_new_key_works() {
    for name in ["pager", "other"] {
        let service = Service::default();
        service.state().revoked.push("a2");
        let former = service.pager("pager", "a1", single());
        let _agent = Agent::start(&former).await.reload(&former, Some(&service.pager(name, "a2", single()))).await;
        wait(120).await;
        assert_eq!(service.open(), ["a1", "a1"], "{name}");
        service.state().revoked.clear();
        wait(120).await;
        assert_eq!(service.open(), ["a2", "a2"], "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_former_alerts_stay_until_the_new_pager_has_escalated() {
    let service = Service::default();
    let former = service.pager("pager", "a1", single());
    let present = service.pager("other", "a2", single().with_escalate_after(Duration::from_mins(5)));
    let _agent = Agent::start(&former).await.reload(&former, Some(&present)).await;
    assert_eq!(service.open(), ["a1", "a1"]);
    wait(300).await;
    assert_eq!(service.open(), ["a2", "a2"]);
}

#[tokio::test(start_paused = true)]
async fn the_alerts_of_a_removed_pager_close_with_their_issues() {
    for (sends_resolved, left) in [(true, 0), (false, 2)] {
        let service = Service::default();
        let former = service.pager("pager", "a1", single().with_send_resolved(sends_resolved));
        let agent = Agent::start(&former).await.reload(&former, None).await;
        assert_eq!(service.open().len(), 2);
        agent.set_levels(0.1).await;
        assert_eq!(service.open().len(), left);
    }
}

#[tokio::test(start_paused = true)]
async fn a_pager_that_returns_pages_again() {
    let service = Service::default();
    let (first, second) = (service.pager("pager", "a1", single()), service.pager("other", "a2", single()));
    let agent = Agent::start(&first).await.reload(&first, Some(&second)).await;
    let _agent = agent.reload(&second, Some(&first)).await;
    assert_eq!(service.open(), ["a1", "a1"]);
}

#[tokio::test(start_paused = true)]
async fn a_former_key_that_fails_pauses_nothing_and_is_tried_again() {
    let service = Service::default();
    let former = service.pager("pager", "a1", single());
    let agent = Agent::start(&former).await;
    service.state().revoked.push("a1");
    let agent = agent.reload(&former, Some(&service.pager("pager", "a2", single()))).await;
    agent.router.publish(agent.world.level("c", 0.9)).await;
    wait(1).await;
    assert_eq!(service.open(), ["a1", "a1", "a2", "a2", "a2"]);
    assert_eq!(agent.router.handle.integration_status("pager").await.expect("it exists").health, Health::Working);
    service.state().revoked.clear();
    wait(60).await;
    assert_eq!(service.open(), ["a2", "a2", "a2"]);
}

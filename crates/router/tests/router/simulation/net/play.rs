//! Plays a schedule on a real router.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use tidegate_base::{Clock, Random};
use tidegate_detect::{ClusterConsensus, IssueDetails, LogTruncation, NodeFatal, Threshold};
use tidegate_event::{Acknowledgement, Cursor, EventKind, IssueEvent, IssueKey, Signal};
use tidegate_router::{Alert, Handle, Integration, Readings, RouteSettings, Snapshot, Subscription};
use tidegate_sink::ResponseAction;
use tidegate_source::{Intake, Source, SourceError, SourceErrorKind};
use tokio::sync::watch;
use tokio::time::{advance, sleep};

use super::cluster::Cluster;
use super::journal::{Entry, Fact, Journal, name};
use super::schedule::{
    AlertIndex, Destination, Gossip, MINUTE, MUTE, Owner, POLL, ROUND, Response, Schedule, Step, Subject,
};
use super::service::Service;
use crate::mock_listener::Mode;
use crate::simulation::clock::{Round, RoundClock};
use crate::simulation::search::in_simulated_time;
use crate::world::{Running, World, resource, run};

/// The time for the router to save a change, deliver it and save the receipts.
const WORK: Duration = Duration::from_millis(250);
/// The time after which a Prometheus alert expires, unless it is repeated.
const VALIDITY: Duration = Duration::from_secs(247);

struct Player {
    gossip: Gossip,
    destinations: Vec<Destination>,
    services: Vec<Service>,
    world: World,
    clock: RoundClock,
    journal: Journal,
    cluster: Cluster,
    /// The alerts that Prometheus repeats.
    firing: BTreeMap<Subject, Alert>,
    source_fails: watch::Sender<bool>,
    saves_fail_until: Round,
    /// `None` during a downtime.
    router: Option<Running>,
    starts: u64,
    /// The destination that the program has not added again yet, and the round in which it does.
    missing: Option<(usize, Round)>,
    /// The last observations.
    open: BTreeSet<String>,
    can_deliver: Vec<bool>,
}

/// Returns the journal of a schedule. It is the same in each run.
pub(super) fn play(schedule: &Schedule) -> Vec<Entry> {
    in_simulated_time(async {
        let mut player = Player::new(schedule);
        player.start(Readings::default(), 0).await;
        for step in &schedule.steps {
            if !matches!(step, Step::Wait(_)) {
                player.observe().await;
            }
            player.journal.add(Fact::Step(*step));
            player.apply(*step).await;
        }
        player.observe().await;
        player.journal.take()
    })
}

impl Player {
    fn new(schedule: &Schedule) -> Self {
        let clock = RoundClock::new(ROUND);
        let journal = Journal::new(clock.clone());
        let service = |(index, destination): (usize, &Destination)| {
            let name = if destination.owner == Owner::Impostor { 0 } else { index };
            let mut service = Service::new(index, name, destination, journal.clone());
            service.latency = schedule.has_latency.then(|| clock.clone());
            service
        };
        Self {
            gossip: schedule.gossip,
            destinations: schedule.destinations.clone(),
            services: schedule.destinations.iter().enumerate().map(service).collect(),
            world: World::new(),
            cluster: Cluster::new(clock.now()),
            clock,
            journal,
            firing: BTreeMap::new(),
            source_fails: watch::Sender::new(false),
            saves_fail_until: 0,
            router: None,
            starts: 0,
            missing: None,
            open: BTreeSet::new(),
            can_deliver: vec![true; schedule.destinations.len()],
        }
    }

    fn handle(&self) -> Handle {
        self.router.as_ref().expect("a running router").handle.clone()
    }

    fn integration(&self, index: usize) -> Integration {
        let Destination { owner, has_groups, escalate_after, repeat_interval, .. } = self.destinations[index];
        let mut settings = RouteSettings::new().with_escalate_after(ROUND * escalate_after);
        if has_groups {
            settings = settings.with_group_by(["alertname"]).with_own_issues(true);
        }
        if let Some(rounds) = repeat_interval {
            settings = settings.with_repeat_interval(ROUND * rounds);
        }
        let all = Subscription::new([EventKind::Issue]).with_route_defaults(settings);
        let of_tenant = |tenant| all.clone().with_tenant_scope(tenant).with_clusters(["orders"]);
        let subscription = match owner {
            Owner::Operator => all.clone(),
            Owner::Shared => of_tenant("acme"),
            Owner::Isolated => of_tenant("acme").with_isolation(),
            Owner::Impostor => of_tenant("bolt").with_isolation(),
        };
        Integration::new(self.services[index].integration_name(), self.services[index].clone(), subscription)
    }

    /// Starts a router. As on a platform, the program then adds the integrations of the tenants; the last after `restore` rounds.
    async fn start(&mut self, readings: Readings, restore: Round) {
        self.starts += 1;
        let mut builder = self
            .world
            .router_without_detector()
            .with_clock(self.clock.clone())
            .with_random(Random::seeded(self.starts))
            .with_readings(readings)
            .with_acknowledgement_timeout(Duration::from_mins(12))
            .with_source(FailingSource(self.source_fails.subscribe()))
            .with_detector(NodeFatal::builder().build().expect("the defaults"))
            .with_detector(LogTruncation::builder().build().expect("the defaults"))
            .with_detector(Threshold::disk_usage().build().expect("the defaults"));
        if self.gossip == Gossip::ForAllDetectors {
            builder = builder
                .with_detector(ClusterConsensus::availability().build().expect("the defaults"))
                .with_detector(ClusterConsensus::builder().build().expect("the defaults"));
        }
        let (configured, mut added): (Vec<_>, Vec<_>) =
            (0..self.destinations.len()).partition(|index| self.destinations[*index].owner == Owner::Operator);
        for index in configured {
            builder = builder.with_integration(self.integration(index));
        }
        self.router = Some(run(builder).await);
        self.missing = if restore > 0 { added.pop().map(|last| (last, self.clock.round() + restore)) } else { None };
        for index in added {
            self.handle().add(self.integration(index)).await.expect("a new name");
        }
        sleep(WORK).await;
    }

    async fn apply(&mut self, step: Step) {
        let (handle, now, count) = (self.handle(), self.clock.system_time(), self.services.len());
        match step {
            Step::Wait(rounds) => self.wait(rounds).await,
            Step::Node(node, change) => {
                let line = self.cluster.change(node, change, now);
                self.request(step, async move { handle.publish(line).await }).await;
            }
            Step::Elect => self.cluster.elect(),
            Step::Disk(percent) => self.cluster.disk = percent,
            Step::Raise((kind, node), Some(severity)) => {
                let details =
                    IssueDetails::new(severity, format!("The {kind} of {node} in round {}", self.clock.round()));
                self.request(step, async move { handle.raise(IssueKey::new(kind, resource(node)), details).await })
                    .await;
            }
            Step::Raise((kind, node), None) => {
                self.request(step, async move { handle.clear(IssueKey::new(kind, resource(node)), "Done.").await })
                    .await;
            }
            Step::Fire(subject @ (name, node)) => {
                let alert = self.firing.entry(subject).or_insert_with(|| {
                    Alert::new([("alertname", name), ("cluster", "orders"), ("instance", node)].into_iter().collect())
                });
                alert.starts_at.get_or_insert(now);
                alert.annotations =
                    [("summary", format!("Slow in round {}", self.clock.round()))].into_iter().collect();
                let alerts = vec![ending(alert, now + VALIDITY)];
                self.request(step, async move { handle.submit_alerts(alerts).await }).await;
            }
            Step::Resolve(subject) => {
                let alerts = self.firing.remove(&subject).iter().map(|alert| ending(alert, now)).collect();
                self.request(step, async move { handle.submit_alerts(alerts).await }).await;
            }
            Step::Abandon(subject) => _ = self.firing.remove(&subject),
            Step::SourceFails(fails) => _ = self.source_fails.send_replace(fails),
            Step::Click(index, alert, response) => self.click(step, index % count, alert, response).await,
            Step::Respond(issue, response) => self.respond(step, issue, response).await,
            Step::ResolveByHand(index, alert) => self.services[index % count].resolve_by_hand(alert),
            Step::Behave(index, behaviour) => self.services[index % count].behave(behaviour),
            Step::ListenerFails(index, fails) => {
                self.services[index % count].channel.service.set_mode(if fails { Mode::Refuses } else { Mode::Works });
                sleep(WORK).await;
            }
            Step::NewKey(index) => {
                self.services[index % count].renew_key();
                self.replace(step, index % count).await;
            }
            Step::Isolate(index) if self.destinations[index % count].owner == Owner::Shared => {
                self.destinations[index % count].owner = Owner::Isolated;
                self.replace(step, index % count).await;
            }
            Step::FailSaves(rounds) => {
                self.world.state.fail_saves(true);
                self.saves_fail_until = self.clock.round() + rounds;
            }
            Step::SetClock(rounds) => self.clock.step(rounds),
            // The agent refuses a reload while a store fails.
            Step::Reload if self.clock.round() >= self.saves_fail_until => {
                handle.prepare_handover(Duration::from_secs(5)).await.expect("a running router");
                self.router.take().expect("a running router").stop().await;
                self.start(handle.readings().clone(), 0).await;
            }
            Step::Isolate(_) | Step::Reload => {}
            Step::Restart { downtime, restore } => {
                self.router.take().expect("a running router").crash().await;
                self.saves_fail_until = 0;
                self.world.state.fail_saves(false);
                self.wait(downtime).await;
                self.start(Readings::default(), restore).await;
            }
        }
    }

    /// Sends a request, and records its result. While the saves fail, that can take some rounds.
    async fn request<T: Debug>(&self, step: Step, request: impl Future<Output = T> + Send + 'static) {
        let journal = self.journal.clone();
        tokio::spawn(async move { journal.add(Fact::Reply(step, format!("{:?}", request.await))) });
        sleep(WORK).await;
    }

    async fn replace(&self, step: Step, index: usize) {
        let (handle, integration) = (self.handle(), self.integration(index));
        self.request(step, async move { handle.replace(integration).await }).await;
    }

    async fn click(&self, step: Step, index: usize, alert: AlertIndex, response: Response) {
        let channel = self.services[index].channel.clone();
        let Some(episode) = self.services[index].open_alert(alert) else { return };
        let action = match response {
            Response::Acknowledge => ResponseAction::Acknowledge,
            Response::TakeBack => ResponseAction::Unacknowledge,
            Response::Mute => ResponseAction::Mute(ROUND * MUTE),
        };
        if channel.service.is_connected() {
            self.request(step, async move { channel.click(episode, action).await }).await;
        }
    }

    async fn respond(&self, step: Step, issue: AlertIndex, response: Response) {
        let (handle, now) = (self.handle(), self.clock.system_time());
        let snapshot = handle.snapshot().await.expect("a running router");
        let Some(episode) = single_issues(&snapshot).cycle().nth(issue).map(|it| it.episode) else { return };
        let request = async move {
            match response {
                Response::Acknowledge => handle.acknowledge(episode, Acknowledgement::new("anna", now)).await,
                Response::TakeBack => handle.unacknowledge(episode, "anna").await,
                Response::Mute => handle.mute_episode(episode, Some(ROUND * MUTE), "anna").await,
            }
        };
        self.request(step, request).await;
    }

    async fn wait(&mut self, rounds: Round) {
        for _ in 0..rounds {
            self.observe().await;
            let round = self.clock.round() + 1;
            self.clock.set_round(round);
            self.world.state.fail_saves(round < self.saves_fail_until);
            // The router would take a longer jump for a freeze of its process.
            for offset in [-10_000, -5_000] {
                self.clock.set_offset(offset);
                advance((ROUND / 3).saturating_sub(WORK)).await;
                sleep(WORK).await;
            }
            self.clock.set_offset(0);
            advance((ROUND / 3).saturating_sub(WORK)).await;
            if self.router.is_some() {
                self.submit(round);
            }
            sleep(WORK).await;
        }
    }

    /// Submits what is due in a round: a poll, the alerts of Prometheus, and the last integration of a restore.
    fn submit(&mut self, round: Round) {
        let (handle, now) = (self.handle(), self.clock.system_time());
        let mut signals: Vec<Signal> = Vec::new();
        if round.is_multiple_of(POLL) {
            let gossip = self.cluster.gossip(if self.gossip == Gossip::ForRemarks { 1 } else { 3 }, now);
            signals.extend((self.gossip != Gossip::Missing).then_some(gossip).into_iter().flatten());
            signals.extend(self.cluster.samples(now));
        }
        let mut alerts = Vec::new();
        if round.is_multiple_of(MINUTE) {
            alerts.extend(self.firing.values().map(|alert| ending(alert, now + VALIDITY)));
        }
        let restored = self.missing.take_if(|(_, at)| *at <= round).map(|(index, _)| self.integration(index));
        // These fail in a crash, and their senders continue all the same.
        tokio::spawn(async move {
            if let Some(integration) = restored {
                _ = handle.add(integration).await;
                _ = handle.finish_restore().await;
            }
            if !signals.is_empty() {
                _ = handle.publish(signals).await;
            }
            if !alerts.is_empty() {
                _ = handle.submit_alerts(alerts).await;
            }
        });
    }

    /// Records the changes of the open issues and of `can_deliver`.
    async fn observe(&mut self) {
        let Some(router) = &self.router else { return };
        let snapshot = router.handle.snapshot().await.expect("a running router");
        let open: BTreeSet<String> = single_issues(&snapshot).map(name).collect();
        self.open.difference(&open).for_each(|name| self.journal.add(Fact::Closed(name.clone())));
        open.difference(&self.open).for_each(|name| self.journal.add(Fact::Opened(name.clone())));
        self.open = open;
        for (index, service) in self.services.iter().enumerate() {
            let status = snapshot.integrations.iter().find(|status| *status.name == *service.integration_name());
            if let Some(status) = status
                && status.can_deliver != self.can_deliver[index]
            {
                self.can_deliver[index] = status.can_deliver;
                self.journal.add(Fact::CanDeliver(index, status.can_deliver));
            }
        }
    }
}

/// Returns the open issues without the groups.
fn single_issues(snapshot: &Snapshot) -> impl Iterator<Item = &IssueEvent> + Clone {
    snapshot.issues.iter().filter(|issue| issue.key.group().is_none())
}

fn ending(alert: &Alert, at: DateTime<Utc>) -> Alert {
    let mut alert = alert.clone();
    alert.ends_at = Some(at);
    alert
}

/// A source without data, which fails while the value is true.
struct FailingSource(watch::Receiver<bool>);

#[async_trait]
impl Source for FailingSource {
    fn name(&self) -> &'static str {
        "logs"
    }

    async fn open(&self, _: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let error = || SourceError::new(SourceErrorKind::Unreachable, "the schedule");
        let mut fails = self.0.clone();
        if *fails.borrow() {
            return Err(error());
        }
        Ok(stream::once(async move { drop(fails.wait_for(|fails| *fails).await) }).map(move |()| Err(error())).boxed())
    }
}

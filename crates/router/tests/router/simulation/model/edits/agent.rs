//! A router with a configuration that can be edited.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::{Clock, Random};
use tidegate_detect::{Condition, Detector, Finding};
use tidegate_event::{Acknowledgement, IssueEvent, Sample, Severity, Signal};
use tidegate_router::routing::Cluster;
use tidegate_router::{HoldReason, Mute, MuteMatcher, Overrides, Recipients, RouterBuilder, Selector, Stage};
use tokio::time::sleep;

use super::file::{Edit, File, NODES, cluster_of, resource};
use super::service::{Alert, Service};
use crate::alerts::matchers;
use crate::simulation::clock::{Round, RoundClock};
use crate::simulation::model::driver::SAVES;
use crate::simulation::model::schedule::ROUND;
use crate::world::{self, LEVEL, Level, Running, World, settle};

/// How an edit takes effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    Reload,
    Restart,
    Takeover,
}

/// [`Level`] with a highest severity, and with the node in its summary.
struct Capped(Severity);

impl Detector for Capped {
    fn kind(&self) -> &str {
        LEVEL
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        let known = findings.len();
        Level.observe(signal, findings);
        for finding in &mut findings[known..] {
            if let Condition::Met(details) = &mut finding.condition {
                details.severity = details.severity.min(self.0);
                details.summary = finding.key.to_string();
            }
        }
    }

    fn tick(&mut self, _: DateTime<Utc>, _: &mut Vec<Finding>) {}
}

pub(super) struct Agent {
    pub(super) file: File,
    pub(super) service: Service,
    router: Running,
    world: World,
    clock: RoundClock,
    starts: u64,
    levels: BTreeMap<&'static str, u8>,
    muted: BTreeSet<&'static str>,
}

fn builder(world: &World, clock: &RoundClock, file: &File, service: &Service) -> RouterBuilder {
    let tolerant = Selector::new(matchers(&format!("cluster={}", file.tolerant)));
    let detector = Overrides::new(Capped(Severity::Critical)).with_override(tolerant, Capped(Severity::Warning));
    let builder = world.router_without_detector().with_detector(detector).with_clock(clock.clone());
    let builder = builder.with_steady_issues(false).with_complete_configuration().with_shard("main");
    let builder = file.labels().fold(builder, |builder, (cluster, labels)| builder.with_labels(cluster, labels));
    file.integrations(service).into_iter().fold(builder, RouterBuilder::with_integration)
}

impl Agent {
    pub(super) async fn start(file: File) -> Self {
        let (world, clock, service) = (World::new(), RoundClock::new(ROUND), Service::default());
        let router = world::run(builder(&world, &clock, &file, &service).with_random(Random::seeded(0))).await;
        Self { file, service, router, world, clock, starts: 0, levels: BTreeMap::new(), muted: BTreeSet::new() }
    }

    /// Starts a router without a past, with the same file, problems, mutes and acknowledgements.
    pub(super) async fn fresh(&self) -> Self {
        let mut fresh = Self::start(self.file.clone()).await;
        for node in &self.muted {
            fresh.mute(node).await;
        }
        fresh.levels.clone_from(&self.levels);
        fresh.measure().await;
        for (node, _) in self.open().await.into_iter().filter(|(_, issue)| issue.acknowledgement().is_some()) {
            fresh.acknowledge(node).await;
        }
        fresh
    }

    pub(super) async fn stop(self) {
        self.router.crash().await;
    }

    pub(super) async fn restart(&mut self, way: Way) {
        self.router.task.abort();
        settle().await;
        self.starts += 1;
        if way == Way::Takeover {
            self.world = self.world.other_machine();
        }
        let builder = builder(&self.world, &self.clock, &self.file, &self.service);
        self.router =
            world::run(builder.with_takeover(way == Way::Takeover).with_random(Random::seeded(self.starts))).await;
        self.measure().await;
    }

    pub(super) async fn edit(&mut self, edit: Edit, way: Way) {
        self.service.lock().log.push(format!("{}: {edit:?} by {way:?}", self.round()));
        self.file.apply(edit);
        if way != Way::Reload || matches!(edit, Edit::Override(_)) {
            return self.restart(way).await;
        }
        for (cluster, labels) in self.file.labels() {
            self.router.handle.set_labels(cluster, labels).await.expect("the router runs");
        }
        self.router.handle.configure(self.file.integrations(&self.service)).await.expect("valid integrations");
        sleep(SAVES).await;
    }

    pub(super) fn round(&self) -> Round {
        self.clock.round()
    }

    /// Ends an outage, and lets some rounds pass.
    pub(super) async fn wait(&self, rounds: Round) {
        self.service.lock().is_down = false;
        for _ in 0..rounds {
            self.clock.set_round(self.clock.round() + 1);
            self.service.lock().round = self.clock.round();
            tokio::time::advance(Duration::from_secs(1)).await;
            sleep(SAVES).await;
        }
    }

    pub(super) async fn set_level(&mut self, node: &'static str, level: u8) {
        self.levels.insert(node, level);
        self.service.lock().firing.remove(node);
        self.measure().await;
    }

    async fn measure(&self) {
        let sample = |(node, level): (&&str, &u8)| {
            Sample::new(LEVEL, resource(node), f64::from(*level) / 100.0, "1", self.clock.now()).expect("finite")
        };
        self.router.handle.publish(self.levels.iter().map(sample)).await.expect("saved");
        let open = self.open().await;
        self.service.lock().firing = open.into_iter().map(|(node, issue)| (node, issue.episode)).collect();
        sleep(SAVES).await;
    }

    pub(super) async fn mute(&mut self, node: &'static str) {
        self.muted.insert(node);
        let (matcher, now) = (MuteMatcher::new().with_resource(resource(node)), self.clock.now());
        self.router.handle.mute(Mute::new(node, matcher, now, now + TimeDelta::days(1))).await.expect("valid");
        sleep(SAVES).await;
    }

    pub(super) async fn unmute(&mut self, node: &'static str) {
        if self.muted.remove(node) {
            self.router.handle.unmute(node).await.expect("it exists");
            sleep(SAVES).await;
        }
    }

    pub(super) async fn acknowledge(&self, node: &str) {
        if let Some(issue) = self.open().await.get(node) {
            self.router
                .handle
                .acknowledge(issue.episode, Acknowledgement::new("anna", self.clock.now()))
                .await
                .expect("open");
            sleep(SAVES).await;
        }
    }

    async fn open(&self) -> BTreeMap<&'static str, IssueEvent> {
        let issues = self.router.handle.snapshot().await.expect("the router runs").issues;
        let find = |node| {
            Some((node, issues.iter().find(|issue| issue.key.resource().node.as_deref() == Some(node))?.clone()))
        };
        NODES.into_iter().filter_map(find).collect()
    }

    /// Returns the recipients that the open issues have by the present file.
    pub(super) async fn routed(&self) -> BTreeSet<Alert> {
        let mut routed = BTreeSet::new();
        for (node, issue) in self.open().await {
            for (team, integration) in self.file.integrations(&self.service).iter().enumerate() {
                let alert = Alert { team, channel: self.file.teams[team].channel.of(&issue), node };
                routed.extend(integration.select(&issue).is_ok().then_some(alert));
            }
        }
        routed
    }

    /// Checks that the table has predicted the recipients of a fresh router, unless someone has responded to the issue.
    pub(super) async fn check_table(&self) -> Result<(), String> {
        let (table, open) = (self.file.table(), self.open().await);
        let shown = self.service.lock().shown();
        for (node, issue) in
            open.iter().filter(|(node, issue)| !self.muted.contains(*node) && issue.acknowledgement().is_none())
        {
            let targets = table.targets(&Cluster::Named(cluster_of(node).into()), "level", issue.severity);
            let predicted: Option<BTreeSet<_>> =
                targets.map(|all| all.iter().map(|one| (one.integration.to_string(), &one.address)).collect());
            let alerts = shown.keys().filter(|alert| alert.node == *node);
            let real = Some(alerts.map(|alert| (format!("team-{}", alert.team), &alert.channel)).collect());
            if predicted != real {
                return Err(format!("the table predicts {predicted:?} for {node}, but it went to {real:?}"));
            }
        }
        Ok(())
    }

    /// Checks that each unsent issue has a true reason, and each wait an end.
    pub(super) async fn check_reasons(&self) -> Result<(), String> {
        let (handle, now) = (&self.router.handle, self.clock.now());
        let snapshot = handle.snapshot().await.expect("the router runs");
        let deliveries = handle.deliveries().await.expect("the router runs");
        let (integrations, holds) = (self.file.integrations(&self.service), snapshot.holds(now));
        let recipients = Recipients::new(&integrations, &holds).with_open(&snapshot.issues, &deliveries);
        for (node, issue) in self.open().await {
            for (standing, integration) in recipients.of_open(&[&issue]).standings.iter().zip(&integrations) {
                let is_true = match (&standing.hold, standing.stage) {
                    (Some((HoldReason::Mute(id), end)), _) => {
                        **id == *node && self.muted.contains(node) && *end > Some(now)
                    }
                    (Some((HoldReason::Delay(end), _)), _) => !self.muted.contains(node) && *end > now,
                    (Some((HoldReason::Deselected(_), _)), _) | (None, Stage::Excluded) => {
                        integration.select(&issue).is_err()
                    }
                    (None, Stage::Delivered) => true,
                    (None, Stage::Skipped) => issue.acknowledgement().is_some(),
                    (None, Stage::Waiting | Stage::Escalating | Stage::Failing) => {
                        standing.at > Some(now) || self.service.lock().is_down
                    }
                    _ => false,
                };
                if !is_true {
                    return Err(format!("{node} has no true reason in round {}: {standing:?}", self.round()));
                }
            }
        }
        Ok(())
    }
}

//! Plays each random schedule several times, with and without what some tenants do, and compares the alerts of the others.
//!
//! `TIDEGATE_SEEDS` sets the number of schedules.

use std::collections::BTreeMap;
use std::time::Duration;

use tidegate_base::Random;
use tidegate_detect::IssueDetails;
use tidegate_event::{Event, EventKind, IssueKey, Resource, Severity};
use tidegate_harness::extent::seeds;
use tidegate_router::{Integration, RouteSettings, Subscription};
use tidegate_sink::{ResponseAction, SinkErrorKind};
use tokio::time::{Instant, sleep_until};

use super::search::pick;
use crate::mock_listener::{Channel, Mode, Service};
use crate::mock_sink::Response;
use crate::world::{Running, World, run};

const OPERATOR: &str = "operator";
const PARTIES: [&str; 4] = [OPERATOR, "acme", "bolt", "crux"];
/// All tenants also receive the issues of the last one.
const CLUSTERS: [&str; 4] = ["acme", "bolt", "crux", "shared"];
const STEP: Duration = Duration::from_secs(97);
const STEPS: u32 = 80;

#[derive(Clone, Copy, PartialEq)]
enum Variant {
    Everyone,
    /// `acme` neither responds nor fails.
    QuietAcme,
    /// Only `bolt` is present, and it is not isolated.
    BoltAlone,
    /// Like `Everyone`, but the operator does not respond.
    QuietOperator,
}

struct Play {
    variant: Variant,
    world: World,
    /// The chat and the pager of each party, by name.
    channels: BTreeMap<String, Channel>,
    integrations: Vec<Integration>,
}

impl Play {
    fn new(variant: Variant, random: &mut Random) -> Self {
        let (mut channels, mut integrations) = (BTreeMap::new(), Vec::new());
        for party in PARTIES {
            let service = Service::new(Mode::Works);
            for (role, delays) in [("chat", [0, 0, 2]), ("pager", [4, 9, 15])] {
                let mut settings = RouteSettings::new().with_escalate_after(Duration::from_mins(pick(random, &delays)));
                if random.one_in(3) {
                    settings = settings.with_group_by(["cluster"]);
                }
                if random.one_in(2) {
                    settings = settings.with_repeat_interval(Duration::from_mins(11));
                }
                let all = Subscription::new([EventKind::Issue]).with_route_defaults(settings);
                let own = all.clone().with_tenant_scope(party).with_clusters([party, "shared"]);
                let subscription = match (variant, party) {
                    (Variant::BoltAlone, "bolt") => own,
                    (Variant::BoltAlone, _) => continue,
                    (_, OPERATOR) => all,
                    _ => own.with_isolation(),
                };
                let name = format!("{party}.{role}");
                let channel = Channel::new(&name, &service, party);
                integrations.push(Integration::new(&*name, channel.clone(), subscription));
                channels.insert(name, channel);
            }
        }
        Self { variant, world: World::new(), channels, integrations }
    }

    /// The integrations are part of the configuration, or are added.
    async fn start(&self, are_added: bool) -> Running {
        let mut router = self.world.router().with_acknowledgement_timeout(Duration::from_mins(20));
        if !are_added {
            router = self.integrations.iter().cloned().fold(router, tidegate_router::RouterBuilder::with_integration);
            return run(router).await;
        }
        let router = run(router).await;
        for integration in &self.integrations {
            router.handle.add(integration.clone()).await.expect("a new name");
        }
        router
    }

    /// Each variant draws the same random numbers.
    async fn step(&self, router: &Running, random: &mut Random) {
        let (party, role, cluster) =
            (pick(random, &PARTIES), pick(random, &["chat", "pager"]), pick(random, &CLUSTERS));
        let key = IssueKey::new(pick(random, &["outage", "lag"]), Resource::new().with_cluster(cluster));
        let severity = pick(random, &[Severity::Warning, Severity::Critical]);
        let (acknowledge, mute) = (ResponseAction::Acknowledge, ResponseAction::Mute(Duration::from_mins(7)));
        let action = pick(random, &[acknowledge, acknowledge, ResponseAction::Unacknowledge, mute]);
        let response = pick(random, &[Some(SinkErrorKind::Unauthorized), Some(SinkErrorKind::Unreachable), None]);
        let is_quiet =
            matches!((self.variant, party), (Variant::QuietAcme, "acme") | (Variant::QuietOperator, OPERATOR));
        let channel = if is_quiet { None } else { self.channels.get(&format!("{party}.{role}")) };
        match (random.below(10), channel) {
            (0..=2, _) => router.handle.raise(key, IssueDetails::new(severity, "A problem")).await.expect("saved"),
            (3, _) => router.handle.clear(key, "It has ended.").await.expect("saved"),
            (4, _) if matches!(self.variant, Variant::Everyone | Variant::QuietOperator) => {
                self.channels[&format!("acme.{role}")].sink.always(response.map_or(Response::Accept, Response::Fail));
            }
            (5.., Some(channel)) => {
                let mut alerts = channel.service.open_alerts().await;
                alerts.retain(|alert| *alert.destination == format!("{party}.{role}"));
                alerts.retain(|alert| alert.key.resource().part.is_none());
                if let Some(alert) = alerts.iter().max_by_key(|alert| (alert.key.resource(), alert.key.kind())) {
                    channel.click(alert.episode, action).await;
                }
            }
            _ => {}
        }
    }

    /// Returns what an integration has received, without the alerts about integrations.
    fn alerts(&self, name: &str, start: Instant) -> Vec<String> {
        let mut lines = Vec::new();
        for call in self.channels[name].sink.calls() {
            for delivery in &call.batch {
                let Event::Issue(issue) = &*delivery.event else { continue };
                let (second, author) =
                    ((call.at - start).as_secs(), issue.acknowledgement().map(|given| &given.author));
                let (kind, resource, state, notice) =
                    (issue.key.kind(), issue.key.resource(), issue.state, issue.notice());
                if resource.part.is_none() {
                    let (severity, sequence) = (issue.severity, issue.sequence);
                    lines.push(format!(
                        "{second:05} {kind} {resource} {state:?} {severity} {sequence} {notice:?} {author:?}"
                    ));
                }
            }
        }
        lines.sort();
        lines
    }
}

async fn play(seed: u64, variant: Variant) -> BTreeMap<String, Vec<String>> {
    let (mut random, start) = (Random::seeded(seed), Instant::now());
    let (play, are_added) = (Play::new(variant, &mut random), random.one_in(2));
    let mut router = play.start(are_added).await;
    for step in 1..=STEPS {
        sleep_until(start + STEP * step + Duration::from_millis(300)).await;
        if random.one_in(12) {
            router.crash().await;
            router = play.start(are_added).await;
        } else {
            play.step(&router, &mut random).await;
        }
    }
    sleep_until(start + STEP * (STEPS + 1)).await;
    router.crash().await;
    play.channels.keys().map(|name| (name.clone(), play.alerts(name, start))).collect()
}

/// Compares the integrations whose name does not start with `except`.
async fn compare(seed: u64, variants: [Variant; 2], except: &str) -> usize {
    let (one, other) = (play(seed, variants[0]).await, play(seed, variants[1]).await);
    let mut count = 0;
    for (name, alerts) in other.iter().filter(|(name, _)| !name.starts_with(except)) {
        let difference = alerts.iter().zip(&one[name]).find(|(expected, found)| expected != found);
        assert_eq!((difference, one[name].len()), (None, alerts.len()), "seed {seed}: {name}");
        count += alerts.len();
    }
    count
}

#[tokio::test(start_paused = true)]
async fn what_a_tenant_does_changes_no_alert_of_the_others() {
    for seed in seeds(2, 40) {
        let count = compare(seed, [Variant::Everyone, Variant::QuietAcme], "acme").await;
        assert!(count > 30, "seed {seed}: only {count} alerts");
    }
}

#[tokio::test(start_paused = true)]
async fn an_isolated_tenant_gets_the_alerts_that_it_would_get_alone() {
    for seed in seeds(2, 40) {
        let count = compare(seed, [Variant::QuietOperator, Variant::BoltAlone], OPERATOR).await;
        assert!(count > 0, "seed {seed}: no alerts");
    }
}

//! A control plane changes integrations and sources on random schedules. Its clients disconnect, and the router restarts.
//!
//! `TIDEGATE_SEEDS` sets the number of schedules.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use async_trait::async_trait;
use tidegate_base::{Random, Secret};
use tidegate_event::{Event, EventKind, Name, Resource, Sample};
use tidegate_harness::extent::seeds;
use tidegate_router::{Health, Integration, RouterError, RouterErrorKind, Subscription};
use tidegate_sink::{Delivery, DeliveryId, Outcome, Probe, Profile, Sink, SinkError, SinkErrorKind};
use tokio::time::{sleep, timeout};

use crate::feed::Feed;
use crate::world::{LEVEL, Running, World, run, skip};

const TENANTS: usize = 3;

/// An account in a pager. It ignores repeated delivery IDs, and all its keys name the same alerts.
#[derive(Default)]
struct Account {
    ids: BTreeSet<DeliveryId>,
    /// The nodes with an open alert.
    open: BTreeSet<Name>,
    /// The clusters of all events.
    clusters: BTreeSet<Name>,
    failure: Option<SinkErrorKind>,
    latency: Duration,
    /// Whether alerts may have been left open, by a call that closes none, a failure or a restart.
    is_abandoned: bool,
    /// The alerts that were left open at the last check.
    left_open: BTreeSet<Name>,
}

impl Account {
    /// Returns the open alerts that the router should have closed.
    fn unclosed(&self, expected: &BTreeSet<Name>) -> BTreeSet<Name> {
        if self.is_abandoned { BTreeSet::new() } else { &(&self.open - expected) - &self.left_open }
    }
}

#[derive(Clone, Default)]
struct Service(Arc<Mutex<Account>>);

impl Service {
    fn lock(&self) -> MutexGuard<'_, Account> {
        self.0.lock().expect("no test panics here")
    }
}

struct Pager {
    profile: Profile,
    service: Service,
}

#[async_trait]
impl Sink for Pager {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        // A close is slower, so that an opening can overtake it.
        let closes = batch.iter().any(|delivery| matches!(&*delivery.event, Event::Issue(issue) if issue.is_closed()));
        let latency = self.service.lock().latency * (1 + u32::from(closes));
        sleep(latency).await;
        self.probe().await?;
        let mut account = self.service.lock();
        for Delivery { id, event, .. } in batch {
            account.clusters.extend(event.resource().cluster.clone());
            let (Event::Issue(issue), Some(node)) = (&**event, &event.resource().node) else { continue };
            match (account.ids.insert(*id), issue.is_closed()) {
                (true, true) => _ = account.open.remove(node),
                (true, false) => _ = account.open.insert(node.clone()),
                (false, _) => {}
            }
        }
        Ok(vec![Outcome::Accepted(None); batch.len()])
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        let failure = self.service.lock().failure;
        failure.map_or_else(|| Ok(Probe::new().with_proven("the key")), |kind| Err(SinkError::new(kind, "the script")))
    }
}

/// The settings of an integration in the control plane's database.
#[derive(Debug, Clone, Copy)]
struct Settings {
    service: usize,
    key: u64,
}

struct Tenant {
    /// Also the name of its cluster, integration and source.
    name: String,
    services: [Service; 2],
    settings: Option<Settings>,
    feed: Feed,
    has_source: bool,
    /// Whether the caller of its last removal has left.
    is_removal_dropped: bool,
    nodes: usize,
}

impl Tenant {
    fn cluster(&self) -> Resource {
        Resource::new().with_cluster(&*self.name)
    }

    fn integration(&self, Settings { service, key }: Settings) -> Integration {
        let profile = Profile::new(format!("pager-{service}")).with_secret_address(&Secret::literal(key.to_string()));
        let sink = Pager {
            profile: profile.with_deduplication().with_concurrency(3),
            service: self.services[service].clone(),
        };
        let scope = Subscription::new(EventKind::ALL).with_tenant_scope(&*self.name).with_clusters([&*self.name]);
        Integration::new(&*self.name, sink, scope)
    }

    fn abandon(&self) {
        for service in &self.services {
            service.lock().is_abandoned = true;
        }
    }

    /// Returns the nodes with an open issue.
    async fn problems(&self, router: &Running) -> BTreeSet<Name> {
        let issues = router.handle.snapshot().await.expect("the router runs").issues;
        let resources = issues.iter().filter(|issue| **issue.key.kind() == *LEVEL).map(|issue| issue.key.resource());
        resources
            .filter(|resource| self.cluster().covers(resource))
            .filter_map(|resource| resource.node.clone())
            .collect()
    }
}

struct ControlPlane {
    world: World,
    random: Random,
    tenants: Vec<Tenant>,
    /// The number of times that each situation occurred.
    counts: BTreeMap<&'static str, usize>,
}

/// Waits for a call, or drops it after a random time.
async fn call<T>(
    random: &mut Random,
    call: impl Future<Output = Result<T, RouterError>>,
) -> Option<Result<T, RouterError>> {
    let patience = [0, 0, 10, 500, 3_000, 600_000, 600_000][pick(random, 7)];
    timeout(Duration::from_millis(patience), call).await.ok()
}

fn pick(random: &mut Random, count: usize) -> usize {
    usize::try_from(random.below(count as u64)).expect("small")
}

impl ControlPlane {
    async fn start(&mut self) -> Running {
        let router = run(self.world.router()).await;
        for tenant in &mut self.tenants {
            if let Some(settings) = tenant.settings {
                router.handle.add(tenant.integration(settings)).await.expect("a new name");
            }
            if tenant.has_source {
                router.handle.add_source(tenant.feed.clone(), [tenant.cluster()]).await.expect("a new name");
            }
        }
        router.handle.finish_restore().await.expect("the router runs");
        router
    }

    async fn restart(&mut self, router: Running) -> Running {
        if self.random.one_in(2) {
            router.crash().await;
        } else {
            router.stop().await;
        }
        self.tenants.iter().for_each(Tenant::abandon);
        *self.counts.entry("restarts").or_default() += 1;
        self.start().await
    }

    async fn save_integration(&mut self, router: &Running, index: usize) {
        let (tenant, random, handle) = (&mut self.tenants[index], &mut self.random, &router.handle);
        let settings = Settings { service: pick(random, 2), key: random.below(2) };
        let integration = tenant.integration(settings);
        let sink = Arc::clone(integration.sink());
        let result = match random.below(4) {
            0 | 1 if tenant.settings.is_none() => call(random, handle.add(integration)).await,
            0..=2 if random.one_in(2) => {
                tenant.abandon();
                call(random, handle.replace(integration)).await
            }
            _ => call(random, handle.close_and_replace(integration)).await,
        };
        if result.as_ref().is_none_or(Result::is_err) {
            tenant.abandon();
        }
        if handle.integrations().await.expect("the router runs").iter().any(|one| Arc::ptr_eq(one.sink(), &sink)) {
            let situation = match (tenant.settings, tenant.is_removal_dropped, result) {
                (None, true, _) => "saves after a dropped removal",
                (_, _, None) => "dropped saves",
                _ => "awaited saves",
            };
            *self.counts.entry(situation).or_default() += 1;
            (tenant.settings, tenant.is_removal_dropped) = (Some(settings), false);
        }
    }

    async fn delete_integration(&mut self, router: &Running, index: usize, seed: u64) {
        let (tenant, random, handle) = (&mut self.tenants[index], &mut self.random, &router.handle);
        let Some(settings) = tenant.settings.take() else { return };
        if random.one_in(4) {
            call(random, handle.remove(&*tenant.name)).await;
            return tenant.abandon();
        }
        match call(random, handle.close_and_remove(&*tenant.name)).await {
            None => {
                tenant.is_removal_dropped = true;
                *self.counts.entry("dropped removals").or_default() += 1;
            }
            Some(Ok(())) => {
                let account = tenant.services[settings.service].lock();
                assert_eq!(account.unclosed(&BTreeSet::new()), BTreeSet::new(), "seed {seed}");
                *self.counts.entry("awaited removals").or_default() += 1;
            }
            Some(Err(error)) => {
                assert_eq!(error.kind(), RouterErrorKind::AlertsOpen, "seed {seed}");
                handle.remove(&*tenant.name).await.expect("it exists");
                tenant.abandon();
            }
        }
    }

    async fn step(&mut self, router: &Running, seed: u64) {
        let index = pick(&mut self.random, TENANTS);
        let (tenant, random, handle) = (&mut self.tenants[index], &mut self.random, &router.handle);
        match random.below(20) {
            0..=4 => self.save_integration(router, index).await,
            5..=7 => self.delete_integration(router, index, seed).await,
            8 => {
                let failures = [None, None, None, Some(SinkErrorKind::Unavailable), Some(SinkErrorKind::Unauthorized)];
                let mut account = tenant.services[pick(random, 2)].lock();
                account.failure = failures[pick(random, failures.len())];
                account.latency = random.duration(Duration::from_secs(3));
            }
            9 if !tenant.has_source => {
                call(random, handle.add_source(tenant.feed.clone(), [tenant.cluster()])).await;
                tenant.has_source = true;
            }
            9 if random.one_in(2) => {
                drop(call(random, handle.replace_source(tenant.feed.clone(), [tenant.cluster()])).await);
            }
            9 => {
                call(random, handle.remove_source(&*tenant.name)).await;
                tenant.has_source = false;
            }
            10 => drop(call(random, handle.retry_dead_letters(&*tenant.name)).await),
            11..=13 => sleep(random.duration(Duration::from_secs(4))).await,
            number => {
                let recovered = tenant.problems(router).await.pop_first().filter(|_| number < 16);
                tenant.nodes += 1;
                let (node, level) = recovered.map_or((tenant.nodes.to_string().into(), 0.9), |node| (node, 0.1));
                let sample = Sample::new(LEVEL, tenant.cluster().with_node(node), level, "1", self.world.now());
                let sample = Event::from(sample.expect("finite"));
                if tenant.has_source {
                    tenant.feed.publish(sample, &tenant.nodes.to_string()).await.expect("saved");
                } else {
                    router.publish(sample).await;
                }
            }
        }
    }

    /// Lets all services work, and compares them with the router.
    async fn check(&mut self, router: &Running, seed: u64) {
        for service in self.tenants.iter().flat_map(|tenant| &tenant.services) {
            let mut account = service.lock();
            (account.failure, account.latency) = (None, Duration::from_millis(50));
        }
        skip(450).await;
        let statuses = router.handle.snapshot().await.expect("the router runs").integrations;
        for tenant in &self.tenants {
            let (name, problems) = (&tenant.name, tenant.problems(router).await);
            let health = statuses.iter().find(|status| *status.name == **name).map(|status| &status.health);
            assert_eq!(health, tenant.settings.map(|_| &Health::Working), "seed {seed}: {name}");
            for (index, service) in tenant.services.iter().enumerate() {
                let mut account = service.lock();
                assert!(
                    account.clusters.iter().all(|cluster| **cluster == **name),
                    "seed {seed}: {name} got other events"
                );
                let is_used = tenant.settings.is_some_and(|settings| settings.service == index);
                let expected = if is_used { problems.clone() } else { BTreeSet::new() };
                assert!(
                    account.open.is_superset(&expected),
                    "seed {seed}: {name} has {:?} of {expected:?}",
                    account.open
                );
                assert_eq!(account.unclosed(&expected), BTreeSet::new(), "seed {seed}: {name}");
                *self.counts.entry("checked alerts").or_default() += expected.len();
                (account.left_open, account.is_abandoned) = (&account.open - &expected, false);
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn each_open_issue_reaches_each_remaining_integration_and_no_other_tenant() {
    let mut counts = BTreeMap::new();
    for seed in seeds(10, 200) {
        let tenant = |number| {
            let name = format!("tenant-{number}");
            let (feed, services) = (Feed::new(&name), Default::default());
            Tenant { name, services, settings: None, feed, has_source: false, is_removal_dropped: false, nodes: 0 }
        };
        let tenants = (0..TENANTS).map(tenant).collect();
        let mut plane = ControlPlane { world: World::new(), random: Random::seeded(seed), tenants, counts };
        plane.world.state.delay(Duration::from_millis(seed % 3 * 20));
        let mut router = plane.start().await;
        for step in 1..=120 {
            plane.step(&router, seed).await;
            if plane.random.one_in(25) {
                router = plane.restart(router).await;
            }
            if step % 30 == 0 {
                plane.check(&router, seed).await;
            }
        }
        router.crash().await;
        counts = plane.counts;
    }
    println!("{counts:?}");
}

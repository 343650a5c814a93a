//! Tenants come and go on random schedules. All use one pager service, each with its own key.
//!
//! `TIDEGATE_SEEDS` sets the number of schedules.

use std::collections::BTreeSet;

use tidegate_base::{Random, Secret};
use tidegate_event::{Event, EventKind, LogRecord, Notification, Resource, Sample};
use tidegate_router::{Integration, Subscription};
use tidegate_sink::{Profile, SinkErrorKind};

use crate::feed::Feed;
use crate::mock_sink::{MockSink, Response};
use crate::stores::summary;
use crate::world::{LEVEL, Running, World, run, settle, wait};

struct Tenant {
    /// Also the name of its cluster and source.
    name: String,
    /// A later tenant can get this name.
    integration: String,
    sink: MockSink,
    feed: Feed,
    /// The number of times that its source was added or replaced.
    openings: usize,
    /// The number of its events. Tenants use the same numbers for their notifications.
    events: usize,
    open: Vec<String>,
    /// The texts of its notifications and log lines.
    expected: BTreeSet<String>,
}

impl Tenant {
    fn new(number: usize, integration: String) -> Self {
        let name = format!("tenant-{number}");
        // Some sinks do not declare their key.
        let key = if number.is_multiple_of(3) { "" } else { &name };
        let sink = MockSink::with(Profile::new("pager").with_secret_address(&Secret::literal(key)));
        Self {
            feed: Feed::new(&name),
            name,
            integration,
            sink,
            openings: 0,
            events: 0,
            open: Vec::new(),
            expected: BTreeSet::new(),
        }
    }

    fn cluster(&self) -> Resource {
        Resource::new().with_cluster(&*self.name)
    }

    fn integration(&self) -> Integration {
        let scope = Subscription::new([EventKind::Issue, EventKind::Notification, EventKind::Log]);
        Integration::new(
            &*self.integration,
            self.sink.clone(),
            scope.with_clusters([&*self.name]).with_tenant_scope(&*self.name),
        )
    }

    async fn add_source(&mut self, router: &Running) {
        router.handle.add_source(self.feed.clone(), [self.cluster()]).await.expect("a new name");
        self.openings += 1;
    }

    fn next_event(&mut self, world: &World, random: &mut Random) -> Event {
        self.events += 1;
        let (number, cluster) = (self.events.to_string(), self.cluster());
        let level = |node: &str, value| Sample::new(LEVEL, cluster.clone().with_node(node), value, "1", world.now());
        match random.below(5) {
            0 => {
                self.expected.insert(format!("note {number}"));
                Notification::new(&number, "backup", format!("note {number}"), world.now())
                    .with_resource(cluster)
                    .into()
            }
            1 => {
                self.expected.insert(format!("line {number}"));
                LogRecord::new(cluster, format!("line {number}"), world.now()).into()
            }
            2 if !self.open.is_empty() => level(&self.open.remove(0), 0.1).expect("finite").into(),
            _ => {
                self.open.push(number.clone());
                level(&number, 0.9).expect("finite").into()
            }
        }
    }

    fn assert_isolated(&self, seed: u64) {
        for delivery in self.sink.calls().iter().flat_map(|call| &call.batch) {
            // The failure of its own integration, under a former name.
            if matches!(&*delivery.event, Event::Issue(issue) if issue.label_view().value("tenant") == self.cluster().cluster.as_ref())
            {
                assert!(self.integration.starts_with(delivery.event.resource().part.as_deref().expect("a name")));
                continue;
            }
            assert_eq!(delivery.event.resource().cluster, self.cluster().cluster, "seed {seed}: {:?}", delivery.event);
        }
    }

    fn assert_complete(&self, seed: u64) {
        let (mut shown, mut texts) = (BTreeSet::new(), BTreeSet::new());
        for delivery in self.sink.calls().iter().filter(|call| call.accepted).flat_map(|call| &call.batch) {
            let node = delivery.event.resource().node.as_deref().unwrap_or_default().to_owned();
            match &*delivery.event {
                Event::Issue(issue) if **issue.key.kind() != *LEVEL => continue,
                Event::Issue(issue) if issue.is_closed() => {
                    assert!(!self.open.contains(&node), "seed {seed}: a false close for {}", self.name);
                    shown.remove(&node)
                }
                Event::Issue(_) => shown.insert(node),
                Event::Notification(notification) => texts.insert(notification.message.clone()),
                line => texts.insert(summary(line)),
            };
        }
        assert_eq!(shown, self.open.iter().cloned().collect(), "seed {seed}: the alerts of {}", self.name);
        assert_eq!(&self.expected - &texts, BTreeSet::new(), "seed {seed}: lost by {}", self.name);
        assert_eq!(
            self.feed.opened().len(),
            self.openings,
            "seed {seed}: the changes of others have opened its source"
        );
    }
}

struct Platform {
    world: World,
    random: Random,
    tenants: Vec<Tenant>,
    former: Vec<Tenant>,
}

impl Platform {
    fn pick(&mut self) -> usize {
        usize::try_from(self.random.below(self.tenants.len() as u64)).expect("small")
    }

    /// Replaces a tenant by a new one, and returns the name of the former.
    fn succeed(&mut self, index: usize, keeps_integration_name: bool) -> String {
        let number = self.tenants.len() + self.former.len();
        let integration =
            if keeps_integration_name { self.tenants[index].integration.clone() } else { format!("pager-{number}") };
        let former = std::mem::replace(&mut self.tenants[index], Tenant::new(number, integration));
        let name = former.name.clone();
        self.former.push(former);
        name
    }

    /// Starts a router. Events for the `known` tenants arrive before their integrations are back.
    async fn start(&mut self, is_known: impl Fn(usize) -> bool) -> Running {
        let router = run(self.world.router()).await;
        for _ in 0..self.tenants.len() / 2 {
            let index = self.pick();
            if is_known(index) {
                router.publish(self.tenants[index].next_event(&self.world, &mut self.random)).await;
            }
        }
        wait(self.random.below(5)).await;
        let first = self.pick();
        self.tenants.rotate_left(first);
        for tenant in &mut self.tenants {
            tenant.add_source(&router).await;
            router.handle.add(tenant.integration()).await.expect("a new name");
        }
        if self.random.one_in(2) {
            router.handle.finish_restore().await.expect("the router runs");
        }
        router
    }

    async fn restart(&mut self, router: Running) -> Running {
        router.crash().await;
        let changed = self.pick();
        if self.random.one_in(2) {
            let tenant = &mut self.tenants[changed];
            tenant.integration.push('x');
            // The position in the bulk log belongs to the name.
            tenant.expected.retain(|text| !text.starts_with("line"));
        } else {
            let keeps_name = self.random.one_in(2);
            self.succeed(changed, keeps_name);
        }
        self.start(|index| index != changed).await
    }

    async fn step(&mut self, router: &Running) {
        let index = self.pick();
        let tenant = &mut self.tenants[index];
        match self.random.below(20) {
            0 => _ = tenant.sink.always(Response::Fail(SinkErrorKind::Unauthorized)),
            1 => _ = tenant.sink.always(Response::Fail(SinkErrorKind::Unreachable)),
            2 => _ = tenant.sink.always(Response::Accept),
            3 => {
                router.handle.replace_source(tenant.feed.clone(), [tenant.cluster()]).await.expect("it exists");
                tenant.openings += 1;
            }
            4 => {
                router.handle.remove_source(self.succeed(index, true)).await.expect("it exists");
                router.handle.replace(self.tenants[index].integration()).await.expect("it exists");
                self.tenants[index].add_source(router).await;
            }
            5 => {
                router.handle.remove(&*tenant.integration).await.expect("it exists");
                router.handle.remove_source(self.succeed(index, false)).await.expect("it exists");
                router.handle.add(self.tenants[index].integration()).await.expect("a new name");
                self.tenants[index].add_source(router).await;
            }
            6 => wait(3).await,
            _ => {
                let event = tenant.next_event(&self.world, &mut self.random);
                tenant.feed.publish(event, &tenant.events.to_string()).await.expect("saved");
            }
        }
    }
}

async fn play(seed: u64, tenants: usize, steps: usize) {
    let tenants = (0..tenants).map(|number| Tenant::new(number, format!("pager-{number}"))).collect();
    let mut platform = Platform { world: World::new(), random: Random::seeded(seed), tenants, former: Vec::new() };
    let mut router = platform.start(|_| false).await;
    for step in 1..=steps {
        settle().await;
        if step % (steps / 6) == 0 {
            router = platform.restart(router).await;
        } else {
            platform.step(&router).await;
        }
    }
    for tenant in platform.tenants.iter().chain(&platform.former) {
        tenant.sink.always(Response::Accept);
    }
    wait(400).await;
    router.crash().await;
    platform.tenants.iter().chain(&platform.former).for_each(|tenant| tenant.assert_isolated(seed));
    platform.tenants.iter().for_each(|tenant| tenant.assert_complete(seed));
    let events: usize = platform.tenants.iter().map(|tenant| tenant.events).sum();
    println!(
        "seed {seed}: {} tenants with {events} events, {} have left",
        platform.tenants.len(),
        platform.former.len()
    );
}

#[tokio::test(start_paused = true)]
async fn no_event_reaches_another_tenant_and_none_is_lost() {
    for seed in 0..std::env::var("TIDEGATE_SEEDS").map_or(30, |seeds| seeds.parse().expect("a number")) {
        play(seed, 6, 60).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_same_holds_for_two_hundred_tenants() {
    play(1, 200, 600).await;
}

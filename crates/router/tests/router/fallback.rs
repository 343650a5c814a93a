//! A host source never silences an alert, and one problem opens one issue.

use std::time::Duration;

use tidegate_detect::internal::{METRICS_MISSING_REASON, ServerFigures, ServerMemory, Usage};
use tidegate_detect::{Detector, Rule, Threshold};
use tidegate_event::internal::{Kind, Need, Supply};
use tidegate_event::{Event, Sample, Signal};
use tidegate_router::{CoverageState, Overrides, Selector};

use crate::measuring::{GIB, Received, samples};
use crate::world::{Running, World, resource, run, skip, wait};

const NONE: [&str; 0] = [];

/// A node with a server and a host source. The volume at `/data` has 100 GiB, of which 5 are reserved.
struct Node {
    world: World,
    received: Received,
    router: Running,
    server: Option<ServerFigures>,
    is_host_up: bool,
    host_memory: Usage,
    /// `None` for a volume that is unreadable.
    host_volumes: Vec<(&'static str, Option<Usage>)>,
    inodes: f64,
}

fn usage(used: f64, size: f64) -> Usage {
    Usage { used: used * GIB, size: size * GIB }
}

fn container(used: f64, limit: f64) -> ServerMemory {
    let usage = Some(usage(used, limit));
    ServerMemory {
        usage,
        process: usage,
        is_limited: true,
        is_limit_assumed: false,
        free: Some(8.0 * GIB),
        heap_limit: Some(limit * GIB * 0.75),
    }
}

impl Node {
    async fn new(used: f64, host_volumes: &[(&'static str, Option<Usage>)]) -> Self {
        let (world, received) = (World::new(), Received::default());
        let volumes = vec![("/data".into(), usage(used, 100.0))];
        Self {
            router: run(received.router(&world)).await,
            world,
            received,
            server: Some(ServerFigures { is_fallback: true, volumes, ..ServerFigures::default() }),
            is_host_up: true,
            host_memory: usage(8.0, 16.0),
            host_volumes: host_volumes.to_vec(),
            inodes: 0.1,
        }
    }

    async fn with_coverage(host_volumes: &[(&'static str, Option<Usage>)]) -> Self {
        let mut node = Self::new(50.0, host_volumes).await;
        node.router.stop().await;
        node.router = run(node.received.router(&node.world).with_enabled_kinds(["disk-usage", "memory-usage"])).await;
        node
    }

    /// Returns the reasons why a kind is not watched.
    async fn reasons(&self, kind: &str) -> Vec<String> {
        let coverage = self.router.handle.snapshot().await.expect("the router runs").coverage;
        let lines = coverage[0].lines.iter().filter(|line| line.kinds.contains(&kind.into()));
        lines.filter(|line| line.state != CoverageState::Watched).map(|line| line.reason.clone()).collect()
    }

    fn server(&mut self) -> &mut ServerFigures {
        self.server.as_mut().expect("the server runs")
    }

    async fn restart(mut self) -> Self {
        self.router.stop().await;
        self.router = run(self.received.router(&self.world)).await;
        self
    }

    /// Measures every 10 s. Returns the changes since the start of the test.
    async fn pass(&self, minutes: u64) -> Vec<String> {
        for round in 0..minutes * 6 {
            self.router.handle.publish(self.of_server()).await.expect("the router runs");
            self.router.handle.publish(self.of_host(round == 0)).await.expect("the router runs");
            skip(10).await;
        }
        self.received.changes()
    }

    fn of_server(&self) -> Vec<Signal> {
        let (world, node) = (&self.world, resource("a"));
        let Some(figures) = &self.server else {
            return vec![Signal::Gap { resource: node.with_part("metrics"), why: "connection refused".to_owned() }];
        };
        let mut signals = Vec::new();
        if !figures.is_fallback {
            for (path, Usage { used, size }) in &figures.volumes {
                let volume = node.clone().with_part(path.clone());
                signals.extend(samples(world, &volume, &[("filesystem.size", *size), ("filesystem.used", *used)]));
            }
            if let Some(Usage { used, size }) = figures.memory.usage {
                signals.extend(samples(world, &node, &[("memory.total", size), ("memory.used", used)]));
            }
        }
        signals.push(Sample::carrying(ServerFigures::METRIC, node, figures.clone(), world.now()).into());
        signals
    }

    fn of_host(&self, has_list: bool) -> Vec<Signal> {
        let (world, node, Usage { used, size }) = (&self.world, resource("a"), self.host_memory);
        // The source of the node agents sends this in any case. Its issue is tested there.
        let pulse = Sample::new("kurrentdb.metrics_missing", node.clone().with_part("agent"), 0.0, "1", world.now());
        let mut signals = vec![pulse.expect("finite").into()];
        if !self.is_host_up {
            return signals;
        }
        let values = [("cpu.physical.count", 4.0), ("load.1m", 1.0), ("memory.total", size), ("memory.used", used)];
        signals.extend(samples(world, &node, &values));
        for (path, usage) in &self.host_volumes {
            let volume = node.clone().with_part(*path);
            signals.extend(samples(world, &volume, has_list.then_some(("filesystem.listed", 1.0)).as_slice()));
            let Some(Usage { used, size }) = *usage else {
                signals.push(Signal::Gap { resource: volume, why: "permission denied".to_owned() });
                continue;
            };
            let values =
                [("filesystem.inode_usage", self.inodes), ("filesystem.size", size), ("filesystem.used", used)];
            signals.extend(samples(world, &volume, &values));
        }
        let count = has_list.then_some(("filesystem.count", self.host_volumes.len() as f64));
        signals.extend(samples(world, &node, count.as_slice()));
        signals
    }
}

#[tokio::test(start_paused = true)]
async fn full_volume_opens_one_issue_that_outlasts_restarts_and_the_host_source() {
    let (same, other) = (Some(usage(92.0, 95.0)), Some(usage(2.0, 20.0)));
    for (host, part) in [
        (("/data", same), "/data"),
        (("/mnt/db", same), "/mnt/db"),
        (("/mnt/db", Some(usage(82.0, 85.0))), "/mnt/db"),
        (("/", other), "/data"),
        (("/data", None), "/data"),
        (("/data", other), "/data (database)"),
    ] {
        let mut node = Node::new(97.0, &[host]).await;
        let expected = [format!("+disk-usage {part}")];
        assert_eq!(node.pass(3).await, expected, "{host:?}");
        for (is_host_up, restarts) in [(true, true), (false, false), (false, true), (true, false)] {
            node.is_host_up = is_host_up;
            if restarts {
                node = node.restart().await;
            }
            assert_eq!(node.pass(3).await, expected, "{host:?} {is_host_up} {restarts}");
            let issues = node.router.handle.snapshot().await.expect("the router runs").issues;
            assert!(!issues[0].stale && !issues[0].remedy.contains("(database)"), "{host:?}: {issues:?}");
        }
        node.router.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn server_replaces_a_dead_host_source_for_the_detectors_only() {
    let mut node = Node::new(50.0, &[("/mnt/db", Some(usage(45.0, 95.0)))]).await;
    node.server().load[0] = Some(40.0);
    node.server().memory.free = Some(8.0 * GIB);
    assert_eq!(node.pass(1).await, NONE);
    let died_at = node.world.now();
    node.is_host_up = false;
    node.server().memory.free = Some(0.2 * GIB);
    node.server().volumes[0].1 = usage(97.0, 100.0);
    assert_eq!(node.pass(3).await, ["+memory-usage", "+core-load", "+disk-usage /mnt/db"]);
    wait(60).await;
    let events = node.received.events();
    let has_cause =
        |event: &Event| matches!(event, Event::Issue(issue) if issue.cause.starts_with("92.0 GiB of 95.0 GiB"));
    assert!(events.iter().any(has_cause), "without the reserved blocks");
    let is_forwarded =
        |event: &&Event| matches!(event, Event::Metric(sample) if !sample.name.starts_with("kurrentdb."));
    assert!(events.iter().filter(is_forwarded).map(Event::at).max().is_some_and(|last| last < died_at));
}

#[tokio::test(start_paused = true)]
async fn full_memory_opens_one_issue() {
    let machine =
        ServerMemory { usage: Some(usage(15.8, 16.0)), heap_limit: Some(9.6 * GIB), ..ServerMemory::default() };
    for (server, host, expected) in [
        (container(3.9, 4.0), usage(8.0, 16.0), "+memory-usage container"),
        (container(14.8, 15.0), usage(15.5, 16.0), "+memory-usage"),
        (machine, usage(15.8, 16.0), "+memory-usage"),
        (machine, usage(0.1, 0.5), "+memory-usage machine"),
    ] {
        let mut node = Node::new(10.0, &[]).await;
        (node.server().memory, node.host_memory) = (server, host);
        assert_eq!(node.pass(1).await, [expected]);
        node.is_host_up = false;
        node = node.restart().await;
        assert_eq!(node.pass(7).await, [expected]);
        node.router.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn one_more_source_keeps_every_alert() {
    let mut node = Node::new(97.0, &[("/", Some(usage(2.0, 20.0)))]).await;
    node.server().memory = container(3.9, 4.0);
    for (has_host, memory) in [(false, "memory-usage"), (true, "memory-usage container on"), (false, "memory-usage")] {
        (node.server().is_fallback, node.is_host_up) = (has_host, has_host);
        node = node.restart().await;
        let changes = node.pass(7).await;
        assert_eq!(changes.iter().filter(|change| change.contains("disk-usage")).count(), 1, "{changes:?}");
        let expected = ["disk-usage /data on", memory].map(|start| format!("{start} node a of cluster orders"));
        assert_eq!(node.router.open().await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn issue_from_before_the_pairing_is_measured_until_it_closes() {
    let mut node = Node::new(97.0, &[("/mnt/db", Some(usage(92.0, 95.0)))]).await;
    node.is_host_up = false;
    assert_eq!(node.pass(3).await, ["+disk-usage /data"]);
    node.is_host_up = true;
    assert_eq!(node.pass(3).await, ["+disk-usage /data", "+disk-usage /mnt/db"]);
    (node.server().volumes[0].1, node.host_volumes[0].1) = (usage(50.0, 100.0), Some(usage(45.0, 95.0)));
    node.pass(1).await;
    assert_eq!(node.router.open().await, NONE);
}

#[tokio::test(start_paused = true)]
async fn volumes_that_only_looked_alike_are_separated() {
    let mut node = Node::new(10.0, &[("/index", Some(usage(5.0, 95.0)))]).await;
    node.pass(1).await;
    node.server().volumes[0].1 = usage(97.0, 100.0);
    assert_eq!(node.pass(3).await, ["+disk-usage /data"]);
}

#[tokio::test(start_paused = true)]
async fn unlisted_volume_stays_open_while_the_server_is_down_and_closes_when_it_is_replaced() {
    let mut node = Node::new(97.0, &[("/", Some(usage(2.0, 20.0)))]).await;
    node.pass(3).await;
    let server = node.server.take();
    assert_eq!(node.pass(3).await, ["+disk-usage /data"]);
    node.server = server;
    node.is_host_up = false;
    node.pass(1).await;
    node.server().volumes = vec![("/new".into(), usage(97.0, 500.0))];
    assert_eq!(node.pass(1).await, ["+disk-usage /data", "-disk-usage /data"]);
}

#[tokio::test(start_paused = true)]
async fn server_does_not_resolve_a_lack_of_inodes() {
    let mut node = Node::new(50.0, &[("/data", Some(usage(45.0, 95.0)))]).await;
    node.inodes = 0.99;
    node.pass(3).await;
    node.is_host_up = false;
    assert_eq!(node.pass(3).await, ["+disk-usage /data"]);
    assert_eq!(node.restart().await.pass(3).await, ["+disk-usage /data"]);
}

#[tokio::test(start_paused = true)]
async fn configured_heap_limit_is_no_container() {
    for (heap, restarts) in [(9.6, false), (9.6, true), (8.0, true), (16.0 * 0.55, false)] {
        let mut node = Node::new(10.0, &[]).await;
        node.server().memory = ServerMemory { is_limit_assumed: true, ..container(heap * 1.3, heap / 0.75) };
        assert_eq!(node.pass(2).await, NONE, "{heap}");
        node.is_host_up = false;
        if restarts {
            node = node.restart().await;
        }
        assert_eq!(node.pass(2).await, NONE, "{heap}");
        node.server().memory.free = Some(0.2 * GIB);
        assert_eq!(node.pass(2).await, ["+memory-usage"]);
    }
    for limit in [4.0, 12.0, 16.0 * 0.4] {
        let mut node = Node::new(10.0, &[]).await;
        node.server().memory = ServerMemory { is_limit_assumed: true, ..container(limit * 0.98, limit) };
        assert_eq!(node.pass(1).await, ["+memory-usage container"], "{limit}");
    }
}

#[tokio::test(start_paused = true)]
async fn container_issue_outlasts_a_late_host_source_and_ends_with_its_limit() {
    let mut node = Node::new(10.0, &[]).await;
    node.server().memory = container(3.9, 4.0);
    for is_host_up in [false, true] {
        node.is_host_up = is_host_up;
        assert_eq!(node.pass(2).await, ["+memory-usage container"]);
    }
    node.server().memory = ServerMemory { heap_limit: Some(9.6 * GIB), ..ServerMemory::default() };
    node.pass(1).await;
    assert_eq!(node.router.open().await, NONE);
}

#[tokio::test(start_paused = true)]
async fn volume_that_grows_during_a_restart_keeps_its_issue() {
    let mut node = Node::new(97.0, &[("/", Some(usage(2.0, 20.0)))]).await;
    node.pass(3).await;
    node.server().volumes[0].1 = usage(170.0, 200.0);
    assert_eq!(node.restart().await.pass(5).await, ["+disk-usage /data"]);
}

#[tokio::test(start_paused = true)]
async fn empty_volumes_of_one_size_are_no_pair() {
    let mut node = Node::new(6.0, &[("/index", Some(usage(0.1, 95.0)))]).await;
    node.pass(1).await;
    (node.is_host_up, node.server().volumes[0].1) = (false, usage(97.0, 100.0));
    assert_eq!(node.pass(4).await, ["+disk-usage /data"]);
}

#[tokio::test(start_paused = true)]
async fn unlisted_volume_stays_open_while_the_server_omits_its_disk() {
    let mut node = Node::new(97.0, &[("/", Some(usage(2.0, 20.0)))]).await;
    node.pass(3).await;
    node.server().volumes.clear();
    assert_eq!(node.pass(4).await, ["+disk-usage /data"]);
}

#[tokio::test(start_paused = true)]
async fn emptier_volume_of_the_same_path_and_size_resolves_nothing() {
    let mut node = Node::new(30.0, &[("/data", Some(usage(92.0, 95.0)))]).await;
    node.pass(3).await;
    node.is_host_up = false;
    assert_eq!(node.pass(3).await, ["+disk-usage /data"]);
    assert_eq!(node.restart().await.pass(3).await, ["+disk-usage /data"]);
}

#[tokio::test(start_paused = true)]
async fn only_a_machine_of_the_same_size_is_judged_by_its_former_figures() {
    for (heap, expected) in [(8.0, &[][..]), (16.0, &["+core-load", "+memory-usage"])] {
        let mut node = Node::new(10.0, &[]).await;
        node.server().memory.heap_limit = Some(16.0 * GIB);
        node.pass(1).await;
        let server = node.server.take();
        node.is_host_up = false;
        node.pass(2).await;
        node.server = server;
        node.server().memory.heap_limit = Some(heap * GIB);
        (node.server().load[0], node.server().memory.free) = (Some(10.0), Some(1.5 * GIB));
        assert_eq!(node.pass(2).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn volume_that_fills_during_a_restart_keeps_the_issue_of_a_dead_host_source() {
    let mut node = Node::new(85.0, &[("/data", Some(usage(80.0, 95.0)))]).await;
    node.pass(3).await;
    (node.is_host_up, node.server().volumes[0].1) = (false, usage(97.0, 100.0));
    assert_eq!(node.restart().await.pass(4).await, ["+disk-usage /data"]);
}

#[tokio::test(start_paused = true)]
async fn unmounted_volume_closes_while_the_server_is_down() {
    let mut node = Node::new(10.0, &[("/backup", Some(usage(19.5, 20.0)))]).await;
    node.pass(3).await;
    (node.server, node.host_volumes) = (None, Vec::new());
    assert_eq!(node.pass(3).await, ["+disk-usage /backup", "-disk-usage /backup"]);
}

#[tokio::test(start_paused = true)]
async fn server_resolves_a_memory_issue_only_if_it_has_shown_the_problem() {
    for (free, expected) in [(3.5, &["+memory-usage"][..]), (0.4, &["+memory-usage", "-memory-usage"])] {
        let mut node = Node::new(10.0, &[]).await;
        (node.host_memory, node.server().memory.free) = (usage(11.7, 12.0), Some(free * GIB));
        node.pass(1).await;
        node.is_host_up = false;
        node.pass(1).await;
        node.server().memory.free = Some(3.5 * GIB);
        assert_eq!(node.pass(7).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn recommended_heap_limit_is_no_container_if_the_host_source_sees_less_memory() {
    for host in [usage(12.5, 15.5), usage(0.05, 0.25)] {
        let mut node = Node::new(10.0, &[]).await;
        node.server().memory = ServerMemory { is_limit_assumed: true, ..container(12.3, 12.8) };
        node.host_memory = host;
        assert_eq!(node.pass(2).await, NONE, "{host:?}");
        node.server().memory.free = Some(0.2 * GIB);
        node.is_host_up = host.size < GIB;
        assert_eq!(node.pass(2).await.len(), 1, "{host:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn slow_host_source_is_replaced_only_when_it_is_overdue() {
    let mut node = Node::new(10.0, &[]).await;
    node.router.stop().await;
    node.router =
        run(node.received.router(&node.world).with_host_interval(&[resource("a")], Duration::from_mins(2))).await;
    (node.server().cores, node.server().load[0]) = (Some(2.0), Some(40.0));
    for _ in 0..2 {
        node.is_host_up = false;
        assert_eq!(node.pass(2).await, NONE);
        node.is_host_up = true;
        node.router.handle.publish(node.of_host(false)).await.expect("the router runs");
    }
    node.is_host_up = false;
    assert_eq!(node.pass(4).await, ["+core-load"]);
}

#[tokio::test(start_paused = true)]
async fn mapped_files_open_no_issue_when_the_host_source_dies() {
    let mut node = Node::new(10.0, &[]).await;
    node.server().memory = container(15.3, 16.0);
    node.pass(1).await;
    node.is_host_up = false;
    assert_eq!(node.pass(2).await, NONE);
    node.server().memory.free = Some(0.2 * GIB);
    assert_eq!(node.pass(1).await, ["+memory-usage"]);
}

#[tokio::test(start_paused = true)]
async fn figures_of_the_server_count_as_watched_while_it_responds() {
    let mut node = Node::with_coverage(&[("/", Some(usage(2.0, 20.0))), ("/data", None)]).await;
    assert_eq!(node.pass(15).await, NONE);
    assert_eq!(node.reasons("disk-usage").await, NONE, "the server measures the unreadable volume");
    let server = node.server.take();
    assert_eq!(node.pass(15).await, NONE, "a stop of the server is no loss");
    assert_eq!(node.reasons("disk-usage").await, ["Permission denied."]);

    let mut node = Node::with_coverage(&[]).await;
    (node.server, node.is_host_up) = (server, false);
    node.server().memory.usage = Some(usage(8.0, 16.0));
    // This makes it a node of the database.
    let metric = Kind::all_needs().iter().find(|need| matches!(need, Need::Metric(_))).expect("a metric");
    let report = Supply::Available.report(*metric, &resource("a"), node.world.now());
    node.router.handle.publish(report).await.expect("the router runs");
    node.pass(2).await;
    assert!(node.reasons("disk-usage").await[0].contains("the other volumes have no data"));
    assert_eq!(node.reasons("memory-usage").await, NONE);
}

#[tokio::test(start_paused = true)]
async fn server_that_counts_the_cache_of_zfs_leaves_the_memory_unwatched() {
    for (free, is_watched) in [(8.0, true), (0.6, false)] {
        let mut node = Node::with_coverage(&[]).await;
        node.server().memory.free = Some(free * GIB);
        node.pass(1).await;
        assert_eq!(node.reasons("memory-usage").await, NONE);
        node.is_host_up = false;
        assert_eq!(node.pass(2).await, NONE);
        // The source of the node agents reports this for a silent one.
        let silent = Sample::new(METRICS_MISSING_REASON, resource("a").with_part("agent"), 1.0, "1", node.world.now());
        node.router.handle.publish([Signal::from(silent.expect("finite"))]).await.expect("the router runs");
        wait(2).await;
        let reasons = node.reasons("memory-usage").await;
        assert_eq!(reasons.is_empty(), is_watched, "{free}: {reasons:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn cache_of_zfs_is_compared_with_the_threshold_of_the_node() {
    let detector = |threshold| {
        let detector = Threshold::memory_usage().with_open(Rule::at_once(threshold)).with_critical(None);
        detector.with_close(Rule::at_once(threshold)).build().expect("valid")
    };
    // The server shows 85 % or 92.5 % because of the cache. Without the node agent, it then shows 99 %.
    for (threshold, free, when_full) in [(0.8, 2.4, &NONE[..]), (0.95, 1.2, &["+memory-usage"])] {
        let everywhere = Selector::default();
        let overridden = Overrides::new(detector(0.9)).with_override(everywhere, detector(threshold));
        for detector in [Box::new(detector(threshold)) as Box<dyn Detector>, Box::new(overridden)] {
            let mut node = Node::new(50.0, &[]).await;
            node.router.stop().await;
            let detectors =
                tidegate_detect::standard().into_iter().filter(|one| one.kind() != detector.kind()).collect();
            node.router = run(node.received.router_with(&node.world, detectors).with_detectors([detector])).await;
            node.server().memory.free = Some(free * GIB);
            node.pass(1).await;
            node.is_host_up = false;
            assert_eq!(node.pass(2).await, NONE, "{threshold}");
            node.server().memory.free = Some(0.16 * GIB);
            assert_eq!(node.pass(1).await, when_full, "{threshold}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn heap_limit_that_does_not_fit_the_machine_is_reported_without_an_issue() {
    for (heap, is_reported) in [(1.2, true), (12.0, true), (9.6, false), (16.0, false)] {
        let mut node = Node::with_coverage(&[]).await;
        let (heap_limit, free) = (Some(heap * GIB), Some(8.0 * GIB));
        node.server().memory = ServerMemory { heap_limit, free, is_limit_assumed: true, ..ServerMemory::default() };
        assert_eq!(node.pass(15).await, NONE);
        let reasons = node.reasons("memory-usage").await;
        assert_eq!(reasons.iter().any(|reason| reason.contains("different limit")), is_reported, "{heap}: {reasons:?}");
    }
}

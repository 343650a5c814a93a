//! The source and the real detector with a simulated cluster over sockets, in paused time.

use std::time::Duration;

use tidegate_base::{Random, Secret};
use tidegate_detect::{ClusterConsensus, Condition, Detector, Threshold};
use tidegate_event::{Cursor, Event, Signal};
use tidegate_source_kurrentdb::KurrentDb;
use tidegate_testkit::kurrentdb::{Cluster, Nodes};
use tokio::time::{Instant, sleep, timeout_at};

use super::{Intakes, seconds};

/// A simulated cluster with the source and the detector that monitor it.
struct Scene {
    cluster: Cluster,
    nodes: Nodes,
    source: KurrentDb,
    cursor: Option<Cursor>,
    intakes: Intakes,
    detector: Box<dyn Detector>,
    samples: usize,
    gaps: Vec<String>,
    is_open: bool,
}

impl Scene {
    async fn start(cluster: Cluster) -> Self {
        Self::with(cluster, ClusterConsensus::builder().build().expect("valid")).await
    }

    async fn with(cluster: Cluster, detector: impl Detector + 'static) -> Self {
        let nodes = cluster.serve().await.expect("ports");
        let steps = cluster.clone();
        tokio::spawn(async move {
            loop {
                sleep(Duration::from_millis(100)).await;
                steps.advance(Duration::from_millis(100));
            }
        });
        let builder = KurrentDb::builder("orders")
            .with_nodes(nodes.urls())
            .with_credentials("ops", Secret::literal("changeit"))
            .with_physical_cores(4)
            .with_physical_memory(64 << 30)
            .with_clock(cluster.clock());
        let source = builder.build().expect("valid settings");
        let intakes = Intakes::open_from(&source, None).await;
        let detector = Box::new(detector);
        Self { cluster, nodes, source, cursor: None, intakes, detector, samples: 0, gaps: Vec::new(), is_open: false }
    }

    /// Runs for so many seconds. Returns the findings: `open: summary | cause`, `still: …` for an update, or `closed`.
    async fn run(&mut self, duration: u64) -> Vec<String> {
        let end = Instant::now() + seconds(duration);
        let mut found = Vec::new();
        while let Ok(intake) = timeout_at(end, self.intakes.next()).await {
            self.cursor = intake.cursor.or(self.cursor.take());
            for signal in intake.signals {
                match &signal {
                    Signal::Event(Event::Metric(_)) => self.samples += 1,
                    Signal::Gap { why, .. } => self.gaps.push(why.clone()),
                    _ => {}
                }
                let mut findings = Vec::new();
                self.detector.observe(&signal, &mut findings);
                found.extend(findings.into_iter().map(|finding| self.describe(finding.condition)));
            }
        }
        found
    }

    /// Like [`run`](Self::run), but opens the source again every 20 s.
    async fn run_with_reloads(&mut self, duration: u64) -> Vec<String> {
        let mut found = Vec::new();
        for _ in 0..duration / 20 {
            self.intakes = Intakes::open_from(&self.source, self.cursor.clone()).await;
            found.extend(self.run(20).await);
        }
        found
    }

    fn describe(&mut self, condition: Condition) -> String {
        let was_open = self.is_open;
        match condition {
            Condition::Met(issue) => {
                self.is_open = true;
                format!("{}: {} | {}", if was_open { "still" } else { "open" }, issue.summary, issue.cause)
            }
            Condition::Cleared { .. } => {
                self.is_open = false;
                "closed".to_owned()
            }
            Condition::Unknown { why } => format!("unknown: {why}"),
        }
    }
}

fn count(found: &[String], start: &str) -> usize {
    found.iter().filter(|line| line.starts_with(start)).count()
}

#[tokio::test(start_paused = true)]
async fn healthy_cluster_has_samples_and_no_issue_for_an_hour() {
    let mut scene = Scene::start(Cluster::builder().insecure().build()).await;
    assert_eq!(scene.run(3_600).await, Vec::<String>::new());
    assert_eq!(scene.gaps, Vec::<String>::new());
    assert!(scene.samples > 3 * 240 * 10, "{}", scene.samples);
}

#[tokio::test(start_paused = true)]
async fn elections_and_catching_up_raise_no_issue() {
    let mut scene = Scene::start(Cluster::builder().insecure().build()).await;
    for round in 0..20 {
        assert_eq!(scene.run(41).await, Vec::<String>::new(), "{round}");
        scene.cluster.elect();
    }
    scene.cluster.fall_behind(3, 64 << 20);
    assert_eq!(scene.run(300).await, Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn lasting_failures_open_an_issue_within_fifty_seconds_that_closes_after_recovery() {
    let mut scene = Scene::start(Cluster::builder().insecure().build()).await;
    assert_eq!(scene.run(120).await, Vec::<String>::new());

    scene.cluster.kill(2);
    let found = scene.run(50).await;
    assert!(found.first().is_some_and(|first| first.contains("is down") || first.contains("leader")), "{found:?}");
    assert!(found.concat().contains("list it as dead"), "{found:?}");
    scene.cluster.start(2);
    assert_eq!(scene.run(90).await.last().map(String::as_str), Some("closed"));

    scene.cluster.hang(3);
    let found = scene.run(50).await;
    assert!(found.concat().contains("no complete response within 5 s"), "{found:?}");
    scene.cluster.recover(3);
    assert_eq!(scene.run(90).await.last().map(String::as_str), Some("closed"));

    scene.gaps.clear();
    scene.cluster.unavailable(1);
    let found = scene.run(50).await;
    assert!(found.iter().any(|line| line.contains("responds with an error") && line.contains("503")), "{found:?}");
    assert!(scene.gaps.iter().any(|why| why.starts_with("cannot read /metrics: 503")), "{:?}", scene.gaps);
}

#[tokio::test(start_paused = true)]
async fn partition_of_a_minute_opens_and_closes_one_issue() {
    let mut scene = Scene::start(Cluster::builder().insecure().build()).await;
    assert_eq!(scene.run(120).await, Vec::<String>::new());
    let isolated = (1..=3).find(|node| !scene.cluster.leaders().contains(node)).expect("a follower");
    let others = [isolated % 3 + 1, (isolated + 1) % 3 + 1];
    scene.cluster.partition(&[&others, &[isolated]]);
    let mut found = scene.run(50).await;
    assert_eq!(count(&found, "open: "), 1, "{found:#?}");
    let cause = found[0].clone();
    found.extend(scene.run(10).await);
    scene.cluster.heal();
    found.extend(scene.run(90).await);
    assert_eq!(found.last().map(String::as_str), Some("closed"));
    found.extend(scene.run(600).await);
    assert_eq!((count(&found, "open: "), count(&found, "closed")), (1, 1), "{found:#?}");

    let urls = scene.nodes.urls();
    let name = |number: usize| urls[number - 1].trim_start_matches("http://").to_owned();
    let (isolated, mut others) = (name(isolated), others.map(name));
    others.sort();
    let [a, b] = others;
    let expected = format!(
        "open: Node {isolated} is cut off from the others; cluster orders has a leader and accepts writes | \
         {isolated} responds, but lists {a} and {b} as dead, and they list it as dead."
    );
    assert_eq!(cause, expected);
}

#[tokio::test(start_paused = true)]
async fn detects_a_node_of_another_cluster() {
    let other = Cluster::builder().insecure().with_random(Random::seeded(7)).build();
    let mut scene = Scene::start(Cluster::builder().insecure().build()).await;
    assert_eq!(scene.run(60).await, Vec::<String>::new());
    scene.cluster.divert(2, &other, 2);
    let found = scene.run(50).await;
    assert!(found.concat().contains("belongs to another cluster"), "{found:?}");
}

#[tokio::test(start_paused = true)]
async fn a_changed_password_opens_an_issue_after_five_minutes() {
    let cluster = Cluster::builder().insecure().with_credentials("ops", "changed").build();
    let mut scene = Scene::with(cluster, Threshold::not_measured().build().expect("valid")).await;
    assert_eq!(scene.run(290).await, Vec::<String>::new());
    let found = scene.run(60).await;
    let start = "open: No measurements of node 127.0.0.1:";
    assert!(found.iter().any(|line| line.starts_with(start) && line.contains("401")), "{found:?}");
    assert_eq!(found.len(), 3, "one for each node: {found:?}");
}

#[tokio::test(start_paused = true)]
async fn a_node_without_the_password_is_excused_only_while_it_copies_the_log() {
    let cluster = Cluster::builder().insecure().with_credentials("ops", "changeit").build();
    let mut scene = Scene::with(cluster, Threshold::not_measured().build().expect("valid")).await;
    scene.cluster.set_write_rate(60e6);
    scene.run(200).await;
    let follower = (1..=3).find(|node| !scene.cluster.leaders().contains(node)).expect("a follower");
    scene.cluster.fall_behind(follower, 10 << 30);
    scene.cluster.forget_password(follower);
    assert_eq!(scene.run_with_reloads(400).await, Vec::<String>::new());

    scene.cluster.stall(follower);
    let found = scene.run_with_reloads(400).await;
    assert_eq!((count(&found, "open: "), count(&found, "closed")), (1, 0), "{found:?}");
    assert!(found.iter().any(|line| line.contains("this one is behind, and does not replicate")), "{found:?}");

    scene.cluster.recover(follower);
    scene.cluster.forget_password(follower);
    assert_eq!(scene.run(60).await.last().map(String::as_str), Some("closed"));
}

#[tokio::test(start_paused = true)]
async fn reloads_do_not_hide_a_hanging_disk() {
    let detector = ClusterConsensus::availability().build().expect("valid");
    let mut scene = Scene::with(Cluster::builder().insecure().build(), detector).await;
    scene.run(60).await;
    scene.cluster.hang_disk(scene.cluster.leaders()[0]);
    let found = scene.run_with_reloads(120).await;
    assert_eq!((count(&found, "open: "), count(&found, "closed")), (1, 0), "{found:?}");
}

//! A recording of a cluster opens the same issues as the cluster itself.

use std::time::Duration;

use tidegate_base::Secret;
use tidegate_mock_kurrentdb::Cluster as Nodes;
use tidegate_simulated::{Cluster, Recorder, Recording};
use tidegate_source_kurrentdb::KurrentDb;
use tokio::time::{Instant, sleep};

use crate::monitor::{Issue, Monitor};

const SECOND: Duration = Duration::from_secs(1);

/// One node is killed, then a second one, and both start again.
async fn fail(nodes: &Nodes) {
    for second in 0..420 {
        match second {
            120 => nodes.kill(3),
            200 => nodes.kill(2),
            290 => [2, 3].into_iter().for_each(|node| nodes.start(node)),
            _ => {}
        }
        nodes.advance(SECOND);
        sleep(SECOND).await;
    }
}

/// Records the failure. Returns the text and the issues.
async fn record(replace_addresses: bool) -> (String, Vec<Issue>) {
    let clock = Monitor::clock();
    let nodes = Nodes::builder().insecure().build();
    let listening = nodes.serve().await.expect("free ports");
    let builder = || KurrentDb::builder("orders").with_nodes(listening.urls()).without_metrics().with_clock(clock);
    let (source, start) = (builder().build().expect("valid settings"), Instant::now());
    let mut monitor = Monitor::open(source.clone(), tidegate_detect::standard(), clock).await;
    let mut text = Vec::new();
    let mut recorder = Recorder::new(&mut text);
    if replace_addresses {
        recorder = recorder.with_replaced_addresses();
    }
    let end = start + SECOND * 420;
    tokio::select! {
        _ = async { tokio::join!(fail(&nodes), monitor.run_until(end)) } => {}
        error = recorder.run(&source, SECOND, |_| ()) => panic!("{error}"),
    }
    recorder.finish().expect("written");
    (String::from_utf8(text).expect("UTF-8"), monitor.issues(start, 1.0))
}

#[tokio::test(start_paused = true)]
async fn a_replay_opens_the_same_issues_as_the_recorded_cluster() {
    let (text, issues) = record(false).await;
    // The positions of each node every 5 s, and the changes.
    assert!(issues.len() == 2 && (150..300).contains(&text.lines().count()), "{text}");
    assert!(text.contains("chaserCheckpoint") && !text.contains("/metrics"), "{text}");
    let end = text.lines().last().expect("a line");
    assert_eq!(end, r#"{"at":419.0,"event":"the recording was stopped"}"#, "also without a change");

    let (clock, recording) = (Monitor::clock(), Recording::parse(&text).expect("valid"));
    let cluster = Cluster::builder().with_recording(recording).with_clock(clock).build().expect("valid settings");
    let mut monitor = Monitor::open(cluster.clone(), cluster.accelerate_all(tidegate_detect::standard()), clock).await;
    monitor.run_until(monitor.started + cluster.duration() + SECOND).await;
    let begins = monitor.started + cluster.scenes()[1].at.div_f64(cluster.speed());
    let replayed = monitor.issues(begins, cluster.speed());
    let list = |issues: &[Issue]| issues.iter().fold(String::new(), |list, issue| format!("{list}{issue}\n"));
    let is_same = |(one, other): (&Issue, &Issue)| {
        let closed = one.closed.zip(other.closed).expect("both close");
        // The rounds of gossip start at different times.
        (&one.kind, one.severity) == (&other.kind, other.severity)
            && (one.opened - other.opened).abs() <= 45.0
            && (closed.0 - closed.1).abs() <= 45.0
    };
    let are_same = replayed.len() == issues.len() && replayed.iter().zip(&issues).all(is_same);
    assert!(are_same, "recorded:\n{}replayed:\n{}", list(&issues), list(&replayed));
}

#[tokio::test(start_paused = true)]
async fn a_replay_opens_the_issue_of_a_faulted_projection() {
    let clock = Monitor::clock();
    let nodes = Nodes::builder().with_credentials("ops", "secret").build();
    let listening = nodes.serve().await.expect("free ports");
    let source =
        KurrentDb::builder("orders").with_nodes(listening.urls()).with_credentials("ops", Secret::literal("secret"));
    let source = source.with_clock(clock).build().expect("valid settings");
    let fault = async {
        for second in 0..110 {
            if second == 50 {
                nodes.fault_projection("no response of 192.168.7.1");
            }
            nodes.advance(SECOND);
            sleep(SECOND).await;
        }
    };
    let mut text = Vec::new();
    let mut recorder = Recorder::new(&mut text).with_replaced_addresses();
    tokio::select! {
        () = fault => {}
        error = recorder.run(&source, SECOND, |_| ()) => panic!("{error}"),
    }
    let text = String::from_utf8(text).expect("UTF-8");
    assert!(!text.contains("secret") && !text.contains("127.0.0.1"), "{text}");
    let count = |path: &str| text.matches(&format!("\"path\":\"{path}\"")).count();
    assert_eq!(["/metrics", "/subscriptions", "/info"].map(count), [24, 3, 3], "unchanged lists are written once");

    let (clock, recording) = (Monitor::clock(), Recording::parse(&text).expect("valid"));
    let cluster = Cluster::builder().with_recording(recording).with_clock(clock).build().expect("valid settings");
    let mut monitor = Monitor::open(cluster.clone(), cluster.accelerate_all(tidegate_detect::standard()), clock).await;
    monitor.run_until(monitor.started + cluster.duration()).await;
    let issues: Vec<String> = monitor.issues(monitor.started, 1.0).iter().map(ToString::to_string).collect();
    let [issue] = &issues[..] else { panic!("{issues:#?}") };
    assert!(issue.contains("projection-faulted") && issue.contains("no response of 10.0.0.2"), "{issue}");
}

#[tokio::test(start_paused = true)]
async fn replaced_addresses_are_consistent() {
    let (text, _) = record(true).await;
    assert!(!text.contains("127.0.0.1"), "{text}");
    let recording = Recording::parse(&text).expect("valid");
    let cluster = Cluster::builder().with_recording(recording).build().expect("valid settings");
    let nodes: Vec<_> = cluster.resources().into_iter().filter_map(|resource| resource.node).collect();
    assert_eq!(nodes.len(), 3, "{text}");
    for node in nodes {
        let (host, port) = node.rsplit_once(':').expect("host and port");
        assert_eq!(host, "10.0.0.1", "all nodes have the same host");
        assert!(text.contains(&format!("\"httpEndPointIp\":\"{host}\",\"httpEndPointPort\":{port}")), "{text}");
    }
}

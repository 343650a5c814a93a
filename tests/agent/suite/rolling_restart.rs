//! The manual's script for a rolling restart, and `tidegate mute --rolling-restart`.

use std::io::Write as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use tidegate_testkit::kurrentdb::{Cluster, Nodes, State};
use tokio::time::sleep;

use crate::common::site::Site;
use crate::common::{Process, assert_contains, run, wait_until};
use crate::manual::blocks;

const TASK: &str = include_str!("../../../docs/reference/health.md");
/// Replaces the commands of the script. `ssh` waits until the test has restarted the node, and fails without input.
const COMMANDS: &str = r#"
tidegate() { "$PROGRAM" "$@"; }
sudo() { "$@"; }
ssh() { echo "ssh for $node" >&2; read -r reply; }
"#;
const STEP: Duration = Duration::from_millis(200);

async fn start_cluster() -> (Cluster, Nodes, Site) {
    let cluster = Cluster::builder().insecure().with_boot(Duration::from_secs(2), STEP).build();
    let nodes = cluster.serve().await.expect("free ports");
    let running = cluster.clone();
    tokio::spawn(async move {
        loop {
            sleep(STEP).await;
            running.advance(STEP);
        }
    });
    // With such short rounds, an election would count as an outage by default.
    let site = Site::new(&format!(
        "[[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\nnodes = {:?}\ngossip_interval = \"1s\"\n\
         [detector.cluster-unavailable]\nopen = {{ rounds = 5 }}\n\
         [[integration]]\nname = \"ops\"\nsink = \"console\"\n",
        nodes.urls()
    ));
    (cluster, nodes, site)
}

fn start_script(cluster: &Cluster, site: &Site) -> Process {
    let script = blocks(TASK, "sh").find(|block| block.contains("#!/bin/sh")).expect("a script");
    let mut command = Command::new("sh");
    command.arg(site.write("restart.sh", format!("{COMMANDS}{script}\n")));
    command.args(["orders", "3"]).args([1, 2, 3].map(|node| cluster.address(node)));
    command.env("PROGRAM", env!("CARGO_BIN_EXE_tidegate")).current_dir(site.path("."));
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    Process::of(command.spawn().expect("started"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_script_pages_nobody_but_an_outage_does() {
    let (cluster, _nodes, site) = start_cluster().await;
    let agent = site.start();
    agent.wait_until_started().await;
    let mut script = start_script(&cluster, &site);
    let has_joined = |node| matches!(cluster.state(node), Some(State::Leader | State::Follower));
    for node in 1..=3 {
        script.read_log_until(&format!("ssh for {}", cluster.address(node)));
        assert!((1..=3).all(has_joined), "before node {node}: {cluster:?}");
        if node == 1 {
            cluster.stop(node);
            cluster.advance(Duration::from_secs(10));
            let explain = || site.run(&["explain", "cluster-consensus"]).stdout;
            wait_until("a muted issue", || explain().contains("muted until")).await;
            cluster.start(node);
        } else {
            // Only the first node joins in real time, which keeps the test short.
            cluster.restart(node);
            cluster.advance(Duration::from_secs(20));
        }
        writeln!(script.child.stdin.as_mut().expect("piped")).expect("written");
    }
    let ended = script.wait();
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert!(!agent.output().contains("alert sent"));

    assert_contains(&site.succeed(&["mute", "list"]), &["Rolling restart"]);
    cluster.kill(2);
    cluster.kill(3);
    cluster.advance(Duration::from_secs(10));
    wait_until("the alert", || agent.output().contains("alert sent")).await;
    assert_contains(&agent.stop().await, &["accepts no writes"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_restart_ends_the_script_and_the_mute() {
    let (cluster, _nodes, site) = start_cluster().await;
    let agent = site.start();
    agent.wait_until_started().await;
    let mut script = start_script(&cluster, &site);
    drop(script.child.stdin.take());
    let ended = script.wait();
    assert_eq!((ended.code, ended.stderr.matches("ssh for").count()), (Some(1), 1), "{ended:?}");
    assert_eq!(site.succeed(&["mute", "list"]), "There are no mutes.\n");
    agent.stop().await;
}

#[test]
fn the_flag_requires_a_cluster_and_excludes_other_issues() {
    for (args, expected) in [
        (&["--node", "a"][..], "required arguments were not provided"),
        (&["--cluster", "orders", "disk-usage"], "cannot be used with"),
        (&["--cluster", "orders", "--match", "team=db"], "cannot be used with"),
    ] {
        let ended = run(&[&["mute", "--rolling-restart", "--for", "1h"], args].concat());
        assert_eq!(ended.code, Some(2), "{ended:?}");
        assert_contains(&ended.stderr, &[expected]);
    }
}

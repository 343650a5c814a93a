//! `tidegate health`. A report takes 11 s, so each test starts its processes before it waits for one.

use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::kurrentdb::{Cluster, ClusterBuilder, Nodes};
use tokio::time::sleep;

use crate::common::http::send;
use crate::common::site::Site;
use crate::common::{Ended, Process, assert_contains, tidegate, wait_until};

const HEALTHY: &str = "Cluster orders is healthy.\n";
const UNKNOWN: &str = "The health of cluster orders is unknown";
const UNREACHABLE: &str = "Cluster orders cannot be reached, so its health is unknown.";
const VARIABLE: &str = "TIDEGATE_PASSWORD";
const PASSWORD: &str = "s3cret-of-ops";
const STEP: Duration = Duration::from_millis(200);

/// Creates a cluster that runs in real time.
fn running(builder: ClusterBuilder) -> Cluster {
    let cluster = builder.build();
    let moved = cluster.clone();
    tokio::spawn(async move {
        loop {
            sleep(STEP).await;
            moved.advance(STEP);
        }
    });
    cluster
}

async fn serve(change: fn(&Cluster)) -> (Cluster, Nodes) {
    let cluster = running(Cluster::builder().insecure());
    let nodes = cluster.serve().await.expect("free ports");
    change(&cluster);
    cluster.advance(Duration::from_secs(30));
    (cluster, nodes)
}

fn fill_disk(cluster: &Cluster) {
    cluster.set_disk(2, 425 << 30, 500 << 30, 0.0);
}

fn health(address: &str, flags: &[&str]) -> Command {
    let mut command = tidegate(&["health", address, "--cluster", "orders"]);
    command.args(flags).env_remove(VARIABLE);
    command
}

fn start(command: &mut Command) -> Process {
    Process::of(command.spawn().expect("started"))
}

/// Waits for the end, checks the exit code and the start of the output, and returns the output.
#[track_caller]
fn output(process: Process, code: i32, beginning: &str) -> String {
    let ended = process.wait();
    assert!(ended.code == Some(code) && ended.stdout.starts_with(beginning), "{ended:?}");
    assert!(!ended.stdout.contains(PASSWORD) && !ended.stderr.contains(PASSWORD), "{ended:?}");
    ended.stdout
}

/// Creates a file with two clusters. The secret of its integration does not exist.
fn two_clusters(orders: &[String], billing: &[String], pager: &ClosedPort) -> Site {
    Site::new(&format!(
        "[[source]]\ntype = 'kurrentdb'\nname = 'orders'\ncluster = 'orders'\nnodes = {orders:?}\n\
         [[source]]\ntype = 'kurrentdb'\nname = 'billing'\ncluster = 'billing'\nnodes = {billing:?}\n\
         [[integration]]\nname = 'pager'\nsink = 'pagerduty'\nendpoint = '{}'\nrouting_key = {{ file = 'key' }}\n",
        pager.url()
    ))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn one_address_is_enough_for_a_verdict() {
    let (folder, port) = (TempDir::new().expect("created"), ClosedPort::reserve());
    let clusters = [serve(|_| {}).await, serve(fill_disk).await, serve(|cluster| cluster.kill(3)).await];
    let report = |url: &str, flags: &[&str]| start(health(url, flags).current_dir(&folder).env("HOME", folder.path()));
    let [healthy, full, dead] = clusters.each_ref().map(|(_, nodes)| report(&nodes.urls()[0], &[]));
    let (closed, json) = (report(&port.url(), &[]), report(&port.url(), &["--json"]));

    let addresses = [1, 2, 3].map(|node| clusters[0].0.address(node));
    assert_contains(&output(healthy, 0, HEALTHY), &addresses.each_ref().map(String::as_str));
    assert_contains(&output(full, 1, "Cluster orders has 1 problem.\n"), &["pending", "85"]);
    assert_contains(&output(dead, 1, "Cluster orders has "), &[&clusters[2].0.address(3)]);
    output(closed, 1, UNREACHABLE);
    let json: Value = output(json, 1, "{").parse().expect("JSON");
    assert_eq!(json["verdict"]["state"], "unknown");
    assert_eq!(folder.path().read_dir().expect("a folder").count(), 0, "no file is created");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn the_password_comes_from_a_file_a_variable_or_a_connection_string() {
    let nodes = running(Cluster::builder().with_credentials("ops", PASSWORD)).serve_tls().expect("free ports");
    let site = Site::new("");
    let (authority, file) = (site.write("ca.pem", nodes.ca_pem()), site.write("password", format!("{PASSWORD}\n")));
    let report = |command: &mut Command| start(command.arg("--ca-file").arg(&authority));
    let as_ops = || health(&nodes.urls()[0], &["--user", "ops"]);
    let connection = |password: &str| health(&format!("kurrentdb://ops:{password}@{}", nodes.address(1)), &[]);
    for (process, code, verdict) in [
        (report(as_ops().arg("--password-file").arg(file)), 0, HEALTHY),
        (report(as_ops().env(VARIABLE, PASSWORD)), 0, HEALTHY),
        (report(&mut connection(PASSWORD)), 0, HEALTHY),
        (report(&mut connection(&format!("not-{PASSWORD}"))), 1, UNKNOWN),
        // Without the authority.
        (start(&mut connection(PASSWORD)), 1, UNREACHABLE),
    ] {
        output(process, code, verdict);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn each_cluster_of_the_file_has_a_report() {
    let ((_, orders), (_, billing), pager) = (serve(|_| {}).await, serve(fill_disk).await, ClosedPort::reserve());
    let site = two_clusters(&orders.urls(), &billing.urls(), &pager);
    let report = |flags: &[&str]| start(site.command(&["health"]).args(flags));
    let (both, one, json) = (report(&[]), report(&["--cluster", "orders"]), report(&["--json"]));

    assert_contains(&output(both, 1, "Cluster billing has 1 problem.\n"), &[HEALTHY]);
    assert!(!output(one, 0, HEALTHY).contains("Cluster billing"));
    let lines: Vec<Value> = output(json, 1, "{").lines().map(|line| line.parse().expect("JSON")).collect();
    assert_eq!(lines.len(), 2, "{lines:?}");
    for (line, (state, problems)) in lines.iter().zip([("problem", 1), ("healthy", 0)]) {
        let count = |field: &str| line[field].as_array().map(Vec::len);
        assert_eq!(line["verdict"]["state"], state, "{line}");
        assert_eq!((count("nodes"), count("problems")), (Some(3), Some(problems)), "{line}");
        assert!(line["advice"].is_array() && line["not_watched"].is_array(), "{line}");
    }
    let problem = &lines[0]["problems"][0];
    assert_eq!((problem["kind"].as_str(), problem["pending"].as_bool()), (Some("disk-usage"), Some(true)));
    assert!(!site.path("state").exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn ok_to_stop_waits_until_the_dead_node_has_joined() {
    let (cluster, nodes) = serve(|cluster| cluster.kill(3)).await;
    let [alive, dead] = [2, 3].map(|node| cluster.address(node));
    let check = |node: &str, flags: &[&str]| start(health(&nodes.urls()[0], flags).args(["--ok-to-stop", node]));
    let (yes, no, json) = (check(&dead, &[]), check(&alive, &[]), check(&alive, &["--json", "--wait", "1s"]));
    let mut waiting = check(&alive, &["--wait", "1m"]);

    let reason = format!("Node {dead} is dead.");
    output(yes, 0, &format!("Yes, {dead} may stop"));
    assert_contains(&output(no, 1, &format!("No, do not stop {alive}.\n")), &[&reason]);
    assert_contains(&output(json, 1, "{"), &["\"ok_to_stop\":false", &reason]);
    assert_contains(&waiting.read_log_until("Waiting ("), &[&reason]);

    cluster.start(3);
    cluster.advance(Duration::from_secs(30));
    let unknown = check("node9", &["--wait", "10m"]);
    output(waiting, 0, &format!("Yes, {alive} may stop"));
    assert_contains(&output(unknown, 1, "No, "), &["No member has this name."]);
}

#[test]
fn invalid_arguments_have_the_exit_code_2() {
    let [port, other, pager] = [(); 3].map(|()| ClosedPort::reserve());
    let (site, empty) = (two_clusters(&[port.url()], &[other.url()], &pager), TempDir::new().expect("created"));
    let (url, connection) =
        (format!("https://{}", port.address()), format!("kurrentdb://ops:{PASSWORD}@{}", port.address()));
    for (mut command, message) in [
        (tidegate(&["health"]), "does not exist; name a node instead"),
        (health(&format!("{url}/gossip"), &[]), "has more than a host and a port"),
        (health(&url, &["--wait", "1m"]), "--ok-to-stop"),
        (health(&url, &["--ok-to-stop", "a", "--wait", "soon"]), "soon"),
        (health(&url, &["--user", "ops"]), "the password is missing"),
        (health(&url, &["--password-file", "missing"]), "cannot use the password"),
        (health(&url, &["--ca-file", "missing.pem"]), "missing.pem"),
        (health(&connection, &["--user", "ops"]), "the address has a user and a password"),
        (site.command(&["health", &url]), "cannot be used with"),
        (site.command(&["health", "--cluster", "order"]), "unknown cluster \"order\""),
        (site.command(&["health", "--ok-to-stop", "a"]), "--cluster: orders, billing"),
    ] {
        let Ended { code, stdout, stderr } = Ended::of(command.current_dir(&empty));
        assert_eq!((code, stdout.as_str()), (Some(2), ""), "{message}: {stderr}");
        assert!(stderr.contains(message) && !stderr.contains(PASSWORD), "{message}: {stderr}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn two_dead_nodes_of_five_do_not_count_as_replaced() {
    let cluster = running(Cluster::builder().insecure().with_nodes(5));
    let nodes = cluster.serve().await.expect("free ports");
    cluster.kill(4);
    cluster.kill(5);
    cluster.advance(Duration::from_secs(30));
    let report = output(start(&mut health(&nodes.urls()[0], &[])), 1, "Cluster orders has 2 problems.");
    assert_contains(&report, &[&cluster.address(4), &cluster.address(5)]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_rule_beyond_its_limit_is_pending() {
    let (_cluster, nodes) = serve(fill_disk).await;
    let site = Site::new(&format!(
        "[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = {:?}\n[detector.disk-usage]\nenabled = false\n\
         [[rule]]\nname = 'full'\nmetric = 'tidegate.disk_usage'\nopen = {{ above = 0.8, for = '5m' }}\n\
         [[integration]]\nname = 'print'\nsink = 'console'\n",
        nodes.urls()
    ));
    assert_contains(&site.run(&["health"]).stdout, &["Cluster orders has 1 problem.", "pending: full: 85"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn the_commands_use_what_the_running_agent_remembers() {
    let cluster = running(Cluster::builder().insecure().with_nodes(5));
    let nodes = cluster.serve().await.expect("free ports");
    cluster.forbid("/info/options");
    let site = Site::new(&format!(
        "[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = ['{}']\ndiscover = true\ngossip_interval = '1s'\n\
         [[integration]]\nname = 'ops'\nsink = 'console'\n",
        nodes.urls()[0]
    ));
    let agent = site.start();
    agent.wait_until_started().await;
    let has_verdict = |verdict: &str| site.run(&["health"]).stdout.starts_with(verdict);
    wait_until("a healthy cluster", || has_verdict("Cluster orders is healthy. This assumes 5 voting nodes.")).await;

    cluster.kill(4);
    cluster.kill(5);
    cluster.skip(Duration::from_mins(35));
    wait_until("two problems", || has_verdict("Cluster orders has 2 problems.")).await;
    let node = cluster.address(2);
    let alone = start(&mut health(&nodes.urls()[0], &["--ok-to-stop", &node]));
    let with_agent = start(&mut site.command(&["health", "--ok-to-stop", &node]));
    assert_contains(&output(with_agent, 1, "No"), &[&cluster.address(4), "Only 2 of 5"]);
    output(alone, 0, &format!("Yes, {node} may stop, assuming 3 voting nodes:"));
    let probe = site.run(&["check", "--probe"]);
    assert_eq!(probe.code, Some(1));
    assert_contains(&probe.stdout, &[&cluster.address(5), "size 5 (assumed), 3 alive"]);

    agent.kill();
    let without_memory = start(&mut site.command(&["health", "--ok-to-stop", &node]));
    assert_contains(&output(without_memory, 1, "No"), &["Only 2 of 5", "members that it has saved"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn ok_to_stop_refuses_what_it_cannot_read() {
    let (cluster, nodes) = serve(|cluster| cluster.forbid("/subscriptions")).await;
    let site = Site::new(&format!(
        "[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = {:?}\nexpected_nodes = 3\n\
         [[integration]]\nname = 'console'\nsink = 'console'\n",
        nodes.urls()
    ));
    let leader = cluster.leaders()[0];
    let [leader, follower] = [leader, leader % 3 + 1].map(|node| cluster.address(node));
    let check = |node: &str, flags: &[&str]| start(site.command(&["health", "--ok-to-stop", node]).args(flags));
    let checks = [check(&leader, &[]), check(&leader, &["--ignore-subscriptions"]), check(&follower, &[])];
    let [unread, ignored, of_follower] = checks;
    assert_contains(&output(unread, 1, "No"), &["Cannot read the persistent subscriptions", "--ignore-subscriptions"]);
    output(ignored, 0, "Yes");
    assert_contains(&output(of_follower, 0, "Yes"), &["knows no earlier loss"]);

    std::fs::create_dir(site.path("state")).expect("created");
    assert_contains(&output(check(&follower, &[]), 0, "Yes"), &["knows no earlier loss"]);
    assert_eq!(site.path("state").read_dir().expect("a directory").count(), 0);
    site.write("state/state.redb", "x".repeat(10_000));
    let damaged = check(&follower, &[]);
    assert_contains(&output(damaged, 1, "No"), &["unknown whether the node has the last copy", "state.redb"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_unread_list_is_unknown_and_a_spike_is_no_problem() {
    let spike = |cluster: &Cluster| cluster.set_queue_delay(2, Duration::from_millis(1_002));
    let clusters = [serve(|cluster| cluster.forbid("/subscriptions")).await, serve(spike).await];
    let [unread, spike] = clusters.each_ref().map(|(_, nodes)| start(&mut health(&nodes.urls()[0], &[])));
    assert_contains(&output(unread, 1, UNKNOWN), &["/subscriptions: 401"]);
    assert_contains(&output(spike, 0, HEALTHY), &["Observed", "Delay at queue"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn init_writes_the_size_if_it_is_readable_or_given() {
    let (cluster, nodes) = serve(|_| {}).await;
    let size_line = |flags: &[&str]| {
        let directory = TempDir::new().expect("created");
        let ended = start(tidegate(&["init", "--node", &nodes.urls()[0]]).args(flags).current_dir(&directory)).wait();
        let file = std::fs::read_to_string(directory.path().join("tidegate.toml")).expect("written");
        let line = file.lines().find(|line| line.starts_with("expected_nodes")).map(str::to_owned);
        assert_eq!(format!("{ended:?}").contains("Set `expected_nodes`"), line.is_none(), "{ended:?}");
        line
    };
    assert_eq!(size_line(&[]).as_deref(), Some("expected_nodes = 3"));
    cluster.forbid("/info/options");
    assert_eq!(size_line(&[]), None);
    assert_eq!(size_line(&["--expected-nodes", "5"]).as_deref(), Some("expected_nodes = 5"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_lone_leader_is_a_problem() {
    let peers: [fn(&Cluster, usize); 3] = [Cluster::kill, Cluster::hang, |_, _| ()];
    let mut runs = Vec::new();
    for change in peers {
        let (cluster, nodes) = serve(|_| ()).await;
        cluster.forbid("/info/options");
        cluster.set_cluster_size(3, 1);
        cluster.restart(3);
        (1..=2).for_each(|node| change(&cluster, node));
        cluster.advance(Duration::from_secs(30));
        let urls = nodes.urls();
        runs.push((start(&mut health(&urls[2], &[&urls[0], &urls[1], "--json"])), nodes));
    }
    for (process, _nodes) in runs {
        let report: Value = serde_json::from_str(&output(process, 1, "{")).expect("JSON");
        assert_contains(
            &report["problems"].to_string(),
            &["leads without showing a majority", "accepts writes", "ClusterSize=1"],
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_paused_cluster_is_not_healthy_and_a_listed_node_needs_no_agent() {
    let (cluster, nodes) = serve(|_| {}).await;
    let listed = [1, 2, 3].map(|node| format!("orders/{}", cluster.address(node)));
    let site = Site::new(&format!(
        "[status]\nlisten = '127.0.0.1:0'\n[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = {:?}\n\
         [[source]]\ntype = 'agents'\ntoken = 't0ken'\nnodes = {listed:?}\n[[integration]]\nname = 'ops'\nsink = 'console'\n",
        nodes.urls()
    ));
    let probe = site.run(&["check", "--probe"]).stdout;
    assert!(probe.contains("Only the running agent") && !probe.contains("run a node agent"), "{probe}");

    let agent = site.start();
    agent.wait_until_started().await;
    let failed = r#"{"id":"1","kind":"instances-provision-failed","resource":{"cluster":"orders"}}"#;
    assert_eq!(send(&agent.address(), "POST /v1/notifications", failed).await.expect("a response").status, 202);
    let report = output(start(&mut site.command(&["health"])), 1, UNKNOWN);
    assert_contains(&report, &["its monitoring is paused (Cluster instances failed to provision)."]);
    agent.stop().await;
}

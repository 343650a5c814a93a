//! Checks every 10 s of a recording whether each node may stop, and compares the results with `ok_to_stop.txt`.
//!
//! ```text
//! INCIDENT=all cargo test -p tidegate-simulated --test incidents ok_to_stop -- --nocapture
//! ```

mod oracle;

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;
use std::{env, fs};

use chrono::DateTime;
use futures::future::join_all;
use regex::Regex;
use tidegate_simulated::{Cluster, Recording};
use tidegate_source::Source as _;
use tidegate_source_kurrentdb::{KurrentDb, StopCheck};
use tidegate_testkit::TokioClock;
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep_until};

use self::oracle::Oracle;
use crate::incident::Incident;
use crate::service::{forward, own_network};
use crate::setup::RECORDED;

const DEFAULT: [&str; 6] =
    ["broken-link", "no-quorum", "rolling-restart", "leader-disk-hangs", "partition-heals", "pods-replaced"];
/// The seconds from the join of a node to a yes for all nodes.
const LONGEST_WAIT: u64 = 60;
/// The seconds of a check if a node does not respond.
const LONGEST_CHECK: u64 = 15;

/// A result for a node. Times are seconds of the recording.
#[derive(Debug)]
struct Check {
    node: u8,
    began: u64,
    ended: u64,
    result: StopCheck,
}

#[test]
fn a_node_may_stop_only_if_the_writes_continue() {
    let selected = env::var("INCIDENT").ok();
    let is_selected = |name: &str| selected.as_ref().map_or(DEFAULT.contains(&name), |one| one == name || one == "all");
    let (mut total, mut yes, mut late, mut longest, mut wrong) = (0, 0, 0, 0, Vec::new());
    for oracle in Oracle::all().filter(|oracle| is_selected(oracle.name)) {
        // Only Linux has all of 127.0.0.0/8.
        let has_discovery = oracle.name == "pods-replaced" && cfg!(target_os = "linux");
        for discover in [false].into_iter().chain(has_discovery.then_some(true)) {
            let name = format!("{}{}", oracle.name, if discover { " with discover" } else { "" });
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build();
            let checks = runtime.expect("a runtime").block_on(replay(&oracle, discover));
            for check in &checks {
                let is_ok = check.result.is_ok();
                total += 1;
                yes += usize::from(is_ok);
                if oracle.expected(check) == Some(!is_ok) {
                    wrong.push(format!("{name}: wrong {}: {check:?}", if is_ok { "YES" } else { "no" }));
                } else if is_ok && oracle.ends_writes(check) {
                    late += 1;
                    println!("{name}: yes for {} at {} s misses a new fault", check.node, check.ended);
                }
            }
            for (joined, node) in oracle.joins() {
                let is_yes = |check: &&Check| check.node == node && check.ended >= joined && check.result.is_ok();
                match checks.iter().find(is_yes).map(|check| check.ended - joined) {
                    Some(wait @ ..=LONGEST_WAIT) => longest = wait.max(longest),
                    wait => wrong.push(format!("{name}: yes for {node} takes {wait:?} s from the join at {joined} s")),
                }
            }
        }
    }
    println!(
        "{total} checks: {yes} yes ({late} miss a new fault), {} no; longest time to yes: {longest} s",
        total - yes
    );
    assert!(total > 0, "INCIDENT is {selected:?}; expected `all` or a name in ok_to_stop.txt");
    assert!(wrong.is_empty(), "{} wrong results:\n{}", wrong.len(), wrong.join("\n"));
}

/// Returns the checks in order of time. With `discover`, the source has only the address of a service.
async fn replay(oracle: &Oracle, discover: bool) -> Vec<Check> {
    // The hosts are 111 and so on, because the test of the alerts listens on 11 at the same time.
    let network = if discover { own_network() + "1" } else { RECORDED.to_owned() };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a free port");
    let seeds: Vec<SocketAddr> = if discover { vec![listener.local_addr().expect("an address")] } else { Vec::new() };
    let clock = TokioClock::starting_at(DateTime::from_timestamp(1_800_000_000, 0).expect("a date"));
    let cluster = Cluster::builder().with_recording(recording(oracle.name, &network)).with_speed(1.0).with_clock(clock);
    let cluster = cluster.with_discovery_from(seeds.clone()).build().expect("valid settings");
    let nodes = cluster.addresses().to_vec();
    tokio::spawn(forward(listener, move || nodes.clone()));

    let configured = if discover { &*seeds } else { cluster.addresses() };
    let urls = configured.iter().map(|address| format!("http://{address}"));
    let mut source = KurrentDb::builder("orders").with_nodes(urls).with_discover(discover).with_clock(clock);
    // The further addresses are those of a replica or of replaced nodes.
    if configured.len() > 3 {
        source = source.with_expected_nodes(3);
    }
    let (source, network) = (&source.build().expect("valid settings"), &network);

    // The nodes respond while this stream exists.
    let _running = cluster.open(None).await.expect("opened");
    let scenes = cluster.scenes();
    let start = Instant::now() + scenes[1].at;
    let length = scenes.last().expect("the end").at.as_secs() - scenes[1].at.as_secs();
    let mut checks = Vec::new();
    for began in (1..length - LONGEST_CHECK).step_by(10) {
        for &node in &oracle.nodes {
            checks.push(async move {
                sleep_until(start + Duration::from_secs(began)).await;
                // The expected results are about the writes, and most recordings lack the details of the subscriptions.
                let result = Box::pin(source.ok_to_stop_ignoring_subscriptions(&format!("{network}{node}"))).await;
                Check { node, began, ended: start.elapsed().as_secs(), result }
            });
        }
    }
    join_all(checks).await
}

/// Reads an incident, or a recording that has only the gossip.
fn recording(name: &str, network: &str) -> Recording {
    let path = format!("{}/tests/recordings/data/{name}.jsonl", env!("CARGO_MANIFEST_DIR"));
    let Ok(text) = fs::read_to_string(path) else { return Incident::read(name).recording_from(0.0, network) };
    // These files have no chaser, without which each result is no. They end with the last join, at 201 s at most.
    let writer = Regex::new(r#""writerCheckpoint":(\d+)"#).expect("a pattern");
    let text = writer.replace_all(&text, r#"$0,"chaserCheckpoint":$1"#).replace(RECORDED, network);
    Recording::parse(&format!("{text}\n{{\"at\":270,\"event\":\"end\"}}\n")).expect("a valid recording")
}

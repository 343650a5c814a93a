//! `tidegate health --json` keeps the fields, the keywords and the exit codes of the last release.

use std::time::Duration;

use serde_json::{Value, json};
use tidegate_testkit::kurrentdb::Cluster;
use tokio::time::sleep;

use crate::{folder, text, tidegate};

/// The fields whose values scripts compare. Other values, such as times and texts, only keep their type.
const KEYWORDS: [&str; 9] =
    ["backlog_unit", "exit_code", "health", "kind", "ok_to_stop", "problems", "severity", "state", "unit"];
const STEP: Duration = Duration::from_millis(200);

#[tokio::test]
async fn healthy_cluster() {
    compare("healthy", |_| {}, None).await;
}

#[tokio::test]
async fn dead_node() {
    compare("dead-node", |cluster| cluster.kill(3), None).await;
}

#[tokio::test]
async fn no_node_responds() {
    compare("unknown", |cluster| (1..=3).for_each(|node| cluster.kill(node)), None).await;
}

#[tokio::test]
async fn node_may_stop() {
    compare("may-stop", |_| {}, Some(2)).await;
}

#[tokio::test]
async fn node_may_not_stop() {
    compare("may-not-stop", |cluster| cluster.kill(3), Some(2)).await;
}

/// Compares the output with the saved one. With `TIDEGATE_WRITE_HEALTH=1`, saves it first.
async fn compare(case: &str, fault: fn(&Cluster), node_to_stop: Option<usize>) {
    let found = health(fault, node_to_stop).await;
    let path = folder("health").join(format!("{case}.json"));
    if std::env::var_os("TIDEGATE_WRITE_HEALTH").is_some() {
        std::fs::write(&path, format!("{found:#}\n")).expect("written");
    }
    let saved: Value = std::fs::read_to_string(&path).expect("readable").parse().expect("JSON");
    assert_eq!(lost("", &saved, Some(&found)), [""; 0], "compared with {}: {found:#}", path.display());
}

async fn health(fault: fn(&Cluster), node_to_stop: Option<usize>) -> Value {
    let cluster = Cluster::builder().insecure().build();
    let nodes = cluster.serve().await.expect("free ports");
    fault(&cluster);
    cluster.advance(Duration::from_secs(30));
    let mut command = tidegate();
    command.args(["health", "--json", "--cluster", "orders"]).args(nodes.urls());
    if let Some(node) = node_to_stop {
        command.args(["--ok-to-stop", &cluster.address(node)]);
    }
    let running = tokio::task::spawn_blocking(move || command.output());
    while !running.is_finished() {
        sleep(STEP).await;
        cluster.advance(STEP);
    }
    let output = running.await.expect("no panic").expect("started");
    assert_eq!(String::from_utf8_lossy(&output.stdout).lines().count(), 1, "{}", text(&output));
    let printed: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    json!({ "exit_code": output.status.code(), "output": printed })
}

/// Returns the paths in `saved` that are missing or have changed. Lists can have another order, and more items.
fn lost(path: &str, saved: &Value, found: Option<&Value>) -> Vec<String> {
    let is_keyword = path.rsplit('.').next().is_some_and(|field| KEYWORDS.contains(&field));
    match (saved, found) {
        (Value::Object(saved), Some(Value::Object(found))) => {
            saved.iter().flat_map(|(field, value)| lost(&format!("{path}.{field}"), value, found.get(field))).collect()
        }
        (Value::Array(saved), Some(Value::Array(found))) => {
            let path = format!("{path}[]");
            let closest = |item| found.iter().map(|other| lost(&path, item, Some(other))).min_by_key(Vec::len);
            saved.iter().flat_map(|item| closest(item).unwrap_or_else(|| vec![path.clone()])).collect()
        }
        (_, Some(found)) if is_keyword && saved != found => vec![format!("{path}: {found} instead of {saved}")],
        (_, Some(found)) if saved.is_null() || std::mem::discriminant(saved) == std::mem::discriminant(found) => {
            Vec::new()
        }
        _ => vec![path.to_owned()],
    }
}

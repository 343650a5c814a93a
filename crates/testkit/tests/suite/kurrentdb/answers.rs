//! Permissions and metrics.

use chrono::TimeDelta;
use http::Request;
use http::header::AUTHORIZATION;
use tidegate_testkit::kurrentdb::{Cluster, Version, basic};

use super::SECOND;
use super::view::TIMEOUT;

const GIB: u64 = 1 << 30;

/// Returns the metrics of a node without authentication.
fn metrics(cluster: &Cluster, node: usize) -> String {
    let response = cluster.get(node, "/metrics").within(TIMEOUT).expect("a response");
    String::from_utf8(response.body().to_vec()).expect("UTF-8")
}

/// Returns the value of the first series whose line contains all `words`; `None` without such a series.
fn value(cluster: &Cluster, node: usize, words: &[&str]) -> Option<f64> {
    let page = metrics(cluster, node);
    let line = page.lines().find(|line| !line.starts_with('#') && words.iter().all(|word| line.contains(word)))?;
    line.split(' ').nth_back(1)?.parse().ok()
}

#[test]
fn metrics_need_credentials_and_gossip_does_not() {
    let cluster = Cluster::builder().build();
    let ask = |path: &str, credentials: Option<(&str, &str)>| {
        let mut request = Request::get(path);
        if let Some((name, password)) = credentials {
            request = request.header(AUTHORIZATION, basic(name, password));
        }
        let request = request.body(bytes::Bytes::new()).expect("a request");
        cluster.ask(1, &request).within(TIMEOUT).expect("a response")
    };
    let bare = ask("/metrics", None);
    assert_eq!((bare.status().as_u16(), bare.body().len(), bare.headers().get("www-authenticate")), (401, 0, None));
    let wrong = ask("/gossip", Some(("admin", "guess")));
    assert_eq!(
        (wrong.status().as_u16(), &wrong.headers()["www-authenticate"]),
        (401, &"X-Basic realm=\"ESDB\"".parse().expect("a header"))
    );
    assert_eq!(ask("/gossip", None).status(), 200);
    assert_eq!(ask("/metrics", Some(("admin", "changeit"))).status(), 200);
    assert_eq!(ask("/stats", None).status(), 404);
    cluster.forbid("/metrics");
    let forbidden = ask("/metrics", Some(("admin", "changeit")));
    assert_eq!((forbidden.status().as_u16(), forbidden.headers().get("www-authenticate")), (401, None), "never 403");
    let open = Cluster::builder().insecure().build();
    assert_eq!(open.get(1, "/metrics").within(TIMEOUT).expect("a response").status(), 200);
}

#[test]
fn metrics_show_the_machine() {
    let cluster = Cluster::builder().insecure().build();
    // Returns the value of the first series with this name and label.
    let value = |words: [&str; 2]| -> String {
        let page = cluster.get(2, "/metrics").within(TIMEOUT).expect("a response");
        let page = String::from_utf8(page.body().to_vec()).expect("UTF-8");
        let line = page.lines().find(|line| line.starts_with(words[0]) && line.contains(words[1])).expect(words[1]);
        line.split(' ').nth_back(1).expect("a value").to_owned()
    };
    cluster.set_load(2, 3.0);
    cluster.set_tasks(2, 9.0);
    cluster.set_memory(2, 10 * GIB, 16 * GIB);
    cluster.set_disk(2, 100 * GIB, 200 * GIB, 1_048_576.0);
    cluster.set_cpu(2, 77.5);
    let load = |period| value(["kurrentdb_sys_load_avg{", period]).parse::<f64>().expect("a number");
    assert_eq!(value(["kurrentdb_sys_load_avg{", "\"1m\""]), "3");
    cluster.advance(SECOND * 60);
    assert!((6.7..6.9).contains(&load("\"1m\"")), "9 - 6/e: {}", load("\"1m\""));
    assert!(load("\"15m\"") < 3.5);
    assert_eq!(value(["kurrentdb_sys_cpu{", ""]), "77.5");
    assert_eq!(value(["kurrentdb_sys_mem_bytes{", "free"]), (6 * GIB).to_string());
    assert_eq!(value(["kurrentdb_sys_mem_bytes{", "total"]), "10307921510", "60 % of it");
    let used = value(["kurrentdb_sys_disk_bytes{", "disk=\"/var/lib/kurrentdb\",kind=\"used\""]);
    assert_eq!(used, (100 * GIB + 60 * 1_048_576).to_string());
    let before = value(["kurrentdb_io_bytes_total{", ""]);
    cluster.advance(SECOND);
    assert_ne!(value(["kurrentdb_io_bytes_total{", ""]), before);
}

#[test]
fn version_26_reports_only_the_current_statuses() {
    let cluster = Cluster::builder().insecure().build();
    cluster.elect();
    cluster.scavenge(1);
    cluster.advance(SECOND * 20);
    let page = metrics(&cluster, 1);
    assert_eq!(page.matches("kurrentdb_statuses{").count(), 3);
    assert!(page.contains("status=\"Follower\"") && page.contains("status=\"Accumulation\""));
}

#[test]
fn only_old_versions_keep_the_error_of_a_connector() {
    for (version, keeps_error) in [(Version::V25_0, true), (Version::V26_1, false)] {
        let cluster = Cluster::builder().insecure().with_version(version).build();
        cluster.fail_connector("sink", "a bug");
        cluster.start_connector("sink");
        cluster.stop_connector("sink");
        let request = Request::get("/connectors").header("content-type", "application/json");
        let request = request.body(bytes::Bytes::from("{}")).expect("a request");
        let response = cluster.ask(1, &request).within(TIMEOUT).expect("a response");
        let body: serde_json::Value = serde_json::from_slice(response.body()).expect("JSON");
        assert_eq!(body["items"][0]["state"], "CONNECTOR_STATE_STOPPED");
        assert_eq!(body["items"][0]["errorDetails"].is_object(), keeps_error, "{version}");
    }
}

#[test]
fn the_last_status_is_the_state_of_the_node() {
    let cluster = Cluster::builder().insecure().with_version(Version::V25_0).build();
    cluster.elect();
    cluster.advance(SECOND * 20);
    let page = cluster.get(1, "/metrics").within(TIMEOUT).expect("a response");
    let page = String::from_utf8(page.body().to_vec()).expect("UTF-8");
    let last = |status: &str| -> i64 {
        let words = format!("name=\"Node\",status=\"{status}\"}} ");
        let (_, rest) = page.split_once(&words).expect(status);
        rest.split(' ').next().and_then(|value| value.parse().ok()).expect("seconds")
    };
    assert_eq!(last("Follower"), cluster.now().timestamp());
    assert!(last("Leader") <= cluster.now().timestamp() - 19 && last("ResigningLeader") < last("Follower"));
}

#[test]
fn a_former_leader_keeps_its_last_values_until_it_restarts() {
    let cluster = Cluster::builder().insecure().build();
    let parked = |node| value(&cluster, node, &["persistent_sub_parked_messages", "billing"]);
    assert_eq!((parked(1), parked(2)), (Some(0.0), None));
    cluster.park_messages(7);
    cluster.elect();
    cluster.advance(SECOND * 20);
    cluster.park_messages(0);
    cluster.fault_projection("a bug");
    cluster.advance(SECOND);
    let leader = cluster.leaders()[0];
    assert_eq!((parked(1), parked(leader)), (Some(7.0), Some(0.0)));
    let faulted = |node| value(&cluster, node, &["projection_status", "orders-by-customer", "Faulted"]);
    assert_eq!((faulted(1), faulted(leader)), (Some(0.0), Some(1.0)));
    cluster.restart(1);
    cluster.advance(SECOND * 20);
    assert_eq!((parked(1), faulted(1)), (None, None));
}

#[test]
fn metrics_show_the_faults_of_consumers() {
    let cluster = Cluster::builder().insecure().build();
    let projection = |name| value(&cluster, 1, &[name, "orders-by-customer"]).expect(name);
    let subscription = |name| value(&cluster, 1, &[name, "billing"]).expect(name);
    let rates = || {
        let names =
            ["projection_events_processed", "persistent_sub_last_known_event_number", "checkpointed_event_number"];
        let read = || [projection(names[0]), subscription(names[1]), subscription(names[2])];
        let before = read();
        cluster.advance(SECOND * 100);
        let after = read();
        [0, 1, 2].map(|index| after[index] > before[index])
    };
    assert_eq!((rates(), projection("projection_progress")), ([true, true, true], 1.0));
    assert_eq!(value(&cluster, 1, &["projection_state_size{"]), None, "it is below half of the limit");
    cluster.stall_projection();
    cluster.stall_subscription();
    cluster.set_projection_state(10 << 20);
    assert_eq!((rates(), projection("projection_running")), ([false, true, false], 1.0));
    assert!(projection("projection_progress") < 1.0);
    assert_eq!(projection("projection_state_size{").to_string(), "10485760");
    cluster.recover_consumers();
    cluster.fault_projection("Cannot read property 'value' of undefined");
    assert_eq!((rates(), projection("projection_running")), ([false, true, true], 0.0));

    cluster.set_gc_pause(1, SECOND * 2);
    cluster.set_queue_delay(1, SECOND * 3);
    assert_eq!(value(&cluster, 1, &["gc_pause_duration_max_seconds"]), Some(2.0));
    assert_eq!(value(&cluster, 1, &["queue_queueing_duration_max_seconds", "Readers"]), Some(3.0));
}

#[test]
fn every_node_returns_the_reason_of_a_faulted_projection() {
    let cluster = Cluster::builder().insecure().build();
    cluster.fault_projection("Cannot read property 'value' of undefined");
    for node in 1..=3 {
        let response = cluster.get(node, "/projections/any").within(TIMEOUT).expect("a response");
        let body: serde_json::Value = serde_json::from_slice(response.body()).expect("JSON");
        let projection = &body["projections"][5];
        assert_eq!(
            (&projection["name"], &projection["status"]),
            (&"orders-by-customer".into(), &"Faulted (Enabled)".into())
        );
        assert_eq!(projection["stateReason"], "Cannot read property 'value' of undefined");
    }
}

#[test]
fn a_license_has_the_remaining_days() {
    let cluster = Cluster::builder().insecure().build();
    let license = || cluster.get(1, "/license").within(TIMEOUT).expect("a response");
    assert_eq!(license().status(), 404);
    cluster.set_license_expiry(cluster.now() + TimeDelta::hours(36));
    let body: serde_json::Value = serde_json::from_slice(license().body()).expect("JSON");
    assert_eq!((&body["daysRemaining"], &body["isExpired"]), (&"1.50".into(), &"false".into()));
    cluster.set_license_expiry(cluster.now() - TimeDelta::hours(1));
    let body: serde_json::Value = serde_json::from_slice(license().body()).expect("JSON");
    assert_eq!((&body["daysRemaining"], &body["isExpired"]), (&"0.00".into(), &"true".into()));
}

#[test]
fn a_scavenge_takes_ten_minutes() {
    let cluster = Cluster::builder().insecure().build();
    let current = || {
        let page = metrics(&cluster, 2);
        let lines = page.lines().filter(|line| line.contains("name=\"Scavenge\""));
        let last = lines.max_by_key(|line| line.split(' ').nth_back(1).expect("seconds").to_owned()).expect("a status");
        last.split("status=\"").nth(1).expect("a status").split('"').next().expect("its name").to_owned()
    };
    assert_eq!(current(), "Idle");
    cluster.scavenge(2);
    for (seconds, status) in [(60, "Accumulation"), (100, "Chunk Execution"), (430, "Chunk Execution"), (60, "Idle")] {
        cluster.advance(SECOND * seconds);
        assert_eq!(current(), status);
    }
}

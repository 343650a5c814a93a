//! Figures that detectors need, but the nodes do not report.

use bytes::Bytes;
use http::Response;
use tidegate_source_kurrentdb::KurrentDb;
use tidegate_testkit::server::{Server, text};

use super::{HEALTHY, Pages, gossip_body, json};

/// Starts a leader of this version whose metrics are those of the fixture `file` without the lines with `removed`.
async fn leader(version: &str, file: &str, removed: &[&str]) -> (Server, Pages) {
    let pages = Pages::default();
    let node = pages.clone();
    let server = Server::start(move |request| node.get(request)).await;
    let gossip = String::from_utf8(gossip_body(HEALTHY[0], &[&server]).to_vec()).expect("UTF-8");
    pages.set("/gossip", json(gossip.replace("26.1.0", version).into()));
    let path = format!("{}/tests/fixtures/metrics/{file}.prom", env!("CARGO_MANIFEST_DIR"));
    let metrics = std::fs::read_to_string(path).expect("a fixture");
    let lines = metrics.lines().filter(|line| !removed.iter().any(|part| line.contains(part)));
    pages.set("/metrics", text(200, lines.fold(String::new(), |text, line| text + line + "\n")));
    (server, pages)
}

async fn probe(server: &Server) -> Vec<String> {
    let source = KurrentDb::builder("orders").with_nodes([server.url()]).with_physical_cores(4).build();
    let notes = source.expect("valid").probe().await;
    let suffix = format!(" (node {} of cluster orders)", server.address());
    notes.into_iter().map(|note| note.strip_suffix(&suffix).expect("names the node").to_owned()).collect()
}

fn list(body: &'static str) -> Response<Bytes> {
    json(body.into())
}

#[tokio::test(start_paused = true)]
async fn names_the_detectors_without_metrics_and_the_reason() {
    let (server, pages) = leader("24.10.14", "v24.10-leader", &["gc_pause", "persistent_sub"]).await;
    let gc_pause = "gc-pause is unknown: the server does not report kurrentdb.gc_pause_duration_max_seconds; enable \
                    GcPauseDuration in its metricsconfig.json";
    assert_eq!(probe(&server).await, [gc_pause], "there are no projections and subscriptions");

    pages.set("/projections/any", list(r#"{"projections":[{"name":"$streams","status":"Running"}]}"#));
    pages.set("/subscriptions", list(r#"[{"eventStreamId":"orders","groupName":"billing"}]"#));
    let notes = probe(&server).await;
    assert_eq!(notes.len(), 4, "{notes:#?}");
    assert_eq!(
        notes[1],
        "projection-state-size is unknown: the server is older than 25.1, the first version with \
         kurrentdb.projection_state_size_bound"
    );
    assert!(notes[2].starts_with("subscription-parked is unknown: ") && notes[3].starts_with("subscription-stalled "));
    assert!(notes[2].ends_with("enable PersistentSubscriptionStats in its metricsconfig.json"), "{notes:#?}");

    pages.set("/metrics", text(401, ""));
    let failure = "cannot read /metrics: 401 Unauthorized (the node requires authentication; set `credentials`)";
    assert_eq!(probe(&server).await, [failure]);
}

#[tokio::test(start_paused = true)]
async fn version_with_wrong_values_is_known_from_gossip() {
    let root =
        |line: Response<Bytes>| line.map(|body| String::from_utf8_lossy(&body).replace("/var/lib/eventstore", "/"));
    for (version, expected) in [("24.10.1", 1), ("24.10.2", 0)] {
        let (server, pages) = leader(version, "v24.10-leader", &[]).await;
        let request = http::Request::get("/metrics").body(Bytes::new()).expect("a request");
        pages.set("/metrics", root(pages.get(&request)).map(Bytes::from));
        let notes = probe(&server).await;
        assert_eq!(
            notes.iter().filter(|note| note.starts_with("disk-usage is unknown: versions 24.6.0")).count(),
            expected
        );
    }
}

#[tokio::test(start_paused = true)]
async fn unreadable_gossip_or_metrics_are_failures() {
    for path in ["/gossip", "/metrics"] {
        let (server, pages) = leader("24.10.14", "v24.10-leader", &["gc_pause"]).await;
        let source = KurrentDb::builder("orders").with_nodes([server.url()]).with_physical_cores(4).build();
        let source = source.expect("valid");
        let inspection = source.inspect().await;
        assert_eq!((inspection.failures.len(), inspection.notes.len()), (0, 1));
        pages.set(path, text(401, ""));
        let failures = source.inspect().await.failures;
        assert!(matches!(&*failures, [one] if one.starts_with(&format!("cannot read {path}: 401"))), "{failures:?}");
    }
}

#[test]
fn excluded_metrics_are_known_without_a_request() {
    let builder = || KurrentDb::builder("orders").with_nodes(["https://a", "https://b"]).with_physical_cores(4);
    assert_eq!(builder().build().expect("valid").missing_figures(), [""; 0]);
    let missing = builder().with_exclude(["*.gc_*"]).build().expect("valid").missing_figures();
    let expected = "gc-pause is unknown: `include` and `exclude` leave out kurrentdb.gc_pause_duration_max_seconds \
                    (cluster orders)";
    assert_eq!(missing, [expected]);
}

//! Figures that detectors need, but the nodes do not report, and the advice on a cluster.

use bytes::Bytes;
use http::Response;
use serde_json::json;
use tidegate_base::Secret;
use tidegate_source_kurrentdb::KurrentDb;
use tidegate_testkit::ManualClock;
use tidegate_testkit::server::{Server, text};

use super::{HEALTHY, Pages, gossip_body, json, seconds};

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
    pages.set("/projections/any", list(r#"{"projections":[{"name":"$streams","status":"Running"}]}"#));
    pages.set("/subscriptions", list("[]"));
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
    let state_size = "projection-state-size is unknown: the server is older than 25.1, the first version with \
                      kurrentdb.projection_state_size_bound; upgrade the server";
    assert_eq!(probe(&server).await, [gc_pause, state_size], "there are no subscriptions");

    pages.set("/subscriptions", list(r#"[{"eventStreamId":"orders","groupName":"billing"}]"#));
    let notes = probe(&server).await;
    assert_eq!(notes.len(), 5, "{notes:#?}");
    for (note, kind) in notes[2..].iter().zip(["parked", "skipped", "stalled"]) {
        assert!(note.starts_with(&format!("subscription-{kind} is unknown: ")), "{notes:#?}");
    }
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
        assert_eq!((inspection.failures.len(), inspection.notes.len()), (0, 2));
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
    let expected = "gc-pause is unknown: `include` and `exclude` leave out kurrentdb.gc_pause_duration_max_seconds; \
                    include the metric (cluster orders)";
    assert_eq!(missing, [expected]);
}

fn fixture(name: &str) -> String {
    String::from_utf8(gossip_body(name, &[]).to_vec()).expect("UTF-8")
}

/// Returns a response of `/info`, `second` seconds after a full minute.
fn info(version: &str, authentication: &str, second: u32) -> Response<Bytes> {
    let body = json!({ "esVersion": version, "authentication": { "type": authentication, "properties": [] } });
    let response = Response::builder().header("date", format!("Sat, 26 Dec 2026 12:00:{second:02} GMT"));
    response.body(body.to_string().into()).expect("a response")
}

/// Starts a node that responds only to requests without credentials. An empty `gossip` is invalid.
async fn node(gossip: &str, info: Response<Bytes>) -> Server {
    let pages = Pages::default();
    pages.set("/gossip", json(gossip.to_owned().into()));
    pages.set("/info", info);
    let has_credentials = |request: &http::Request<Bytes>| request.headers().contains_key("authorization");
    Server::start(move |request| if has_credentials(request) { text(401, "") } else { pages.get(request) }).await
}

/// Returns the advice, with `a`, `b` and `c` for the servers, and short names for the members in the fixtures.
async fn advice_at(clock: ManualClock, servers: &[Server]) -> Vec<String> {
    let builder = KurrentDb::builder("orders").with_nodes(servers.iter().map(Server::url)).with_clock(clock);
    let source = builder.with_credentials("ops", Secret::literal("s3cret")).without_metrics().build().expect("valid");
    let inspection = source.inspect().await;
    assert_eq!(source.probe().await, inspection.failures, "advice is neither a failure nor a note");
    let mut text = inspection.advice.join("\n").replace(".kdb.example.net:2113", "");
    for (server, name) in servers.iter().zip(["a", "b", "c"]) {
        text = text.replace(&server.address().to_string(), name);
    }
    text.lines().map(str::to_owned).collect()
}

async fn advice(servers: &[Server]) -> Vec<String> {
    advice_at(ManualClock::new(), servers).await
}

#[tokio::test(start_paused = true)]
async fn advises_once_on_each_flaw_of_a_version() {
    let [support, passwords, all, pinned, append] = ["without support", "passwords", "$all", "pinned", "multi-stream"];
    let [parked, files, scavenges, leak] = ["lose parked messages", "GHSA-r8vq-5875-cq97", "scavenges fail", "leaks"];
    for (version, expected, target) in [
        ("21.10.11.0", &[support][..], "24.10.14"),
        ("22.10.4.0", &[support, passwords, all, pinned], "24.10.14"),
        ("22.10.5.0", &[support, all, pinned], "24.10.14"),
        ("22.10.6.0", &[support, pinned], "24.10.14"),
        ("23.10.0.0", &[support, passwords, all, pinned], "24.10.14"),
        ("23.10.1.0", &[support, all, pinned], "24.10.14"),
        ("23.10.2.0", &[support, pinned], "24.10.14"),
        ("24.10.0", &[pinned], "24.10.14"),
        ("24.10.13", &[pinned], "24.10.14"),
        ("24.10.14", &[], ""),
        ("25.0.0", &[support, pinned], "26.0.4"),
        ("25.1.0", &[support, pinned, append, parked], "26.0.4"),
        ("25.1.1", &[support, pinned, parked], "26.0.4"),
        ("26.0.2", &[pinned, parked], "26.0.4"),
        ("26.0.3", &[parked], "26.0.4"),
        ("26.0.4", &[], ""),
        ("26.1.0", &[parked, files], "26.1.2"),
        ("26.1.1", &[parked], "26.1.2"),
        ("26.1.2", &[], ""),
        ("26.2.0", &[scavenges, leak], "26.2.2"),
        ("26.2.1", &[leak], "26.2.2"),
        ("26.2.2", &[], ""),
        ("99.1.0", &[], ""),
        ("0.0.0-prerelease", &[], ""),
        ("unknown_version", &[], ""),
    ] {
        let gossip = fixture(HEALTHY[0]).replace("26.1.0", version);
        let start = || node(&gossip, info(version, "internal", 0));
        let advice = advice(&[start().await, start().await]).await;
        assert_eq!(advice.len(), expected.len(), "{version}: {advice:#?}");
        for (advice, problem) in advice.iter().zip(expected) {
            assert!(advice.contains(problem) && advice.contains(" on node1, node2, node3. "), "{version}: {advice}");
            assert!(advice.contains(&format!("pgrade to {target}")), "{version}: {advice}");
            assert_eq!(advice.contains("needs a license"), target == "26.2.2", "{version}: {advice}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn one_node_without_info_shows_mixed_versions() {
    let expected = [
        "cluster orders runs different versions: 25.1.4 on node1 and 26.1.0 on node2, node3. Its features and fixes can \
         change with each election, so upgrade all nodes to the same version.",
        "cluster orders runs a version without support: 25.1.4 on node1. It gets no more fixes, so upgrade to \
         26.1.2.",
        "cluster orders runs a version that can store a wrong checkpoint for a pinned persistent subscription: 25.1.4 on \
         node1. Upgrade to 26.1.2 if you use a pinned consumer strategy.",
        "cluster orders runs a version that can lose parked messages, or stall a projection, after a failed write: 25.1.4 \
         on node1 and 26.1.0 on node2, node3. Upgrade to 26.1.2 if you use persistent subscriptions or projections.",
        "cluster orders runs a version that lets a privileged reader of $all read files and send requests from the server \
         (GHSA-r8vq-5875-cq97): 26.1.0 on node2, node3. Upgrade to 26.1.2.",
    ];
    assert_eq!(advice(&[node(&fixture("mixed-versions.node1"), text(404, "")).await]).await, expected);
}

#[tokio::test(start_paused = true)]
async fn version_is_read_from_info_if_the_gossip_has_none() {
    for (gossip, name) in [(fixture("v22.10-healthy-3.node1"), "node1"), (String::new(), "a")] {
        let advice = advice(&[node(&gossip, info("22.10.6.0", "internal", 0)).await]).await;
        assert!(advice[0].contains(&format!("without support: 22.10.6 on {name}. ")), "{advice:#?}");
    }
}

/// Returns a gossip fixture with a version that needs no upgrade.
fn without_flaws(name: &str) -> String {
    fixture(name).replace("26.1.0", "26.1.2")
}

#[tokio::test(start_paused = true)]
async fn advises_once_on_insecure_mode() {
    let gossip = without_flaws(HEALTHY[0]);
    let start = |authentication| node(&gossip, info("26.1.2", authentication, 0));
    let servers = [start("insecure").await, start("internal").await, start("insecure").await];
    let expected = "cluster orders runs in insecure mode on a, c. Anyone who can connect can read and delete all data, \
                    so in production set up certificates and turn off `Insecure`.";
    assert_eq!(advice(&servers).await, [expected]);
}

#[tokio::test(start_paused = true)]
async fn advises_on_an_even_number_of_voters_only_in_a_steady_cluster() {
    let replica = without_flaws("read-only-replica.node1");
    let four = replica.replace(r#""isReadOnlyReplica":true"#, r#""isReadOnlyReplica":false"#);
    let four = four.replace(r#""ReadOnlyReplica""#, r#""Follower""#);
    let start = |gossip| node(gossip, text(404, ""));
    let expected = "cluster orders has 4 voting nodes: a, node2, node3, node4. It survives no more failures than with \
                    one node less, so add a voting node or restore a missing one.";
    assert_eq!(advice(&[start(&four).await]).await, [expected]);

    let replaced = four.replacen(r#""isAlive":true"#, r#""isAlive":false"#, 1);
    let surplus = four.replacen("Follower", "Clone", 1);
    for gossip in [&replica, &replaced, &surplus] {
        assert_eq!(advice(&[start(gossip).await]).await, [""; 0], "{gossip}");
    }
    let two_of_three = without_flaws("dead-node-removed.node1");
    assert_eq!(advice(&[start(&two_of_three).await, start("").await]).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn advises_on_clocks_that_differ_by_more_than_10_s() {
    let gossip = without_flaws(HEALTHY[0]);
    let start = |second| node(&gossip, info("26.1.2", "internal", second));
    assert_eq!(advice(&[start(1).await, start(10).await, start(0).await]).await, [""; 0]);
    let expected = "cluster orders has clocks that differ: b is about 11 s ahead of c. The times of new events can jump \
                    with each election, so check the time synchronisation of each node.";
    assert_eq!(advice(&[start(1).await, start(11).await, start(0).await]).await, [expected]);
}

#[tokio::test(start_paused = true)]
async fn slow_response_is_no_difference_of_clocks() {
    let clock = ManualClock::new();
    let shared = clock.clone();
    let slow = Server::start(move |request| {
        if request.uri().path() == "/info" {
            shared.advance(seconds(4));
        }
        info("26.1.2", "internal", 12)
    });
    let servers = [node("", info("26.1.2", "internal", 0)).await, slow.await];
    assert_eq!(advice_at(clock, &servers).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn projection_of_the_engine_v2_is_not_watched() {
    let (server, pages) = leader("24.10.14", "v24.10-leader", &[]).await;
    pages.set(
        "/projections/any",
        list(r#"{"projections":[{"name":"totals","status":"Running","position":"","progress":0}]}"#),
    );
    let notes = probe(&server).await;
    for (note, kind) in [(&notes[0], "projection-faulted"), (&notes[1], "projection-stalled")] {
        assert!(note.starts_with(kind) && note.contains("stay Running after an error: totals"), "{note}");
    }
}

#[test]
fn kind_with_one_of_its_metrics_keeps_its_open_issues() {
    let builder = KurrentDb::builder("orders").with_nodes(["https://a"]).with_physical_cores(4);
    let source = builder.with_exclude(["*.kestrel_*", "*.projection_state_size"]).build().expect("valid");
    assert_eq!(source.missing_figures().len(), 2);
    assert_eq!(source.unmeasured_kinds(), ["projection-state-size"]);
}

#[tokio::test(start_paused = true)]
async fn rejected_request_names_the_cause_for_the_type_of_authentication() {
    for path in ["/gossip", "/metrics"] {
        let (server, pages) = leader("26.1.0", "v26.1-leader", &[]).await;
        pages.set(path, text(401, ""));
        let anonymous = || KurrentDb::builder("orders").with_nodes([server.url()]);
        let user = || anonymous().with_credentials("ops", Secret::literal("s3cret"));
        let token = anonymous().with_bearer_token(Secret::literal("s3cret"));
        for (builder, authentication, cause) in [
            (anonymous(), "OAuthAuthentication", "the node uses OAuth"),
            (user(), "OAuthAuthentication", "the node uses OAuth"),
            (user(), "internal", "the `credentials` are wrong"),
            (token, "OAuthAuthentication", "the `bearer_token` has expired"),
        ] {
            pages.set("/info", info("26.1.0", authentication, 0));
            let failure = builder.build().expect("valid").inspect().await.failures.concat();
            assert!(failure.starts_with(&format!("cannot read {path}: 401 Unauthorized ({cause}")), "{failure}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn token_is_read_for_each_request_and_never_shown() {
    let (_leader, pages) = leader("26.1.0", "v26.1-leader", &[]).await;
    let server = Server::start(move |request| {
        match request.headers().get("authorization").and_then(|value| value.to_str().ok()) {
            Some("Bearer s3cret-new") => pages.get(request),
            Some("Bearer s3cret-opaque") => text(500, ""),
            _ => text(401, ""),
        }
    });
    let server = server.await;
    let file = tempfile::NamedTempFile::new().expect("created");
    let builder = KurrentDb::builder("orders").with_nodes([server.url()]);
    let source = builder.with_bearer_token(Secret::from_file(file.path())).build().expect("valid");
    for (token, cause) in [
        ("", "cannot read the secret"),
        ("s3cret-old", "has expired"),
        ("", "has expired"),
        ("s3cret-opaque", "may not be a JWT"),
        ("s3cret\ns3cret", "a single line"),
    ] {
        std::fs::write(file.path(), token).expect("written");
        let failure = source.inspect().await.failures.concat();
        assert!(failure.contains(cause) && !failure.contains("s3cret"), "{failure}");
    }
    std::fs::write(file.path(), "s3cret-new\n").expect("written");
    assert_eq!(source.inspect().await.failures, [""; 0]);
}

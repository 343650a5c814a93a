//! Rounds of gossip over real sockets, in paused time.

use bytes::Bytes;
use http::Response;
use tidegate_base::Secret;
use tidegate_detect::internal::Deployment;
use tidegate_event::{ClusterViews, Event, Signal, ViewError, ViewErrorKind};
use tidegate_source_kurrentdb::{KurrentDb, Platform};
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::server::{Fault, Point, Server, text};
use tokio::time::{Instant, timeout};

use super::{HEALTHY, Intakes, ThreeNodes, json, seconds};

const PARTITION: [&str; 3] = ["partition.node1", "partition.node2", "partition.node3"];

#[tokio::test(start_paused = true)]
async fn polls_a_healthy_cluster_every_thirty_seconds() {
    let nodes = ThreeNodes::start().await;
    let mut intakes = nodes.open().await;
    let start = Instant::now();
    let mut times = Vec::new();
    for round in 0..5 {
        let views = intakes.views().await;
        times.push(start.elapsed().as_secs_f64());
        let names: Vec<&str> = views.nodes.iter().map(|node| &*node.node).collect();
        let addresses: Vec<String> = nodes.servers.iter().map(|server| server.address().to_string()).collect();
        assert_eq!(names, addresses);
        for node in &views.nodes {
            let view = node.view.as_ref().expect("a view");
            assert_eq!((view.digest, view.members.len(), view.own.as_ref()), (0, 3, Some(&node.node)), "{round}");
        }
    }
    assert!(times[0] < 1.0, "at once: {times:?}");
    assert!((15.0..=31.0).contains(&times[1]), "{times:?}");
    for pair in times[1..].windows(2) {
        assert!((pair[1] - pair[0] - 30.0).abs() < 0.5, "no drift: {times:?}");
    }
    let requests = nodes.servers[0].received();
    assert!(requests.iter().all(|received| received.request.headers()["accept"] == "application/json"));
    assert!(requests.iter().all(|received| !received.request.headers().contains_key("authorization")));
    assert_eq!(nodes.servers[0].connections(), 1, "one connection for all requests");
}

/// Otherwise that round would give a restored issue the commands for systemd.
#[tokio::test(start_paused = true)]
async fn platform_precedes_the_first_round() {
    let nodes = ThreeNodes::start().await;
    let signals = Intakes::open(nodes.builder().with_platform(Platform::Kubernetes)).await.next().await.signals;
    let Some(Signal::Event(Event::Metric(first))) = signals.first() else { panic!("{signals:?}") };
    assert_eq!(first.payload::<Deployment>().map(|deployment| deployment.runs_on), Some("kubernetes"));
}

#[tokio::test(start_paused = true)]
async fn polls_every_three_seconds_until_the_fault_has_ended() {
    let nodes = ThreeNodes::start().await;
    let mut intakes = nodes.open().await;
    let _ = intakes.views().await;
    let _ = intakes.views().await;
    nodes.set_gossip(&PARTITION);
    let _ = intakes.views().await;
    let first_bad = Instant::now();
    for expected in (3..=63).step_by(3) {
        let _ = intakes.views().await;
        assert_eq!((first_bad.elapsed().as_millis() + 500) / 1_000, expected);
    }
    nodes.set_gossip(&HEALTHY);
    // A broken link can look healthy for 8 s.
    for expected in [66, 69, 72, 75, 78, 90, 120] {
        let _ = intakes.views().await;
        assert_eq!((first_bad.elapsed().as_millis() + 500) / 1_000, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_first_failed_request_for_metrics_starts_a_round() {
    let nodes = ThreeNodes::start().await;
    nodes.set_all("/metrics", &text(200, "# EOF\n"));
    let builder = nodes.builder().with_metrics_interval(seconds(15)).with_gossip_interval(seconds(600));
    let mut intakes = Intakes::open(builder).await;
    let _ = intakes.views().await;
    assert!(timeout(seconds(60), intakes.views()).await.is_err(), "no more rounds for a healthy cluster");
    nodes.pages[1].set("/metrics", text(503, ""));
    timeout(seconds(16), intakes.views()).await.expect("a round after the next request for metrics");
    assert!(timeout(seconds(60), intakes.views()).await.is_err(), "the gossip is healthy");
}

/// Returns the error of the first node if it sends `response`.
async fn error_for(response: Response<Bytes>) -> ViewError {
    let nodes = ThreeNodes::start().await;
    nodes.pages[0].set("/gossip", response);
    nodes.open().await.view(0).await.expect_err("an error")
}

#[tokio::test(start_paused = true)]
async fn failed_responses_have_distinct_errors() {
    let redirect = Response::builder().status(302).header("location", "https://elsewhere").body(Bytes::new());
    let too_large = Bytes::from(vec![b' '; (1 << 20) + 1]);
    for (response, kind, message) in [
        (
            text(401, ""),
            ViewErrorKind::Unauthorized,
            "401 Unauthorized (the node requires authentication; set `credentials`)",
        ),
        (text(403, ""), ViewErrorKind::Malformed, "403 Forbidden (this may not be a KurrentDB node)"),
        (
            text(404, ""),
            ViewErrorKind::Unavailable,
            "404 Not Found (`DisableGossipOnHttp` is set on the node, or this is not a KurrentDB node)",
        ),
        (text(406, ""), ViewErrorKind::Malformed, "406 Not Acceptable (this may not be a KurrentDB node)"),
        (
            text(408, ""),
            ViewErrorKind::Unavailable,
            "408 Request Timeout (the node is starting, or its main queue is blocked)",
        ),
        (text(500, ""), ViewErrorKind::Unavailable, "500 Internal Server Error"),
        (text(502, ""), ViewErrorKind::Refused, "502 Bad Gateway"),
        (text(503, ""), ViewErrorKind::Refused, "503 Service Unavailable"),
        (text(504, ""), ViewErrorKind::Refused, "504 Gateway Timeout"),
        (
            redirect.expect("a response"),
            ViewErrorKind::Malformed,
            "302 Found (redirects are not followed; use the node's own address)",
        ),
        (
            text(200, "<html>"),
            ViewErrorKind::Malformed,
            "the response is not JSON but HTML or XML; this may not be a KurrentDB node: expected value at line 1 column 1",
        ),
        (json("{}".into()), ViewErrorKind::Malformed, "members in the response is missing; expected a list"),
        (json(too_large), ViewErrorKind::Malformed, "the response is larger than 1 MiB"),
    ] {
        let error = error_for(response).await;
        assert_eq!((error.kind, &*error.message), (kind, message));
    }
}

/// Returns the error of the first node if its server has `fault`.
async fn error_for_fault(fault: Fault) -> ViewError {
    let mut nodes = ThreeNodes::start().await;
    let first = nodes.servers.remove(0).with_fault(fault);
    nodes.servers.insert(0, first);
    let views = nodes.open().await.views().await;
    assert!(views.nodes[1].view.is_ok() && views.nodes[2].view.is_ok(), "the other nodes are not affected");
    views.nodes[0].view.clone().expect_err("an error")
}

#[tokio::test(start_paused = true)]
async fn timeouts_and_failed_connections_have_distinct_errors() {
    let error = error_for_fault(Fault::Hang(Point::Request)).await;
    assert_eq!(error.kind, ViewErrorKind::TimedOut);
    let message = "no complete response within 5 s; the node may be starting, or its main queue may be blocked";
    assert_eq!(error.message, message);
    let hint = "; if the port uses TLS, the URL must begin with https://";
    for (point, hint) in [(Point::Request, hint), (Point::HalfBody, "")] {
        let error = error_for_fault(Fault::Close(point)).await;
        assert_eq!(error.kind, ViewErrorKind::Refused, "{error}");
        assert_eq!(error.message, format!("the connection was closed before the response was complete{hint}"));
    }
    assert_eq!(error_for_fault(Fault::Garbage).await.message, format!("the response is not HTTP{hint}"));
    let server = Server::start(|_| text(503, "")).await;
    let closed = ClosedPort::reserve();
    let nodes = [server.url(), closed.url()];
    let builder = KurrentDb::builder("orders").with_nodes(nodes).without_metrics();
    let error = Intakes::open(builder).await.view(1).await.expect_err("an error");
    assert_eq!(error.kind, ViewErrorKind::Refused);
    assert_eq!(error.message, "connection refused");
    assert!(error.message.contains("refused"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn slow_node_delays_a_round_by_its_time_limit_at_most() {
    let mut nodes = ThreeNodes::start().await;
    let last = nodes.servers.remove(2).with_fault(Fault::Slow(seconds(1)));
    nodes.servers.push(last);
    let start = Instant::now();
    let error = nodes.open().await.view(2).await.expect_err("the response takes 8 s");
    assert_eq!((error.kind, start.elapsed().as_secs()), (ViewErrorKind::TimedOut, 5));
}

/// The response of a node that is starting to any request with credentials.
fn starting() -> Response<Bytes> {
    Response::builder().status(503).header("retry-after", "5").body(Bytes::new()).expect("a response")
}

#[tokio::test(start_paused = true)]
async fn honours_retry_after_once_until_the_node_responds() {
    let nodes = ThreeNodes::start().await;
    nodes.servers[0].script([Fault::Instead(starting())]);
    let mut intakes = nodes.open().await;
    let start = Instant::now();
    assert!(intakes.view(0).await.is_ok());
    assert_eq!(start.elapsed().as_secs(), 5);
    let mut requests = async |kind| {
        let before = nodes.servers[0].received().len();
        assert_eq!(intakes.view(0).await.expect_err("an error").kind, kind);
        nodes.servers[0].received().len() - before
    };
    nodes.pages[0].set("/gossip", starting());
    for expected in [2, 1, 1] {
        assert_eq!(requests(ViewErrorKind::Unavailable).await, expected);
    }
    nodes.pages[0].set("/gossip", text(503, ""));
    assert_eq!(requests(ViewErrorKind::Refused).await, 1, "no retry without the header");
}

/// Returns for each gossip request to the first node whether it had credentials.
fn authenticated(nodes: &ThreeNodes) -> Vec<bool> {
    let received = nodes.servers[0].received();
    let gossip = received.iter().filter(|received| received.request.uri().path() == "/gossip");
    gossip.map(|received| received.request.headers().contains_key("authorization")).collect()
}

#[tokio::test(start_paused = true)]
async fn sends_credentials_only_if_required() {
    let nodes = ThreeNodes::start().await;
    let mut intakes = Intakes::open(nodes.builder().with_credentials("ops", Secret::literal("s3cret"))).await;
    assert!(intakes.view(0).await.is_ok());
    assert_eq!(authenticated(&nodes), [false]);
    nodes.servers[0].script([Fault::status(401), Fault::None, Fault::None]);
    for _ in 0..2 {
        assert!(intakes.view(0).await.is_ok());
    }
    assert_eq!(authenticated(&nodes)[1..], [false, true, true], "at once in the second round");
    assert_eq!(nodes.servers[0].received()[3].request.headers()["authorization"], "Basic b3BzOnMzY3JldA==");
    // The node restarts, and rejects credentials until it has loaded its users.
    nodes.servers[0].script([Fault::Instead(starting()), Fault::None]);
    assert!(intakes.view(0).await.is_ok());
    assert_eq!(authenticated(&nodes)[4..], [true, false]);
}

#[tokio::test(start_paused = true)]
async fn errors_of_authentication_contain_no_secret() {
    let error = async |responses: Vec<Fault>, password: Secret| {
        let nodes = ThreeNodes::start().await;
        nodes.servers[0].script(responses);
        let source = nodes.builder().with_credentials("ops", password).build().expect("valid");
        assert!(!format!("{source:?}").contains("s3cret"));
        Intakes::open_from(&source, None).await.view(0).await.expect_err("an error")
    };
    for (status, message) in [
        (401, "401 Unauthorized (the `credentials` are wrong, or their user may not read /gossip)"),
        (
            503,
            "503 Service Unavailable (the node cannot check credentials yet: it is starting, or has no leader to read the \
             users from)",
        ),
    ] {
        let error = error(vec![Fault::status(401), Fault::status(status)], Secret::literal("s3cret")).await;
        assert_eq!(error.message, message);
    }
    let error = error(vec![Fault::status(401)], Secret::from_file("/nowhere/password")).await;
    assert_eq!(error.kind, ViewErrorKind::Unauthorized);
    assert!(error.message.starts_with("cannot read the secret from the file /nowhere/password"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn cursor_keeps_the_size_of_the_cluster_also_with_fewer_addresses() {
    let nodes = ThreeNodes::start().await;
    let mut intakes = nodes.open().await;
    let mut cursors = Vec::new();
    for _ in 0..5 {
        cursors.push(intakes.next().await.cursor);
    }
    let cursor = cursors[2].clone().expect("learned in the third round");
    let changes: Vec<bool> = cursors.iter().map(Option::is_some).collect();
    assert_eq!(changes, [true, false, true, false, false], "the members, then the size");
    for (builder, expected) in
        [(nodes.builder(), Some(3)), (nodes.builder().with_nodes([nodes.servers[0].url()]), Some(3))]
    {
        let source = builder.build().expect("valid");
        let mut intakes = Intakes::open_from(&source, Some(cursor.clone())).await;
        assert_eq!(intakes.views().await.expected, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn discovers_nodes_and_keeps_them_after_they_have_left_the_gossip() {
    let nodes = ThreeNodes::start().await;
    let names = |views: &ClusterViews| views.nodes.iter().map(|node| node.node.to_string()).collect::<Vec<_>>();
    let all: Vec<String> = nodes.servers.iter().map(|server| server.address().to_string()).collect();
    let first_node = || nodes.builder().with_nodes([nodes.servers[0].url()]);
    let mut intakes = Intakes::open(first_node().with_discover(true)).await;
    let mut discovered = names(&intakes.views().await);
    discovered.sort();
    let mut sorted = all.clone();
    sorted.sort();
    assert_eq!(discovered, sorted);
    // The third node has left, but the second does not respond and may still list it.
    nodes.set_gossip(&["dead-node-removed.node1", "dead-node-removed.node2", "dead-node-removed.node1"]);
    nodes.pages[2].set("/gossip", text(503, ""));
    nodes.pages[1].set("/gossip", text(503, ""));
    for _ in 0..3 {
        assert_eq!(intakes.views().await.nodes.len(), 3);
    }
    nodes.set_gossip(&["dead-node-removed.node1", "dead-node-removed.node2"]);
    let _ = intakes.views().await;
    assert_eq!(intakes.views().await.nodes.len(), 3, "nothing has replaced the third node");
    nodes.set_all("/gossip", &text(503, ""));
    let _ = intakes.views().await;
    assert_eq!(intakes.views().await.nodes.len(), 3, "nothing is removed while no node responds");

    nodes.set_gossip(&HEALTHY);
    let mut intakes = Intakes::open(first_node()).await;
    for _ in 0..2 {
        assert_eq!(intakes.views().await.nodes.len(), 1, "disabled by default");
    }
}

//! Requests for metrics over real sockets, in paused time.

use bytes::Bytes;
use http::{Request, Response};
use tidegate_base::Secret;
use tidegate_event::{Event, Signal};
use tidegate_source_kurrentdb::{KurrentDb, KurrentDbBuilder};
use tidegate_testkit::server::{Fault, Point, Server, text};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep};

use super::{HEALTHY, Intakes, ThreeNodes, gossip_body, json, seconds};

const BODY: &str = concat!(
    "# TYPE kurrentdb_sys_load_avg gauge\n",
    "kurrentdb_sys_load_avg{period=\"1m\"} 9.5\n",
    "# TYPE kurrentdb_sys_disk_bytes gauge\n",
    "kurrentdb_sys_disk_bytes{kind=\"used\",disk=\"/data\"} 40\n",
    "kurrentdb_sys_disk_bytes{kind=\"total\",disk=\"/data\"} 100\n",
    "# TYPE kurrentdb_sys_mem_bytes gauge\n",
    "kurrentdb_sys_mem_bytes{kind=\"free\"} 100\n",
    "# TYPE kurrentdb_elections_count counter\n",
    "kurrentdb_elections_count_total 3\n",
    "# EOF\n",
);

fn metrics(_: &Request<Bytes>) -> Response<Bytes> {
    text(200, BODY)
}

fn builder(servers: &[&Server]) -> KurrentDbBuilder {
    KurrentDb::builder("orders").with_nodes(servers.iter().map(|server| server.url())).without_gossip()
}

/// Formats samples as `name resource` and gaps as `! resource: why`, with `NODE` for the address of the server. Leaves out
/// whether the metrics could be read, and over which scheme.
fn lines(signals: &[Signal], server: &Server) -> Vec<String> {
    let is_state = |signal: &&Signal| matches!(signal, Signal::Event(Event::Metric(sample)) if sample.name.starts_with("kurrentdb.metrics_missing") || ["tidegate.supply", "kurrentdb.tls", "kurrentdb.certificate.count"].contains(&&*sample.name));
    let line = |signal: &Signal| match signal {
        Signal::Event(Event::Metric(sample)) => format!("{} {}", sample.name, sample.resource),
        Signal::Gap { resource, why } => format!("! {resource}: {why}"),
        other => format!("{other:?}"),
    };
    let signals = signals.iter().filter(|signal| !is_state(signal));
    signals.map(|signal| line(signal).replace(&server.address().to_string(), "NODE")).collect()
}

/// Returns the signals of the first response.
async fn first(source: &KurrentDb, server: &Server) -> Vec<String> {
    lines(&Intakes::open_from(source, None).await.next().await.signals, server)
}

fn is_sample(signal: &Signal) -> bool {
    matches!(signal, Signal::Event(Event::Metric(sample)) if sample.name.starts_with("system."))
}

#[tokio::test(start_paused = true)]
async fn emits_standard_samples_and_others() {
    let server = Server::start(metrics).await;
    let source = builder(&[&server]).with_physical_cores(4).with_physical_memory(1_000).build().expect("valid");
    assert_eq!(source.missing_figures(), Vec::<String>::new());
    let node = "node NODE of cluster orders";
    let signals = first(&source, &server).await;
    for sample in ["system.load.1m", "system.cpu.physical.count", "system.memory.total", "kurrentdb.elections_count"] {
        assert!(signals.contains(&format!("{sample} {node}")), "{sample}: {signals:?}");
    }
    assert!(signals.contains(&format!("system.filesystem.used /data on {node}")), "{signals:?}");
    assert!(!signals.iter().any(|signal| signal.starts_with('!')), "{signals:?}");
}

#[tokio::test(start_paused = true)]
async fn missing_figures_are_known_before_opening_and_gaps_once() {
    let server = Server::start(metrics).await;
    let source = builder(&[&server]).build().expect("valid");
    let missing = source.missing_figures().join("\n").replace(&server.address().to_string(), "NODE");
    assert!(missing.starts_with("core-load is unknown: KurrentDB does not report the number of cores"), "{missing}");
    assert!(missing.ends_with("(node NODE of cluster orders)"), "{missing}");
    let mut intakes = Intakes::open_from(&source, None).await;
    let mut gaps = async || {
        let signals = lines(&intakes.next().await.signals, &server);
        signals.into_iter().filter(|signal| signal.starts_with('!')).collect::<Vec<_>>()
    };
    let first = gaps().await;
    assert_eq!(first.len(), 2, "{first:?}");
    assert!(first.iter().any(|gap| gap.starts_with("! cpu on node NODE of cluster orders: ")), "{first:?}");
    assert!(first.iter().any(|gap| gap.starts_with("! memory on node NODE of cluster orders: ")), "{first:?}");
    assert_eq!(gaps().await, Vec::<String>::new());
}

#[tokio::test(start_paused = true)]
async fn leaves_the_standard_samples_to_a_host_source() {
    let server = Server::start(metrics).await;
    let source = builder(&[&server]).build().expect("valid").yielding([server.address().to_string()]);
    assert_eq!(source.missing_figures(), Vec::<String>::new());
    assert_eq!(
        first(&source, &server).await,
        [
            "kurrentdb.elections_count node NODE of cluster orders",
            "tidegate.server_figures node NODE of cluster orders"
        ]
    );
    server.script([Fault::status(500)]);
    let gap = "! metrics on node NODE of cluster orders: cannot read /metrics: 500 Internal Server Error";
    assert_eq!(first(&source, &server).await, [gap], "not a gap of the whole node");
}

#[tokio::test(start_paused = true)]
async fn failures_are_gaps_with_their_reason() {
    for (fault, authenticate, reason) in [
        (Fault::status(401), false, "401 Unauthorized (the node requires authentication; set `credentials`)"),
        (
            Fault::status(401),
            true,
            "401 Unauthorized (the `credentials` are wrong, or their user may not read /metrics)",
        ),
        (
            Fault::status(404),
            true,
            "404 Not Found (`DisableStatsOnHttp` is set on the node, its version is below 23.6, or this is not a KurrentDB \
             node)",
        ),
        (Fault::status(408), false, "408 Request Timeout (the node is starting, or its main queue is blocked)"),
        (Fault::status(302), true, "302 Found (redirects are not followed; use the node's own address)"),
        (Fault::Hang(Point::HalfBody), true, "no complete response within 10 s"),
        (Fault::Slow(seconds(2)), true, "no complete response within 10 s"),
        (
            Fault::ContentType("text/html".to_owned()),
            true,
            "not metrics: the content type is \"text/html\"; expected text/plain or application/openmetrics-text",
        ),
    ] {
        let server = Server::start(metrics).await;
        server.script([fault]);
        let mut builder = builder(&[&server]);
        if authenticate {
            builder = builder.with_credentials("ops", Secret::literal("s3cret"));
        }
        let signals = first(&builder.build().expect("valid"), &server).await;
        assert_eq!(signals, [format!("! metrics on node NODE of cluster orders: cannot read /metrics: {reason}")]);
        let authenticated = server.received()[0].request.headers().contains_key("authorization");
        assert_eq!(authenticated, authenticate);
    }
}

/// Checks that a node is polled at once, and after the second time every 15 s.
fn assert_interval(times: &[f64]) {
    assert!(times[0] < 0.1 && (7.4..22.6).contains(&(times[1] - times[0])), "{times:?}");
    for pair in times[1..].windows(2) {
        assert!((pair[1] - pair[0] - 15.0).abs() < 0.1, "no drift: {times:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn requests_are_spread_over_the_interval_and_a_hanging_node_delays_no_other() {
    let (healthy, hanging) = (Server::start(metrics).await, Server::start(metrics).await);
    let hanging = hanging.with_fault(Fault::Hang(Point::Request));
    let mut intakes = Intakes::open(builder(&[&healthy, &hanging])).await;
    let mut times = Vec::new();
    let start = Instant::now();
    while times.len() < 6 {
        if intakes.next().await.signals.iter().any(is_sample) {
            times.push(start.elapsed().as_secs_f64());
        }
    }
    assert_interval(&times);
    let second = |server: &Server| {
        let mut polls = server.received().into_iter().filter(|received| received.request.uri().path() == "/metrics");
        polls.nth(1).expect("two polls").at.duration_since(start).as_secs_f64()
    };
    let distance = (second(&healthy) - second(&hanging)).abs() % 15.0;
    assert!((distance - 7.5).abs() < 0.1, "{distance}");
}

/// Starts a node whose responses never end: it sends a chunk every second. Returns its address.
async fn endless() -> String {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a port");
    let address = listener.local_addr().expect("an address");
    tokio::spawn(async move {
        while let Ok((mut socket, _)) = listener.accept().await {
            tokio::spawn(async move {
                let head = "HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\ntransfer-encoding: chunked\r\n\r\n";
                let mut sent = socket.write_all(head.as_bytes()).await;
                while sent.is_ok() {
                    sent = socket.write_all(b"4\r\na 1\n\r\n").await;
                    sleep(seconds(1)).await;
                }
            });
        }
    });
    address.to_string()
}

/// Polls the node at `faulty` and a healthy one for ten minutes. Checks that the healthy one is polled on time, and
/// that every request to the other is a gap with `reason`.
async fn check_gaps_next_to_a_healthy_node(faulty: &str, reason: &str) {
    let healthy = Server::start(metrics).await;
    let builder = KurrentDb::builder("orders").with_nodes([healthy.url(), format!("http://{faulty}")]).without_gossip();
    let mut intakes = Intakes::open(builder.with_physical_cores(4).with_physical_memory(1_000)).await;
    let (start, mut gaps) = (Instant::now(), 0);
    while start.elapsed() < seconds(600) {
        let signals = intakes.next().await.signals;
        let lines = lines(&signals, &healthy);
        if signals.iter().any(is_sample) {
            assert!(lines.iter().all(|line| line.contains("NODE") && !line.starts_with('!')), "{lines:?}");
        } else {
            assert_eq!(
                lines,
                [format!("! metrics on node {faulty} of cluster orders: cannot read /metrics: {reason}")]
            );
            gaps += 1;
        }
    }
    assert!((38..=41).contains(&gaps), "{gaps}");
    let received = healthy.received().into_iter();
    let polls = received.filter(|received| received.request.uri().path() == "/metrics");
    let times: Vec<f64> = polls.map(|received| (received.at - start).as_secs_f64()).collect();
    assert!(times.len() >= 39, "{times:?}");
    assert_interval(&times);
}

#[tokio::test(start_paused = true)]
async fn endless_or_too_large_response_is_one_gap_and_delays_no_other_node() {
    check_gaps_next_to_a_healthy_node(&endless().await, "no complete response within 10 s").await;
    let large = Bytes::from("kurrentdb_elections_count_total 3\n".repeat(20_000_000 / 34));
    let server = Server::start(move |_| text(200, large.clone())).await;
    let reason = "the response is larger than 16 MiB";
    check_gaps_next_to_a_healthy_node(&server.address().to_string(), reason).await;
}

#[tokio::test(start_paused = true)]
async fn polls_the_metrics_of_discovered_nodes() {
    let nodes = ThreeNodes::start().await;
    nodes.set_all("/metrics", &text(200, BODY));
    let builder = KurrentDb::builder("orders").with_nodes([nodes.servers[0].url()]).with_discover(true);
    let mut intakes = Intakes::open(builder).await;
    let start = Instant::now();
    while start.elapsed().as_secs() < 60 {
        let _ = intakes.next().await;
    }
    for server in &nodes.servers {
        let requests = metrics_requests(server, start);
        assert!((2..=6).contains(&requests), "{requests}");
    }
}

/// Counts the requests for metrics since `start`.
fn metrics_requests(server: &Server, start: Instant) -> usize {
    let received = server.received();
    received.iter().filter(|received| received.at >= start && received.request.uri().path() == "/metrics").count()
}

/// Runs a cluster that requires authentication, in which the second and third node are discovered and advertise
/// `0.0.0.0`: an address that leads to this machine, but is not a loopback one. Returns for each node whether it has
/// received credentials.
async fn receive_credentials(builder: KurrentDbBuilder) -> Vec<bool> {
    let nodes = ThreeNodes::start().await;
    let servers: Vec<&Server> = nodes.servers.iter().collect();
    let advertise = |gossip: String, server: &&Server| {
        let port = server.address().port();
        let client = |ip: &str| format!("\"httpEndPointIp\":\"{ip}\",\"httpEndPointPort\":{port}");
        let own = |ip: &str| format!("\"serverIp\":\"{ip}\",\"serverPort\":{port}");
        gossip.replace(&client("127.0.0.1"), &client("0.0.0.0")).replace(&own("127.0.0.1"), &own("0.0.0.0"))
    };
    for (pages, file) in nodes.pages.iter().zip(HEALTHY) {
        let gossip = String::from_utf8(gossip_body(file, &servers).to_vec()).expect("UTF-8");
        pages.set("/gossip", json(servers[1..].iter().fold(gossip, advertise).into()));
    }
    nodes.set_all("/metrics", &text(401, ""));
    let builder = builder.with_nodes([nodes.servers[0].url()]).with_discover(true);
    let mut intakes = Intakes::open(builder).await;
    let (start, mut signals) = (Instant::now(), String::new());
    while start.elapsed().as_secs() < 90 {
        signals += &lines(&intakes.next().await.signals, &nodes.servers[0]).concat();
    }
    let has_received = |server: &Server| {
        let received = server.received();
        let paths: Vec<&str> = received.iter().map(|received| received.request.uri().path()).collect();
        assert!(paths.contains(&"/gossip") && paths.contains(&"/metrics"), "{paths:?}");
        received.iter().any(|received| received.request.headers().contains_key("authorization"))
    };
    let received: Vec<bool> = nodes.servers.iter().map(has_received).collect();
    let is_explained = signals.contains("not sent over plain HTTP");
    assert_eq!(is_explained, received.contains(&false), "{signals}");
    received
}

#[tokio::test(start_paused = true)]
async fn discovered_nodes_receive_credentials_over_plain_http_only_if_allowed() {
    let token = KurrentDb::builder("orders").with_bearer_token(Secret::literal("s3cret"));
    assert_eq!(receive_credentials(token).await, [true, false, false]);
    let builder = || KurrentDb::builder("orders").with_credentials("ops", Secret::literal("s3cret"));
    assert_eq!(receive_credentials(builder()).await, [true, false, false]);
    assert_eq!(receive_credentials(builder().with_http_allowed()).await, [true, true, true]);
}

#[tokio::test(start_paused = true)]
async fn removed_and_rediscovered_node_is_polled_once_per_interval() {
    let nodes = ThreeNodes::start().await;
    nodes.set_all("/metrics", &text(200, BODY));
    let builder = nodes.builder().with_nodes([nodes.servers[0].url(), nodes.servers[1].url()]).with_discover(true);
    // With three expected nodes, it would count as missing and stay.
    let mut intakes = Intakes::open(builder.with_expected_nodes(2).with_metrics_interval(seconds(60))).await;
    let start = Instant::now();
    while intakes.views().await.nodes.len() < 3 || start.elapsed() < seconds(90) {}
    // The node leaves and is back a round later, before the next request for its metrics.
    nodes.set_gossip(&["dead-node-removed.node1", "dead-node-removed.node2", "dead-node-removed.node1"]);
    nodes.pages[2].set("/gossip", text(503, ""));
    assert_eq!(intakes.views().await.nodes.len(), 2, "removed");
    nodes.set_gossip(&HEALTHY);
    let _ = intakes.views().await;
    let back = Instant::now();
    while back.elapsed() < seconds(600) {
        assert_eq!(intakes.views().await.nodes.len(), 3, "polled again");
    }
    let requests = metrics_requests(&nodes.servers[2], back);
    assert!((9..=11).contains(&requests), "{requests} in ten minutes");
}

#[tokio::test(start_paused = true)]
async fn skips_the_wrong_volume_of_a_version_known_from_gossip() {
    for (version, is_measured) in [("24.10.1", false), ("24.10.2", true)] {
        let nodes = ThreeNodes::start().await;
        let first = &nodes.servers[0];
        let gossip = gossip_body(HEALTHY[0], &nodes.servers.iter().collect::<Vec<_>>());
        let gossip = String::from_utf8(gossip.to_vec()).expect("UTF-8").replace("26.1.0", version);
        nodes.pages[0].set("/gossip", json(gossip.into()));
        nodes.pages[0].set("/metrics", text(200, BODY.replace("/data", "/")));
        let mut intakes = Intakes::open(KurrentDb::builder("orders").with_nodes([first.url()])).await;
        let (start, mut last) = (Instant::now(), Vec::new());
        while start.elapsed() < seconds(60) {
            let signals = intakes.next().await.signals;
            if signals.iter().any(is_sample) {
                last = lines(&signals, first);
            }
        }
        let volume = "system.filesystem.used / on node NODE of cluster orders".to_owned();
        assert_eq!(last.contains(&volume), is_measured, "{version}: {last:?}");
    }
}

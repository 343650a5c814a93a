use std::io::Write as _;
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, TimeDelta};
use flate2::write::GzEncoder;
use futures::StreamExt as _;
use http::Response;
use tidegate_base::Secret;
use tidegate_detect::{Condition, Detector as _};
use tidegate_event::{Event, Labels, Resource, SampleKind, Signal};
use tidegate_source::{MetricDemand, Source as _};
use tidegate_testkit::server::{Fault, Server, text};

use crate::reader::{BATCH, Summary};
use crate::{Authentication, Prometheus, PrometheusSettings, TargetDetector, health};

type Change = fn(&mut PrometheusSettings);

/// The long time limit keeps a slow machine from failing a test.
fn source(targets: &[&str], change: Change) -> Result<Prometheus, String> {
    let mut settings = PrometheusSettings::new("shop", targets.iter().copied());
    settings.interval = Duration::from_mins(1);
    settings.timeout = Some(settings.interval);
    change(&mut settings);
    Prometheus::new(settings).map_err(|error| error.to_string())
}

/// Returns the intakes of the first request.
async fn scrape(response: Response<Bytes>, change: Change) -> Vec<Vec<Signal>> {
    let server = Server::start(move |_| response.clone()).await;
    let mut stream = source(&[&server.url()], change).expect("valid").open(None).await.expect("opened");
    let mut intakes: Vec<Vec<Signal>> = Vec::new();
    while !intakes.last().is_some_and(|signals| lines(signals).contains("tidegate.target_failing")) {
        intakes.push(stream.next().await.expect("no end").expect("an intake").signals);
    }
    intakes
}

fn lines(signals: &[Signal]) -> String {
    let line = |signal: &Signal| match signal {
        Signal::Event(Event::Metric(sample)) => {
            let labels: Vec<_> = sample.labels.iter().map(|(name, value)| format!("{name}={value}")).collect();
            let kind = if sample.kind == Some(SampleKind::Counter) { " counter" } else { "" };
            format!("{}{{{}}} {} {}{kind}", sample.name, labels.join(","), sample.value(), sample.unit)
        }
        Signal::Gap { resource, why } => format!("gap of {:?}: {why}", resource.part),
        other => panic!("{other:?}"),
    };
    signals.iter().map(line).collect::<Vec<_>>().join("\n")
}

fn gzip(body: &str) -> Response<Bytes> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(body.as_bytes()).expect("written");
    Response::builder().header("content-encoding", "GZIP").body(encoder.finish().expect("done").into()).expect("valid")
}

fn redirect(location: &str) -> Response<Bytes> {
    Response::builder().status(302).header("location", location).body(Bytes::new()).expect("valid")
}

#[test]
fn redirects_stay_on_the_host_and_credentials_on_the_port() {
    for (from, location, expected) in [
        ("http://a/metrics", "metrics/", Ok(true)),
        ("http://a:80/", "https://A:8443/", Ok(true)),
        ("http://a:1/", "http://a:2/", Ok(false)),
        ("http://a/", "//b/", Err("to another host")),
        ("http://a/", "http://a@b/", Err("to another host")),
        ("https://a/", "http://a/", Err("from https to http")),
    ] {
        let found =
            crate::redirect::find(from, &redirect(location)).map(|one| one.expect("a redirect").keeps_credentials);
        assert_eq!(found, expected.map_err(|problem| format!("the target redirects {problem}; use the final URL")));
    }
}

#[tokio::test]
async fn another_port_receives_the_time_limit_but_no_credentials() {
    let other = Server::start(|_| text(401, "")).await;
    let change: Change = |one| one.authentication = Some(Authentication::Bearer(Secret::literal("s3cret")));
    let lines = lines(&scrape(redirect(&other.url()), change).await.concat());
    assert!(lines.contains("redirects to another port"), "{lines}");
    let request = other.received().remove(0).request;
    assert_eq!(request.headers()["x-prometheus-scrape-timeout-seconds"], "60");
    assert!(!request.headers().contains_key("authorization"));
}

#[tokio::test]
async fn series_have_the_labels_of_their_target_and_end_once() {
    let mut pages = ["a{team=\"x\"} 1\nb +Inf", "{oops", "b NaN\n", "", "c 1"].into_iter();
    let server = Server::start(move |_| text(200, pages.next().unwrap_or("c 1"))).await;
    let mut settings = PrometheusSettings::new("shop", [server.url()]);
    settings.interval = Duration::from_secs(1);
    settings.target_labels.insert(server.url(), Labels::from_iter([("team", "db")]));
    let mut stream = Prometheus::new(settings).expect("valid").open(None).await.expect("opened");
    let mut all = String::new();
    while !all.contains("\nc{") {
        all += &(lines(&stream.next().await.expect("no end").expect("an intake").signals) + "\n");
    }
    let expected = [
        "a{exported_team=x,team=db} 1 1",
        &format!("b{{team=db}} {} 1", f64::MAX),
        "tidegate.target_failing{team=db} 0 1",
        "tidegate.target_failing{team=db} 1 1",
        "tidegate.series_ended{__name__=a,exported_team=x,team=db} 1 1",
        "tidegate.series_ended{__name__=b,team=db} 1 1",
        "tidegate.target_failing{team=db} 0 1",
        "tidegate.target_failing{team=db} 0 1",
        "c{team=db} 1 1",
    ];
    let is_shown = |line: &&str| !["gap of", "_reason", "_left_out", "up{"].iter().any(|word| line.contains(word));
    assert_eq!(all.lines().filter(is_shown).collect::<Vec<_>>(), expected);
}

#[test]
fn a_probe_is_named_after_its_host_without_secrets() {
    let cases = [
        ("target=shop.example&module=icmp", "shop.example"),
        ("module=http&target=shop.example", "shop.example"),
        ("target=https%3A%2F%2Fops:s3cret%40shop.example:8443/s3cret?key=s3cret", "shop.example:8443"),
        ("target=shop.example/?next=http://s3cret", "shop.example"),
        ("target=redis://ops:s3cret/x@db", "a:80/probe"),
        ("target=redis://ops:s3cret&x@db", "a:80/probe"),
        ("target=host=db+password=s3cret", "a:80/probe"),
    ];
    let urls = cases.map(|(query, _)| format!("http://a/probe?{query}"));
    let resources = source(&urls.each_ref().map(String::as_str), |_| {}).expect("distinct nodes").resources();
    let names: Vec<_> = resources.iter().filter_map(|one| one.node.as_deref()?.split('~').next()).collect();
    assert_eq!(names, cases.map(|(_, name)| name));
}

#[tokio::test]
async fn samples_keep_their_names_and_get_kinds_and_units() {
    let body = "\u{feff}# TYPE sent_bytes_total counter\r\nsent_bytes_total{to=\"a\",via=\"\"} 7\r\n\
        # TYPE wait_seconds histogram\nwait_seconds_bucket{le=\"+Inf\"} 2\nwait_seconds_sum 3\nwait_seconds_count 2\n\
        wait_seconds_created 5\n# TYPE gc_seconds summary\ngc_seconds{quantile=\"1\"} 4\ngc_seconds{quantile=\"0\"} NaN\n\
        depth 1 1700000000000\ngo_threads 9\n";
    let expected = "sent_bytes_total{to=a} 7 By counter\nwait_seconds_bucket{le=+Inf} 2 1 counter\n\
        wait_seconds_sum{} 3 s counter\nwait_seconds_count{} 2 1 counter\ngc_seconds{quantile=1} 4 s\ndepth{} 1 1\n\
        up{} 1 1\ntidegate.target_failing{} 0 1\ntidegate.target_left_out{} 0 1";
    for response in [text(200, body), gzip(body)] {
        let intakes = scrape(response, |settings| settings.exclude = vec!["go_*".to_owned()]).await;
        assert_eq!(lines(&intakes.concat()), expected);
    }
}

#[tokio::test]
async fn labels_that_clash_with_the_node_are_renamed() {
    let body = "up{cluster=\"a\",instance=\"b\",exported_instance=\"c\"} 1\n";
    let intakes = scrape(text(200, body), |_| {}).await;
    assert_eq!(lines(&intakes[0]), "up{exported_cluster=a,exported_exported_instance=b,exported_instance=c} 1 1");
}

#[tokio::test]
async fn intakes_are_small_and_series_beyond_the_limit_are_reported() {
    let body = (0..1_500).map(|number| format!("m{number} 1\n")).collect::<Vec<_>>().concat() + "oops{\n";
    let intakes = scrape(text(200, body), |settings| settings.max_series = 1_200).await;
    let (health, samples) = intakes.split_last().expect("intakes");
    assert_eq!(samples.concat().len(), 1_200);
    assert!(samples.iter().all(|signals| signals.len() <= BATCH));
    let expected =
        "300 series beyond `max_series` (1200), from the metric m1200 on; 1 invalid line, first at line 1501";
    assert!(lines(health).contains(expected), "{}", lines(health));
}

#[tokio::test]
async fn a_failure_is_a_gap_of_the_node_with_its_reason() {
    let large = "metric 1\n".repeat(200);
    let page =
        Response::builder().header("content-type", "Text/HTML").body("\n<p>\nError 404\n".into()).expect("valid");
    for (response, reason) in [
        (text(401, "up 1\n"), "401 Unauthorized; set `credentials`"),
        (text(200, "{\"up\":1}\n"), "not Prometheus or OpenMetrics text: line 1"),
        (redirect("/metrics"), "redirects more than 10 times"),
        (page, "a web page"),
        (gzip(&large), "larger than 1.0 KiB"),
        (gzip(&large).map(|body| body.slice(..20)), "not valid gzip"),
        (text(200, large), "larger than 1.0 KiB"),
    ] {
        let lines = lines(&scrape(response, |settings| settings.max_response_size = 1024).await.concat());
        assert!(lines.starts_with("up{} 0 "), "{lines}");
        let gap = lines.lines().nth(3).expect("four signals");
        assert!(gap.starts_with("gap of None") && gap.contains(reason), "{lines}");
    }
}

#[tokio::test]
async fn a_target_is_read_while_another_times_out() {
    let slow = Server::start(|_| text(200, "")).await.with_fault(Fault::Delay(Duration::from_hours(1)));
    let fast = Server::start(|_| text(200, "up 1\n")).await;
    let mut settings = PrometheusSettings::new("shop", [slow.url(), fast.url()]);
    settings.interval = Duration::from_millis(200);
    let source = Prometheus::new(settings).expect("valid");
    let mut stream = source.open(None).await.expect("opened");
    let (mut has_sample, mut has_timeout) = (false, false);
    while !(has_sample && has_timeout) {
        let lines = lines(&stream.next().await.expect("no end").expect("an intake").signals);
        has_sample |= lines == "up{} 1 1";
        has_timeout |= lines.contains("no complete response within 0.2 s");
    }
}

#[tokio::test]
async fn inspection_sends_credentials_and_reports_their_refusal() {
    let server = Server::start(|request| match request.headers()["authorization"].as_bytes() {
        b"Basic b3BzOnMzY3JldA==" | b"Bearer s3cret" if request.uri() == "/metrics" => text(200, "up 1\n"),
        _ => text(403, ""),
    })
    .await;
    let changes: [Change; 3] = [
        |settings| settings.authentication = Some(Authentication::Bearer(Secret::literal("s3cret"))),
        |settings| {
            let password = Secret::literal("s3cret");
            settings.authentication = Some(Authentication::Basic { username: "ops".to_owned(), password });
        },
        |settings| settings.authentication = Some(Authentication::Bearer(Secret::literal("wrong"))),
    ];
    let mut failures = Vec::new();
    for change in changes {
        failures.extend(source(&[&server.url()], change).expect("valid").inspect().await.failures);
    }
    let node = format!("node {} of cluster shop", server.address());
    assert_eq!(
        failures,
        [format!("cannot read the metrics of {node}: the status is 403 Forbidden; check `bearer_token`")]
    );
}

#[test]
fn targets_on_one_address_have_different_nodes() {
    let targets = ["HTTPS://A.example/x", "http://[::1]:1", "http://[::1]:1/b", "http://[::1]:1/b?token=s3cret"];
    let resources = source(&targets, |_| {}).expect("valid").resources();
    let nodes: Vec<_> = resources.iter().filter_map(|resource| resource.node.as_deref()).collect();
    assert_eq!(nodes[..3], ["a.example:443", "[::1]:1", "[::1]:1/b"]);
    assert!(nodes[3].starts_with("[::1]:1/b~") && !nodes[3].contains("s3cret"), "{nodes:?}");
}

#[test]
fn invalid_settings_are_errors_without_secrets() {
    let cases: [(&[&str], Change, &str); 11] = [
        (&[], |_| {}, "`targets` is empty"),
        (&["a:9100"], |_| {}, "target 1 is not an HTTP or HTTPS URL"),
        (&["http://a"], |one| drop(one.target_names.insert("http://a".into(), " ".into())), "invalid `name`"),
        (
            &["http://a"],
            |one| drop(one.target_labels.insert("http://a".into(), Labels::from_iter([("instance", "b")]))),
            "reserved label \"instance\"",
        ),
        (&["http://a:0"], |_| {}, "invalid port"),
        (&["http://ops:s3cret@a"], |_| {}, "move them to `credentials`"),
        (&["http://a", "http://A:80/metrics"], |_| {}, "target 2 repeats a:80"),
        (
            &["http://a"],
            |one| one.authentication = Some(Authentication::Bearer(Secret::literal("s3cret"))),
            "plain HTTP",
        ),
        (&["http://a"], |one| one.interval = Duration::from_secs(1), "at most `interval`"),
        (&["http://a"], |one| one.include = vec!["node_.*".to_owned()], "matches no metric"),
        (&["http://a"], |one| one.tls.client_key = Some("key.pem".into()), "set both"),
    ];
    for (targets, change, expected) in cases {
        let error = source(targets, change).expect_err(expected);
        assert!(error.contains(expected) && !error.contains("s3cret"), "{error}");
    }
}

#[test]
fn a_target_is_an_issue_from_the_second_failure_to_the_first_success() {
    let mut detector = TargetDetector::new(TargetDetector::unavailable().build().expect("valid"));
    let labels = Labels::from_iter([("team", "db")]);
    let (node, mut changes) = (Resource::new().with_node("a:1"), Vec::new());
    for (round, outcome) in (0..).zip("+-+---+".chars()) {
        let result = if outcome == '+' {
            Ok(Summary { series: 1, has_up: false, left_out: None })
        } else {
            Err("refused".to_owned())
        };
        let mut findings = Vec::new();
        for signal in
            health::signals(&node, &labels, &result, true, DateTime::UNIX_EPOCH + TimeDelta::seconds(15 * round))
        {
            detector.observe(&signal, &mut findings);
        }
        assert!(findings.iter().all(|finding| *finding.key.extra_labels() == labels));
        changes.extend(findings.iter().map(|finding| match &finding.condition {
            Condition::Met(details) if details.cause.contains(": refused.") => (round, "open"),
            Condition::Cleared { .. } => (round, "closed"),
            other => panic!("{other:?}"),
        }));
    }
    assert_eq!(changes, [(4, "open"), (6, "closed")]);
}

#[tokio::test]
async fn series_that_nothing_selects_only_count_towards_the_limit() {
    let server = Server::start(|_| text(200, "a 1\nb 2\nc 3\n")).await;
    let source = source(&[&server.url()], |settings| settings.max_series = 2).expect("valid");
    let mut stream = source.open_with_demand(None, MetricDemand::new(|name| name != "a")).await.expect("opened");
    assert_eq!(lines(&stream.next().await.expect("no end").expect("an intake").signals), "b{} 2 1");
}

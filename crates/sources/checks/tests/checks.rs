//! Checks against local servers, with a scripted clock.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use futures::StreamExt as _;
use futures::stream::BoxStream;
use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use serde_json::{Value, json};
use tidegate_base::error::describe;
use tidegate_base::setting::SettingError;
use tidegate_base::{Clock as _, ManualClock};
use tidegate_detect::{Condition, Detector};
use tidegate_event::{Cursor, EpisodeId, Event, IssueEvent, IssueKey, Severity, Signal};
use tidegate_rules::RuleAlert;
use tidegate_source::{Intake, Source as _, SourceError};
use tidegate_source_checks::Check;
use tidegate_testkit::server::{Fault, Server, text};
use tokio::net::{TcpListener, TcpSocket};

fn check(config: Value) -> Result<Check, SettingError> {
    Check::new(RuleAlert::new("shop"), &serde_json::from_value(config).expect("known keys"))
}

/// Runs a check once, and returns its failure or an empty text.
async fn failure(config: Value) -> String {
    check(config).expect("valid").inspect().await.failures.concat()
}

struct Running {
    check: Check,
    clock: ManualClock,
    detector: Box<dyn Detector>,
    intakes: BoxStream<'static, Result<Intake, SourceError>>,
}

impl Running {
    async fn start(config: Value, clock: &ManualClock, from: Option<Cursor>) -> Self {
        let check = check(config).expect("valid").with_clock(clock.clone());
        let intakes = check.open(from).await.expect("open");
        Self { detector: Box::new(check.detector()), check, clock: clock.clone(), intakes }
    }

    /// Stops the check, and starts it again after `pause` with its progress and the cursor `from`.
    async fn restart(self, config: &Value, pause: Duration, from: Option<Cursor>) -> Self {
        let saved = self.detector.save_progress();
        self.clock.advance(pause);
        let mut next = Self::start(config.clone(), &self.clock, from).await;
        if let Some(saved) = saved {
            next.detector.restore_progress(&saved, pause);
        }
        next
    }

    async fn intake(&mut self) -> Intake {
        self.intakes.next().await.expect("no end").expect("no error")
    }

    /// Returns the findings as text.
    fn tick(&mut self) -> String {
        let mut findings = Vec::new();
        self.detector.tick(self.clock.system_time(), &mut findings);
        let describe = |condition| match condition {
            Condition::Met(details) => format!("open: {}", details.cause),
            Condition::Cleared { cause, .. } => format!("closed: {cause}"),
            Condition::Unknown { why } => why,
        };
        for finding in &findings {
            let title = finding.key.annotations().value(tidegate_detect::Ledger::TITLE).expect("a title");
            assert_eq!(**title, format!("Check {}", finding.key.kind()));
        }
        findings.into_iter().map(|finding| describe(finding.condition)).collect()
    }

    /// Skips the interval, and returns the findings of the next attempt.
    async fn attempt(&mut self) -> String {
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(30)).await;
        tokio::time::resume();
        self.intake().await;
        self.tick()
    }

    /// Reports for the job, and returns the cursor.
    async fn report(&mut self, failure: Option<&str>) -> Option<Cursor> {
        let reporter = self.check.reporter().expect("a heartbeat");
        let mut report = Box::pin(reporter.report(failure));
        assert!(futures::poll!(&mut report).is_pending());
        loop {
            let intake = self.intake().await;
            if intake.ack.is_awaited() {
                assert!(intake.signals.is_empty() && futures::poll!(&mut report).is_pending());
                intake.ack.complete();
                report.await.expect("saved");
                return intake.cursor;
            }
        }
    }
}

#[tokio::test]
async fn opens_after_two_failures_in_a_row_and_closes_at_the_first_success() {
    let mut statuses = [503, 200, 503, 500, 200].into_iter();
    let server = Server::start(move |_| text(statuses.next().expect("a status"), "")).await;
    let mut running = Running::start(json!({ "http": server.url() }), &ManualClock::new(), None).await;
    for expected in ["", "closed", "", "open", "closed"] {
        let findings = running.attempt().await;
        assert_eq!(findings.split(':').next(), Some(expected), "{findings}");
        assert_eq!(findings.contains("returned 500 Internal Server Error"), expected == "open");
    }
    assert_eq!(server.connections(), 5);
}

#[tokio::test]
async fn intermittent_failures_open_one_issue_also_with_a_restart_after_each_attempt() {
    for (results, expected) in [("x.x.x.x...x.", " c co o  c c"), ("x....x.....x", " cccc ccccc "), ("xx", " o")] {
        let mut statuses = results.chars().map(|result| if result == 'x' { 503 } else { 200 });
        let server = Server::start(move |_| text(statuses.next().expect("a status"), "")).await;
        let config = json!({ "http": server.url() });
        let (mut running, mut found) = (Running::start(config.clone(), &ManualClock::new(), None).await, String::new());
        for _ in results.chars() {
            found.push(running.attempt().await.chars().next().unwrap_or(' '));
            running = running.restart(&config, Duration::from_secs(5), None).await;
        }
        assert_eq!(found, expected, "{results}");
    }
}

#[tokio::test]
async fn a_deadline_during_an_outage_gets_one_grace_period() {
    let (config, minutes) = (json!({ "heartbeat": "25h" }), Duration::from_mins);
    // The times are minutes. Without an outage in the saved progress, its length is unknown.
    for (stop, outage, grace) in [(1499, Some(2), 1), (1400, Some(120), 1500), (1501, None, 1500)] {
        let clock = ManualClock::new();
        let mut running = Running::start(config.clone(), &clock, None).await;
        let cursor = running.report(None).await;
        running.tick();
        clock.advance(minutes(stop));
        running = match outage {
            Some(outage) => running.restart(&config, minutes(outage), cursor.clone()).await,
            None => Running::start(config.clone(), &clock, cursor.clone()).await,
        };
        for _ in 0..4 {
            assert_eq!(running.tick(), "", "{outage:?}");
            clock.advance(minutes(grace) / 4);
            running = running.restart(&config, minutes(90), cursor.clone()).await;
        }
        assert!(running.tick().starts_with("open: The last heartbeat arrived"), "{outage:?}");
    }
}

#[tokio::test]
async fn an_open_issue_continues_after_a_restart() {
    let (server, clock) = (Server::start(|_| text(503, "")).await, ManualClock::new());
    let mut running = Running::start(json!({ "http": server.url() }), &clock, None).await;
    let key = IssueKey::new("shop", running.check.resource().clone());
    let issue = IssueEvent::new(key, EpisodeId::new(clock.now(), [0; 10]), Severity::Error, "down", clock.now());
    running.detector.observe(&Signal::Event(Event::from(issue)), &mut Vec::new());
    clock.advance(Duration::from_hours(2));
    assert_eq!(running.tick(), "");
    let findings = running.attempt().await;
    assert!(findings.starts_with("open") && findings.ends_with("for 2 h."), "{findings}");
}

#[tokio::test]
async fn http_compares_status_and_text_and_shows_no_secret() {
    let server = Server::start(|request| {
        let is_authorized = request.headers().get("authorization").is_some_and(|value| value == "Basic YTpi");
        let (status, name, value, body) = match request.uri().path() {
            "/s3cret" => (302, "location", "/page", String::new()),
            "/loop" => (301, "location", "/loop", String::new()),
            "/private" => return text(if is_authorized { 200 } else { 401 }, ""),
            _ => (200, "content-type", "text/html", format!("<p>welcome{}s3cret end", " ".repeat(1 << 20))),
        };
        http::Response::builder().status(status).header(name, value).body(body.into()).expect("a response")
    })
    .await;
    for (path, mut config, expected) in [
        ("s3cret", json!({ "text": "welcome" }), ""),
        ("s3cret", json!({ "text": "end" }), "the first MiB of the body does not contain \"end\""),
        ("s3cret", json!({ "status": 302 }), ""),
        ("s3cret", json!({ "status": 204 }), "; expected 204"),
        ("loop", json!({}), "more than 50 times"),
        ("private?s3cret", json!({}), "401 Unauthorized"),
        ("private", json!({ "credentials": { "username": "a", "password": "b" } }), ""),
    ] {
        config["http"] = format!("{}/{path}", server.url()).into();
        let failure = failure(config).await;
        assert!(failure.contains(expected) && failure.is_empty() == expected.is_empty(), "{path}: {failure}");
        assert!(!failure.contains("s3cret"), "{failure}");
    }
}

#[tokio::test]
async fn http_sends_the_bearer_token() {
    let server = Server::start(|request| {
        let is_authorized = request.headers().get("authorization").is_some_and(|value| value == "Bearer t0ken");
        text(if is_authorized { 200 } else { 401 }, "")
    })
    .await;
    assert_eq!(failure(json!({ "http": server.url(), "bearer_token": "t0ken" })).await, "");
    let failure = failure(json!({ "http": server.url(), "bearer_token": "s3cret" })).await;
    assert!(failure.contains("401 Unauthorized") && !failure.contains("s3cret"), "{failure}");
}

#[tokio::test]
async fn http_fails_if_the_response_is_slow_or_missing() {
    let server = Server::start(|_| text(200, "")).await.with_fault(Fault::Delay(Duration::from_millis(10)));
    let slow = failure(json!({ "http": server.url(), "max_duration": "1ms" })).await;
    assert!(slow.contains("200 OK") && slow.ends_with("(limit 0.001 s)."), "{slow}");

    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("bound"));
    tokio::time::pause();
    let missing = failure(json!({ "http": url, "timeout": "3s" })).await;
    assert!(
        missing.starts_with("The attempt failed") && ["in time", "timed out"].iter().any(|end| missing.contains(end)),
        "{missing}"
    );
}

#[tokio::test]
async fn tcp_names_the_error() {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind(([127, 0, 0, 1], 0).into()).expect("a port");
    let config = json!({ "tcp": socket.local_addr().expect("bound").to_string() });
    assert!(failure(config.clone()).await.contains("refused"));
    let _listener = socket.listen(1).expect("listening");
    assert_eq!(failure(config).await, "");
}

/// Serves a self-signed certificate that expires at the start of `year`. Returns the address and the certificate.
async fn serve_tls(validity: [DateTime<Utc>; 2]) -> (String, String) {
    let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).expect("parameters");
    [params.not_before, params.not_after] =
        validity.map(|at| date_time_ymd(1970, 1, 1) + Duration::from_secs(at.timestamp().unsigned_abs()));
    let key = KeyPair::generate().expect("a key");
    let certificate = params.self_signed(&key).expect("a certificate");
    let config = rustls::ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().expect("versions").with_no_client_auth();
    let key = key.serialize_der().try_into().expect("a key");
    let config = config.with_single_cert(vec![certificate.der().clone()], key).expect("valid");
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("bound").to_string();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let _ = acceptor.accept(stream).await;
        }
    });
    (address, certificate.pem())
}

#[tokio::test]
async fn certificate_fails_if_it_expires_soon_is_expired_or_is_not_trusted() {
    let folder = tempfile::tempdir().expect("a folder");
    for (year, now, is_trusted, expected) in [
        (2100, "2099-12-17T00:00:00Z", true, ""),
        (2100, "2099-12-19T00:00:00Z", true, "expires at 2100-01-01 00:00:00 UTC, in 13 d (limit 14 d)"),
        (2020, "2099-01-01T00:00:00Z", true, "is expired"),
        (2100, "2099-01-01T00:00:00Z", false, "set `ca_file`"),
    ] {
        let validity = [2000, year].map(|year| format!("{year}-01-01T00:00:00Z").parse().expect("a time"));
        let ((address, pem), file) = (serve_tls(validity).await, folder.path().join("ca.pem"));
        std::fs::write(&file, pem).expect("written");
        let check = check(json!({ "certificate": address, "ca_file": is_trusted.then_some(file) })).expect("valid");
        let check = check.with_clock(ManualClock::starting_at(now.parse().expect("a time")));
        let failure = check.inspect().await.failures.concat();
        assert!(failure.contains(expected) && failure.is_empty() == expected.is_empty(), "{failure}");
    }
}

#[tokio::test]
async fn only_the_default_threshold_fits_a_short_lifetime() {
    let (file, now) = (
        tempfile::NamedTempFile::new().expect("a file"),
        tidegate_base::Clock::now(&tidegate_base::SystemClock::new()),
    );
    for (days_left, expires_within, has_failed) in [(3, None, false), (1, None, true), (3, Some("4d"), true)] {
        let (address, pem) = serve_tls([days_left - 6, days_left].map(|days| now + TimeDelta::days(days))).await;
        std::fs::write(&file, pem).expect("written");
        let config = json!({ "certificate": address, "ca_file": file.path(), "expires_within": expires_within });
        let failures = check(config).expect("valid").inspect().await.failures;
        assert_eq!(failures.concat().contains("expires at"), has_failed, "{failures:?}");
    }
}

#[tokio::test]
async fn deadline_and_failure_of_a_job_survive_a_restart() {
    let (config, clock) = (json!({ "heartbeat": "25h" }), ManualClock::new());
    let first_start = Running::start(config.clone(), &clock, None).await.intake().await.cursor;
    clock.advance(Duration::from_hours(25));
    let mut running = Running::start(config.clone(), &clock, first_start).await;
    assert!(running.tick().starts_with("closed: The first heartbeat is due"));
    clock.advance(Duration::from_secs(1));
    assert!(running.tick().starts_with("open: No heartbeat has arrived"));
    assert_eq!(running.tick(), "");

    let success = running.report(None).await;
    assert!(running.tick().starts_with("closed: A heartbeat arrived"));
    clock.advance(Duration::from_hours(26));
    let mut running = running.restart(&config, Duration::ZERO, success).await;
    assert!(running.tick().starts_with("open: The last heartbeat arrived"));

    let failure = running.report(Some("disk\nfull\n")).await;
    assert!(running.tick().ends_with(": \"disk full\"."));
    assert!(Running::start(config, &clock, failure).await.tick().starts_with("open: The job reported a failure"));
}

#[tokio::test(start_paused = true)]
async fn a_clock_that_is_set_back_does_not_postpone_the_deadline() {
    let (config, clock) = (json!({ "heartbeat": "1h" }), ManualClock::new());
    let mut running = Running::start(config.clone(), &clock, None).await;
    let in_the_future = running.report(None).await;
    clock.advance(Duration::from_mins(40));
    // The first sample may be due at once. Before the second one, the source has read the clock.
    running.intake().await;
    running.intake().await;
    running.tick();
    clock.set_system_back(Duration::from_hours(1000));
    let corrected = [running.intake().await, running.intake().await].into_iter().find_map(|intake| intake.cursor);
    assert!(corrected.is_some());
    let mut restarted = Running::start(config.clone(), &clock, in_the_future).await;

    clock.advance(Duration::from_mins(21));
    assert!(running.tick().starts_with("open: The last heartbeat arrived"));
    let mut running = running.restart(&config, Duration::ZERO, corrected).await;
    assert!(running.tick().starts_with("open"));
    assert!(restarted.tick().starts_with("closed"));
    clock.advance(Duration::from_mins(40));
    assert!(restarted.tick().starts_with("open"));

    clock.set_system_back(Duration::from_hours(1000));
    assert_eq!(running.tick(), "", "only a heartbeat closes the issue");
}

#[tokio::test(start_paused = true)]
async fn a_clock_that_is_set_forward_does_not_shorten_the_period() {
    let clock = ManualClock::new();
    let mut running = Running::start(json!({ "heartbeat": "1h" }), &clock, None).await;
    running.report(None).await;
    running.tick();
    clock.set_system_forward(Duration::from_hours(2));
    // A sample may precede the correction.
    running.intake().await;
    running.intake().await;
    clock.advance(Duration::from_mins(59));
    assert!(!running.tick().contains("open"));
    clock.advance(Duration::from_mins(2));
    assert!(running.tick().starts_with("open"));
}

#[test]
fn accepts_international_host_names() {
    for (key, address) in [("http", "https://bücher.example/a b"), ("certificate", "bücher.example:443")] {
        assert!(check(json!({ key: address })).expect("valid").rule().contains("xn--bcher-kva.example"));
    }
}

#[test]
fn rejects_invalid_settings() {
    for (config, expected) in [
        (json!({}), "needs one of"),
        (json!({ "tcp": "a.example:1", "heartbeat": "1h" }), "`heartbeat` cannot be combined with `tcp`"),
        (json!({ "tcp": "a.example" }), "is not a host with a port"),
        (json!({ "certificate": "https://a.example:443" }), "is not a host with a port"),
        (json!({ "heartbeat": "1h", "text": "ok" }), "`text` has no effect"),
        (json!({ "heartbeat": "0s" }), "out of range"),
        (json!({ "http": "s3cret" }), "not a valid address"),
        (json!({ "http": "http://a:s3cret@a.example" }), "`allow_http`"),
        (json!({ "http": "http://a.example", "status": 99 }), "`status` is 99"),
        (json!({ "http": "http://a.example", "max_duration": "11s" }), "`timeout`, 10s"),
    ] {
        let error = describe(&check(config).expect_err(expected));
        assert!(error.contains(expected) && !error.contains("s3cret"), "{error}");
    }
}

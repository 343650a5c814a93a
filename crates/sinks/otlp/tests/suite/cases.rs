//! The behaviour that is specific to OTLP.

use tidegate_base::Secret;
use tidegate_event::{Event, EventKind};
use tidegate_harness::protobuf::select;
use tidegate_sink::{BulkNote, Delivery, Outcome, Sink, SinkErrorKind};
use tidegate_sink_otlp::OtlpConfig;
use tidegate_testkit::acceptance::{Log, serve};
use tidegate_testkit::sample;
use tidegate_testkit::server::{Fault, text};

use crate::mock::{Collector, protobuf};
use crate::{config, sink};

fn lines(count: u32) -> Vec<Event> {
    (0..count).map(|number| sample::event(EventKind::Log, number)).collect()
}

async fn outcomes(events: Vec<Event>, faults: impl IntoIterator<Item = Fault>) -> Vec<Outcome> {
    let server = serve(&Collector::default()).await;
    server.script(faults);
    let batch: Vec<_> = events.into_iter().map(sample::delivery).collect();
    sink(&server.url()).deliver(&batch).await.expect("outcomes")
}

/// A partial success with one rejected item.
fn one_too_old() -> Fault {
    Fault::After(protobuf(200, b"\x0a\x0b\x08\x01\x12\x07too old"))
}

#[tokio::test]
async fn a_partial_success_is_logged_once_a_minute_and_not_retried() {
    let (log, _guard) = Log::capture();
    let server = serve(&Collector::default()).await.with_fault(one_too_old());
    let sink = sink(&server.url());
    let batch: Vec<_> = lines(2).into_iter().map(sample::delivery).collect();
    for _ in 0..2 {
        let outcomes = sink.deliver(&batch).await.expect("outcomes");
        let [Outcome::Accepted(note), Outcome::Accepted(None)] = &outcomes[..] else { panic!("{outcomes:?}") };
        assert_eq!(BulkNote::of(note.as_ref()), Some(BulkNote::Discarded { count: 1, why: "too old".to_owned() }));
    }
    let log = log.text();
    assert_eq!(log.matches("partial success").count(), 1, "{log}");
    assert!(log.contains("too old"), "{log}");
}

#[tokio::test]
async fn a_partial_success_that_rejects_everything_is_a_rejection() {
    let outcomes = outcomes(lines(1), [one_too_old()]).await;
    let [Outcome::Rejected(reason)] = &outcomes[..] else { panic!("{outcomes:?}") };
    assert_eq!(reason.answer.as_deref(), Some("too old"));
}

#[tokio::test]
async fn only_the_final_errors_of_the_server_are_not_retried() {
    let status = b"\x08\x0d\x12\x07invalid";
    for (response, kind) in [
        (protobuf(400, status), None),
        (protobuf(500, status), None),
        (protobuf(503, status), Some(SinkErrorKind::Unavailable)),
        (protobuf(260, status), Some(SinkErrorKind::Misconfigured)),
        (text(500, "a proxy failed"), Some(SinkErrorKind::Unavailable)),
        (text(415, "gRPC only"), Some(SinkErrorKind::Misconfigured)),
        (text(200, "<!doctype html>"), Some(SinkErrorKind::Unconfirmed)),
    ] {
        match outcomes(lines(1), [Fault::Instead(response)]).await.remove(0) {
            Outcome::Rejected(reason) if kind.is_none() => assert_eq!(reason.answer.as_deref(), Some("invalid")),
            Outcome::Failed(error) => assert_eq!(Some(error.kind()), kind),
            other => panic!("{other:?} instead of {kind:?}"),
        }
    }
}

#[tokio::test]
async fn a_failure_of_metrics_does_not_repeat_the_logs() {
    let events = vec![sample::event(EventKind::Metric, 1), sample::event(EventKind::Log, 1)];
    let outcomes = outcomes(events, [Fault::None, Fault::status(404), Fault::status(404)]).await;
    let [Outcome::Failed(error), Outcome::Accepted(_)] = &outcomes[..] else { panic!("{outcomes:?}") };
    assert!(error.context().ends_with("remove \"metrics\" from `source`"), "{error}");
}

#[tokio::test]
async fn endpoint_without_logs_still_gets_the_metrics() {
    for status in [401, 403, 404, 405] {
        let events = vec![sample::event(EventKind::Issue, 1), sample::event(EventKind::Metric, 1)];
        let repeated = (status != 404).then(|| Fault::status(status));
        let outcomes = outcomes(events, [Fault::status(status), Fault::None].into_iter().chain(repeated)).await;
        let [Outcome::Rejected(reason), Outcome::Accepted(_)] = &outcomes[..] else { panic!("{status}: {outcomes:?}") };
        assert!(reason.to_string().contains("set `source = [\"metrics\"]`"), "{reason}");
    }
}

#[tokio::test]
async fn single_denial_is_retried() {
    assert!(matches!(outcomes(lines(1), [Fault::status(403)]).await[..], [Outcome::Failed(_)]));
}

#[tokio::test]
async fn missing_path_is_remembered_unless_it_has_worked_before() {
    let batch: Vec<_> = lines(1).into_iter().map(sample::delivery).collect();
    for has_worked in [false, true] {
        let server = serve(&Collector::default()).await;
        server.script(has_worked.then_some(Fault::None).into_iter().chain([Fault::status(404)]));
        let sink = sink(&server.url());
        sink.deliver(&batch).await.expect("outcomes");
        let second = sink.deliver(&batch).await.expect("outcomes").remove(0);
        assert!(
            matches!((has_worked, &second), (true, Outcome::Failed(_)) | (false, Outcome::Rejected(_))),
            "{second:?}"
        );
    }
}

#[tokio::test]
async fn no_line_overtakes_a_failed_one() {
    let outcomes = outcomes(lines(2), [Fault::status(413), Fault::status(503)]).await;
    assert!(matches!(outcomes[..], [Outcome::Failed(_), Outcome::Untouched]), "{outcomes:?}");
}

#[tokio::test]
async fn the_probe_requires_one_of_the_signals() {
    let server = serve(&Collector::default()).await;
    let sink = sink(&server.url());
    server.script([Fault::None, Fault::status(404)]);
    assert_eq!(sink.probe().await.expect("a probe").proven(), ["the endpoint accepts logs"]);
    assert_eq!(server.received()[0].request.headers()["content-length"], "0");
    server.script([Fault::status(422), Fault::status(404)]);
    assert!(!sink.probe().await.expect("a probe").proves_credentials());
    server.script([Fault::status(404), Fault::status(404)]);
    assert_eq!(sink.probe().await.expect_err("no path").kind(), SinkErrorKind::Misconfigured);
}

#[tokio::test]
async fn a_login_is_sent_and_masked() {
    let server = serve(&Collector::default()).await.with_fault(Fault::Echo(http::StatusCode::FORBIDDEN));
    let mut config = config(&server.url());
    config.username = Some("123".to_owned());
    config.password = Some(Secret::literal("s3cret"));
    let error = config.build_sink().expect("a sink").probe().await.expect_err("forbidden");
    assert_eq!(server.received()[0].request.headers()["authorization"], "Basic MTIzOnMzY3JldA==");
    assert!(!error.context().contains("MTIzOnMzY3JldA"), "{error}");
}

#[test]
fn invalid_settings_name_their_key() {
    fn add_header(config: &mut OtlpConfig, name: &str) {
        config.headers.insert(name.to_owned(), Secret::literal("value"));
    }
    type Change = fn(&mut OtlpConfig);
    let table: [(Change, &str); 8] = [
        (|config| config.endpoint = None, "endpoint"),
        (|config| config.endpoint = Some("https://collector.example/v1/metrics".to_owned()), "endpoint"),
        (|config| config.endpoint = Some("http://collector.example".to_owned()), "endpoint"),
        (|config| config.username = Some("123".to_owned()), "password"),
        (|config| config.password = Some(Secret::literal("s3cret")), "username"),
        (|config| add_header(config, "Authorization: s3cret"), "headers"),
        (|config| add_header(config, "Content-Type"), "headers"),
        (|config| config.ca_file = Some(std::path::PathBuf::from("Cargo.toml").into()), "ca_file"),
    ];
    for (change, key) in table {
        let mut config = config("https://collector.example");
        change(&mut config);
        let error = config.build_sink().expect_err(key);
        assert_eq!(error.key(), key);
        assert!(!format!("{error:?}").contains("s3cret"), "{error:?}");
    }
}

#[tokio::test]
async fn an_issue_has_its_acknowledgement_and_its_page() {
    let server = serve(&Collector::default()).await;
    let issue = sample::acknowledged(sample::issue()).with_external_url("https://t.example");
    sink(&server.url()).deliver(&[sample::delivery(issue)]).await.expect("outcomes");
    let body = String::from_utf8_lossy(server.received()[0].request.body()).into_owned();
    for part in ["tidegate.acknowledgement", "anna", "tidegate.url", "https://t.example/issues/"] {
        assert!(body.contains(part), "{part}: {body:?}");
    }
}

#[tokio::test]
async fn an_issue_is_not_in_the_loki_stream_of_the_log_lines() {
    for configured in [None, Some("service.name"), Some("service.namespace"), Some("service.instance.id")] {
        let server = serve(&Collector::default()).await;
        let mut config = config(&server.url());
        config.resource_attributes.extend(configured.map(|name| (name.to_owned(), "mine".to_owned())));
        let issue = sample::issue();
        let mut line = sample::log("line");
        line.resource = issue.key.resource().clone();
        let batch = [sample::delivery(line), sample::delivery(issue)];
        config.build_sink().expect("a sink").deliver(&batch).await.expect("outcomes");
        let body = server.received()[0].request.body().clone();
        let is_label = |pair: &&[u8]| select(pair, &[1])[0].starts_with(b"service.");
        let labels = |resource| select(resource, &[1]).into_iter().filter(is_label).collect::<Vec<_>>();
        let streams: Vec<_> = select(&body, &[1, 1]).into_iter().map(labels).collect();
        assert!(matches!(&streams[..], [lines, issues] if lines != issues), "{configured:?}");
    }
}

#[tokio::test]
async fn refused_repeat_of_samples_is_given_up_only_after_a_lost_response() {
    for (kind, first, accepted, requests) in
        [(EventKind::Metric, 504, 4, 4), (EventKind::Metric, 503, 0, 2), (EventKind::Log, 504, 0, 2)]
    {
        let server = serve(&Collector::default()).await;
        server.script([first, 400, 400].map(Fault::status));
        let delivery = |number| Delivery { maybe_applied: true, ..sample::delivery(sample::event(kind, number)) };
        let (sink, batch) = (sink(&server.url()), [0, 1, 2, 3].map(delivery));
        sink.deliver(&batch[..3]).await.expect("outcomes");
        let outcomes = sink.deliver(&batch).await.expect("outcomes");
        let count = outcomes.iter().filter(|outcome| matches!(outcome, Outcome::Accepted(_))).count();
        assert_eq!((count, server.received().len()), (accepted, requests), "{kind} after {first}");
    }
}

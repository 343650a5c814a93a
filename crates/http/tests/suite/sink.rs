//! `HttpSink` with scripted dialects and transports, and over the network.

mod dialect;
mod network;
mod transport;

use std::time::Duration;

use http::Method;
use tidegate_http::{HttpSink, TransportErrorKind};
use tidegate_sink::{Delivery, Outcome, Sink, SinkError, SinkErrorKind};
use tidegate_testkit::sample;

use self::dialect::{Desk, Scripted, ScriptedDialect};
use self::transport::{Reply, ScriptedTransport};

const SECRET: &str = "s3cret-t0ken";

fn delivery() -> Delivery {
    sample::delivery(sample::issue())
}

async fn outcome(steps: impl IntoIterator<Item = Scripted>, replies: impl IntoIterator<Item = Reply>) -> Outcome {
    let sink = HttpSink::new(ScriptedDialect::new(steps), ScriptedTransport::new(replies));
    tidegate_testkit::acceptance::deliver(&sink, &delivery()).await
}

async fn failure(steps: impl IntoIterator<Item = Scripted>, replies: impl IntoIterator<Item = Reply>) -> SinkError {
    match outcome(steps, replies).await {
        Outcome::Failed(error) => error,
        other => panic!("not failed: {other:?}"),
    }
}

fn throttled() -> SinkError {
    SinkError::new(SinkErrorKind::Throttled, "too many requests").with_retry_after(Duration::from_secs(4))
}

#[tokio::test]
async fn passes_all_responses_to_each_step() {
    let dialect = ScriptedDialect::new([
        Scripted::send(Method::POST),
        Scripted::send(Method::GET),
        Scripted::Done(Outcome::Accepted(None)),
    ]);
    let seen = dialect.seen();
    let sink = HttpSink::new(dialect, ScriptedTransport::new([Reply::Status(202), Reply::Status(404)]));
    let outcomes = sink.deliver(&[delivery()]).await.expect("outcomes");
    assert!(matches!(outcomes[..], [Outcome::Accepted(None)]), "{outcomes:?}");
    assert_eq!(*seen.lock().expect("a lock"), [vec![], vec![202], vec![202, 404]]);
}

#[tokio::test]
async fn reports_a_transport_error_of_the_first_request() {
    for kind in TransportErrorKind::ALL {
        let error = failure([Scripted::send(Method::POST)], [Reply::Fail(kind)]).await;
        assert_eq!(error.kind(), kind.sink_kind(), "{kind:?}");
    }
}

#[tokio::test]
async fn failure_after_an_applied_request_is_unconfirmed() {
    for status in [200, 202, 500, 503] {
        for kind in SinkErrorKind::ALL {
            let steps = [Scripted::send(Method::POST), Scripted::Fail(SinkError::new(kind, "later"))];
            let error = failure(steps, [Reply::Status(status)]).await;
            let expected = if kind == SinkErrorKind::Unavailable { kind } else { SinkErrorKind::Unconfirmed };
            assert_eq!(error.kind(), expected, "{status} {kind:?}");
        }
        let steps = [Scripted::send(Method::POST), Scripted::send(Method::POST)];
        let replies = [Reply::Status(status), Reply::Fail(TransportErrorKind::Unreachable)];
        assert_eq!(failure(steps, replies).await.kind(), SinkErrorKind::Unconfirmed, "{status}");
    }
    let steps = [Scripted::send(Method::POST), Scripted::Done(Outcome::Untouched)];
    assert_eq!(failure(steps.clone(), [Reply::Status(200)]).await.kind(), SinkErrorKind::Unconfirmed);
    assert!(matches!(outcome(steps, [Reply::Status(400)]).await, Outcome::Untouched));
}

#[tokio::test]
async fn unconfirmed_failure_keeps_source_and_retry_after() {
    for last in [Scripted::Fail(throttled()), Scripted::Done(Outcome::Failed(throttled()))] {
        let error = failure([Scripted::send(Method::POST), last], [Reply::Status(200)]).await;
        assert_eq!((error.kind(), error.retry_after()), (SinkErrorKind::Unconfirmed, Some(Duration::from_secs(4))));
        let source = std::error::Error::source(&error).expect("a source");
        assert_eq!(source.to_string(), "too many requests: throttled");
    }
}

#[tokio::test]
async fn failure_after_a_request_that_was_queued_and_then_refused_keeps_its_kind() {
    let refused = SinkError::new(SinkErrorKind::Unauthorized, "turned off").unapplied();
    for last in [Scripted::Fail(refused.clone()), Scripted::Done(Outcome::Failed(refused))] {
        let error = failure([Scripted::send(Method::POST), last], [Reply::Status(202)]).await;
        assert_eq!(error.kind(), SinkErrorKind::Unauthorized);
    }
}

#[tokio::test]
async fn refused_and_harmless_requests_are_not_applied() {
    let refused = [301, 400, 404, 429].map(|status| (Scripted::send(Method::POST), status));
    let harmless =
        [(Scripted::send(Method::GET), 200), (Scripted::send(Method::HEAD), 500), (Scripted::send_harmless(), 200)];
    for (step, status) in refused.into_iter().chain(harmless) {
        let error = failure([step, Scripted::Fail(throttled())], [Reply::Status(status)]).await;
        assert_eq!(error.kind(), SinkErrorKind::Throttled, "{status}");
    }
}

#[tokio::test(start_paused = true)]
async fn waits_before_a_delayed_request() {
    let start = tokio::time::Instant::now();
    let delayed = Scripted::send_after(Duration::from_secs(15));
    let steps = [Scripted::send(Method::POST), delayed, Scripted::Done(Outcome::Accepted(None))];
    let outcome = outcome(steps, [Reply::Status(202), Reply::Status(200)]).await;
    assert!(matches!(outcome, Outcome::Accepted(None)), "{outcome:?}");
    assert_eq!(start.elapsed(), Duration::from_secs(15));
}

#[tokio::test]
async fn stops_endless_dialects() {
    let transport = ScriptedTransport::always(200);
    let sink = HttpSink::new(ScriptedDialect::new([]), transport.clone());
    let outcomes = sink.deliver(&[delivery()]).await.expect("outcomes");
    let [Outcome::Failed(error)] = &outcomes[..] else { panic!("{outcomes:?}") };
    assert_eq!((error.kind(), transport.sent()), (SinkErrorKind::Unconfirmed, 64));
    assert_eq!(sink.probe().await.expect_err("endless").kind(), SinkErrorKind::Unconfirmed);
}

#[tokio::test]
async fn stops_a_batch_at_the_first_failure() {
    let sink = HttpSink::new(
        Desk::new(),
        ScriptedTransport::new([Reply::Status(200), Reply::Status(400), Reply::Fail(TransportErrorKind::Unreachable)]),
    );
    let outcomes = sink.deliver(&vec![delivery(); 5]).await.expect("outcomes");
    let [Outcome::Accepted(_), Outcome::Rejected(_), Outcome::Failed(_), Outcome::Untouched, Outcome::Untouched] =
        &outcomes[..]
    else {
        panic!("{outcomes:?}")
    };
    assert!(sink.deliver(&[]).await.expect("outcomes").is_empty());
}

#[tokio::test]
async fn probes_with_the_dialect() {
    let sink = HttpSink::new(Desk::new(), ScriptedTransport::new([Reply::Status(200), Reply::Status(401)]));
    assert_eq!(sink.probe().await.expect("a probe").proven(), ["the key is valid"]);
    assert_eq!(sink.probe().await.expect_err("an invalid key").kind(), SinkErrorKind::Unauthorized);
}

#[test]
fn accepts_boxed_dialects_and_transports() {
    fn assert_sink<T: Sink + Send + Sync + 'static>(_: &T) {}
    let dialect: Box<dyn tidegate_http::Dialect> = Box::new(Desk::new());
    let transport: std::sync::Arc<dyn tidegate_http::Transport> = std::sync::Arc::new(ScriptedTransport::always(200));
    let sink = HttpSink::new(dialect, transport);
    assert_sink(&sink);
    assert_eq!(format!("{sink:?}"), "HttpSink { .. }");
}

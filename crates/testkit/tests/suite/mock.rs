//! Each trait has a mock with configurable results.

use std::sync::Arc;

use futures::executor::block_on;
use futures::stream::{self, StreamExt};
use tidegate_base::Clock;
use tidegate_detect::{Condition, Detector, Finding};
use tidegate_event::{Cursor, Signal};
use tidegate_http::{Call, Transport};
use tidegate_sink::{
    FieldValues, Listener, Outcome, Probe, Reply, Responder, Response, ResponseAction, Sink, SinkError, SinkErrorKind,
};
use tidegate_source::{Intake, Source, SourceError, SourceErrorKind};
use tidegate_store::{Append, Change, Chunk, EventLog, Position, Space, StateStore, StoreError, StoreErrorKind};
use tidegate_testkit::mock::{
    MockClock, MockDetector, MockEventLog, MockListener, MockResponder, MockSink, MockSource, MockStateStore,
    MockTransport,
};
use tidegate_testkit::sample;

#[test]
fn clock() {
    let mut clock = MockClock::new();
    clock.expect_now().return_const(sample::at());
    let clock: Box<dyn Clock> = Box::new(clock);
    assert_eq!(clock.now(), sample::at());
}

#[test]
fn source() {
    let mut source = MockSource::new();
    source.expect_name().return_const("nodes".to_owned());
    source.expect_open().withf(Option::is_none).returning(|_| {
        let intake = Intake::new(vec![Signal::from(sample::log("started"))]).with_cursor(Cursor::new("1"));
        Ok(stream::iter([Ok(intake)]).boxed())
    });
    let unreachable = || SourceError::new(SourceErrorKind::Unreachable, "the node");
    source.expect_open().withf(Option::is_some).returning(move |_| Err(unreachable()));

    let source: Box<dyn Source> = Box::new(source);
    assert_eq!(source.name(), "nodes");
    let intakes: Vec<_> = block_on(async { source.open(None).await.unwrap().collect().await });
    assert_eq!(intakes[0].as_ref().unwrap().signals.len(), 1);
    let reopened = block_on(source.open(Some(Cursor::new("1"))));
    assert_eq!(reopened.err().map(|error| error.kind()), Some(SourceErrorKind::Unreachable));
}

#[test]
fn detector() {
    let mut detector = MockDetector::new();
    detector.expect_kind().return_const("odd".to_owned());
    detector.expect_observe().returning(|_, findings| {
        let condition = Condition::Unknown { why: "no samples".to_owned() };
        findings.push(Finding { key: sample::key("odd"), condition, at: sample::at() });
    });
    detector.expect_tick().times(1).return_const(());

    let mut detector: Box<dyn Detector> = Box::new(detector);
    let mut findings = Vec::new();
    detector.observe(&Signal::from(sample::metric("x", 1.0)), &mut findings);
    detector.tick(sample::at(), &mut findings);
    assert_eq!((detector.kind(), findings.len()), ("odd", 1));
}

#[test]
fn sink() {
    let mut sink = MockSink::new();
    sink.expect_probe().returning(|| Ok(Probe::new().with_proven("the token is valid")));
    let sink: Box<dyn Sink> = Box::new(sink);
    assert_eq!(block_on(sink.probe()).unwrap().proven(), ["the token is valid"]);
}

#[test]
fn stores() {
    let mut log = MockEventLog::new();
    log.expect_append().returning(|_| Err(StoreError::new(StoreErrorKind::Full, "the disk")));
    log.expect_read().returning(|from, _| Ok(Chunk { events: Vec::new(), next: from, lost: 3 }));
    log.expect_release().returning(|_| Ok(()));
    log.expect_marks().returning(|| Ok(Vec::new()));
    let log: Box<dyn EventLog> = Box::new(log);
    block_on(async {
        assert_eq!(log.append(Append::new()).await.unwrap_err().kind(), StoreErrorKind::Full);
        assert_eq!(log.read(Position::START, 1).await.unwrap().lost, 3);
        log.release(Position::START).await.unwrap();
        assert!(log.marks().await.unwrap().is_empty());
    });

    let mut state = MockStateStore::new();
    state.expect_load().returning(|_, _| Ok(vec![("a".to_owned(), "1".into())]));
    state.expect_save().withf(|changes| changes.len() == 1).returning(|_| Ok(()));
    let state: Box<dyn StateStore> = Box::new(state);
    block_on(async {
        assert_eq!(state.load(Space::Key, "").await.unwrap().len(), 1);
        state.save(&[Change::delete(Space::Key, "a")]).await.unwrap();
    });
}

#[test]
fn optional_methods_keep_their_default_until_they_are_expected() {
    let delivery = sample::delivery(sample::notification("a"));
    let (batch, fields) = (std::slice::from_ref(&delivery), FieldValues::default());
    let mut sink = MockSink::new();
    sink.expect_deliver().times(1).returning(|_| Ok(vec![Outcome::Untouched]));
    assert_eq!(block_on(sink.deliver_with_fields(batch, &[])).unwrap().len(), 1);
    assert_eq!(sink.preview_with_fields(&delivery, &fields).unwrap(), sample::notification("a").message);
    assert!(sink.listener().is_none());

    sink.expect_deliver_with_fields().times(1).returning(|_, _| Ok(Vec::new()));
    sink.expect_preview().returning(|_| Ok("mine".to_owned()));
    sink.expect_listener().returning(|| Some(Arc::new(MockListener::new())));
    assert!(block_on(sink.deliver_with_fields(batch, &[])).unwrap().is_empty());
    assert_eq!(sink.preview_with_fields(&delivery, &fields).unwrap(), "mine");
    assert!(sink.listener().is_some_and(|listener| listener.allows("anna") && listener.tokens().is_empty()));

    sink.checkpoint();
    assert!(sink.listener().is_none());

    let mut detector = MockDetector::new();
    assert_eq!((detector.save_progress(), detector.reports_silence()), (None, true));
    detector.expect_save_progress().return_const(Some("1".to_owned()));
    assert_eq!(detector.save_progress().as_deref(), Some("1"));
}

#[test]
#[should_panic(expected = "fewer than expected 1")]
fn an_expected_optional_method_must_be_called() {
    MockSink::new().expect_listener().times(1).returning(|| None);
}

#[test]
fn listener_and_responder() {
    let mut responder = MockResponder::new();
    responder.expect_connected().times(1).return_const(());
    responder.expect_respond().returning(|response| Reply::Saved(response.note));
    let mut listener = MockListener::new();
    listener.expect_allows().returning(|user| user == "anna");
    listener.expect_listen().returning(|responder| {
        responder.connected();
        SinkError::new(SinkErrorKind::Unreachable, "the connection was closed")
    });

    assert!(!listener.allows("ben"));
    assert_eq!(block_on(listener.listen(&responder)).kind(), SinkErrorKind::Unreachable);
    let response = Response::new("pager".into(), sample::episode(1), ResponseAction::Acknowledge, "anna");
    assert_eq!(block_on(responder.respond(response.with_note("on it"))).text(), "on it");
}

#[test]
fn transport() {
    let mut transport = MockTransport::new();
    transport.expect_send().returning(|request| Ok(tidegate_http::Response::new(request.uri().to_string().into())));
    let request = Call::get("https://pager.example", "/me").build().unwrap();
    assert_eq!(block_on(transport.send(request)).unwrap().body(), "https://pager.example/me");
}

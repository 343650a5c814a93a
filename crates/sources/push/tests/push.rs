//! Publishers and the source together. Futures are polled by hand, so the tests control the order of events.

use std::num::NonZeroU32;
use std::pin::pin;

use chrono::DateTime;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use tidegate_event::{ControlPlaneEvent, Event, LogRecord, Resource, Sample, Signal};
use tidegate_source::{Intake, NotAcknowledged, Source, SourceError, SourceErrorKind};
use tidegate_source_push::{Publisher, Push, PushError, PushErrorKind};

type Stream = BoxStream<'static, Result<Intake, SourceError>>;

fn line(message: &str) -> LogRecord {
    LogRecord::new(Resource::new(), message, DateTime::UNIX_EPOCH)
}

fn messages(signals: &[Signal]) -> Vec<&str> {
    let message = |signal| match signal {
        &Signal::Event(Event::Log(ref record)) => record.message.as_str(),
        other => panic!("not a log record: {other:?}"),
    };
    signals.iter().map(message).collect()
}

fn open(source: &Push) -> Stream {
    source.open(None).now_or_never().expect("no waiting").expect("opened")
}

/// Returns the next intake, which must be in the queue, or `None` at the end.
fn next(stream: &mut Stream) -> Option<Intake> {
    let item = stream.next().now_or_never().expect("no waiting");
    item.map(|item| item.expect("no error"))
}

fn with_capacity(bytes: u32) -> (Push, Publisher) {
    Push::with_capacity("small", NonZeroU32::new(bytes).expect("not zero"))
}

fn kind(result: Result<(), PushError>) -> Option<PushErrorKind> {
    result.err().map(|error| error.kind())
}

#[test]
fn publish_returns_after_the_acknowledgement() {
    let (source, publisher) = Push::new("deployments");
    assert_eq!(source.name(), "deployments");
    let mut publishing = pin!(publisher.publish([line("a"), line("b")]));
    assert!(publishing.as_mut().now_or_never().is_none(), "no router yet");

    let intake = next(&mut open(&source)).expect("an intake");
    assert_eq!((messages(&intake.signals), &intake.cursor), (vec!["a", "b"], &None));
    assert!(publishing.as_mut().now_or_never().is_none(), "not acknowledged yet");
    intake.ack.complete();
    assert_eq!(publishing.now_or_never().map(kind), Some(None));
}

#[test]
fn signals_of_all_kinds_keep_their_order() {
    let (source, publisher) = Push::new("a");
    let node = Resource::new().with_cluster("orders").with_node("a");
    let sample = Sample::new("queue.length", node.clone(), 3.0, "{item}", DateTime::UNIX_EPOCH).expect("finite");
    let gap = Signal::Gap { resource: node.clone(), why: "timeout".to_owned() };
    let _taken = publisher.try_publish([sample.clone()]).expect("capacity");
    let _taken = publisher.clone().try_publish([gap.clone(), line("a").into()]).expect("capacity");
    assert!(publisher.retire(node.clone(), "decommissioned").now_or_never().is_none(), "queued");
    assert!(publisher.restore(node.clone()).now_or_never().is_none(), "queued");

    let mut stream = open(&source);
    assert_eq!(next(&mut stream).expect("first").signals, [sample.into()]);
    assert_eq!(next(&mut stream).expect("second").signals, [gap, line("a").into()]);
    let retired = Signal::Retired { resource: node.clone(), why: "decommissioned".to_owned() };
    assert_eq!(next(&mut stream).expect("third").signals, [retired]);
    assert_eq!(next(&mut stream).expect("fourth").signals, [Signal::Restored { resource: node }]);
}

#[test]
fn an_empty_resource_cannot_be_retired_or_restored() {
    let (source, publisher) = Push::new("a");
    let retiring = publisher.retire(Resource::new(), "by accident").now_or_never().map(kind);
    let restoring = publisher.restore(Resource::new()).now_or_never().map(kind);
    assert_eq!([retiring, restoring], [Some(Some(PushErrorKind::NoResource)); 2]);
    assert!(open(&source).next().now_or_never().is_none(), "nothing was published");
}

#[test]
fn control_plane_events_retire_the_cluster_in_the_same_intake() {
    let (source, publisher) = Push::new("a");
    let event = ControlPlaneEvent::InstancesProvisionFailed;
    let notification = event.notification("cp-1", "orders", DateTime::UNIX_EPOCH);
    let without_cluster = notification.clone().with_resource(Resource::new());
    let error =
        publisher.control_plane(event, without_cluster).now_or_never().expect("no waiting").expect_err("invalid");
    assert_eq!((error.kind(), error.into_signals().len()), (PushErrorKind::NoCluster, 1));
    assert!(publisher.control_plane(event, notification.clone()).now_or_never().is_none(), "queued");
    let retired = Signal::Retired {
        resource: Resource::new().with_cluster("orders"),
        why: "Cluster instances failed to provision".to_owned(),
    };
    assert_eq!(next(&mut open(&source)).expect("an intake").signals, [notification.into(), retired]);
}

#[test]
fn queued_signals_are_delivered_when_the_source_is_reopened() {
    let (source, publisher) = Push::new("a");
    let first = publisher.try_publish([line("first")]).expect("capacity");
    let second = publisher.try_publish([line("second")]).expect("capacity");
    let mut stream = open(&source);
    let intake = next(&mut stream).expect("the first");
    drop(stream);

    // A router that stops drops unacknowledged intakes.
    drop(intake);
    assert_eq!(first.now_or_never(), Some(Err(NotAcknowledged)));

    let mut stream = open(&source);
    let intake = next(&mut stream).expect("the second");
    assert_eq!(messages(&intake.signals), ["second"]);
    intake.ack.complete();
    assert_eq!(second.now_or_never(), Some(Ok(())));
}

#[test]
fn publish_fails_when_the_router_stops() {
    let (source, publisher) = Push::new("a");
    let mut publishing = pin!(publisher.publish([line("a")]));
    assert!(publishing.as_mut().now_or_never().is_none());
    drop(next(&mut open(&source)));
    let error = publishing.now_or_never().expect("no waiting").expect_err("not acknowledged");
    let expected = "publishing through source `a`: the router stopped before it acknowledged the signals";
    assert_eq!((error.kind(), &*error.to_string()), (PushErrorKind::NotTaken, expected));
    assert!(error.into_signals().is_empty());
}

#[test]
fn dropping_a_waiting_stream_loses_nothing() {
    let (source, publisher) = Push::new("a");
    let mut stream = open(&source);
    assert!(stream.next().now_or_never().is_none(), "the queue is empty");
    let taken = publisher.try_publish([line("a")]).expect("capacity");
    drop(stream);
    next(&mut open(&source)).expect("still queued").ack.complete();
    assert_eq!(taken.now_or_never(), Some(Ok(())));
}

#[test]
fn only_one_stream_can_be_open() {
    let (source, _publisher) = Push::new("a");
    let stream = open(&source);
    let error = source.open(None).now_or_never().expect("no waiting").err().expect("refused");
    assert_eq!(error.kind(), SourceErrorKind::Misconfigured);
    assert_eq!(error.to_string(), "source `a` is already open: misconfigured");
    drop(stream);
    drop(open(&source));
}

#[test]
fn the_source_ends_after_the_last_publisher() {
    let (source, publisher) = Push::new("a");
    let other = publisher.clone();
    let _taken = publisher.try_publish([line("last")]).expect("capacity");
    drop(publisher);
    let mut stream = open(&source);
    assert_eq!(messages(&next(&mut stream).expect("the last").signals), ["last"]);
    assert!(stream.next().now_or_never().is_none(), "there is another publisher");
    drop(other);
    assert!(next(&mut stream).is_none());
    drop(stream);
    assert!(next(&mut open(&source)).is_none(), "also when reopened");
}

#[test]
fn a_full_queue_makes_calls_wait_in_order() {
    let (source, publisher) = with_capacity(1_000);
    let text = "x".repeat(500);
    let _first = publisher.try_publish([line(&text)]).expect("capacity");
    let mut second = pin!(publisher.publish([line(&text)]));
    assert!(second.as_mut().now_or_never().is_none());
    let mut third = pin!(publisher.publish([line("small")]));
    assert!(third.as_mut().now_or_never().is_none(), "it would fit, but the second call is first");
    let full = publisher.try_publish([line("small")]).expect_err("others wait");
    assert_eq!((full.kind(), messages(&full.into_signals())), (PushErrorKind::Full, vec!["small"]));

    let mut stream = open(&source);
    assert_eq!(messages(&next(&mut stream).expect("the first").signals), [&*text]);
    assert!(stream.next().now_or_never().is_none(), "the others still wait for capacity");
    assert!(second.as_mut().now_or_never().is_none(), "now it is queued");
    assert!(third.as_mut().now_or_never().is_none());
    next(&mut stream).expect("the second").ack.complete();
    assert_eq!(second.now_or_never().map(kind), Some(None));
    assert!(third.as_mut().now_or_never().is_none());
    next(&mut stream).expect("the third").ack.complete();
    assert_eq!(third.now_or_never().map(kind), Some(None));
}

#[test]
fn a_call_larger_than_the_queue_fits_into_an_empty_one() {
    let (source, publisher) = with_capacity(100);
    let _taken = publisher.try_publish([line(&"x".repeat(10_000))]).expect("the queue is empty");
    assert_eq!(publisher.try_publish([line("")]).err().map(|error| error.kind()), Some(PushErrorKind::Full));
    assert_eq!(next(&mut open(&source)).expect("an intake").signals.len(), 1);
    assert!(publisher.try_publish([line("")]).is_ok());
}

#[test]
fn a_call_cancelled_while_the_queue_is_full_publishes_nothing() {
    let (source, publisher) = with_capacity(600);
    let _taken = publisher.try_publish([line(&"x".repeat(500))]).expect("capacity");
    assert!(publisher.publish([line("never")]).now_or_never().is_none());
    let mut stream = open(&source);
    next(&mut stream).expect("an intake");
    assert!(stream.next().now_or_never().is_none(), "the other call was cancelled");
    assert!(publisher.try_publish([line(&"x".repeat(10_000))]).is_ok(), "the whole capacity is free");
}

#[test]
fn a_call_cancelled_after_queueing_is_still_delivered() {
    let (source, publisher) = Push::new("a");
    assert!(publisher.publish([line("a")]).now_or_never().is_none());
    let intake = next(&mut open(&source)).expect("queued");
    assert_eq!(messages(&intake.signals), ["a"]);
    intake.ack.complete();
}

#[test]
fn publishing_fails_after_the_source_was_dropped() {
    let (source, publisher) = with_capacity(600);
    let mut queued = pin!(publisher.publish([line(&"x".repeat(500))]));
    let mut waiting = pin!(publisher.publish([line("a")]));
    assert!(queued.as_mut().now_or_never().is_none() && waiting.as_mut().now_or_never().is_none());
    let stream = open(&source);
    drop(source);
    assert!(!publisher.is_closed(), "the stream is still open");
    drop(stream);
    assert!(publisher.is_closed());
    assert_eq!(queued.now_or_never().map(kind), Some(Some(PushErrorKind::NotTaken)));
    let error = waiting.now_or_never().expect("no waiting").expect_err("closed");
    assert_eq!((error.kind(), messages(&error.into_signals())), (PushErrorKind::Closed, vec!["a"]));
    let error = publisher.try_publish([line("b")]).expect_err("closed");
    assert_eq!((error.kind(), messages(&error.into_signals())), (PushErrorKind::Closed, vec!["b"]));
}

#[test]
fn concurrent_publishers_keep_their_own_order() {
    let (source, publisher) = with_capacity(4_096);
    let threads: Vec<_> = (0..8)
        .map(|thread| {
            let publisher = publisher.clone();
            std::thread::spawn(move || {
                futures::executor::block_on(async {
                    for number in 0..100 {
                        publisher.publish([line(&format!("{thread} {number}"))]).await.expect("published");
                    }
                });
            })
        })
        .collect();
    drop(publisher);
    let mut received: Vec<Vec<u32>> = vec![Vec::new(); 8];
    futures::executor::block_on(async {
        let mut stream = open(&source);
        while let Some(intake) = stream.next().await {
            let intake = intake.expect("no error");
            let (thread, number) = messages(&intake.signals)[0].split_once(' ').expect("two numbers");
            received[thread.parse::<usize>().expect("a number")].push(number.parse().expect("a number"));
            intake.ack.complete();
        }
    });
    assert!(received.iter().all(|numbers| numbers.iter().copied().eq(0..100)), "{received:?}");
    for thread in threads {
        thread.join().expect("no panic");
    }
}

#[test]
fn all_types_are_thread_safe() {
    fn is_send<T: Send>(_: &T) {}
    fn is_send_and_sync<T: Send + Sync + 'static>() {}
    is_send_and_sync::<Push>();
    is_send_and_sync::<Publisher>();
    is_send_and_sync::<PushError>();
    let (_source, publisher) = Push::new("a");
    is_send(&publisher.publish([line("a")]));
    is_send(&publisher.retire(Resource::new().with_node("a"), "decommissioned"));
}

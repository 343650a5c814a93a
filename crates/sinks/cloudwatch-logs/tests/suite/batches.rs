use std::time::Duration;

use chrono::TimeDelta;
use serde_json::Value;
use tidegate_event::{Event, Fields, LogRecord};
use tidegate_sink::{Delivery, DeliveryId, Outcome, Sink, SinkErrorKind};
use tidegate_sink_cloudwatch_logs::Oversize;
use tidegate_testkit::model::LogsService;
use tidegate_testkit::{ManualClock, sample};

use crate::common::{
    MockClient, STREAM, builder, client, error, is_accepted, line, lines, logs, messages, node, objects, rejected, sink,
};

fn deliveries(lines: impl IntoIterator<Item = LogRecord>) -> Vec<Delivery> {
    lines.into_iter().map(sample::delivery).collect()
}

fn record(message: String) -> LogRecord {
    LogRecord { message, ..line(0, TimeDelta::zero()) }
}

async fn deliver(mock: &LogsService, lines: impl IntoIterator<Item = LogRecord>) -> Vec<Outcome> {
    let outcomes = sink(&client(mock)).deliver(&deliveries(lines)).await.expect("outcomes");
    assert_eq!(mock.complaints(), [""; 0]);
    outcomes
}

/// Returns the number of events and bytes of each accepted request.
fn sizes(mock: &LogsService) -> Vec<(usize, usize)> {
    let requests = mock.requests().into_iter();
    let puts = requests.filter(|request| request.operation == "PutLogEvents" && request.status == 200);
    puts.map(|request| (request.events, request.bytes)).collect()
}

#[tokio::test]
async fn stores_events_of_many_nodes_in_order() {
    let mock = logs();
    let batch = deliveries((0..10_000).map(|number| {
        // Some events have the same time, and some arrive late.
        let after = TimeDelta::milliseconds(i64::try_from(number / 3 * 3 % 500 * 7).expect("a small number"));
        LogRecord { resource: node(number % 30), ..line(number, after) }
    }));
    let client = client(&mock).with_delay(Duration::from_millis(1));
    let outcomes = builder(&client).with_streams(4).build().expect("a sink").deliver(&batch).await.expect("outcomes");
    assert!(outcomes.iter().all(is_accepted));
    assert_eq!((mock.complaints(), mock.streams().len(), client.most_parallel()), (Vec::new(), 30, 4));
    for number in 0..30 {
        let name = format!("orders/10.0.0.{number}_2113");
        let mut own: Vec<_> = batch.iter().filter(|delivery| *delivery.event.resource() == node(number)).collect();
        own.sort_by_key(|delivery| delivery.event.at());
        let expected: Vec<String> = own.iter().map(|delivery| delivery.id.to_string()).collect();
        let ids = objects(&mock, &name).into_iter().map(|event| event["id"].as_str().map(str::to_owned));
        assert_eq!(ids.collect::<Option<Vec<_>>>(), Some(expected), "{name}");
    }
}

#[tokio::test]
async fn requests_are_full_but_within_the_limits() {
    let mock = logs();
    assert!(deliver(&mock, (0..10_001).map(|number| line(number, TimeDelta::zero()))).await.iter().all(is_accepted));
    let sizes = sizes(&mock);
    let total: usize = sizes.iter().map(|(_, bytes)| bytes).sum();
    assert!(sizes.iter().all(|(events, bytes)| *events <= 10_000 && *bytes <= 1_048_576), "{sizes:?}");
    assert_eq!(sizes.len(), total.div_ceil(1_048_576).max(2), "{sizes:?}");
    assert_eq!(messages(&mock, STREAM).len(), 10_001);
}

#[tokio::test]
async fn counts_escapes_and_long_characters_like_the_service() {
    let mock = logs();
    let long = (0..9).map(|number| record(format!("{number}{}", "\"語👩\n".repeat(12_000))));
    assert!(deliver(&mock, long).await.iter().all(is_accepted));
    let sizes = sizes(&mock);
    assert!(sizes.len() > 1 && sizes.iter().all(|(_, bytes)| *bytes <= 1_048_576), "{sizes:?}");
    assert_eq!(messages(&mock, STREAM).len(), 9);
}

#[tokio::test]
async fn requests_span_less_than_a_day() {
    let mock = logs();
    let hours = [0, -12, -24, -25, -70, -71, 1, -300];
    let lines = hours.into_iter().enumerate().map(|(number, hours)| line(number, TimeDelta::hours(hours)));
    assert!(deliver(&mock, lines).await.iter().all(is_accepted));
    assert!(mock.events(STREAM).is_sorted_by_key(|event| event.timestamp));
    assert_eq!(sizes(&mock).iter().map(|(events, _)| *events).collect::<Vec<_>>(), [1, 2, 3, 2]);
}

#[tokio::test]
async fn rejects_only_events_outside_the_accepted_time() {
    let mock = logs();
    let mut lines: Vec<LogRecord> = (0..100).map(|number| line(number, TimeDelta::seconds(1))).collect();
    for (index, days) in [(7, 15), (50, 14), (99, 4_000)] {
        lines[index].at = sample::at() - TimeDelta::days(days) - TimeDelta::milliseconds(1);
    }
    lines[0].at = sample::at() - TimeDelta::days(14);
    lines[1].at = sample::at() + TimeDelta::hours(2);
    lines[3].at = sample::at() + TimeDelta::hours(3);
    let outcomes = deliver(&mock, lines).await;
    assert_eq!(rejected(&outcomes), [3, 7, 50, 99]);
    let Outcome::Rejected(reason) = &outcomes[7] else { panic!("{outcomes:?}") };
    assert_eq!(reason.to_string(), "the event is over 14 days old, which CloudWatch Logs does not accept");
    assert_eq!(outcomes.iter().filter(|outcome| is_accepted(outcome)).count(), 96);
    assert_eq!(messages(&mock, STREAM).len(), 96);
}

#[tokio::test]
async fn rejects_events_that_the_service_rejects() {
    // The service's clock is 4 min ahead, and its log group has a retention of a week.
    let clock = ManualClock::starting_at(sample::at() + TimeDelta::minutes(4));
    let mock = logs().with_clock(clock).with_retention(TimeDelta::days(7));
    let mut lines: Vec<LogRecord> = (0..5).map(|number| line(number, TimeDelta::zero())).collect();
    lines[4].at = sample::at() - TimeDelta::days(14) + TimeDelta::minutes(1);
    lines[2].at = sample::at() - TimeDelta::days(8);
    let outcomes = deliver(&mock, lines).await;
    assert_eq!(rejected(&outcomes), [2, 4]);
    for (index, part) in [(2, "retention"), (4, "14 days")] {
        let Outcome::Rejected(reason) = &outcomes[index] else { panic!("{outcomes:?}") };
        assert!(reason.message.contains(part), "{reason}");
    }
    assert_eq!(messages(&mock, STREAM), ["line 0", "line 1", "line 3"]);
}

#[tokio::test]
async fn finds_and_rejects_an_invalid_event() {
    for index in [0, 1, 499, 998, 999] {
        let mock = logs().with_refused("unspeakable");
        let mut lines: Vec<LogRecord> = (0..1_000).map(|number| line(number, TimeDelta::zero())).collect();
        lines[index].message = "unspeakable".to_owned();
        assert_eq!(rejected(&deliver(&mock, lines).await), [index]);
        let others = (0..1_000).filter(|number| *number != index).map(|number| format!("line {number}"));
        assert_eq!(messages(&mock, STREAM), others.collect::<Vec<_>>(), "in order");
        assert!(mock.requests().len() < 30, "{}", mock.requests().len());
    }
}

#[tokio::test]
async fn rejects_at_most_three_events_if_the_service_refuses_everything() {
    let client = MockClient::scripted([error("InvalidParameterException")]);
    let failure = sink(&client).deliver(&lines(2_000)).await.expect_err("a failure");
    assert_eq!(failure.kind(), SinkErrorKind::Misconfigured);
    assert!(client.requests().len() <= 130, "{}", client.requests().len());
    let (sink, mut count) = (sink(&client), 0);
    for _ in 0..20 {
        count += sink.deliver(&lines(1)).await.map_or(0, |outcomes| rejected(&outcomes).len());
    }
    assert_eq!(count, 3);
}

#[tokio::test]
async fn accepts_a_split_line_only_with_all_its_pieces() {
    let mock = logs().with_refused("unspeakable");
    let text = |number: usize| if number % 50 == 7 { "unspeakable " } else { "a word or so " }.repeat(150);
    let id = |number: usize| DeliveryId::new("lines", &number.to_string());
    let delivery = |number| Delivery::new(id(number), Event::from(record(text(number))).into());
    let batch: Vec<Delivery> = (0..1_000).map(delivery).collect();
    let builder = builder(&client(&mock)).with_event_bytes(1_024).with_oversize(Oversize::Split);
    let outcomes = builder.build().expect("a sink").deliver(&batch).await.expect("outcomes");
    let events = objects(&mock, STREAM);
    let mut incomplete = 0;
    for (delivery, outcome) in batch.iter().zip(&outcomes) {
        let id = delivery.id.to_string();
        let pieces: Vec<&Value> = events.iter().filter(|event| event["id"] == *id).collect();
        let all = pieces.first().and_then(|piece| piece["pieces"].as_u64()).unwrap_or(2);
        if is_accepted(outcome) {
            assert_eq!(pieces.len() as u64, all, "{outcome:?}");
        }
        incomplete += usize::from(!pieces.is_empty() && (pieces.len() as u64) < all);
    }
    assert!(incomplete > 0, "the search for invalid events must end within a line");
    assert!(outcomes.iter().any(|outcome| matches!(outcome, Outcome::Untouched)));
}

/// A log line whose texts are all too long.
fn huge() -> LogRecord {
    let fields = Fields::from_iter([("dump", "d".repeat(2_000))]);
    let message = format!("begin {}", "\"ü\n".repeat(600));
    record(message).with_fields(fields).with_exception("e".repeat(3_000))
}

#[tokio::test]
async fn cuts_long_lines_and_marks_the_cut() {
    for limit in [1_024, 1_500, 4_000, 5_700] {
        let mock = logs();
        let sink = builder(&client(&mock)).with_event_bytes(limit).build().expect("a sink");
        let outcomes = sink.deliver(&deliveries([huge()])).await.expect("outcomes");
        assert!(outcomes.iter().all(is_accepted), "{outcomes:?}");
        let length = mock.events(STREAM)[0].message.len();
        assert!(length <= limit && length > limit * 3 / 5, "{length} of {limit}");
        let event = objects(&mock, STREAM).remove(0);
        let cut: Vec<&str> = event["cut"].as_array().expect("a list").iter().filter_map(Value::as_str).collect();
        let message = event["message"].as_str().expect("a message");
        let exception = event["exception"].as_str().expect("an exception");
        assert_eq!(cut.contains(&"message"), message.ends_with('…'), "{limit}");
        assert_eq!(cut.contains(&"exception"), exception.ends_with('…'), "{limit}");
        assert_eq!(cut.contains(&"properties"), event.get("properties").is_none(), "{limit}");
        assert!(huge().message.starts_with(message.trim_end_matches('…')));
        assert!(huge().exception.expect("one").starts_with(exception.trim_end_matches('…')));
        assert_eq!((&event["cluster"], &event["node"]), (&"orders".into(), &"10.0.0.2:2113".into()));
    }
}

#[tokio::test]
async fn splits_long_lines_into_pieces_with_the_whole_text() {
    for limit in [1_024, 3_000, 6_000] {
        let mock = logs();
        let sink = builder(&client(&mock)).with_event_bytes(limit).with_oversize(Oversize::Split);
        let batch = deliveries([huge(), line(1, TimeDelta::zero())]);
        let outcomes = sink.build().expect("a sink").deliver(&batch).await.expect("outcomes");
        assert!(outcomes.iter().all(is_accepted), "{outcomes:?}");
        assert!(mock.events(STREAM).iter().all(|event| event.message.len() <= limit));
        let events = objects(&mock, STREAM);
        let (last, pieces) = events.split_last().expect("events");
        assert_eq!((&last["message"], &last["piece"]), (&"line 1".into(), &Value::Null));
        let text = |name: &str| pieces.iter().filter_map(|piece| piece[name].as_str()).collect::<String>();
        assert_eq!((text("message"), Some(text("exception"))), (huge().message, huge().exception), "{limit}");
        for (number, piece) in pieces.iter().enumerate() {
            assert_eq!((&piece["piece"], &piece["pieces"]), (&(number + 1).into(), &pieces.len().into()));
            assert_eq!(piece["id"], pieces[0]["id"]);
        }
        let properties = pieces.iter().find(|piece| piece.get("properties").is_some());
        assert_eq!(properties.is_some(), limit > 2_100, "{limit}");
    }
}

#[tokio::test]
async fn uses_the_smaller_limit_of_a_region() {
    for (oversize, events) in [(Oversize::Cut, 11), (Oversize::Split, 21)] {
        let mock = logs().with_event_bytes(262_144);
        let sink = builder(&client(&mock)).with_oversize(oversize).build().expect("a sink");
        let large = |number: usize| number % 10 == 3;
        let text = |number| if large(number) { "x".repeat(500_000) } else { format!("line {number}") };
        let batch = deliveries((0..100).map(|number| record(text(number))));
        assert!(sink.deliver(&batch).await.expect("outcomes").iter().all(is_accepted));
        assert_eq!(mock.complaints(), [""; 0]);
        let requests = mock.requests().len();
        assert!(requests < 30, "only the first large line is searched for: {requests}");

        let batch = deliveries([0, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3].map(|number| record(text(number))));
        assert!(sink.deliver(&batch).await.expect("outcomes").iter().all(is_accepted));
        let last = mock.requests().split_off(requests);
        assert!(last.iter().all(|request| request.status == 200), "the sink remembers the limit: {last:?}");
        assert_eq!(last.iter().map(|request| request.events).sum::<usize>(), events);
    }
}

#[tokio::test]
async fn keeps_the_largest_possible_line() {
    let mock = logs();
    deliver(&mock, [record(String::new())]).await;
    let frame = mock.events(STREAM)[0].message.len();
    for excess in [0, 1] {
        let mock = logs();
        let outcomes = deliver(&mock, [record("x".repeat(1_048_550 - frame + excess))]).await;
        assert!(outcomes.iter().all(is_accepted), "{outcomes:?}");
        assert_eq!(objects(&mock, STREAM)[0].get("cut").is_some(), excess == 1);
    }
}

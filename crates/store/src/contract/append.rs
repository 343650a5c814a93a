use std::sync::Arc;

use chrono::DateTime;
use futures::future::join_all;
use futures::poll;
use tidegate_event::{
    EpisodeId, Event, Facts, IssueEvent, IssueKey, IssueState, Labels, LogFlag, LogLevel, LogRecord, Notification,
    Reading, Resource, Sample, Severity,
};

use super::events::{append, end, events, mark, mark_of, number, read_all};
use crate::{Append, EventLog};

pub(super) async fn empty_append_writes_nothing(log: &dyn EventLog) {
    assert_eq!(end(log).await, end(log).await, "end of an empty log");
    let after = append(log, events(1..=2)).await;
    assert_eq!(end(log).await, after);
    assert_eq!(end(log).await, after);
    assert_eq!(read_all(log).await.numbers(), [1, 2]);
}

pub(super) async fn append_returns_the_position_after_its_last_event(log: &dyn EventLog) {
    let mut ends = vec![end(log).await];
    for first in [1, 3, 5] {
        ends.push(append(log, events(first..=first + 1)).await);
    }
    let seen = read_all(log).await;
    assert_eq!(seen.numbers(), [1, 2, 3, 4, 5, 6]);
    let positions = seen.positions();
    assert!(positions.is_sorted_by(|one, next| one < next), "{positions:?}");
    for (events, ends) in positions.chunks(2).zip(ends.windows(2)) {
        assert!(ends[0] <= events[0] && events[1] < ends[1], "events at {events:?}, ends of the appends {ends:?}");
    }
}

pub(super) async fn events_are_read_back_unchanged(log: &dyn EventLog) {
    let appended = events_of_all_kinds();
    append(log, Append::new().with_events(appended.clone())).await;
    let read: Vec<_> = read_all(log).await.events.into_iter().map(|(_, event)| event).collect();
    assert_eq!(read, appended);
}

/// As in a crash: the caller does not know the result and appends again.
pub(super) async fn cancelled_append_is_stored_whole_or_not_at_all(log: &dyn EventLog) {
    {
        let mut cancelled = log.append(events(1..=5).with_marks(vec![mark("source", 1)]));
        // This may do one step of the append, or all of it.
        let _ = poll!(&mut cancelled);
    }
    append(log, events(6..=6)).await;
    let has_mark = mark_of(log, "source").await.is_some();
    let expected: &[u64] = if has_mark { &[1, 2, 3, 4, 5, 6] } else { &[6] };
    assert_eq!(read_all(log).await.numbers(), expected, "mark stored: {has_mark}");
}

pub(super) async fn concurrent_appends_are_stored_in_order(log: &dyn EventLog) {
    let firsts = (0..8).map(|writer| 10 * writer + 1);
    let ends = join_all(firsts.clone().map(|first| append(log, events(first..=first + 4)))).await;
    let seen = read_all(log).await;
    for (first, after) in firsts.zip(ends) {
        let own: Vec<_> = seen.events.iter().filter(|(_, event)| number(event).abs_diff(first + 2) <= 2).collect();
        let numbers: Vec<u64> = own.iter().map(|(_, event)| number(event)).collect();
        assert_eq!(numbers, (first..=first + 4).collect::<Vec<_>>());
        assert!(own.iter().all(|(at, _)| *at < after), "events come before the position that the append returned");
    }
    assert_eq!(seen.events.len(), 40);
}

/// One event of each kind, with all optional fields and unusual characters and numbers.
fn events_of_all_kinds() -> Vec<Arc<Event>> {
    let at = DateTime::from_timestamp_millis(1_795_489_200_123).unwrap_or_default();
    let resource = Resource::new().with_cluster("órders").with_node("10.0.0.1:2113").with_part("/var\u{0}\n");
    let issue = IssueEvent {
        key: IssueKey::new("disk-usage", resource.clone()),
        episode: EpisodeId::new(at, [7; 10]),
        sequence: u32::MAX,
        state: IssueState::Closed,
        severity: Severity::Critical,
        summary: "Disk \"full\"".to_owned(),
        cause: "92 % of 10 GiB\n\u{1f4be}".to_owned(),
        remedy: "larger-disk".into(),
        evidence: vec![Reading::new("tidegate.disk_usage", 0.1 + 0.2, "1").with_limit(f64::MIN_POSITIVE)],
        stale: true,
        opened_at: DateTime::UNIX_EPOCH,
        at,
        facts: Facts::default(),
    };
    let notification = Notification::new("n/1", "instances-provision-failed", "", at)
        .with_revision(3)
        .with_severity(Severity::Error)
        .with_resource(resource.clone());
    let fields = serde_json::json!({ "": null, "deep": [{ "é": -0.5 }, [true, 18_446_744_073_709_551_615_u64]] });
    let record = LogRecord::new(Resource::new(), "\u{feff}line\r\nand another", at)
        .with_level(LogLevel::Fatal)
        .with_exception("at main\n  at start")
        .with_fields(fields.as_object().cloned().unwrap_or_default())
        .with_flag(LogFlag::Truncated);
    let samples = [f64::MAX, -0.0, 1.0e-308].map(|value| {
        Sample::new("system.load.1m", resource.clone(), value, "1", at)
            .expect("a finite value")
            .with_labels(Labels::from_iter([("mode", "user"), ("", "")]))
    });
    let others = [Event::from(issue), notification.into(), record.into()];
    others.into_iter().chain(samples.map(Event::from)).map(Arc::new).collect()
}

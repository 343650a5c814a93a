use serde_json::Value;
use tidegate_event::Notice;
use tidegate_sink::Receipt;
use tidegate_testkit::sample::{self, Episode};

use super::*;

fn json(payload: &Payload) -> Value {
    serde_json::from_slice(payload.body()).expect("JSON")
}

fn logs(range: Range<u32>) -> Vec<Delivery> {
    range.map(|number| sample::delivery(sample::log(&format!("line {number}")))).collect()
}

#[test]
fn first_accepted_event_of_an_episode_has_the_type_opened() {
    let disk = Episode::new("disk-usage");
    let receipt = receipt().expect("JSON");
    let first = sample::delivery(disk.open());
    let later = sample::delivery(disk.update());
    let closed = sample::delivery(disk.close());
    for (delivery, r#type) in [
        (first.clone(), "issue.opened"),
        (first.with_maybe_applied(), "issue.opened"),
        (later.clone(), "issue.opened"),
        (later.clone().with_prior(Receipt::new(&"another version's").expect("JSON")), "issue.opened"),
        (later.with_prior(receipt.clone()), "issue.updated"),
        (closed.clone(), "issue.closed"),
        (closed.with_prior(receipt.clone()), "issue.closed"),
        (sample::delivery(sample::notification("n")), "notification.created"),
        (sample::delivery(sample::notification("n").with_revision(1)).with_prior(receipt), "notification.updated"),
    ] {
        let body = json(&payloads(&[delivery], 1_000)[0]);
        assert_eq!(body["type"], r#type, "{body}");
    }
}

#[test]
fn a_reminder_of_the_first_event_is_an_update_with_a_notice() {
    let first = Episode::new("disk-usage").open();
    let body = |issue: IssueEvent| json(&payloads(&[sample::delivery(issue)], 1_000)[0]);
    assert_eq!(body(first.clone())["data"].get("notice"), None);
    let reminder = body(first.with_notice(Notice::Reminder));
    assert_eq!(reminder["type"], "issue.updated");
    assert_eq!(reminder["data"]["notice"], "reminder");
}

#[test]
fn batches_logs_and_metrics_and_sends_other_events_alone() {
    let batch = [
        sample::delivery(sample::log("one")),
        sample::delivery(sample::issue()),
        sample::delivery(sample::metric("system.load.1m", 1.0)),
        sample::delivery(sample::log("two")),
        sample::delivery(sample::notification("n-1")),
        sample::delivery(sample::metric("system.load.1m", 2.0)),
    ];
    let payloads = payloads(&batch, 10_000);
    let indices: Vec<Vec<usize>> = payloads.iter().map(|payload| payload.indices().collect()).collect();
    assert_eq!(indices, [vec![0, 3], vec![1], vec![2, 5], vec![4]]);
    let logs = json(&payloads[0]);
    assert_eq!((&logs["type"], &logs["data"]["logs"][1]["message"]), (&"log.batch".into(), &"two".into()));
    assert_eq!(logs["data"]["logs"][1]["id"], batch[3].id.to_string());
    let metrics = json(&payloads[2]);
    assert_eq!((&metrics["type"], &metrics["data"]["metrics"][1]["value"]), (&"metric.batch".into(), &2.0.into()));
    assert_eq!(metrics["timestamp"], "2026-11-24T03:00:00.000Z");
}

#[test]
fn limits_the_size_of_batches_except_for_a_single_item() {
    let mut batch = logs(0..50);
    batch.insert(20, sample::delivery(sample::log(&"x".repeat(5_000))));
    let payloads = payloads(&batch, 2_000);
    let order: Vec<usize> = payloads.iter().flat_map(Payload::indices).collect();
    assert!(order.is_sorted() && order.len() == 51);
    for payload in &payloads {
        let size = payload.body().len();
        assert!(size <= 2_000 || payload.len() == 1, "{size} bytes, {} items", payload.len());
        // All are nearly full, except before the long item and at the end.
        assert!(size > 1_500 || payload.len() == 1 || payload.indices().any(|index| [19, 50].contains(&index)));
    }
}

#[test]
fn id_depends_on_the_items_only() {
    let payload = |batch: &[Delivery]| payloads(batch, 9_000).remove(0);
    let (all, again) = (payload(&logs(0..3)), payload(&logs(0..3)));
    assert!(all.id() == again.id() && all.body() == again.body());
    assert_ne!(all.id(), payload(&logs(0..2)).id());
    assert_ne!(all.id(), payload(&[logs(0..3), logs(2..3)].concat()[1..]).id());
    let issue = sample::delivery(sample::issue());
    assert_eq!(payload(std::slice::from_ref(&issue)).id(), issue.id.to_string());
}

#[test]
fn splits_a_batch_in_order() {
    let (first, second) = payloads(&logs(0..5), 9_000).remove(0).split();
    let indices = |payload: &Payload| payload.indices().collect::<Vec<_>>();
    assert_eq!((indices(&first), indices(&second)), (vec![0, 1], vec![2, 3, 4]));
}

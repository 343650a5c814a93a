use std::cell::Cell;

use chrono::DateTime;
use tidegate_event::{Resource, Sample};

use super::*;

fn sample(name: &str, cluster: &str) -> Arc<Event> {
    let resource = Resource::new().with_cluster(cluster);
    Arc::new(Sample::new(name, resource, 1.0, "1", DateTime::UNIX_EPOCH).unwrap().into())
}

#[test]
fn parts_have_the_sizes_of_their_events() {
    let events = ["a", "bb", "cccc", "dddddddd"].map(|name| sample(name, "shop"));
    let [first, second, third, fourth] = events.each_ref().map(|event| event.size_bytes());
    let mut batch = EventBatch::divide(events.clone()).remove(0);
    assert_eq!(batch.take_front(1).bytes(), first);
    assert_eq!(batch.bytes(), second + third + fourth);
    let limits = [second - 1, second + third - 1, second + third, usize::MAX];
    assert_eq!(limits.map(|limit| batch.count_fitting(limit)), [0, 1, 2, 3]);

    let parts = batch.take_front(1).select(|_| true);
    drop(batch);
    assert_eq!(parts[0].1.bytes(), second);
    assert_eq!(events.each_ref().map(Arc::strong_count), [1, 2, 1, 1], "a small part keeps no other event");
}

#[test]
fn selects_once_for_each_metric_and_resource() {
    let events = [("a", "x"), ("a", "x"), ("a", "x"), ("b", "x"), ("b", "y"), ("b", "y"), ("b", "x")];
    let events = events.map(|(name, cluster)| sample(name, cluster));
    let mut batch = EventBatch::divide(events.clone()).remove(0);
    batch.take_front(1);
    let calls = Cell::new(0);
    let parts = batch.select(|event| {
        calls.set(calls.get() + 1);
        event.resource().cluster.as_deref() == Some("x")
    });
    drop(batch);
    assert_eq!(parts.iter().map(|(index, part)| (*index, part.len())).collect::<Vec<_>>(), [(0, 3), (5, 1)]);
    assert_eq!(calls.get(), 4);
    assert_eq!(events.each_ref().map(Arc::strong_count), [1, 2, 2, 2, 1, 1, 2], "the others are freed");
}

#[test]
fn positions_with_gaps_survive_the_conversion() {
    let large = "x".repeat(BATCH_BYTES / 2);
    let events = [3, 4, 5, 90, 200, 201].map(|number| (Position::new(number), sample(&number.to_string(), &large)));
    let chunk = Chunk { events: events.into(), next: Position::new(300), lost: 2 };
    let batched = BatchChunk::from(chunk.clone());
    assert_eq!(batched.batches.iter().map(|(first, _)| first.number()).collect::<Vec<_>>(), [3, 5, 90, 200]);
    assert!(Chunk::from(batched) == chunk);
}

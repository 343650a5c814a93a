//! A file is read no faster than an integration delivers its lines.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use tidegate_event::{Event, EventKind, LogLevel};
use tidegate_router::{Integration, Policy, Router, Subscription};
use tidegate_sink::{Delivery, Outcome, Probe, Profile, Sink, SinkError};
use tidegate_source_tail::StartFrom;
use tidegate_store::{MemoryLog, MemoryState};

use super::{Node, append, line, numbers};

/// A sink that delivers a hundred lines in 100 ms.
struct SlowSink {
    profile: Profile,
    messages: Arc<Mutex<Vec<String>>>,
}

#[async_trait]
impl Sink for SlowSink {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        tokio::time::sleep(Duration::from_millis(100)).await;
        let lines = batch.iter().filter_map(|delivery| match &*delivery.event {
            Event::Log(line) => Some(line.message.clone()),
            _ => None,
        });
        self.messages.lock().expect("no panic").extend(lines);
        Ok(vec![Outcome::Accepted(None); batch.len()])
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }
}

#[tokio::test(start_paused = true)]
async fn delivers_a_file_larger_than_the_bulk_log() {
    const LINES: usize = 50_000;
    let node = Node::new();
    let expected = numbers(LINES);
    // Lines that no integration receives must not affect the others.
    for lines in expected.chunks(999) {
        append(&node.file("log20260725.json"), line("debug").replace("Information", "Debug"));
        node.append("log20260725.json", lines.iter().map(String::as_str));
    }
    let messages = Arc::new(Mutex::new(Vec::new()));
    let sink = SlowSink { profile: Profile::new("slow").with_batch(100), messages: Arc::clone(&messages) };
    let subscription = Subscription::new([EventKind::Log]).with_min_level(LogLevel::Information);
    let integration =
        Integration::new("slow", sink, subscription).with_policy(Policy::new().with_buffer_bytes(256 * 1024));
    // Larger than the unacknowledged intakes, and smaller than a fifth of the file.
    let bulk = MemoryLog::bounded(5 * 1024 * 1024);
    let router = Router::builder()
        .with_storage(bulk, MemoryState::new())
        .with_source(node.tail().with_from(StartFrom::Beginning).build().expect("a tail"))
        .with_integration(integration)
        .build()
        .expect("a router");
    let handle = router.handle();
    let running = tokio::spawn(router.run());
    while messages.lock().expect("no panic").len() < LINES {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let lost = handle.snapshot().await.expect("running").integrations[0].lost;
        assert_eq!(lost, 0, "lost lines");
    }
    assert_eq!(*messages.lock().expect("no panic"), expected);
    handle.stop();
    drop(running.await.expect("no panic").expect("no error"));
}

#[tokio::test(start_paused = true)]
async fn positions_follow_the_path_when_the_order_and_the_cluster_change() {
    let (nodes, stores) = ([Node::new(), Node::new()], (Arc::new(MemoryLog::new()), Arc::new(MemoryState::new())));
    let messages = Arc::new(Mutex::new(Vec::new()));
    let mut expected = Vec::new();
    for (round, order) in [[(0, "a"), (1, "b")], [(1, "b"), (0, "a")], [(0, "c"), (1, "d")]].into_iter().enumerate() {
        let sink = SlowSink { profile: Profile::new("slow").with_batch(100), messages: Arc::clone(&messages) };
        let mut router = Router::builder()
            .with_storage(Arc::clone(&stores.0), Arc::clone(&stores.1))
            .with_integration(Integration::new("slow", sink, Subscription::new([EventKind::Log])));
        for (index, cluster) in order {
            expected.push(format!("{round} {index}"));
            nodes[index].append("log20260725.json", expected.last().map(String::as_str));
            let tail = nodes[index].tail().with_cluster(cluster).with_from(StartFrom::Beginning);
            router = router.with_source(tail.build().expect("a tail"));
        }
        let router = router.build().expect("a router");
        let handle = router.handle();
        let running = tokio::spawn(router.run());
        while messages.lock().expect("no panic").len() < expected.len() {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        tokio::time::sleep(Duration::from_secs(10)).await;
        handle.stop();
        drop(running.await.expect("no panic").expect("no error"));
    }
    let mut messages = messages.lock().expect("no panic").clone();
    messages.sort();
    expected.sort();
    assert_eq!(messages, expected);
}

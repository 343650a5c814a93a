//! Sources whose names follow from their order.

use async_trait::async_trait;
use futures::stream::BoxStream;
use tidegate_event::Cursor;
use tidegate_source::unnamed::{Fit, Unnamed};
use tidegate_source::{Intake, Source, SourceError};

use crate::feed::Feed;
use crate::mock_sink::MockSink;
use crate::world::{Running, World, integration, run, settle};

/// A source whose cursors start with the name of its cluster.
#[derive(Clone)]
struct Polling(&'static str, Feed);

fn polling(cluster: &'static str) -> Polling {
    Polling(cluster, Feed::new("db"))
}

#[async_trait]
impl Source for Polling {
    fn name(&self) -> &str {
        self.1.name()
    }

    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        self.1.open(from).await
    }

    fn unnamed(&self) -> Option<&dyn Unnamed> {
        Some(self)
    }
}

impl Unnamed for Polling {
    fn cluster_name(&self) -> Option<&str> {
        Some(self.0)
    }

    fn fit(&self, cursor: &Cursor) -> Fit {
        if cursor.as_str().starts_with(self.0) { Fit::Exact } else { Fit::Foreign }
    }
}

async fn names(router: &Running) -> Vec<String> {
    let sources = router.handle.snapshot().await.expect("the router runs").sources;
    sources.iter().map(|source| source.name.to_string()).collect()
}

#[tokio::test(start_paused = true)]
async fn cursor_follows_its_cluster_through_each_order() {
    let (world, sink) = (World::new(), MockSink::new("ops"));
    let mut last = std::collections::BTreeMap::new();
    let orders: [&[&str]; 6] = [&["a"], &["b", "a"], &["a", "c", "b"], &["c"], &["b"], &["b", "c", "a"]];
    for (round, order) in orders.into_iter().enumerate() {
        let sources: Vec<Polling> = order.iter().map(|cluster| polling(cluster)).collect();
        let builder = sources.iter().cloned().fold(world.router(), tidegate_router::RouterBuilder::with_source);
        let router = run(builder.with_integration(integration("ops", &sink))).await;
        for Polling(cluster, feed) in &sources {
            assert_eq!(feed.opened(), [last.get(cluster).cloned()], "{cluster} in {order:?}");
            let cursor = format!("{cluster} {round}");
            // The cursor of a line is only in the bulk log.
            let event = if round % 2 == 0 { world.line(&cursor) } else { world.notification(&cursor, 0) };
            let _ack = feed.publish(event, &cursor);
            last.insert(*cluster, cursor);
        }
        settle().await;
        router.crash().await;
    }
}

#[tokio::test(start_paused = true)]
async fn handle_adds_and_replaces_a_second_cluster_without_a_name() {
    let world = World::new();
    let (a, b) = (polling("a"), polling("b"));
    let router = run(world.router().with_source(a.clone())).await;
    assert!(router.handle.add_source(polling("a"), []).await.is_err());
    router.handle.add_source(b.clone(), []).await.expect("added");
    assert!(router.handle.add_source(polling("b"), []).await.is_err());
    let _acks = [(&a, "a 1"), (&b, "b 1")].map(|(it, cursor)| it.1.publish(world.notification(cursor, 0), cursor));
    settle().await;
    let successor = polling("b");
    router.handle.replace_source(successor.clone(), []).await.expect("replaced");
    settle().await;
    assert_eq!(names(&router).await, ["db", "db-b"]);
    assert_eq!((a.1.opened(), successor.1.opened()), (vec![None], vec![Some("b 1".to_owned())]));
    router.stop().await;

    let router = run(world.router()).await;
    for (source, cursor) in [(polling("b"), "b 1"), (polling("a"), "a 1")] {
        router.handle.add_source(source.clone(), []).await.expect("added");
        settle().await;
        assert_eq!(source.1.opened(), [Some(cursor.to_owned())]);
    }
}

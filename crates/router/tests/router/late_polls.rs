//! Polls that the router's own machine holds up cause one issue, which blames no cluster.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use tidegate_base::exhaustion::Exhaustion;
use tidegate_event::{Cursor, Event, Resource, Severity};
use tidegate_router::RouterBuilder;
use tidegate_source::{Intake, PollIntervals, Source, SourceError};
use tokio::sync::watch;

use crate::measuring::Received;
use crate::reloads::reload;
use crate::slow_sources::gossip;
use crate::world::{Running, World, run, wait};

const INTERVAL: u64 = 30;

/// A healthy cluster whose polls have no result while the machine is exhausted.
#[derive(Clone)]
struct Polled {
    world: Arc<World>,
    is_exhausted: watch::Sender<bool>,
}

#[async_trait]
impl Source for Polled {
    fn name(&self) -> &'static str {
        "orders"
    }

    async fn open(&self, _: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let poll = async |(source, pause): (Self, u64)| {
            wait(pause).await;
            if *source.is_exhausted.borrow() {
                Exhaustion::Memory.record();
                return Some((Ok(Intake::new(Vec::new())), (source, 3)));
            }
            Some((Ok(Intake::new(gossip(&source.world, 3))), (source, INTERVAL)))
        };
        Ok(stream::unfold((self.clone(), 0), poll).boxed())
    }

    fn regular_polls(&self) -> PollIntervals {
        PollIntervals { gossip: Some(Duration::from_secs(INTERVAL)), samples: None }
    }
}

impl Polled {
    async fn run(&self, received: &Received) -> Running {
        run(self.router(received)).await
    }

    fn router(&self, received: &Received) -> RouterBuilder {
        received.router(&self.world).with_polled_source(self.clone(), [Resource::new().with_cluster("orders")])
    }
}

#[tokio::test(start_paused = true)]
async fn one_critical_issue_lasts_as_long_as_the_lack_also_across_a_restart() {
    let source = Polled { world: Arc::new(World::new()), is_exhausted: watch::Sender::new(false) };
    let received = Received::default();
    let router = source.run(&received).await;
    wait(10 * INTERVAL - 1).await;
    source.is_exhausted.send_replace(true);
    wait(115).await;
    assert_eq!(received.changes(), [""; 0]);
    wait(15).await;
    let issue =
        received.events().into_iter().find_map(|event| if let Event::Issue(it) = event { Some(it) } else { None });
    let issue = issue.expect("an issue");
    assert_eq!(
        (issue.severity, &*issue.summary),
        (Severity::Critical, "tidegate cannot poll 1 of 1 cluster, because it lacks memory")
    );

    // A silent source would open `not-measured` after five minutes.
    wait(600).await;
    router.stop().await;
    let router = source.run(&received).await;
    wait(300).await;
    assert_eq!(received.changes(), ["+source-unavailable"]);
    source.is_exhausted.send_replace(false);
    wait(75).await;
    assert_eq!(received.changes(), ["+source-unavailable", "-source-unavailable"]);

    // In the same test, because the exhaustion is a state of the whole process.
    let mut router = router;
    for (is_exhausted, reloads) in [(true, 8), (false, 4)] {
        source.is_exhausted.send_replace(is_exhausted);
        for _ in 0..reloads {
            router = reload(router, source.router(&received)).await;
            wait(20).await;
        }
        let is_open =
            router.handle.snapshot().await.expect("the router runs").issues.iter().any(|it| !it.waits_to_close());
        assert_eq!(is_open, is_exhausted);
    }
    router.stop().await;
}

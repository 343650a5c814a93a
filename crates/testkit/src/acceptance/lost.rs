//! Loses the response to each request of the real router in turn.

use std::fmt::Debug;

use tidegate_event::{EventKind, IssueEvent, Severity};
use tidegate_sink::Sink;

use super::remote::Remote;
use super::{Endpoint, Mock, Rig, SinkTests, assert_notified, assert_stored};
use crate::sample;
use crate::server::Fault;

/// How a request fails.
#[derive(Debug, Clone, Copy)]
enum Loss {
    Request,
    Response,
    /// A proxy returns 502 after the service has applied the request.
    BadGateway,
}

impl Loss {
    const ALL: [Self; 3] = [Self::Request, Self::Response, Self::BadGateway];

    fn plan(self, server: &impl Endpoint, skip: usize) {
        match (self, server.as_http()) {
            (Self::BadGateway, Some(server)) => {
                server.script(vec![Fault::None; skip]);
                server.script([Fault::status_after(502)]);
            }
            (Self::Request, _) => server.interrupt(skip, false),
            (Self::Response | Self::BadGateway, _) => server.interrupt(skip, true),
        }
    }
}

/// The number of a request, and how it fails.
type Plan = Option<(usize, Loss)>;

/// Calls `run` without a loss, which returns the number of requests, and then with each loss of each request.
async fn lose_each(case: &str, run: impl AsyncFn(Plan) -> usize) {
    println!("{case} without faults");
    let requests = run(None).await;
    assert!(requests > 0, "{case} sends no request; build the sink for the URL that `SinkTests` passes");
    for request in 0..requests {
        for loss in Loss::ALL {
            println!("{case}: call {request} loses its {loss:?}");
            run(Some((request, loss))).await;
        }
    }
}

impl<S: Sink + Debug + 'static, M: Mock, E: Endpoint> SinkTests<S, M, E> {
    pub(super) async fn check_lost_responses(&self) {
        let kinds = self.rig().await.profile().kinds();
        if kinds.contains(EventKind::Issue) && (self.view)(&(self.mock)(), &sample::issue()).is_some() {
            lose_each("an opening, a rise and a close", async |plan| self.episode(plan).await).await;
            self.rise_after_an_unconfirmed_opening().await;
            self.acknowledged_episode().await;
            if let Some(delete) = self.deletion.as_deref().filter(|_| self.lookup) {
                lose_each("a rise after a deletion", async |plan| self.deleted_episode(delete, plan).await).await;
            }
        }
        for kind in [EventKind::Log, EventKind::Metric].into_iter().filter(|kind| kinds.contains(*kind)) {
            lose_each(&format!("a batch of kind {kind}"), async |plan| self.batch(kind, plan).await).await;
        }
    }

    /// Starts an empty service with the loss of `plan`, and a router that delivers to it.
    async fn start_router(&self, plan: Plan) -> (Remote, M, E) {
        let Rig { sink, mock, server } = self.rig().await;
        if let Some((request, loss)) = plan {
            loss.plan(&server, request);
        }
        (Remote::start(sink), mock, server)
    }

    async fn episode(&self, plan: Plan) -> usize {
        let (router, mock, server) = self.start_router(plan).await;
        let warning = router.raise(Severity::Warning).await;
        self.assert_shown(&mock, &warning);
        let critical = router.raise(Severity::Critical).await;
        self.assert_risen(&mock, &critical);
        let closed = router.clear().await;
        self.assert_shown(&mock, &closed);
        server.requests()
    }

    /// The receipt names a deleted object, so a retry must search for its replacement.
    async fn deleted_episode(&self, delete: &dyn Fn(&M, &IssueEvent), plan: Plan) -> usize {
        let (router, mock, server) = self.start_router(plan).await;
        delete(&mock, &router.raise(Severity::Warning).await);
        let critical = router.raise(Severity::Critical).await;
        self.assert_shown(&mock, &critical);
        server.requests()
    }

    async fn rise_after_an_unconfirmed_opening(&self) {
        println!("a rise after an unconfirmed opening");
        let (router, mock, _server) = self.start_router(Some((0, Loss::Response))).await;
        router.open_unconfirmed().await;
        let critical = router.raise(Severity::Critical).await;
        self.assert_risen(&mock, &critical);
    }

    /// The response to the first request after the acknowledgement is lost.
    async fn acknowledged_episode(&self) {
        println!("an acknowledgement, a rise that ends it, and a close");
        let (router, mock, server) = self.start_router(None).await;
        let warning = router.raise(Severity::Warning).await;
        server.interrupt(0, true);
        router.acknowledge(&warning).await;
        self.assert_state(&mock, &warning);
        let critical = router.raise(Severity::Critical).await;
        assert_notified(&mock, &critical);
        router.acknowledge(&critical).await;
        let closed = router.clear().await;
        self.assert_shown(&mock, &closed);
    }

    fn assert_risen(&self, mock: &M, issue: &IssueEvent) {
        self.assert_shown(mock, issue);
        assert_notified(mock, issue);
        (self.after_rise)(mock);
    }

    async fn batch(&self, kind: EventKind, plan: Plan) -> usize {
        let (router, mock, server) = self.start_router(plan).await;
        let events = router.publish_batch(kind).await;
        assert_stored(&mock, &events);
        server.requests()
    }
}

//! Loses the response to each request of a delivery in turn.

use std::fmt::Debug;

use tidegate_event::{Event, EventKind, IssueEvent, Severity};
use tidegate_sink::{Delivery, Outcome, Receipt, Sink};

use super::{Endpoint, Mock, SinkTests};
use crate::sample::{self, Episode};
use crate::server::Fault;

const MAX_ATTEMPTS: usize = 1_000;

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
    assert!(requests > 0, "{case} sends no request");
    for request in 0..requests {
        for loss in Loss::ALL {
            println!("{case}: request {request} fails with {loss:?}");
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
        }
        for kind in [EventKind::Log, EventKind::Metric].into_iter().filter(|kind| kinds.contains(*kind)) {
            lose_each(&format!("a batch of kind {kind}"), async |plan| self.batch(kind, plan).await).await;
        }
    }

    async fn episode(&self, plan: Plan) -> usize {
        let rig = self.rig().await;
        if let Some((request, loss)) = plan {
            loss.plan(&rig.server, request);
        }
        let disk = Episode::new("disk-usage");
        let warning = disk.open();
        let receipt = deliver_until_accepted(&rig, warning.clone(), None).await;
        self.assert_shown(&rig.mock, &warning);
        let critical = disk.update_at(Severity::Critical);
        let receipt = deliver_until_accepted(&rig, critical.clone(), receipt).await;
        self.assert_risen(&rig.mock, &critical);
        let closed = IssueEvent { severity: Severity::Critical, ..disk.close() };
        deliver_until_accepted(&rig, closed.clone(), receipt).await;
        self.assert_shown(&rig.mock, &closed);
        rig.server.requests()
    }

    async fn rise_after_an_unconfirmed_opening(&self) {
        println!("a rise after an unconfirmed opening");
        let rig = self.rig().await;
        rig.server.interrupt(0, true);
        let disk = Episode::new("disk-usage");
        let outcome = deliver(&rig, &sample::delivery(disk.open())).await;
        let Outcome::Failed(error) = outcome else { panic!("without a response: {outcome:?}") };
        let critical = disk.update_at(Severity::Critical);
        deliver_until_accepted(&rig, critical.clone(), error.receipt().cloned()).await;
        self.assert_risen(&rig.mock, &critical);
    }

    /// The response to the first request about the acknowledgement is lost.
    async fn acknowledged_episode(&self) {
        println!("an acknowledgement, a rise that ends it, and a close");
        let rig = self.rig().await;
        let disk = Episode::new("disk-usage");
        let receipt = deliver_until_accepted(&rig, disk.open(), None).await;
        rig.server.interrupt(0, true);
        let acknowledged = sample::acknowledged(disk.update());
        let receipt = deliver_until_accepted(&rig, acknowledged.clone(), receipt).await;
        let shown = (self.view)(&rig.mock, &acknowledged);
        assert!(shown.is_none_or(|shown| shown.open), "an acknowledged alert must stay open");
        let critical = disk.update_at(Severity::Critical);
        let receipt = deliver_until_accepted(&rig, critical.clone(), receipt).await;
        assert_ne!(rig.mock.has_notified(&critical), Some(false), "nobody was notified of the higher severity");
        let closed = sample::acknowledged(IssueEvent { severity: Severity::Critical, ..disk.close() });
        deliver_until_accepted(&rig, closed.clone(), receipt).await;
        self.assert_shown(&rig.mock, &closed);
    }

    fn assert_risen(&self, mock: &M, issue: &IssueEvent) {
        self.assert_shown(mock, issue);
        assert_ne!(mock.has_notified(issue), Some(false), "nobody was notified of the higher severity");
        (self.after_rise)(mock);
    }

    async fn batch(&self, kind: EventKind, plan: Plan) -> usize {
        let rig = self.rig().await;
        if let Some((request, loss)) = plan {
            loss.plan(&rig.server, request);
        }
        let mut events = bulk(kind);
        events.truncate(rig.profile().batch());
        deliver_all(&rig, events.iter().cloned().map(sample::delivery).collect()).await;
        assert_stored(&rig.mock, &events);
        rig.server.requests()
    }
}

/// Returns log lines or samples, each with its own message or name.
pub(super) fn bulk(kind: EventKind) -> Vec<Event> {
    let event = |name| if kind == EventKind::Log { sample::log(name).into() } else { sample::metric(name, 1.0).into() };
    ["first", "second", "third"].map(event).into()
}

pub(super) fn assert_stored(mock: &impl Mock, events: &[Event]) {
    for event in events {
        assert_ne!(mock.has_stored(event), Some(false), "the service has not stored {event:?}");
    }
}

/// Makes one attempt to deliver one item. An error of the call counts as a failed outcome.
pub async fn deliver(sink: &impl Sink, delivery: &Delivery) -> Outcome {
    let outcomes = sink.deliver(std::slice::from_ref(delivery)).await;
    outcomes.map_or_else(Outcome::Failed, |mut outcomes| outcomes.remove(0))
}

/// Retries as the router does, but without its waits, until `issue` is accepted. Returns the receipt.
///
/// # Panics
/// If the issue is rejected or never accepted.
pub async fn deliver_until_accepted(sink: &impl Sink, issue: IssueEvent, prior: Option<Receipt>) -> Option<Receipt> {
    let mut delivery = sample::delivery(issue);
    // The router sets this for all events after the first receipt.
    delivery.maybe_applied = prior.is_some();
    delivery.prior = prior;
    deliver_all(sink, vec![delivery]).await
}

/// Retries each item until it is accepted. Returns the last receipt.
async fn deliver_all(sink: &impl Sink, mut batch: Vec<Delivery>) -> Option<Receipt> {
    let mut receipt = None;
    for _ in 0..MAX_ATTEMPTS {
        let outcomes = sink.deliver(&batch).await;
        let outcomes = outcomes.unwrap_or_else(|error| vec![Outcome::Failed(error); batch.len()]);
        for (mut delivery, outcome) in std::mem::take(&mut batch).into_iter().zip(outcomes) {
            match outcome {
                Outcome::Accepted(new) => receipt = new.or(delivery.prior),
                Outcome::Rejected(reason) => panic!("rejected: {reason}"),
                Outcome::Untouched => batch.push(delivery),
                Outcome::Failed(error) => {
                    delivery.maybe_applied |= error.kind().may_have_applied();
                    delivery.prior = error.receipt().cloned().or(delivery.prior);
                    batch.push(delivery);
                }
            }
        }
        if batch.is_empty() {
            return receipt;
        }
    }
    panic!("not accepted in {MAX_ATTEMPTS} attempts");
}

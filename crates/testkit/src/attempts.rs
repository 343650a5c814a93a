//! The only imitation of the router, for tests that have no runtime or choose each event themselves.
//!
//! It follows `lane/outbox` of `tidegate-delivery`. `tests/suite/attempts.rs` compares it with the real router.

use tidegate_event::internal::AtDestination;
use tidegate_event::{Event, IssueEvent};
use tidegate_sink::{Delivery, Outcome, Receipt, Sink};

use crate::sample;

/// Enough for a delivery of many requests, of which a third fails.
const MAX_ATTEMPTS: usize = 1_000;

/// The router's record of the attempts for one episode or notification.
#[derive(Debug, Clone, Default)]
pub struct Attempts {
    receipt: Option<Receipt>,
    /// The last accepted event of an episode.
    accepted: Option<IssueEvent>,
    /// Whether any attempt may have reached the service.
    is_seen: bool,
    /// Whether an attempt after the last accepted one may have been applied.
    is_in_doubt: bool,
}

impl Attempts {
    /// Creates the record of an episode whose only trace is `receipt`.
    pub(crate) fn after(receipt: Receipt) -> Self {
        Self { receipt: Some(receipt), is_seen: true, ..Self::default() }
    }

    /// Returns the record after one more attempt, whose outcome was lost in a crash.
    #[must_use]
    pub fn crashed(&self) -> Self {
        Self { is_seen: true, is_in_doubt: true, ..self.clone() }
    }

    pub(crate) fn receipt(&self) -> Option<&Receipt> {
        self.receipt.as_ref()
    }

    /// Makes one attempt to deliver `event`, and records the outcome.
    pub async fn send(&mut self, sink: &impl Sink, event: impl Into<Event>) -> Outcome {
        let is_certain = sink.profile().has_separate_updates() && self.receipt.is_some() && !self.is_in_doubt;
        let mut event = event.into();
        if let Event::Issue(issue) = &mut event {
            AtDestination::Nothing.attach(issue);
        }
        let mut delivery = self.accepted.iter().fold(sample::delivery(event), Delivery::with_previous);
        delivery.prior = self.receipt.as_ref().and_then(reloaded);
        delivery.maybe_applied = self.is_seen && !is_certain;
        let outcome = deliver(sink, &delivery).await;
        if let (Outcome::Accepted(_), Event::Issue(issue)) = (&outcome, &*delivery.event) {
            self.accepted = Some(IssueEvent::clone(issue));
        }
        self.record(&outcome);
        outcome
    }

    /// Retries without a wait until `event` is accepted. Otherwise returns the rejection or the last outcome.
    pub(crate) async fn retry(&mut self, sink: &impl Sink, event: impl Into<Event>) -> Result<(), String> {
        let event = event.into();
        let mut last = Outcome::Untouched;
        for _ in 0..MAX_ATTEMPTS {
            match self.send(sink, event.clone()).await {
                Outcome::Accepted(_) => return Ok(()),
                Outcome::Rejected(reason) => return Err(format!("rejected: {reason}")),
                other => last = other,
            }
        }
        Err(format!("not accepted in {MAX_ATTEMPTS} attempts: {last:?}"))
    }

    fn record(&mut self, outcome: &Outcome) {
        match outcome {
            Outcome::Accepted(receipt) => {
                self.is_seen = true;
                self.is_in_doubt = false;
                self.receipt = receipt.clone().or(self.receipt.take());
            }
            Outcome::Failed(error) => {
                self.is_seen |= error.kind().may_have_applied();
                self.is_in_doubt |= error.kind().may_have_applied();
                self.receipt = error.receipt().cloned().or(self.receipt.take());
            }
            Outcome::Rejected(_) | Outcome::Untouched => {}
        }
    }
}

/// Returns a receipt as it is after a restart.
fn reloaded(receipt: &Receipt) -> Option<Receipt> {
    serde_json::to_value(receipt).and_then(serde_json::from_value).ok()
}

/// Makes one attempt to deliver one item. An error of the call counts as a failed outcome.
///
/// # Panics
/// If the sink does not return exactly one outcome.
pub async fn deliver(sink: &impl Sink, delivery: &Delivery) -> Outcome {
    let outcomes = sink.deliver(std::slice::from_ref(delivery)).await;
    let mut outcomes = outcomes.unwrap_or_else(|error| vec![Outcome::Failed(error)]);
    assert!(outcomes.len() == 1, "{} outcomes for 1 item", outcomes.len());
    outcomes.remove(0)
}

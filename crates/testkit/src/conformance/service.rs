//! Rules for changes in the service: a queue, deleted messages, revoked secrets.

use tidegate_event::{EventKind, IssueEvent, Severity};
use tidegate_sink::{Delivery, Outcome, Receipt, Sink, SinkErrorKind};

use super::calls::first_kind;
use super::{Breach, Rotation, Suite, accept, broken, deliver};
use crate::sample::{self, Episode};

/// The maximum number of attempts to deliver to a service with a queue.
const MAX_ATTEMPTS: usize = 20;

/// Creates the delivery of `issue` after the receipt `prior`. Like the router, it then counts as maybe applied.
fn after(issue: &IssueEvent, prior: Option<&Receipt>) -> Delivery {
    let delivery = sample::delivery(issue.clone());
    prior.cloned().into_iter().fold(delivery, |delivery, prior| delivery.with_prior(prior).with_maybe_applied())
}

/// Delivers like the router, until the event is accepted. Returns the last receipt.
async fn send(sink: &impl Sink, issue: &IssueEvent, prior: Option<Receipt>) -> Result<Option<Receipt>, Breach> {
    let mut delivery = after(issue, prior.as_ref());
    for _ in 0..MAX_ATTEMPTS {
        match deliver(sink, std::slice::from_ref(&delivery)).await?.remove(0) {
            Outcome::Accepted(receipt) => return Ok(receipt.or(prior)),
            Outcome::Failed(error) => {
                delivery.maybe_applied |= error.kind().may_have_applied();
                delivery.prior = error.receipt().cloned().or(delivery.prior);
            }
            other => return broken(format!("with a queue: {other:?}")),
        }
    }
    broken(format!("with a queue: not accepted in {MAX_ATTEMPTS} attempts"))
}

impl<S: Sink + 'static, F: AsyncFn() -> S> Suite<S, F> {
    pub(super) async fn what_is_accepted_is_applied(&self) -> Result<(), Breach> {
        if self.slow.is_empty() {
            return Err(Breach::Skipped("if the service queues requests, add some with `Suite::with_slow`"));
        }
        if self.view.is_none() {
            return Err(Breach::Skipped("add the state of the service with `Suite::with_view`"));
        }
        self.sink_for(EventKind::Issue).await?;
        for sink in &self.slow {
            let disk = Episode::new("disk-usage");
            let mut prior = None;
            for (issue, when) in [
                (disk.open(), "after the opening was accepted"),
                (disk.update_at(Severity::Critical), "after an update was accepted"),
                (disk.close(), "after the close was accepted"),
            ] {
                prior = send(sink, &issue, prior).await?;
                self.expect_one(sink, &issue, when, !issue.is_closed())?;
            }
        }
        Ok(())
    }

    pub(super) async fn what_somebody_deleted_is_told_anew(&self) -> Result<(), Breach> {
        let Some(delete) = &self.deletion else {
            return Err(Breach::Skipped(
                "if users can delete messages, add `Suite::with_deletion`; if the sink cannot detect it, document that",
            ));
        };
        let sink = self.sink_for(EventKind::Issue).await?;
        let disk = Episode::numbered("disk-usage", 1);
        let open = disk.open();
        let prior = accept(&sink, &after(&open, None)).await?;
        delete(&sink, &open);
        self.expect_open(&sink, &open, "after the deletion", false)?;
        let worse = disk.update_at(Severity::Critical);
        let prior = accept(&sink, &after(&worse, prior.as_ref())).await?.or(prior);
        self.expect_one(&sink, &worse, "updated after the deletion", true)?;
        let closed = disk.close();
        accept(&sink, &after(&closed, prior.as_ref())).await?;
        self.expect_open(&sink, &closed, "closed after it was posted again", false)?;

        let deleted = Episode::numbered("disk-usage", 2);
        let open = deleted.open();
        let prior = accept(&sink, &after(&open, None)).await?;
        delete(&sink, &open);
        let closed = deleted.close();
        accept(&sink, &after(&closed, prior.as_ref())).await?;
        self.expect_open(&sink, &closed, "closed after the deletion", false)
    }

    pub(super) async fn a_revoked_secret_holds_everything_until_there_is_a_good_one(&self) -> Result<(), Breach> {
        let Some(Rotation { revoke, renew }) = &self.rotation else {
            return Err(Breach::Skipped("add a change of the sink's secret with `Suite::with_rotation`"));
        };
        let sink = self.sink().await;
        let kind = first_kind(&sink)?;
        let before = sink.profile().clone();
        let [first, second] = [1, 2].map(|number| sample::delivery(sample::event(kind, number)));
        accept(&sink, &first).await?;
        revoke(&sink);
        let outcome = match sink.deliver(std::slice::from_ref(&second)).await {
            Ok(mut outcomes) => outcomes.pop().unwrap_or(Outcome::Untouched),
            Err(error) => Outcome::Failed(error),
        };
        let is_about_secret = |kind| matches!(kind, SinkErrorKind::Unauthorized | SinkErrorKind::Misconfigured);
        if !matches!(&outcome, Outcome::Failed(error) if is_about_secret(error.kind())) {
            let expected = "failed as unauthorized or misconfigured";
            return broken(format!("with a revoked secret: the outcome is {outcome:?}, expected {expected}"));
        }
        if let Ok(probe) = sink.probe().await
            && !probe.proven().is_empty()
        {
            return broken(format!("with a revoked secret: the probe proves {:?}", probe.proven()));
        }
        renew(&sink);
        accept(&sink, &second).await.map_err(|breach| breach.when("with a valid secret again"))?;
        if *sink.profile() == before {
            return Ok(());
        }
        broken(format!("first {before:?}, and with another secret {:?}", sink.profile()))
    }
}

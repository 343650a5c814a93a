//! Rules for the lifecycle of issues and notifications.

use tidegate_event::{EventKind, IssueEvent, Severity};
use tidegate_sink::{Delivery, Receipt, Sink};

use super::{Breach, Suite, accept, broken};
use crate::sample::{self, Episode};

/// The maximum size of a receipt in bytes. The router stores one with each issue.
const MAX_RECEIPT: usize = 4096;

/// Delivers `issue` after the delivery with the receipt `prior`. Returns the last receipt, as the router keeps it.
async fn send(sink: &impl Sink, issue: &IssueEvent, prior: Option<Receipt>) -> Result<Option<Receipt>, Breach> {
    let delivery = prior.iter().cloned().fold(sample::delivery(issue.clone()), Delivery::with_prior);
    Ok(reloaded(accept(sink, &delivery).await?.as_ref())?.or(prior))
}

/// Returns a receipt as it is after a restart.
fn reloaded(receipt: Option<&Receipt>) -> Result<Option<Receipt>, Breach> {
    let json = serde_json::to_string(&receipt);
    json.and_then(|json| serde_json::from_str(&json))
        .or_else(|error| broken(format!("the receipt {receipt:?}: {error}")))
}

impl<S: Sink + 'static, F: AsyncFn() -> S> Suite<S, F> {
    pub(super) async fn an_issue_opens_is_updated_and_closes(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        let disk = Episode::new("disk-usage");
        let (open, worse, closed) = (disk.open(), disk.update_at(Severity::Critical), disk.close());
        let prior = send(&sink, &open, None).await?;
        self.expect_one(&sink, &open, "after the opening", true)?;
        let prior = send(&sink, &worse, prior).await?;
        self.expect_open(&sink, &worse, "after an update", true)?;
        send(&sink, &closed, prior).await?;
        self.expect_one(&sink, &closed, "after the close", false)
    }

    pub(super) async fn an_issue_that_was_never_open_there_closes(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        let disk = Episode::new("disk-usage");
        disk.open();
        let closed = disk.close();
        send(&sink, &closed, None).await?;
        self.expect_open(&sink, &closed, "after a close without an opening", false)
    }

    pub(super) async fn a_second_close_does_no_harm(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        let disk = Episode::new("disk-usage");
        let prior = send(&sink, &disk.open(), None).await?;
        let closed = disk.close();
        let prior = send(&sink, &closed, prior).await?;
        send(&sink, &closed, prior).await?;
        self.expect_one(&sink, &closed, "after two closes", false)
    }

    pub(super) async fn another_episode_opens_anew(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        let first = Episode::new("disk-usage");
        let prior = send(&sink, &first.open(), None).await?;
        send(&sink, &first.close(), prior).await?;
        let second = Episode::of(first.key().clone(), sample::episode(2));
        let (open, closed) = (second.open(), second.close());
        let prior = send(&sink, &open, None).await?;
        self.expect_one(&sink, &open, "after the second episode opened", true)?;
        send(&sink, &closed, prior).await?;
        self.expect_open(&sink, &closed, "after the second episode closed", false)
    }

    pub(super) async fn issues_do_not_touch_each_other(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        let (first, second) = (Episode::numbered("disk-usage", 1), Episode::numbered("disk-usage", 2));
        let (first_open, second_open) = (first.open(), second.open());
        let prior = send(&sink, &first_open, None).await?;
        send(&sink, &second_open, None).await?;
        for open in [&first_open, &second_open] {
            self.expect_one(&sink, open, "after two issues opened", true)?;
        }
        send(&sink, &first.close(), prior).await?;
        self.expect_open(&sink, &first_open, "the closed one of two issues", false)?;
        self.expect_open(&sink, &second_open, "the open one of two issues", true)
    }

    pub(super) async fn what_may_have_been_applied_is_taken(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        let unseen = Episode::numbered("disk-usage", 1);
        let (open, closed) = (unseen.open(), unseen.close());
        accept(&sink, &sample::delivery(open.clone()).with_maybe_applied()).await?;
        self.expect_one(&sink, &open, "opened by a second attempt", true)?;
        accept(&sink, &sample::delivery(closed.clone()).with_maybe_applied()).await?;
        self.expect_open(&sink, &closed, "closed without a receipt", false)?;

        let known = Episode::numbered("disk-usage", 2);
        let (open, worse) = (known.open(), known.update());
        let prior = send(&sink, &open, None).await?;
        let again = prior.into_iter().fold(sample::delivery(worse).with_maybe_applied(), Delivery::with_prior);
        accept(&sink, &again).await?;
        self.expect_open(&sink, &open, "updated with a receipt by a second attempt", true)
    }

    pub(super) async fn what_may_have_been_applied_does_not_stand_twice(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        if self.view.is_none() {
            return Err(Breach::Skipped("add the state of the service with `Suite::with_view`"));
        }
        if !self.is_exactly_once(&sink) {
            return Err(Breach::Skipped(
                "the sink neither looks up deliveries nor deduplicates; if it does, call `Suite::with_lookup` or \
                 `Profile::with_deduplication`",
            ));
        }
        let disk = Episode::new("disk-usage");
        let open = disk.open();
        accept(&sink, &sample::delivery(open.clone())).await?;
        for (issue, when) in [
            (open.clone(), "opened twice"),
            (disk.update(), "updated without a receipt"),
            (disk.close(), "closed without a receipt"),
        ] {
            let is_open = !issue.is_closed();
            accept(&sink, &sample::delivery(issue).with_maybe_applied()).await?;
            self.expect_one(&sink, &open, when, is_open)?;
        }
        Ok(())
    }

    pub(super) async fn a_receipt_is_short(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        let long = IssueEvent { cause: "x".repeat(16 * 1024), ..sample::issue() };
        match send(&sink, &long, None).await? {
            Some(receipt) if receipt.as_str().len() > MAX_RECEIPT => {
                broken(format!("a receipt of {} bytes; the maximum is {MAX_RECEIPT}", receipt.as_str().len()))
            }
            Some(_) => Ok(()),
            None => Err(Breach::Skipped("the sink returns no receipts")),
        }
    }

    pub(super) async fn a_receipt_of_another_shape_is_as_good_as_none(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        // A number, a text or a list of one of them would be a valid ID: serde reads a struct from a list too.
        let receipts = ["null", "true", r#"[{"of":"another"},["version"]]"#, r#"{"of":{"another":"version"}}"#];
        for (number, json) in (0..).zip(receipts) {
            let invalid: Receipt = serde_json::from_value(json.into()).or_else(|error| broken(error.to_string()))?;
            let disk = Episode::numbered("disk-usage", number);
            let (open, closed) = (disk.open(), disk.close());
            let prior = send(&sink, &open, Some(invalid)).await?;
            self.expect_open(&sink, &open, &format!("opened with the receipt {json}"), true)?;
            send(&sink, &closed, prior).await?;
            self.expect_open(&sink, &closed, &format!("closed after the receipt {json}"), false)?;
        }
        Ok(())
    }

    pub(super) async fn a_notification_is_revised(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Notification).await?;
        let first = sample::delivery(sample::notification("n-1"));
        let prior = reloaded(accept(&sink, &first).await?.as_ref())?;
        accept(&sink, &first.with_maybe_applied()).await?;
        let second = sample::delivery(sample::notification("n-1").with_revision(1));
        accept(&sink, &prior.into_iter().fold(second, Delivery::with_prior)).await.map(drop)
    }
}

//! Rules for the lifecycle of issues and notifications.

use tidegate_event::{EventKind, IssueEvent, Severity};
use tidegate_sink::{Keeps, Receipt, Sink};

use super::{Breach, Suite, accept, broken, send, send_first};
use crate::attempts::Attempts;
use crate::sample::{self, Episode};

/// The maximum size of a receipt in bytes. The router stores one with each issue.
const MAX_RECEIPT: usize = 4096;

impl<S: Sink + 'static, F: AsyncFn() -> S> Suite<S, F> {
    pub(super) async fn an_issue_opens_is_updated_and_closes(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        let disk = Episode::new("disk-usage");
        let (open, worse, closed) = (disk.open(), disk.update_at(Severity::Critical), disk.close());
        let mut attempts = send_first(&sink, &open).await?;
        self.expect_one(&sink, &open, "after the opening", true)?;
        send(&sink, &worse, &mut attempts).await?;
        self.expect_open(&sink, &worse, "after an update", true)?;
        send(&sink, &closed, &mut attempts).await?;
        self.expect_one(&sink, &closed, "after the close", false)
    }

    pub(super) async fn an_issue_that_was_never_open_there_closes(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        let disk = Episode::new("disk-usage");
        disk.open();
        let closed = disk.close();
        let mut attempts = match sink.profile().keeps() {
            Keeps::Messages => Attempts::default(),
            // The router closes an alert only if its opening may have been applied.
            Keeps::Alerts => Attempts::default().crashed(),
        };
        send(&sink, &closed, &mut attempts).await?;
        self.expect_open(&sink, &closed, "after a close without an opening", false)
    }

    pub(super) async fn a_second_close_does_no_harm(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        let disk = Episode::new("disk-usage");
        let mut attempts = send_first(&sink, &disk.open()).await?;
        let closed = disk.close();
        let mut restored = attempts.crashed();
        send(&sink, &closed, &mut attempts).await?;
        send(&sink, &closed, &mut restored).await?;
        self.expect_one(&sink, &closed, "after two closes", false)
    }

    pub(super) async fn another_episode_opens_anew(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        let first = Episode::new("disk-usage");
        let mut attempts = send_first(&sink, &first.open()).await?;
        send(&sink, &first.close(), &mut attempts).await?;
        let second = Episode::of(first.key().clone(), sample::episode(2));
        let (open, closed) = (second.open(), second.close());
        let mut attempts = send_first(&sink, &open).await?;
        self.expect_one(&sink, &open, "after the second episode opened", true)?;
        send(&sink, &closed, &mut attempts).await?;
        self.expect_open(&sink, &closed, "after the second episode closed", false)
    }

    pub(super) async fn issues_do_not_touch_each_other(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        let (first, second) = (Episode::numbered("disk-usage", 1), Episode::numbered("disk-usage", 2));
        let (first_open, second_open) = (first.open(), second.open());
        let mut attempts = send_first(&sink, &first_open).await?;
        send_first(&sink, &second_open).await?;
        for open in [&first_open, &second_open] {
            self.expect_one(&sink, open, "after two issues opened", true)?;
        }
        send(&sink, &first.close(), &mut attempts).await?;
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
        let attempts = send_first(&sink, &open).await?;
        send(&sink, &worse, &mut attempts.crashed()).await?;
        self.expect_open(&sink, &open, "updated with a receipt by a second attempt", true)
    }

    pub(super) async fn what_may_have_been_applied_does_not_stand_twice(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Issue).await?;
        if self.view.is_none() {
            return Err(Breach::Skipped("add the state of the service with `Mock::view` or `Suite::with_view`"));
        }
        if !self.is_exactly_once(&sink) {
            return Err(Breach::Skipped(
                "the sink neither looks up deliveries nor deduplicates; if it does, call `with_lookup` or \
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
        match send_first(&sink, &long).await?.receipt() {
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
            let mut attempts = Attempts::after(invalid);
            send(&sink, &open, &mut attempts).await?;
            self.expect_open(&sink, &open, &format!("opened with the receipt {json}"), true)?;
            send(&sink, &closed, &mut attempts).await?;
            self.expect_open(&sink, &closed, &format!("closed after the receipt {json}"), false)?;
        }
        Ok(())
    }

    pub(super) async fn a_notification_is_revised(&self) -> Result<(), Breach> {
        let sink = self.sink_for(EventKind::Notification).await?;
        let first = sample::notification("n-1");
        send(&sink, &first, &mut Attempts::default()).await?;
        let mut attempts = Attempts::default().crashed();
        send(&sink, &first, &mut attempts).await?;
        send(&sink, &first.with_revision(1), &mut attempts).await
    }
}

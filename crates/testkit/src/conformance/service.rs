//! Rules for changes in the service: a queue, deleted messages, revoked secrets.

use tidegate_event::{EventKind, Severity};
use tidegate_sink::{Outcome, Sink, SinkErrorKind};

use super::calls::first_kind;
use super::{Breach, Rotation, Suite, accept, broken, send, send_first};
use crate::attempts::Attempts;
use crate::sample::{self, Episode};

impl<S: Sink + 'static, F: AsyncFn() -> S> Suite<S, F> {
    pub(super) async fn what_is_accepted_is_applied(&self) -> Result<(), Breach> {
        if self.slow.is_empty() {
            return Err(Breach::Skipped("if the service queues requests, add some with `with_slow`"));
        }
        if self.view.is_none() {
            return Err(Breach::Skipped("add the state of the service with `Mock::view` or `Suite::with_view`"));
        }
        self.sink_for(EventKind::Issue).await?;
        for sink in &self.slow {
            let disk = Episode::new("disk-usage");
            let mut attempts = Attempts::default();
            for (issue, when) in [
                (disk.open(), "after the opening was accepted"),
                (disk.update_at(Severity::Critical), "after an update was accepted"),
                (disk.close(), "after the close was accepted"),
            ] {
                attempts.retry(sink, issue.clone()).await.or_else(|error| broken(format!("with a queue: {error}")))?;
                self.expect_one(sink, &issue, when, !issue.is_closed())?;
            }
        }
        Ok(())
    }

    pub(super) async fn what_somebody_deleted_is_told_anew(&self) -> Result<(), Breach> {
        let Some(delete) = &self.deletion else {
            return Err(Breach::Skipped(
                "if users can delete messages, add `with_deletion`; if the sink cannot detect it, document that",
            ));
        };
        let sink = self.sink_for(EventKind::Issue).await?;
        let disk = Episode::numbered("disk-usage", 1);
        let open = disk.open();
        let mut attempts = send_first(&sink, &open).await?;
        delete(&sink, &open);
        self.expect_open(&sink, &open, "after the deletion", false)?;
        let worse = disk.update_at(Severity::Critical);
        send(&sink, &worse, &mut attempts).await?;
        self.expect_one(&sink, &worse, "updated after the deletion", true)?;
        let closed = disk.close();
        send(&sink, &closed, &mut attempts).await?;
        self.expect_open(&sink, &closed, "closed after it was posted again", false)?;

        let deleted = Episode::numbered("disk-usage", 2);
        let open = deleted.open();
        let mut attempts = send_first(&sink, &open).await?;
        delete(&sink, &open);
        let closed = deleted.close();
        send(&sink, &closed, &mut attempts).await?;
        self.expect_open(&sink, &closed, "closed after the deletion", false)
    }

    pub(super) async fn a_revoked_secret_holds_everything_until_there_is_a_good_one(&self) -> Result<(), Breach> {
        let Some(Rotation { revoke, renew }) = &self.rotation else {
            return Err(Breach::Skipped("add a change of the sink's secret with `with_rotation`"));
        };
        let sink = self.sink().await;
        let kind = first_kind(&sink)?;
        let before = sink.profile().clone();
        accept(&sink, &sample::delivery(sample::event(kind, 1))).await?;
        revoke(&sink);
        let second = sample::event(kind, 2);
        let mut attempts = Attempts::default();
        let outcome = attempts.send(&sink, second.clone()).await;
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
        send(&sink, &second, &mut attempts).await.map_err(|breach| breach.when("with a valid secret again"))?;
        if *sink.profile() == before {
            return Ok(());
        }
        broken(format!("first {before:?}, and with another secret {:?}", sink.profile()))
    }
}

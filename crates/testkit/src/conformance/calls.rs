//! Rules for cancelled and concurrent calls, trait objects and probes.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use futures::future::join_all;
use tidegate_event::{Event, EventKind};
use tidegate_sink::{Delivery, Probe, Sink};

use super::{Breach, Suite, accept, broken};
use crate::sample::{self, Episode};

/// The maximum number of polls before a call is cancelled.
const MAX_POLLS: usize = 64;
/// The maximum number of concurrent calls.
const MAX_CALLS: usize = 16;

/// Returns the first kind that the sink accepts: issues, if possible.
pub(super) fn first_kind(sink: &impl Sink) -> Result<EventKind, Breach> {
    sink.profile().kinds().iter().next().ok_or(Breach::Skipped("the sink accepts no kind of event"))
}

/// Polls `future` up to `polls` times and then drops it. Returns whether it was done.
async fn cancel_after<T>(polls: usize, future: impl Future<Output = T>) -> bool {
    let mut future = pin!(future);
    let mut left = polls;
    poll_fn(|context| {
        left = left.saturating_sub(1);
        match future.as_mut().poll(context) {
            Poll::Ready(_) => Poll::Ready(true),
            Poll::Pending if left == 0 => Poll::Ready(false),
            Poll::Pending => Poll::Pending,
        }
    })
    .await
}

/// Probes a working sink. The result must not be empty.
async fn probe(sink: &(impl Sink + ?Sized), way: &str) -> Result<Probe, Breach> {
    match sink.probe().await {
        Ok(probe) if probe.proven().iter().chain(probe.unproven()).all(|sentence| sentence.trim().is_empty()) => {
            broken(format!("{way}: the probe is empty, neither proven nor unproven"))
        }
        Ok(probe) => Ok(probe),
        Err(error) => broken(format!("{way}: the probe failed: {error}")),
    }
}

impl<S: Sink + 'static, F: AsyncFn() -> S> Suite<S, F> {
    pub(super) async fn a_call_may_be_dropped_at_any_await(&self) -> Result<(), Breach> {
        let sink = self.sink().await;
        let kind = first_kind(&sink)?;
        for polls in 1..=MAX_POLLS {
            let event = sample::event(kind, u32::try_from(polls).unwrap_or(0));
            let delivery = sample::delivery(event.clone());
            let done = cancel_after(polls, sink.deliver(std::slice::from_ref(&delivery))).await;
            let when = format!("after a call that was cancelled at its await {polls}");
            accept(&sink, &delivery.with_maybe_applied()).await.map_err(|breach| breach.when(&when))?;
            if let Event::Issue(issue) = event {
                if self.is_exactly_once(&sink) {
                    self.expect_one(&sink, &issue, &when, true)?;
                } else {
                    self.expect_open(&sink, &issue, &when, true)?;
                }
            }
            if done {
                break;
            }
        }
        Ok(())
    }

    pub(super) async fn calls_at_once_all_answer(&self) -> Result<(), Breach> {
        let sink = self.sink().await;
        let calls = sink.profile().concurrency().min(MAX_CALLS);
        if calls < 2 {
            return Err(Breach::Skipped("the profile allows one call at a time"));
        }
        let kind = first_kind(&sink)?;
        let events: Vec<Event> = (0..calls).map(|call| sample::event(kind, u32::try_from(call).unwrap_or(0))).collect();
        let deliveries: Vec<Delivery> = events.iter().cloned().map(sample::delivery).collect();
        for result in join_all(deliveries.iter().map(|delivery| accept(&sink, delivery))).await {
            result?;
        }
        for event in events {
            if let Event::Issue(issue) = event {
                self.expect_one(&sink, &issue, "after concurrent calls", true)?;
            }
        }
        Ok(())
    }

    pub(super) async fn boxed_and_shared_it_is_the_same(&self) -> Result<(), Breach> {
        for way in ["boxed", "shared"] {
            let bare = self.sink().await;
            let kind = first_kind(&bare)?;
            let expected = self.rebuilt_profile(&bare).await;
            let sink: Box<dyn Sink> = if way == "boxed" { Box::new(bare) } else { Box::new(Arc::new(bare)) };
            if *sink.profile() != expected {
                return broken(format!("{way}: another profile, {:?}", sink.profile()));
            }
            accept(&sink, &sample::delivery(sample::event(kind, 1))).await?;
        }
        Ok(())
    }

    pub(super) async fn a_working_sink_proves_something(&self) -> Result<(), Breach> {
        let sink = Arc::new(self.sink().await);
        // Only the first issue is delivered: a probe must neither change a message nor post one.
        let issues = [1, 2].map(|number| Episode::numbered("disk-usage", number).open());
        if sink.profile().kinds().contains(EventKind::Issue) {
            accept(&*sink, &sample::delivery(issues[0].clone())).await?;
        }
        let shown = || issues.each_ref().map(|issue| self.view.as_ref().map(|view| view(&sink, issue)));
        let before = shown();

        let first = probe(&*sink, "first").await?;
        let shared: Arc<dyn Sink> = sink.clone();
        let boxed: Box<dyn Sink> = Box::new(sink.clone());
        for (again, way) in [
            (probe(&*sink, "second").await?, "second"),
            (probe(&shared, "shared").await?, "shared"),
            (probe(&boxed, "boxed").await?, "boxed"),
        ] {
            if again != first {
                return broken(format!("{way}: the probe is {again:?}, the first was {first:?}"));
            }
        }
        let after = shown();
        if after == before {
            return Ok(());
        }
        broken(format!("the probes changed the service from {before:?} to {after:?}"))
    }
}

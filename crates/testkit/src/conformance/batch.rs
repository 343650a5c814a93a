//! Rules for batches and the profile.

use tidegate_event::{Event, EventKind};
use tidegate_sink::{Delivery, Outcome, Sink};

use super::{Breach, Suite, accept, broken, deliver};
use crate::sample;

/// The maximum number of items in a test batch.
const MAX_ITEMS: usize = 10_000;

/// Returns up to `count` different items that the profile accepts in one batch; none if its size limit is too low.
fn items(sink: &impl Sink, count: usize) -> Vec<Delivery> {
    let profile = sink.profile();
    let mut left = profile.batch_bytes();
    let fits = |kind: &EventKind| sample::event(*kind, 0).size_bytes() <= left;
    let kinds: Vec<EventKind> = profile.kinds().iter().filter(fits).collect();
    (0..count.min(MAX_ITEMS))
        .zip(kinds.iter().cycle())
        .map(|(number, kind)| sample::delivery(sample::event(*kind, u32::try_from(number).unwrap_or(0))))
        .take_while(|delivery| {
            let bytes = delivery.event.size_bytes();
            let fits = bytes <= left;
            left = left.saturating_sub(bytes);
            fits
        })
        .collect()
}

/// Returns the same, and skips the rule if there are no items.
fn some_items(sink: &impl Sink, count: usize) -> Result<Vec<Delivery>, Breach> {
    let items = items(sink, count);
    match items.is_empty() {
        true if sink.profile().kinds().is_empty() => Err(Breach::Skipped("the sink accepts no kind of event")),
        true => Err(Breach::Skipped("its batch_bytes are too low for any item")),
        false => Ok(items),
    }
}

impl<S: Sink + 'static, F: AsyncFn() -> S> Suite<S, F> {
    pub(super) async fn an_empty_batch_has_no_outcome(&self) -> Result<(), Breach> {
        deliver(&self.sink().await, &[]).await.map(drop)
    }

    pub(super) async fn each_item_has_one_outcome(&self) -> Result<(), Breach> {
        let sink = self.sink().await;
        for size in 1..=sink.profile().batch().min(3) {
            deliver(&sink, &some_items(&sink, size)?).await?;
        }
        Ok(())
    }

    pub(super) async fn a_full_batch_has_one_outcome_each(&self) -> Result<(), Breach> {
        let sink = self.sink().await;
        let batch = some_items(&sink, sink.profile().batch())?;
        let outcomes = deliver(&sink, &batch).await?;
        match outcomes.iter().position(|outcome| !matches!(outcome, Outcome::Accepted(_))) {
            Some(index) => broken(format!("item {index} of {} was not accepted: {:?}", batch.len(), outcomes[index])),
            None => Ok(()),
        }
    }

    pub(super) async fn a_rejected_item_is_told_in_its_place(&self) -> Result<(), Breach> {
        let Some(rejected) = &self.rejected else {
            return Err(Breach::Skipped("add an event that the service rejects with `with_rejected`"));
        };
        let size = self.sink().await.profile().batch().min(3);
        for index in 0..size {
            let sink = self.sink().await;
            let mut batch = items(&sink, size - 1);
            batch.insert(index.min(batch.len()), sample::delivery(rejected.clone()));
            let outcomes = deliver(&sink, &batch).await?;
            for (index, (delivery, outcome)) in batch.iter().zip(&outcomes).enumerate() {
                let expected = match (*delivery.event == *rejected, outcome) {
                    (true, Outcome::Rejected(_)) | (false, Outcome::Accepted(_)) => continue,
                    (true, _) => "rejected",
                    (false, _) => "accepted",
                };
                return broken(format!("item {index} is {outcome:?}, expected {expected}, in {outcomes:?}"));
            }
        }
        Ok(())
    }

    pub(super) async fn every_kind_of_its_profile_is_taken(&self) -> Result<(), Breach> {
        let sink = self.sink().await;
        if sink.profile().kinds().is_empty() {
            return broken("the profile has no kind of event");
        }
        for kind in sink.profile().kinds().iter() {
            accept(&sink, &sample::delivery(sample::event(kind, 1))).await?;
        }
        Ok(())
    }

    pub(super) async fn accepts_lines(&self) -> bool {
        let kinds = self.sink().await.profile().kinds();
        kinds.contains(EventKind::Log) || kinds.contains(EventKind::Metric)
    }

    pub(super) async fn accepted_items_are_stored(&self) -> Result<(), Breach> {
        let mut result =
            Err(Breach::Skipped("add a way to read the lines with `Suite::with_stored` or `Mock::has_stored`"));
        let Some(has_stored) = &self.stored else { return result };
        let sink = self.sink().await;
        let profile = sink.profile();
        let lines =
            ["first", "second", "third"].map(|word| Event::from(sample::log(&format!("the {word} stored line"))));
        let samples =
            ["first", "second", "third"].map(|word| Event::from(sample::metric(&format!("stored.{word}"), 1.0)));
        for events in [lines, samples].iter().filter(|[first, ..]| profile.kinds().contains(first.kind())) {
            let largest = events.iter().map(Event::size_bytes).fold(1, usize::max);
            for events in events.chunks(profile.batch().min(profile.batch_bytes() / largest).max(1)) {
                let batch: Vec<Delivery> = events.iter().cloned().map(sample::delivery).collect();
                for (event, outcome) in events.iter().zip(deliver(&sink, &batch).await?) {
                    match (outcome, has_stored(&sink, event)) {
                        (Outcome::Accepted(_), Some(true)) => result = Ok(()),
                        (Outcome::Accepted(_), Some(false)) => {
                            return broken(format!("{event:?} was accepted, but is missing"));
                        }
                        (Outcome::Accepted(_), None) => {}
                        (other, _) => return broken(format!("{event:?} was not accepted: {other:?}")),
                    }
                }
            }
        }
        result
    }

    pub(super) async fn the_profile_stays_the_same(&self) -> Result<(), Breach> {
        let sink = self.sink().await;
        let before = sink.profile().clone();
        if before.destination().is_empty() {
            return broken("the destination has no name");
        }
        deliver(&sink, &items(&sink, 1)).await?;
        let other = self.rebuilt_profile(&sink).await;
        let (first, second) = (before.destination(), other.destination());
        if first != second {
            return broken(format!(
                "two sinks have the destinations `{first}` and `{second}`; if the test starts a server with a new port for \
                 each sink, use `SinkTests`, or reset one server"
            ));
        }
        match [sink.profile(), &other].into_iter().find(|after| **after != before) {
            Some(after) => broken(format!("first {before:?}, then {after:?}")),
            None => Ok(()),
        }
    }
}

use std::time::Duration;

use tidegate_source::Ack;
use tidegate_store::{EventBatch, Mark};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::pace::Paced;
use super::writer::Batch;

/// How long events that no source waits for, such as polled samples, wait to be written together. A sync costs as much as
/// processing a thousand samples.
const WRITE_DELAY: Duration = Duration::from_millis(250);

/// The size at which they are written without that delay. Larger writes would overflow the cache of the bulk log.
const WRITE_BYTES: usize = 1 << 20;

/// Logs and metrics for the bulk log, and everything that is complete once they are durable.
#[derive(Default)]
pub(crate) struct Lines {
    pub(crate) batches: Vec<EventBatch>,
    /// The positions of the sources.
    pub(crate) marks: Vec<Mark>,
    pub(super) bytes: usize,
    /// When it must be written; `None` if it is empty.
    due: Option<Instant>,
    pub(crate) acks: Vec<Ack>,
    /// Confirmations that also wait until an integration has read the lines.
    pub(crate) paced: Vec<Paced>,
    pub(crate) permits: Vec<OwnedSemaphorePermit>,
    /// The room of intakes with a [durable](Ack::durable) confirmation. Their sources limit them during a delay.
    pub(crate) durable_permits: Vec<OwnedSemaphorePermit>,
}

impl Lines {
    pub(super) fn of_mark(mark: Option<Mark>) -> Self {
        let mut lines = Self { marks: mark.into_iter().collect(), ..Self::default() };
        lines.finish();
        lines
    }

    /// Computes the size and the time of the write, once all lines of an input are added.
    pub(super) fn finish(&mut self) {
        self.bytes = self.batches.iter().map(EventBatch::bytes).sum();
        if self.batches.is_empty() {
            // The rest takes no memory.
            self.permits.clear();
            self.durable_permits.clear();
        }
        let delay = if self.is_awaited() { Duration::ZERO } else { WRITE_DELAY };
        self.due = (!self.batches.is_empty() || !self.marks.is_empty()).then(|| Instant::now() + delay);
    }

    /// Returns the number of logs and metrics.
    pub(super) fn count(&self) -> u64 {
        self.batches.iter().map(|batch| batch.len() as u64).sum()
    }

    /// Returns whether a position or a confirmation depends on the write.
    pub(super) fn is_awaited(&self) -> bool {
        !self.marks.is_empty() || !self.acks.is_empty() || !self.paced.is_empty()
    }

    /// Ends the delay of the write.
    pub(super) fn hurry(&mut self) {
        self.due = self.due.map(|due| due.min(Instant::now()));
    }

    /// Reports a delay to the sources that read ahead then, and makes room for what they read.
    pub(super) fn delay(&mut self, has_room: bool) {
        // An outage can last for days.
        self.acks.retain(Ack::is_awaited);
        self.paced.retain(|paced| paced.ack.is_awaited());
        self.acks
            .iter_mut()
            .chain(self.paced.iter_mut().map(|paced| &mut paced.ack))
            .for_each(|ack| ack.delay(has_room));
        self.durable_permits.clear();
    }

    /// Completes the confirmations of the other sources of logs, although the lines are not durable.
    pub(super) fn confirm_early(&mut self) {
        let is_early = |ack: &Ack| ack.is_for_logs() && !ack.is_durable();
        let paced = self.paced.extract_if(.., |paced| is_early(&paced.ack)).map(|paced| paced.ack);
        self.acks.extract_if(.., |ack| is_early(ack)).chain(paced).for_each(Ack::complete);
    }
}

impl Batch for Lines {
    fn absorb(&mut self, later: Self) {
        self.batches.extend(later.batches);
        self.marks.retain(|mark| later.marks.iter().all(|later| later.name != mark.name));
        self.marks.extend(later.marks);
        self.bytes += later.bytes;
        self.acks.extend(later.acks);
        self.paced.extend(later.paced);
        self.permits.extend(later.permits);
        self.durable_permits.extend(later.durable_permits);
        self.due = self.due.into_iter().chain(later.due).min();
        if self.bytes >= WRITE_BYTES {
            self.hurry();
        }
    }

    fn due(&self) -> Option<Instant> {
        self.due
    }

    fn bytes(&self) -> usize {
        self.bytes
    }
}

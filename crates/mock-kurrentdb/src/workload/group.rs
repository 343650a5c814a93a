//! The deliveries, retries and checkpoints of a persistent subscription.

use std::collections::VecDeque;

use super::Remainder;

/// The default settings: messages in flight, retries before a message is parked, and seconds between checkpoints.
pub(super) const SLOTS: usize = 10;
pub(super) const RETRIES: u32 = 10;
const CHECKPOINT_AFTER: f64 = 2.0;
/// The size of a group's buffers, in events, and the events of one read.
const BUFFER: u32 = 500;
const READ_BATCH: u32 = 20;
/// The bytes of the log for each event of a group on `$all`.
const EVENT_BYTES: u64 = 540;

/// A persistent subscription with its stream and one consumer.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the settings are independent")]
pub struct Group {
    /// The new events of the stream per second.
    pub rate: f64,
    /// The events that a client appends at once, in the next step.
    pub batch: u32,
    /// The seconds after which a message is retried. Default: 30.
    pub timeout: u32,
    /// The messages that a checkpoint requires. Default: 10.
    pub min_checkpoint: u32,
    /// The remaining seconds in which the consumer holds its oldest message, while it acknowledges others.
    pub long_job: f64,
    /// Whether the consumer's handler throws. The client then subscribes again, which counts no retry.
    pub throws: bool,
    /// Whether a group on `$all` has a filter. The dropped events move its checkpoint past the waiting messages.
    pub has_filter: bool,
    /// Whether it starts at the end of its stream until it has a checkpoint.
    pub starts_at_end: bool,
    /// The messages that reloads have skipped. The server has no such count.
    pub skipped: u32,
    /// The number of parked messages.
    pub parked: u64,
    pub(super) stream: &'static str,
    /// The name of the group.
    pub name: &'static str,
    pub(super) is_connected: bool,
    pub(super) acknowledges: bool,
    /// The numbers of events that were written, sent and checkpointed.
    pub(super) written: u32,
    pub(super) sent: u32,
    pub(super) checkpointed: u32,
    pub(super) in_flight: VecDeque<Message>,
    /// The messages that are sent before any new event.
    pub(super) retries: VecDeque<Message>,
    pub(super) counters: Counters,
    /// The age of the oldest parked message in seconds.
    pub(super) parked_age: f64,
    checkpoint_age: f64,
    speed: f64,
    arrivals: Remainder,
    work: Remainder,
}

/// The counters, which each leader starts at 0.
#[derive(Debug, Default)]
pub(super) struct Counters {
    pub(super) deliveries: u32,
    pub(super) replays: u32,
    /// The messages that were parked by the consumer, and after their last retry.
    pub(super) rejected: u64,
    pub(super) exhausted: u32,
}

#[derive(Debug, Default)]
pub(super) struct Message {
    /// `None` for a replayed message, which does not move the checkpoint.
    number: Option<u32>,
    /// The seconds since its last delivery.
    age: f64,
    retries: u32,
}

impl Group {
    /// Creates a group whose consumer can acknowledge `speed` messages per second.
    pub fn new(stream: &'static str, name: &'static str, speed: f64) -> Self {
        let group = Self { stream, name, speed, ..Self::default() };
        Self { timeout: 30, min_checkpoint: 10, is_connected: true, acknowledges: true, ..group }
    }

    /// Connects or disconnects the consumer. Its messages are sent again.
    pub fn set_connected(&mut self, is_connected: bool) {
        self.is_connected = is_connected;
        while let Some(message) = self.in_flight.pop_back() {
            self.retries.push_front(message);
        }
    }

    /// Parks messages at the request of the consumer.
    pub fn reject(&mut self, count: u64) {
        self.parked += count;
        self.counters.rejected += count;
    }

    /// Replays all parked messages.
    pub fn replay(&mut self) {
        self.retries.extend((0..self.parked).map(|_| Message::default()));
        self.parked = 0;
        self.counters.replays += 1;
    }

    /// Continues at the checkpoint, as a new leader does.
    pub(super) fn restart(&mut self) {
        let start = if self.starts_at_end && self.checkpointed == 0 { self.written } else { self.checkpointed };
        let is_skipped = |message: &&Message| message.number.is_none_or(|number| number < start);
        let open = self.in_flight.iter().chain(&self.retries).filter(is_skipped).count();
        self.skipped += start.saturating_sub(self.sent) + u32::try_from(open).unwrap_or(u32::MAX);
        self.sent = start;
        self.in_flight.clear();
        self.retries.clear();
        self.counters = Counters::default();
    }

    pub(super) fn is_live(&self) -> bool {
        self.written - self.sent < BUFFER
    }

    /// Returns the messages in its read buffer. A group that is behind fills it up in batches.
    pub(super) fn buffered(&self) -> u32 {
        (self.written - self.sent).min(BUFFER + READ_BATCH - 1 - self.sent % READ_BATCH)
    }

    /// Returns the position of the last of `count` events: its number, or a commit position in `$all`.
    pub(super) fn position(&self, count: u32) -> Option<u64> {
        let number = u64::from(count.checked_sub(1)?);
        Some(if self.is_of_all() { (number + 1) * EVENT_BYTES } else { number })
    }

    pub(super) fn is_of_all(&self) -> bool {
        self.stream == "$all"
    }

    /// Appends the new events to the stream, and returns their number.
    pub(super) fn append(&mut self, seconds: f64) -> u32 {
        let count = self.arrivals.add(self.rate * seconds) + std::mem::take(&mut self.batch);
        self.written += count;
        count
    }

    /// Handles messages. Returns the number of records that the server writes for them.
    pub(super) fn advance(&mut self, seconds: f64) -> u32 {
        self.long_job -= seconds;
        self.parked_age = if self.parked == 0 { 0.0 } else { self.parked_age + seconds };
        if self.throws {
            self.set_connected(self.is_connected);
        }
        self.deliver();
        for _ in 0..self.work.add(self.speed * seconds) {
            if !self.acknowledges || self.throws || self.in_flight.remove(usize::from(self.long_job > 0.0)).is_none() {
                break;
            }
            self.deliver();
        }
        self.time_out(seconds) + u32::from(self.checkpoint(seconds))
    }

    fn deliver(&mut self) {
        while self.is_connected && self.in_flight.len() < SLOTS {
            if let Some(message) = self.retries.pop_front() {
                self.in_flight.push_back(Message { age: 0.0, ..message });
            } else if self.sent < self.written {
                self.in_flight.push_back(Message { number: Some(self.sent), ..Message::default() });
                self.sent += 1;
            } else {
                return;
            }
            self.counters.deliveries += 1;
        }
    }

    /// Retries the messages that have timed out. Returns the number of those that are parked instead.
    fn time_out(&mut self, seconds: f64) -> u32 {
        self.in_flight.iter_mut().for_each(|message| message.age += seconds);
        let late = self.in_flight.partition_point(|message| message.age >= self.timeout.into());
        let mut parked = 0;
        for message in self.in_flight.drain(..late) {
            if message.retries < RETRIES {
                self.retries.push_back(Message { retries: message.retries + 1, ..message });
            } else {
                parked += 1;
            }
        }
        self.parked += u64::from(parked);
        self.counters.exhausted += parked;
        self.deliver();
        parked
    }

    /// Moves the checkpoint up to the oldest open message, if it is due. Returns whether it has moved.
    fn checkpoint(&mut self, seconds: f64) -> bool {
        self.checkpoint_age += seconds;
        let open = self.in_flight.iter().chain(&self.retries).filter_map(|message| message.number);
        let is_held = !self.in_flight.is_empty() && (self.throws || !self.acknowledges);
        let done = if self.has_filter && !is_held { self.written } else { open.min().unwrap_or(self.sent) };
        let is_due = self.checkpoint_age >= CHECKPOINT_AFTER && done >= self.checkpointed + self.min_checkpoint;
        if is_due {
            self.checkpointed = done;
            self.checkpoint_age = 0.0;
        }
        is_due
    }
}

use chrono::TimeDelta;

use super::Streams;

pub(super) const STEP: TimeDelta = TimeDelta::seconds(5);

/// A catch-up subscription to `$all`, and the client that writes its events. Both work every 5 s.
///
/// The read model `NAME` handles the stream `NAME-1`, and saves its checkpoints in `checkpoint_NAME`.
#[derive(Debug)]
#[non_exhaustive]
pub struct ReadModel {
    /// The number of new events in each step. Default: 1.
    pub writes: u64,
    /// The most events that it handles in a step. Default: 10.
    pub speed: u64,
    /// The number of events after which it saves a checkpoint. Default: 1.
    pub checkpoint_every: u64,
    /// The number of handled events. Set it to 0 for a rebuild.
    pub handled: u64,
    saved: Option<u64>,
}

impl Default for ReadModel {
    fn default() -> Self {
        Self { writes: 1, speed: 10, checkpoint_every: 1, handled: 0, saved: None }
    }
}

impl ReadModel {
    pub(super) fn step(&mut self, name: &str, streams: &mut Streams) {
        let stream = format!("{name}-1");
        let events = &streams.stream(&stream).events;
        self.handled = (self.handled + self.speed).min(events.len() as u64);
        let covered = self.handled - self.handled % self.checkpoint_every.max(1);
        let last = covered.checked_sub(1).and_then(|revision| events.get(&revision).copied());
        if self.saved.replace(covered) != Some(covered) {
            streams.save_checkpoint(name, last.map(|index| streams.log[index].position));
        }
        for _ in 0..self.writes {
            streams.append(&stream, "Changed", "{}");
        }
    }
}

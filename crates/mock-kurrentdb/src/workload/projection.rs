//! The position of a running projection.

use std::time::Duration;

use crate::consumers::Consumers;

/// The projection that reads a category. The others read the whole log.
pub(super) const CUSTOM: &str = "orders-by-customer";
/// The projection that shares its worker, and so freezes with it.
const SAME_WORKER: &str = "$stream_by_category";
pub(super) const NAMES: [&str; 5] = ["$by_category", "$by_event_type", SAME_WORKER, "$streams", CUSTOM];

#[derive(Debug)]
pub(super) struct Projection {
    pub(super) name: &'static str,
    /// The share of the log that it has read. A frozen projection keeps 1.
    pub(super) progress: f64,
    /// The growth of the progress per second.
    speed: f64,
    position: f64,
    /// The events that it has read in all, and before its last start.
    events: f64,
    earlier_events: f64,
}

impl Projection {
    pub(super) fn new(name: &'static str) -> Self {
        Self { name, progress: 1.0, speed: 0.0, position: 0.0, events: 0.0, earlier_events: 0.0 }
    }

    pub(super) fn reset(&mut self, time: Duration) {
        *self = Self { progress: 0.0, speed: time.as_secs_f64().recip(), ..Self::new(self.name) };
    }

    pub(super) fn restart(&mut self) {
        self.earlier_events = self.events;
    }

    pub(super) fn stands(&self, faults: &Consumers) -> bool {
        let is_frozen = faults.is_projection_stalled && matches!(self.name, CUSTOM | SAME_WORKER);
        is_frozen || (faults.fault.is_some() && self.name == CUSTOM)
    }

    /// Reads towards the last of the clients' `events`, which ends at `position`.
    pub(super) fn follow(&mut self, seconds: f64, events: u32, position: i64) {
        self.progress = (self.progress + self.speed * seconds).min(1.0);
        self.events = f64::from(events) * self.progress;
        self.position = position as f64 * self.progress;
    }

    pub(super) fn processed(&self) -> f64 {
        (self.events - self.earlier_events).floor()
    }

    pub(super) fn position(&self) -> String {
        let Self { name, position, events, .. } = *self;
        if name == CUSTOM { format!("$ce-order: {events:.0}") } else { format!("C:{position:.0}/P:{position:.0}") }
    }
}

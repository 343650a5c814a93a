//! The two clocks of the engine. Issues, alerts and mutes have dates, and follow the machine's clock. Deliveries and stores
//! measure durations, with a steady one.
//!
//! `Integrations` and `Storage` use the steady clock, and the other components use the machine's clock. The two agree until the
//! machine's clock is set. After that, the ledger adds the steady times to each event, and the lanes convert the times that
//! they display.
//!
//! Silences, planned mutes and acknowledgements end at their displayed time. Other mutes keep their length if the clock is set
//! back.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Clock;

/// A smaller difference between the clocks may come from reading them one after the other.
const SMALLEST_STEP: TimeDelta = TimeDelta::seconds(1);
/// The time for each source to send new data after a step. Until then, the detectors would take the step for silence.
const CATCH_UP: TimeDelta = TimeDelta::minutes(1);

pub(super) struct Clocks {
    pub(super) machine: Arc<dyn Clock>,
    /// It starts at the machine's time.
    pub(super) steady: Arc<dyn Clock>,
    /// The sum of the steps.
    offset: TimeDelta,
    /// The steady time of the last step forward.
    advanced_at: Option<DateTime<Utc>>,
}

struct Machine(Arc<dyn Clock>);

/// A clock, and its steps before the start of the engine.
struct Steady(Arc<dyn Clock>, TimeDelta);

impl Clocks {
    pub(super) fn new(clock: &Arc<dyn Clock>) -> Self {
        let earlier = as_step(clock.system_time() - clock.steady_time()).unwrap_or_default();
        Self {
            machine: Arc::new(Machine(Arc::clone(clock))),
            steady: Arc::new(Steady(Arc::clone(clock), earlier)),
            offset: TimeDelta::zero(),
            advanced_at: None,
        }
    }

    /// Returns the step of the machine's clock since the last call, if there was one.
    pub(super) fn take_step(&mut self) -> Option<TimeDelta> {
        let now = self.steady.now();
        let step = as_step(self.machine.now() - now - self.offset)?;
        // The process may have been frozen between the two readings.
        if self.steady.now() - now > SMALLEST_STEP / 2 {
            return None;
        }
        self.offset += step;
        // The detectors need a tick to recognise a step back.
        if step < TimeDelta::zero() && self.is_catching_up() {
            self.advanced_at = Some(now - CATCH_UP);
        }
        // A clock that keeps stepping must not stop the detectors.
        if step > CATCH_UP / 4 && self.advanced_at.is_none_or(|at| now - at > CATCH_UP * 2) {
            self.advanced_at = Some(now);
        }
        Some(step)
    }

    /// Returns whether the sources may have no data from after a step forward yet.
    pub(super) fn is_catching_up(&self) -> bool {
        self.advanced_at.is_some_and(|at| self.steady.now() - at < CATCH_UP)
    }
}

impl Clock for Machine {
    fn now(&self) -> DateTime<Utc> {
        self.0.system_time()
    }
}

impl Clock for Steady {
    fn now(&self) -> DateTime<Utc> {
        self.0.steady_time() + self.1
    }
}

fn as_step(difference: TimeDelta) -> Option<TimeDelta> {
    (difference.abs() >= SMALLEST_STEP).then_some(difference)
}

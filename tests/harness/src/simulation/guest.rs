use std::sync::Arc;

use tidegate_event::Event;
use tidegate_router::Integration;
use tidegate_testkit::Crash;

use super::truth::Truth;

/// An additional simulated service, for the tests of a sink in another crate.
pub trait Guest {
    /// Returns the integration for a router process that ends with `crash`.
    fn integration(&mut self, crash: &Crash) -> Integration;
    /// May change the service at random, as its users and outages do. Returns a description of the change.
    fn step(&mut self) -> Option<String>;
    /// Stops all faults for good.
    fn recover(&mut self);
    /// Checks the promises after everything was delivered. `saved`: all events that were ever saved.
    fn check(&self, saved: &[Arc<Event>], truth: &Truth) -> Result<(), String>;
}

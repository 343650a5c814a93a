//! Runs the sources once to find the coverage, for `tidegate check --probe`.

use std::sync::{Mutex, PoisonError};

use futures::future::join_all;
use tidegate::base::{Clock, SystemClock};
use tidegate::config::{ConfiguredSource, Plan};
use tidegate::detect::internal::CoverageTracker;
use tidegate::event::Signal;
use tidegate::sinks::console::escape;

use crate::failure::chain;
use crate::measure::observe_round;
use crate::program::PROGRAM;
use crate::report::coverage::describe;

/// Returns the coverage as text. `kinds`: those that are not turned off.
pub(super) async fn probe(plan: &Plan, kinds: &[&str], verbose: bool) -> String {
    let tracker = Mutex::new(CoverageTracker::new(kinds.iter().copied()));
    let observe = |source: &ConfiguredSource, signals: &[Signal]| {
        tracker.lock().unwrap_or_else(PoisonError::into_inner).observe(&source.source().name().into(), signals);
    };
    let run = async |source: &ConfiguredSource| match observe_round(source, |signals| observe(source, signals)).await {
        Ok(()) => String::new(),
        Err(error) => format!("The source {} cannot be read: {}\n", source.source().name(), escape(&chain(&error))),
    };
    let sources = plan.sources().iter().filter(|source| !kinds.is_empty() && source.has_coverage());
    let failures = join_all(sources.map(run)).await.concat();
    let mut tracker = tracker.into_inner().unwrap_or_else(PoisonError::into_inner);
    tracker.tick(SystemClock::new().now(), |_| false);
    let text = failures + &describe(&tracker.list(), verbose, "--verbose");
    if plan.sources().iter().any(|source| source.agents().is_some()) {
        return format!("{text}This leaves out the data of node agents. `{PROGRAM} status` has their coverage too.\n");
    }
    text
}

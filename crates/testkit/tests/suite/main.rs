//! Tests of the public interface.

#[cfg(feature = "acceptance")]
mod acceptance;
#[cfg(feature = "acceptance")]
mod attempts;
mod conformance;
#[cfg(feature = "kurrentdb")]
mod kurrentdb;
#[cfg(feature = "mock")]
mod mock;
#[cfg(feature = "acceptance")]
mod pagers;
#[cfg(feature = "server")]
mod server;
mod services;
mod stores;

use std::time::Duration;

use tidegate_base::Clock;
use tidegate_testkit::ManualClock;

#[test]
fn a_manual_clock_moves_only_by_its_methods() {
    let clock = ManualClock::new();
    let (start, same) = (clock.now(), clock.clone());
    assert_eq!(start.to_rfc3339(), "2026-11-24T03:00:00+00:00");
    assert_eq!(clock.now(), start);

    assert_eq!(clock.advance(Duration::from_millis(1_500)), same.now());
    assert_eq!((same.now() - start).num_milliseconds(), 1_500);
    clock.set(start);
    assert_eq!((same.now() - start).num_milliseconds(), 1_500, "`set` never sets it back");
    clock.set_back(Duration::from_secs(1));
    assert_eq!((same.now() - start).num_milliseconds(), 500);
    clock.advance(Duration::MAX);
    clock.advance(Duration::from_secs(1));
}

//! Proves that each rule of a sink is needed: with the rule disabled, some schedule of the simulation must fail.

use std::any::Any;
use std::cell::RefCell;
use std::fmt::Debug;
use std::time::Duration;

use tidegate_sink::{Outcome, SinkError, SinkErrorKind};

use super::schedule::simulate_in;
use super::world::World;

/// The most schedules tried per rule.
const SEEDS: u64 = 500;

thread_local! {
    static DISABLED: RefCell<Option<Box<dyn Any>>> = const { RefCell::new(None) };
}

/// Returns the rule disabled on this thread.
pub fn disabled<R: Copy + 'static>() -> Option<R> {
    DISABLED.with_borrow(|rule| rule.as_ref()?.downcast_ref().copied())
}

pub fn is_disabled<R: Copy + PartialEq + 'static>(rule: R) -> bool {
    disabled() == Some(rule)
}

/// Enables the rule again on drop, also after a panic.
struct Guard;

impl Drop for Guard {
    fn drop(&mut self) {
        DISABLED.set(None);
    }
}

pub fn with_disabled<T>(rule: impl Any, run: impl FnOnce() -> T) -> T {
    DISABLED.set(Some(Box::new(rule)));
    let _guard = Guard;
    run()
}

/// Checks that some schedule fails without `rule`, with `message` in its error. Tries the seed `likely` first, which failed
/// when the test was written. A panic in a schedule proves nothing about the rule and fails the test.
pub fn assert_needed(world: fn(u64) -> World, rule: impl Any + Copy + Debug, likely: u64, message: &str) {
    let failure = with_disabled(rule, || {
        std::iter::once(likely).chain(0..SEEDS).find_map(|seed| {
            let error = simulate_in(seed, world).err()?.error;
            error.contains(message).then_some((seed, error))
        })
    });
    let (seed, error) = failure.expect("a schedule fails without the rule");
    println!("{rule:?}: seed {seed}: {}", error.chars().take(300).collect::<String>());
}

/// Defines a test for each variant of the `Rule` in scope. The first argument creates the world of a seed.
#[macro_export]
macro_rules! assert_rules_needed {
    ($world:path; $($name:ident: $rule:ident, seed $likely:literal, $message:literal;)*) => {
        $(
            #[test]
            fn $name() {
                $crate::simulation::disabled_rules::assert_needed($world, Rule::$rule, $likely, $message);
            }
        )*
    };
}

pub use crate::assert_rules_needed;

/// Converts a failure of `kind` to a success, so that the event is lost.
pub fn dropped(outcome: Outcome, kind: SinkErrorKind) -> Outcome {
    match outcome {
        Outcome::Failed(error) if error.kind() == kind => Outcome::Accepted(None),
        outcome => outcome,
    }
}

/// Converts a failure that may have been applied to one that was not.
pub fn not_applied(outcome: Outcome) -> Outcome {
    match outcome {
        Outcome::Failed(error) if error.kind().may_have_applied() => {
            let unreachable = SinkError::new(SinkErrorKind::Unreachable, "changed for the test");
            Outcome::Failed(error.retry_after().into_iter().fold(unreachable, SinkError::with_retry_after))
        }
        outcome => outcome,
    }
}

/// Sets the retry-after time of a failure to zero.
pub fn without_wait(outcome: Outcome) -> Outcome {
    match outcome {
        Outcome::Failed(error) if error.retry_after().is_some() => {
            Outcome::Failed(SinkError::new(error.kind(), "changed for the test").with_retry_after(Duration::ZERO))
        }
        outcome => outcome,
    }
}

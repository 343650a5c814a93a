//! The extent of the simulations: a few seeds and scenarios by default, and all with `TIDEGATE_ALL=1`, as in `.ci/run`.

use std::env;
use std::ops::Range;
use std::str::FromStr;

/// Returns whether `TIDEGATE_ALL` is set. Without it, the seeds are too few to lead to every situation.
pub fn runs_all() -> bool {
    env::var_os("TIDEGATE_ALL").is_some()
}

/// Returns `few`, or `all` if `TIDEGATE_ALL` is set.
pub fn few_or_all<T>(few: T, all: T) -> T {
    if runs_all() { all } else { few }
}

/// Returns the first `few` seeds, or `all`. `TIDEGATE_SEEDS` sets another number, and `TIDEGATE_FIRST_SEED` another start.
pub fn seeds(few: u64, all: u64) -> Range<u64> {
    let first = number("TIDEGATE_FIRST_SEED").unwrap_or(0);
    first..first + number("TIDEGATE_SEEDS").unwrap_or(few_or_all(few, all))
}

/// Returns the number in an environment variable. Panics if it has other text.
pub fn number<T: FromStr>(variable: &str) -> Option<T> {
    let text = env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} is `{text}`; it must be a number")))
}

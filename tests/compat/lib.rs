//! The examples of the last release, which must compile and pass their tests, and records that earlier releases wrote.
#![cfg(test)]

mod evidence;
// The copies differ from the examples only in the paths of their own modules.
#[allow(clippy::all, dead_code, deprecated, unreachable_patterns, unused_imports)]
#[rustfmt::skip]
mod programs;
mod uptime;

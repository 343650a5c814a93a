//! Counts the allocations of the agent. Like the other tests of the program, it runs only on Linux.

#[cfg(target_os = "linux")]
#[path = "../common/mod.rs"]
mod common;
#[cfg(target_os = "linux")]
mod count;

#[cfg(target_os = "linux")]
use count::main;

#[cfg(not(target_os = "linux"))]
fn main() {}

//! Forwards the metrics and logs of a node to a central tidegate agent.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

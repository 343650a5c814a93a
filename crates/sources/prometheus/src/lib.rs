//! A tidegate source for endpoints with Prometheus or OpenMetrics text.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

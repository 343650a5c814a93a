//! Checks of websites, ports, certificates and scheduled jobs for tidegate.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

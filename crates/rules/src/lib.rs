//! Your own rules on metrics and logs, as tidegate detectors.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod alert;
mod error;
mod log;
mod metric;

pub use alert::RuleAlert;
pub use error::RuleError;
pub use log::{LogRule, LogRuleBuilder};
pub use metric::{Limit, MetricRule, MetricRuleBuilder, Query};

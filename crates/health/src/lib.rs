//! The health report of a cluster that a tidegate router monitors.
//!
//! It has the same result as `tidegate health` and the status page, and needs no web server.
//!
//! ```
//! use tidegate_health::HealthReport;
//! use tidegate_router::{Handle, RouterError};
//!
//! async fn print_health(router: &Handle) -> Result<(), RouterError> {
//!     let report = HealthReport::of_cluster(router, "orders").await?;
//!     println!("{}", report.summary());
//!     for problem in report.problems() {
//!         println!("{}: {}", problem.severity, problem.summary);
//!     }
//!     Ok(())
//! }
//! ```
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod advice;
#[doc(hidden)]
mod cluster;
#[doc(hidden)]
mod consumers;
#[doc(hidden)]
pub mod facts;
mod format;
#[doc(hidden)]
mod lags;
#[doc(hidden)]
mod nodes;
mod post_mortem;
mod report;
mod verdict;
#[doc(hidden)]
mod volumes;

pub use post_mortem::PostMortem;
pub use report::HealthReport;
pub use verdict::{HealthState, Problem};

/// Items for the status page. They can change in any version.
#[doc(hidden)]
pub mod internal {
    pub use crate::cluster::{Cluster, Details, Parts, Reader, not_watched, rank};
    pub use crate::consumers::{Consumer, OpenIssue};
    pub use crate::facts;
    pub use crate::format::{optional_time, value};
    pub use crate::lags::ConsumerLag;
    pub use crate::nodes::{Health, Latest, Node, Peer};
    pub use crate::verdict::HealthSummary;
    pub use crate::volumes::Volume;
}

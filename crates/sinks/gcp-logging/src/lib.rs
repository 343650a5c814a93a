//! The Google Cloud Logging sink of tidegate. It writes log lines, issues and notifications as structured entries, with
//! the key of a service account.
//!
//! ```
//! use tidegate_base::Secret;
//! use tidegate_sink_gcp_logging::GcpLoggingConfig;
//!
//! let mut config = GcpLoggingConfig::default();
//! config.project_id = Some("my-project".to_owned());
//! config.service_account_key = Some(Secret::from_file("gcp-logging-key.json"));
//! let sink = config.build_sink()?;
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod config;
mod entry;
mod response;
mod sink;
mod token;

pub use config::{GcpLoggingConfig, registration};
pub use sink::GcpLoggingSink;

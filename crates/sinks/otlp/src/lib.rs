//! The OTLP sink of tidegate. It exports log lines and metrics with the OpenTelemetry protocol, as protobuf over HTTP.
//! Issues and notifications become log records.
//!
//! ```
//! use tidegate_base::Secret;
//! use tidegate_sink_otlp::OtlpConfig;
//!
//! let mut config = OtlpConfig::default();
//! config.endpoint = Some("https://collector.example:4318".to_owned());
//! config.headers.insert("x-api-key".to_owned(), Secret::from_env("OTLP_API_KEY"));
//! let sink = config.build_sink()?;
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod config;
mod payload;
mod plan;
mod prometheus;
mod protobuf;
mod response;
mod sink;
mod unconfirmed;
mod window;

pub use config::{OtlpConfig, registration};
pub use sink::OtlpSink;

//! The common part of tidegate sinks for AWS services: connection, credentials and error handling.
//!
//! ```
//! use tidegate_aws::{AwsConnection, Operation, Service};
//! use tidegate_base::Secret;
//!
//! static LOGS: Service = Service { name: "CloudWatch Logs", corrections: &[] };
//! static PUT: Operation =
//!     Operation { service: &LOGS, name: "PutLogEvents", action: "logs:PutLogEvents", harmless: false };
//!
//! let aws = AwsConnection::builder()
//!     .with_region("eu-west-1")
//!     .with_keys(Secret::from_env("LOGS_KEY_ID"), Secret::from_file("/run/secrets/logs-key"))
//!     .build()?;
//! assert_eq!(aws.place(), "eu-west-1");
//! // let client = aws_sdk_cloudwatchlogs::Client::new(aws.config().await?);
//! // let output = aws.write(&PUT, || client.put_log_events()…send()).await?;
//! # Ok::<(), tidegate_base::setting::SettingError>(())
//! ```
//!
//! # Connection
//! - TLS uses rustls with ring and the machine's certificate authorities. Proxies come from the environment, except for
//!   this machine and its metadata service.
//! - A request may take 15 s, of which 10 s for connecting. The SDK does not retry; the lane of the integration does.
//! - Configured keys are read for each request. Without them, credentials are searched in the order of the AWS CLI,
//!   except for SSO, which requires a person to log in. They are cached until a minute before they expire (for a
//!   minute if they have no expiry time), or until a service rejects them.
//!
//! # Errors
//! A response is classified by its error code, then by its HTTP status: see [`Meaning`]. [`Service::corrections`]
//! change this for one service. Without a response:
//!
//! | cause | [kind](tidegate_sink::SinkErrorKind) |
//! |---|---|
//! | unknown host, no connection, failed TLS handshake | `Unreachable` |
//! | untrusted certificate, no region, invalid request | `Misconfigured` |
//! | no credentials | `Unauthorized` |
//! | no response from the source of the credentials | `Unreachable` |
//! | other | `Unconfirmed`, or `Unreachable` for a [harmless](Operation::harmless) operation |
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod builder;
mod chain;
mod config;
mod connection;
mod credentials;
mod failure;
mod flow;
mod meaning;
mod name;
mod no_response;
mod outcomes;
mod refusals;
mod registration;
mod search;
mod service;
mod transport;

pub use builder::AwsBuilder;
pub use config::AwsConfig;
pub use connection::AwsConnection;
pub use failure::AwsFailure;
pub use flow::{Concurrency, Quota};
pub use meaning::Meaning;
pub use name::shorten;
pub use outcomes::Outcomes;
pub use refusals::{Part, RefusalStreak, Refusals};
pub use registration::with_aws_setup;
pub use service::{Operation, Service};

//! Types shared by all tidegate crates: [`Clock`], [`Secret`], [`Random`] and helpers for [settings](setting) and
//! [errors](error).
//!
//! Detectors, lanes and the router never read the machine's clock or entropy directly. They use the [`Clock`] and the
//! [`Random`] they are given, so a test can script any schedule and repeat a failing one.
//!
//! ```
//! use tidegate_base::{Clock, Random, Secret, SystemClock};
//!
//! let clock = SystemClock::new();
//! let earlier = clock.now();
//! assert!(clock.now() >= earlier, "the clock never runs backwards");
//!
//! let mut a = Random::seeded(7);
//! let mut b = Random::seeded(7);
//! assert_eq!(a.below(1_000), b.below(1_000), "the same seed, the same numbers");
//!
//! let token = Secret::literal("xoxb-1234");
//! assert_eq!(format!("{token:?}"), "Secret(literal, ***)");
//! assert_eq!(&*token.reveal()?, "xoxb-1234");
//! # Ok::<(), tidegate_base::SecretError>(())
//! ```
#![cfg_attr(docsrs, feature(doc_cfg))]
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod address;
#[doc(hidden)]
pub mod author;
mod clock;
pub mod error;
#[doc(hidden)]
pub mod exhaustion;
mod manual_clock;
mod path;
#[doc(hidden)]
pub mod pod;
mod random;
#[doc(hidden)]
pub mod renewal;
mod secret;
pub mod setting;
#[doc(hidden)]
pub mod task;
mod tenancy;
#[cfg(feature = "encodings")]
#[doc(hidden)]
pub mod text;
#[cfg(feature = "time-zones")]
mod time_zone;
mod units;

pub use address::parse_listen_address;
pub use clock::{Clock, SystemClock};
pub use manual_clock::ManualClock;
pub use path::expand_home;
pub use random::Random;
#[doc(hidden)]
pub use secret::SecretFiles;
pub use secret::{Revealed, Secret, SecretError, SecretErrorKind};
pub use tenancy::{Tenancy, is_public_address};
#[cfg(feature = "time-zones")]
pub use time_zone::TimeZone;
pub use units::{parse_duration, parse_share, parse_size};

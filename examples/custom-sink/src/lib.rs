//! A custom sink: a pager that also receives acknowledgements.
//!
//! | request to the service | effect |
//! |---|---|
//! | `POST /events` with `page` | creates or updates the alert, ends its acknowledgement, and pages once for each `id` |
//! | `POST /events` with `update` or `resolve` | changes an open alert silently |
//! | `GET /acknowledgements` | lists the acknowledgements of users, until they are confirmed |
//! | `DELETE /acknowledgements/ID` | confirms one |
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod client;
mod listener;
mod pager;
#[cfg(feature = "registry")]
mod registry;

use serde::Deserialize;
use tidegate_sink::base::Secret;
use tidegate_sink::{Registration, Setup, SinkRole};

pub use self::pager::Pager;
#[cfg(feature = "registry")]
pub use self::registry::{register, registry};

/// The settings of an integration with `sink = "pager"`.
#[derive(Debug, Deserialize)]
pub struct PagerConfig {
    /// The URL of the service's API.
    pub url: String,
    /// The token of a team.
    pub token: Secret,
}

/// Returns `sink = "pager"` for `Registry::with_registration`.
pub fn registration() -> Registration<PagerConfig> {
    let setup = Setup::new("url = {destination}\ntoken = {secret}")
        .with_destination("URL of the pager, such as https://pager.example/api")
        .with_secret("Token of the team", "token", "sample")
        .with_role(SinkRole::Pager);
    Registration::new("pager", Pager::new).with_setup(setup)
}

use std::fmt;

use serde::Deserialize;

/// The region of a PagerDuty account. Accounts at `https://<name>.pagerduty.com` are in the US, those at
/// `https://<name>.eu.pagerduty.com` in the EU.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Region {
    /// `https://events.pagerduty.com`.
    #[default]
    Us,
    /// `https://events.eu.pagerduty.com`.
    Eu,
}

impl Region {
    /// Returns the name used in configuration files.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Us => "us",
            Self::Eu => "eu",
        }
    }

    /// Returns the base URL of the Events API.
    pub fn endpoint(self) -> &'static str {
        match self {
            Self::Us => "https://events.pagerduty.com",
            Self::Eu => "https://events.eu.pagerduty.com",
        }
    }

    /// Returns the base URL of the REST API.
    pub(crate) fn api_endpoint(self) -> &'static str {
        match self {
            Self::Us => "https://api.pagerduty.com",
            Self::Eu => "https://api.eu.pagerduty.com",
        }
    }
}

impl fmt::Display for Region {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

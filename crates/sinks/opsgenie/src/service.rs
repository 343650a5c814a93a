//! The two supported services and their addresses.

use std::fmt;
use std::str::FromStr;

use http::Uri;
use tidegate_base::setting::{SettingError, SettingErrorKind};

/// The service that receives the alerts. Both have the same API, but Jira Service Management grants fewer rights.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Flavor {
    /// Opsgenie. Its API ends on 2027-04-05.
    #[default]
    Opsgenie,
    /// Jira Service Management, the successor of Opsgenie.
    Jsm,
}

/// The region of an Opsgenie account. A key is valid in one region only.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Region {
    /// `api.opsgenie.com`.
    #[default]
    Us,
    /// `api.eu.opsgenie.com`.
    Eu,
}

impl Flavor {
    /// Returns the name used in a configuration file.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Opsgenie => "opsgenie",
            Self::Jsm => "jsm",
        }
    }

    /// Returns the service that has the path of `endpoint`. The host can be that of a proxy.
    pub(crate) fn of_endpoint(endpoint: &str) -> Self {
        if endpoint.trim_end_matches('/').ends_with("/jsm/ops/integration") { Self::Jsm } else { Self::Opsgenie }
    }

    /// Returns the name of the service, for messages.
    pub(crate) fn service(self) -> &'static str {
        match self {
            Self::Opsgenie => "Opsgenie",
            Self::Jsm => "Jira Service Management",
        }
    }

    /// Returns the base URL of the API.
    pub(crate) fn endpoint(self, region: Region) -> &'static str {
        match (self, region) {
            (Self::Opsgenie, Region::Us) => "https://api.opsgenie.com",
            (Self::Opsgenie, Region::Eu) => "https://api.eu.opsgenie.com",
            (Self::Jsm, _) => "https://api.atlassian.com/jsm/ops/integration",
        }
    }

    /// Returns the name of the sink's destination.
    pub(crate) fn destination(self, region: Region) -> String {
        match self {
            Self::Opsgenie => format!("opsgenie:{region}"),
            Self::Jsm => "jsm".to_owned(),
        }
    }
}

impl Region {
    /// Returns the name used in a configuration file.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Us => "us",
            Self::Eu => "eu",
        }
    }
}

impl fmt::Display for Flavor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Display for Region {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Flavor {
    type Err = SettingError;

    fn from_str(name: &str) -> Result<Self, SettingError> {
        parse("flavor", name, [Self::Opsgenie, Self::Jsm])
    }
}

impl FromStr for Region {
    type Err = SettingError;

    fn from_str(name: &str) -> Result<Self, SettingError> {
        parse("region", name, [Self::Us, Self::Eu])
    }
}

fn parse<T: Copy + fmt::Display>(key: &'static str, name: &str, values: [T; 2]) -> Result<T, SettingError> {
    values.into_iter().find(|value| value.to_string() == name).ok_or_else(|| {
        let message = format!("`{key}` is {name:?}; it must be \"{}\" or \"{}\"", values[0], values[1]);
        SettingError::new(SettingErrorKind::Invalid, key, message)
    })
}

/// Checks that `endpoint` is a base URL. The error does not repeat it, as it may contain a secret.
pub(crate) fn check_endpoint(endpoint: &str) -> Result<(), SettingError> {
    let uri = endpoint.parse::<Uri>().unwrap_or_default();
    let message = if endpoint.contains('?') {
        "`endpoint` contains a query, which would be ignored; remove everything from the `?`"
    } else if endpoint.contains('#') {
        "`endpoint` contains a fragment, which would be ignored; remove everything from the `#`"
    } else if uri.authority().is_some_and(|authority| authority.as_str().contains('@')) {
        "`endpoint` contains a user name or password, which would not be sent, because the API key takes its place; remove \
         it. The address of a proxy belongs in the variable `HTTPS_PROXY`"
    } else if format!("{}/", uri.path()).contains("/v2/alerts/") {
        "`endpoint` contains the path `/v2/alerts`, which is added automatically; remove it"
    } else {
        return Ok(());
    };
    Err(SettingError::new(SettingErrorKind::Invalid, "endpoint", message))
}

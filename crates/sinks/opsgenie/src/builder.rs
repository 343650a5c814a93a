use std::time::Duration;

use tidegate_base::Secret;
use tidegate_base::setting::SettingError;
use tidegate_http::{HasBuilder, HttpSink, HttpTransport};

use crate::{Flavor, Opsgenie, OpsgenieConfig, Region};

/// An Opsgenie sink with a network connection.
pub type OpsgenieSink = HttpSink<Opsgenie, HttpTransport>;

/// The waits before each status request for a queued change. In total they stay well below the two minutes after which
/// a lane cancels a delivery.
pub(crate) const POLLS: [Duration; 5] = [
    Duration::from_secs(1),
    Duration::from_secs(2),
    Duration::from_secs(5),
    Duration::from_secs(15),
    Duration::from_mins(1),
];

/// Builds an Opsgenie sink in code, from an [`OpsgenieConfig`]. Defaults are listed there.
#[derive(Debug, Clone)]
pub struct OpsgenieBuilder {
    config: OpsgenieConfig,
    polls: Vec<Duration>,
}

impl HasBuilder for Opsgenie {
    type Builder = OpsgenieBuilder;

    fn sink_builder() -> OpsgenieBuilder {
        OpsgenieBuilder { config: OpsgenieConfig::default(), polls: POLLS.into() }
    }
}

impl OpsgenieBuilder {
    /// Replaces all settings that an [`OpsgenieConfig`] has.
    pub fn with_config(mut self, config: OpsgenieConfig) -> Self {
        self.config = config;
        self
    }

    /// Sets the API key. Required.
    pub fn with_api_key(mut self, key: Secret) -> Self {
        self.config.api_key = Some(key);
        self
    }

    /// Sets the service, Opsgenie or Jira Service Management.
    pub fn with_flavor(mut self, flavor: Flavor) -> Self {
        self.config.flavor = Some(flavor.to_string());
        self
    }

    /// Sets the region of the account. Not allowed with Jira Service Management, which has one address for all.
    pub fn with_region(mut self, region: Region) -> Self {
        self.config.region = Some(region.to_string());
        self
    }

    /// Sets the base URL of the API, without `/v2/alerts`, for a proxy or a mock. The destination stays the same.
    ///
    /// If no flavor is set, the path `/jsm/ops/integration` selects Jira Service Management.
    pub fn with_endpoint(mut self, endpoint: impl Into<String>) -> Self {
        self.config.endpoint = Some(endpoint.into());
        self
    }

    /// Sets the time limit of a request.
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.config.timeout = Some(timeout);
        self
    }

    /// Sets the shortest time between two updates of one issue.
    pub fn with_update_interval(mut self, interval: Duration) -> Self {
        self.config.update_interval = Some(interval);
        self
    }

    /// Sets the wait before each status request for a queued change. Default: 1, 2, 5, 15 and 60 s.
    ///
    /// After the last one the delivery fails as [unconfirmed](tidegate_sink::SinkErrorKind::Unconfirmed). The first
    /// three waits also apply to the lookups of an alert that may exist, and are the only ones in Jira Service
    /// Management. At most eight waits are used; an empty list keeps the default. A delivery waits for at most 95 s in
    /// total, because a lane cancels it after two minutes.
    pub fn with_polls(mut self, waits: impl IntoIterator<Item = Duration>) -> Self {
        let waits: Vec<Duration> = waits.into_iter().take(8).collect();
        if !waits.is_empty() {
            self.polls = waits;
        }
        self
    }

    /// Allows plain HTTP to other machines. Anyone on the network path can then read the key.
    pub fn with_http_allowed(mut self) -> Self {
        self.config.allow_http = true;
        self
    }

    /// Builds the dialect only, for a custom transport. For Opsgenie it also logs a warning, once per process, that the
    /// API ends.
    ///
    /// # Errors
    /// [`Conflict`](tidegate_base::setting::SettingErrorKind::Conflict) for a region with Jira Service Management.
    /// [`Invalid`](tidegate_base::setting::SettingErrorKind::Invalid) for an endpoint with a query, a fragment, the
    /// path `/v2/alerts`, or a user name or password.
    pub fn build_dialect(self) -> Result<Opsgenie, SettingError> {
        self.config.check()?;
        self.config.dialect(self.polls)
    }

    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`build_dialect`](Self::build_dialect), if a required setting is missing,
    /// and if the endpoint is no valid address or the time limit is zero.
    pub fn build(self) -> Result<OpsgenieSink, SettingError> {
        self.config.check()?;
        self.config.sink(self.polls)
    }
}

use std::time::Duration;

use tidegate_base::Secret;
use tidegate_base::setting::SettingError;
use tidegate_http::{HasBuilder, HttpSink, HttpTransport};

use crate::{Link, PagerDuty, PagerDutyConfig, Region};

/// A PagerDuty sink with a network connection.
pub type PagerDutySink = HttpSink<PagerDuty, HttpTransport>;

/// Builds a PagerDuty sink in code, from a [`PagerDutyConfig`]. Defaults are listed there.
#[derive(Debug, Clone)]
pub struct PagerDutyBuilder {
    config: PagerDutyConfig,
}

impl HasBuilder for PagerDuty {
    type Builder = PagerDutyBuilder;

    fn sink_builder() -> PagerDutyBuilder {
        PagerDutyBuilder { config: PagerDutyConfig::default() }
    }
}

impl PagerDutyBuilder {
    /// Replaces the settings. The key and the URL of the REST API stay, unless `config` sets them.
    pub fn with_config(self, config: PagerDutyConfig) -> Self {
        let api_key = config.api_key.or(self.config.api_key);
        let api_endpoint = config.api_endpoint.or(self.config.api_endpoint);
        Self { config: PagerDutyConfig { api_key, api_endpoint, ..config } }
    }

    /// Sets the routing key. Required.
    pub fn with_routing_key(mut self, key: Secret) -> Self {
        self.config.routing_key = Some(key);
        self
    }

    /// Sets the region of the account. It names the destination, such as `pagerduty:eu`, whatever the routing key.
    pub fn with_region(mut self, region: Region) -> Self {
        self.config.region = Some(region);
        self
    }

    /// Sets the base URL of the Events API, of a proxy or a mock. The destination keeps the name of the region, so that
    /// waiting events are not dropped when the endpoint changes.
    pub fn with_endpoint(mut self, endpoint: impl Into<String>) -> Self {
        self.config.endpoint = Some(endpoint.into());
        self
    }

    /// Sets a read-only key of the REST API. The sink then reports acknowledgements in PagerDuty to the router.
    pub fn with_api_key(mut self, key: Secret) -> Self {
        self.config.api_key = Some(key);
        self
    }

    /// Sets the base URL of the REST API, of a proxy or a mock. Default: that of the region.
    pub fn with_api_endpoint(mut self, endpoint: impl Into<String>) -> Self {
        self.config.api_endpoint = Some(endpoint.into());
        self
    }

    /// Adds a link to each alert.
    pub fn with_link(mut self, link: Link) -> Self {
        self.config.links.push(link);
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

    /// Allows plain HTTP to other machines. Anyone on the network path can then read the keys.
    pub fn with_http_allowed(mut self) -> Self {
        self.config.allow_http = true;
        self
    }

    /// Builds the dialect only, for a custom transport. It does not poll for acknowledgements.
    ///
    /// # Errors
    /// If a link is invalid, or there are more than 20.
    pub fn build_dialect(self) -> Result<PagerDuty, SettingError> {
        self.config.dialect()
    }

    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`build_dialect`](Self::build_dialect), if a required setting is missing,
    /// and if the endpoint is invalid or the time limit is zero.
    pub fn build(self) -> Result<PagerDutySink, SettingError> {
        self.config.build_sink()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_configuration_keeps_the_api_key() {
        let builder = PagerDutySink::builder().with_api_key(Secret::literal("a")).with_api_endpoint("https://a");
        let config = PagerDutyConfig { routing_key: Some(Secret::literal("b")), ..PagerDutyConfig::default() };
        assert_eq!(builder.clone().with_config(config).config, builder.with_routing_key(Secret::literal("b")).config);
    }
}

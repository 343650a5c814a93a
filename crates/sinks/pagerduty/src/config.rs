use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use tidegate_base::Secret;
use tidegate_base::setting::{self, SettingError, SettingErrorKind};
use tidegate_event::EventKind;
use tidegate_http::{HttpSink, HttpTransport};
use tidegate_sink::{Keeps, Profile, Rate};

use crate::link::MAX_LINKS;
use crate::poller::Poller;
use crate::rest::{self, RestApi};
use crate::{Link, PagerDuty, PagerDutySink, Region};

/// PagerDuty notifies nobody of a changed alert unless its severity rises, and a higher severity is sent at once.
const UPDATE_INTERVAL: Duration = Duration::from_mins(15);
const TIMEOUT: Duration = Duration::from_secs(15);
/// PagerDuty accepts about 120 requests per routing key and minute. This rate allows 105 in any minute, bursts included, and
/// leaves the rest to probes and other users of the key.
const CALLS: (u32, Duration) = (5, Duration::from_secs(3));
const CONCURRENCY: usize = 4;

/// Settings of a PagerDuty sink, as in a configuration file. Requires `routing_key`.
///
/// Only `tidegate::config` reads `severity`, `class`, `component`, `group`, `details` and the integration's keys, such as
/// `source` and `min_severity`. Any other deserializer ignores them, like all unknown keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct PagerDutyConfig {
    /// The integration key of an Events API v2 integration: 32 letters and digits.
    pub routing_key: Option<Secret>,
    /// A read-only key of the REST API. With it, the sink reports acknowledgements in PagerDuty to the router. Default: none.
    pub api_key: Option<Secret>,
    /// The region of the account. Default: `us`.
    pub region: Option<Region>,
    /// The base URL of the Events API. Default: that of the region.
    pub endpoint: Option<String>,
    /// The base URL of the REST API. Requires `api_key`. Default: that of the region.
    pub api_endpoint: Option<String>,
    /// The links in each alert, at most 20. Default: none.
    pub links: Vec<Link>,
    /// The time limit of a request. Default: 15 s.
    #[serde(deserialize_with = "setting::duration")]
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines. Default: no.
    pub allow_http: bool,
    /// The shortest time between two updates of one issue. Default: 15 min. In a configuration file this is a key of the
    /// integration, for every sink.
    #[serde(skip)]
    pub update_interval: Option<Duration>,
}

impl PagerDutyConfig {
    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`PagerDutyBuilder::build`](crate::PagerDutyBuilder::build).
    pub fn build_sink(self) -> Result<PagerDutySink, SettingError> {
        self.routing_key()?;
        let timeout = self.timeout.unwrap_or(TIMEOUT);
        let transport = HttpTransport::builder().build_for_sink(timeout, self.allow_http)?;
        if let Some(endpoint) = &self.endpoint {
            let checked = transport.check_endpoint(endpoint, crate::dialect::PATH);
            checked.map_err(|error| error.for_address("endpoint"))?;
        }
        if let Some(endpoint) = &self.api_endpoint {
            let checked = transport.check_endpoint(endpoint, rest::INCIDENTS);
            checked.map_err(|error| error.for_address("api_endpoint"))?;
        }
        let mut dialect = self.dialect()?;
        if let Some(poller) = Poller::new(&dialect, transport.limited_to(timeout, rest::LARGEST_PAGE)) {
            dialect.listener = Some(Arc::new(poller));
        }
        Ok(HttpSink::new(dialect, transport))
    }

    pub(crate) fn dialect(self) -> Result<PagerDuty, SettingError> {
        let routing_key = self.routing_key()?;
        self.links.iter().try_for_each(Link::check)?;
        if self.links.len() > MAX_LINKS {
            let message = format!("`links` has {} links; an alert can have {MAX_LINKS}", self.links.len());
            return Err(SettingError::new(SettingErrorKind::Invalid, "links", message));
        }
        let region = self.region.unwrap_or_default();
        let rest = self.rest_api(region)?;
        let profile = Profile::new(format!("pagerduty:{region}"))
            .with_secret_address(&routing_key)
            .with_kinds([EventKind::Issue].into())
            .with_concurrency(CONCURRENCY)
            .with_rate(Rate::new(CALLS.0, CALLS.1))
            .with_update_interval(self.update_interval.unwrap_or(UPDATE_INTERVAL))
            .with_deduplication()
            .with_keeps(Keeps::Alerts);
        let endpoint = self.endpoint.unwrap_or_else(|| region.endpoint().to_owned());
        Ok(PagerDuty::new(profile, endpoint, routing_key, self.links, rest))
    }

    fn routing_key(&self) -> Result<Secret, SettingError> {
        self.routing_key.clone().ok_or_else(missing_routing_key)
    }

    fn rest_api(&self, region: Region) -> Result<Option<RestApi>, SettingError> {
        if self.api_key.is_none() && self.api_endpoint.is_some() {
            let message = "`api_endpoint` has no effect without `api_key`; set `api_key` to a read-only REST API key";
            return Err(SettingError::new(SettingErrorKind::Missing, "api_key", message));
        }
        let endpoint = self.api_endpoint.as_deref().unwrap_or(region.api_endpoint()).to_owned();
        Ok(self.api_key.clone().map(|key| RestApi { endpoint, key, is_failing: Arc::default() }))
    }
}

fn missing_routing_key() -> SettingError {
    let message = "`routing_key` is missing; set it to the integration key of an Events API v2 integration, such as \
                   { env = \"PAGERDUTY_KEY\" }";
    SettingError::new(SettingErrorKind::Missing, "routing_key", message)
}

#[cfg(test)]
mod tests {
    use tidegate_sink::Sink as _;

    use super::*;

    fn config() -> PagerDutyConfig {
        let routing_key = Some(Secret::literal("0123456789abcdef0123456789abcdef"));
        PagerDutyConfig { routing_key, ..PagerDutyConfig::default() }
    }

    fn error(config: PagerDutyConfig) -> (SettingErrorKind, &'static str) {
        let error = config.build_sink().expect_err("an invalid setting");
        assert!(!format!("{error} {error:?}").contains("s3cret"), "{error:?}");
        (error.kind(), error.key())
    }

    #[test]
    fn rejects_missing_and_invalid_settings() {
        assert_eq!(error(PagerDutyConfig::default()), (SettingErrorKind::Missing, "routing_key"));
        for endpoint in [
            "",
            "proxy.example.com/x",
            "ftp://a.example",
            "https://",
            "/v2",
            "http://a.example",
            "s3cret x",
            "https://a.example/pd?key=s3cret",
            "https://a.example/#s3cret",
            "https://events.pagerduty.com/v2/enqueue/",
        ] {
            let config = PagerDutyConfig { endpoint: Some(endpoint.to_owned()), ..config() };
            assert_eq!(error(config), (SettingErrorKind::Invalid, "endpoint"), "{endpoint}");
        }
        let allowed = PagerDutySink::builder()
            .with_routing_key(Secret::literal("one"))
            .with_endpoint("http://a.example")
            .with_http_allowed();
        assert!(allowed.build().is_ok());
        let timeout = Some(Duration::ZERO);
        assert_eq!(error(PagerDutyConfig { timeout, ..config() }), (SettingErrorKind::Invalid, "timeout"));
        for links in [vec![Link::new("https://a.example"); 21], vec![Link::new("wiki")]] {
            assert_eq!(error(PagerDutyConfig { links, ..config() }), (SettingErrorKind::Invalid, "links"));
        }
    }

    #[test]
    fn the_rest_api_needs_a_key_and_follows_the_region() {
        let builder = || PagerDutySink::builder().with_config(config());
        let with_key = || builder().with_api_key(Secret::literal("s3cret"));
        assert!(builder().build().expect("a sink").listener().is_none());
        let sink = with_key().with_region(Region::Eu).build().expect("a sink");
        assert!(sink.listener().is_some());
        assert_eq!(sink.dialect().rest.as_ref().expect("an API").endpoint, "https://api.eu.pagerduty.com");
        let error = builder().with_api_endpoint("https://a.example").build().expect_err("no key");
        assert_eq!(error.key(), "api_key");
        let error = with_key().with_api_endpoint("http://a.example").build().expect_err("plain HTTP");
        assert_eq!(error.key(), "api_endpoint");
    }

    #[test]
    fn profile_has_the_documented_limits() {
        let sink = config().build_sink().expect("a sink");
        let profile = sink.profile();
        assert_eq!((profile.update_interval(), profile.concurrency(), profile.batch()), (UPDATE_INTERVAL, 4, 1));
        assert_eq!(profile.kinds().iter().collect::<Vec<_>>(), [EventKind::Issue]);
        assert_eq!((profile.deduplicates(), profile.keeps()), (true, Keeps::Alerts));
        let (calls, per) = (f64::from(CALLS.0), CALLS.1.as_secs_f64());
        assert!(calls + calls / per * 60.0 <= 105.0, "in one minute");
        let update_interval = Some(Duration::from_secs(7));
        let sink = PagerDutyConfig { update_interval, ..config() }.build_sink().expect("a sink");
        assert_eq!(sink.profile().update_interval(), Duration::from_secs(7));
    }

    #[test]
    fn destination_is_the_region_for_any_key_and_endpoint() {
        let destination =
            |builder: crate::PagerDutyBuilder| builder.build().expect("a sink").profile().destination().clone();
        assert_eq!(&*destination(PagerDutySink::builder().with_routing_key(Secret::literal("one"))), "pagerduty:us");
        let proxy = PagerDutySink::builder()
            .with_routing_key(Secret::literal("two"))
            .with_endpoint("https://me:s3cret@proxy.example.com/pd/");
        assert_eq!(&*destination(proxy.with_region(Region::Eu)), "pagerduty:eu");
    }
}

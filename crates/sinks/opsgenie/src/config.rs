use std::sync::Once;
use std::time::Duration;

use serde::Deserialize;
use tidegate_base::Secret;
use tidegate_base::setting::{self, SettingError, SettingErrorKind};
use tidegate_event::EventKind;
use tidegate_http::{HttpSink, HttpTransport};
use tidegate_sink::{Keeps, Profile};

use crate::service::{Flavor, Region, check_endpoint};
use crate::{Opsgenie, OpsgenieSink};

/// An alert notifies people when it opens, and they then read its page: more frequent updates have no readers.
const UPDATE_INTERVAL: Duration = Duration::from_mins(15);
const TIMEOUT: Duration = Duration::from_secs(15);
/// High, because a delivery mostly waits for the service's queue.
const CONCURRENCY: usize = 32;

/// Settings of an Opsgenie sink, as in a configuration file. Requires an `api_key`.
///
/// Only `tidegate::config` reads `priority`, `responders`, `tags` and the integration's keys, such as `source` and
/// `min_severity`. Any other deserializer ignores them, like all unknown keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct OpsgenieConfig {
    /// The key of an API integration.
    pub api_key: Option<Secret>,
    /// The service: `opsgenie`, or `jsm` for Jira Service Management. Default: `jsm` if `endpoint` ends with
    /// `/jsm/ops/integration`, otherwise `opsgenie`.
    pub flavor: Option<String>,
    /// The region of the Opsgenie account, `us` or `eu`. Default: `us`. Not allowed with `flavor = "jsm"`, which has
    /// one address.
    pub region: Option<String>,
    /// The base URL of the API, without `/v2/alerts`. Default: by flavor and region.
    pub endpoint: Option<String>,
    /// The time limit of a request. Default: 15 s.
    #[serde(deserialize_with = "setting::duration")]
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines. Default: no.
    pub allow_http: bool,
    /// The shortest time between two updates of one issue. Default: 15 min. In a configuration file this is a key of
    /// the integration, for every sink.
    #[serde(skip)]
    pub update_interval: Option<Duration>,
}

impl OpsgenieConfig {
    /// Checks the required settings.
    pub(crate) fn check(&self) -> Result<(), SettingError> {
        self.api_key()?;
        self.flavor()?;
        self.region()?;
        Ok(())
    }

    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`OpsgenieBuilder::build`](crate::OpsgenieBuilder::build).
    pub fn build_sink(self) -> Result<OpsgenieSink, SettingError> {
        OpsgenieSink::builder().with_config(self).build()
    }

    fn api_key(&self) -> Result<Secret, SettingError> {
        self.api_key.clone().ok_or_else(|| {
            let message = "`api_key` is missing; set it, such as { env = \"OPSGENIE_KEY\" }";
            SettingError::new(SettingErrorKind::Missing, "api_key", message)
        })
    }

    fn flavor(&self) -> Result<Flavor, SettingError> {
        self.flavor.as_deref().map_or(Ok(Flavor::default()), str::parse)
    }

    fn region(&self) -> Result<Region, SettingError> {
        self.region.as_deref().map_or(Ok(Region::default()), str::parse)
    }

    pub(crate) fn dialect(&self, polls: Vec<Duration>) -> Result<Opsgenie, SettingError> {
        let (configured, region) = (self.flavor()?, self.region()?);
        if configured == Flavor::Jsm && self.region.is_some() {
            let message =
                "`region` cannot be combined with `flavor = \"jsm\"`, which has one address for all; remove it";
            return Err(SettingError::new(SettingErrorKind::Conflict, "region", message));
        }
        self.endpoint.as_deref().map_or(Ok(()), check_endpoint)?;
        let flavor = match (&self.flavor, &self.endpoint) {
            (None, Some(endpoint)) => Flavor::of_endpoint(endpoint),
            _ => configured,
        };
        let endpoint = self.endpoint.clone().unwrap_or_else(|| flavor.endpoint(region).to_owned());
        let key = self.api_key()?;
        // The endpoint is not part of the destination, whose saved alerts would otherwise get no close.
        let profile = Profile::new(configured.destination(region))
            .with_secret_address(&key)
            .with_shared_ids()
            .with_kinds([EventKind::Issue].into())
            .with_concurrency(CONCURRENCY)
            .with_update_interval(self.update_interval.unwrap_or(UPDATE_INTERVAL))
            .with_deduplication()
            .with_keeps(Keeps::Alerts);
        let dialect = Opsgenie { profile, flavor, key, endpoint, polls };
        if flavor == Flavor::Opsgenie {
            warn_of_api_end();
        }
        Ok(dialect)
    }

    pub(crate) fn sink(&self, polls: Vec<Duration>) -> Result<OpsgenieSink, SettingError> {
        let timeout = self.timeout.unwrap_or(TIMEOUT);
        let transport = HttpTransport::builder().build_for_sink(timeout, self.allow_http)?;
        if let Some(endpoint) = &self.endpoint {
            transport.check(endpoint).map_err(|error| error.for_address("endpoint"))?;
        }
        Ok(HttpSink::new(self.dialect(polls)?, transport))
    }
}

/// Logs a warning, once per process.
fn warn_of_api_end() {
    static WARNED: Once = Once::new();
    WARNED.call_once(|| {
        tracing::warn!(
            "Opsgenie's API ends on 2027-04-05. Before that date, create an API integration in Jira Service Management and \
             set `flavor = \"jsm\"` with its key"
        );
    });
}

#[cfg(test)]
mod tests {
    use tidegate_http::Dialect;
    use tidegate_sink::Sink as _;

    use super::*;
    use crate::builder::POLLS;

    fn config() -> OpsgenieConfig {
        OpsgenieConfig { api_key: Some(Secret::literal("k3y")), ..OpsgenieConfig::default() }
    }

    fn with_endpoint(endpoint: &str) -> OpsgenieConfig {
        OpsgenieConfig { endpoint: Some(endpoint.to_owned()), ..config() }
    }

    #[track_caller]
    fn error(config: OpsgenieConfig) -> (SettingErrorKind, &'static str) {
        let error = config.build_sink().expect_err("an invalid setting");
        (error.kind(), error.key())
    }

    #[test]
    fn profile_has_the_documented_limits() {
        let sink = config().build_sink().expect("a sink");
        let profile = sink.profile();
        assert_eq!((profile.update_interval(), profile.concurrency(), profile.batch()), (UPDATE_INTERVAL, 32, 1));
        assert_eq!(profile.kinds().iter().collect::<Vec<_>>(), [EventKind::Issue]);
        assert_eq!((profile.deduplicates(), profile.keeps()), (true, Keeps::Alerts));
        let update_interval = Some(Duration::from_secs(7));
        let sink = OpsgenieConfig { update_interval, ..config() }.build_sink().expect("a sink");
        assert_eq!(sink.profile().update_interval(), Duration::from_secs(7));
    }

    #[test]
    fn destination_depends_on_service_and_region_only() {
        let destination = |builder: crate::OpsgenieBuilder| {
            builder.build_dialect().expect("a dialect").profile().destination().to_string()
        };
        let builder = || OpsgenieSink::builder().with_api_key(Secret::literal("k3y"));
        assert_eq!(destination(builder()), "opsgenie:us");
        assert_eq!(destination(builder().with_region(Region::Eu)), "opsgenie:eu");
        assert_eq!(destination(builder().with_endpoint("https://proxy.example")), "opsgenie:us");
        assert_eq!(destination(OpsgenieSink::builder().with_api_key(Secret::literal("another"))), "opsgenie:us");
        assert_eq!(destination(builder().with_flavor(Flavor::Jsm)), "jsm");
    }

    #[test]
    fn the_path_of_jira_service_management_selects_it_and_keeps_the_destination() {
        let selected = |endpoint: &str, flavor: Option<&str>, region: Option<&str>| {
            let (flavor, region) = (flavor.map(str::to_owned), region.map(str::to_owned));
            let dialect = OpsgenieConfig { flavor, region, ..with_endpoint(endpoint) }.dialect(POLLS.into());
            let dialect = dialect.expect("a dialect");
            format!("{} at {}", dialect.flavor, dialect.profile.destination())
        };
        let jira = "https://api.atlassian.com/jsm/ops/integration";
        assert_eq!(selected(jira, None, None), "jsm at opsgenie:us");
        assert_eq!(selected("https://proxy.example/a/jsm/ops/integration/", None, Some("eu")), "jsm at opsgenie:eu");
        assert_eq!(selected(jira, Some("opsgenie"), None), "opsgenie at opsgenie:us");
        assert_eq!(selected(jira, Some("jsm"), None), "jsm at jsm");
        assert_eq!(selected("https://proxy.example/jsm", None, None), "opsgenie at opsgenie:us");
    }

    #[test]
    fn rejects_invalid_settings() {
        let text = |text: &str| Some(text.to_owned());
        assert_eq!(error(OpsgenieConfig::default()), (SettingErrorKind::Missing, "api_key"));
        assert_eq!(
            error(OpsgenieConfig { flavor: text("opsGenie2"), ..config() }),
            (SettingErrorKind::Invalid, "flavor")
        );
        assert_eq!(error(OpsgenieConfig { region: text("EU"), ..config() }), (SettingErrorKind::Invalid, "region"));
        let jsm_region = OpsgenieConfig { flavor: text("jsm"), region: text("eu"), ..config() };
        assert_eq!(error(jsm_region), (SettingErrorKind::Conflict, "region"));
        let timeout = Some(Duration::ZERO);
        assert_eq!(error(OpsgenieConfig { timeout, ..config() }), (SettingErrorKind::Invalid, "timeout"));
    }

    #[test]
    fn rejects_endpoints_that_are_no_base_url() {
        for endpoint in ["", "api.opsgenie.com", "ftp://opsgenie.com", "https://", "/v2", "http://api.opsgenie.com"] {
            assert_eq!(error(with_endpoint(endpoint)), (SettingErrorKind::Invalid, "endpoint"), "{endpoint}");
        }
        for (endpoint, part) in [
            ("https://og.example/?key=s3cret", "a query"),
            ("https://og.example/og#s3cret", "a fragment"),
            ("https://og.example/v2/alerts", "`/v2/alerts`"),
            ("https://og.example/og/v2/alerts/", "`/v2/alerts`"),
            ("https://user:s3cret@og.example", "user name or password"),
            ("https://s3cret@og.example/og", "user name or password"),
        ] {
            let builder = OpsgenieSink::builder().with_config(with_endpoint(endpoint));
            for error in [
                builder.clone().build_dialect().expect_err("an invalid endpoint"),
                builder.build().expect_err("an invalid endpoint"),
            ] {
                assert_eq!((error.kind(), error.key()), (SettingErrorKind::Invalid, "endpoint"), "{endpoint}");
                assert!(error.to_string().contains(part) && !format!("{error:?}").contains("s3cret"), "{error:?}");
            }
        }
        for endpoint in ["https://og.example/", "https://og.example/og/", "https://og.example:8443/users/@all"] {
            assert!(with_endpoint(endpoint).build_sink().is_ok(), "{endpoint}");
        }
        let allowed = OpsgenieSink::builder().with_config(with_endpoint("http://og.example")).with_http_allowed();
        assert!(allowed.build().is_ok());
    }

    #[test]
    fn polls_end_before_a_lane_cancels_the_delivery() {
        let lookups: Duration = POLLS[..3].iter().sum();
        assert!(lookups + POLLS.iter().sum::<Duration>() <= crate::conversation::MAX_WAIT);
        assert!(crate::conversation::MAX_WAIT < Duration::from_secs(110));
    }
}

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use aws_config::identity::IdentityCache;
use aws_config::retry::RetryConfig;
use aws_config::stalled_stream_protection::StalledStreamProtectionConfig;
use aws_config::timeout::TimeoutConfig;
use aws_config::{AppName, BehaviorVersion, ConfigLoader, Region, SdkConfig};
use aws_credential_types::provider::SharedCredentialsProvider;
use aws_smithy_async::time::TimeSource;
use aws_smithy_runtime_api::client::http::SharedHttpClient;
use aws_smithy_runtime_api::client::orchestrator::HttpResponse;
use aws_smithy_runtime_api::client::result::SdkError;
use aws_smithy_types::error::metadata::ProvideErrorMetadata;
use aws_types::request_id::RequestId;
use chrono::{DateTime, TimeDelta, Utc};
use futures::future::BoxFuture;
use tidegate_base::setting::SettingError;
use tidegate_base::{Clock, Tenancy};
use tidegate_event::figure;
use tidegate_sink::{SinkError, SinkErrorKind};
use tokio::sync::OnceCell;

use crate::credentials::{CachedCredentials, StaticKeys};
use crate::failure::{FailedRequest, MAX_SKEW, secrets};
use crate::search::{Search, profile_name};
use crate::transport::{GuardedClient, PooledClient, Skew};
use crate::{AwsBuilder, AwsConfig, AwsFailure, Meaning, Operation};

/// The time for finding credentials, on top of the time limit of the request.
const CREDENTIALS_TIMEOUT: Duration = Duration::from_secs(15);

/// A connection to AWS. Clones share credentials, HTTP connections and the clock correction.
///
/// It reads and sends nothing before the first call of [`config`](Self::config).
#[derive(Clone)]
pub struct AwsConnection {
    inner: Arc<Inner>,
}

struct Inner {
    settings: AwsBuilder,
    keys: Option<StaticKeys>,
    sdk: OnceCell<Sdk>,
    skew: Skew,
    /// Set for the sink of a tenant.
    tenancy: Option<Tenancy>,
}

struct Sdk {
    config: SdkConfig,
    /// The credentials that the SDK found; `None` with configured keys.
    credentials: Option<CachedCredentials>,
    /// `in eu-west-1`, or `at` and the host of the endpoint.
    location: String,
}

impl AwsConnection {
    /// Returns a builder with default settings.
    pub fn builder() -> AwsBuilder {
        AwsBuilder::default()
    }

    /// Builds a connection from its settings.
    ///
    /// # Errors
    /// Those of [`AwsBuilder::build`].
    pub fn from_config(config: AwsConfig) -> Result<Self, SettingError> {
        config.builder().build()
    }

    pub(crate) fn new(settings: AwsBuilder, keys: Option<StaticKeys>) -> Self {
        Self {
            inner: Arc::new(Inner {
                settings,
                keys,
                sdk: OnceCell::new(),
                skew: Skew::default(),
                tenancy: Tenancy::current(),
            }),
        }
    }

    /// Returns the clock. Its [system time](Clock::system_time) is the one of signatures.
    pub fn clock(&self) -> &Arc<dyn Clock> {
        &self.inner.settings.clock
    }

    /// Returns the name of the place in a sink's destination: the configured region, else the host of the endpoint,
    /// else the profile, else `default`. It is available before the first request, and holds no secret. The endpoint
    /// does not count next to a region, as it is only another way to the same service.
    pub fn place(&self) -> String {
        let config = &self.inner.settings.config;
        let region = config.region.clone().or_else(|| {
            let variables = ["AWS_REGION", "AWS_DEFAULT_REGION"].into_iter();
            variables.filter_map(|name| std::env::var(name).ok()).find(|region| !region.is_empty())
        });
        let host = || config.authority().map(|authority| authority.to_string());
        let profile = || config.profile.as_ref().map(|profile| format!("profile:{profile}"));
        region.or_else(host).or_else(profile).unwrap_or_else(|| "default".to_owned())
    }

    /// Returns the region for messages; before the first call of [`config`](Self::config), the [place](Self::place).
    pub fn region(&self) -> String {
        let found = self.inner.sdk.get().and_then(|sdk| sdk.config.region());
        found.map_or_else(|| self.place(), ToString::to_string)
    }

    /// Returns the time by the service's clock if this machine's is [off](Self::skew), else by this machine's.
    pub fn now(&self) -> DateTime<Utc> {
        self.clock().system_time() + self.skew().unwrap_or_default()
    }

    /// Returns an [unproven](tidegate_sink::Probe::with_unproven) fact for a probe if this machine's clock is wrong.
    pub fn wrong_clock(&self) -> Option<String> {
        let skew = self.skew()?;
        let difference = figure::span(skew.abs());
        let direction = if skew > TimeDelta::zero() { "behind" } else { "ahead of" };
        Some(format!(
            "event times are correct (this machine's clock is {difference} {direction} AWS's; synchronise it with NTP)"
        ))
    }

    /// Returns how far the service's clock was ahead of this machine's in the last response, if that is too much for
    /// signatures (over 4 min). The SDK then signs with the service's time.
    pub fn skew(&self) -> Option<TimeDelta> {
        Some(self.inner.skew.get()).filter(|skew| skew.abs() > MAX_SKEW)
    }

    /// Returns the configuration for the SDK's clients. The first call may request the region from the machine's
    /// metadata.
    ///
    /// # Errors
    /// [`Misconfigured`](SinkErrorKind::Misconfigured) if no region is found. The next call searches again.
    pub async fn config(&self) -> Result<&SdkConfig, SinkError> {
        self.inner.sdk.get_or_try_init(|| self.load_boxed()).await.map(|sdk| &sdk.config)
    }

    /// Erases the type of the future. Otherwise each sink would compile the SDK's loader again.
    #[inline(never)]
    fn load_boxed(&self) -> BoxFuture<'_, Result<Sdk, SinkError>> {
        Box::pin(self.load())
    }

    async fn load(&self) -> Result<Sdk, SinkError> {
        let loaded = self.loader().load().await;
        let Some(region) = loaded.region().map(ToString::to_string) else {
            let context = "no AWS region found; set `region`, the variable AWS_REGION, or `region` in the AWS profile";
            return Err(SinkError::new(SinkErrorKind::Misconfigured, context));
        };
        let mut builder = loaded.clone().into_builder();
        let settings = &self.inner.settings;
        let credentials = self.inner.keys.is_none().then(|| {
            let search = || SharedCredentialsProvider::new(Search::new(&loaded, settings.config.profile.as_deref()));
            CachedCredentials::new(settings.credentials.clone().unwrap_or_else(search), Arc::clone(self.clock()))
        });
        if let Some(credentials) = &credentials {
            builder.set_credentials_provider(Some(SharedCredentialsProvider::new(credentials.clone())));
        }
        let host = self.inner.settings.config.authority();
        let location = host.map_or_else(|| format!("in {region}"), |host| format!("at {host}"));
        Ok(Sdk { config: builder.build(), credentials, location })
    }

    fn loader(&self) -> ConfigLoader {
        let AwsBuilder { config, clock, client, .. } = &self.inner.settings;
        let timeout = config.timeout();
        let timeouts = TimeoutConfig::builder()
            .connect_timeout(timeout * 2 / 3)
            .read_timeout(timeout)
            .operation_attempt_timeout(timeout)
            .operation_timeout(timeout + CREDENTIALS_TIMEOUT)
            .build();
        let client =
            client.clone().unwrap_or_else(|| SharedHttpClient::new(PooledClient::new(self.inner.tenancy.clone())));
        let clock = SdkClock(Arc::clone(clock));
        let mut loader = aws_config::defaults(BehaviorVersion::v2026_01_12())
            .profile_name(profile_name(config.profile.as_deref()))
            .retry_config(RetryConfig::disabled())
            .timeout_config(timeouts)
            // It would end slow requests after 5 s; the time limits above suffice.
            .stalled_stream_protection(StalledStreamProtectionConfig::disabled())
            .identity_cache(IdentityCache::no_cache())
            .time_source(clock.clone())
            .http_client(GuardedClient { client, clock, skew: self.inner.skew.clone() });
        if let Ok(name) = AppName::new("tidegate") {
            loader = loader.app_name(name);
        }
        if let Some(region) = &config.region {
            loader = loader.region(Region::new(region.clone()));
        }
        if let Some(endpoint) = &config.endpoint {
            loader = loader.endpoint_url(endpoint);
        }
        if let Some(keys) = &self.inner.keys {
            loader = loader.credentials_provider(keys.clone());
        }
        loader
    }

    /// Runs an operation: `send` sends one request with an SDK client made from [`config`](Self::config).
    ///
    /// If the credentials have expired or the signature is invalid, it sends the request once more at once, with new
    /// credentials and the service's time. It does the same if the service rejects cached credentials.
    ///
    /// # Errors
    /// If the request fails or the service refuses it.
    pub async fn call<T, E, F>(&self, operation: &Operation, mut send: impl FnMut() -> F) -> Result<T, AwsFailure>
    where
        F: Future<Output = Result<T, SdkError<E, HttpResponse>>>,
        E: ProvideErrorMetadata + std::error::Error + Send + Sync + 'static,
    {
        let credentials = || self.inner.sdk.get().and_then(|sdk| sdk.credentials.as_ref());
        let used = credentials().and_then(CachedCredentials::peek);
        let error = match send().await {
            Ok(output) => return Ok(output),
            Err(error) => error,
        };
        let failure = self.failure(operation, &error, false);
        // AWS reports a deleted key as unknown, and a revoked session as denied.
        let is_rejected = failure.status().is_some() && failure.error().kind() == SinkErrorKind::Unauthorized;
        let may_be_stale = is_rejected && credentials().is_some();
        if !may_be_stale && !matches!(failure.meaning(), Meaning::Expired | Meaning::Signature) {
            return Err(failure);
        }
        if let Some(credentials) = credentials() {
            credentials.invalidate(used.as_ref()).await;
        }
        send().await.map_err(|error| self.failure(operation, &error, true))
    }

    /// Runs an operation that writes, like [`call`](Self::call).
    ///
    /// The SDK accepts any response with status 200 and no body, such as a proxy's. Only those of AWS have a request
    /// ID.
    ///
    /// # Errors
    /// Those of `call`, and [`Unconfirmed`](SinkErrorKind::Unconfirmed) if the response has no request ID.
    pub async fn write<T, E, F>(&self, operation: &Operation, send: impl FnMut() -> F) -> Result<T, AwsFailure>
    where
        T: RequestId,
        F: Future<Output = Result<T, SdkError<E, HttpResponse>>>,
        E: ProvideErrorMetadata + std::error::Error + Send + Sync + 'static,
    {
        let output = self.call(operation, send).await?;
        if output.request_id().is_some() { Ok(output) } else { Err(AwsFailure::not_from_aws(operation)) }
    }

    fn failure<E>(&self, operation: &Operation, error: &SdkError<E, HttpResponse>, is_retry: bool) -> AwsFailure
    where
        E: ProvideErrorMetadata + std::error::Error + Send + Sync + 'static,
    {
        let sdk = self.inner.sdk.get();
        let found = sdk.and_then(|sdk| sdk.credentials.as_ref()?.peek());
        let request = FailedRequest {
            operation,
            location: sdk.map_or("", |sdk| sdk.location.as_str()),
            profile: self.inner.settings.config.profile.as_deref(),
            has_keys: self.inner.keys.is_some(),
            secrets: &secrets(self.inner.keys.as_ref(), found.as_ref()),
            now: self.clock().system_time(),
            is_retry,
        };
        request.classify(error)
    }
}

impl fmt::Debug for AwsConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AwsConnection").field("config", &self.inner.settings.config).finish_non_exhaustive()
    }
}

/// A clock for the SDK.
#[derive(Clone)]
pub(crate) struct SdkClock(pub(crate) Arc<dyn Clock>);

impl TimeSource for SdkClock {
    fn now(&self) -> SystemTime {
        self.0.system_time().into()
    }
}

impl fmt::Debug for SdkClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SdkClock")
    }
}

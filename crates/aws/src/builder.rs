use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use aws_credential_types::provider::{ProvideCredentials, SharedCredentialsProvider};
use aws_smithy_runtime_api::client::http::{HttpClient, SharedHttpClient};
use tidegate_base::setting::SettingError;
use tidegate_base::{Clock, Secret, SystemClock};

use crate::{AwsConfig, AwsConnection};

/// Builds an [`AwsConnection`] in code, from an [`AwsConfig`]. Defaults are listed there.
#[derive(Clone)]
pub struct AwsBuilder {
    pub(crate) config: AwsConfig,
    pub(crate) credentials: Option<SharedCredentialsProvider>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) client: Option<SharedHttpClient>,
}

impl Default for AwsBuilder {
    fn default() -> Self {
        Self { config: AwsConfig::default(), credentials: None, clock: Arc::new(SystemClock::new()), client: None }
    }
}

impl AwsBuilder {
    /// Sets the region, such as `eu-west-1`.
    pub fn with_region(mut self, region: impl Into<String>) -> Self {
        self.config.region = Some(region.into());
        self
    }

    /// Sets the URL of the service, such as a VPC endpoint or a mock. Signatures still contain the region.
    pub fn with_endpoint(mut self, url: impl Into<String>) -> Self {
        self.config.endpoint = Some(url.into());
        self
    }

    /// Uses credentials and region of a profile in the AWS configuration files.
    pub fn with_profile(mut self, name: impl Into<String>) -> Self {
        self.config.profile = Some(name.into());
        self
    }

    /// Signs requests with this access key. It is read for each request.
    pub fn with_keys(self, access_key_id: Secret, secret_access_key: Secret) -> Self {
        self.with_access_key_id(access_key_id).with_secret_access_key(secret_access_key)
    }

    /// Sets the ID of the access key.
    pub fn with_access_key_id(mut self, access_key_id: Secret) -> Self {
        self.config.access_key_id = Some(access_key_id);
        self
    }

    /// Sets the secret access key.
    pub fn with_secret_access_key(mut self, secret_access_key: Secret) -> Self {
        self.config.secret_access_key = Some(secret_access_key);
        self
    }

    /// Sets the session token of a temporary access key.
    pub fn with_session_token(mut self, token: Secret) -> Self {
        self.config.session_token = Some(token);
        self
    }

    /// Uses a custom source of credentials instead of the SDK's. They are cached like those.
    pub fn with_credentials(mut self, credentials: impl ProvideCredentials + 'static) -> Self {
        self.credentials = Some(SharedCredentialsProvider::new(credentials));
        self
    }

    /// Sets the time limit of a request, up to 30 s. Connecting may take two thirds of it, and at most 5 s.
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.config.timeout = Some(timeout);
        self
    }

    /// Allows plain HTTP to other machines. Anyone on the network path can then read the data, but not change it, as
    /// requests are signed.
    pub fn with_http_allowed(mut self) -> Self {
        self.config.allow_http = true;
        self
    }

    /// Sets the clock for signatures.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Arc::new(clock);
        self
    }

    /// Replaces the HTTP client, for tests and benchmarks.
    pub fn with_http_client(mut self, client: impl HttpClient + 'static) -> Self {
        self.client = Some(SharedHttpClient::new(client));
        self
    }

    /// Builds the connection. It reads and sends nothing before its first use.
    ///
    /// # Errors
    /// [`Missing`](tidegate_base::setting::SettingErrorKind::Missing) if half of an access key is set,
    /// [`Conflict`](tidegate_base::setting::SettingErrorKind::Conflict) if a profile is combined with a key, and
    /// [`Invalid`](tidegate_base::setting::SettingErrorKind::Invalid) if the region, the endpoint or the time limit is.
    pub fn build(self) -> Result<AwsConnection, SettingError> {
        let keys = self.config.check()?;
        Ok(AwsConnection::new(self, keys))
    }
}

impl fmt::Debug for AwsBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AwsBuilder").field("config", &self.config).finish_non_exhaustive()
    }
}

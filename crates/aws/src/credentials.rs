use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use aws_credential_types::Credentials;
use aws_credential_types::provider::error::CredentialsError;
use aws_credential_types::provider::{self, ProvideCredentials, SharedCredentialsProvider, future};
use tidegate_base::{Clock, Secret};
use tokio::sync::Mutex;

/// The time before they expire at which credentials are replaced.
const RENEWAL_MARGIN: Duration = Duration::from_mins(1);
/// The time until the next search, for credentials without an expiry time and after a failed renewal.
const SEARCH_INTERVAL: Duration = Duration::from_mins(1);
/// The time limit for the SDK's search. A machine's metadata service responds in milliseconds, or never.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(10);

/// A configured access key. It is read for each request, so that a changed file needs no restart.
#[derive(Debug, Clone)]
pub(crate) struct StaticKeys {
    pub(crate) access_key_id: Secret,
    pub(crate) secret_access_key: Secret,
    pub(crate) session_token: Option<Secret>,
}

impl StaticKeys {
    fn read(&self) -> provider::Result {
        let reveal = |secret: &Secret| {
            secret.reveal().map(|text| text.trim().to_owned()).map_err(CredentialsError::invalid_configuration)
        };
        let token = self.session_token.as_ref().map(reveal).transpose()?;
        let (id, secret) = (reveal(&self.access_key_id)?, reveal(&self.secret_access_key)?);
        Ok(Credentials::new(id, secret, token, None, "the configuration"))
    }
}

impl ProvideCredentials for StaticKeys {
    fn provide_credentials<'a>(&'a self) -> future::ProvideCredentials<'a>
    where
        Self: 'a,
    {
        future::ProvideCredentials::ready(self.read())
    }
}

/// A cache for the credentials that the SDK finds. The SDK's own cache cannot be invalidated when a service reports
/// them as expired.
#[derive(Clone)]
pub(crate) struct CachedCredentials {
    source: SharedCredentialsProvider,
    clock: Arc<dyn Clock>,
    /// The credentials, and the time of their renewal.
    cached: Arc<Mutex<Option<(Credentials, SystemTime)>>>,
}

impl CachedCredentials {
    pub(crate) fn new(source: SharedCredentialsProvider, clock: Arc<dyn Clock>) -> Self {
        Self { source, clock, cached: Arc::default() }
    }

    /// Drops the cached credentials, unless another request has replaced those that were `used` already.
    pub(crate) async fn invalidate(&self, used: Option<&Credentials>) {
        let mut cached = self.cached.lock().await;
        if used.is_none() || cached.as_ref().map(|(credentials, _)| credentials) == used {
            *cached = None;
        }
    }

    /// Returns the cached credentials, unless they are being replaced.
    pub(crate) fn peek(&self) -> Option<Credentials> {
        self.cached.try_lock().ok().and_then(|cached| cached.clone()).map(|(credentials, _)| credentials)
    }

    async fn credentials(&self) -> provider::Result {
        let mut cached = self.cached.lock().await;
        let now = || SystemTime::from(self.clock.system_time());
        if let Some((credentials, _)) = cached.as_ref().filter(|(_, renewal)| now() < *renewal) {
            return Ok(credentials.clone());
        }
        let found = tokio::time::timeout(SEARCH_TIMEOUT, self.source.provide_credentials())
            .await
            .unwrap_or_else(|_| Err(CredentialsError::provider_timed_out(SEARCH_TIMEOUT)));
        let next = now() + SEARCH_INTERVAL;
        let (renewal, credentials) = match found {
            Ok(new) => (new.expiry().and_then(|end| end.checked_sub(RENEWAL_MARGIN)).unwrap_or(next), new),
            Err(error) => {
                let valid = cached.take().filter(|(old, _)| old.expiry().is_none_or(|end| now() < end));
                let (old, _) = valid.ok_or(error)?;
                (old.expiry().map_or(next, |end| end.min(next)), old)
            }
        };
        *cached = Some((credentials.clone(), renewal));
        Ok(credentials)
    }
}

impl ProvideCredentials for CachedCredentials {
    fn provide_credentials<'a>(&'a self) -> future::ProvideCredentials<'a>
    where
        Self: 'a,
    {
        future::ProvideCredentials::new(self.credentials())
    }
}

impl fmt::Debug for CachedCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CachedCredentials")
    }
}

#[cfg(test)]
mod tests;

//! Finds credentials in the order of the AWS CLI.
//!
//! The SDK's default chain reads the profile files only once, prefers the environment to a named profile, and uses the
//! machine's role if that profile does not exist.

use std::env;
use std::sync::atomic::{AtomicBool, Ordering};

use aws_config::default_provider::use_fips::use_fips_provider;
use aws_config::ecs::EcsCredentialsProvider;
use aws_config::environment::credentials::EnvironmentVariableCredentialsProvider;
use aws_config::imds::credentials::ImdsCredentialsProvider;
use aws_config::meta::credentials::CredentialsProviderChain;
use aws_config::profile::{self, ProfileFileCredentialsProvider, ProfileSet};
use aws_config::provider_config::ProviderConfig;
use aws_config::retry::RetryConfig;
use aws_config::web_identity_token::WebIdentityTokenCredentialsProvider;
use aws_config::{SdkConfig, imds};
use aws_credential_types::Credentials;
use aws_credential_types::provider::error::CredentialsError;
use aws_credential_types::provider::{self, ProvideCredentials, future};
use aws_types::os_shim_internal::{Env, Fs};
use tokio::sync::OnceCell;

/// Returns the name of the profile to use.
pub(crate) fn profile_name(configured: Option<&str>) -> String {
    let inherited = || variable("AWS_PROFILE").or_else(|| variable("AWS_DEFAULT_PROFILE"));
    configured.map(str::to_owned).or_else(inherited).unwrap_or_else(|| "default".to_owned())
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// The sources of credentials. Each search reads the files again.
#[derive(Debug)]
pub(crate) struct Search {
    config: ProviderConfig,
    profile: String,
    uses_environment: bool,
    /// A file is empty while a program rewrites it. The machine's role may belong to another account.
    profile_had_credentials: AtomicBool,
    /// The roles of the container and the machine. The latter keeps its credentials during an outage of the metadata.
    roles: OnceCell<CredentialsProviderChain>,
}

impl Search {
    pub(crate) fn new(sdk: &SdkConfig, profile: Option<&str>) -> Self {
        let mut config = ProviderConfig::without_region()
            .with_region(sdk.region().cloned())
            .with_behavior_version(sdk.behavior_version())
            .with_use_fips(sdk.use_fips())
            .with_use_dual_stack(sdk.use_dual_stack())
            .with_time_source(sdk.time_source().unwrap_or_default())
            .with_retry_config(RetryConfig::disabled());
        if let Some(client) = sdk.http_client() {
            config = config.with_http_client(client);
        }
        if let Some(timeouts) = sdk.timeout_config() {
            config = config.with_timeout_config(timeouts.clone());
        }
        Self {
            config,
            profile: profile_name(profile),
            uses_environment: profile.is_none(),
            profile_had_credentials: AtomicBool::new(false),
            roles: OnceCell::new(),
        }
    }

    async fn credentials(&self) -> provider::Result {
        if self.uses_environment {
            let result = EnvironmentVariableCredentialsProvider::new().provide_credentials().await;
            if !is_absent(&result) {
                return result;
            }
        }
        let profiles = self.read_files(true).await?;
        let has_role = profiles.get("role_arn").is_some();
        if self.uses_environment && !has_role && variable("AWS_WEB_IDENTITY_TOKEN_FILE").is_some() {
            // The provider only finds a profile's endpoint for STS after another call has parsed the files.
            use_fips_provider(&self.config).await;
            let source = WebIdentityTokenCredentialsProvider::builder().configure(&self.config).build();
            let result = source.provide_credentials().await;
            if !is_absent(&result) {
                return result;
            }
        }
        if self.profile != "default" && profiles.get_profile(&self.profile).is_none() {
            return Err(self.invalid_profile("does not exist"));
        }
        let result = self.profile_credentials(has_role).await;
        if !is_absent(&result) {
            self.profile_had_credentials.fetch_or(result.is_ok(), Ordering::Relaxed);
            return result;
        }
        if has_role {
            return result.map_err(CredentialsError::invalid_configuration);
        }
        if self.profile_had_credentials.load(Ordering::Relaxed) {
            return Err(self.invalid_profile("no longer has credentials"));
        }
        let roles = self.roles.get_or_try_init(|| std::future::ready(self.role_chain(&profiles))).await?;
        roles.provide_credentials().await
    }

    async fn profile_credentials(&self, has_role: bool) -> provider::Result {
        if !has_role {
            // The SDK would prefer `credential_process` to these keys.
            let file = self.read_files(false).await?;
            let get = |key: &str| file.get(key).filter(|value| !value.is_empty()).map(str::to_owned);
            if let (Some(id), Some(secret)) = (get("aws_access_key_id"), get("aws_secret_access_key")) {
                let token = get("aws_session_token").or_else(|| get("aws_security_token"));
                return Ok(Credentials::new(id, secret, token, None, "the credentials file"));
            }
        }
        // Setting the name discards the files that `config` has cached.
        let source =
            ProfileFileCredentialsProvider::builder().configure(&self.config).profile_name(&self.profile).build();
        source.provide_credentials().await
    }

    #[allow(deprecated, reason = "the new name is in `aws-runtime`, which is internal to the SDK")]
    async fn read_files(&self, with_config_file: bool) -> Result<ProfileSet, CredentialsError> {
        let files = if with_config_file {
            profile::profile_file::ProfileFiles::default()
        } else {
            profile::profile_file::ProfileFiles::builder().include_default_credentials_file(true).build()
        };
        let profiles = profile::load(&Fs::real(), &Env::real(), &files, Some(self.profile.clone().into())).await;
        profiles.map_err(CredentialsError::invalid_configuration)
    }

    fn role_chain(&self, profiles: &ProfileSet) -> Result<CredentialsProviderChain, CredentialsError> {
        // A `ProviderConfig` cannot select a profile, so the client would ignore these settings.
        let setting = |key: &str| {
            variable(&format!("AWS_{}", key.to_ascii_uppercase())).or_else(|| profiles.get(key).map(str::to_owned))
        };
        let mut client = imds::Client::builder().configure(&self.config);
        if let Some(endpoint) = setting("ec2_metadata_service_endpoint") {
            client = client.endpoint(endpoint).map_err(CredentialsError::invalid_configuration)?;
        }
        if let Some(mode) = setting("ec2_metadata_service_endpoint_mode") {
            let mode = mode.parse::<imds::client::EndpointMode>().map_err(CredentialsError::invalid_configuration)?;
            client = client.endpoint_mode(mode);
        }
        let container = EcsCredentialsProvider::builder().configure(&self.config).build();
        let machine = ImdsCredentialsProvider::builder().configure(&self.config).imds_client(client.build()).build();
        Ok(CredentialsProviderChain::first_try("EcsContainer", container).or_else("Ec2InstanceMetadata", machine))
    }

    fn invalid_profile(&self, problem: &str) -> CredentialsError {
        let keys = variable("AWS_SHARED_CREDENTIALS_FILE").unwrap_or_else(|| "~/.aws/credentials".to_owned());
        let config = variable("AWS_CONFIG_FILE").unwrap_or_else(|| "~/.aws/config".to_owned());
        CredentialsError::invalid_configuration(format!(
            "the profile `{}` {problem}; check {keys} and {config}",
            self.profile
        ))
    }
}

/// Whether a source is not set up. Any other error ends the search.
fn is_absent(result: &provider::Result) -> bool {
    matches!(result, Err(CredentialsError::CredentialsNotLoaded(_)))
}

impl ProvideCredentials for Search {
    fn provide_credentials<'a>(&'a self) -> future::ProvideCredentials<'a>
    where
        Self: 'a,
    {
        future::ProvideCredentials::new(self.credentials())
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests;

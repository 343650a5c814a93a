use std::fmt;
use std::time::Duration;

use http::Uri;
use http::uri::Authority;
use tidegate_base::Secret;
use tidegate_base::setting::{SettingError, SettingErrorKind};
use tidegate_http::{has_invalid_port, is_loopback};

use crate::AwsBuilder;
use crate::credentials::StaticKeys;

pub(crate) const TIMEOUT: Duration = Duration::from_secs(15);
/// A delivery may take several requests, and must end within two minutes.
const MAX_TIMEOUT: Duration = Duration::from_secs(30);

/// Settings of a connection to AWS, as in a configuration file. All are optional.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct AwsConfig {
    /// The region, such as `eu-west-1`. Default: `AWS_REGION`, the profile, then the machine's metadata.
    pub region: Option<String>,
    /// The URL of the service, such as a VPC endpoint or a mock. Default: AWS's own for the region.
    pub endpoint: Option<String>,
    /// The profile of the AWS configuration files that holds credentials and region. Default: `AWS_PROFILE`, then
    /// `default`.
    pub profile: Option<String>,
    /// The ID of the access key. Default: the credentials that the SDK finds.
    pub access_key_id: Option<Secret>,
    /// The secret access key.
    pub secret_access_key: Option<Secret>,
    /// The session token of a temporary key.
    pub session_token: Option<Secret>,
    /// The time limit of a request, up to 30 s. Default: 15 s.
    pub timeout: Option<Duration>,
    /// Allows plain HTTP to other machines. Default: no.
    pub allow_http: bool,
}

/// Defines the table of a sink in a configuration file: the keys of the sink, and those of [`AwsConfig`]. The calling
/// crate needs `serde` and `tidegate-base`.
///
/// It is a macro because with `#[serde(flatten)]` unknown keys would not be errors.
#[macro_export]
macro_rules! aws_keys {
    (struct $name:ident { $($key:ident: $type:ty,)* }) => {
        #[derive(Default, ::serde::Deserialize)]
        #[serde(default)]
        struct $name {
            $($key: $type,)*
            region: Option<String>,
            endpoint: Option<String>,
            profile: Option<String>,
            access_key_id: Option<::tidegate_base::Secret>,
            secret_access_key: Option<::tidegate_base::Secret>,
            session_token: Option<::tidegate_base::Secret>,
            #[serde(deserialize_with = "::tidegate_base::setting::duration")]
            timeout: Option<::std::time::Duration>,
            allow_http: bool,
        }

        impl $name {
            fn take_aws(&mut self) -> $crate::AwsConfig {
                $crate::AwsConfig {
                    region: self.region.take(),
                    endpoint: self.endpoint.take(),
                    profile: self.profile.take(),
                    access_key_id: self.access_key_id.take(),
                    secret_access_key: self.secret_access_key.take(),
                    session_token: self.session_token.take(),
                    timeout: self.timeout,
                    allow_http: self.allow_http,
                }
            }
        }
    };
}

impl AwsConfig {
    /// Returns a builder with these settings.
    pub fn builder(self) -> AwsBuilder {
        AwsBuilder { config: self, ..AwsBuilder::default() }
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.timeout.unwrap_or(TIMEOUT)
    }

    /// Returns the host and port of the endpoint.
    pub(crate) fn authority(&self) -> Option<Authority> {
        self.endpoint.as_ref()?.parse::<Uri>().ok()?.into_parts().authority
    }

    /// Checks all settings, and returns the access key if one is set.
    pub(crate) fn check(&self) -> Result<Option<StaticKeys>, SettingError> {
        if let Some(region) = self.region.as_deref().filter(|region| !is_region(region)) {
            let message = format!("`region` is {region:?}; it must be the name of a region, such as \"eu-west-1\"");
            return Err(SettingError::new(SettingErrorKind::Invalid, "region", message));
        }
        if let Some(endpoint) = &self.endpoint {
            check_endpoint(endpoint, self.allow_http)
                .map_err(|message| SettingError::new(SettingErrorKind::Invalid, "endpoint", message))?;
        }
        let timeout = self.timeout();
        if timeout.is_zero() || timeout > MAX_TIMEOUT {
            let (timeout, max) = (timeout.as_secs_f64(), MAX_TIMEOUT.as_secs());
            let message = format!("`timeout` is {timeout} s; it must be over 0 s and at most {max} s");
            return Err(SettingError::new(SettingErrorKind::Invalid, "timeout", message));
        }
        let keys = self.keys()?;
        if keys.is_some() && self.profile.is_some() {
            let message = "`profile` and `access_key_id` are both set; keep one of them";
            return Err(SettingError::new(SettingErrorKind::Conflict, "profile", message));
        }
        Ok(keys)
    }

    fn keys(&self) -> Result<Option<StaticKeys>, SettingError> {
        let missing = |key, present| {
            let message = format!("`{key}` is missing; set it, or remove `{present}`");
            Err(SettingError::new(SettingErrorKind::Missing, key, message))
        };
        match (&self.access_key_id, &self.secret_access_key, &self.session_token) {
            (Some(id), Some(secret), token) => Ok(Some(StaticKeys {
                access_key_id: id.clone(),
                secret_access_key: secret.clone(),
                session_token: token.clone(),
            })),
            (Some(_), None, _) => missing("secret_access_key", "access_key_id"),
            (None, Some(_), _) => missing("access_key_id", "secret_access_key"),
            (None, None, Some(_)) => missing("access_key_id", "session_token"),
            (None, None, None) => Ok(None),
        }
    }
}

/// The region becomes part of a host name.
fn is_region(region: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    !region.is_empty() && region.len() < 64 && region.bytes().all(plain) && !region.starts_with('-')
}

fn check_endpoint(endpoint: &str, allow_http: bool) -> Result<(), &'static str> {
    let uri = endpoint.parse::<Uri>().unwrap_or_default();
    let (Some(scheme), Some(authority)) = (uri.scheme_str(), uri.authority()) else {
        return Err("`endpoint` is not a URL; it must be like \"https://vpce-1.logs.eu-west-1.vpce.amazonaws.com\"");
    };
    if authority.as_str().contains('@') {
        return Err("`endpoint` contains a user name or password, which AWS does not use; remove it");
    }
    if has_invalid_port(authority) {
        return Err("`endpoint` has an invalid port; it must be 1 to 65535, or absent");
    }
    match scheme {
        "https" => Ok(()),
        "http" if allow_http || is_loopback(authority.host()) => Ok(()),
        "http" => {
            Err("`endpoint` is plain HTTP to another machine, which anyone on the network can read; use https, or \
                       set `allow_http = true`")
        }
        _ => Err("`endpoint` must begin with https:// or http://"),
    }
}

/// Of the endpoint only the host is shown: the rest may hold a secret.
impl fmt::Debug for AwsConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AwsConfig")
            .field("region", &self.region)
            .field("endpoint", &self.authority().as_ref().map(Authority::host))
            .field("profile", &self.profile)
            .field("access_key_id", &self.access_key_id)
            .field("secret_access_key", &self.secret_access_key)
            .field("session_token", &self.session_token)
            .field("timeout", &self.timeout)
            .field("allow_http", &self.allow_http)
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::AwsConnection;

    const SECRET: &str = "s3cret/wJalrXUtnFEMI";

    fn valid() -> AwsConfig {
        AwsConfig {
            region: Some("eu-west-1".to_owned()),
            access_key_id: Some(Secret::literal("AKIDEXAMPLE")),
            secret_access_key: Some(Secret::literal(SECRET)),
            ..AwsConfig::default()
        }
    }

    fn error(config: AwsConfig) -> (SettingErrorKind, &'static str) {
        let error = AwsConnection::from_config(config).expect_err("an invalid setting");
        assert!(!format!("{error} {error:?}").contains("s3cret"), "{error:?}");
        (error.kind(), error.key())
    }

    #[test]
    fn rejects_invalid_settings() {
        use SettingErrorKind::{Conflict, Invalid, Missing};
        for region in ["", "EU West", "eu-west-1.evil.example/", "-eu", "ü"] {
            assert_eq!(
                error(AwsConfig { region: Some(region.to_owned()), ..valid() }),
                (Invalid, "region"),
                "{region}"
            );
        }
        for endpoint in [
            "",
            "logs.example.com",
            "ftp://a.example",
            "http://a.example",
            "https://u:s3cret@a.example",
            "/x",
            "https://a.example:",
            "https://a.example:0",
        ] {
            let config = AwsConfig { endpoint: Some(endpoint.to_owned()), ..valid() };
            assert_eq!(error(config), (Invalid, "endpoint"), "{endpoint}");
        }
        assert_eq!(error(AwsConfig { secret_access_key: None, ..valid() }), (Missing, "secret_access_key"));
        assert_eq!(error(AwsConfig { access_key_id: None, ..valid() }), (Missing, "access_key_id"));
        let token = AwsConfig { session_token: Some(Secret::literal(SECRET)), ..AwsConfig::default() };
        assert_eq!(error(token), (Missing, "access_key_id"));
        assert_eq!(error(AwsConfig { profile: Some("work".to_owned()), ..valid() }), (Conflict, "profile"));
        for timeout in [Duration::ZERO, Duration::from_secs(31)] {
            assert_eq!(error(AwsConfig { timeout: Some(timeout), ..valid() }), (Invalid, "timeout"));
        }
    }

    #[test]
    fn allows_plain_http_to_this_machine_or_if_configured() {
        for endpoint in ["http://localhost:5000", "http://127.0.0.1:5000/", "http://[::1]:5000", "https://a.example"] {
            assert!(AwsConnection::from_config(AwsConfig { endpoint: Some(endpoint.to_owned()), ..valid() }).is_ok());
        }
        let remote = AwsConfig { endpoint: Some("http://moto:5000".to_owned()), allow_http: true, ..valid() };
        assert_eq!(AwsConnection::from_config(remote).expect("allowed").place(), "eu-west-1");
    }

    #[test]
    fn debug_output_shows_the_settings_without_secrets() {
        let config = AwsConfig {
            endpoint: Some("https://vpce.example.com/s3cret".to_owned()),
            session_token: Some(Secret::from_env("TOKEN")),
            timeout: Some(Duration::from_secs(3)),
            allow_http: true,
            ..valid()
        };
        for shown in [
            format!("{config:?}"),
            format!("{:?}", config.clone().builder()),
            format!("{:?}", AwsConnection::from_config(config)),
        ] {
            for part in ["eu-west-1", "vpce.example.com", "env TOKEN", "3s", "allow_http: true"] {
                assert!(shown.contains(part), "{part} is not in {shown}");
            }
            assert!(!shown.contains("s3cret"), "{shown}");
        }
    }

    #[test]
    fn place_is_the_region_else_the_host_else_the_profile() {
        let place = |builder: AwsBuilder| builder.build().expect("a connection").place();
        let profile = || AwsBuilder::default().with_profile("work");
        assert_eq!(place(profile().with_endpoint("https://logs.example:8443").with_region("eu-west-1")), "eu-west-1");
        // These variables would take precedence.
        if std::env::var_os("AWS_REGION").or(std::env::var_os("AWS_DEFAULT_REGION")).is_none() {
            assert_eq!(place(profile().with_endpoint("https://logs.example:8443")), "logs.example:8443");
            assert_eq!(place(profile()), "profile:work");
            assert_eq!(place(AwsBuilder::default()), "default");
        }
    }
}

//! Types of secrets in a configuration.

use serde::de::{Deserialize, Deserializer};
pub(crate) use tidegate_base::setting::marker::TEXT_OR_OTHER;
use tidegate_base::{Secret, setting};

/// A secret in a configuration: `"literal"`, `{ env = "NAME" }` or `{ file = "path" }`.
///
/// A relative path starts in the folder of the configuration file. A secret that is missing, empty, unreadable or longer
/// than one line is a configuration error. The secret is read again at each use, which picks up changes. No message
/// contains its value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretConfig(Secret);

impl SecretConfig {
    /// Returns the secret.
    pub fn get(&self) -> &Secret {
        &self.0
    }
}

impl From<Secret> for SecretConfig {
    fn from(secret: Secret) -> Self {
        Self(secret)
    }
}

impl From<SecretConfig> for Secret {
    fn from(config: SecretConfig) -> Self {
        config.0
    }
}

/// One secret or a list, such as the old and the new one during a rotation.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SecretsConfig(Vec<SecretConfig>);

impl SecretsConfig {
    /// Iterates over the secrets.
    pub fn iter(&self) -> impl Iterator<Item = &Secret> {
        self.0.iter().map(SecretConfig::get)
    }
}

impl From<SecretsConfig> for Vec<Secret> {
    fn from(config: SecretsConfig) -> Self {
        config.0.into_iter().map(Secret::from).collect()
    }
}

impl<'de> Deserialize<'de> for SecretConfig {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Secret::deserialize(deserializer).map(Self)
    }
}

impl<'de> Deserialize<'de> for SecretsConfig {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let secrets = setting::secrets(deserializer)?;
        Ok(Self(secrets.into_iter().map(SecretConfig).collect()))
    }
}

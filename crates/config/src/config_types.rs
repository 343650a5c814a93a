//! Types of secrets and paths in a configuration.

use std::fmt;
use std::path::{Path, PathBuf};

use serde::de::{Deserialize, Deserializer, Error, Visitor};
use tidegate_base::{Secret, setting};

/// The newtype name of [`PathConfig`], which the reader treats specially.
pub(crate) const PATH: &str = "$tidegate::Path";
/// The newtype name of the types that accept text next to other forms, and no table. The reader resolves `env` for them.
pub(crate) const TEXT_OR_OTHER: &str = "$tidegate::TextOrOther";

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

/// A path in a configuration file. A relative path starts in the folder of that file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PathConfig(PathBuf);

impl PathConfig {
    /// Returns the path, joined to the folder of the configuration file.
    pub fn get(&self) -> &Path {
        &self.0
    }
}

impl From<PathBuf> for PathConfig {
    fn from(path: PathBuf) -> Self {
        Self(path)
    }
}

impl From<PathConfig> for PathBuf {
    fn from(config: PathConfig) -> Self {
        config.0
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

struct PathVisitor;

impl<'de> Visitor<'de> for PathVisitor {
    type Value = PathConfig;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a path in quotes")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<PathConfig, E> {
        Ok(PathConfig(text.into()))
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<PathConfig, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<'de> Deserialize<'de> for PathConfig {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(PATH, PathVisitor)
    }
}

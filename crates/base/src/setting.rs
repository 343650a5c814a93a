//! Building blocks for the settings type of a sink: serde helpers and one error type.
//!
//! For a file, use a [`PathConfig`]. For a table whose values may be secret, such as headers, use a
//! `BTreeMap<String, Secret>`: each value is text, `{ env = "NAME" }` or `{ file = "path" }`, and is never printed.
//!
//! ```
//! use std::time::Duration;
//!
//! use serde::Deserialize;
//! use tidegate_base::{Secret, setting};
//!
//! #[derive(Default, Deserialize)]
//! #[serde(default)]
//! struct PagerConfig {
//!     token: Option<Secret>,
//!     #[serde(deserialize_with = "setting::duration")]
//!     timeout: Option<Duration>,
//! }
//!
//! let config: PagerConfig = serde_json::from_str(r#"{ "token": { "env": "PAGER_TOKEN" }, "timeout": "30s" }"#)?;
//! assert_eq!(config.timeout, Some(Duration::from_secs(30)));
//! # Ok::<(), serde_json::Error>(())
//! ```

use std::error::Error;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};

use crate::Secret;
use crate::author::Author;
use crate::units::{parse_duration, parse_size};

/// Names of the newtypes below. A deserializer may treat them specially, as `tidegate-config` does to resolve paths.
#[doc(hidden)]
pub mod marker {
    pub const DURATION: &str = "$tidegate::Duration";
    pub const SIZE: &str = "$tidegate::Size";
    pub const PATH: &str = "$tidegate::Path";
    pub const SECRET: &str = "$tidegate::Secret";
    pub const SECRET_OR_OTHER: &str = "$tidegate::SecretOrOther";
    pub const SECRETS: &str = "$tidegate::Secrets";
    /// A type that accepts text next to other forms, and no table. The reader resolves `env` for it.
    pub const TEXT_OR_OTHER: &str = "$tidegate::TextOrOther";
}

/// An invalid setting of a sink. The message holds no secret.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub struct SettingError {
    kind: SettingErrorKind,
    key: &'static str,
    message: String,
    #[source]
    source: Option<Arc<dyn Error + Send + Sync>>,
}

/// The kinds of [`SettingError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum SettingErrorKind {
    /// A required setting is missing.
    Missing,
    /// Two settings exclude each other.
    Conflict,
    /// A setting has an invalid value.
    Invalid,
}

/// Ignores the source, which cannot be compared.
impl PartialEq for SettingError {
    fn eq(&self, other: &Self) -> bool {
        (self.kind, self.key, &self.message) == (other.kind, other.key, &other.message)
    }
}

impl Eq for SettingError {}

impl SettingError {
    /// Creates an error about the setting `key`.
    pub fn new(kind: SettingErrorKind, key: &'static str, message: impl Into<String>) -> Self {
        Self { kind, key, message: message.into(), source: None }
    }

    /// Adds the underlying error.
    pub fn with_source(mut self, source: impl Error + Send + Sync + 'static) -> Self {
        self.source = Some(Arc::new(source));
        self
    }

    /// Returns the kind of error.
    pub fn kind(&self) -> SettingErrorKind {
        self.kind
    }

    /// Returns the name of the setting, as in a configuration file.
    pub fn key(&self) -> &'static str {
        self.key
    }
}

/// A duration in a configuration, such as `"500ms"`, `"30s"`, `"5m"`, `"1h30m"` or `"2d"`. See [`parse_duration`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DurationConfig(Duration);

impl DurationConfig {
    /// Returns the duration.
    pub fn get(self) -> Duration {
        self.0
    }
}

impl From<DurationConfig> for Duration {
    fn from(config: DurationConfig) -> Self {
        config.0
    }
}

/// A number of bytes in a configuration, such as `"512B"`, `"64MiB"` or `"1GB"`. See [`parse_size`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SizeConfig(u64);

impl SizeConfig {
    /// Returns the number of bytes.
    pub fn bytes(self) -> u64 {
        self.0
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

/// Deserializes an optional duration, for `#[serde(deserialize_with = "…")]`.
///
/// # Errors
/// If the value is not a valid duration.
pub fn duration<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    Ok(Option::<DurationConfig>::deserialize(deserializer)?.map(DurationConfig::get))
}

/// Deserializes an optional size in bytes, for `#[serde(deserialize_with = "…")]`.
///
/// # Errors
/// If the value is not a valid size.
pub fn size<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<usize>, D::Error> {
    let size = Option::<SizeConfig>::deserialize(deserializer)?;
    Ok(size.map(|size| usize::try_from(size.bytes()).unwrap_or(usize::MAX)))
}

/// Deserializes a setting that is text or another scalar. A configuration file can also name a variable with the text.
///
/// `visitor` receives the text, or a deserializer in `visit_newtype_struct`.
///
/// # Errors
/// If the variable is not set, or `visitor` refuses the value.
pub fn text_or_other<'de, D: Deserializer<'de>, V: Visitor<'de>>(
    deserializer: D,
    visitor: V,
) -> Result<V::Value, D::Error> {
    deserializer.deserialize_newtype_struct(marker::TEXT_OR_OTHER, visitor)
}

/// Deserializes a setting that is any value, or a reference to a secret such as `{ file = "token" }`.
///
/// `visitor` receives a reference as a map, from which a [`Secret`] deserializes. For other values, it receives a
/// deserializer in `visit_newtype_struct`.
///
/// # Errors
/// If the reference is invalid, or `visitor` refuses the value.
pub fn secret_or_other<'de, D: Deserializer<'de>, V: Visitor<'de>>(
    deserializer: D,
    visitor: V,
) -> Result<V::Value, D::Error> {
    deserializer.deserialize_newtype_struct(marker::SECRET_OR_OTHER, visitor)
}

/// Deserializes one secret or a list of them, for `#[serde(deserialize_with = "…")]`.
///
/// # Errors
/// If a value is not a valid secret.
pub fn secrets<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Secret>, D::Error> {
    deserializer.deserialize_newtype_struct(marker::SECRETS, SecretsVisitor)
}

/// Parses text with a function, under the name of a newtype.
struct TextVisitor<T> {
    expected: &'static str,
    parse: fn(&str) -> Result<T, String>,
}

impl<'de, T> Visitor<'de> for TextVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.expected)
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<T, E> {
        (self.parse)(text).map_err(E::custom)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<T, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<'de> Deserialize<'de> for DurationConfig {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let visitor = TextVisitor {
            expected: "a duration in quotes, such as \"30s\"",
            parse: |text| parse_duration(text).map(Self),
        };
        deserializer.deserialize_newtype_struct(marker::DURATION, visitor)
    }
}

impl<'de> Deserialize<'de> for SizeConfig {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let visitor =
            TextVisitor { expected: "a size in quotes, such as \"64MiB\"", parse: |text| parse_size(text).map(Self) };
        deserializer.deserialize_newtype_struct(marker::SIZE, visitor)
    }
}

impl<'de> Deserialize<'de> for PathConfig {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Author::current() {
            Author::Tenant(_) => return Err(D::Error::custom("a path is not allowed; remove the key")),
            author @ (Author::Stranger | Author::OtherAgent) => {
                return Err(D::Error::custom(format_args!("a path is not allowed: {}", author.refusal())));
            }
            _ => {}
        }
        let visitor = TextVisitor { expected: "a path in quotes", parse: |text| Ok(Self(text.into())) };
        deserializer.deserialize_newtype_struct(marker::PATH, visitor)
    }
}

/// The valid forms of a secret, for error messages.
#[doc(hidden)]
pub const SECRET_FORMS: &str = "a secret: text in quotes, { env = \"NAME\" } or { file = \"path\" }";

struct SecretVisitor;

impl<'de> Visitor<'de> for SecretVisitor {
    type Value = Secret;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(SECRET_FORMS)
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Secret, E> {
        Ok(Secret::literal(text))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Secret, A::Error> {
        let entry: Option<(String, String)> = map.next_entry()?;
        let secret = match entry {
            Some((key, name)) if key == "env" => Secret::from_env(name),
            Some((key, path)) if key == "file" => Secret::from_file(path),
            _ => return Err(A::Error::custom(format_args!("expected {SECRET_FORMS}"))),
        };
        match map.next_key::<String>()? {
            None => Ok(secret),
            Some(_) => Err(A::Error::custom("expected either `env` or `file`, not both")),
        }
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<Secret, D::Error> {
        deserializer.deserialize_any(self)
    }
}

/// Accepts `"literal"`, `{ env = "NAME" }` and `{ file = "path" }`.
///
/// **Do not use it for untrusted data**, whose author could read any file or variable of the process. Deserialize a `String` and
/// call [`Secret::literal`], or use `Registry::tenant_integration` of `tidegate-config`.
impl<'de> Deserialize<'de> for Secret {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(marker::SECRET, SecretVisitor)
    }
}

struct SecretsVisitor;

impl<'de> Visitor<'de> for SecretsVisitor {
    type Value = Vec<Secret>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{SECRET_FORMS}, or a list of those")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Vec<Secret>, A::Error> {
        let mut secrets = Vec::new();
        while let Some(secret) = list.next_element()? {
            secrets.push(secret);
        }
        Ok(secrets)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<Vec<Secret>, D::Error> {
        Secret::deserialize(deserializer).map(|secret| vec![secret])
    }
}

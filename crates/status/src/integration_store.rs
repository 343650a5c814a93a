use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde_json::{Map, Value};
use tidegate_router::Integration;

/// The integrations that clients can manage, for [`StatusPage::with_integrations`](crate::StatusPage::with_integrations).
///
/// The server calls the methods in a blocking thread. Settings have the keys of an `[[integration]]` table in a
/// configuration file, such as `channel_id`. Their values are texts, lists of texts, or `null` for a missing setting.
pub trait IntegrationStore: Send + Sync {
    /// Returns all integrations.
    ///
    /// # Errors
    /// If they cannot be read.
    fn list(&self) -> Result<Vec<StoredIntegration>, IntegrationError>;

    /// Creates an integration, and returns its name once it is durable.
    ///
    /// # Errors
    /// If a setting is invalid, or the integration cannot be stored.
    fn create(&self, settings: Map<String, Value>) -> Result<String, IntegrationError>;

    /// Replaces the given settings of an integration, and keeps the others.
    ///
    /// # Errors
    /// If a setting is invalid, or the change cannot be stored. Nothing has changed then.
    fn update(&self, name: &str, settings: Map<String, Value>) -> Result<(), IntegrationError>;

    /// Deletes an integration.
    ///
    /// # Errors
    /// If the change cannot be stored.
    fn delete(&self, name: &str) -> Result<(), IntegrationError>;
}

/// An integration in an [`IntegrationStore`].
#[derive(Debug, Clone)]
pub struct StoredIntegration {
    /// The integration. Its name is the ID in the API.
    pub integration: Integration,
    /// The type of the sink in a configuration file, such as `slack`.
    pub sink: String,
    /// The description, which may be empty.
    pub description: String,
    /// The settings that hold no secret, such as `channel_id`. The items of a list are joined with commas.
    pub settings: BTreeMap<String, String>,
    /// The configuration file that defines the integration; `None` if clients can change it.
    pub file: Option<String>,
    /// The time of the last change.
    pub changed_at: DateTime<Utc>,
}

/// An error of an [`IntegrationStore`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum IntegrationError {
    /// Invalid settings: a message for each key. The key is empty if the message concerns the whole integration.
    #[error("invalid settings: {}", .0.values().cloned().collect::<Vec<_>>().join("; "))]
    Invalid(BTreeMap<String, String>),
    /// The store cannot be read or written.
    #[error("{0}")]
    Failed(String),
}

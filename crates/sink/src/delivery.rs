use std::fmt;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tidegate_event::{Event, Severity};
use uuid::{Builder, Uuid};

/// An event to deliver.
#[derive(Debug, Clone)]
pub struct Delivery {
    /// The identifier, the same for every attempt.
    pub id: DeliveryId,
    /// The event.
    pub event: Arc<Event>,
    /// The receipt of the previous delivery for this episode or notification, from the same destination. A
    /// [failed attempt](crate::SinkError::with_receipt) can replace it.
    pub prior: Option<Receipt>,
    /// Whether an earlier attempt may have taken effect. The sink should then search for the result before it creates
    /// another one; with `prior`, only if the object that the receipt names was deleted.
    pub maybe_applied: bool,
}

impl Delivery {
    /// Creates the first attempt.
    pub fn new(id: DeliveryId, event: Arc<Event>) -> Self {
        Self { id, event, prior: None, maybe_applied: false }
    }

    /// Sets the receipt of the previous delivery.
    pub fn with_prior(mut self, prior: Receipt) -> Self {
        self.prior = Some(prior);
        self
    }

    /// Declares that an earlier attempt may have taken effect.
    pub fn with_maybe_applied(mut self) -> Self {
        self.maybe_applied = true;
        self
    }

    /// Returns whether an open issue is more severe than in the previous delivery. Services that notify nobody about the
    /// change of an existing message or alert need a new one then.
    ///
    /// It reads the field `severity` of the sink's receipts. [`page_reason`](Self::page_reason) works with any receipt.
    pub fn raises_severity(&self) -> bool {
        let Event::Issue(issue) = &*self.event else { return false };
        !issue.is_closed() && self.prior_severity().is_some_and(|previous| previous < issue.severity)
    }

    pub(crate) fn prior_severity(&self) -> Option<Severity> {
        #[derive(Deserialize)]
        struct Previous {
            severity: Severity,
        }
        Some(self.prior.as_ref()?.read::<Previous>().ok()?.severity)
    }

    /// Returns whether an event of an open alert must notify people: it [raises the severity](Self::raises_severity), or
    /// has a [notice](tidegate_event::IssueEvent::notice). Other events only edit the alert.
    pub fn must_notify(&self) -> bool {
        self.raises_severity() || matches!(&*self.event, Event::Issue(issue) if issue.notice().is_some())
    }
}

/// The identifier of a delivery: a UUID that is the same for every attempt, even after a crash. Receivers can use it to
/// recognise duplicates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DeliveryId(Uuid);

impl DeliveryId {
    /// Creates the identifier for `identity` within an integration. Equal arguments give equal identifiers.
    pub fn new(integration: &str, identity: &str) -> Self {
        Self::namespace(integration).of(identity)
    }

    /// Returns the namespace of an integration, to create many identifiers.
    pub fn namespace(integration: &str) -> DeliveryNamespace {
        /// The random root of all identifiers. It must never change.
        const TIDEGATE: Uuid = Uuid::from_u128(0x3f0c_9a64_52d1_5b7e_8e43_71c6_0a9d_f218);
        DeliveryNamespace(Uuid::new_v5(&TIDEGATE, integration.as_bytes()))
    }

    /// Returns the UUID.
    pub fn as_uuid(&self) -> &Uuid {
        &self.0
    }
}

impl fmt::Display for DeliveryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0.as_hyphenated(), f)
    }
}

/// Creates the [`DeliveryId`]s of one integration.
#[derive(Debug, Clone, Copy)]
pub struct DeliveryNamespace(Uuid);

impl DeliveryNamespace {
    /// Creates the identifier for `identity`: a UUID of version 5.
    pub fn of(&self, identity: impl AsRef<[u8]>) -> DeliveryId {
        DeliveryId(Uuid::new_v5(&self.0, identity.as_ref()))
    }

    /// Returns a nested namespace, for example for one of several logs whose numbers overlap.
    pub fn within(&self, part: u64) -> Self {
        Self(Uuid::new_v5(&self.0, &part.to_be_bytes()))
    }

    /// Creates the identifier for an item of a log, a UUID of version 8 that ends with `number`. It is 100 times as
    /// fast as [`of`](Self::of).
    ///
    /// `fingerprint` distinguishes items that got the same number because a log was copied or restored. The last 62
    /// bits of `number` and the last 48 bits of `fingerprint` count.
    pub fn numbered(&self, number: u64, fingerprint: u64) -> DeliveryId {
        let (namespace, _) = self.0.as_u64_pair();
        // The lower 16 bits hold the version.
        let bits = u128::from(namespace ^ fingerprint << 16) << 64 | u128::from(number);
        DeliveryId(Builder::from_custom_bytes(bits.to_be_bytes()).into_uuid())
    }
}

/// Data that a sink needs to update an issue or notification later, such as the id of a message.
///
/// It is JSON in the sink's own format and contains no secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Receipt {
    json: Arc<str>,
    #[serde(skip)]
    note: Option<Arc<str>>,
}

impl Receipt {
    /// Creates a receipt from a value.
    ///
    /// # Errors
    /// If `value` cannot be written as JSON.
    pub fn new(value: &impl Serialize) -> Result<Self, ReceiptError> {
        serde_json::to_string(value).map(|text| Self { json: text.into(), note: None }).map_err(ReceiptError::from)
    }

    /// Sets a note about the accepted delivery for its history, such as that it may be a duplicate. The note is not saved
    /// with the receipt.
    pub fn with_note(mut self, note: impl Into<Arc<str>>) -> Self {
        self.note = Some(note.into());
        self
    }

    /// Returns the note about the delivery.
    pub fn note(&self) -> Option<&str> {
        self.note.as_deref()
    }

    /// Reads the value.
    ///
    /// # Errors
    /// If the receipt has another format, for example from another version. Sinks then continue without a receipt.
    pub fn read<T: DeserializeOwned>(&self) -> Result<T, ReceiptError> {
        serde_json::from_str(&self.json).map_err(ReceiptError::from)
    }

    /// Returns the ID that the service has given to the alert. It reads the field `alert_id` of the sink's receipts.
    ///
    /// If the keys of an account [share their IDs](crate::Profile::with_shared_ids), it shows whether two keys have one alert.
    pub fn alert_id(&self) -> Option<String> {
        #[derive(Deserialize)]
        struct Alert {
            alert_id: String,
        }
        self.read::<Alert>().ok().map(|alert| alert.alert_id)
    }

    /// Returns the JSON text.
    pub fn as_str(&self) -> &str {
        &self.json
    }
}

/// An error while writing or reading a [`Receipt`].
#[derive(Debug, Clone, thiserror::Error)]
#[error("the receipt has an invalid format")]
pub struct ReceiptError {
    #[source]
    source: Arc<serde_json::Error>,
}

impl From<serde_json::Error> for ReceiptError {
    fn from(source: serde_json::Error) -> Self {
        Self { source: Arc::new(source) }
    }
}

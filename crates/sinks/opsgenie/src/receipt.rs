use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::Severity;

/// The receipt of a delivery: the alert with this alias.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AlertReceipt {
    pub(crate) alias: String,
    /// The service's ID of the alert, if a status or a lookup has shown it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) alert_id: Option<String>,
    /// Missing in receipts of older versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) severity: Option<Severity>,
    /// The last attempt failed while it closed or created the alert, so the alert may not be open.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) unconfirmed: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) acknowledged: Option<Acknowledged>,
    /// The sequence of the event whose failed attempt may have created the alert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) creating: Option<u32>,
    /// The hash of the API key. Another key may belong to an account that lacks the alert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) key_hash: Option<u32>,
    /// The service has reported the status of a request to this key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_status: bool,
    /// The ID of the alert that the failed attempt was replacing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) replacing: Option<String>,
    /// The episode has replaced an alert of another episode. It does so only once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_replaced_older: bool,
    /// The number of attempts that failed in the lookup after the creation, or later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) failed_checks: Option<u8>,
}

/// The state of an alert that the sink has acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Acknowledged {
    /// The request may have been applied.
    Possibly,
    /// The acknowledgement of this time was applied.
    At(#[serde(with = "tidegate_event::time")] DateTime<Utc>),
}

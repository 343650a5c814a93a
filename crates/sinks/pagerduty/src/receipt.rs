use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Severity, time};
use tidegate_sink::Receipt;

/// The receipt of a delivery: the state of the open incident.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Incident {
    pub(crate) severity: Severity,
    /// When it was opened or got a new alert of its group, in Unix seconds by PagerDuty's clock. An earlier acknowledgement
    /// does not cover the present alert. Zero in receipts of older versions.
    #[serde(default)]
    pub(crate) since: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) acknowledged: Option<Acknowledged>,
    /// The sequence of the event whose failed attempt may have opened the incident.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) opening: Option<u32>,
    /// Whether that attempt has not yet looked for an older incident that absorbs the trigger. An episode does so once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) needs_check: bool,
}

/// How an incident was acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Acknowledged {
    /// By a user of PagerDuty.
    InPagerDuty,
    /// By the sink, for the acknowledgement of this time.
    Sent(#[serde(with = "time")] DateTime<Utc>),
    /// A request to acknowledge it, or to check whether it is acknowledged, has failed.
    Possibly,
}

impl Incident {
    pub(crate) fn read(receipt: Option<&Receipt>) -> Option<Self> {
        receipt?.read().ok()
    }

    pub(crate) fn receipt(self) -> Option<Receipt> {
        Receipt::new(&self).ok()
    }

    pub(crate) fn with_acknowledged(self, acknowledged: Acknowledged) -> Self {
        Self { acknowledged: Some(acknowledged), ..self }
    }
}

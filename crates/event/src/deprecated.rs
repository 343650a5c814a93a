//! Former names.

use crate::{ControlPlaneEvent, Fields};

/// The former name of [`ControlPlaneEvent`].
#[deprecated(since = "0.1.0", note = "use `ControlPlaneEvent`")]
#[doc(hidden)]
pub type ControlPlane = ControlPlaneEvent;

impl ControlPlaneEvent {
    /// The former name of [`from_kind`](Self::from_kind).
    #[deprecated(since = "0.1.0", note = "use `ControlPlaneEvent::from_kind`")]
    pub fn of_kind(kind: &str) -> Option<Self> {
        Self::from_kind(kind)
    }
}

impl Fields {
    /// The former name of [`from_trusted_json`](Self::from_trusted_json).
    #[deprecated(since = "0.1.0", note = "use `Fields::from_trusted_json`")]
    pub fn from_known_json(json: String) -> Self {
        Self::from_trusted_json(json)
    }
}

//! Former names.

use crate::{ControlPlaneEvent, Fields};

/// The former name of [`ControlPlaneEvent`].
#[deprecated(note = "use `ControlPlaneEvent`")]
pub type ControlPlane = ControlPlaneEvent;

impl ControlPlaneEvent {
    /// The former name of [`from_kind`](Self::from_kind).
    #[deprecated(note = "use `ControlPlaneEvent::from_kind`")]
    pub fn of_kind(kind: &str) -> Option<Self> {
        Self::from_kind(kind)
    }
}

impl Fields {
    /// The former name of [`from_trusted_json`](Self::from_trusted_json).
    #[deprecated(note = "use `Fields::from_trusted_json`")]
    pub fn from_known_json(json: String) -> Self {
        Self::from_trusted_json(json)
    }
}

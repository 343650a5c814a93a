//! Former names.

use tidegate_detect::Detector;

use crate::{Accelerated, Cluster};

/// The former name of [`Accelerated`].
#[deprecated(since = "0.1.0", note = "use `Accelerated`")]
pub type Hurried<D> = Accelerated<D>;

impl Cluster {
    /// The former name of [`accelerate`](Self::accelerate).
    #[deprecated(since = "0.1.0", note = "use `accelerate`")]
    pub fn hurry<D: Detector>(&self, detector: D) -> Accelerated<D> {
        self.accelerate(detector)
    }

    /// The former name of [`accelerate_all`](Self::accelerate_all).
    #[deprecated(since = "0.1.0", note = "use `accelerate_all`")]
    pub fn hurry_all(&self, detectors: impl IntoIterator<Item = Box<dyn Detector>>) -> Vec<Box<dyn Detector>> {
        self.accelerate_all(detectors)
    }
}

//! Former names.

use crate::{Ack, AckReceiver};

/// The former name of [`AckReceiver`].
#[deprecated(since = "0.1.0", note = "use `AckReceiver`")]
#[doc(hidden)]
pub type Taken = AckReceiver;

impl Ack {
    /// The former name of [`noop`](Self::noop).
    #[deprecated(since = "0.1.0", note = "use `Ack::noop`")]
    pub fn nobody() -> Self {
        Self::noop()
    }
}

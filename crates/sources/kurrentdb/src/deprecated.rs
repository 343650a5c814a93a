//! Former names.

use crate::KurrentDb;
use crate::metrics::{MissingFigure, Reader};

/// The former name of [`MissingFigure`].
#[deprecated(since = "0.1.0", note = "use `MissingFigure`")]
pub type Untold = MissingFigure;

impl Reader {
    /// The former name of [`missing_figures`](Self::missing_figures).
    #[deprecated(since = "0.1.0", note = "use `missing_figures`")]
    pub fn untold(&self) -> Vec<MissingFigure> {
        self.missing_figures()
    }
}

impl KurrentDb {
    /// The former name of [`missing_figures`](Self::missing_figures).
    #[deprecated(since = "0.1.0", note = "use `missing_figures`")]
    pub fn untold(&self) -> Vec<String> {
        self.missing_figures()
    }
}

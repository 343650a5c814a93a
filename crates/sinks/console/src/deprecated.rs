//! Former names.

use crate::Screen;

impl Screen {
    /// The former name of [`is_message_terminal`](Self::is_message_terminal).
    #[deprecated(since = "0.1.0", note = "use `is_message_terminal`")]
    pub fn is_words_terminal(&self) -> bool {
        self.is_message_terminal()
    }
}

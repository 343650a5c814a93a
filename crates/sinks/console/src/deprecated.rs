//! Former names.

use crate::Screen;

impl Screen {
    /// The former name of [`is_message_terminal`](Self::is_message_terminal).
    #[deprecated(note = "use `is_message_terminal`")]
    pub fn is_words_terminal(&self) -> bool {
        self.is_message_terminal()
    }
}

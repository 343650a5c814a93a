use std::sync::{Arc, Mutex, PoisonError};

/// The size in bytes up to which messages are joined.
const MAX_BYTES: usize = 32 * 1024;

/// Consecutive messages that are written together. Clones share the text.
#[derive(Clone, Default)]
pub(super) struct Messages(Arc<Mutex<Option<String>>>);

impl Messages {
    pub(super) fn new(first: String) -> Self {
        Self(Arc::new(Mutex::new(Some(first))))
    }

    /// Adds a message. Returns `false` if there is no room, or the text was taken.
    pub(super) fn add(&self, message: &str) -> bool {
        let mut text = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        text.as_mut()
            .filter(|text| text.len() + message.len() <= MAX_BYTES)
            .map(|text| text.push_str(message))
            .is_some()
    }

    /// Returns the text. No messages can be added afterwards.
    pub(super) fn take(self) -> String {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take().unwrap_or_default()
    }
}

//! The hashes in the cursor, which must be the same for every release and compiler.
//!
//! The standard library can change both `DefaultHasher` and the bytes that `Hash` writes. These are the algorithm and the bytes of
//! Rust 1.95 on a 64-bit little-endian machine, because existing cursors have their values.

use std::hash::Hasher as _;

use siphasher::sip::SipHasher13;

/// SipHash-1-3 with zero keys.
#[must_use]
pub(crate) struct SavedHash(SipHasher13);

impl SavedHash {
    pub(crate) fn new() -> Self {
        Self(SipHasher13::new_with_keys(0, 0))
    }

    pub(crate) fn bytes(mut self, bytes: &[u8]) -> Self {
        self.0.write(bytes);
        self
    }

    /// Adds a text, and a terminator that does not occur in UTF-8.
    pub(crate) fn text(self, text: &str) -> Self {
        self.bytes(text.as_bytes()).bytes(&[0xff])
    }

    /// Adds the length of a list, and its texts.
    pub(crate) fn list(self, texts: &[impl AsRef<str>]) -> Self {
        let length = (texts.len() as u64).to_le_bytes();
        texts.iter().map(AsRef::as_ref).fold(self.bytes(&length), Self::text)
    }

    pub(crate) fn finish(self) -> u64 {
        self.0.finish()
    }
}

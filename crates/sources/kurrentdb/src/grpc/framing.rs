//! Splits a gRPC response into its messages.

use bytes::{Buf, BytesMut};

use super::{Item, ReadError};
use crate::node_client::UNKNOWN_FORMAT;

/// The largest message that is held in memory.
const LARGEST_MESSAGE: usize = 1 << 20;
/// The bytes that are decoded of a larger one.
const START: usize = 16 << 10;
/// The compression flag and the length.
const HEADER: usize = 5;

#[derive(Default)]
pub(crate) struct Frames {
    buffer: BytesMut,
    /// The remaining bytes of a large message.
    unwanted: usize,
}

impl Frames {
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        let skipped = self.unwanted.min(bytes.len());
        self.unwanted -= skipped;
        self.buffer.extend_from_slice(&bytes[skipped..]);
    }

    /// Returns the next message; `None` until enough of it has arrived.
    pub(crate) fn next(&mut self) -> Result<Option<Item>, ReadError> {
        let Some(&[is_compressed, ref length @ ..]) = self.buffer.first_chunk::<HEADER>() else { return Ok(None) };
        let length = u32::from_be_bytes(*length) as usize;
        let is_large = length > LARGEST_MESSAGE;
        if self.buffer.len() - HEADER < if is_large { START } else { length } {
            return Ok(None);
        }
        self.buffer.advance(HEADER);
        let message = self.buffer.split_to(length.min(self.buffer.len())).freeze();
        self.unwanted = length - message.len();
        let item = if is_large { Item::decode_start(&message[..START]) } else { Item::decode(message) };
        item.filter(|_| is_compressed == 0).map(Some).ok_or_else(|| ReadError::node(UNKNOWN_FORMAT))
    }
}

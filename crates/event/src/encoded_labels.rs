use std::marker::PhantomData;
use std::ops::Range;

use foldhash::HashMap;

use crate::Labels;

/// Encodes each set of labels in a batch once. Sources share the sets between samples, so most are copied.
#[derive(Debug, Default)]
pub struct EncodedLabels<'a> {
    /// The location in `bytes`, by the address of the labels.
    known: HashMap<usize, Range<usize>>,
    bytes: Vec<u8>,
    /// The borrow keeps the labels alive, so their address is not reused.
    labels: PhantomData<&'a Labels>,
}

impl<'a> EncodedLabels<'a> {
    /// Appends the encoding of `labels` to `out`. Calls `encode` on a cache miss; its output must depend only on
    /// the labels.
    pub fn append(&mut self, labels: &'a Labels, out: &mut Vec<u8>, encode: impl FnOnce(&mut Vec<u8>)) {
        let Some(address) = labels.shared_address() else { return encode(out) };
        let range = self.known.entry(address).or_insert_with(|| {
            let start = self.bytes.len();
            encode(&mut self.bytes);
            start..self.bytes.len()
        });
        out.extend_from_slice(&self.bytes[range.clone()]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clones_are_encoded_once_and_other_labels_keep_their_bytes() {
        let [main, storage] = ["main", "storage"].map(|queue| Labels::from_iter([("queue", queue)]));
        let batch = [main.clone(), storage.clone(), Labels::new(), storage, main];
        let mut encoded = EncodedLabels::default();
        let mut out = Vec::new();
        let mut calls = 0;
        for labels in &batch {
            encoded.append(labels, &mut out, |out| {
                calls += 1;
                out.extend(labels.value("queue").map_or("none", |queue| queue).bytes());
                out.push(b',');
            });
        }
        assert_eq!(out, b"main,storage,none,storage,main,");
        assert_eq!(calls, 3);
    }
}

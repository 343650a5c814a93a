//! Packs datums into requests, within the limits of CloudWatch.

use std::collections::VecDeque;

use tidegate_aws::Part;

use crate::body::{Body, OVERHEAD};
use crate::namespace::Origin;
use crate::piece::Piece;

/// The most datums of a request.
const MAX_DATUMS: usize = 1_000;
/// The most bytes of a request before compression. The limit is 1 MB; AWS does not document whether it applies before
/// or after compression.
const MAX_BYTES: usize = 900_000;

#[derive(Debug, Clone)]
pub(crate) struct Request {
    pub(crate) pieces: Vec<Piece>,
    /// It was refused before, and is repeated without the datum that CloudWatch named.
    pub(crate) repeated: bool,
}

/// Returns the requests for `pieces`: by namespace, and in order within each.
pub(crate) fn pack(pieces: Vec<Piece>, namespace: &str) -> VecDeque<Request> {
    let mut requests = VecDeque::new();
    let mut by_origin = Origin::ALL.map(|origin| (origin, Vec::new()));
    for piece in pieces {
        if let Some((_, pieces)) = by_origin.iter_mut().find(|(origin, _)| *origin == piece.origin) {
            pieces.push(piece);
        }
    }
    for (origin, pieces) in by_origin {
        let overhead = OVERHEAD + namespace.len() + origin.suffix().len();
        let (mut request, mut datums, mut bytes) = (Vec::new(), 0, overhead);
        for piece in pieces {
            let full = datums + piece.datum_count > MAX_DATUMS || bytes + piece.encoded.len() > MAX_BYTES;
            if full && !request.is_empty() {
                requests.push_back(Request { pieces: std::mem::take(&mut request), repeated: false });
                (datums, bytes) = (0, overhead);
            }
            datums += piece.datum_count;
            bytes += piece.encoded.len();
            request.push(piece);
        }
        if !request.is_empty() {
            requests.push_back(Request { pieces: request, repeated: false });
        }
    }
    requests
}

impl Request {
    pub(crate) fn origin(&self) -> Origin {
        self.pieces.first().map_or(Origin::Own, |piece| piece.origin)
    }

    /// Returns the body. From `compress_from` bytes on, it is compressed.
    pub(crate) fn body(&self, namespace: &str, compress_from: usize) -> Body {
        let count = self.pieces.iter().map(|piece| piece.datum_count).sum();
        let encoded: Vec<&[u8]> = self.pieces.iter().map(|piece| &*piece.encoded).collect();
        Body::new(namespace, count, &encoded, compress_from)
    }

    /// Removes the piece with the datum number `member`, counted from 1.
    pub(crate) fn remove(&mut self, member: usize) -> Option<Piece> {
        let mut last = 0;
        let index = self.pieces.iter().position(|piece| {
            last += piece.datum_count;
            (1..=last).contains(&member)
        })?;
        Some(self.pieces.remove(index))
    }
}

impl Part for Request {
    fn places(&self) -> Vec<usize> {
        self.pieces.iter().flat_map(|piece| piece.places.iter().copied()).collect()
    }

    fn size(&self) -> usize {
        self.pieces.len()
    }

    fn halves(mut self) -> [Self; 2] {
        let second = self.pieces.split_off(self.pieces.len() / 2);
        [self.pieces, second].map(|pieces| Self { pieces, repeated: false })
    }
}

//! Repairs names with characters above U+FFFF, such as emoji. The server encodes each half of a UTF-16 pair on its own.

use std::borrow::Cow;

const FIRST_BYTE: u8 = 0xed;

/// Returns a response with each pair of surrogates as one UTF-8 character.
pub(super) fn join(mut body: &[u8]) -> Cow<'_, [u8]> {
    if memchr::memchr(FIRST_BYTE, body).is_none() {
        return Cow::Borrowed(body);
    }
    let mut joined = Vec::with_capacity(body.len());
    while let Some((first, rest)) = body.split_first() {
        if let Some((pair, rest)) = body.split_first_chunk()
            && let Some(letter) = decode(*pair)
        {
            joined.extend(letter.encode_utf8(&mut [0; 4]).bytes());
            body = rest;
        } else {
            joined.push(*first);
            body = rest;
        }
    }
    Cow::Owned(joined)
}

fn decode(pair: [u8; 6]) -> Option<char> {
    let [FIRST_BYTE, a @ 0xa0..=0xaf, b @ 0x80..=0xbf, FIRST_BYTE, c @ 0xb0..=0xbf, d @ 0x80..=0xbf] = pair else {
        return None;
    };
    let half = |high: u8, low: u8| 0xd000 | u16::from(high & 0x3f) << 6 | u16::from(low & 0x3f);
    char::decode_utf16([half(a, b), half(c, d)]).next()?.ok()
}

#[cfg(test)]
mod tests {
    #[test]
    fn joins_only_complete_pairs() {
        assert_eq!(*super::join(b"a\xed\xa0\xbd\xed\xb8\x80b"), *"a\u{1f600}b".as_bytes());
        for other in ["\u{d55c}\u{d55c}".as_bytes(), b"\xed\xa0\xbd\"} 1"] {
            assert_eq!(*super::join(other), *other);
        }
    }
}

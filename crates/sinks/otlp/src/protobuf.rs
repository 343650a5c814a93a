//! The wire format of protobuf. Events are written straight into the body, without a tree of generated types.

const VARINT: u64 = 0;
const FIXED_64: u64 = 1;
const DELIMITED: u64 = 2;
const FIXED_32: u64 = 5;

/// Writes the fields of a message.
#[derive(Debug)]
pub(crate) struct Writer<'a>(pub(crate) &'a mut Vec<u8>);

impl Writer<'_> {
    pub(crate) fn number(&mut self, field: u64, value: u64) {
        self.varint(field << 3 | VARINT);
        self.varint(value);
    }

    pub(crate) fn fixed(&mut self, field: u64, value: u64) {
        self.varint(field << 3 | FIXED_64);
        self.0.extend_from_slice(&value.to_le_bytes());
    }

    pub(crate) fn text(&mut self, field: u64, text: &str) {
        self.varint(field << 3 | DELIMITED);
        self.varint(text.len() as u64);
        self.0.extend_from_slice(text.as_bytes());
    }

    pub(crate) fn message(&mut self, field: u64, write: impl FnOnce(&mut Self)) {
        self.varint(field << 3 | DELIMITED);
        // Most messages are short, so one byte is reserved for the length.
        let start = self.0.len();
        self.0.push(0);
        write(self);
        let length = self.0.len() - start - 1;
        if let Ok(length @ ..0x80) = u8::try_from(length) {
            self.0[start] = length;
        } else {
            // The other bytes of the length are written at the end, and moved behind the first.
            self.0[start] = length.to_le_bytes()[0] | 0x80;
            self.varint(length as u64 >> 7);
            let further = self.0.len() - start - 1 - length;
            self.0[start + 1..].rotate_right(further);
        }
    }

    fn varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.0.push(value.to_le_bytes()[0] | 0x80);
            value >>= 7;
        }
        self.0.push(value.to_le_bytes()[0]);
    }
}

/// Returns the content of a text or a nested message; `None` if the field is missing or the message is invalid.
pub(crate) fn read_bytes(message: &[u8], field: u64) -> Option<&[u8]> {
    find(message, field << 3 | DELIMITED)
}

/// Returns the value of an integer; `None` if the field is missing or the message is invalid.
pub(crate) fn read_number(message: &[u8], field: u64) -> Option<u64> {
    take_varint(&mut find(message, field << 3 | VARINT)?)
}

fn find(mut rest: &[u8], tag: u64) -> Option<&[u8]> {
    loop {
        let found = take_varint(&mut rest)?;
        let length = match found & 7 {
            VARINT => rest.iter().position(|byte| *byte < 0x80)? + 1,
            FIXED_64 => 8,
            DELIMITED => usize::try_from(take_varint(&mut rest)?).ok()?,
            FIXED_32 => 4,
            _ => return None,
        };
        let value = rest.split_off(..length)?;
        if found == tag {
            return Some(value);
        }
    }
}

fn take_varint(rest: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let byte = rest.split_off_first()?;
        value |= u64::from(byte & 0x7f) << shift;
        if *byte < 0x80 {
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nested_messages_of_each_length_can_be_read() {
        for length in (0..140).chain(16_375..16_390) {
            let text = "x".repeat(length);
            let mut bytes = Vec::new();
            let mut out = Writer(&mut bytes);
            out.fixed(1, 7);
            out.message(2, |out| out.text(1, &text));
            out.number(3, 300);
            assert_eq!(read_bytes(&bytes, 2).and_then(|inner| read_bytes(inner, 1)), Some(text.as_bytes()));
            assert_eq!(read_number(&bytes, 3), Some(300));
        }
    }

    #[test]
    fn invalid_messages_have_no_fields() {
        let huge = [0x0a, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01];
        for message in [&[0x0a][..], &[0x0a, 5, 1], &[0xff; 20], &[0x08, 0x80], &huge, b"{}"] {
            assert_eq!(read_bytes(message, 1), None);
            assert_eq!(read_number(message, 1), None);
        }
    }
}

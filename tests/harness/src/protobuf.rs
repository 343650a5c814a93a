//! Reads protobuf messages without a schema. Panics if a message is malformed.

/// Returns the values at a path of field numbers. Numbers stay encoded.
pub fn select<'a>(message: &'a [u8], path: &[usize]) -> Vec<&'a [u8]> {
    let Some((number, path)) = path.split_first() else { return vec![message] };
    fields(message, *number).flat_map(|value| select(value, path)).collect()
}

/// Returns the values of one field. Numbers stay encoded.
pub fn fields(mut message: &[u8], number: usize) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        while !message.is_empty() {
            let tag = varint(&mut message);
            let length = match tag & 7 {
                0 => message.iter().position(|byte| *byte < 0x80).expect("a number") + 1,
                1 => 8,
                2 => varint(&mut message),
                5 => 4,
                other => panic!("unknown wire type {other}"),
            };
            let value = message.split_off(..length).expect("a whole field");
            if tag >> 3 == number {
                return Some(value);
            }
        }
        None
    })
}

fn varint(bytes: &mut &[u8]) -> usize {
    let byte = usize::from(*bytes.split_off_first().expect("a number"));
    if byte < 0x80 { byte } else { (byte - 0x80) | (varint(bytes) << 7) }
}

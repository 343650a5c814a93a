//! The text of a line as a person sees it.

use std::borrow::Cow;

use memchr::{memchr, memchr3};

const ESCAPE: u8 = 0x1B;

/// Returns `text` without the escapes of JSON and of terminals, and without CR at the ends of lines.
pub(super) fn visible(text: &str) -> Cow<'_, str> {
    if memchr3(ESCAPE, b'\\', b'\r', text.as_bytes()).is_none() {
        return Cow::Borrowed(text);
    }
    // In other text, a backslash is usually part of a path.
    let text = if text.contains("\":") && text.contains('\\') {
        Cow::Owned(without_colours(&unescape(text)).into_owned())
    } else {
        without_colours(text)
    };
    if !text.contains('\r') {
        return text;
    }
    Cow::Owned(text.lines().map(|line| line.trim_end_matches('\r')).collect::<Vec<_>>().join("\n"))
}

/// Returns `text` without colours and other escapes of terminals.
pub(super) fn without_colours(text: &str) -> Cow<'_, str> {
    match memchr(ESCAPE, text.as_bytes()) {
        Some(_) => Cow::Owned(anstream::adapter::strip_str(text).collect()),
        None => Cow::Borrowed(text),
    }
}

/// Decodes the JSON strings in `text`, up to the first invalid one.
fn unescape(mut text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    while let Some((before, quoted)) = text.find('"').and_then(|start| text.split_at_checked(start)) {
        let Some((string, rest)) = split_string(quoted) else { break };
        out.extend([before, "\"", &string, "\""]);
        text = rest;
    }
    out + text
}

/// Returns the JSON string at the start of `text`, and the text after it.
pub(super) fn split_string(text: &str) -> Option<(String, &str)> {
    let mut strings = serde_json::Deserializer::from_str(text).into_iter();
    let string = strings.next()?.ok()?;
    Some((string, text.get(strings.byte_offset()..)?))
}

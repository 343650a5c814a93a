//! Reads JSON as Alertmanager does.
//!
//! Keys have any letter case and can be repeated, `null` is a missing value, and invalid Unicode becomes U+FFFD. Nothing
//! here builds a tree of values, which can be a hundred times as large as its text.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, Unexpected, Visitor};
use tidegate_event::text;

/// The length of an escape such as `\u00e9`.
const ESCAPE: usize = 6;
/// The most characters of a string in an error.
const MAX_SHOWN: usize = 60;

/// Converts a body to text. Replaces each byte that is not UTF-8, and each escape of half a surrogate pair.
pub(super) fn decode(body: Vec<u8>) -> String {
    let mut text = String::from_utf8(body).unwrap_or_else(|error| replace_invalid_bytes(error.as_bytes()));
    let mut next = 0;
    while let Some(found) = text.get(next..).and_then(|rest| rest.find('\\')) {
        let at = next + found;
        let length = match code_unit(&text, at) {
            Some(0xd800..0xdc00) if matches!(code_unit(&text, at + ESCAPE), Some(0xdc00..0xe000)) => 2 * ESCAPE,
            Some(0xd800..0xe000) => {
                text.replace_range(at..at + ESCAPE, "\\ufffd");
                ESCAPE
            }
            _ if text.as_bytes().get(at + 1) == Some(&b'\\') => 2,
            _ => 1,
        };
        next = at + length;
    }
    text
}

/// Unlike [`String::from_utf8_lossy`], replaces single bytes, so that an alert has the same fingerprint as in Alertmanager.
fn replace_invalid_bytes(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().map(|_| char::REPLACEMENT_CHARACTER));
    }
    text
}

/// Returns the value of the `\u` escape at this position.
fn code_unit(text: &str, at: usize) -> Option<u16> {
    u16::from_str_radix(text.get(at..at + ESCAPE)?.strip_prefix("\\u")?, 16).ok()
}

/// Reads the value at the start of a text. Returns it and the remaining text.
pub(super) fn first<'a, T: Deserialize<'a>>(text: &'a str) -> serde_json::Result<(T, &'a str)> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter();
    let value = values.next().unwrap_or_else(|| Err(Error::custom("a value is missing")))?;
    Ok((value, text.get(values.byte_offset()..).unwrap_or_default()))
}

/// Calls `each` with the items of a list, or with the error of an item that is no `T`. Stops when it returns `false`.
///
/// Returns the text after the list, or `None` after a stop. `null` is an empty list.
pub(super) fn items<'a, T: Deserialize<'a>>(
    text: &'a str,
    mut each: impl FnMut(Result<T, String>) -> bool,
) -> serde_json::Result<Option<&'a str>> {
    let after = |text: &'a str, token: &str| text.trim_start_matches([' ', '\t', '\r', '\n']).strip_prefix(token);
    // Only the whole text has the right line and column.
    let error = || first::<IgnoredAny>(text).err().unwrap_or_else(|| Error::custom("it must begin with `[`"));
    let Some(mut rest) = after(text, "[") else { return after(text, "null").map(Some).ok_or_else(error) };
    if let Some(rest) = after(rest, "]") {
        return Ok(Some(rest));
    }
    loop {
        let (item, following) = match first(rest) {
            Ok((item, following)) => (Ok(item), following),
            Err(cause) => (Err(without_position(&cause)), first::<IgnoredAny>(rest).map_err(|_| error())?.1),
        };
        if !each(item) {
            return Ok(None);
        }
        match after(following, ",") {
            Some(next) => rest = next,
            None => return after(following, "]").map(Some).ok_or_else(error),
        }
    }
}

fn without_position(error: &serde_json::Error) -> String {
    let message = error.to_string();
    let position = format!(" at line {} column {}", error.line(), error.column());
    message.strip_suffix(&position).unwrap_or(&message).to_owned()
}

/// A type that is read from an object, field by field.
pub(super) trait Fields<'a>: Default {
    /// The description in errors.
    const EXPECTED: &'static str;
    const NAMES: &'static [&'static str];

    /// Reads the value of one of the [`NAMES`](Self::NAMES).
    fn read<M: MapAccess<'a>>(&mut self, name: &str, map: &mut M) -> Result<(), M::Error>;
}

/// Deserializes [`Fields`]. Skips unknown keys.
#[derive(Default)]
pub(super) struct Object<T>(pub(super) T);

impl<'a, T: Fields<'a>> Deserialize<'a> for Object<T> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self::default())
    }
}

impl<'a, T: Fields<'a>> Visitor<'a> for Object<T> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(T::EXPECTED)
    }

    /// The default error has the whole string.
    fn visit_str<E: Error>(self, found: &str) -> Result<Self, E> {
        Err(E::invalid_type(Unexpected::Str(&text::line(found, MAX_SHOWN)), &self))
    }

    fn visit_map<M: MapAccess<'a>>(mut self, mut map: M) -> Result<Self, M::Error> {
        while let Some(Text(key)) = map.next_key()? {
            match T::NAMES.iter().find(|name| name.eq_ignore_ascii_case(&key)) {
                Some(name) => {
                    self.0.read(name, &mut map).map_err(|error| Error::custom(format!("`{name}`: {error}")))?;
                }
                None => drop(map.next_value::<IgnoredAny>()?),
            }
        }
        Ok(self)
    }
}

/// A string of the body. It is copied only if it has escapes.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(transparent)]
pub(super) struct Text<'a>(#[serde(borrow)] pub(super) Cow<'a, str>);

/// Labels or annotations with at most `MAX` bytes. Values are cut to `LONGEST` characters.
#[derive(Default)]
pub(super) struct Pairs<'a, const MAX: usize, const LONGEST: usize = { usize::MAX }> {
    /// Incomplete above the limit.
    stored: BTreeMap<Text<'a>, Text<'a>>,
    bytes: usize,
}

impl<'a, const MAX: usize, const LONGEST: usize> Pairs<'a, MAX, LONGEST> {
    /// Adds the pairs of the next value.
    pub(super) fn read<M: MapAccess<'a>>(&mut self, map: &mut M) -> Result<(), M::Error> {
        map.next_value_seed(PairsSeed(self))
    }

    pub(super) fn insert(&mut self, name: Text<'a>, mut value: Text<'a>) {
        if value.0.len() > LONGEST {
            value.0 = text::cut(&value.0, LONGEST).into();
        }
        let size = |value: &Text<'_>| if value.0.is_empty() { 0 } else { name.0.len() + value.0.len() };
        let is_complete = self.bytes <= MAX;
        self.bytes += size(&value);
        if is_complete && let Some(replaced) = self.stored.remove(&name) {
            self.bytes -= size(&replaced);
        }
        // In Prometheus, an empty label is the same as none.
        if self.bytes <= MAX && !value.0.is_empty() {
            self.stored.insert(name, value);
        }
    }

    /// Returns the pairs, or an error about the size of this `field`.
    pub(super) fn finish(self, field: &str) -> Result<BTreeMap<Text<'a>, Text<'a>>, String> {
        if self.bytes > MAX {
            return Err(format!("`{field}` has {} bytes; the maximum is {MAX}", self.bytes));
        }
        Ok(self.stored)
    }
}

struct PairsSeed<'p, 'a, const MAX: usize, const LONGEST: usize>(&'p mut Pairs<'a, MAX, LONGEST>);

impl<'a, const MAX: usize, const LONGEST: usize> DeserializeSeed<'a> for PairsSeed<'_, 'a, MAX, LONGEST> {
    type Value = ();

    fn deserialize<D: Deserializer<'a>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'a, const MAX: usize, const LONGEST: usize> Visitor<'a> for PairsSeed<'_, 'a, MAX, LONGEST> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with strings")
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }

    /// The default error has the whole string.
    fn visit_str<E: Error>(self, found: &str) -> Result<(), E> {
        Err(E::invalid_type(Unexpected::Str(&text::line(found, MAX_SHOWN)), &self))
    }

    fn visit_map<M: MapAccess<'a>>(self, mut map: M) -> Result<(), M::Error> {
        while let Some((name, value)) = map.next_entry::<Text<'a>, Option<Text<'a>>>()? {
            self.0.insert(name, value.unwrap_or_default());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_invalid_unicode_is_replaced() {
        for (body, expected) in [
            (&b"a\xff\xe2\x82b"[..], "a\u{fffd}\u{fffd}\u{fffd}b"),
            (br"\ud83d", r"\ufffd"),
            (br"\uDE00\uD83D\u0041", r"\ufffd\ufffd\u0041"),
            (br"\ud83d\ud83d\ude00", r"\ufffd\ud83d\ude00"),
            (br"\\ud83d \\\ud83d", r"\\ud83d \\\ufffd"),
            (r"\é\ud83d\ud8é\".as_bytes(), r"\é\ufffd\ud8é\"),
        ] {
            assert_eq!(decode(body.to_vec()), expected);
        }
    }
}

//! Conversion of texts to valid names and values: printable ASCII, not blank, and not too long.

use std::borrow::Cow;

use percent_encoding::percent_encode_byte;
use tidegate_aws::shorten;

/// The longest name of a metric, a dimension or a namespace.
pub(crate) const MAX_NAME: usize = 255;
/// The longest value of a dimension.
pub(crate) const MAX_VALUE: usize = 1_024;
/// Precedes the hash of a shortened text. It is `~`, which is never encoded elsewhere.
const MARK: &str = "%7E";
/// The dimensions for a resource.
pub(crate) const RESOURCE: [&str; 3] = ["cluster", "node", "part"];

/// Converts `text` to a valid name or value of up to `max` bytes. Invalid bytes are percent-encoded, and a text that is
/// too long ends with its SHA-256. Different texts stay different: a `%` that looks like an encoded byte is encoded
/// itself.
pub(crate) fn valid(text: &str, max: usize) -> Cow<'_, str> {
    let bytes = text.as_bytes();
    let blank = bytes.iter().all(|byte| *byte == b' ');
    let is_hex = |index: usize| bytes.get(index).is_some_and(u8::is_ascii_hexdigit);
    let is_invalid = |(index, byte): (usize, &u8)| match byte {
        b'%' => is_hex(index + 1) && is_hex(index + 2),
        b':' => index == 0,
        b' ' => blank,
        byte => !(b' '..=b'~').contains(byte),
    };
    if text.len() <= max && !bytes.iter().enumerate().any(is_invalid) {
        return Cow::Borrowed(text);
    }
    let mut encoded = String::with_capacity(text.len() + 16);
    for (index, byte) in bytes.iter().enumerate() {
        if is_invalid((index, byte)) {
            encoded.push_str(percent_encode_byte(*byte));
        } else {
            encoded.push(char::from(*byte));
        }
    }
    Cow::Owned(if encoded.len() > max { shorten(&encoded, max, MARK) } else { encoded })
}

/// Returns the name of the dimension for a label. It differs from those for a resource.
pub(crate) fn label(name: &str) -> Cow<'_, str> {
    const PREFIX: &str = "label.";
    if name.is_empty() || RESOURCE.contains(&name) || name.starts_with(PREFIX) {
        return Cow::Owned(valid(&format!("{PREFIX}{name}"), MAX_NAME).into_owned());
    }
    valid(name, MAX_NAME)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn keeps_valid_texts() {
        for text in ["orders", "10.0.0.2:2113", "/var/lib db", "80 %", "100%x", "%", "~", " a", &"x".repeat(255)] {
            assert!(matches!(valid(text, MAX_NAME), Cow::Borrowed(same) if same == text), "{text}");
        }
    }

    #[test]
    fn encodes_invalid_bytes() {
        for (text, expected) in [
            ("Zürich", "Z%C3%BCrich"),
            ("a\nb", "a%0Ab"),
            (":a:b", "%3Aa:b"),
            ("  ", "%20%20"),
            ("%20", "%2520"),
            ("%%41", "%%2541"),
            ("%é", "%%C3%A9"),
            ("\u{7f}", "%7F"),
        ] {
            assert_eq!(valid(text, MAX_NAME), expected, "{text:?}");
        }
    }

    #[test]
    fn keeps_different_texts_different() {
        let mut seen: BTreeMap<String, String> = BTreeMap::new();
        let parts = ["", "a", "%", "2", "25", "7E", "é", "\u{7f}", ":", " ", "C3", "A9"];
        for first in parts {
            for second in parts {
                for third in parts {
                    for long in ["", &"x".repeat(253)] {
                        let text = format!("{first}{second}{third}{long}");
                        let name = valid(&text, MAX_NAME).into_owned();
                        assert!(name.len() <= MAX_NAME && name.is_ascii(), "{name}");
                        let before = seen.insert(name.clone(), text.clone());
                        assert!(
                            before.is_none_or(|before| before == text),
                            "{name} stands for {text:?} and another text"
                        );
                    }
                }
            }
        }
        let long = "x".repeat(300);
        assert_ne!(valid(&long, MAX_NAME), valid(&valid(&long, MAX_NAME), MAX_NAME).into_owned() + "x");
        assert_ne!(valid(&format!("{long}1"), MAX_NAME), valid(&format!("{long}2"), MAX_NAME));
        assert_ne!(
            valid(&valid(&long, MAX_NAME), MAX_NAME),
            valid(&long, MAX_NAME),
            "a text that looks like a shortened one"
        );
    }

    #[test]
    fn labels_do_not_replace_the_resource() {
        let names = ["cluster", "label.cluster", "label.label.cluster", "", "label.", "Cluster", "disk"];
        let shown: Vec<_> = names.iter().map(|name| label(name).into_owned()).collect();
        assert_eq!(
            shown,
            [
                "label.cluster",
                "label.label.cluster",
                "label.label.label.cluster",
                "label.",
                "label.label.",
                "Cluster",
                "disk"
            ]
        );
    }
}

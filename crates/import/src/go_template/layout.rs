//! Converts Go's time layouts to formats of `strftime`.

use super::value::{Kind, Value, quote};

/// Each element comes before those that are a prefix of it.
const ELEMENTS: [(&str, &str); 25] = [
    ("January", "%B"),
    ("Jan", "%b"),
    ("Monday", "%A"),
    ("Mon", "%a"),
    ("2006", "%Y"),
    ("_2006", "_%Y"),
    ("002", "%j"),
    ("01", "%m"),
    ("02", "%d"),
    ("03", "%I"),
    ("04", "%M"),
    ("05", "%S"),
    ("06", "%y"),
    ("15", "%H"),
    ("__2", "%_j"),
    ("_2", "%e"),
    ("1", "%-m"),
    ("2", "%-d"),
    ("3", "%-I"),
    ("4", "%-M"),
    ("5", "%-S"),
    ("PM", "%p"),
    ("pm", "%P"),
    ("%", "%%"),
    ("-07:00:00", "%::z"),
];

/// The elements for the zone, with the format for UTC and that for other zones.
const ZONES: [(&str, &str, &str); 7] = [
    ("MST", "UTC", "%Z"),
    ("Z07:00", "Z", "%:z"),
    ("Z0700", "Z", "%z"),
    ("Z07", "Z", "%:::z"),
    ("-07:00", "%:z", "%:z"),
    ("-0700", "%z", "%z"),
    ("-07", "%:::z", "%:::z"),
];

/// Returns the expression that formats a time.
pub(super) fn format(time: &Value, layout: &str) -> Result<Value, String> {
    let Kind::Time(zone) = &time.kind else { return Err(format!("{} is not a time", time.kind.name())) };
    let mut format = String::new();
    let mut rest = layout;
    while let Some(first) = rest.chars().next() {
        if let Some((length, directive)) = fraction(rest)?.or_else(|| element(rest, zone.is_none())) {
            format.push_str(directive);
            rest = &rest[length..];
        } else {
            format.push(first);
            rest = &rest[first.len_utf8()..];
        }
    }
    let zone = zone.as_ref().map(|zone| format!(", tz={zone}")).unwrap_or_default();
    Ok(time.filter(&format!("datetimeformat({}{zone})", quote(&format)), Kind::Text))
}

/// Returns the length and the directive of the element that `text` starts with.
fn element(text: &str, is_utc: bool) -> Option<(usize, &'static str)> {
    let zones = ZONES.into_iter().map(|(element, utc, other)| (element, if is_utc { utc } else { other }));
    let (element, directive) = ELEMENTS.into_iter().chain(zones).find(|(element, _)| text.starts_with(element))?;
    // `Month` is a word, not a weekday.
    let is_word = matches!(element, "Jan" | "Mon") && text[3..].starts_with(|next: char| next.is_ascii_lowercase());
    (!is_word).then_some((element.len(), directive))
}

/// Like [`element`], for fractions of a second such as `.000`.
fn fraction(text: &str) -> Result<Option<(usize, &'static str)>, String> {
    let Some(rest) = text.strip_prefix(['.', ',']) else { return Ok(None) };
    let length = 1 + rest.bytes().take_while(u8::is_ascii_digit).count();
    let consists_of = |digit| length > 1 && text[1..length].bytes().all(|found| found == digit);
    let directive = match &text[..length] {
        ".000" => "%.3f",
        ",000" => ",%3f",
        ".000000" => "%.6f",
        ".000000000" => "%.9f",
        ".999" | ".999999" | ".999999999" => "%.f",
        other if consists_of(b'0') || consists_of(b'9') => {
            return Err(format!("`{other}` in a time layout is not supported; use `.000`"));
        }
        _ => return Ok(None),
    };
    Ok(Some((length, directive)))
}

//! Filters that `minijinja` lacks, or that differ from those of Jinja.
//!
//! Jinja's `center`, `forceescape`, `random`, `urlize`, `wordcount`, `wordwrap` and `xmlattr` are not supported.
//! In `datetimeformat`, `%Z` prints the UTC offset.

use std::fmt::Write as _;

use chrono::{DateTime, FixedOffset, Utc};
use minijinja::value::{Kwargs, Rest, Value, ValueOrKwargs};
use minijinja::{Environment, Error, ErrorKind, State, filters};
use minijinja_contrib::filters as contrib;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tidegate_base::TimeZone;

type Arguments = Rest<ValueOrKwargs>;

pub(crate) fn register(environment: &mut Environment<'_>) {
    minijinja_contrib::add_to_environment(environment);
    environment.add_filter("float", float);
    environment.add_filter("int", int);
    environment.add_filter("truncate", truncate);
    environment.add_filter("filesizeformat", filesizeformat);
    environment.add_filter("datetimeformat", datetimeformat);
    environment.add_filter("urlquery", urlquery);
}

/// Encodes a value for the query of a URL. Unlike `urlencode`, it encodes `/`, and writes a space as `+`.
fn urlquery(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b' ');
    utf8_percent_encode(text, RESERVED).to_string().replace(' ', "+")
}

/// Returns all arguments by name. `names` are those of the positional ones.
pub(crate) fn by_name(names: &[&str], arguments: Arguments) -> Result<Kwargs, Error> {
    let mut pairs = Vec::new();
    for (position, argument) in arguments.into_values().into_iter().enumerate() {
        if let Ok(keywords) = Kwargs::try_from(argument.clone()) {
            for name in keywords.args() {
                pairs.push((name.to_owned(), keywords.get(name)?));
            }
        } else {
            pairs.push(((*names.get(position).ok_or(ErrorKind::TooManyArguments)?).to_owned(), argument));
        }
    }
    Ok(pairs.into_iter().collect())
}

fn float(state: &State<'_, '_>, value: &Value, arguments: Arguments) -> Result<Value, Error> {
    let arguments = by_name(&["default"], arguments)?;
    let default = if arguments.has("default") { arguments.get("default")? } else { Value::from(0.0) };
    filters::float(state, &trimmed(value), Some(default), arguments)
}

fn int(state: &State<'_, '_>, value: &Value, arguments: Arguments) -> Result<Value, Error> {
    let arguments = by_name(&["default", "base"], arguments)?;
    let default = if arguments.has("default") { arguments.get("default")? } else { Value::from(0) };
    // Prometheus sends `NaN` and `+Inf`, which would become 0 and the largest integer.
    let number = value.as_str().and_then(|text| text.trim().parse::<f64>().ok());
    if number.is_some_and(|number| !number.is_finite()) {
        return Ok(default);
    }
    filters::int(state, &trimmed(value), Some(default), None, arguments)
}

fn trimmed(value: &Value) -> Value {
    value.as_str().map_or_else(|| value.clone(), |text| text.trim().into())
}

fn truncate(state: &mut State<'_, '_>, text: String, arguments: Arguments) -> Result<Value, Error> {
    let arguments = by_name(&["length", "killwords", "end", "leeway"], arguments)?;
    contrib::truncate(state, &text.into(), arguments)
}

/// Also accepts a number as text, such as an annotation. A missing one stays empty.
fn filesizeformat(state: &State<'_, '_>, value: &Value, arguments: Arguments) -> Result<String, Error> {
    let arguments = by_name(&["binary"], arguments)?;
    let is_binary = arguments.get("binary")?;
    if value.as_str() == Some("") {
        return Ok(String::new());
    }
    let bytes = f64::try_from(filters::float(state, &trimmed(value), None, arguments)?)?;
    Ok(contrib::filesizeformat(bytes.trunc(), is_binary))
}

/// Formats a time in RFC 3339, or in seconds since 1970. An empty text, such as the end of an open alert, stays empty.
fn datetimeformat(text: &Value, arguments: Arguments) -> Result<String, Error> {
    let arguments = by_name(&["format", "tz"], arguments)?;
    let format = arguments.get::<Option<&str>>("format")?.unwrap_or("%Y-%m-%d %H:%M:%S %:z");
    let name = arguments.get::<Option<&str>>("tz")?.filter(|name| !name.is_empty()).unwrap_or("UTC");
    arguments.assert_all_used()?;
    let zone = TimeZone::named(name);
    let zone = zone.ok_or_else(|| invalid(format!("unknown time zone {name:?}; use a name such as Europe/Berlin")))?;
    if text.is_undefined() {
        return Err(ErrorKind::UndefinedError.into());
    }
    let text = text.to_string();
    if text.is_empty() {
        return Ok(text);
    }
    let time = parse_time(text.trim()).and_then(|time| in_zone(time, zone));
    let time =
        time.ok_or_else(|| invalid(format!("{text:.40?} is not a time in RFC 3339 or in seconds since 1970")))?;
    let mut formatted = String::new();
    write!(formatted, "{}", time.format(format))
        .map_err(|_| invalid(format!("invalid time format {format:?}; use one such as \"%Y-%m-%d %H:%M\"")))?;
    Ok(formatted)
}

#[expect(clippy::cast_possible_truncation, reason = "the cast saturates, and such a time is out of range")]
fn parse_time(text: &str) -> Option<DateTime<Utc>> {
    match text.parse::<f64>() {
        Ok(seconds) if seconds.is_finite() => DateTime::from_timestamp_millis((seconds * 1000.0) as i64),
        _ => DateTime::parse_from_rfc3339(text).ok().map(|time| time.to_utc()),
    }
}

fn in_zone(time: DateTime<Utc>, zone: TimeZone) -> Option<DateTime<FixedOffset>> {
    let offset = (zone.to_local(time) - time.naive_utc()).num_seconds();
    Some(time.with_timezone(&FixedOffset::east_opt(offset.try_into().ok()?)?))
}

pub(crate) fn invalid(message: String) -> Error {
    Error::new(ErrorKind::InvalidOperation, message)
}

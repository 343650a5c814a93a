use chrono::{DateTime, TimeDelta, Utc};
use serde_json::Value;
use tidegate_event::{ControlPlaneEvent, Notification, Resource, Severity, Signal, text, time};

use super::fields::{Errors, Fields, shown};

const FIELDS: &[&str] = &["id", "revision", "kind", "severity", "message", "resource", "at"];
const RESOURCE_FIELDS: &[&str] = &["cluster", "node", "part"];
const MAX_ID: usize = 256;
const MAX_KIND: usize = 64;
const MAX_MESSAGE: usize = 64 * 1024;
pub(super) const MAX_LIST_ERRORS: usize = 20;
const MAX_NAME: usize = 255;
/// How far in the future a notification may be: clocks that differ by more than a time zone are wrong.
const MAX_AHEAD: TimeDelta = TimeDelta::days(1);

/// A notification from a request body.
#[derive(Debug)]
pub(super) struct ParsedNotification {
    pub(super) notification: Notification,
    event: Option<ControlPlaneEvent>,
}

/// One notification, or a list.
pub(super) enum ParsedBody {
    One(ParsedNotification),
    List(Vec<ParsedNotification>),
}

impl ParsedBody {
    /// Parses a body. `now` is the default time.
    ///
    /// # Errors
    /// All errors in the body, as messages.
    pub(super) fn parse(body: &[u8], now: DateTime<Utc>) -> Result<Self, Vec<String>> {
        let body: Value =
            serde_json::from_slice(body).map_err(|error| vec![format!("the body is not valid JSON: {error}")])?;
        let Value::Array(items) = &body else {
            return ParsedNotification::parse("the body", &body, now).map(Self::One);
        };
        let (mut all, mut errors) = (Vec::new(), Vec::new());
        for (index, item) in items.iter().enumerate() {
            match ParsedNotification::parse("the item", item, now) {
                Ok(one) => all.push(one),
                Err(_) if errors.len() >= MAX_LIST_ERRORS => break,
                Err(found) => errors.extend(found.iter().map(|error| format!("notification {}: {error}", index + 1))),
            }
        }
        if errors.is_empty() { Ok(Self::List(all)) } else { Err(errors) }
    }

    pub(super) fn all(&self) -> &[ParsedNotification] {
        match self {
            Self::One(one) => std::slice::from_ref(one),
            Self::List(all) => all,
        }
    }
}

impl ParsedNotification {
    fn parse(name: &str, value: &Value, now: DateTime<Utc>) -> Result<Self, Vec<String>> {
        let Value::Object(object) = value else {
            return Err(vec![format!("{name} is {}; it must be an object", shown(value))]);
        };
        let mut errors = Errors::default();
        let fields = Fields::new(object, "", FIELDS, &mut errors);
        let parsed = Self::from_fields(&fields, now, &mut errors);
        errors.or(parsed)
    }

    fn from_fields(fields: &Fields<'_>, now: DateTime<Utc>, errors: &mut Errors) -> Option<Self> {
        let id = id(fields, errors);
        let revision = revision(fields, errors);
        let kind = kind(fields, errors);
        let event = kind.and_then(|kind| ControlPlaneEvent::from_kind(&kind.to_ascii_lowercase().replace('_', "-")));
        let kind = event.map(ControlPlaneEvent::kind).or(kind);
        let severity = severity(fields, event, errors);
        let message = message(fields, kind, event, errors);
        let resource = resource(fields, event, errors);
        let at = at(fields, now, errors);
        let notification = Notification::new(id?, kind?, shorten(without_colours(message?)), at?)
            .with_revision(revision?)
            .with_severity(severity?)
            .with_resource(resource?);
        Some(Self { notification, event })
    }

    /// Returns the notification, and for a control plane event the change of the cluster's monitoring.
    pub(super) fn signals(&self) -> Vec<Signal> {
        let notification = self.notification.clone();
        match self.event {
            Some(event) => event.signals(notification),
            None => vec![notification.into()],
        }
    }
}

fn id(fields: &Fields<'_>, errors: &mut Errors) -> Option<String> {
    // Other numbers are rounded, so two of them could become one ID.
    if let Some(number) = fields.value("id").filter(|id| id.is_u64() || id.is_i64()) {
        return Some(number.to_string());
    }
    let expected = format!("1 to {MAX_ID} bytes of text without control characters");
    fields.required("id", |text| is_name(text, MAX_ID), &expected, errors).map(str::to_owned)
}

fn is_name(text: &str, max_bytes: usize) -> bool {
    (1..=max_bytes).contains(&text.len()) && !text.chars().any(char::is_control)
}

fn revision(fields: &Fields<'_>, errors: &mut Errors) -> Option<u32> {
    if fields.value("revision").is_none() {
        return Some(0);
    }
    let expected = format!("a whole number from 0 to {}", u32::MAX);
    let number = |value: &Value| value.as_u64().and_then(|number| number.try_into().ok());
    fields.read("revision", number, &expected, errors)
}

fn kind<'a>(fields: &Fields<'a>, errors: &mut Errors) -> Option<&'a str> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    let is_valid = |text: &str| (1..=MAX_KIND).contains(&text.len()) && text.bytes().all(is_allowed);
    let similar = fields.value("kind").and_then(Value::as_str).and_then(similar_event);
    let advice = similar.map(|kind| format!("; did you mean {kind}?")).unwrap_or_default();
    let expected = format!("1 to {MAX_KIND} letters, digits, `.`, `_` and `-`{advice}");
    fields.required("kind", is_valid, &expected, errors)
}

/// Returns the kind of control plane event that `kind` may be a misspelling of.
fn similar_event(kind: &str) -> Option<&'static str> {
    text::nearest(kind, ControlPlaneEvent::ALL.iter().map(|event| event.kind()))
}

fn severity(fields: &Fields<'_>, event: Option<ControlPlaneEvent>, errors: &mut Errors) -> Option<Severity> {
    if fields.value("severity").is_none() {
        return Some(event.map_or(Severity::Info, ControlPlaneEvent::severity));
    }
    let named = |value: &Value| value.as_str()?.parse().ok();
    fields.read("severity", named, "info, warning, error or critical", errors)
}

/// Control plane events have a fixed message.
fn message<'a>(
    fields: &Fields<'a>,
    kind: Option<&str>,
    event: Option<ControlPlaneEvent>,
    errors: &mut Errors,
) -> Option<&'a str> {
    if let Some(event) = event {
        let fixed = event.message();
        if fields.value("message").is_none() {
            return Some(fixed);
        }
        return fields.text("message", |text| text == fixed, &format!("{fixed:?} or omitted for {event}"), errors);
    }
    let is_valid = |text: &str| !without_colours(text).trim().is_empty();
    let mut expected = "non-blank text".to_owned();
    if fields.value("message").is_none()
        && let Some(similar) = kind.and_then(similar_event)
    {
        expected = format!("{expected}. Did you mean the kind {similar}, which has a default message?");
    }
    fields.required("message", is_valid, &expected, errors)
}

/// Removes the escape codes of terminals. An incomplete one ends with its line.
fn without_colours(message: &str) -> String {
    let lines: Vec<String> = message.split('\n').map(|line| anstream::adapter::strip_str(line).collect()).collect();
    lines.join("\n")
}

/// Cuts a long message in the middle, because the output of a job often ends with its error.
fn shorten(mut message: String) -> String {
    if message.len() > MAX_MESSAGE {
        let half = (MAX_MESSAGE - "…".len()) / 2;
        message.replace_range(message.floor_char_boundary(half)..message.ceil_char_boundary(message.len() - half), "…");
    }
    message
}

fn resource(fields: &Fields<'_>, event: Option<ControlPlaneEvent>, errors: &mut Errors) -> Option<Resource> {
    let mut resource = Some(Resource::new());
    if fields.value("resource").is_some() {
        resource = match fields.read("resource", Value::as_object, "an object", errors) {
            Some(object) => resource_names(&Fields::new(object, "resource.", RESOURCE_FIELDS, errors), errors),
            None => None,
        };
    }
    if let (Some(event), Some(Resource { cluster: None, .. })) = (event, &resource) {
        errors.add(|| format!("`resource.cluster` is missing; {event} requires the name of the cluster"));
    }
    resource
}

fn resource_names(fields: &Fields<'_>, errors: &mut Errors) -> Option<Resource> {
    let expected = format!("1 to {MAX_NAME} bytes of text without control characters");
    let mut name = |key| {
        let text = fields.text(key, |text| is_name(text, MAX_NAME), &expected, errors);
        (text.is_some() == fields.value(key).is_some()).then(|| text.map(Into::into))
    };
    let (cluster, node, part) = (name("cluster"), name("node"), name("part"));
    Some(Resource { cluster: cluster?, node: node?, part: part? })
}

fn at(fields: &Fields<'_>, now: DateTime<Utc>, errors: &mut Errors) -> Option<DateTime<Utc>> {
    let Some(value) = fields.value("at") else { return Some(now) };
    let parsed = |value: &Value| value.as_str().and_then(|text| time::parse(text).ok());
    let expected = "a time such as \"2026-11-24T03:00:00Z\"";
    let at = fields.read("at", parsed, expected, errors)?;
    if at > now + MAX_AHEAD {
        let now = time::format(now);
        errors.add(|| format!("`at` is {}, more than a day ahead of this machine's clock ({now})", shown(value)));
        return None;
    }
    Some(at)
}

//! Encodes events. The first byte is the kind, the fields follow in a fixed order, and new fields are added at the end.
//! See `docs/internals/formats.md`.

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Stated, stated};
use tidegate_event::{
    EncodedLabels, Event, Facts, IssueEvent, IssueState, Labels, LogFlag, LogLevel, LogRecord, Notification, Reading,
    Resource, Sample, SampleKind, Severity,
};

use super::bytes::{put_text, put_varint};

/// The event as JSON, for values without a binary form.
pub(super) const JSON: u8 = 0;
pub(super) const ISSUE: u8 = 1;
pub(super) const NOTIFICATION: u8 = 2;
pub(super) const LOG: u8 = 3;
pub(super) const METRIC: u8 = 4;

/// Returns whether an issue has parts that only the JSON form holds.
fn needs_json(issue: &IssueEvent) -> bool {
    !issue.key.labels().is_empty() || *stated(&issue.key) != Stated::default() || issue.facts != Facts::default()
}

pub(super) fn encode<'a>(event: &'a Event, bytes: &mut Vec<u8>, labels: &mut EncodedLabels<'a>) {
    let start = bytes.len();
    match event {
        Event::Issue(issue) if !needs_json(issue) => put_issue(bytes, issue),
        Event::Notification(notification) => put_notification(bytes, notification),
        Event::Metric(sample) => put_sample(bytes, sample, labels),
        Event::Log(record) if put_log(bytes, record).is_some() => {}
        Event::Issue(_) | Event::Log(_) => {
            bytes.truncate(start);
            bytes.push(JSON);
            // This fails only for maps whose keys are not strings.
            let _ = serde_json::to_writer(bytes, event);
        }
    }
}

// These functions name every field, so that a new field does not compile until it is stored.

fn put_issue(bytes: &mut Vec<u8>, issue: &IssueEvent) {
    let IssueEvent {
        key,
        episode,
        sequence,
        state,
        severity,
        summary,
        cause,
        remedy,
        evidence,
        stale,
        opened_at,
        at,
        facts: _,
    } = issue;
    bytes.push(ISSUE);
    put_text(bytes, key.kind());
    put_resource(bytes, key.resource());
    bytes.extend_from_slice(episode.as_uuid().as_bytes());
    put_varint(bytes, u64::from(*sequence));
    bytes.push(match state {
        IssueState::Open => 0,
        IssueState::Closed => 1,
    });
    bytes.push(severity_byte(*severity));
    for text in [summary, cause] {
        put_text(bytes, text);
    }
    put_text(bytes, remedy);
    put_varint(bytes, evidence.len() as u64);
    for Reading { name, value, limit, unit } in evidence {
        put_text(bytes, name);
        put_number(bytes, *value);
        bytes.push(u8::from(limit.is_some()));
        if let Some(limit) = limit {
            put_number(bytes, *limit);
        }
        put_text(bytes, unit);
    }
    bytes.push(u8::from(*stale));
    put_time(bytes, *opened_at);
    put_time(bytes, *at);
}

fn put_notification(bytes: &mut Vec<u8>, notification: &Notification) {
    let Notification { id, revision, kind, severity, message, resource, at } = notification;
    bytes.push(NOTIFICATION);
    put_text(bytes, id);
    put_varint(bytes, u64::from(*revision));
    put_text(bytes, kind);
    bytes.push(severity_byte(*severity));
    put_text(bytes, message);
    put_resource(bytes, resource);
    put_time(bytes, *at);
}

fn put_log(bytes: &mut Vec<u8>, record: &LogRecord) -> Option<()> {
    let LogRecord { resource, at, level, message, exception, fields, flags } = record;
    bytes.push(LOG);
    put_resource(bytes, resource);
    put_time(bytes, *at);
    bytes.push(level.map_or(0, level_byte));
    put_text(bytes, message);
    bytes.push(u8::from(exception.is_some()));
    if let Some(exception) = exception {
        put_text(bytes, exception);
    }
    let mut set = 0;
    for flag in flags {
        set |= flag_bit(*flag)?;
    }
    bytes.push(set);
    if fields.is_empty() {
        put_varint(bytes, 0);
    } else {
        put_text(bytes, fields.as_json());
    }
    Some(())
}

fn put_sample<'a>(bytes: &mut Vec<u8>, sample: &'a Sample, labels: &mut EncodedLabels<'a>) {
    bytes.push(METRIC);
    put_text(bytes, &sample.name);
    put_resource(bytes, &sample.resource);
    labels.append(&sample.labels, bytes, |bytes| put_labels(bytes, &sample.labels));
    put_number(bytes, sample.value());
    put_text(bytes, &sample.unit);
    put_time(bytes, sample.at);
    // The last field, added later. It is omitted if the kind is unknown.
    bytes.extend(sample.kind.and_then(kind_byte));
}

fn put_labels(bytes: &mut Vec<u8>, labels: &Labels) {
    put_varint(bytes, labels.iter().count() as u64);
    for (name, value) in labels.iter() {
        put_text(bytes, name);
        put_text(bytes, value);
    }
}

fn put_resource(bytes: &mut Vec<u8>, resource: &Resource) {
    let Resource { cluster, node, part } = resource;
    let names = [cluster, node, part];
    bytes.push(names.iter().enumerate().map(|(bit, name)| u8::from(name.is_some()) << bit).sum());
    for name in names.into_iter().flatten() {
        put_text(bytes, name);
    }
}

fn put_number(bytes: &mut Vec<u8>, number: f64) {
    bytes.extend_from_slice(&number.to_bits().to_le_bytes());
}

/// Writes milliseconds, the precision of all event formats.
fn put_time(bytes: &mut Vec<u8>, at: DateTime<Utc>) {
    bytes.extend_from_slice(&at.timestamp_millis().to_le_bytes());
}

fn kind_byte(kind: SampleKind) -> Option<u8> {
    match kind {
        SampleKind::Gauge => Some(1),
        SampleKind::Counter => Some(2),
        _ => None,
    }
}

fn severity_byte(severity: Severity) -> u8 {
    match severity {
        Severity::Info => 1,
        Severity::Warning => 2,
        Severity::Error => 3,
        Severity::Critical => 4,
    }
}

fn level_byte(level: LogLevel) -> u8 {
    match level {
        LogLevel::Verbose => 1,
        LogLevel::Debug => 2,
        LogLevel::Information => 3,
        LogLevel::Warning => 4,
        LogLevel::Error => 5,
        LogLevel::Fatal => 6,
    }
}

fn flag_bit(flag: LogFlag) -> Option<u8> {
    match flag {
        LogFlag::Truncated => Some(1),
        LogFlag::InvalidUtf8 => Some(2),
        LogFlag::Unparsed => Some(4),
        LogFlag::NoTime => Some(8),
        // New flags are stored as JSON until they get a bit here.
        _ => None,
    }
}

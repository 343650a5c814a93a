//! Encodes events as export requests. The numbers are the fields in
//! <https://github.com/open-telemetry/opentelemetry-proto>.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::Hash;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use foldhash::fast::RandomState;
use indexmap::IndexMap;
use serde_json::{Map, Value, json};
use tidegate_event::{
    EncodedLabels, Event, EventKind, IssueEvent, LogLevel, LogRecord, Notification, Sample, SampleKind, Severity,
};
use tidegate_sink::Delivery;

use crate::prometheus;
use crate::protobuf::Writer;

/// The attribute for the part of a node. It is no resource attribute, because Prometheus would merge the series of all parts.
const PART: &str = "tidegate.part";
/// The resource attributes that Loki turns into the labels of a stream, next to `service.name`.
const NAMESPACE: &str = "service.namespace";
const INSTANCE: &str = "service.instance.id";
const CUMULATIVE: u64 = 2;
/// The size of a typical sample, to reserve memory.
const TYPICAL_BYTES: usize = 128;

/// Consecutive points of one metric, or one other event.
type Run<'a> = &'a [&'a Delivery];

/// A type of data with its own path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Signal {
    Logs,
    Metrics,
}

impl Signal {
    pub(crate) const ALL: [Self; 2] = [Self::Logs, Self::Metrics];

    pub(crate) fn of(event: &Event) -> Self {
        if event.kind() == EventKind::Metric { Self::Metrics } else { Self::Logs }
    }

    pub(crate) fn other(self) -> Self {
        if self == Self::Logs { Self::Metrics } else { Self::Logs }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Logs => "logs",
            Self::Metrics => "metrics",
        }
    }

    pub(crate) fn path(self) -> &'static str {
        match self {
            Self::Logs => "/v1/logs",
            Self::Metrics => "/v1/metrics",
        }
    }
}

/// Encodes deliveries of one signal. The events of a node keep their order. `configured` are further resource attributes.
pub(crate) fn encode(deliveries: &[&Delivery], configured: &BTreeMap<String, String>) -> Vec<u8> {
    let mut body = Vec::with_capacity(TYPICAL_BYTES * deliveries.len());
    let mut labels = EncodedLabels::default();
    let runs: Vec<Run<'_>> = deliveries.chunk_by(|one, next| is_same_metric(one, next)).collect();
    let mut nodes = groups(&runs, |run| origin(run[0]));
    nodes.sort_unstable_keys();
    // The requests for logs and metrics have the same outer fields.
    for of_node in nodes.into_values() {
        let first = of_node[0][0];
        Writer(&mut body).message(1, |out| {
            out.message(1, |out| resource(out, first, configured));
            out.message(2, |out| scope(out, &of_node, &replaced_origin(first, configured), &mut labels));
        });
    }
    body
}

fn sample(delivery: &Delivery) -> Option<&Sample> {
    if let Event::Metric(sample) = &*delivery.event { Some(sample) } else { None }
}

/// Returns whether both are points of one metric. It compares units by address; the grouping joins equal copies.
fn is_same_metric(one: &Delivery, other: &Delivery) -> bool {
    let Some((one, other)) = sample(one).zip(sample(other)) else { return false };
    one.has_same_metric(other) && Arc::ptr_eq(&one.unit, &other.unit) && one.kind == other.kind
}

/// Returns the items of each key, in the order of their first items.
fn groups<T: Copy, K: Hash + Eq>(items: &[T], key: impl Fn(T) -> K) -> IndexMap<K, Cow<'_, [T]>, RandomState> {
    // Items with the same key mostly follow each other, so there are far fewer runs than items.
    let mut groups: IndexMap<K, Cow<'_, [T]>, RandomState> = IndexMap::default();
    for run in items.chunk_by(|one, next| key(*one) == key(*next)) {
        groups.entry(key(run[0])).and_modify(|group| group.to_mut().extend(run)).or_insert(run.into());
    }
    groups
}

/// Returns the cluster, the node, and whether the event is an issue or a notification.
fn origin(delivery: &Delivery) -> (Option<&str>, Option<&str>, bool) {
    let resource = delivery.event.resource();
    let is_alert = matches!(*delivery.event, Event::Issue(_) | Event::Notification(_));
    (resource.cluster.as_deref(), resource.node.as_deref(), is_alert)
}

/// Returns the cluster and the node, as far as a service can tell resources apart by them.
pub(crate) fn service_instance<'a>(
    delivery: &'a Delivery,
    configured: &BTreeMap<String, String>,
) -> [Option<&'a str>; 2] {
    let (cluster, node, _) = origin(delivery);
    [("service.name", cluster), (INSTANCE, node)].map(|(name, value)| value.filter(|_| !configured.contains_key(name)))
}

fn resource(out: &mut Writer<'_>, delivery: &Delivery, configured: &BTreeMap<String, String>) {
    let (cluster, node, is_alert) = origin(delivery);
    // Alerts overtake waiting log lines, and Loki refuses a line that is an hour behind the newest of its stream. So alerts
    // need their own stream.
    let stream = match (is_alert, configured.contains_key(NAMESPACE)) {
        (false, _) => [(INSTANCE, node), (NAMESPACE, None)],
        (true, false) => [(INSTANCE, node), (NAMESPACE, Some("tidegate"))],
        (true, true) => [(INSTANCE, Some("tidegate")), ("tidegate.node", node)],
    };
    let own = [("service.name", cluster.or(Some("tidegate"))), stream[0], stream[1], ("tidegate.cluster", cluster)];
    for (name, value) in own {
        if let Some(value) = value.filter(|_| !configured.contains_key(name)) {
            text_attribute(out, 1, name, value);
        }
    }
    for (name, value) in configured {
        text_attribute(out, 1, name, value);
    }
}

/// Returns the cluster and the node as attributes of a point, if `configured` replaces them. Otherwise their series would merge.
fn replaced_origin<'a>(delivery: &'a Delivery, configured: &BTreeMap<String, String>) -> Vec<(&'static str, &'a str)> {
    let (cluster, node, _) = origin(delivery);
    let all = [("service.name", "tidegate.cluster", cluster), (INSTANCE, "tidegate.node", node)];
    let replaced = all.into_iter().filter(|(attribute, ..)| configured.contains_key(*attribute));
    replaced.filter_map(|(_, name, value)| Some((name, value?))).collect()
}

fn scope<'a>(out: &mut Writer<'_>, runs: &[Run<'a>], origin: &[(&str, &str)], labels: &mut EncodedLabels<'a>) {
    out.message(1, |out| out.text(1, "tidegate"));
    let mut metrics = Vec::with_capacity(runs.len());
    for run in runs {
        let delivery = run[0];
        match &*delivery.event {
            Event::Log(line) => Record::of_line(line).write(out, delivery),
            Event::Issue(issue) => Record::of_issue(issue).write(out, delivery),
            Event::Notification(notification) => Record::of_notification(notification).write(out, delivery),
            Event::Metric(sample) => metrics.push((identity(sample), *run)),
        }
    }
    for (identity, runs) in groups(&metrics, |(identity, _)| identity) {
        let samples = runs.iter().flat_map(|(_, run)| *run).copied().filter_map(sample);
        out.message(2, |out| metric(out, identity, samples, origin, labels));
    }
}

/// The content of a log record.
struct Record<'a> {
    severity: Option<(u64, &'static str)>,
    body: &'a str,
    attributes: Map<String, Value>,
}

impl<'a> Record<'a> {
    fn of_line(line: &'a LogRecord) -> Self {
        let mut attributes = line.fields.to_map();
        if let Some(exception) = &line.exception {
            attributes.insert("exception.stacktrace".to_owned(), exception.as_str().into());
        }
        if !line.flags.is_empty() {
            attributes.insert("tidegate.flags".to_owned(), json!(line.flags));
        }
        let severity = line.level.map(|level| match level {
            LogLevel::Verbose => (1, "verbose"),
            LogLevel::Debug => (5, "debug"),
            LogLevel::Information => (9, "information"),
            LogLevel::Warning => (13, "warning"),
            LogLevel::Error => (17, "error"),
            LogLevel::Fatal => (21, "fatal"),
        });
        Self { severity, body: &line.message, attributes }
    }

    fn of_issue(issue: &'a IssueEvent) -> Self {
        let attributes = [
            ("type", json!("issue")),
            ("kind", json!(issue.key.kind())),
            ("state", json!(issue.state)),
            ("cause", json!(issue.cause)),
            ("remedy", json!(issue.remedy)),
            ("labels", json!(issue.label_view())),
            ("stale", json!(issue.stale)),
            ("issue", json!(issue.key.id())),
            ("episode", json!(issue.episode)),
            ("sequence", json!(issue.sequence)),
        ];
        let acknowledgement =
            issue.acknowledgement().map(|acknowledgement| ("acknowledgement", json!(acknowledgement)));
        let url = issue.url().map(|url| ("url", json!(url)));
        Self::own(issue.severity, &issue.summary, attributes.into_iter().chain(acknowledgement).chain(url))
    }

    fn of_notification(notification: &'a Notification) -> Self {
        let attributes = [
            ("type", json!("notification")),
            ("kind", json!(notification.kind)),
            ("notification", json!(notification.id)),
            ("revision", json!(notification.revision)),
        ];
        Self::own(notification.severity, &notification.message, attributes)
    }

    fn own(severity: Severity, body: &'a str, attributes: impl IntoIterator<Item = (&'static str, Value)>) -> Self {
        let number = match severity {
            Severity::Info => 9,
            Severity::Warning => 13,
            Severity::Error => 17,
            Severity::Critical => 21,
        };
        let attributes = attributes.into_iter().map(|(name, value)| (format!("tidegate.{name}"), value)).collect();
        Self { severity: Some((number, severity.as_str())), body, attributes }
    }

    fn write(&self, out: &mut Writer<'_>, delivery: &Delivery) {
        let mut buffer = [0; 36];
        let id = delivery.id.as_uuid().hyphenated().encode_lower(&mut buffer);
        let own = [("log.record.uid", Some(&*id)), (PART, delivery.event.resource().part.as_deref())];
        out.message(2, |out| {
            out.fixed(1, nanoseconds(delivery.event.at()));
            if let Some((number, text)) = self.severity {
                out.number(2, number);
                out.text(3, text);
            }
            out.message(5, |out| out.text(1, self.body));
            for (name, value) in &self.attributes {
                attribute(out, 6, name, |out| any_value(out, value));
            }
            for (name, value) in own {
                if let Some(value) = value.filter(|_| !self.attributes.contains_key(name)) {
                    text_attribute(out, 6, name, value);
                }
            }
        });
    }
}

/// Returns the properties that the points of a metric share: name, unit, and whether it is a counter.
fn identity(sample: &Sample) -> (&str, &str, bool) {
    (&sample.name, &sample.unit, sample.kind == Some(SampleKind::Counter))
}

fn metric<'a>(
    out: &mut Writer<'_>,
    (name, unit, is_counter): (&str, &str, bool),
    samples: impl Iterator<Item = &'a Sample>,
    origin: &[(&str, &str)],
    labels: &mut EncodedLabels<'a>,
) {
    out.text(1, name);
    if prometheus::may_have_unit(name, unit) {
        out.text(3, unit);
    }
    // A sum or a gauge.
    out.message(if is_counter { 7 } else { 5 }, |out| {
        for sample in samples {
            out.message(1, |out| point(out, sample, origin, labels));
        }
        if is_counter {
            out.number(2, CUMULATIVE);
            out.number(3, prometheus::may_be_monotonic(name).into());
        }
    });
}

fn point<'a>(out: &mut Writer<'_>, sample: &'a Sample, origin: &[(&str, &str)], labels: &mut EncodedLabels<'a>) {
    out.fixed(3, nanoseconds(sample.at));
    out.fixed(4, sample.value().to_bits());
    labels.append(&sample.labels, out.0, |bytes| {
        for (name, value) in sample.labels.iter() {
            text_attribute(&mut Writer(bytes), 7, &prometheus::attribute_name(name, &sample.labels), value);
        }
    });
    let own = sample.resource.part.as_deref().map(|part| (PART, part)).into_iter().chain(origin.iter().copied());
    for (name, value) in own.filter(|(name, _)| sample.labels.value(name).is_none()) {
        text_attribute(out, 7, name, value);
    }
}

/// Returns 0, which means unknown, for a time before 1970 or after 2262.
fn nanoseconds(at: DateTime<Utc>) -> u64 {
    at.timestamp_nanos_opt().and_then(|nanoseconds| nanoseconds.try_into().ok()).unwrap_or(0)
}

fn attribute(out: &mut Writer<'_>, field: u64, name: &str, value: impl FnOnce(&mut Writer<'_>)) {
    out.message(field, |out| {
        out.text(1, name);
        out.message(2, value);
    });
}

fn text_attribute(out: &mut Writer<'_>, field: u64, name: &str, value: &str) {
    attribute(out, field, name, |out| out.text(1, value));
}

fn any_value(out: &mut Writer<'_>, value: &Value) {
    match value {
        Value::Null => {}
        Value::String(text) => out.text(1, text),
        Value::Bool(flag) => out.number(2, (*flag).into()),
        Value::Number(number) => match (number.as_i64(), number.as_f64()) {
            (Some(integer), _) => out.number(3, integer.cast_unsigned()),
            (None, Some(float)) if number.is_f64() => out.fixed(4, float.to_bits()),
            // A double would lose digits of an integer above 2^63.
            _ => out.text(1, &number.to_string()),
        },
        Value::Array(items) => out.message(5, |out| {
            for item in items {
                out.message(1, |out| any_value(out, item));
            }
        }),
        Value::Object(members) => out.message(6, |out| {
            for (name, member) in members {
                attribute(out, 1, name, |out| any_value(out, member));
            }
        }),
    }
}

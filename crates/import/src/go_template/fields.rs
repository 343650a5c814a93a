//! Translates the fields and methods of Alertmanager's data.

use super::value::{Kind, Level, Value};
use super::{GoTemplates, layout};

/// The end of a firing alert in Alertmanager.
const ZERO_TIME: &str = r#""0001-01-01T00:00:00Z""#;

/// With `group_by: ['...']`, an alert is sent on its own, and Alertmanager's group has all its labels.
pub(super) const GROUP_LABELS: &str = r#"(group_labels if kind == "alert-group" else labels)"#;

/// Without `send_resolved`, Alertmanager passes only the firing alerts to a template. If none is left, tidegate may
/// still edit the message, which then lists the resolved ones.
pub(super) const ONLY_FIRING: &str = "(firing_alerts or alerts)";

const NANOSECONDS: f64 = 1e9;

pub(super) fn translate(of: &Value, name: &str, arguments: &[Value], templates: &GoTemplates) -> Result<Value, String> {
    let found = match (&of.kind, name, arguments) {
        (Kind::Data, "Receiver", []) => templates.receiver.as_deref().map(Value::text),
        (Kind::Data, "Alerts", []) if templates.hides_resolved => Some(Value::atom(ONLY_FIRING, Kind::Alerts)),
        (Kind::Data, "CommonLabels", []) => Some(Value::atom(templates.common_labels(), Kind::Labels)),
        (Kind::Data, _, []) => of_data(name),
        (Kind::Alert, _, []) => of_alert(of, name),
        (Kind::Alerts, "Firing", []) => Some(with_status(of, "firing")),
        (Kind::Alerts, "Resolved", []) if of.code == ONLY_FIRING => {
            Some(Value::atom("([] if firing else resolved_alerts)", Kind::Alerts))
        }
        (Kind::Alerts, "Resolved", []) => Some(with_status(of, "resolved")),
        (Kind::Labels | Kind::Annotations, _, _) => of_labels(of, name, arguments, templates),
        (Kind::Pairs, "Names", []) => Some(of.filter(r#"map(attribute="name")"#, Kind::Texts)),
        (Kind::Pairs, "Values", []) => Some(of.filter(r#"map(attribute="value")"#, Kind::Texts)),
        (Kind::Pair, "Name", []) => Some(of.attribute("name", Kind::Text)),
        (Kind::Pair, "Value", []) => Some(of.attribute("value", Kind::Text)),
        (Kind::Texts, "Join", [separator]) => Some(of.filter(&format!("join({})", separator.code), Kind::Text)),
        (Kind::Time(_), "Format", [Value { literal: Some(text), .. }]) => Some(layout::format(of, text)?),
        (Kind::Time(_), "String", []) => Some(of.printed()?),
        (Kind::Time(_), _, _) => of_time(of, name, arguments),
        _ => None,
    };
    found.ok_or_else(|| format!("`.{name}` of {} is not supported", of.kind.name()))
}

fn of_data(name: &str) -> Option<Value> {
    Some(match name {
        "Status" => Value::atom("status", Kind::Text),
        "Alerts" => Value::atom("alerts", Kind::Alerts),
        "GroupLabels" => Value::atom(GROUP_LABELS, Kind::Labels),
        "CommonAnnotations" => Value::atom("annotations", Kind::Annotations),
        "ExternalURL" => Value::atom("external_url", Kind::Text),
        _ => return None,
    })
}

fn of_alert(alert: &Value, name: &str) -> Option<Value> {
    Some(match name {
        "Status" => alert.attribute("status", Kind::Text),
        "Labels" => alert.attribute("labels", Kind::Labels),
        "Annotations" => alert.attribute("annotations", Kind::Annotations),
        "GeneratorURL" => alert.attribute("annotations", Kind::Annotations).attribute("generatorURL", Kind::Text),
        "StartsAt" => alert.attribute("starts_at", Kind::Time(None)),
        "EndsAt" => {
            let end = alert.attribute("ends_at", Kind::Text);
            Value::new(format!("{} or {ZERO_TIME}", end.code), Kind::Time(None), Level::Logic)
        }
        _ => return None,
    })
}

/// Returns whether a value is `.Alerts`.
pub(super) fn is_all_alerts(value: &Value) -> bool {
    matches!(value.code.as_str(), "alerts" | ONLY_FIRING)
}

fn with_status(alerts: &Value, status: &str) -> Value {
    if is_all_alerts(alerts) {
        return Value::atom(format!("{status}_alerts"), Kind::Alerts);
    }
    alerts.filter(&format!(r#"selectattr("status", "eq", "{status}") | list"#), Kind::Alerts)
}

fn of_labels(labels: &Value, name: &str, arguments: &[Value], templates: &GoTemplates) -> Option<Value> {
    let pairs = labels.whole().filter("pairs", Kind::Pairs);
    match (name, arguments) {
        ("SortedPairs", []) => Some(pairs),
        ("Names" | "Values", []) => translate(&pairs, name, &[], templates).ok(),
        ("Remove", [names @ Value { kind: Kind::Texts, .. }]) => {
            Some(labels.whole().filter(&format!("without({})", names.code), Kind::Labels))
        }
        (_, []) => Some(labels.attribute(name, Kind::Text)),
        _ => None,
    }
}

fn of_time(time: &Value, name: &str, arguments: &[Value]) -> Option<Value> {
    let seconds = |time: &Value| time.filter(r#"datetimeformat("%s") | int"#, Kind::Number);
    let part = |text| Some(layout::format(time, text).ok()?.filter("int", Kind::Number));
    let compare = |operator: &str, other: &Value| {
        let code = format!("{} {operator} {}", seconds(time).code, seconds(other).code);
        Some(Value::new(code, Kind::Bool, Level::Comparison))
    };
    match (name, arguments) {
        ("UTC" | "Local", []) => {
            let mut utc = time.clone();
            utc.kind = Kind::Time(None);
            Some(utc)
        }
        ("Unix", []) => Some(seconds(time)),
        ("UnixMilli", []) => Some(time.filter(r#"datetimeformat("%s%3f") | int"#, Kind::Number)),
        ("Year", []) => part("2006"),
        ("Day", []) => part("2"),
        ("Hour", []) => part("15"),
        ("Minute", []) => part("4"),
        ("Second", []) => part("5"),
        ("IsZero", []) => compare("==", &Value::atom(ZERO_TIME, Kind::Time(None))),
        ("After", [other @ Value { kind: Kind::Time(_), .. }]) => compare(">", other),
        ("Before", [other @ Value { kind: Kind::Time(_), .. }]) => compare("<", other),
        ("Add", [duration]) => {
            let added = duration.code.parse::<f64>().ok()? / NANOSECONDS;
            let start = time.filter(r#"datetimeformat("%s%.3f") | float"#, Kind::Number);
            Some(Value::new(format!("{} + {added}", start.code), time.kind.clone(), Level::Arithmetic))
        }
        _ => None,
    }
}

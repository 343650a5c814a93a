//! All metrics, from `metrics.txt`.
//!
//! A family is a line `family <kind> <name>`, followed by any of `unit=`, `scope=`, `since=` and `until=` (the first
//! and last major version), `leader` (only the leader has it), `tls` (only secure nodes have it), `once=` (its kind
//! before 25.0) and, at the end, `help=`.
//! Names get the prefix of the version, unless they start with `/`. The lines of its series contain, separated by tabs,
//! the labels, the value and the buckets of a histogram with their counts. A value with `+` grows by that much per
//! second, and one with `@` is measured by the node.

use std::sync::LazyLock;

pub(crate) struct Family {
    /// `counter`, `gauge` or `histogram`.
    pub(crate) kind: &'static str,
    pub(crate) old_kind: &'static str,
    pub(crate) name: &'static str,
    /// Whether the name has no prefix.
    pub(crate) bare: bool,
    pub(crate) unit: Option<&'static str>,
    pub(crate) scope: &'static Scope,
    pub(crate) since: u32,
    pub(crate) until: u32,
    pub(crate) leader: bool,
    pub(crate) tls: bool,
    pub(crate) help: Option<&'static str>,
    pub(crate) series: Vec<Series>,
}

pub(crate) struct Series {
    pub(crate) labels: &'static str,
    pub(crate) value: Value,
}

pub(crate) enum Value {
    Fixed(&'static str),
    Growing { base: f64, rate: f64, whole: bool },
    Measured(&'static str),
    Statuses,
    Histogram { sum: &'static str, buckets: Vec<(&'static str, &'static str)> },
}

/// An instrumentation scope.
#[derive(PartialEq)]
pub(crate) struct Scope {
    key: &'static str,
    pub(crate) name: &'static str,
    /// The labels of its series after the name.
    pub(crate) version: &'static str,
}

pub(crate) static SCOPES: [Scope; 9] = [
    Scope { key: "hosting", name: "Microsoft.AspNetCore.Hosting", version: "" },
    Scope { key: "kestrel", name: "Microsoft.AspNetCore.Server.Kestrel", version: "" },
    Scope { key: "core", name: "KurrentDB.Core", version: ",otel_scope_version=\"1.0.0\"" },
    Scope { key: "projections", name: "KurrentDB.Projections.Core", version: ",otel_scope_version=\"1.0.0\"" },
    Scope { key: "indexes", name: "KurrentDB.SecondaryIndexes", version: ",otel_scope_version=\"1.0.0\"" },
    Scope { key: "pool", name: "Microsoft.AspNetCore.MemoryPool", version: "" },
    Scope { key: "routing", name: "Microsoft.AspNetCore.Routing", version: "" },
    Scope { key: "authentication", name: "Microsoft.AspNetCore.Authentication", version: "" },
    Scope { key: "authorization", name: "Microsoft.AspNetCore.Authorization", version: "" },
];

pub(crate) fn families() -> &'static [Family] {
    static FAMILIES: LazyLock<Vec<Family>> = LazyLock::new(|| read(include_str!("metrics.txt")));
    &FAMILIES
}

fn read(table: &'static str) -> Vec<Family> {
    let mut families: Vec<Family> = Vec::new();
    for line in table.lines() {
        if let Some(head) = line.strip_prefix("family ") {
            families.push(family(head));
        } else if let (Some(family), Some(series)) = (families.last_mut(), line.strip_prefix('\t')) {
            family.series.push(read_series(series));
        }
    }
    families
}

fn family(line: &'static str) -> Family {
    let (line, help) = line.split_once(" help=").map_or((line, None), |(line, help)| (line, Some(help)));
    let words: Vec<&'static str> = line.split(' ').collect();
    let setting = |name: &str| words.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    let major = |name: &str, otherwise| setting(name).and_then(|major| major.parse().ok()).unwrap_or(otherwise);
    let (kind, name) = (words[0], words[1]);
    let scope = setting("scope").and_then(|key| SCOPES.iter().find(|scope| scope.key == key));
    Family {
        kind,
        old_kind: setting("once").unwrap_or(kind),
        name: name.trim_start_matches('/'),
        bare: name.starts_with('/'),
        unit: setting("unit"),
        scope: scope.unwrap_or(&SCOPES[2]),
        since: major("since", 0),
        until: major("until", u32::MAX),
        leader: words.contains(&"leader"),
        tls: words.contains(&"tls"),
        help,
        series: Vec::new(),
    }
}

fn read_series(line: &'static str) -> Series {
    let mut parts = line.split('\t');
    let (labels, value) = (parts.next().unwrap_or_default(), parts.next());
    let value = match (value, parts.next()) {
        (None, _) => Value::Statuses,
        (Some(sum), Some(buckets)) => {
            let buckets = buckets.split(' ').filter_map(|bucket| bucket.rsplit_once(':')).collect();
            Value::Histogram { sum, buckets }
        }
        (Some(value), None) => read_value(value),
    };
    Series { labels, value }
}

fn read_value(value: &'static str) -> Value {
    if let Some(name) = value.strip_prefix('@') {
        return Value::Measured(name);
    }
    match value.split_once('+').map(|(base, rate)| (base, base.parse(), rate.parse())) {
        Some((text, Ok(base), Ok(rate))) => Value::Growing { base, rate, whole: !text.contains('.') },
        _ => Value::Fixed(value),
    }
}

//! The formats of `/metrics`.

use std::fmt::Write as _;

use super::State;
use super::figures::{Figures, Status, number};
use super::node::Node;
use super::table::{Family, SCOPES, Value, families};
use super::workload::Series;
use super::world::World;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    /// The text format of Prometheus.
    Text,
    /// OpenMetrics.
    Open,
}

/// Returns the metrics of a node.
pub(crate) fn render(world: &World, index: usize, format: Format) -> String {
    let node = &world.nodes[index];
    let figures = Figures::new(world, node);
    let is_old = node.version.major() < 25;
    let mut page = Page { is_old, format, figures, text: String::with_capacity(64 * 1024) };
    let is_enabled = |family: &&Family| !world.settings.disabled_metrics.iter().any(|name| name == family.name);
    let shown: Vec<&Family> =
        families().iter().filter(|family| is_shown(family, node, world.settings.secure)).filter(is_enabled).collect();
    if format == Format::Open {
        page.header(&shown, &node.instance.to_string());
    }
    let workload = world.workload.as_ref().map(|workload| workload.series(node)).unwrap_or_default();
    for family in shown {
        page.family(family, &workload);
    }
    page.text.push_str("# EOF\n");
    page.text
}

fn is_shown(family: &Family, node: &Node, is_secure: bool) -> bool {
    let major = node.version.major();
    let has_led = node.state == State::Leader || !node.reported.is_empty();
    (family.since..=family.until).contains(&major) && (!family.leader || has_led) && (!family.tls || is_secure)
}

struct Page {
    is_old: bool,
    format: Format,
    figures: Figures,
    text: String,
}

impl Page {
    /// Writes the metadata of the service and of each scope.
    fn header(&mut self, families: &[&Family], instance: &str) {
        let _ = write!(
            self.text,
            "# TYPE target info\n# HELP target Target metadata\ntarget_info{{service_name=\"kurrentdb\",\
             service_instance_id=\"{instance}\",telemetry_sdk_name=\"opentelemetry\",telemetry_sdk_language=\"dotnet\",\
             telemetry_sdk_version=\"1.15.3\"}} 1\n"
        );
        for scope in SCOPES.iter().filter(|scope| families.iter().any(|family| family.scope == *scope)) {
            let _ = write!(
                self.text,
                "# TYPE otel_scope_info info\n# HELP otel_scope_info Scope metadata\n\
                 otel_scope_info{{otel_scope_name=\"{}\"}} 1\n",
                scope.name
            );
        }
    }

    fn family(&mut self, family: &Family, workload: &[Series]) {
        let kind = if self.is_old { family.old_kind } else { family.kind };
        let name = self.name(family);
        let total = if self.is_old || kind != "counter" { "" } else { "_total" };
        let suffix = if self.format == Format::Open { "" } else { total };
        let start = self.text.len();
        let _ = writeln!(self.text, "# TYPE {name}{suffix} {kind}");
        if let Some(unit) = family.unit.filter(|_| !self.is_old) {
            let _ = writeln!(self.text, "# UNIT {name}{suffix} {unit}");
        }
        if let Some(help) = family.help {
            let _ = writeln!(self.text, "# HELP {name}{suffix} {help}");
        }
        let end_of_header = self.text.len();
        for (_, labels, value) in workload.iter().filter(|(name, ..)| *name == family.name) {
            self.sample(&format!("{name}{total}"), family, labels, &number(*value));
        }
        let is_replaced = self.text.len() > end_of_header;
        for series in family.series.iter().filter(|_| !is_replaced) {
            match &series.value {
                Value::Statuses => {
                    for Status { component, name: status, at } in std::mem::take(&mut self.figures.statuses) {
                        let labels = format!("name=\"{component}\",status=\"{status}\"");
                        self.sample(&name, family, &labels, &at.to_string());
                    }
                }
                Value::Histogram { sum, buckets } => {
                    let comma = if series.labels.is_empty() { "" } else { "," };
                    for (bound, count) in buckets {
                        let labels = format!("{}{comma}le=\"{bound}\"", series.labels);
                        self.sample(&format!("{name}_bucket"), family, &labels, count);
                    }
                    self.sample(&format!("{name}_sum"), family, series.labels, sum);
                    let count = buckets.last().map_or("0", |(_, count)| count);
                    self.sample(&format!("{name}_count"), family, series.labels, count);
                }
                value => {
                    let value = self.figures.value(value);
                    if !value.is_empty() {
                        self.sample(&format!("{name}{total}"), family, series.labels, &value);
                    }
                }
            }
        }
        if self.text.len() == end_of_header {
            self.text.truncate(start);
        }
    }

    fn sample(&mut self, name: &str, family: &Family, labels: &str, value: &str) {
        let scope = match family.scope {
            _ if self.is_old => String::new(),
            scope => format!("otel_scope_name=\"{}\"{}", scope.name, scope.version),
        };
        let comma = if scope.is_empty() || labels.is_empty() { "" } else { "," };
        let labels = format!("{scope}{comma}{}", self.figures.fill(labels));
        let labels = if labels.is_empty() { labels } else { format!("{{{labels}}}") };
        let millis = self.figures.millis;
        let _ = match self.format {
            Format::Text => writeln!(self.text, "{name}{labels} {value} {millis}"),
            Format::Open => writeln!(self.text, "{name}{labels} {value} {}.{:03}", millis / 1_000, millis % 1_000),
        };
    }

    /// Returns the name of a family, without the `_total` of a counter.
    fn name(&self, family: &Family) -> String {
        match (family.bare, self.is_old, family.name) {
            (true, _, name) => name.to_owned(),
            (false, false, name) => format!("kurrentdb_{name}"),
            (false, true, "proc_up_time_seconds") => "eventstore_proc_up_time".to_owned(),
            (false, true, "gc_allocated_bytes") => "eventstore_gc_total_allocated".to_owned(),
            // The only old counter with this suffix.
            (false, true, name @ "projection_events_processed_after_restart") => format!("eventstore_{name}_total"),
            (false, true, name) => format!("eventstore_{name}"),
        }
    }
}

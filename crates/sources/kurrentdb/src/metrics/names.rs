//! Maps the metrics of all server versions to one name, unit and kind each.

use tidegate_event::SampleKind;
use tidegate_exposition::{Kind, Part, Sample};

/// The prefixes of the server's own metrics, from 25.0 on and before.
const CURRENT: &str = "kurrentdb_";
const LEGACY: &str = "eventstore_";

/// Metrics with another name before 25.0, without prefix and `_total`.
const RENAMED: [(&str, &str); 2] =
    [("proc_up_time", "proc_up_time_seconds"), ("gc_total_allocated", "gc_allocated_bytes")];

/// Metrics in percent, which their names do not show.
const PERCENT: [&str; 4] = ["sys_cpu", "proc_cpu", "gc_time_in_gc", "gc_heap_fragmentation"];

/// Prefixes of gauges that servers before 25.0 report as counters, such as positions.
const GAUGES: [&str; 5] = [
    "statuses",
    "persistent_sub_last_known_",
    "persistent_sub_checkpointed_",
    "persistent_sub_park_",
    "persistent_sub_parked_message_replays",
];

/// Prefixes of the converted names that only the leader reports. A former leader repeats its last values.
const OF_LEADER: [&str; 2] = ["kurrentdb.persistent_sub_", "kurrentdb.projection_"];

/// The metric of a sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Metric<'a> {
    /// The name without prefix and `_total`.
    pub(crate) name: &'a str,
    /// The metric has one of the server's own prefixes.
    pub(crate) is_own: bool,
    /// The metric has the prefix of versions before 25.0.
    pub(crate) is_legacy: bool,
}

impl<'a> Metric<'a> {
    pub(crate) fn new(sample: &Sample<'a>) -> Self {
        Self::named(sample.name, sample.part)
    }

    pub(crate) fn named(server_name: &'a str, part: Part) -> Self {
        let own = without_prefix(server_name);
        let name = own.unwrap_or(server_name);
        let name = if part == Part::Value { name.strip_suffix("_total").unwrap_or(name) } else { name };
        Self {
            name: if own.is_some() { current(name) } else { name },
            is_own: own.is_some(),
            is_legacy: server_name.starts_with(LEGACY),
        }
    }
}

/// Returns a name of the server without its prefix; `None` if it has none of the server's own.
pub(crate) fn without_prefix(name: &str) -> Option<&str> {
    name.strip_prefix(LEGACY).or_else(|| name.strip_prefix(CURRENT))
}

/// Returns the name that a metric has from 25.0 on, both without prefix and `_total`.
pub(crate) fn current(name: &str) -> &str {
    RENAMED.iter().find(|(old, _)| *old == name).map_or(name, |(_, new)| new)
}

/// Returns the unit in the Unified Code for Units of Measure (UCUM).
pub(crate) fn unit(metric: &Metric<'_>, sample: &Sample<'_>) -> &'static str {
    match metric.name {
        name if metric.is_own && PERCENT.contains(&name) => "%",
        name if metric.is_own && name == "statuses" => "s",
        // The former names of these metrics have no unit.
        "proc_up_time_seconds" => "s",
        "gc_allocated_bytes" => "By",
        _ => tidegate_scrape::unit(sample),
    }
}

/// Returns the kind; `None` if neither type nor name shows it.
pub(crate) fn kind(metric: &Metric<'_>, sample: &Sample<'_>) -> Option<SampleKind> {
    if metric.is_own && GAUGES.iter().any(|gauge| metric.name.starts_with(gauge)) {
        return Some(SampleKind::Gauge);
    }
    tidegate_scrape::kind(sample)
}

/// Returns whether only the values of the leader are current.
pub(crate) fn is_of_leader(name: &str) -> bool {
    OF_LEADER.iter().any(|prefix| name.starts_with(prefix))
}

/// Returns whether the sample is metadata and not a measurement.
pub(crate) fn is_metadata(sample: &Sample<'_>) -> bool {
    sample.family.kind == Kind::Info || sample.part == Part::Created
}

#[cfg(test)]
mod tests {
    use tidegate_exposition::{Format, Samples};

    use super::*;

    /// Returns name, unit and kind of the only sample in `body`.
    fn read(body: &str) -> (String, &'static str, Option<SampleKind>) {
        let samples = Samples::new(body.as_bytes(), Format::OpenMetrics);
        let sample = samples.map(|item| item.expect("a sample")).next().expect("a sample");
        let metric = Metric::new(&sample);
        (metric.name.to_owned(), unit(&metric, &sample), kind(&metric, &sample))
    }

    #[test]
    fn maps_all_versions_to_one_name_unit_and_kind() {
        use SampleKind::{Counter, Gauge};
        for (kind, name, expected) in [
            ("counter", "eventstore_io_bytes", ("io_bytes", "By", Some(Counter))),
            ("counter", "kurrentdb_io_bytes_total", ("io_bytes", "By", Some(Counter))),
            ("counter", "eventstore_proc_up_time", ("proc_up_time_seconds", "s", Some(Counter))),
            ("counter", "kurrentdb_proc_up_time_seconds_total", ("proc_up_time_seconds", "s", Some(Counter))),
            ("counter", "eventstore_gc_total_allocated", ("gc_allocated_bytes", "By", Some(Counter))),
            ("counter", "kurrentdb_gc_allocated_bytes_total", ("gc_allocated_bytes", "By", Some(Counter))),
            ("counter", "eventstore_statuses", ("statuses", "s", Some(Gauge))),
            ("gauge", "kurrentdb_statuses", ("statuses", "s", Some(Gauge))),
            (
                "counter",
                "eventstore_persistent_sub_last_known_event_number",
                ("persistent_sub_last_known_event_number", "1", Some(Gauge)),
            ),
            (
                "counter",
                "eventstore_persistent_sub_items_processed",
                ("persistent_sub_items_processed", "1", Some(Counter)),
            ),
            ("gauge", "eventstore_gc_time_in_gc", ("gc_time_in_gc", "%", Some(Gauge))),
            ("gauge", "kestrel_active_connections", ("kestrel_active_connections", "1", Some(Gauge))),
            ("gauge", "proc_cpu", ("proc_cpu", "1", Some(Gauge))),
            ("odd", "kurrent_sink_written_total", ("kurrent_sink_written", "1", Some(Counter))),
            ("odd", "kurrent_sink_waiting", ("kurrent_sink_waiting", "1", None)),
        ] {
            let (found, unit, found_kind) = read(&format!("# TYPE {name} {kind}\n{name} 1\n"));
            assert_eq!((&*found, unit, found_kind), expected, "{name}");
        }
    }

    #[test]
    fn parts_of_a_histogram_have_their_own_units() {
        let head = "# TYPE kurrentdb_x_seconds histogram\n# UNIT kurrentdb_x_seconds seconds\n";
        for (sample, expected) in [
            ("kurrentdb_x_seconds_sum 1\n", ("x_seconds_sum", "s")),
            ("kurrentdb_x_seconds_count 1\n", ("x_seconds_count", "1")),
            ("kurrentdb_x_seconds_bucket{le=\"1\"} 1\n", ("x_seconds_bucket", "1")),
        ] {
            let (name, unit, kind) = read(&format!("{head}{sample}"));
            assert_eq!((&*name, unit, kind), (expected.0, expected.1, Some(SampleKind::Counter)));
        }
    }
}

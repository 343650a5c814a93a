//! The metrics of the server that tidegate calculates with.

use std::sync::LazyLock;

use tidegate_event::internal::{Kind, Need};

/// The beginnings of the names that tidegate calculates with, besides the needs in the catalogue.
const CALCULATED: [&str; 10] = [
    "kurrentdb.cache_hits_misses",
    "kurrentdb.checkpoints",
    "kurrentdb.elections_count",
    "kurrentdb.grpc_method_duration_seconds_count",
    "kurrentdb.io_events",
    "kurrentdb.persistent_sub_",
    "kurrentdb.proc_up_time_seconds",
    "kurrentdb.projection_",
    "kurrentdb.queue_busy_seconds",
    "kurrentdb.sys_cpu",
];

/// The metrics that the catalogue names.
static NEEDED: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let metrics =
        Kind::all_needs().iter().filter_map(|need| if let Need::Metric(one) = need { Some(one) } else { None });
    metrics.flat_map(|metric| metric.names.iter().copied().chain(metric.occasional)).collect()
});

/// Returns whether an infinity in the metric `name` would become a false count or duration in an alert.
pub(crate) fn must_be_finite(name: &str) -> bool {
    CALCULATED.iter().any(|start| name.starts_with(start)) || NEEDED.contains(&name)
}

/// Returns whether the source or the router reads the metric `name`, even if no detector or integration selects it.
pub(crate) fn is_input(name: &str) -> bool {
    name.starts_with("kurrentdb.sys_")
        || matches!(name, "kurrentdb.gc_collection_count" | "kurrentdb.gc_heap_size_bytes")
        || matches!(name, "kurrentdb.proc_mem_bytes" | "kurrentdb.statuses")
        || must_be_finite(name)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use chrono::DateTime;
    use tidegate_detect::internal::Essentials;
    use tidegate_detect::kinds::{Consumers, FigureInput, NODE_METRICS};
    use tidegate_event::{Resource, Sample};
    use tidegate_source::MetricDemand;

    use crate::metrics::{Reader, ReaderOptions, Scrape};

    const BODIES: [&str; 3] = [
        include_str!("../../tests/fixtures/metrics/v26.1-leader.prom"),
        include_str!("../../tests/fixtures/metrics/v26.1-legacy-names.prom"),
        include_str!("../../tests/fixtures/metrics/v26.1-follower.prom"),
    ];

    fn read(body: &str, demand: &MetricDemand) -> Scrape {
        let options =
            ReaderOptions::new(Resource::new()).with_physical_memory(64 << 30).with_include(["*", "*_bucket"]);
        Reader::new(options).read_needed(body.as_bytes(), "", demand, DateTime::UNIX_EPOCH).expect("valid")
    }

    fn is_read_by_the_router(sample: &Sample) -> bool {
        let mut essential = Vec::new();
        Essentials::default().observe(sample, &mut essential);
        let is_on_the_page = NODE_METRICS.contains(&&*sample.name) || Consumers::has_metric(&sample.name);
        is_on_the_page
            || FigureInput::of(sample).is_some()
            || !essential.is_empty()
            || sample.name.starts_with("system.")
    }

    #[test]
    fn every_server_metric_that_the_code_names_is_an_input() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR"));
        let code = ["src", "../../detect/src", "../../event/src", "../../router/src"]
            .map(|path| read_code(&root.join(path)))
            .concat();
        let mut named = read(BODIES[0], &MetricDemand::default()).samples;
        named.retain(|sample| sample.name.starts_with("kurrentdb.") && code.contains(&format!("{:?}", sample.name)));
        assert!(named.len() > 30);
        for sample in named {
            assert!(super::is_input(&sample.name), "add {} to CALCULATED", sample.name);
        }
    }

    /// Returns the source code below a path, without tests.
    fn read_code(path: &Path) -> String {
        if path.file_stem().is_some_and(|name| name == "tests") {
            return String::new();
        }
        match std::fs::read_dir(path) {
            Ok(entries) => entries.map(|entry| read_code(&entry.expect("readable").path())).collect(),
            Err(_) => std::fs::read_to_string(path).expect("text").split("mod tests {").take(1).collect(),
        }
    }

    #[test]
    fn a_metric_is_skipped_only_if_nothing_needs_it() {
        for body in BODIES {
            let all = read(body, &MetricDemand::default());
            let least = read(body, &MetricDemand::new(|_| false));
            assert!(least.samples.len() < all.samples.len() * 2 / 3);
            assert_eq!((&least.statuses, &least.missing, least.is_cut), (&all.statuses, &all.missing, false));
            for skipped in all.samples.iter().filter(|sample| !least.samples.contains(sample)) {
                assert!(!is_read_by_the_router(skipped), "{}", skipped.name);
                let name = skipped.name.clone();
                let selected = read(body, &MetricDemand::new(move |other| *other == *name));
                assert!(selected.samples.contains(skipped), "{}", skipped.name);
            }
        }
    }
}

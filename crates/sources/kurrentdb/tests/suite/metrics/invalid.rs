//! Invalid and incomplete responses.

use tidegate_event::Signal;
use tidegate_source_kurrentdb::metrics::Figure::{Cores, Filesystem, Load, Memory, MemoryTotal};
use tidegate_source_kurrentdb::metrics::{Figure, MetricsErrorKind, Reader, Scrape};

use super::{TEXT, at, fixture, node, options, read, value};

fn reason(scrape: &Scrape, figure: Figure) -> &str {
    scrape.missing.iter().find(|missing| missing.figure == figure).map_or("", |missing| &missing.why)
}

fn error(body: &[u8], content_type: &str) -> (MetricsErrorKind, String) {
    let error = Reader::new(options()).read(body, content_type, at()).expect_err("no samples");
    (error.kind(), error.to_string())
}

#[test]
fn response_without_samples_is_an_error() {
    let html = "<html>\n<title>502 Bad Gateway</title>\n</html>\n";
    let mut binary: Vec<u8> =
        (0..2_000_000_u32).map(|number| (number.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
    binary[0] = 0xff;
    for (body, content_type, kind, message) in [
        (
            html.as_bytes(),
            "text/html; charset=utf-8",
            MetricsErrorKind::ContentType,
            "not metrics: the content type is \"text/html; charset=utf-8\"; expected text/plain or application/openmetrics-text",
        ),
        (
            html.as_bytes(),
            TEXT,
            MetricsErrorKind::Malformed,
            "invalid format: no line is a sample; the first error is line 1, column 1: expected a metric name \
             ([a-zA-Z_:][a-zA-Z0-9_:]*), found \"<html>\"",
        ),
        (&binary, TEXT, MetricsErrorKind::Malformed, "line 1, column 1: expected UTF-8"),
        (
            &vec![b'a'; 20_000_000],
            TEXT,
            MetricsErrorKind::TooLarge,
            "too large: 20000000 bytes exceed the limit of 16777216",
        ),
        (&vec![b'a'; 16_000_000], TEXT, MetricsErrorKind::Malformed, "expected a shorter line, found \"aaaa"),
        (
            b"",
            TEXT,
            MetricsErrorKind::Empty,
            "empty: the server exports no metrics; its metricsconfig.json has no Meters",
        ),
        (b"# EOF\n", "", MetricsErrorKind::Empty, "ExpectedScrapeIntervalSeconds is 0"),
    ] {
        let found = error(body, content_type);
        assert_eq!(found.0, kind, "{}", found.1);
        assert!(found.1.contains(message) && found.1.len() < 400, "{}", found.1);
    }
}

#[test]
fn skips_invalid_lines() {
    let body = fixture("v26.1-leader.prom");
    let complete = read(&body, options()).expect("a scrape");
    let broken =
        body.replacen("# TYPE kurrentdb_sys_load_avg", "half a line{\n\u{0}\n# TYPE kurrentdb_sys_load_avg", 1);
    let scrape = read(&broken, options()).expect("a scrape");
    assert_eq!(scrape.samples, complete.samples);
    assert_eq!(scrape.faults, 2);
    assert!(scrape.first_fault.is_some_and(|fault| fault.line() > 100 && fault.column() == 6));
}

#[test]
fn truncated_response_is_marked_and_its_last_value_ignored() {
    let body = fixture("v26.1-disk-92.prom");
    let cut = body.find("kind=\"total\"} 5368709120").expect("the size") + "kind=\"total\"} 536".len();
    let scrape = read(&body[..cut], options()).expect("a scrape");
    assert!(scrape.is_cut && scrape.faults == 1, "{scrape:?}");
    assert_eq!(value(&scrape, "system.filesystem.size"), None, "not 536");
    assert_eq!(value(&scrape, "system.load.1m"), Some(3.42));
    assert!(!read(&body, options()).expect("a scrape").is_cut);
}

#[test]
fn lists_missing_figures_with_their_reasons() {
    let scrape = read("kurrentdb_elections_count_total 1\n", options()).expect("a scrape");
    let figures: Vec<_> = scrape.missing.iter().map(|missing| missing.figure).collect();
    assert_eq!(figures, [Cores, Load, Memory, MemoryTotal, Filesystem]);
    for missing in &scrape.missing {
        assert!(!missing.why.ends_with('.') && !missing.why.contains("  "), "{missing}");
        let Signal::Gap { resource, why } = missing.gap(&node()) else { panic!("a gap") };
        assert_eq!(resource, node().with_part(missing.figure.part()));
        assert_eq!(why, missing.why);
    }
    assert!(
        reason(&scrape, Cores).contains("physical_cores") && reason(&scrape, MemoryTotal).contains("physical_memory")
    );
    assert_eq!(Reader::new(options()).missing_figures(), scrape.missing[..1], "known without a response");
    assert!(Reader::new(options().with_physical_cores(4)).missing_figures().is_empty());
    assert!(Reader::new(options().with_standard(false)).missing_figures().is_empty());
}

#[test]
fn more_free_than_total_memory_is_reported_as_missing() {
    let body = fixture("v26.1-memory-free-exceeds-total.prom");
    let scrape = read(&body, options().with_physical_memory(41_231_686_041)).expect("a scrape");
    assert_eq!(value(&scrape, "system.memory.used"), None, "never below zero");
    assert_eq!(
        reason(&scrape, Memory),
        "55.0 GiB of memory are free, more than the total of 38.4 GiB in physical_memory; set physical_memory to the memory of a node"
    );

    let old = body.replace("kurrentdb_", "eventstore_").replace("working-set", "paged-bytes");
    let old = old.replace("otel_scope_name=\"KurrentDB.Core\",otel_scope_version=\"1.0.0\",", "");
    let scrape = read(&old, options()).expect("a scrape");
    assert_eq!(value(&scrape, "system.memory.used"), None);
    assert!(
        reason(&scrape, Memory).contains("more than the total of 38.4 GiB reported by the server"),
        "{:?}",
        scrape.missing
    );
}

#[test]
fn uses_the_total_memory_only_of_old_servers() {
    let old = "eventstore_sys_mem_bytes{kind=\"free\"} 1\neventstore_sys_mem_bytes{kind=\"total\"} 4\n";
    let scoped = old.replace('{', "{otel_scope_name=\"EventStore.Core\",");
    for (body, total) in [
        (old.to_owned(), Some(4.0)),
        (old.replace("eventstore", "kurrentdb"), None),
        (scoped, None),
        (old.replace("} 4", "} 0"), None),
        (old.replace("eventstore_", ""), None),
    ] {
        let scrape = read(&body, options()).expect("a scrape");
        assert_eq!(value(&scrape, "system.memory.total"), total, "{body}");
        assert_eq!(reason(&scrape, MemoryTotal).is_empty(), total.is_some(), "{body}");
    }
}

#[test]
fn skips_nan_and_the_infinities_that_standard_detectors_would_read() {
    let body = "kurrentdb_a 1\nkurrentdb_b Nan\nkurrentdb_c +Inf\nkurrentdb_d -Inf\n\
        kurrentdb_gc_pause_duration_max_seconds +Inf\nkurrentdb_sys_load_avg{period=\"1m\"} Nan\n";
    let scrape = read(body, options()).expect("a scrape");
    let values: Vec<f64> = scrape.samples.iter().map(tidegate_event::Sample::value).collect();
    assert_eq!((values, scrape.not_finite), (vec![1.0, f64::MAX, f64::MIN], 2));
    assert!(!reason(&scrape, Load).is_empty());
}

#[test]
fn limit_does_not_apply_to_standard_samples() {
    let body = "kurrentdb_a 1\nkurrentdb_b 1\nkurrentdb_c 1\nkurrentdb_sys_load_avg{period=\"1m\"} 2\n";
    let scrape = read(body, options().with_most_samples(2)).expect("a scrape");
    assert_eq!((scrape.samples.len(), scrape.over), (3, 1));
    assert_eq!(value(&scrape, "system.load.1m"), Some(2.0));
}

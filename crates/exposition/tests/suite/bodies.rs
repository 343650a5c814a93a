//! Whole bodies: recorded from KurrentDB, and random.

use std::path::Path;

use proptest::prelude::*;
use tidegate_exposition::{Format, Kind, Part, Sample, Samples};

/// Name, content and format of each recorded body.
fn fixtures() -> Vec<(String, String, Format)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../sources/kurrentdb/tests/fixtures/metrics");
    let files = std::fs::read_dir(folder).expect("the folder").map(|entry| entry.expect("an entry").path());
    files
        .map(|path| {
            let name = path.file_name().expect("a name").to_string_lossy().into_owned();
            let format = if name.contains("openmetrics") { Format::OpenMetrics } else { Format::Text };
            (name, std::fs::read_to_string(&path).expect("a body"), format)
        })
        .collect()
}

/// A sample without its family, in a form that can be compared.
fn values(sample: &Sample<'_>) -> (String, Vec<(String, String)>, u64, Option<i64>) {
    let labels = sample.labels.iter().map(|(name, value)| (name.to_owned(), value.into_owned())).collect();
    let value = if sample.value.is_nan() { f64::NAN } else { sample.value };
    (sample.name.to_owned(), labels, value.to_bits(), sample.timestamp)
}

/// Returns whether a timestamp is on 26 July 2026, when the bodies were recorded.
fn is_recording_day(timestamp: i64) -> bool {
    (1_785_024_000_000..1_785_110_400_000).contains(&timestamp)
}

#[test]
fn finds_known_labels_and_checks_all_others() {
    let body = b"a{k=\"}\"} 1\nb{k=\"}\"} 2 # {id=\"7\"} 1\nc{k=\"}\"} x\nd{k=} 4\ne 5\n";
    let mut samples = Samples::new(body, Format::OpenMetrics);
    let items = std::iter::from_fn(|| samples.next_with(|text| (text == r#"k="}""#).then_some("known")));
    let found: Vec<_> = items.map(|item| item.ok().map(|(sample, found)| (sample.name, found))).collect();
    assert_eq!(found, [Some(("a", Some("known"))), Some(("b", None)), None, None, Some(("e", None))]);
}

#[test]
fn parses_every_line_of_kurrentdb() {
    let bodies = fixtures();
    assert_eq!(bodies.len(), 12);
    for (name, body, format) in bodies {
        let mut samples = Samples::new(body.as_bytes(), format);
        let parsed: Vec<_> =
            samples.by_ref().map(|item| item.unwrap_or_else(|error| panic!("{name}: {error}"))).collect();
        let lines: Vec<&str> = body.lines().filter(|line| !line.starts_with('#')).collect();
        assert_eq!(parsed.len(), lines.len(), "{name}");
        assert!(samples.has_ended() && samples.skipped() == 0, "{name}");
        for (sample, line) in parsed.iter().zip(lines) {
            let label_bytes: usize = sample.labels.iter().map(|(label, value)| label.len() + value.len()).sum();
            assert!(line.starts_with(sample.name) && line.matches("=\"").count() == sample.labels.iter().count());
            assert!(line.len() > sample.name.len() + label_bytes, "{line}");
            assert!(sample.timestamp.is_some_and(is_recording_day) || sample.name.ends_with("_info"), "{line}");
            assert!(!sample.name.ends_with("_duration_seconds_sum") || sample.part == Part::Sum, "{line}");
        }
    }
}

#[test]
fn both_formats_of_one_scrape_have_the_same_samples() {
    let bodies = fixtures();
    let samples = |name: &str| {
        let (_, body, format) = bodies.iter().find(|(candidate, ..)| candidate == name).expect("a fixture");
        let samples = Samples::new(body.as_bytes(), *format).map(|item| values(&item.expect("a sample")));
        samples.filter(|(name, ..)| !name.ends_with("_info")).collect::<Vec<_>>()
    };
    assert_eq!(samples("v26.1-leader.prom"), samples("v26.1-leader.openmetrics.prom"));
}

/// A body made of pieces of the syntax.
fn body(pieces: usize) -> impl Strategy<Value = String> {
    let syntax = "a|b_total|{|}|=|\"|\\|,| |\n|\r\n|#|# TYPE a counter\n|# EOF\n|é|1|2.5e-3|NaN|+Inf|c=\"d\"|\
                  a{le=\"1\"} 2 3\n|a{c=\"|\"} 1\n|\t|:";
    let piece = prop::sample::select(syntax.split('|').collect::<Vec<_>>());
    prop::collection::vec(piece, 0..pieces).prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(2048) })]

    #[test]
    fn random_bytes_cause_no_panic(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        for format in [Format::Text, Format::OpenMetrics] {
            let lines = bytes.split(|byte| *byte == b'\n').count();
            for error in Samples::new(&bytes, format).filter_map(Result::err) {
                prop_assert!((1..=lines).contains(&error.line()));
            }
        }
    }

    #[test]
    fn formatted_samples_parse_to_the_same_values(body in body(60)) {
        let parsed: Vec<_> = Samples::new(body.as_bytes(), Format::Text).filter_map(Result::ok).collect();
        let formatted: String = parsed.iter().map(|sample| sample.to_string() + "\n").collect();
        let again: Vec<_> = Samples::new(formatted.as_bytes(), Format::Text).map(|item| values(&item.unwrap())).collect();
        prop_assert_eq!(again, parsed.iter().map(values).collect::<Vec<_>>());
    }

    #[test]
    fn known_labels_do_not_change_the_result(body in body(60)) {
        for format in [Format::Text, Format::OpenMetrics] {
            let expected: Vec<_> = Samples::new(body.as_bytes(), format).collect();
            let known: Vec<&str> = expected.iter().flatten().map(|sample| sample.labels.as_str()).collect();
            let mut samples = Samples::new(body.as_bytes(), format);
            for expected in &expected {
                let item = samples.next_with(|text| known.contains(&text).then(|| text.to_owned())).unwrap();
                if let Ok((sample, Some(text))) = &item {
                    prop_assert_eq!(sample.labels.as_str(), text);
                }
                prop_assert_eq!(item.map(|(sample, _)| values(&sample)), expected.as_ref().map(values).map_err(Clone::clone));
            }
        }
    }

    #[test]
    fn a_body_parses_like_its_two_halves(first in body(30), second in body(30)) {
        let parse = |body: &str| Samples::new(body.as_bytes(), Format::Text)
            .map(|item| item.map(|sample| values(&sample)).map_err(|error| error.kind()))
            .collect::<Vec<_>>();
        let first = first + "\n";
        prop_assert_eq!([parse(&first), parse(&second)].concat(), parse(&(first + &second)));
    }
}

#[test]
fn skipping_a_family_keeps_all_other_samples() {
    let similar = "# TYPE ab gauge\r\nab 1\r\n\r\nab{x=\"y\"} 2\nab1 3\n# TYPE cd gauge\ncd_count 4\n# TYPE ef counter\nef_total 5\n# EOF\n";
    for (file, body, format) in fixtures().into_iter().chain([("similar".into(), similar.into(), Format::Text)]) {
        let is_unneeded = |name: &str, kind| kind != Kind::Unknown && name.len().is_multiple_of(2);
        let mut all = Samples::new(body.as_bytes(), format);
        let mut samples = all.clone();
        let skipping = std::iter::from_fn(|| {
            samples.skip_families(is_unneeded);
            samples.next()
        });
        let expected = all.by_ref().flatten().filter(|sample| !is_unneeded(sample.family.name, sample.family.kind));
        assert!(skipping.flatten().map(|one| values(&one)).eq(expected.map(|one| values(&one))), "{file}");
        assert_eq!((samples.line(), samples.has_ended()), (all.line(), all.has_ended()), "{file}");
    }
}

//! Parses the Prometheus text format and OpenMetrics. A parsed sample that is formatted and parsed again must not
//! change.

use std::fmt::Write;

use tidegate_exposition::{Format, Limits, LineErrorKind, Sample, Samples};

/// The longest error message.
const MAX_MESSAGE: usize = 300;

pub(crate) fn check(body: &[u8]) {
    for format in [Format::Text, Format::OpenMetrics] {
        check_items(body, format);
        check_skipping(body, format);
        for (first, second) in halves(body) {
            let parts = [parse(first, format), parse(second, format)].concat();
            assert_eq!(parts, parse(body, format), "two halves parse like the whole body");
        }
    }
    check_formatting(body);
}

/// The values of a sample without its family. The bits of the number make `NaN` equal to itself.
#[derive(Debug, Clone, PartialEq)]
struct Values {
    name: String,
    labels: Vec<(String, String)>,
    bits: u64,
    timestamp: Option<i64>,
}

impl From<&Sample<'_>> for Values {
    fn from(sample: &Sample<'_>) -> Self {
        let labels = sample.labels.iter().map(|(name, value)| (name.to_owned(), value.into_owned())).collect();
        let value = if sample.value.is_nan() { f64::NAN } else { sample.value };
        Self { name: sample.name.to_owned(), labels, bits: value.to_bits(), timestamp: sample.timestamp }
    }
}

fn parse(body: &[u8], format: Format) -> Vec<Result<Values, LineErrorKind>> {
    let samples = Samples::new(body, format);
    samples.map(|item| item.map(|sample| Values::from(&sample)).map_err(|error| error.kind())).collect()
}

fn check_items(body: &[u8], format: Format) {
    let limits = Limits::default();
    let lines: Vec<&[u8]> = body.split(|byte| *byte == b'\n').collect();
    let mut samples = Samples::new(body, format).with_limits(limits);
    let (mut items, mut last_line) = (0, 0);
    while let Some(item) = samples.next() {
        items += 1;
        assert!(samples.line() > last_line, "a line has at most one item");
        last_line = samples.line();
        match item {
            Ok(sample) => check_sample(&sample, &limits),
            Err(error) => {
                assert_eq!(error.line(), last_line);
                assert!((1..=lines[last_line - 1].len() + 1).contains(&error.column()), "{error}");
                assert!(error.to_string().len() < MAX_MESSAGE, "{error}");
            }
        }
    }
    assert!(samples.line() <= lines.len() && items + samples.skipped() <= samples.line());
}

/// Skipping some families must not change the samples of the others.
fn check_skipping(body: &[u8], format: Format) {
    let is_unneeded = |family: &str| family.len().is_multiple_of(2);
    let needed = |sample: Sample<'_>| (!is_unneeded(sample.family.name)).then(|| Values::from(&sample));
    let mut samples = Samples::new(body, format);
    let skipping = std::iter::from_fn(|| {
        samples.skip_families(|family, _| is_unneeded(family));
        samples.next()
    });
    assert!(skipping.flatten().filter_map(needed).eq(Samples::new(body, format).flatten().filter_map(needed)));
}

fn check_sample(sample: &Sample<'_>, limits: &Limits) {
    assert!(!sample.name.is_empty() && sample.name.starts_with(sample.family.name), "{sample:?}");
    assert!(sample.labels.iter().count() <= limits.labels);
    for (name, value) in &sample.labels {
        assert!(!name.is_empty() && name.len().max(value.len()) <= limits.label_bytes, "{sample:?}");
        assert!(sample.labels.get(name).is_some());
    }
}

fn check_formatting(body: &[u8]) {
    let samples: Vec<_> = Samples::new(body, Format::Text).filter_map(Result::ok).collect();
    let mut formatted = String::new();
    for sample in &samples {
        writeln!(formatted, "{sample}").expect("a string accepts text");
    }
    // Escape sequences can make a line longer than the default limits.
    let limits = Limits::default().with_line_bytes(usize::MAX).with_label_bytes(usize::MAX);
    let parsed = Samples::new(formatted.as_bytes(), Format::Text).with_limits(limits);
    let parsed: Vec<_> = parsed.map(|item| Values::from(&item.expect("a formatted sample is valid"))).collect();
    assert_eq!(parsed, samples.iter().map(Values::from).collect::<Vec<_>>());
}

/// Splits `bytes` after the first and after the second line feed.
fn halves(bytes: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let ends = bytes.iter().enumerate().filter(|(_, byte)| **byte == b'\n').map(|(index, _)| index + 1);
    ends.take(2).map(|end| bytes.split_at(end))
}

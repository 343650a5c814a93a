//! Converts a response to samples, a few at a time.

use chrono::{DateTime, Utc};
use tidegate_event::internal::{is_built_in_metric, saturate};
use tidegate_event::{Labels, Name, Resource, Sample, SampleKind, Signal, text};
use tidegate_exposition::{Format, LineError, Part, Sample as TargetSample, Samples};
use tidegate_scrape::{Filter, SeriesTracker, Texts};
use tidegate_source::MetricDemand;

use crate::client::Body;

/// The most lines for one intake. It bounds the memory of samples on their way, and the wait of other tasks.
pub(crate) const BATCH: usize = 512;
/// The longest metric name in an alert, in characters.
const NAME_LIMIT: usize = 100;

pub(crate) struct Reader<'a> {
    lines: Samples<'a>,
    format: Format,
    filter: &'a Filter,
    demand: &'a MetricDemand,
    max_series: usize,
    resource: &'a Resource,
    at: DateTime<Utc>,
    /// The name of the last sample, and its metric unless that is skipped.
    last: (&'a str, Option<Metric>),
    is_done: bool,
    has_up: bool,
    /// The number of valid lines with a sample, including skipped ones.
    valid: usize,
    series: usize,
    /// The number of series beyond the limit, and the name of the first.
    beyond: Option<(usize, &'a str)>,
    /// The number of invalid lines, and the first error.
    invalid: Option<(usize, LineError)>,
}

struct Metric {
    name: Name,
    unit: Name,
    kind: Option<SampleKind>,
    /// The series of other metrics are only counted.
    is_needed: bool,
}

/// The result of a valid response.
pub(crate) struct Summary {
    pub(crate) series: usize,
    /// Whether the response has its own series `up`, without labels.
    pub(crate) has_up: bool,
    /// The number of lines that were left out, and the reason.
    pub(crate) left_out: Option<(usize, String)>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(
        body: &'a Body,
        filter: &'a Filter,
        demand: &'a MetricDemand,
        max_series: usize,
        resource: &'a Resource,
        at: DateTime<Utc>,
    ) -> Result<Self, String> {
        let text = body.bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&body.bytes);
        // Some lines of a page, such as "Error 404", are valid samples.
        if text.trim_ascii_start().starts_with(b"<") {
            return Err(
                "the response is a web page or XML; check the path of the URL, which is usually /metrics".into()
            );
        }
        let lines = Samples::new(text, body.format);
        Ok(Self {
            // OpenMetrics ends with `# EOF`, so a sample at its end is cut off.
            lines: if body.format == Format::Text { lines.with_complete_body() } else { lines },
            format: body.format,
            filter,
            demand,
            max_series,
            resource,
            at,
            last: ("", None),
            is_done: false,
            has_up: false,
            valid: 0,
            series: 0,
            beyond: None,
            invalid: None,
        })
    }

    /// Returns the samples of the next lines, possibly none; `None` after the last line.
    pub(crate) fn next_batch(&mut self, texts: &mut Texts, tracker: &mut SeriesTracker) -> Option<Vec<Signal>> {
        if self.is_done {
            return None;
        }
        let mut signals = Vec::with_capacity(BATCH);
        for _ in 0..BATCH {
            match self.lines.next_with(|text| texts.find_labels(text)) {
                Some(Ok((line, labels))) => {
                    let Some(sample) = self.convert(&line, labels, texts) else { continue };
                    tracker.add(&sample);
                    signals.push(sample.into());
                }
                Some(Err(error)) => self.invalid.get_or_insert((0, error)).0 += 1,
                None => {
                    self.is_done = true;
                    break;
                }
            }
        }
        Some(signals)
    }

    /// `labels`: those of the line, if they are converted already.
    fn convert(&mut self, line: &TargetSample<'a>, labels: Option<Labels>, texts: &mut Texts) -> Option<Sample> {
        self.valid += 1;
        if self.last.0 != line.name {
            self.last = (line.name, self.metric(line, texts));
        }
        let metric = self.last.1.as_ref().filter(|_| !line.value.is_nan())?;
        if self.series >= self.max_series {
            self.beyond.get_or_insert((0, line.name)).0 += 1;
            return None;
        }
        self.series += 1;
        self.has_up |= line.name == "up" && line.labels.iter().next().is_none();
        if !metric.is_needed {
            return None;
        }
        let value = saturate(line.value);
        let mut sample =
            Sample::new(metric.name.clone(), self.resource.clone(), value, metric.unit.clone(), self.at).ok()?;
        sample.labels = labels.unwrap_or_else(|| texts.labels(line.labels));
        sample.kind = metric.kind;
        Some(sample)
    }

    fn metric(&self, line: &TargetSample<'_>, texts: &mut Texts) -> Option<Metric> {
        // Buckets are selected like any other metric.
        let is_included = line.part != Part::Created && self.filter.includes(line.name, Part::Value);
        is_included.then(|| Metric {
            name: texts.name(line.name),
            unit: texts.name(tidegate_scrape::unit(line)),
            kind: tidegate_scrape::kind(line),
            is_needed: is_built_in_metric(line.name) || self.demand.includes(line.name),
        })
    }

    /// Returns the result after the last batch, or an error if all lines with data are invalid.
    pub(crate) fn finish(self) -> Result<Summary, String> {
        if let (0, Some((_, error))) = (self.valid, &self.invalid) {
            return Err(format!("the response is not Prometheus or OpenMetrics text: {error}"));
        }
        let mut reasons = Vec::new();
        if let Some((count, name)) = self.beyond {
            let (limit, name) = (self.max_series, text::line(name, NAME_LIMIT));
            reasons.push((count, format!("{count} series beyond `max_series` ({limit}), from the metric {name} on")));
        }
        if let Some((count, error)) = &self.invalid {
            let lines = if *count == 1 { "line" } else { "lines" };
            reasons.push((*count, format!("{count} invalid {lines}, first at {error}")));
        }
        if self.format == Format::OpenMetrics && !self.lines.has_ended() {
            reasons.push((1, "the end of the response, which has no `# EOF`".to_owned()));
        }
        let left_out = reasons.into_iter().reduce(|one, next| (one.0 + next.0, format!("{}; {}", one.1, next.1)));
        Ok(Summary { series: self.series, has_up: self.has_up, left_out })
    }
}

use chrono::{DateTime, Utc};
use tidegate_event::internal::{self, Audience, saturate};
use tidegate_event::{Labels, Name, Resource, Sample, SampleKind};
use tidegate_exposition::{Format, Kind, Limits, Part, Sample as ServerSample, Samples};
use tidegate_scrape::Filter;
use tidegate_source::MetricDemand;

use super::inputs;
use super::names::{self, Metric};
use super::standard_samples::{History, MachineValues, missing_cores};
use super::statuses::Statuses;
use super::surrogates;
use super::{MetricsError, MetricsErrorKind, MissingFigure, ReaderOptions, Scrape};
use crate::texts;
use crate::version::Version;

/// Four times the most labels of any metric of the server. A sample with more is invalid.
const LABEL_LIMIT: usize = 32;
const HISTOGRAM_PARTS: [(&str, Part); 3] = [("_count", Part::Count), ("_sum", Part::Sum), ("_bucket", Part::Bucket)];

/// Converts successive responses of one node's `/metrics` endpoint.
#[derive(Debug, Clone)]
pub struct Reader {
    options: ReaderOptions,
    filter: Filter,
    version: Option<Version>,
    history: History,
    /// The number of samples in the last response.
    last_count: usize,
}

impl Reader {
    /// The largest response accepted, in bytes. A server with hundreds of subscriptions and projections sends 1 MB.
    pub const MOST_BYTES: usize = 16 << 20;

    /// Creates a reader.
    pub fn new(options: ReaderOptions) -> Self {
        Self {
            filter: Filter::new(&options.include, &options.exclude),
            version: None,
            history: History::default(),
            last_count: 0,
            options,
        }
    }

    /// Sets the version of the server, such as `24.10.1`, from its gossip. Some versions report wrong values, which the
    /// reader then skips. Default: unknown.
    pub fn set_version(&mut self, version: &str) {
        self.version = Version::parse(version);
    }

    /// Sets the heap limit of the voting nodes, by which a read-only replica scales the configured memory.
    pub(crate) fn set_voters(&mut self, heap_limit: Option<f64>) {
        self.history.replica.voters = heap_limit;
    }

    pub(crate) fn has_physical_memory(&self) -> bool {
        self.options.physical_memory.is_some()
    }

    /// Returns the standard figures that will be missing in every response, to validate a configuration.
    pub fn missing_figures(&self) -> Vec<MissingFigure> {
        let is_missing = self.options.is_standard && self.options.physical_cores.is_none();
        is_missing.then(|| missing_cores(&self.options)).into_iter().collect()
    }

    /// Returns whether the filter includes the metric `name`.
    pub(crate) fn includes(&self, name: &str) -> bool {
        self.filter.includes(name, Part::Value)
    }

    /// Returns whether the filter leaves out all names of `metric`.
    pub(crate) fn excludes(&self, metric: &internal::Metric) -> bool {
        !metric.names.iter().any(|name| self.includes(name))
            || metric.occasional.is_some_and(|name| !self.includes(name))
    }

    pub(crate) fn has_original_names(&self) -> bool {
        self.options.has_original_names
    }

    pub(crate) fn max_samples(&self) -> usize {
        self.options.most_samples
    }

    pub(crate) fn version(&self) -> Option<Version> {
        self.version
    }

    /// Returns whether it creates the samples of the machine.
    pub(crate) fn is_standard(&self) -> bool {
        self.options.is_standard
    }

    /// Converts the body of a response. `content_type` is empty if the response has none. `at`, the time of the request
    /// by this machine's clock, becomes the timestamp of all samples. Invalid lines are skipped and counted.
    ///
    /// # Errors
    /// If the content type is not one of metrics, the body exceeds [`MOST_BYTES`](Self::MOST_BYTES), or it has no
    /// samples.
    pub fn read(&mut self, body: &[u8], content_type: &str, at: DateTime<Utc>) -> Result<Scrape, MetricsError> {
        self.read_needed(body, content_type, &MetricDemand::default(), at)
    }

    /// Like [`read`](Self::read), but skips the families that neither tidegate nor `demand` needs.
    pub(crate) fn read_needed(
        &mut self,
        body: &[u8],
        content_type: &str,
        demand: &MetricDemand,
        at: DateTime<Utc>,
    ) -> Result<Scrape, MetricsError> {
        let format = format(content_type)?;
        if body.len() > Self::MOST_BYTES {
            let message = format!("{} bytes exceed the limit of {}", body.len(), Self::MOST_BYTES);
            return Err(MetricsError::new(MetricsErrorKind::TooLarge, message));
        }
        self.convert(&surrogates::join(body), format, demand, at)
    }

    fn convert(
        &mut self,
        body: &[u8],
        format: Format,
        demand: &MetricDemand,
        at: DateTime<Utc>,
    ) -> Result<Scrape, MetricsError> {
        let mut converter = Converter::new(&self.options, &self.filter, at);
        // The poller adds the samples that it derives.
        converter.scrape.samples.reserve(self.last_count + self.last_count / 2);
        let mut samples = Samples::new(body, format).with_limits(Limits::default().with_labels(LABEL_LIMIT));
        loop {
            converter.count += samples.skip_families(|family, kind| !converter.needs(family, kind, demand));
            let Some(item) = samples.next_with(texts::find_labels) else { break };
            match item {
                Ok((sample, labels)) => {
                    converter.add(&sample, labels);
                    // Half of a response is buckets.
                    if sample.part == Part::Bucket && converter.is_skipping() {
                        samples.skip_same_name();
                    }
                }
                Err(error) => {
                    converter.scrape.faults += 1;
                    converter.scrape.first_fault.get_or_insert(error);
                }
            }
        }
        let Converter { mut scrape, machine, statuses, count, .. } = converter;
        if count == 0 {
            return Err(no_samples(scrape));
        }
        scrape.is_cut = !samples.has_ended();
        scrape.statuses = statuses.into_statuses();
        if scrape.is_leader() == Some(false) {
            scrape.samples.retain(|sample| !names::is_of_leader(&sample.name));
        }
        scrape.heap = machine.memory.heap();
        let standard = machine.into_samples(&self.options, self.version, &mut self.history, at);
        scrape.figures = standard.figures;
        if self.options.is_standard {
            scrape.samples.extend(standard.samples);
            scrape.missing = standard.missing;
        }
        self.last_count = scrape.samples.len();
        Ok(scrape)
    }
}

fn format(content_type: &str) -> Result<Format, MetricsError> {
    if content_type.trim().is_empty() {
        return Ok(Format::Text);
    }
    Format::of_content_type(content_type).ok_or_else(|| {
        let found: String = content_type.chars().take(80).collect();
        let message = format!("the content type is {found:?}; expected text/plain or application/openmetrics-text");
        MetricsError::new(MetricsErrorKind::ContentType, message)
    })
}

fn no_samples(scrape: Scrape) -> MetricsError {
    match scrape.first_fault {
        Some(error) => {
            MetricsError::new(MetricsErrorKind::Malformed, format!("no line is a sample; the first error is {error}"))
        }
        None => MetricsError::new(
            MetricsErrorKind::Empty,
            "the server exports no metrics; its metricsconfig.json has no Meters, or ExpectedScrapeIntervalSeconds is 0",
        ),
    }
}

/// Converts the samples of one response.
struct Converter<'a, 'b> {
    options: &'b ReaderOptions,
    filter: &'b Filter,
    at: DateTime<Utc>,
    scrape: Scrape,
    machine: MachineValues,
    statuses: Statuses<'a>,
    /// The number of samples, including skipped ones.
    count: usize,
    /// The conversion of the last name, which the next samples usually share.
    last: Option<Conversion<'a>>,
    /// The buffer for a converted name.
    name: String,
}

/// The conversion of one metric name.
struct Conversion<'a> {
    server_name: &'a str,
    metric: Metric<'a>,
    /// `None` if the filter leaves them out.
    output: Option<Output>,
    /// The same under the server's name.
    original: Option<Output>,
}

struct Output {
    name: Name,
    unit: Name,
    kind: Option<SampleKind>,
    audience: Audience,
}

impl Output {
    fn sample(
        &self,
        line: &ServerSample<'_>,
        labels: Option<Labels>,
        node: &Resource,
        at: DateTime<Utc>,
    ) -> Option<Sample> {
        let mut sample =
            Sample::new(self.name.clone(), node.clone(), saturate(line.value), self.unit.clone(), at).ok()?;
        sample.labels = labels.unwrap_or_else(|| texts::labels(line.labels));
        sample.kind = self.kind;
        sample.audience = self.audience;
        Some(sample)
    }
}

impl<'a, 'b> Converter<'a, 'b> {
    fn new(options: &'b ReaderOptions, filter: &'b Filter, at: DateTime<Utc>) -> Self {
        Self {
            options,
            filter,
            at,
            scrape: Scrape::default(),
            machine: MachineValues::default(),
            statuses: Statuses::default(),
            count: 0,
            last: None,
            name: String::new(),
        }
    }

    /// `labels`: those of the sample, if they are converted already.
    fn add(&mut self, sample: &ServerSample<'a>, labels: Option<Labels>) {
        self.count += 1;
        if names::is_metadata(sample) {
            return;
        }
        if self.last.as_ref().is_none_or(|last| last.server_name != sample.name) {
            self.last = Some(self.conversion(sample));
        }
        let Some(Conversion { metric, output, original, .. }) = &self.last else { return };
        if let Some(original) = original
            && self.scrape.originals.len() < self.options.most_samples
        {
            self.scrape.originals.extend(original.sample(sample, labels.clone(), &self.options.node, self.at));
        }
        if self.machine.add(metric, sample) {
            return;
        }
        if metric.is_own && metric.name == "statuses" {
            self.statuses.add(sample);
        }
        let Some(output) = output else { return };
        if sample.value.is_nan() || (sample.value.is_infinite() && inputs::must_be_finite(&output.name)) {
            self.scrape.not_finite += 1;
        } else if self.scrape.samples.len() >= self.options.most_samples {
            self.scrape.over += 1;
        } else {
            self.scrape.samples.extend(output.sample(sample, labels, &self.options.node, self.at));
        }
    }

    /// Returns whether tidegate or `demand` needs any metric of a family.
    fn needs(&mut self, family: &str, kind: Kind, demand: &MetricDemand) -> bool {
        let (metric, parts): (_, &[_]) = match kind {
            _ if self.options.has_original_names => return true,
            Kind::Counter | Kind::Gauge => (Metric::named(family, Part::Value), &[("", Part::Value)]),
            Kind::Histogram => (Metric::named(family, Part::Count), &HISTOGRAM_PARTS),
            _ => return true,
        };
        parts.iter().any(|&(suffix, part)| {
            self.name.clear();
            self.name.extend(["kurrentdb.", metric.name, suffix]);
            inputs::is_input(&self.name) || (self.filter.includes(&self.name, part) && demand.includes(&self.name))
        })
    }

    /// Returns whether the filter leaves out the last sample.
    fn is_skipping(&self) -> bool {
        self.last.as_ref().is_some_and(|last| last.output.is_none() && last.original.is_none())
    }

    fn conversion(&mut self, sample: &ServerSample<'a>) -> Conversion<'a> {
        let metric = Metric::new(sample);
        self.name.clear();
        self.name.extend(["kurrentdb.", metric.name]);
        let named = |name: &str, audience| Output {
            name: texts::name(name),
            unit: texts::name(names::unit(&metric, sample)),
            kind: names::kind(&metric, sample),
            audience,
        };
        let audience = if self.options.has_original_names { Audience::Detectors } else { Audience::All };
        let output = self.filter.includes(&self.name, sample.part).then(|| named(&self.name, audience));
        // Dashboards need the buckets too.
        let has_original = self.options.has_original_names && self.filter.includes(&self.name, Part::Value);
        let original = has_original.then(|| named(sample.name, Audience::Sinks));
        Conversion { server_name: sample.name, metric, output, original }
    }
}

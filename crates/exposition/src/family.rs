use crate::bytes::metric_name_end;

/// The metric that a sample belongs to, as described by the comments before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Family<'a> {
    /// The name, without the suffixes that samples add, such as `_bucket` or, in OpenMetrics, `_total`.
    pub name: &'a str,
    /// The type.
    pub kind: Kind,
    /// The unit from the `# UNIT` line, such as `seconds`.
    pub unit: Option<&'a str>,
    /// The text of the `# HELP` line, with its escape sequences.
    pub help: Option<&'a str>,
}

/// The type of a metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
#[non_exhaustive]
pub enum Kind {
    /// No type, or one that neither format defines.
    #[default]
    Unknown,
    /// A sum that only increases.
    Counter,
    /// A value that can increase and decrease.
    Gauge,
    /// The number of observations per bucket, since a start time.
    Histogram,
    /// A histogram of current values, whose buckets can decrease.
    GaugeHistogram,
    /// Quantiles.
    Summary,
    /// The constant 1, with information in the labels.
    Info,
    /// A sample for each state: 1 if it is active, otherwise 0.
    StateSet,
}

/// The role of a sample in its [`Family`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Part {
    /// The value, or a quantile of a summary.
    Value,
    /// `_bucket` of a histogram: the number of observations up to the value of the label `le`.
    Bucket,
    /// `_sum` of a histogram or summary.
    Sum,
    /// `_count` of a histogram or summary.
    Count,
    /// `_created`: the start time of a counter, histogram or summary, in seconds since 1970.
    Created,
}

impl<'a> Family<'a> {
    pub(crate) fn new(name: &'a str) -> Self {
        Self { name, kind: Kind::Unknown, unit: None, help: None }
    }

    /// Returns the role of the sample `name`, or `None` if it belongs to another family.
    pub(crate) fn part(&self, name: &str) -> Option<Part> {
        self.part_with_suffix(name.strip_prefix(self.name)?.as_bytes())
    }

    /// Returns whether `line` begins with the name of one of its samples.
    pub(crate) fn begins(&self, line: &[u8]) -> bool {
        let Some(rest) = line.strip_prefix(self.name.as_bytes()) else { return false };
        let (suffix, rest) = rest.split_at(metric_name_end(rest, 0));
        matches!(rest.first(), Some(b'{' | b' ')) && self.part_with_suffix(suffix).is_some()
    }

    fn part_with_suffix(&self, suffix: &[u8]) -> Option<Part> {
        if suffix.is_empty() {
            return Some(Part::Value);
        }
        match (self.kind, suffix) {
            (Kind::Counter, b"_total") | (Kind::Info, b"_info") => Some(Part::Value),
            (Kind::Histogram | Kind::GaugeHistogram, b"_bucket") => Some(Part::Bucket),
            (Kind::Histogram | Kind::Summary, b"_sum") | (Kind::GaugeHistogram, b"_gsum") => Some(Part::Sum),
            (Kind::Histogram | Kind::Summary, b"_count") | (Kind::GaugeHistogram, b"_gcount") => Some(Part::Count),
            (Kind::Counter | Kind::Histogram | Kind::Summary, b"_created") => Some(Part::Created),
            _ => None,
        }
    }
}

impl Kind {
    pub(crate) fn parse(name: &str) -> Self {
        match name {
            "counter" => Self::Counter,
            "gauge" => Self::Gauge,
            "histogram" => Self::Histogram,
            "gaugehistogram" => Self::GaugeHistogram,
            "summary" => Self::Summary,
            "info" => Self::Info,
            "stateset" => Self::StateSet,
            _ => Self::Unknown,
        }
    }
}

use tidegate_event::internal::ESSENTIAL_PREFIX;
use wildmatch::WildMatch;

/// The metrics that an integration receives. The selection affects neither the detectors nor other integrations.
///
/// ```
/// # use tidegate_delivery::MetricSelection;
/// let selection = MetricSelection::new(["essential", "kurrentdb.gc_*"]);
/// assert!(selection.includes("tidegate.essential.load"));
/// assert!(selection.includes("kurrentdb_gc_heap_size_bytes"));
/// assert!(MetricSelection::new(["kurrentdb.io_events_total"]).includes("kurrentdb.io_events"));
/// assert!(!selection.includes("system.load.1m"));
/// assert!(!MetricSelection::new(["*"]).includes("tidegate.essential.load"));
/// ```
#[derive(Debug, Clone, PartialEq)]
pub struct MetricSelection {
    entries: Vec<String>,
    has_all: bool,
    of_sources: Vec<WildMatch>,
    essential: Vec<WildMatch>,
}

impl MetricSelection {
    /// Selects the metrics that match any entry.
    ///
    /// - `all` is every metric of the sources. It is the default.
    /// - `essential` is a small set of gauges that the router derives from them, named `tidegate.essential.*`. A pattern
    ///   matches these only if it begins with that prefix.
    /// - Any other entry is a pattern, in which `*` matches any text, and `?` and `.` match one character.
    pub fn new(entries: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let mut selection = Self { entries: Vec::new(), has_all: false, of_sources: Vec::new(), essential: Vec::new() };
        for entry in entries {
            selection.entries.push(entry.as_ref().to_owned());
            match entry.as_ref() {
                word if word.eq_ignore_ascii_case("all") => selection.has_all = true,
                word if word.eq_ignore_ascii_case("essential") => selection.essential.push(WildMatch::new("*")),
                pattern if pattern.starts_with(ESSENTIAL_PREFIX) => selection.essential.push(WildMatch::new(pattern)),
                pattern => {
                    // The server's own names have `_` where tidegate's have a dot.
                    let pattern = pattern.replace('.', "?");
                    let counter = pattern.strip_suffix("_total").filter(|start| !start.ends_with('*'));
                    selection.of_sources.push(WildMatch::new(counter.unwrap_or(&pattern)));
                }
            }
        }
        selection
    }

    /// Returns whether it selects the metric `name`.
    pub fn includes(&self, name: &str) -> bool {
        if name.starts_with(ESSENTIAL_PREFIX) {
            return self.essential.iter().any(|pattern| pattern.matches(name));
        }
        // tidegate's name of a counter lacks the suffix.
        let matches = |pattern: &WildMatch| {
            pattern.matches(name) || name.strip_suffix("_total").is_some_and(|name| pattern.matches(name))
        };
        self.has_all || self.of_sources.iter().any(matches)
    }

    /// Returns the entries that are patterns, as they were written.
    #[doc(hidden)]
    pub fn patterns(&self) -> impl Iterator<Item = &str> {
        let is_word = |entry: &str| entry.eq_ignore_ascii_case("all") || entry.eq_ignore_ascii_case("essential");
        self.entries.iter().map(String::as_str).filter(move |entry| !is_word(entry))
    }

    /// Returns whether it selects any essential metric.
    pub fn has_essential(&self) -> bool {
        !self.essential.is_empty()
    }
}

impl Default for MetricSelection {
    fn default() -> Self {
        Self::new(["all"])
    }
}

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use tidegate_detect::Detector;
use tidegate_router::{
    ALERTS_REFUSED, DETECTOR_FAILING, ISSUE_DIGEST, SINK_UNAVAILABLE, SOURCE_UNAVAILABLE, STORE_FAILING,
};
use tidegate_sink::Sink;

use crate::{ConfiguredSource, Refused, Section};

/// The kind of issue for a failed [test message](crate::PlannedIntegration::test_every).
pub const TEST_FAILED: &str = "test-failed";

/// The types of sources, sinks and detectors that a configuration can use, each with a factory.
///
/// Registering a type again replaces its factory.
pub struct Registry {
    pub(crate) sources: BTreeMap<String, Factory<ConfiguredSource>>,
    pub(crate) sinks: BTreeMap<String, Factory<Box<dyn Sink>>>,
    pub(crate) detectors: BTreeMap<String, DetectorEntry>,
    pub(crate) aliases: BTreeMap<String, String>,
}

/// Builds a component from its section.
pub(crate) type Factory<T> = Box<dyn Fn(&Section<'_>) -> Result<T, Refused> + Send + Sync>;

pub(crate) struct DetectorEntry {
    /// Whether the detector is active without a section.
    pub(crate) by_default: bool,
    pub(crate) build: Factory<Box<dyn Detector>>,
}

/// Other names, and ours: former names of the database, and the sinks in Kurrent Cloud's Terraform provider.
const ALIASES: [(&str, &str); 7] = [
    ("eventstoredb", "kurrentdb"),
    ("eventstore", "kurrentdb"),
    ("esdb", "kurrentdb"),
    ("opsGenie", "opsgenie"),
    ("pagerDuty", "pagerduty"),
    ("awsCloudWatchLogs", "cloudwatch-logs"),
    ("awsCloudWatchMetrics", "cloudwatch-metrics"),
];

impl Registry {
    /// Creates a registry without any types.
    pub fn new() -> Self {
        let aliases = ALIASES.into_iter().map(|(alias, kind)| (alias.to_owned(), kind.to_owned())).collect();
        Self { sources: BTreeMap::new(), sinks: BTreeMap::new(), detectors: BTreeMap::new(), aliases }
    }

    /// Creates a registry with the standard detectors, and the sources and sinks whose features are on.
    pub fn standard() -> Self {
        let registry = crate::detectors::register(Self::new());
        #[cfg(feature = "source-host")]
        let registry = crate::host::register(registry);
        #[cfg(feature = "source-kurrentdb")]
        let registry = crate::kurrentdb::register(registry);
        #[cfg(feature = "source-tail")]
        let registry = crate::tail::register(registry);
        #[cfg(feature = "sink-cloudwatch-logs")]
        let registry = crate::cloudwatch::logs::register(registry);
        #[cfg(feature = "sink-cloudwatch-metrics")]
        let registry = crate::cloudwatch::metrics::register(registry);
        #[cfg(feature = "sink-console")]
        let registry = crate::console::register(registry);
        #[cfg(feature = "sink-opsgenie")]
        let registry = crate::opsgenie::register(registry);
        #[cfg(feature = "sink-pagerduty")]
        let registry = crate::pagerduty::register(registry);
        #[cfg(feature = "sink-slack")]
        let registry = crate::slack::register(registry);
        #[cfg(feature = "sink-webhook")]
        let registry = crate::webhook::register(registry);
        registry
    }

    /// Registers a source: `factory` builds each `[[source]]` with `type = "kind"`.
    pub fn with_source(
        mut self,
        kind: impl Into<String>,
        factory: impl Fn(&Section<'_>) -> Result<ConfiguredSource, Refused> + Send + Sync + 'static,
    ) -> Self {
        self.sources.insert(kind.into(), Box::new(factory));
        self
    }

    /// Registers a sink: `factory` builds it for each `[[integration]]` with `sink = "kind"`.
    pub fn with_sink<S: Sink + 'static>(
        mut self,
        kind: impl Into<String>,
        factory: impl Fn(&Section<'_>) -> Result<S, Refused> + Send + Sync + 'static,
    ) -> Self {
        self.sinks.insert(kind.into(), Box::new(move |section| Ok(Box::new(factory(section)?))));
        self
    }

    /// Registers a detector that is active only in a configuration with the section `[detector.kind]`.
    pub fn with_detector<D: Detector + 'static>(
        self,
        kind: impl Into<String>,
        factory: impl Fn(&Section<'_>) -> Result<D, Refused> + Send + Sync + 'static,
    ) -> Self {
        self.with_detector_entry(kind.into(), false, factory)
    }

    /// Registers a detector that is active unless its section has `enabled = false`. Without a section, the factory gets
    /// an empty one.
    pub fn with_default_detector<D: Detector + 'static>(
        self,
        kind: impl Into<String>,
        factory: impl Fn(&Section<'_>) -> Result<D, Refused> + Send + Sync + 'static,
    ) -> Self {
        self.with_detector_entry(kind.into(), true, factory)
    }

    fn with_detector_entry<D: Detector + 'static>(
        mut self,
        kind: String,
        by_default: bool,
        factory: impl Fn(&Section<'_>) -> Result<D, Refused> + Send + Sync + 'static,
    ) -> Self {
        let build: Factory<Box<dyn Detector>> = Box::new(move |section| Ok(Box::new(factory(section)?)));
        self.detectors.insert(kind, DetectorEntry { by_default, build });
        self
    }

    /// Adds another name for a source or sink.
    pub fn with_alias(mut self, alias: impl Into<String>, kind: impl Into<String>) -> Self {
        self.aliases.insert(alias.into(), kind.into());
        self
    }

    /// Returns the kinds of issues that the detectors, the router and the agent can open.
    pub fn issue_kinds(&self) -> Vec<&str> {
        let others = [
            ALERTS_REFUSED,
            DETECTOR_FAILING,
            ISSUE_DIGEST,
            SINK_UNAVAILABLE,
            SOURCE_UNAVAILABLE,
            STORE_FAILING,
            TEST_FAILED,
        ];
        self.detectors.keys().map(String::as_str).chain(others).collect()
    }

    /// Returns all values of `type` in a `[[source]]`.
    pub(crate) fn source_types(&self) -> BTreeSet<String> {
        self.sources.keys().cloned().chain([crate::build::ALERTMANAGER.to_owned()]).collect()
    }

    /// Returns the type for a name or alias, in upper or lower case. A registered type comes before an alias.
    pub(crate) fn resolve<'a>(&'a self, name: &'a str) -> &'a str {
        let registered = || self.sources.keys().chain(self.sinks.keys()).map(|kind| (kind, kind));
        let all = || registered().chain(&self.aliases);
        let exact = all().find(|(known, _)| *known == name);
        exact.or_else(|| all().find(|(known, _)| known.eq_ignore_ascii_case(name))).map_or(name, |(_, kind)| kind)
    }
}

/// Creates a registry without any types, like [`new`](Registry::new).
impl Default for Registry {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registry")
            .field("sources", &self.sources.keys())
            .field("sinks", &self.sinks.keys())
            .field("detectors", &self.detectors.keys())
            .finish_non_exhaustive()
    }
}

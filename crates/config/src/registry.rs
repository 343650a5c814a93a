use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::de::DeserializeOwned;
use tidegate_base::Tenancy;
use tidegate_detect::Detector;
use tidegate_event::internal::API_INTEGRATIONS_FAILING;
use tidegate_event::internal::SETTING_UNUSABLE;
use tidegate_router::{MONITORING_DOWN, OWN_KINDS, STANDBY_MISSING};
use tidegate_sink::{Metadata, Registration, Setup, Sink};

use crate::service::refuse_setting;
use crate::{ConfiguredSource, Refused, Section};

/// The kind of issue for a failed [test message](crate::PlannedIntegration::test_every).
pub const TEST_FAILED: &str = "test-failed";

/// The type of the source. It is not in the registry, because the HTTP server receives its alerts.
pub(crate) const ALERTMANAGER: &str = "alertmanager";

/// The types of sources, sinks and detectors that a configuration can use, each with a factory.
///
/// Registering a type again replaces its factory.
pub struct Registry {
    pub(crate) sources: BTreeMap<String, Factory<ConfiguredSource>>,
    pub(crate) sinks: BTreeMap<String, SinkEntry>,
    pub(crate) detectors: BTreeMap<String, DetectorEntry>,
    pub(crate) aliases: BTreeMap<String, String>,
    /// The limits for the settings of tenants.
    pub(crate) tenancy: Tenancy,
}

/// Builds a component from its section.
pub(crate) type Factory<T> = Box<dyn Fn(&Section<'_>) -> Result<T, Refused> + Send + Sync>;

pub(crate) struct DetectorEntry {
    /// Whether the detector is active without a section.
    pub(crate) by_default: bool,
    pub(crate) build: Factory<Box<dyn Detector>>,
}

pub(crate) struct SinkEntry {
    pub(crate) metadata: Metadata,
    pub(crate) build: Factory<Box<dyn Sink>>,
}

impl Registry {
    /// Creates a registry without any types.
    pub fn new() -> Self {
        Self {
            sources: BTreeMap::new(),
            sinks: BTreeMap::new(),
            detectors: BTreeMap::new(),
            aliases: BTreeMap::new(),
            tenancy: Tenancy::default(),
        }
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

    /// Registers a sink with its aliases, storm limit, credentials and entry in `tidegate init`.
    pub fn with_registration<C: DeserializeOwned + 'static>(mut self, registration: Registration<C>) -> Self {
        let kind = registration.name;
        for alias in &registration.aliases {
            self = self.with_alias(*alias, kind);
        }
        let metadata = registration.metadata.clone();
        let build: Factory<Box<dyn Sink>> = Box::new(move |section| {
            let mut settings = section.parse()?;
            (registration.set_external_url)(&mut settings, &section.external_url);
            registration.build_limited(settings, section.concurrency).map_err(|error| refuse_setting(section, &error))
        });
        self.sinks.insert(kind.to_owned(), SinkEntry { metadata, build });
        self
    }

    /// Registers a sink: `factory` builds it for each `[[integration]]` with `sink = "kind"`.
    ///
    /// A new type has no storm limit and no entry in `tidegate init`; for these, use
    /// [`with_registration`](Self::with_registration). A type that is already registered keeps them.
    pub fn with_sink<S: Sink + 'static>(
        mut self,
        kind: impl Into<String>,
        factory: impl Fn(&Section<'_>) -> Result<S, Refused> + Send + Sync + 'static,
    ) -> Self {
        let kind = kind.into();
        let mut metadata = self.sinks.remove(&kind).map(|entry| entry.metadata).unwrap_or_default();
        // The new sink may ignore their values, or have settings with the same names.
        metadata.fields.clear();
        let build: Factory<Box<dyn Sink>> = Box::new(move |section| Ok(Box::new(factory(section)?)));
        self.sinks.insert(kind, SinkEntry { metadata, build });
        self
    }

    /// Removes all sinks, so that a program can offer only those that it registers afterwards.
    pub fn without_sinks(mut self) -> Self {
        self.aliases.retain(|_, kind| !self.sinks.contains_key(kind));
        self.sinks.clear();
        self
    }

    /// Returns whether a sink notifies people, as chats and on-call services do. These are the sinks with a storm limit.
    #[doc(hidden)]
    pub fn notifies_people(&self, sink: &str) -> bool {
        self.sinks.get(sink).is_some_and(|entry| entry.metadata.storm_limit > 0)
    }

    /// Returns the sinks that `tidegate init` offers, in alphabetical order.
    #[doc(hidden)]
    pub fn setups(&self) -> impl Iterator<Item = (&str, &Setup)> {
        self.sinks.iter().filter_map(|(kind, entry)| Some((kind.as_str(), entry.metadata.setup.as_ref()?)))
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
        self.detectors
            .keys()
            .map(String::as_str)
            .chain(OWN_KINDS)
            .chain([API_INTEGRATIONS_FAILING, MONITORING_DOWN, SETTING_UNUSABLE, STANDBY_MISSING, TEST_FAILED])
            .collect()
    }

    /// Returns all values of `type` in a `[[source]]`.
    pub(crate) fn source_types(&self) -> BTreeSet<String> {
        self.sources.keys().cloned().chain([ALERTMANAGER.to_owned()]).collect()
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

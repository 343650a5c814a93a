use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tidegate_base::Secret;
use tidegate_detect::Detector;
use tidegate_event::internal::{Kind, ResourceLabels};
use tidegate_event::{EventKind, Guide};
use tidegate_router::routing::{Catalog, Routing};
use tidegate_router::{AlertSettings, Integration, MuteWindow, Router, RouterBuilder};

use crate::{ConfigError, ConfiguredSource, SharedState, UnreadableSetting};

/// The components of a valid configuration, built but not running yet.
pub struct Plan {
    pub(crate) sources: Vec<ConfiguredSource>,
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) detectors: Vec<Box<dyn Detector>>,
    /// The rules of the detectors in words, by kind.
    pub(crate) rules: BTreeMap<String, String>,
    /// The hash of the settings of each detector, by kind.
    pub(crate) detector_settings: BTreeMap<String, u32>,
    /// The detectors that have a section in the file.
    pub(crate) configured: BTreeSet<String>,
    /// The table of each rule and check, by name.
    pub(crate) named: BTreeMap<String, &'static str>,
    pub(crate) integrations: Vec<PlannedIntegration>,
    pub(crate) mutes: Vec<MuteWindow>,
    pub(crate) alerts: Option<AlertSettings>,
    pub(crate) guide: Option<Guide>,
    pub(crate) external_url: Option<String>,
    pub(crate) acknowledgement_timeout: Option<Duration>,
    pub(crate) status: Option<SocketAddr>,
    pub(crate) status_token: Option<Secret>,
    pub(crate) status_read_token: Option<Secret>,
    pub(crate) status_users: Vec<(String, Secret)>,
    pub(crate) status_user_header: Option<String>,
    pub(crate) status_tls: Option<(PathBuf, PathBuf)>,
    pub(crate) intake_token: Option<Secret>,
    pub(crate) heartbeat: Option<Heartbeat>,
    pub(crate) shared_state: Option<SharedState>,
    pub(crate) storage: Storage,
    pub(crate) warnings: Vec<ConfigError>,
    pub(crate) unreadable: Vec<UnreadableSetting>,
    pub(crate) files: BTreeSet<PathBuf>,
}

/// A URL to request regularly while everything works, `[heartbeat]`.
#[derive(Debug, Clone)]
pub struct Heartbeat {
    pub(crate) url: Secret,
    pub(crate) interval: Duration,
}

impl Heartbeat {
    /// Returns the URL, `heartbeat.url`.
    pub fn url(&self) -> &Secret {
        &self.url
    }

    /// Returns the time between two requests, `heartbeat.interval`.
    pub fn interval(&self) -> Duration {
        self.interval
    }
}

/// The state directory and the maximum size of the bulk log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Storage {
    pub(crate) dir: Option<PathBuf>,
    pub(crate) bulk_bytes: u64,
}

impl Storage {
    /// Returns settings to open the stores in `dir` without their configuration. No stored data is dropped.
    pub fn at(dir: impl Into<PathBuf>) -> Self {
        Self { dir: Some(dir.into()), bulk_bytes: u64::MAX }
    }

    /// Returns the folder, `state_dir`; `None` if everything is kept in memory.
    pub fn dir(&self) -> Option<&Path> {
        self.dir.as_deref()
    }

    /// Returns the maximum size of the bulk log in bytes, `bulk_size`. A full bulk log drops the oldest waiting logs and metrics.
    pub fn bulk_bytes(&self) -> u64 {
        self.bulk_bytes
    }
}

impl Plan {
    /// Returns the values that are valid but probably not intended, such as `"${NAME}"`, in the order of the file.
    pub fn warnings(&self) -> &[ConfigError] {
        &self.warnings
    }

    /// Returns the settings that [`Config::build_degraded`](crate::Config::build_degraded) could not read.
    #[doc(hidden)]
    pub fn unreadable(&self) -> &[UnreadableSetting] {
        &self.unreadable
    }

    /// Returns the paths that the file names: its secrets, certificates and logs.
    #[doc(hidden)]
    pub fn files(&self) -> impl Iterator<Item = &Path> {
        self.files.iter().map(PathBuf::as_path)
    }

    /// Returns whether an integration for alerts has its secrets and files. If none is for alerts, any integration counts.
    #[doc(hidden)]
    pub fn can_send(&self) -> bool {
        let has_alerts = self.integrations.iter().any(PlannedIntegration::sends_alerts);
        self.integrations.iter().any(|one| one.can_send && (one.sends_alerts() || !has_alerts))
    }

    /// Returns the sources, in the order of the file.
    pub fn sources(&self) -> &[ConfiguredSource] {
        &self.sources
    }

    /// Returns the labels of the sources.
    #[doc(hidden)]
    pub fn labels(&self) -> &ResourceLabels {
        &self.catalog.labels
    }

    /// Returns the issues that the file can open.
    #[doc(hidden)]
    pub fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// Returns the routing of these issues.
    #[doc(hidden)]
    pub fn routing(&self) -> Routing<'_> {
        Routing::new(&self.catalog, self.integrations.iter().map(PlannedIntegration::integration), &self.mutes)
    }

    /// Iterates over the kinds of all active detectors, including those that are active by default.
    pub fn detectors(&self) -> impl Iterator<Item = &str> {
        self.detectors.iter().map(Detector::kind)
    }

    /// Returns the built-in kinds that are not turned off, including those whose detectors only lack a source.
    #[doc(hidden)]
    pub fn enabled_kinds(&self) -> Vec<&'static str> {
        let is_active =
            |kind: &Kind| self.detectors().any(|name| name == kind.name) && !self.named.contains_key(kind.name);
        let awaits_source =
            |kind: &Kind| kind.is_only_with_source && !self.is_configured(kind.name) && !self.is_node_agent();
        Kind::ALL.iter().filter(|kind| is_active(kind) || awaits_source(kind)).map(|kind| kind.name).collect()
    }

    /// Returns the rule of a detector in words, such as `opens above 80 % for 2 min, closes below 80 %`. It is empty if
    /// the detector's factory [sets](crate::Section::set_rule) none.
    pub fn detector_rule(&self, kind: &str) -> &str {
        self.rules.get(kind).map_or("", String::as_str)
    }

    /// Returns whether the file has a section for this detector.
    pub fn is_configured(&self, kind: &str) -> bool {
        self.configured.contains(kind) || self.named.contains_key(kind)
    }

    /// Returns the table that configures a detector: `rule`, `check` or `detector`.
    pub fn detector_table(&self, kind: &str) -> &'static str {
        self.named.get(kind).copied().unwrap_or("detector")
    }

    /// Returns the integrations, in the order of the file.
    pub fn integrations(&self) -> &[PlannedIntegration] {
        &self.integrations
    }

    /// Returns the integration with this name.
    pub fn integration(&self, name: &str) -> Option<&PlannedIntegration> {
        self.integrations.iter().find(|one| &**one.integration.name() == name)
    }

    /// Returns the maintenance windows, in the order of the file.
    pub fn mutes(&self) -> &[MuteWindow] {
        &self.mutes
    }

    /// Returns whether there is a source `alertmanager`. The program has to serve its API.
    pub fn accepts_alerts(&self) -> bool {
        self.alerts.is_some()
    }

    /// Returns whether an integration forwards to a central agent, which then detects the problems of this node.
    pub fn is_node_agent(&self) -> bool {
        self.integrations.iter().any(PlannedIntegration::forwards)
    }

    /// Returns the source `agents`.
    #[cfg(feature = "forward")]
    #[doc(hidden)]
    pub fn agents_source(&self) -> Option<&ConfiguredSource> {
        self.sources.iter().find(|source| source.agents.is_some())
    }

    /// Returns the separate server of the source `agents`, if it has `listen`. The program has to run it.
    #[cfg(feature = "forward")]
    #[doc(hidden)]
    pub fn node_listener(&self) -> Option<&crate::NodeListener> {
        self.agents_source()?.node_listener.as_ref()
    }

    /// Returns the integrations whose `source` names `logs`, if no source may read logs.
    #[doc(hidden)]
    pub fn integrations_without_logs(&self) -> impl Iterator<Item = &Integration> {
        let has_logs = self.sources.iter().any(|source| source.may_read_logs);
        self.integrations.iter().filter(move |one| one.names_logs && !has_logs).map(PlannedIntegration::integration)
    }

    /// Returns the settings of the source `alertmanager`, if there is one.
    pub fn alert_settings(&self) -> Option<&AlertSettings> {
        self.alerts.as_ref()
    }

    /// Returns the address of the HTTP server, `status.listen`.
    pub fn status(&self) -> Option<SocketAddr> {
        self.status
    }

    /// Returns the token of the status page and the JSON API, `status.token`; `None` if only this machine can use them.
    pub fn status_token(&self) -> Option<&Secret> {
        self.status_token.as_ref()
    }

    /// Returns the read-only token of the status page and the JSON API, `status.read_token`.
    pub fn status_read_token(&self) -> Option<&Secret> {
        self.status_read_token.as_ref()
    }

    /// Returns the names and tokens of `status.users`.
    pub fn status_users(&self) -> &[(String, Secret)] {
        &self.status_users
    }

    /// Returns the header in which a proxy sends the name of a user, `status.user_header`.
    pub fn status_user_header(&self) -> Option<&str> {
        self.status_user_header.as_deref()
    }

    /// Returns the files `status.tls_certificate` and `status.tls_key`. The program has to read and validate them.
    pub fn status_tls(&self) -> Option<(&Path, &Path)> {
        self.status_tls.as_ref().map(|(certificate, key)| (certificate.as_path(), key.as_path()))
    }

    /// Returns the URL at which people reach the status page, `status.external_url`, without a final slash.
    pub fn external_url(&self) -> Option<&str> {
        self.external_url.as_deref()
    }

    /// Returns the location of the guide, to which alerts refer.
    pub fn guide(&self) -> Option<&Guide> {
        self.guide.as_ref()
    }

    /// Returns the bearer token for posting notifications, `intake.token`; `None` if only this machine can post.
    pub fn intake_token(&self) -> Option<&Secret> {
        self.intake_token.as_ref()
    }

    /// Returns the heartbeat, if it is configured. The program has to send it.
    pub fn heartbeat(&self) -> Option<&Heartbeat> {
        self.heartbeat.as_ref()
    }

    /// Returns the settings of `[shared_state]`, if the file has them. The program has to acquire and renew the lease.
    pub fn shared_state(&self) -> Option<&SharedState> {
        self.shared_state.as_ref()
    }

    /// Returns the folder and the sizes of the stores. The router of [`into_router`](Plan::into_router) keeps everything
    /// in memory until it gets stores.
    pub fn storage(&self) -> &Storage {
        &self.storage
    }

    /// Sets the folder of the stores, which replaces `state_dir`.
    pub fn with_state_dir(mut self, dir: impl Into<PathBuf>) -> Self {
        self.storage.dir = Some(dir.into());
        self
    }

    /// Sets the location of the guide, unless the file has `guide_url` or `status.external_url`. Default: none.
    pub fn with_default_guide(mut self, guide: Guide) -> Self {
        self.guide.get_or_insert(guide);
        self
    }

    /// Adds integrations, such as those of another file.
    pub fn with_integrations(mut self, integrations: impl IntoIterator<Item = PlannedIntegration>) -> Self {
        self.integrations.extend(integrations);
        self
    }

    /// Removes the sources, for a program that adds its own.
    pub fn without_sources(mut self) -> Self {
        self.sources.clear();
        self.alerts = None;
        self
    }

    /// Removes the detectors and returns them, to run them without a router.
    pub fn take_detectors(&mut self) -> Vec<Box<dyn Detector>> {
        std::mem::take(&mut self.detectors)
    }

    /// Replaces each detector by the result of `change`, such as a wrapper.
    pub fn map_detectors(mut self, change: impl FnMut(Box<dyn Detector>) -> Box<dyn Detector>) -> Self {
        self.detectors = self.detectors.into_iter().map(change).collect();
        self
    }

    /// Replaces each integration by the result of `change`.
    pub fn map_integrations(mut self, mut change: impl FnMut(Integration) -> Integration) -> Self {
        for planned in &mut self.integrations {
            planned.integration = change(planned.integration.clone());
        }
        self
    }

    /// Returns a router with all components, to which others can be added.
    pub fn into_router(self) -> RouterBuilder {
        let router =
            Router::builder().with_enabled_kinds(self.enabled_kinds()).with_detector_settings(self.detector_settings);
        let router = router.with_detectors(self.detectors).with_mute_windows(self.mutes);
        let router = if self.alerts.is_some() { router.with_alert_source("alertmanager") } else { router };
        let router = router
            .with_alert_settings(self.alerts.unwrap_or_default())
            .with_inhibit_rules(self.catalog.inhibit_rules.clone());
        let router = self.guide.into_iter().fold(router, RouterBuilder::with_guide);
        let router = self.external_url.into_iter().fold(router, RouterBuilder::with_external_url);
        let router = self.acknowledgement_timeout.into_iter().fold(router, RouterBuilder::with_acknowledgement_timeout);
        let router = self
            .catalog
            .labels
            .iter()
            .fold(router, |router, (resource, labels)| router.with_labels(resource.clone(), labels.clone()));
        let agents = self.sources.iter().filter(|one| one.has_node_agents);
        let router = router.with_measured(agents.flat_map(|one| one.measured.iter().cloned()));
        let router = self.sources.iter().fold(router, |router, one| {
            router.with_host_interval(&one.measured, one.measure_interval.unwrap_or_default())
        });
        let router =
            self.sources.into_iter().fold(router, |router, one| router.with_polled_source(one.source, one.resources));
        self.integrations.into_iter().fold(router, |router, one| router.with_integration(one.integration))
    }
}

impl fmt::Debug for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Plan")
            .field("sources", &self.sources)
            .field("detectors", &self.detectors().collect::<Vec<_>>())
            .field("integrations", &self.integrations)
            .field("status", &self.status)
            .finish()
    }
}

/// An integration with the type of its sink and its description.
#[derive(Debug, Clone)]
pub struct PlannedIntegration {
    pub(crate) integration: Integration,
    pub(crate) kind: String,
    pub(crate) description: Option<String>,
    pub(crate) test_every: Option<Duration>,
    pub(crate) settings: BTreeMap<String, String>,
    pub(crate) secrets: Vec<Secret>,
    /// Whether the secrets and files for its deliveries are readable.
    pub(crate) can_send: bool,
    /// Whether its `source` names `logs`.
    pub(crate) names_logs: bool,
}

impl PlannedIntegration {
    /// Returns the integration.
    pub fn integration(&self) -> &Integration {
        &self.integration
    }

    /// Returns whether it forwards to a central agent.
    #[doc(hidden)]
    pub fn forwards(&self) -> bool {
        self.kind == crate::build::FORWARDING_SINK
    }

    /// Returns the type of the sink, such as `console`.
    pub fn kind(&self) -> &str {
        &self.kind
    }

    /// Returns the secrets of the sink, so that a program can mask them.
    pub fn secrets(&self) -> &[Secret] {
        &self.secrets
    }

    /// Returns the operator's description.
    pub fn description(&self) -> Option<&str> {
        self.description.as_deref()
    }

    /// Returns the interval of test messages, if it is configured. The program has to send them.
    pub fn test_every(&self) -> Option<Duration> {
        self.test_every
    }

    /// Returns the settings that are text, such as `channel_id`, without those that may hold a secret.
    ///
    /// The items of a list are joined with commas.
    pub fn settings(&self) -> &BTreeMap<String, String> {
        &self.settings
    }

    fn sends_alerts(&self) -> bool {
        let subscription = self.integration.subscription();
        !subscription.is_muted() && subscription.kinds().contains(EventKind::Issue)
    }
}

//! Collects and checks the parts of a router.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use tidegate_base::{Clock, Random, SystemClock};
use tidegate_delivery::validate_name;
use tidegate_detect::Detector;
use tidegate_detect::internal::Invocation;
use tidegate_event::internal::ResourceLabels;
use tidegate_event::{Guide, Labels, Name, Resource};
use tidegate_source::Source;
use tidegate_store::{EventLog, MemoryLog, MemoryState, StateStore};
use tokio::runtime;
use tokio::sync::{Semaphore, mpsc, watch};

use crate::engine::{Channels, SourceState, StoreLocation};
use crate::handle::Handle;
use crate::intake_queue::IntakeQueue;
use crate::lease::{FencedState, LeaseWatch};
use crate::{
    ALERTS_REFUSED, AlertSettings, DETECTOR_FAILING, FormerPagers, ISSUE_DIGEST, InhibitRule, Integration,
    LISTENER_UNAVAILABLE, Lease, MuteWindow, Readings, RefusedPosts, Router, RouterError, RouterErrorKind,
    SINK_UNAVAILABLE, SOURCE_UNAVAILABLE, STORE_FAILING,
};

/// The kinds of issues that the router opens itself. No detector can have one of them.
#[doc(hidden)]
pub const OWN_KINDS: [&str; 7] = [
    ALERTS_REFUSED,
    DETECTOR_FAILING,
    ISSUE_DIGEST,
    LISTENER_UNAVAILABLE,
    SINK_UNAVAILABLE,
    SOURCE_UNAVAILABLE,
    STORE_FAILING,
];

/// How many bytes stay in memory while a store fails.
const RESERVE_BYTES: usize = 16 * 1024 * 1024;
/// The size limit of the log in memory.
const BULK_BYTES: usize = 64 * 1024 * 1024;

/// Builds a [`Router`].
///
/// By default, everything is stored in memory: logs and metrics up to 64 MiB, issues and notifications as the
/// [`Policy`](crate::Policy) of each integration says.
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct RouterBuilder {
    pub(crate) labels: ResourceLabels,
    pub(crate) is_complete: bool,
    pub(crate) sources: Vec<SourceState>,
    pub(crate) detectors: Vec<Box<dyn Detector>>,
    pub(crate) integrations: Vec<Integration>,
    pub(crate) mute_windows: Vec<MuteWindow>,
    pub(crate) alerts: AlertSettings,
    pub(crate) alert_source: Option<Name>,
    pub(crate) measured: Vec<Resource>,
    pub(crate) host_intervals: Vec<(Resource, Duration)>,
    /// The kinds that count for the coverage.
    pub(crate) enabled_kinds: Vec<Name>,
    pub(crate) detector_settings: BTreeMap<String, u32>,
    pub(crate) inhibit_rules: Vec<InhibitRule>,
    pub(crate) guide: Option<Guide>,
    pub(crate) external_url: Option<String>,
    pub(crate) acknowledge_command: Option<String>,
    pub(crate) has_commands: bool,
    pub(crate) invocation: Invocation,
    pub(crate) acknowledgement_timeout: Option<Duration>,
    /// The journal of state of format 1.
    pub(crate) journal: Option<Arc<dyn EventLog>>,
    pub(crate) bulk: Arc<dyn EventLog>,
    pub(crate) state: Arc<dyn StateStore>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) random: Random,
    pub(crate) readings: Readings,
    pub(crate) former_pagers: FormerPagers,
    pub(crate) changed_integrations: Vec<Name>,
    pub(crate) grace: Duration,
    pub(crate) reserve: usize,
    pub(crate) has_steady_issues: bool,
    pub(crate) sink_runtime: Option<runtime::Handle>,
    pub(crate) lease: LeaseWatch,
    pub(crate) shard: Option<Name>,
    pub(crate) agent: Option<Name>,
    pub(crate) state_identity: String,
    pub(crate) store_location: StoreLocation,
    pub(crate) is_takeover: bool,
    pub(crate) is_volatile: bool,
}

impl Default for RouterBuilder {
    fn default() -> Self {
        Self {
            labels: ResourceLabels::default(),
            is_complete: false,
            sources: Vec::new(),
            detectors: Vec::new(),
            integrations: Vec::new(),
            mute_windows: Vec::new(),
            alerts: AlertSettings::default(),
            alert_source: None,
            measured: Vec::new(),
            host_intervals: Vec::new(),
            enabled_kinds: Vec::new(),
            detector_settings: BTreeMap::new(),
            inhibit_rules: Vec::new(),
            guide: None,
            external_url: None,
            acknowledge_command: None,
            has_commands: false,
            invocation: Invocation::default(),
            acknowledgement_timeout: None,
            journal: None,
            bulk: Arc::new(MemoryLog::bounded(BULK_BYTES)),
            state: Arc::new(MemoryState::new()),
            clock: Arc::new(SystemClock::new()),
            random: Random::from_entropy(),
            readings: Readings::default(),
            former_pagers: FormerPagers::default(),
            changed_integrations: Vec::new(),
            grace: Duration::from_secs(10),
            reserve: RESERVE_BYTES,
            has_steady_issues: true,
            sink_runtime: None,
            lease: LeaseWatch::default(),
            shard: None,
            agent: None,
            state_identity: String::new(),
            store_location: StoreLocation::default(),
            is_takeover: false,
            is_volatile: true,
        }
    }
}

impl RouterBuilder {
    /// Adds a source. Use this method unless one of these cases applies:
    ///
    /// - The source polls named clusters or nodes, which you may delete or omit later: [`with_polled_source`](Self::with_polled_source).
    /// - The same, but it must keep reading while they are retired, like a log: [`with_source_watching`](Self::with_source_watching).
    /// - The router runs already: [`Handle::add_source`].
    pub fn with_source(self, source: impl Source + 'static) -> Self {
        self.with_source_watching(source, [])
    }

    /// Adds a source with the resources that the configuration names for it. If a later configuration no longer names a
    /// resource, its issues are closed at the start.
    pub fn with_source_watching(
        self,
        source: impl Source + 'static,
        resources: impl IntoIterator<Item = Resource>,
    ) -> Self {
        self.with_source_state(source, resources, false)
    }

    /// Like [`with_source_watching`](Self::with_source_watching), for a source that polls these resources. It is closed
    /// while all of them are [retired](Handle::retire), and continues at its cursor when one is restored. It cannot
    /// detect that itself, so another source or the [`Handle`] has to restore the resource.
    pub fn with_polled_source(
        self,
        source: impl Source + 'static,
        resources: impl IntoIterator<Item = Resource>,
    ) -> Self {
        self.with_source_state(source, resources, true)
    }

    /// Sets labels for the own issues of a cluster, node or part, such as `team`. Routes, mutes and templates see them.
    pub fn with_labels(mut self, resource: Resource, labels: Labels) -> Self {
        self.labels.set(resource, labels);
        self
    }

    /// Declares that the builder has all sources and integrations, also those that the handle added before a restart. The
    /// router then does not [wait for them](Handle::finish_restore).
    pub fn with_complete_configuration(mut self) -> Self {
        self.is_complete = true;
        self
    }

    /// Adds resources that are still measured, such as by node agents. Their issues stay open when no source names them any more.
    #[doc(hidden)]
    pub fn with_measured(mut self, resources: impl IntoIterator<Item = Resource>) -> Self {
        self.measured.extend(resources);
        self
    }

    /// Sets the interval of a host source. After a start, the figures of a server do not replace it any sooner.
    #[doc(hidden)]
    pub fn with_host_interval(mut self, nodes: &[Resource], interval: Duration) -> Self {
        self.host_intervals.extend(nodes.iter().map(|node| (node.clone(), interval)));
        self
    }

    /// Adds kinds whose detectors only lack a source. The coverage then shows that, and not that they are turned off.
    #[doc(hidden)]
    pub fn with_enabled_kinds(mut self, kinds: impl IntoIterator<Item = impl Into<Name>>) -> Self {
        self.enabled_kinds.extend(kinds.into_iter().map(Into::into));
        self
    }

    /// Sets the hash of each detector's settings, by kind. If it has changed, a lower severity applies at once.
    #[doc(hidden)]
    pub fn with_detector_settings(mut self, hashes: BTreeMap<String, u32>) -> Self {
        self.detector_settings = hashes;
        self
    }

    fn with_source_state(
        mut self,
        source: impl Source + 'static,
        resources: impl IntoIterator<Item = Resource>,
        is_polled: bool,
    ) -> Self {
        let mut source = SourceState::new(Arc::new(source), resources.into_iter().collect(), is_polled);
        source.yield_name_to(self.sources.iter().find(|first| first.name == source.name));
        self.sources.push(source);
        self
    }

    /// Adds a detector.
    pub fn with_detector(mut self, detector: impl Detector + 'static) -> Self {
        self.detectors.push(Box::new(detector));
        self
    }

    /// Adds several detectors.
    pub fn with_detectors(mut self, detectors: impl IntoIterator<Item = Box<dyn Detector>>) -> Self {
        self.detectors.extend(detectors);
        self
    }

    /// Adds an integration.
    pub fn with_integration(mut self, integration: Integration) -> Self {
        self.integrations.push(integration);
        self
    }

    /// Adds maintenance windows, in which issues are muted. They are not stored.
    pub fn with_mute_windows(mut self, windows: impl IntoIterator<Item = MuteWindow>) -> Self {
        self.mute_windows.extend(windows);
        self
    }

    /// Sets how [submitted alerts](Handle::submit_alerts) become issues.
    pub fn with_alert_settings(mut self, settings: AlertSettings) -> Self {
        self.alerts = settings;
        self
    }

    /// Lists the submitted alerts as a source with this name, in [`Snapshot::sources`](crate::Snapshot::sources). Default: not listed.
    pub fn with_alert_source(mut self, name: impl Into<Name>) -> Self {
        self.alert_source = Some(name.into());
        self
    }

    /// Adds rules by which alerts mute other alerts.
    pub fn with_inhibit_rules(mut self, rules: impl IntoIterator<Item = InhibitRule>) -> Self {
        self.inhibit_rules.extend(rules);
        self
    }

    /// Sets the location of the guide, to which alerts refer. Default: none, so they have no such link or command.
    ///
    /// It is not stored, so it also applies to the next events of issues that were open before the start.
    pub fn with_guide(mut self, guide: Guide) -> Self {
        self.guide = Some(guide);
        self
    }

    /// Sets a command that acknowledges the episode in its last argument, such as `tidegate ack`. A chat message shows it if
    /// the issue will escalate, and the message has neither a button nor a link to the status page. Default: none.
    pub fn with_acknowledge_command(mut self, command: impl Into<String>) -> Self {
        self.acknowledge_command = Some(command.into());
        self
    }

    /// Declares that the program is the agent, so that the remedies for an integration can name its commands.
    #[doc(hidden)]
    pub fn with_agent_commands(mut self) -> Self {
        self.has_commands = true;
        self
    }

    /// Sets the form of the `tidegate` commands in alerts.
    #[doc(hidden)]
    pub fn with_invocation(mut self, invocation: Invocation) -> Self {
        self.invocation = invocation;
        self
    }

    /// Sets the HTTP or HTTPS address at which people reach the status page. Each alert then
    /// [links](tidegate_event::IssueEvent::url) to the page of its episode. Default: none.
    pub fn with_external_url(mut self, url: impl Into<String>) -> Self {
        self.external_url = Some(url.into());
        self
    }

    /// Ends each new [acknowledgement](Handle::acknowledge) after this time, at least 1 s, unless it has an end of its own.
    /// Default: never.
    pub fn with_acknowledgement_timeout(mut self, timeout: Duration) -> Self {
        self.acknowledgement_timeout = Some(timeout.max(Duration::from_secs(1)));
        self
    }

    /// Sets the stores: `bulk` for logs and metrics, `state` for everything else.
    pub fn with_storage(mut self, bulk: impl EventLog + 'static, state: impl StateStore + 'static) -> Self {
        self.bulk = Arc::new(bulk);
        self.state = Arc::new(state);
        self.is_volatile = false;
        self
    }

    /// Like [`with_storage`](Self::with_storage), for stores that end with the process, as the default ones do.
    ///
    /// The router then sends the pending closes before it [stops](Handle::stop).
    pub fn with_volatile_storage(self, bulk: impl EventLog + 'static, state: impl StateStore + 'static) -> Self {
        Self { is_volatile: true, ..self.with_storage(bulk, state) }
    }

    /// Converts state of format 1 at the start, which has a journal of issues and notifications. After that, the journal is
    /// empty and can be deleted: see [`Records::has_converted_journal`](crate::Records::has_converted_journal).
    ///
    /// The router does not start if the journal ends before a position that the state refers to. To continue after files
    /// were lost, open the journal at [`Records::farthest`](crate::Records::farthest), for example with
    /// `DiskLogOptions::with_least_end`.
    pub fn with_journal(mut self, journal: impl EventLog + 'static) -> Self {
        self.journal = Some(Arc::new(journal));
        self
    }

    /// Sets a name that no other router has, so that two routers with the same pager do not close each other's alerts.
    ///
    /// It becomes a part of the [ID in a pager](tidegate_event::IssueKey::pager_id) of own issues and groups without a cluster
    /// or node. An open alert keeps its ID when the name changes. The routers of a shard must have the same name.
    pub fn with_unique_name(mut self, name: impl Into<Name>) -> Self {
        self.agent = Some(name.into());
        self
    }

    /// Sets a text that stays the same across restarts, and differs for a copy of the state.
    #[doc(hidden)]
    pub fn with_state_identity(mut self, identity: impl Into<String>) -> Self {
        self.state_identity = identity.into();
        self
    }

    /// Continues the [readings](Handle::readings) of a router with the same state, which must stop before this one runs.
    ///
    /// At the start, they get the limits of the new detectors, and lose the resources that no source names any more.
    ///
    /// This router also continues the timers of that one, such as the expiry of alerts and the duration of a failure. A failing
    /// integration tries again at once.
    pub fn with_readings(mut self, readings: Readings) -> Self {
        self.readings = readings;
        self
    }

    /// Sets the removed pagers whose alerts the program closes, so that the router does not warn of them.
    #[doc(hidden)]
    pub fn with_former_pagers(mut self, pagers: FormerPagers) -> Self {
        self.former_pagers = pagers;
        self
    }

    /// Names the integrations whose settings differ from those of the [former router](Self::with_readings). Their failures end.
    #[doc(hidden)]
    pub fn with_changed_integrations(mut self, names: impl IntoIterator<Item = impl Into<Name>>) -> Self {
        self.changed_integrations.extend(names.into_iter().map(Into::into));
        self
    }

    /// Sets the clock. Default: the system clock.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Arc::new(clock);
        self
    }

    /// Sets the generator for jitter and ids. Default: seeded by the system.
    pub fn with_random(mut self, random: Random) -> Self {
        self.random = random;
        self
    }

    /// Sets how long the integrations may deliver after the sources have stopped. Default 10 s.
    pub fn with_grace(mut self, grace: Duration) -> Self {
        self.grace = grace;
        self
    }

    /// Sets how many bytes stay in memory while a store fails. Above that, logs and metrics of polled sources are
    /// dropped, and changes of issues wait in their sources. Default 16 MiB.
    pub fn with_reserve_bytes(mut self, bytes: usize) -> Self {
        self.reserve = bytes;
        self
    }

    /// Sets whether unstable issues [stay open](tidegate_detect::Ledger::set_steady_issues). Default: true.
    pub fn with_steady_issues(mut self, is_steady: bool) -> Self {
        self.has_steady_issues = is_steady;
        self
    }

    /// Sets the runtime that calls the sinks and reads the log for them. Default: the runtime of the router.
    ///
    /// It must have time enabled, and run as long as the router.
    pub fn with_sink_runtime(mut self, runtime: runtime::Handle) -> Self {
        self.sink_runtime = Some(runtime);
        self
    }

    /// Lets the router call sinks and run listeners only while `lease` is valid. Default: always.
    ///
    /// After [`Lease::Lost`], or when the sender is dropped, [`Router::run`] ends at once with
    /// [`Fenced`](RouterErrorKind::Fenced), without delivering or saving.
    pub fn with_lease(mut self, lease: watch::Receiver<Lease>) -> Self {
        self.lease = LeaseWatch::new(lease);
        self
    }

    /// Declares that the state is shared with other machines under this name, while the bulk log is local.
    ///
    /// The keys of groups and of the router's own issues then depend on the name, and all positions of sources are saved in the
    /// state. While the state fails, every event of an issue that notifies people is sent unsaved, and so is the close of
    /// an issue that was never saved.
    pub fn with_shard(mut self, name: impl Into<Name>) -> Self {
        self.shard = Some(name.into());
        self
    }

    /// Sets whether the router takes over from one that may have had another configuration. Default: false.
    ///
    /// It then keeps the issues and the deliveries of detectors, sources, resources and integrations that it lacks, until
    /// [`Handle::end_takeover`] or a start without this setting.
    pub fn with_takeover(mut self, is_takeover: bool) -> Self {
        self.is_takeover = is_takeover;
        self
    }

    /// Checks the names and creates the router.
    ///
    /// # Errors
    /// When two sources, detectors or integrations have the same name, a name is invalid, or an integration subscribes only
    /// to events that its sink does not accept.
    pub fn build(mut self) -> Result<Router, RouterError> {
        unique("source", self.sources.iter().map(|source| &*source.name))?;
        let detected = unique("detector", self.detectors.iter().map(Detector::kind).chain(OWN_KINDS))?;
        let detected = Arc::new(detected.into_iter().map(Name::from).collect());
        unique("integration", self.integrations.iter().map(|integration| &**integration.name()))?;
        self.integrations.iter().try_for_each(Integration::validate)?;
        let (intake_queue, inbox) = IntakeQueue::new();
        let (sender, requests) = mpsc::unbounded_channel();
        let (stop, stopping) = watch::channel(false);
        self.lease.set_clock(Arc::clone(&self.clock));
        self.state = Arc::new(FencedState { state: self.state, lease: self.lease.clone() });
        let state = Arc::downgrade(&self.state);
        let bulk = Arc::downgrade(&self.bulk);
        let readings = self.readings.clone();
        let started = Arc::default();
        let guide = self.guide.clone();
        let rules = Arc::new(rule_names(&self.detectors));
        self.enabled_kinds
            .extend(self.detectors.iter().map(Detector::kind).filter(|kind| !rules.contains(*kind)).map(Name::from));
        let outage = watch::Sender::new(None);
        let handle = Handle {
            intake_queue,
            requests: sender,
            request_room: Arc::new(Semaphore::new(16)),
            stop,
            outage,
            started,
            has_notifications: Arc::default(),
            state,
            bulk,
            readings,
            refused_posts: RefusedPosts::default(),
            detected,
            rules,
            guide,
        };
        Ok(Router { parts: self, handle, channels: Channels { inbox, requests, stopping } })
    }
}

impl fmt::Debug for RouterBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RouterBuilder")
            .field("sources", &self.sources.iter().map(|source| &*source.name).collect::<Vec<_>>())
            .field("detectors", &self.detectors.iter().map(Detector::kind).collect::<Vec<_>>())
            .field("integrations", &self.integrations)
            .finish_non_exhaustive()
    }
}

/// Returns the kinds of the detectors that have a status. The running router reports a panic at the next request.
fn rule_names(detectors: &[Box<dyn Detector>]) -> BTreeSet<Name> {
    let has_status =
        |detector: &dyn Detector| catch_unwind(AssertUnwindSafe(|| detector.status().is_some())).unwrap_or(true);
    detectors.iter().filter(|detector| has_status(&***detector)).map(|detector| detector.kind().into()).collect()
}

fn unique<'a>(what: &str, names: impl Iterator<Item = &'a str>) -> Result<BTreeSet<&'a str>, RouterError> {
    let mut known = BTreeSet::new();
    for name in names {
        validate_name(what, name)?;
        if !known.insert(name) {
            let context = format!("there are two {what}s with the name `{name}`");
            return Err(RouterError::new(RouterErrorKind::InvalidName, context));
        }
    }
    Ok(known)
}

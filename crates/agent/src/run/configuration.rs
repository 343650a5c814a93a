//! A valid configuration, and the program built from it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tidegate::base::SecretFiles;
use tidegate::config::{
    ChangedSection, Config, ConfiguredSource, Plan, PlannedIntegration, Registry, UnreadableSetting,
};
use tidegate::event::{Guide, Name};
use tidegate::forward::SubmitError;
use tidegate::http::{TransportError, check_proxy};
use tidegate::router::routing::Catalog;
use tidegate::router::{Integration, RouterBuilder};
use tidegate::sinks::console::escape;
use tidegate::status::{BatchError, Notifications, Status, StatusPage};
use tokio::sync::mpsc;

use crate::args::RunArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::own_token;
use crate::program::{self, PROGRAM};
use crate::report::summary;
use crate::run::heartbeat::Heartbeat;
use crate::run::integrations::{Created, Integrations};
use crate::run::reload::{self, Reloader};
use crate::run::requests::Tools;
use crate::run::scheduled_tests::{ScheduledTests, schedule};
use crate::run::session::Session;
use crate::run::socket::{ServerKind, Sockets};
use crate::run::stores::Stores;
use crate::run::unusable::Unusable;
use crate::run::{certificate, changes, flags, shard, threads};
use crate::service::Starter;

pub(crate) struct Configuration {
    /// The file; `None` for the default configuration.
    pub(crate) file: Option<ConfigFile>,
    pub(crate) plan: Plan,
}

/// A valid configuration file.
pub(crate) struct ConfigFile {
    pub(crate) path: PathBuf,
    pub(crate) config: Config,
    pub(crate) integrations: Vec<PlannedIntegration>,
    /// The integrations in the state folder, which are part of the plan too.
    pub(crate) created: Created,
    pub(crate) unreadable: Vec<UnreadableSetting>,
    pub(crate) catalog: Arc<Catalog>,
    /// The secrets with which `integrations` were built.
    pub(crate) secrets: SecretFiles,
}

impl ConfigFile {
    /// Returns the sections that differ from those of `before`, with the integrations in the state folder.
    pub(crate) fn changes_since(&self, before: &Self) -> Vec<ChangedSection> {
        let mut changes = self.config.changes_since(&before.config);
        changes.extend(self.created.config.changes_since(&before.created.config));
        changes
    }

    /// Returns the integrations whose secret address, such as a routing key, differs from that `before`.
    pub(crate) fn new_addresses_since(&self, before: &Self) -> Vec<&Name> {
        let before = before.address_hashes();
        let is_new =
            |(name, hash): &(&Name, Option<u32>)| hash.is_some() && before.get(name).is_some_and(|old| old != hash);
        self.address_hashes().into_iter().filter(is_new).map(|(name, _)| name).collect()
    }

    /// Fails if a setting is unreadable, unless the agent that runs with `before` cannot use it either.
    pub(crate) fn check_unreadable_since(&self, before: &Self, registry: &Registry) -> Result<(), Failure> {
        if self.unreadable.is_empty() {
            return Ok(());
        }
        let mut known = before.unreadable.clone();
        // A secret may have been deleted since `before` was built.
        if let Ok(present) = before.config.build_degraded(registry) {
            known.extend(present.unreadable().iter().filter(|setting| setting.is_secret()).cloned());
        }
        let mut by_name: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for setting in &known {
            by_name.entry(setting.name()).or_default().push(setting);
        }
        let is_known =
            |one: &UnreadableSetting| by_name.get(&one.name()).into_iter().flatten().any(|it| it.is_same(one));
        let added = self.unreadable.iter().filter(|setting| !is_known(setting));
        let errors: Vec<_> = added.map(|setting| format!("{}: {}", setting.name(), setting.cause)).collect();
        if errors.is_empty() { Ok(()) } else { Err(Failure::Failed(escape(&errors.join("; ")).into_owned())) }
    }

    fn address_hashes(&self) -> BTreeMap<&Name, Option<u32>> {
        let all = self.integrations.iter().chain(&self.created.integrations).map(PlannedIntegration::integration);
        all.map(|one| (one.name(), one.sink().profile().address_hash())).collect()
    }

    /// Returns the integrations that were in the state folder `before`, and are no longer there.
    pub(crate) fn deleted_since(&self, before: &Self) -> Vec<Integration> {
        let before = before.created.integrations.iter().map(PlannedIntegration::integration);
        let is_kept = |name| self.created.integrations.iter().any(|kept| kept.integration().name() == name);
        before.filter(|one| !is_kept(one.name())).cloned().collect()
    }
}

impl Configuration {
    /// Reads a configuration file.
    pub(crate) fn read(path: &Path, registry: &Registry) -> Result<Self, Failure> {
        let config = Config::read(path).map_err(Failure::Config)?;
        Self::build(path, config, registry)
    }

    /// Builds a configuration whose unreadable settings are errors only if no integration could send.
    pub(crate) fn build_for_start(path: &Path, config: Config, registry: &Registry) -> Result<Self, Failure> {
        let degraded = Self::build_degraded(path, config.clone(), registry)?;
        if degraded.plan.can_send() { Ok(degraded) } else { Self::build(path, config, registry) }
    }

    /// Builds a configuration whose unreadable settings are warnings.
    pub(crate) fn build_degraded(path: &Path, config: Config, registry: &Registry) -> Result<Self, Failure> {
        let (plan, secrets) = SecretFiles::record(|| config.build_degraded(registry));
        Self::new(path, config, plan.map_err(Failure::Config)?, secrets, registry)
    }

    fn build(path: &Path, config: Config, registry: &Registry) -> Result<Self, Failure> {
        let (plan, secrets) = SecretFiles::record(|| config.build(registry));
        Self::new(path, config, plan.map_err(Failure::Config)?, secrets, registry)
    }

    /// Adds the integrations in the state folder to the plan of a file.
    fn new(
        path: &Path,
        config: Config,
        plan: Plan,
        secrets: SecretFiles,
        registry: &Registry,
    ) -> Result<Self, Failure> {
        let integrations = plan.integrations().to_vec();
        let created = Created::read(plan.storage().dir(), registry)?;
        let mut names = created.integrations.iter().map(|created| created.integration().name());
        if let Some(name) = names.find(|name| plan.integration(name).is_some()) {
            let file = escape(&path.display().to_string()).into_owned();
            let message = format!("the API has created an integration {name} too; give the one in {file} another name");
            return Err(Failure::Failed(message));
        }
        let plan = plan.with_integrations(created.integrations.clone()).with_default_guide(default_guide());
        let unreadable = plan.unreadable().to_vec();
        let file = ConfigFile {
            path: path.to_owned(),
            config,
            integrations,
            created,
            unreadable,
            catalog: Arc::clone(plan.catalog()),
            secrets,
        };
        Ok(Self { file: Some(file), plan })
    }

    /// Builds the default configuration with the given flags.
    pub(crate) fn from_flags(args: &RunArgs, registry: &Registry) -> Result<Self, Failure> {
        let plan = flags::build(args, registry)?.with_default_guide(default_guide());
        Ok(Self { file: None, plan })
    }

    /// Returns the name of the file, for messages.
    pub(crate) fn name(&self) -> String {
        match &self.file {
            Some(file) => file.path.display().to_string(),
            None => "the default configuration".to_owned(),
        }
    }

    /// Checks the proxy variables, unless nothing is sent over the network.
    pub(crate) fn check_proxy(&self) -> Result<(), TransportError> {
        let is_offline = self.plan.integrations().iter().all(|planned| planned.kind() == "console");
        if is_offline && self.plan.heartbeat().is_none() { Ok(()) } else { check_proxy() }
    }

    /// Returns the integration that the command line names.
    pub(crate) fn integration(&self, name: &str) -> Result<&PlannedIntegration, Failure> {
        self.plan.integration(name).ok_or_else(|| {
            let names: Vec<_> =
                self.plan.integrations().iter().map(|planned| &**planned.integration().name()).collect();
            let advice = if Path::new(name).is_file() { "; to use another file, write --config FILE" } else { "" };
            Failure::Usage(format!("unknown integration {name:?}; {} has {}{advice}", self.name(), names.join(", ")))
        })
    }

    pub(crate) fn integrations(&self) -> Vec<Integration> {
        self.plan.integrations().iter().map(|planned| planned.integration().clone()).collect()
    }

    /// Opens the stores, calls `first` to build the first session or server, and prints a summary. Also returns the parts
    /// that stay when the configuration is reloaded.
    pub(crate) async fn start<T>(
        self,
        context: &Context,
        first: impl AsyncFnOnce(&mut Reloader, Plan) -> Result<T, Failure>,
    ) -> Result<(T, Reloader), Failure> {
        // Destinations that need no proxy must still receive their alerts.
        if let Err(error) = self.check_proxy() {
            tracing::warn!(%error, "requests that need the proxy will fail");
        }
        // An upgrade must not stop the monitoring.
        if let Some(Err(problem)) = self.plan.shared_state().map(shard::check_encryption) {
            tracing::warn!("{problem}");
        }
        let mut text = format!("{PROGRAM} {} runs with {}:\n", PROGRAM.version(), escape(&self.name()));
        for source in self.plan.sources() {
            summary::source(&mut text, source);
            // The details need a complete measurement, which would delay the start of the other sources in a file.
            if self.file.is_none()
                && let Some(details) = source.details().await
            {
                summary::row(&mut text, "", &details.map_err(|error| Failure::failed(&error))?);
            }
        }
        summary::alert_source(&mut text, &self.plan);
        summary::detectors_and_integrations(&mut text, &self.plan, summary::Detail::Changed);
        let components = summary::components(&self.plan, summary::Detail::All);
        let warnings = summary::warnings(&self.plan);
        let tls = match certificate::read(ServerKind::Status, &self.plan) {
            // A single agent runs without its server, and its session reports the cause.
            Err(_) if self.plan.shared_state().is_none() => None,
            tls => tls?,
        };
        let server_summary = summary::Server::new(&self.plan, tls.as_ref());
        let storage = self.plan.storage().clone();
        let stores = Stores::open(&storage).await?;
        let shared_state = self.plan.shared_state().cloned();
        let warnings = warnings + &stores.check_origin(shared_state.is_some()).await?;
        let tests = ScheduledTests::new(stores.dir(), schedule(&self.plan));
        let integrations = Integrations::new(stores.dir(), context.registry.clone());
        self.file.iter().for_each(|file| integrations.configure(file));
        let mut reloader = Reloader::new(self.file, storage, stores.clone(), tests, integrations, tls.clone(), context);
        let first = first(&mut reloader, self.plan).await?;
        reloader.sockets().warn_of_expiry();
        if let Some(address) = reloader.sockets().status.address() {
            server_summary.describe(&mut text, address);
        }
        summary::node_agents(&mut text, reloader.sockets().nodes.address());
        let dir = stores.dir();
        summary::state(&mut text, dir, shared_state.as_ref());
        if shared_state.is_some() {
            summary::row(&mut text, "role", "standby, until this agent acquires the lease");
        }
        text.push_str(&dir.map(|dir| changes::since_last_start(dir, &components)).unwrap_or_default());
        text.push_str(&warnings);
        let has_keyboard = Starter::of_process() == Starter::Other || context.screen.is_message_terminal();
        text.push_str(if has_keyboard { "Press Ctrl-C to stop.\n\n" } else { "\n" });
        context.screen.print(crate::logging::report(tracing::Level::INFO, text));
        Ok((first, reloader))
    }
}

/// Connects the heartbeat checks to their routes.
fn with_heartbeats(notifications: Notifications, plan: &Plan) -> Notifications {
    let reporters = plan.sources().iter().filter_map(|source| source.check()?.reporter());
    reporters.fold(notifications, |notifications, reporter| {
        notifications.with_heartbeat(reporter.name().to_owned(), move |failure| {
            let reporter = reporter.clone();
            async move { reporter.report(failure.as_deref()).await.is_ok() }
        })
    })
}

/// Connects the source `agents` to its route.
fn with_node_agents(notifications: Notifications, plan: &Plan) -> Notifications {
    let Some((agents, token)) = plan.agents_source().and_then(ConfiguredSource::agents) else { return notifications };
    let agents = agents.clone();
    notifications.with_node_agents_of_clusters(token.clone(), move |body, cluster| {
        let agents = agents.clone();
        async move {
            match agents.submit_for(&body, cluster.as_deref()).await {
                Ok(()) => Ok(true),
                Err(SubmitError::Invalid(reason)) => Err(BatchError::Invalid(reason)),
                Err(SubmitError::OtherCluster(reason)) => Err(BatchError::OtherCluster(reason)),
                Err(SubmitError::Unsaved) => Err(BatchError::Unsaved),
                Err(_) => Ok(false),
            }
        }
    })
}

/// Builds the router with its HTTP servers. `extend` adds the parts that only this session has.
pub(crate) async fn build(
    plan: Plan,
    stores: &Stores,
    sockets: &mut Sockets,
    tests: &ScheduledTests,
    managed: &Integrations,
    reloads: mpsc::Sender<reload::Request>,
    extend: impl FnOnce(RouterBuilder) -> RouterBuilder,
) -> Result<Session, Failure> {
    let token = plan.intake_token().cloned();
    let mut unusable: Vec<_> = plan.unreadable().iter().cloned().map(Unusable::Unreadable).collect();
    let (for_status, for_nodes) = (sockets.status.settings(&plan), sockets.nodes.settings(&plan));
    let catalog = Arc::clone(plan.catalog());
    let page = status_page(&plan).with_catalog(Arc::clone(&catalog));
    let page = plan.external_url().into_iter().fold(page, StatusPage::with_external_url);
    let notes: Vec<_> = plan.sources().iter().flat_map(ConfiguredSource::notes).cloned().collect();
    let integrations = plan.integrations().iter().map(|planned| planned.integration().clone()).collect();
    let other_accounts = own_token::provide(&plan);
    let login = other_accounts.command().map(str::to_owned);
    let missing_heartbeat = summary::missing_heartbeat(&plan);
    let (heartbeat, accepts_alerts) = (Heartbeat::new(&plan)?, plan.accepts_alerts());
    let alerts = plan.alert_settings().cloned().unwrap_or_default();
    let notifications = with_node_agents(with_heartbeats(Notifications::new(), &plan), &plan);
    let is_steady = PROGRAM.has_steady_issues();
    let registry = managed.registry();
    let node_agents = plan.agents_source().and_then(ConfiguredSource::agents).map(|(agents, _)| agents.clone());
    let kinds: BTreeSet<String> = registry.issue_kinds().into_iter().chain(plan.detectors()).map(Into::into).collect();
    let mut router = plan
        .into_router()
        .with_complete_configuration()
        .with_detector(tests.detector())
        .with_steady_issues(is_steady)
        .with_agent_commands()
        .with_invocation(program::invocation())
        .with_acknowledge_command("tidegate ack");
    if let Some(runtime) = threads::for_sinks() {
        router = router.with_sink_runtime(runtime);
    }
    let router = stores.attach(extend(router)).build().map_err(|error| Failure::failed(&error))?;
    let create = || Status::for_node_agents(router.handle(), notifications.clone());
    let node_server = sockets.nodes.serve(for_nodes, &mut unusable, create).await?;
    let create = || {
        let notifications = token.into_iter().fold(notifications, Notifications::with_token);
        // Any name of an alert is a valid kind.
        let page = if accepts_alerts { page } else { page.with_issue_kinds(kinds) };
        let page = page.with_integrations(managed.clone());
        let page = page.with_reload(move || reload::request_over_http(reloads.clone()));
        let status = Status::new(router.handle()).with_notifications(notifications).with_page(page).with_notes(notes);
        let status = status.with_other_accounts(other_accounts);
        let status = if accepts_alerts { status.with_alerts() } else { status };
        stores.member().map(|member| member.peers.clone()).into_iter().fold(status, Status::with_peers)
    };
    let server = sockets.status.serve(for_status, &mut unusable, create).await?;
    let tools = match stores {
        Stores::Disk(_, state) | Stores::Shared(_, state, _) => Some(Arc::new(Tools {
            registry: registry.clone(),
            state: state.clone(),
            integrations,
            alerts,
            catalog,
            windows: Vec::new(),
            handle: Some(router.handle()),
            member: stores.member().cloned(),
            node_agents,
            missing_heartbeat,
            login,
        })),
        Stores::Memory(..) => None,
    };
    Ok(Session { router, server, node_server, heartbeat, tools, deleted: Vec::new(), unusable })
}

/// Returns the access to the status page, and its manual.
pub(crate) fn status_page(plan: &Plan) -> StatusPage {
    let page = plan.status_token().cloned().into_iter().fold(StatusPage::new(), StatusPage::with_token);
    let page = plan.status_read_token().cloned().into_iter().fold(page, StatusPage::with_read_token);
    let page = plan.status_users().iter().fold(page, |page, (name, token)| page.with_user(name, token.clone()));
    let page = plan.status_user_header().into_iter().fold(page, StatusPage::with_user_header);
    installed_manual().into_iter().fold(page, StatusPage::with_manual)
}

/// Finds the manual next to the binary, as in the archive, or next to its directory, as in `/usr`.
fn installed_manual() -> Option<std::path::PathBuf> {
    let binary = std::env::current_exe().ok()?;
    let mut candidates = binary.ancestors().skip(1).take(2).map(|prefix| prefix.join("share/doc/tidegate/html"));
    candidates.find(|directory| directory.join("index.html").is_file())
}

/// Returns the location of the guide for a configuration without a URL.
fn default_guide() -> Guide {
    Guide::command(&program::command("guide"))
}

//! Reloads the configuration file while the agent runs: on SIGHUP, by `tidegate reload` or `POST /-/reload`, and with
//! `--watch-config` when the file changes.

mod moves;
mod pagers;
mod request;
mod roles;

use std::fmt::Write as _;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use tidegate::config::{ChangedSection, Config, Difference, Plan, Storage};
use tidegate::router::routing::FoundNames;
use tidegate::router::{FormerPagers, Handle, RouterBuilder, RouterError};
use tidegate::sinks::console::escape;
use tidegate::status::Tls;
use tidegate::store::{Space, StateStore as _};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::sleep;

pub(crate) use self::request::{Request, request, request_over_http};
use self::request::{Requests, respond};
use self::roles::Membership;
use crate::context::Context;
use crate::failure::{Failure, chain};
use crate::program::PROGRAM;
use crate::report::readings::Readings;
use crate::report::routing::RoutingReport;
use crate::report::summary;
use crate::run::changes;
use crate::run::configuration::{ConfigFile, Configuration, build};
use crate::run::control::{self, Responder};
use crate::run::file_watch::FileWatch;
use crate::run::integrations::Integrations;
use crate::run::requests::Tools;
use crate::run::scheduled_tests::{ScheduledTests, schedule};
use crate::run::session::Session;
use crate::run::shard::Term;
use crate::run::socket::Sockets;
use crate::run::stop::Stop;
use crate::run::stores::Stores;
use crate::run::unusable::{self, Unusable};

/// The time until a change by the integrations API is applied. Clients send several changes and then read them, which a new
/// session would interrupt.
const API_DELAY: Duration = Duration::from_secs(1);
/// The longest delay after repeated errors.
const MAX_API_DELAY: Duration = Duration::from_mins(1);
/// The time between two checks of the unusable settings.
const RECOVERY_INTERVAL: Duration = Duration::from_secs(5);
/// The same after a failed recovery, whose errors would otherwise fill the log.
const SLOW_RECOVERY_INTERVAL: Duration = Duration::from_mins(1);

/// A part of a router that is not in the configuration.
enum Addition {
    /// The detector that reports the readings of the first session.
    Report(Box<Readings>),
    /// The readings and timers of the router before a reload, and the names of the changed integrations.
    Inherited(tidegate::router::Readings, Vec<String>),
}

/// The cause of a reload.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// A command, an HTTP request or SIGHUP.
    Request,
    /// The configuration file was written.
    File,
    /// A client of the integrations API has changed the integrations in the state folder.
    Api,
    /// An unusable setting is usable again.
    Recovery,
    /// This agent has acquired the lease of its shard.
    Takeover,
}

impl Cause {
    /// Returns whether the file and the certificate are read again. They may have changes that are not finished.
    fn reads_files(self) -> bool {
        matches!(self, Self::Request | Self::File)
    }
}

/// Reloads the configuration. Holds everything that stays open meanwhile.
pub(crate) struct Reloader {
    /// The file in use; `None` for the default configuration.
    file: Option<ConfigFile>,
    file_watch: Option<FileWatch>,
    storage: Storage,
    stores: Stores,
    tests: ScheduledTests,
    integrations: Integrations,
    pub(super) former_pagers: FormerPagers,
    sockets: Sockets,
    /// The settings that the present session runs without.
    unusable: Vec<Unusable>,
    /// Answers requests on the control socket.
    responder: watch::Sender<Responder>,
    /// `None` for a single agent.
    membership: Option<Membership>,
    /// `None` for a single agent or a standby.
    term: Option<Term>,
    requests: Requests,
    context: Context,
}

/// A session with a new configuration, which starts when the present one has stopped.
pub(crate) struct Reloaded {
    session: Session,
    text: String,
    request: Request,
}

impl Reloader {
    pub(crate) fn new(
        file: Option<ConfigFile>,
        storage: Storage,
        stores: Stores,
        tests: ScheduledTests,
        integrations: Integrations,
        tls: Option<Tls>,
        context: &Context,
    ) -> Self {
        Self {
            file,
            file_watch: None,
            storage,
            stores,
            tests,
            integrations,
            former_pagers: FormerPagers::default(),
            sockets: Sockets::new(tls),
            unusable: Vec::new(),
            responder: watch::Sender::new(Responder::Starting),
            membership: None,
            term: None,
            requests: Requests::new(),
            context: context.clone(),
        }
    }

    /// Builds the session at the start of a single agent.
    pub(crate) async fn first_session(&mut self, plan: Plan, readings: Option<Readings>) -> Result<Session, Failure> {
        self.sockets.status.is_optional = self.file.is_some();
        self.sockets.nodes.is_optional = true;
        self.session(plan, self.sockets.clone(), readings.map(|report| Addition::Report(Box::new(report)))).await
    }

    pub(crate) fn sockets(&self) -> &Sockets {
        &self.sockets
    }

    pub(crate) fn has_shard(&self) -> bool {
        self.membership.is_some()
    }

    /// Makes SIGHUP cause a reload, and with `watches_file` a change of the file. Returns the task that serves the
    /// control socket, if there is a state folder.
    pub(crate) fn accept_requests(&mut self, stop: &mut Stop, watches_file: bool) -> JoinSet<()> {
        stop.reload_on_hangup(self.requests());
        self.file_watch = self.file.as_ref().filter(|_| watches_file).map(|file| FileWatch::new(file.path.clone()));
        let mut tasks = JoinSet::new();
        if let Some(dir) = self.stores.dir() {
            tasks.spawn(control::serve(dir.to_owned(), self.responder.subscribe(), self.requests()));
        }
        tasks
    }

    fn requests(&self) -> mpsc::Sender<Request> {
        self.requests.sender.clone()
    }

    /// Sends the scheduled test messages.
    pub(crate) fn run_tests(&self) -> impl Future<Output = ()> + Send + 'static {
        let tests = self.tests.clone();
        async move { match tests.run().await {} }
    }

    /// Handles requests. Returns when a new configuration needs another session.
    pub(crate) async fn next(&mut self, handle: &Handle) -> Reloaded {
        let mut api_delay = None; // if changes by the integrations API are pending
        let mut interval = RECOVERY_INTERVAL;
        loop {
            let (request, cause) = tokio::select! {
                Some(request) = self.requests.receiver.recv() => (request, Cause::Request),
                () = file_changed(self.file_watch.as_mut()) => (Request::default(), Cause::File),
                () = sleep(api_delay.unwrap_or_default()), if api_delay.is_some() => (Request::default(), Cause::Api),
                () = unusable::recovery(&self.unusable, interval) => (Request::default(), Cause::Recovery),
                () = self.integrations.changed() => {
                    api_delay = Some(API_DELAY);
                    continue;
                }
            };
            match self.reload(handle, cause).await {
                Ok((Some(session), text)) if request.is_http => {
                    respond(request, Ok(String::new()));
                    return Reloaded { session, text, request: Request::default() };
                }
                Ok((Some(session), text)) => return Reloaded { session, text, request },
                Ok((None, text)) => {
                    api_delay = None;
                    self.report(text, request);
                }
                Err(failure) if cause == Cause::Recovery => {
                    refuse(&failure, request);
                    interval = SLOW_RECOVERY_INTERVAL;
                }
                Err(failure) => {
                    refuse(&failure, request);
                    api_delay = api_delay.map(|delay| (delay * 2).min(MAX_API_DELAY));
                }
            }
        }
    }

    /// Reports that the new configuration is in use, and returns its session.
    pub(crate) fn finish(&self, reloaded: Reloaded) -> Session {
        let Reloaded { session, text, request } = reloaded;
        self.report(text, request);
        session
    }

    /// Reads the configuration and applies it. Returns a description of the changes, and another session if one is needed.
    async fn reload(&mut self, handle: &Handle, cause: Cause) -> Result<(Option<Session>, String), Failure> {
        let (file, plan) = self.read(cause)?;
        let before = self.file.as_ref().unwrap_or(&file);
        let (changed, deleted) = (file.changes_since(before), file.deleted_since(before));
        if changed.is_empty() && !matches!(cause, Cause::Request | Cause::Recovery) {
            return Ok((None, String::new())); // an earlier reload has applied the change, or only a comment was changed
        }
        let leaving = pagers::leaving(before, &file, &changed, &self.context.registry);
        let has_same_faults = file.unreadable == before.unreadable;
        let sockets =
            if cause.reads_files() { self.sockets.with_certificates_of(&plan)? } else { self.sockets.clone() };
        let renewed = sockets.renewed_since(&self.sockets);
        let components = summary::components(&plan, summary::Detail::All);
        let (plan, routing) = describe_routing(handle, before, plan).await?;
        let schedule = schedule(&plan);
        check_stores(handle, self.term.as_ref()).await?;
        let mut applied = Vec::new();
        let ends_takeover = self.term.is_some() && cause.reads_files();
        if let Some(term) = self.term.as_mut().filter(|_| ends_takeover) {
            term.is_takeover = false;
        }
        // A secret file can change without its section.
        let new_addresses = file.new_addresses_since(self.file.as_ref().unwrap_or(&file));
        let has_same_keys = new_addresses.is_empty() && leaving.is_empty();
        let stays = is_live(&changed) && renewed.is_empty() && has_same_keys && has_same_faults;
        let session = if stays && self.apply(handle, &plan, &changed, &mut applied).await {
            if ends_takeover {
                handle.end_takeover().await.map_err(|error| Failure::failed(&error))?;
            }
            self.set_membership(self.membership_for(&plan));
            None
        } else {
            // `apply` may have failed because of a store.
            let session = async {
                check_stores(handle, self.term.as_ref()).await?;
                let integrations = changed.iter().filter(|section| section.key == "integration");
                let names = integrations.map(|section| section.name.clone()).collect();
                self.session(plan, sockets, Some(Addition::Inherited(handle.readings().clone(), names))).await
            };
            let session = session.await.map_err(|failure| with_applied(failure, &applied))?;
            self.former_pagers.set_leaving(leaving);
            Some(Session { deleted, ..session })
        };
        self.tests.replace(schedule);
        let title = match cause {
            Cause::Api => "Applied changes of the integrations API".to_owned(),
            Cause::Recovery => "Reloaded because a file or address is available again".to_owned(),
            Cause::Request | Cause::File | Cause::Takeover => {
                format!("Reloaded {}", escape(&file.path.display().to_string()))
            }
        };
        let mut text = changes::describe(title, &changed, self.stores.dir(), &components);
        for name in new_addresses {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "  integration {name} has another key or URL, so it receives the open issues again");
        }
        for tls in &renewed {
            summary::certificate(&mut text, tls.as_ref());
        }
        text.push_str(&routing);
        self.integrations.configure(&file);
        self.file = Some(file);
        Ok((session, text))
    }

    /// Builds the present configuration, and checks that it needs no restart.
    fn read(&self, cause: Cause) -> Result<(ConfigFile, Plan), Failure> {
        let Some(before) = &self.file else {
            return Err(Failure::Failed(format!("{PROGRAM} runs without a configuration file")));
        };
        let registry = &self.context.registry;
        let config = if cause.reads_files() {
            Config::read(&before.path).map_err(Failure::Config)?
        } else {
            before.config.clone()
        };
        let configuration = if cause == Cause::Takeover {
            Configuration::build_for_start(&before.path, config, registry)?
        } else {
            Configuration::build_degraded(&before.path, config, registry)?
        };
        let Configuration { file: Some(file), plan } = configuration else {
            return Err(Failure::Failed("there is no configuration file".to_owned()));
        };
        if cause != Cause::Takeover {
            file.check_unreadable_since(before, registry)?;
        }
        self.check_storage(plan.storage())?;
        if file.changes_since(before).iter().any(|section| section.key == "shared_state") {
            return Err(Failure::Failed(format!("`[shared_state]` has changed; restart {PROGRAM} to apply it")));
        }
        Ok((file, plan))
    }

    /// The stores stay open, so that no other process can lock them.
    fn check_storage(&self, storage: &Storage) -> Result<(), Failure> {
        let changed = match storage {
            storage if storage.dir() != self.storage.dir() => "state_dir",
            storage if storage.bulk_bytes() != self.storage.bulk_bytes() => "bulk_size",
            _ => return Ok(()),
        };
        Err(Failure::Failed(format!("`{changed}` has changed; restart {PROGRAM} to apply it")))
    }

    /// Applies new and changed integrations to the running router, and adds them to `applied`. Returns whether this
    /// succeeded.
    async fn apply<'a>(
        &self,
        handle: &Handle,
        plan: &Plan,
        changed: &'a [ChangedSection],
        applied: &mut Vec<&'a ChangedSection>,
    ) -> bool {
        if let Err(error) = apply(handle, plan, changed, applied).await {
            let error = &error as &dyn std::error::Error;
            tracing::warn!(error, "cannot change an integration while the router runs; starting a new router");
            return false;
        }
        self.responder.send_modify(|responder| {
            if let Responder::Router(tools) = responder {
                let integrations = plan.integrations().iter().map(|planned| planned.integration().clone()).collect();
                *tools = Arc::new(Tools { integrations, ..Tools::clone(tools) });
            }
        });
        true
    }

    /// Builds a session that continues with the same stores, and with the same listener if its address is the same.
    async fn session(
        &mut self,
        plan: Plan,
        mut sockets: Sockets,
        addition: Option<Addition>,
    ) -> Result<Session, Failure> {
        let stores = self.stores.during(self.term.as_ref());
        let membership = self.membership_for(&plan);
        let former_pagers = self.former_pagers.clone();
        let extend = move |router: RouterBuilder| match addition {
            Some(Addition::Report(report)) => router.with_detector(*report),
            Some(Addition::Inherited(readings, changed)) => {
                router.with_readings(readings).with_changed_integrations(changed).with_former_pagers(former_pagers)
            }
            None => router,
        };
        let session =
            build(plan, &stores, &mut sockets, &self.tests, &self.integrations, self.requests(), extend).await?;
        self.set_membership(membership);
        self.sockets = sockets;
        self.unusable.clone_from(&session.unusable);
        if let Some(tools) = &session.tools {
            self.responder.send_replace(Responder::Router(Arc::clone(tools)));
        }
        Ok(session)
    }

    fn report(&self, text: String, request: Request) {
        self.context.screen.print(crate::logging::report(tracing::Level::INFO, text.clone()));
        respond(request, Ok(text));
    }
}

/// Lists the changed recipients, the acknowledged issues that move, and the warnings.
async fn describe_routing(handle: &Handle, before: &ConfigFile, plan: Plan) -> Result<(Plan, String), Failure> {
    let running = handle.routing_table(Arc::clone(&before.catalog)).await.map_err(|error| Failure::failed(&error))?;
    let moves = moves::acknowledged(handle, &plan).await.map_err(|error| Failure::failed(&error))?;
    let write = move |routing: &RoutingReport<'_>| {
        routing.changes("The recipients have changed:", &running) + &moves + &routing.warnings(&FoundNames::new())
    };
    RoutingReport::in_background(plan, write).await
}

/// Completes when the watched file has changed.
async fn file_changed(watch: Option<&mut FileWatch>) {
    match watch {
        Some(watch) => watch.changed().await,
        None => pending().await,
    }
}

/// Refuses a reload while a store fails: the router could not be stopped without loss.
async fn check_stores(handle: &Handle, term: Option<&Term>) -> Result<(), Failure> {
    let snapshot = handle.snapshot().await.map_err(|error| Failure::failed(&error))?;
    if let Some(why) = snapshot.store_failing {
        return Err(Failure::Failed(format!("a store fails, so no change can be applied without loss: {why}")));
    }
    // A router with nothing to save does not detect an outage, but the next one could not load the state.
    let Some(term) = term else { return Ok(()) };
    let unreadable = |error| Failure::Failed(format!("cannot read the shared state: {}", chain(&error)));
    term.state.load(Space::Catalog, "catalog").await.map(drop).map_err(unreadable)
}

/// Adds the changes that the running router has applied before the failure.
fn with_applied(failure: Failure, applied: &[&ChangedSection]) -> Failure {
    match failure {
        Failure::Failed(message) if !applied.is_empty() => {
            let applied: Vec<_> = applied.iter().map(ToString::to_string).collect();
            Failure::Failed(format!("{message}; already applied: {}", applied.join(", ")))
        }
        failure => failure,
    }
}

/// Logs all errors and returns them to the command.
fn refuse(failure: &Failure, request: Request) {
    let text = if let Failure::Config(errors) = failure {
        errors.iter().for_each(|error| tracing::error!("{error}"));
        format!("\n{errors}")
    } else {
        tracing::error!("{failure}");
        failure.to_string()
    };
    tracing::error!("the configuration was not reloaded; {PROGRAM} continues with the previous one");
    respond(request, Err(format!("not reloaded, the agent continues with its previous configuration: {text}")));
}

/// Returns whether a running router can apply the changes. Without any, the user probably expects that changed files,
/// such as certificates, are read again. The state of a removed integration is only kept by a new router.
fn is_live(changed: &[ChangedSection]) -> bool {
    let is_live = |section: &ChangedSection| match section.key.as_str() {
        "integration" => section.difference != Difference::Removed,
        key => key == "mute",
    };
    !changed.is_empty() && changed.iter().all(is_live)
}

async fn apply<'a>(
    handle: &Handle,
    plan: &Plan,
    changed: &'a [ChangedSection],
    applied: &mut Vec<&'a ChangedSection>,
) -> Result<(), RouterError> {
    handle.set_mute_windows(plan.mutes().to_vec()).await?;
    applied.extend(changed.iter().filter(|section| section.key == "mute"));
    let with_integration =
        |section: &'a ChangedSection| Some((section, plan.integration(&section.name)?.integration().clone()));
    let (sections, integrations): (Vec<_>, Vec<_>) = changed.iter().filter_map(with_integration).unzip();
    let result = handle.configure(integrations).await;
    let count = result.as_ref().err().map_or(sections.len(), |(count, _)| *count);
    applied.extend(sections.into_iter().take(count));
    result.map_err(|(_, error)| error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_lists_the_changes_that_were_applied() {
        let parse = |text: &str| Config::parse("tidegate.toml", text).expect("valid TOML");
        let changed = parse("[[integration]]\nname = \"ops\"\nsink = \"console\"\n").changes_since(&parse(""));
        let message = |applied: &[&ChangedSection]| match with_applied(Failure::Failed("refused".to_owned()), applied) {
            Failure::Failed(message) => message,
            other => panic!("{other:?}"),
        };
        assert_eq!(message(&[]), "refused");
        assert_eq!(message(&[&changed[0]]), "refused; already applied: integration ops added");
    }
}

//! Reloads the configuration file while the agent runs: on SIGHUP, by `tidegate reload` or `POST /-/reload`, and with
//! `--watch-config` when the file changes.

use std::future::pending;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tidegate::config::{ChangedSection, Difference, Plan, Storage};
use tidegate::router::{Handle, RouterError};
use tidegate::sinks::console::escape;
use tidegate::status::Tls;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::sleep;

use crate::configuration::{ConfigFile, Configuration, Socket, build};
use crate::context::Context;
use crate::control::Response;
use crate::failure::Failure;
use crate::file_watch::FileWatch;
use crate::integrations::Integrations;
use crate::program::PROGRAM;
use crate::query::Tools;
use crate::scheduled_tests::{ScheduledTests, schedule};
use crate::session::Session;
use crate::stores::Stores;
use crate::{certificate, changes, control, summary};

/// The time until a change by the integrations API is applied. Clients send several changes and then read them, which a new
/// session would interrupt.
const API_DELAY: Duration = Duration::from_secs(1);
/// The longest delay after repeated errors.
const MAX_API_DELAY: Duration = Duration::from_mins(1);

/// A request to reload the configuration, and the recipient of the result.
#[derive(Debug, Default)]
pub(crate) struct Request {
    reply: Option<oneshot::Sender<Response>>,
    /// Whether it came over HTTP. Its connection ends with the present session, so it cannot wait for the next one.
    is_http: bool,
}

/// The queue of requests.
pub(crate) struct Requests {
    pub(crate) sender: mpsc::Sender<Request>,
    receiver: mpsc::Receiver<Request>,
}

impl Requests {
    pub(crate) fn new() -> Self {
        // One waiting request is enough: it reads the latest file.
        let (sender, receiver) = mpsc::channel(1);
        Self { sender, receiver }
    }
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
}

/// Requests a reload and returns its result.
pub(crate) async fn request(reloads: &mpsc::Sender<Request>) -> Response {
    send(reloads, false).await
}

/// Requests a reload for `POST /-/reload`. Returns when the new configuration is in use or ready to start.
pub(crate) async fn request_over_http(reloads: mpsc::Sender<Request>) -> Result<(), String> {
    send(&reloads, true).await.map(drop)
}

async fn send(reloads: &mpsc::Sender<Request>, is_http: bool) -> Response {
    let (reply, result) = oneshot::channel();
    let stopped = || format!("{PROGRAM} has stopped");
    reloads.send(Request { reply: Some(reply), is_http }).await.map_err(|_| stopped())?;
    result.await.map_err(|_| stopped())?
}

/// The configured address of the HTTP server, and its listener.
pub(crate) type Listener = (SocketAddr, Arc<TcpListener>);

/// Reloads the configuration. Holds everything that stays open meanwhile.
pub(crate) struct Reloader {
    /// The file in use; `None` for the default configuration.
    file: Option<ConfigFile>,
    file_watch: Option<FileWatch>,
    storage: Storage,
    stores: Stores,
    tests: ScheduledTests,
    integrations: Integrations,
    listener: Option<Listener>,
    /// The certificate in use.
    tls: Option<Tls>,
    /// The tools that answer requests on the control socket.
    tools: Option<watch::Sender<Arc<Tools>>>,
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
        storage: Storage,
        stores: Stores,
        tests: ScheduledTests,
        integrations: Integrations,
        requests: Requests,
        session: &Session,
        context: &Context,
    ) -> Self {
        let tools = session.tools.clone().map(watch::Sender::new);
        let listener = session.listener.clone();
        let tls = session.tls.clone();
        let context = context.clone();
        let file_watch = None;
        Self { file: None, file_watch, storage, stores, tests, integrations, listener, tls, tools, requests, context }
    }

    pub(crate) fn with_file(self, file: Option<ConfigFile>) -> Self {
        Self { file, ..self }
    }

    /// Makes changes of the configuration file cause a reload.
    pub(crate) fn watch_file(&mut self) {
        self.file_watch = self.file.as_ref().map(|file| FileWatch::new(file.path.clone()));
    }

    /// Returns the sender of requests.
    pub(crate) fn requests(&self) -> mpsc::Sender<Request> {
        self.requests.sender.clone()
    }

    /// Serves the control socket in the state folder, if there is one.
    pub(crate) fn serve_control(&self) -> impl Future<Output = ()> + Send + 'static {
        let served = self.stores.dir().zip(self.tools.as_ref()).map(|(dir, tools)| (dir.to_owned(), tools.subscribe()));
        let reloads = self.requests();
        async move {
            if let Some((dir, tools)) = served {
                control::serve(dir, tools, reloads).await;
            }
        }
    }

    /// Sends the scheduled test messages.
    pub(crate) fn run_tests(&self) -> impl Future<Output = ()> + Send + 'static {
        let tests = self.tests.clone();
        async move { match tests.run().await {} }
    }

    /// Handles requests. Returns when a new configuration needs another session.
    pub(crate) async fn next(&mut self, handle: &Handle) -> Reloaded {
        let mut api_delay = None; // if changes by the integrations API are pending
        loop {
            let file_changed = async {
                match &mut self.file_watch {
                    Some(watch) => watch.changed().await,
                    None => pending().await,
                }
            };
            let (request, cause) = tokio::select! {
                Some(request) = self.requests.receiver.recv() => (request, Cause::Request),
                () = file_changed => (Request::default(), Cause::File),
                () = sleep(api_delay.unwrap_or_default()), if api_delay.is_some() => (Request::default(), Cause::Api),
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
        let Some(before) = &self.file else {
            return Err(Failure::Failed(format!("{PROGRAM} runs without a configuration file")));
        };
        let configuration = match cause {
            Cause::Request | Cause::File => Configuration::read(&before.path, &self.context.registry)?,
            // The file may have changes that are not finished.
            Cause::Api => Configuration::build(&before.path, before.config.clone(), &self.context.registry)?,
        };
        let Configuration { file: Some(file), plan } = configuration else {
            return Err(Failure::Failed("there is no configuration file".to_owned()));
        };
        self.check_storage(plan.storage())?;
        let (changed, deleted) = (file.changes_since(before), file.deleted_since(before));
        if changed.is_empty() && cause != Cause::Request {
            return Ok((None, String::new())); // an earlier reload has applied the change, or only a comment was changed
        }
        // The files of the certificate may have unfinished changes too.
        let tls = if cause == Cause::Api { self.tls.clone() } else { certificate::read(&plan)? };
        let is_renewed = tls != self.tls;
        if is_renewed {
            certificate::check_expiry(tls.as_ref())?;
        }
        let (components, warnings) = (summary::components(&plan, true), summary::warnings(&plan));
        let schedule = schedule(&plan);
        check_stores(handle).await?;
        let mut applied = Vec::new();
        let session = if is_live(&changed) && !is_renewed && self.apply(handle, &plan, &changed, &mut applied).await {
            None
        } else {
            let session = self.prepare(handle, plan, tls).await.map_err(|failure| with_applied(failure, &applied))?;
            Some(Session { deleted, ..session })
        };
        self.tests.replace(schedule);
        let title = match cause {
            Cause::Api => "Applied changes of the integrations API".to_owned(),
            Cause::Request | Cause::File => format!("Reloaded {}", escape(&file.path.display().to_string())),
        };
        let mut text = changes::describe(title, &changed, self.stores.dir(), &components);
        summary::certificate(&mut text, self.tls.as_ref().filter(|_| is_renewed));
        text.push_str(&warnings);
        self.integrations.configure(&file);
        self.file = Some(file);
        Ok((session, text))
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
        if let Some(tools) = &self.tools {
            let integrations = plan.integrations().iter().map(|planned| planned.integration().clone()).collect();
            tools.send_modify(|tools| {
                *tools = Arc::new(Tools { integrations, ..Tools::clone(tools) });
            });
        }
        true
    }

    /// Builds a session that continues with the same stores, and with the same listener if its address is the same.
    async fn prepare(&mut self, handle: &Handle, plan: Plan, tls: Option<Tls>) -> Result<Session, Failure> {
        // `apply` may have failed because of a store.
        check_stores(handle).await?;
        let socket = Socket { former: self.listener.as_ref(), tls };
        let session = build(plan, &self.stores, socket, &self.tests, &self.integrations, self.requests(), None).await?;
        self.listener.clone_from(&session.listener);
        self.tls.clone_from(&session.tls);
        if let (Some(current), Some(tools)) = (&self.tools, &session.tools) {
            current.send_replace(Arc::clone(tools));
        }
        Ok(session)
    }

    fn report(&self, text: String, request: Request) {
        self.context.screen.print(crate::logging::report(tracing::Level::INFO, text.clone()));
        respond(request, Ok(text));
    }
}

/// Refuses a reload while a store fails: the router could not be stopped without loss.
async fn check_stores(handle: &Handle) -> Result<(), Failure> {
    let snapshot = handle.snapshot().await.map_err(|error| Failure::failed(&error))?;
    match snapshot.store_failing {
        Some(why) => Err(Failure::Failed(format!("a store fails, so no change can be applied without loss: {why}"))),
        None => Ok(()),
    }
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

fn respond(request: Request, response: Response) {
    if let Some(reply) = request.reply {
        let _ = reply.send(response); // the command may have been stopped
    }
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
    for section in changed {
        let Some(planned) = plan.integration(&section.name) else { continue };
        let integration = planned.integration().clone();
        match section.difference {
            Difference::Added => handle.add(integration).await?,
            Difference::Changed | Difference::Removed => handle.replace(integration).await?,
        }
        applied.push(section);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tidegate::config::Config;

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

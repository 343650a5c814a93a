//! Runs one listener for each connection of the integrations, and opens an issue while one keeps failing.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use tidegate_base::{Clock, Random};
use tidegate_detect::{Condition, IssueDetails, Ledger};
use tidegate_event::{EpisodeId, IssueKey, Name, Origin, Resource, Severity};
use tidegate_sink::{Listener, Sink};
use tokio::runtime;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use super::effects::Effects;
use super::integrations::Integrations;
use super::issues::plain;
use crate::guard::panic_message;
use crate::lease::LeaseWatch;
use crate::listener_task::{Connection, ListenerTask, Target};
use crate::{Handle, LISTENER_UNAVAILABLE};

/// How long a connection fails until the issue opens.
const REPORT_AFTER: Duration = Duration::from_mins(2);
const REMEDY: &str = "Check the credentials of the integration and the network. Until then, acknowledge alerts on the \
    status page or on the command line.";

pub(super) struct Listeners {
    /// By the name of the connection.
    running: BTreeMap<Name, Running>,
    tasks: JoinSet<()>,
    handle: Handle,
    clock: Arc<dyn Clock>,
    lease: LeaseWatch,
    sink_runtime: Option<runtime::Handle>,
    random: Random,
}

struct Running {
    /// The integrations with this connection, by name. The listener of the first one runs.
    members: Vec<Member>,
    task: AbortHandle,
    connection: watch::Receiver<Connection>,
    /// When it last worked, or else when it started.
    worked_at: Instant,
    /// The last finding about it.
    reported: Option<Status>,
}

struct Member {
    integration: Name,
    sink: Arc<dyn Sink>,
    listener: Arc<dyn Listener>,
}

#[derive(Clone, PartialEq, Eq)]
enum Status {
    Working,
    Failing(String),
}

impl Running {
    /// Returns the issue and its condition if that has changed.
    fn check(&mut self) -> Option<(IssueKey, Condition)> {
        let name = &self.members.first()?.integration;
        let connection = self.connection.borrow();
        let status = if connection.is_working() {
            self.worked_at = Instant::now();
            Status::Working
        } else if self.worked_at.elapsed() >= REPORT_AFTER {
            Status::Failing(connection.error.as_deref().unwrap_or("the service does not respond").to_owned())
        } else {
            return None;
        };
        if self.reported.replace(status.clone()).as_ref() == Some(&status) {
            return None;
        }
        let condition = match status {
            Status::Working => Condition::cleared(format!("Integration {name} receives responses again.")),
            Status::Failing(why) => Condition::Met(unavailable(name, &why)),
        };
        Some((issue_key(name), condition))
    }
}

impl Listeners {
    pub(super) fn new(
        handle: Handle,
        clock: Arc<dyn Clock>,
        lease: LeaseWatch,
        sink_runtime: Option<runtime::Handle>,
        random: Random,
    ) -> Self {
        Self { running: BTreeMap::new(), tasks: JoinSet::new(), handle, clock, lease, sink_runtime, random }
    }

    /// Starts and stops listeners after a change of the integrations. The others keep their connection.
    pub(super) fn update(&mut self, integrations: &Integrations) {
        let mut before = std::mem::take(&mut self.running);
        for (name, members) in connections(integrations) {
            let Some(first) = members.first() else { continue };
            let is_same = |running: &Running| {
                let runs = running.members.first();
                runs.is_some_and(|runs| runs.integration == first.integration && Arc::ptr_eq(&runs.sink, &first.sink))
            };
            let kept = if before.get(&name).is_some_and(is_same) { before.remove(&name) } else { None };
            let running = kept.unwrap_or_else(|| self.start(&name, &first.listener));
            self.running.insert(name, Running { members, ..running });
        }
        for running in before.into_values() {
            running.task.abort();
        }
        while self.tasks.try_join_next().is_some() {}
    }

    fn start(&mut self, name: &Name, listener: &Arc<dyn Listener>) -> Running {
        let handle = self.handle.clone();
        let (sender, connection) = watch::channel(Connection::default());
        let clock = Arc::clone(&self.clock);
        let task =
            ListenerTask { name: name.clone(), listener: Arc::clone(listener), handle, clock, connection: sender };
        let _entered = self.sink_runtime.as_ref().map(runtime::Handle::enter);
        let task = self.tasks.spawn(task.run(self.lease.clone(), self.random.fork()));
        Running { members: Vec::new(), task, connection, worked_at: Instant::now(), reported: None }
    }

    /// Returns the cause to close an issue with, if it is about a listener that no longer runs.
    ///
    /// A takeover keeps the issues of the integrations that it lacks.
    pub(super) fn closing_cause(
        &self,
        issue: &IssueKey,
        integrations: &Integrations,
        is_takeover: bool,
    ) -> Option<String> {
        if **issue.kind() != *LISTENER_UNAVAILABLE || issue.origin() != Origin::Own {
            return None;
        }
        let mut runners = self.running.values().filter_map(|running| running.members.first());
        let is_running = runners.any(|member| issue_key(&member.integration) == plain(issue));
        let is_configured = issue.resource().part.as_ref().is_some_and(|name| integrations.contains(name));
        let is_kept = is_running || (is_takeover && !is_configured);
        (!is_kept).then(|| "The configuration of the connection has changed.".to_owned())
    }

    /// Opens and closes the issues of failing connections.
    pub(super) fn check(&mut self) -> Effects {
        if !self.lease.is_valid() {
            // They are disconnected on purpose.
            self.running.values_mut().for_each(|running| running.worked_at = Instant::now());
            return Effects::default();
        }
        Effects::of_reports(self.running.values_mut().filter_map(Running::check))
    }

    /// Returns the open alerts of the integrations with a connection; with `episode`, only those that were sent with it.
    pub(super) fn targets(
        &self,
        connection: &Name,
        episode: Option<EpisodeId>,
        integrations: &Integrations,
        ledger: &Ledger,
    ) -> Vec<Target> {
        let mut targets = Vec::new();
        for member in self.running.get(connection).into_iter().flat_map(|running| &running.members) {
            for (alert, episode) in integrations.open_alerts(&member.integration, episode, ledger) {
                targets.push(Target { alert, episode, listener: Arc::clone(&member.listener) });
            }
        }
        targets
    }

    pub(super) async fn shut_down(&mut self) {
        self.tasks.shutdown().await;
    }

    /// Disconnects the listeners, without waiting for them.
    pub(super) fn abort(&mut self) {
        self.tasks.abort_all();
    }
}

/// Returns the integrations that have a listener, by the name of their connection.
fn connections(integrations: &Integrations) -> BTreeMap<Name, Vec<Member>> {
    let mut connections: BTreeMap<Name, Vec<Member>> = BTreeMap::new();
    for integration in integrations.all() {
        let sink = Arc::clone(integration.sink());
        let integration = integration.name();
        let find = || sink.listener().map(|listener| (Name::from(listener.connection()), listener));
        match catch_unwind(AssertUnwindSafe(find)) {
            Ok(Some((name, listener))) => {
                connections.entry(name).or_default().push(Member { integration: integration.clone(), sink, listener });
            }
            Ok(None) => {}
            Err(panic) => {
                let why = panic_message(&*panic);
                tracing::error!(%integration, why, "the sink panicked; the integration receives no responses");
            }
        }
    }
    connections
}

fn issue_key(integration: &Name) -> IssueKey {
    IssueKey::new(LISTENER_UNAVAILABLE, Resource::new().with_part(integration.clone()))
}

fn unavailable(name: &Name, why: &str) -> IssueDetails {
    let summary = format!("Integration {name} receives no acknowledgements");
    let cause = format!("Its connection for responses has failed: {why}. This does not delay alerts.");
    IssueDetails { remedy: REMEDY.into(), ..IssueDetails::new(Severity::Warning, summary).with_cause(cause) }
}

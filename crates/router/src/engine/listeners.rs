//! Runs one listener for each connection of the integrations, and opens an issue while one keeps failing.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::{EpisodeId, IssueKey, Name, Origin, Resource, Severity};
use tidegate_sink::{Listener, Sink};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use super::Engine;
use super::shard::plain;
use crate::LISTENER_UNAVAILABLE;
use crate::listener_task::{Connection, ListenerTask, Target};

/// How long a connection fails until the issue opens.
const REPORT_AFTER: Duration = Duration::from_mins(2);
const REMEDY: &str = "Check the credentials of the integration and the network. Until then, acknowledge alerts on the \
    status page or on the command line.";

#[derive(Default)]
pub(super) struct Listeners {
    /// By the name of the connection.
    running: BTreeMap<Name, Running>,
    pub(super) tasks: JoinSet<()>,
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

impl Engine {
    /// Starts and stops listeners after a change of the integrations. The others keep their connection.
    pub(super) fn update_listeners(&mut self) {
        let mut before = std::mem::take(&mut self.listeners.running);
        for (name, members) in self.connections() {
            let Some(first) = members.first() else { continue };
            let is_same = |running: &Running| {
                let runs = running.members.first();
                runs.is_some_and(|runs| runs.integration == first.integration && Arc::ptr_eq(&runs.sink, &first.sink))
            };
            let kept = if before.get(&name).is_some_and(is_same) { before.remove(&name) } else { None };
            let running = kept.unwrap_or_else(|| self.start_listener(&name, &first.listener));
            self.listeners.running.insert(name, Running { members, ..running });
        }
        for running in before.into_values() {
            running.task.abort();
        }
        while self.listeners.tasks.try_join_next().is_some() {}
        self.close_former_listener_issues();
    }

    /// Returns the integrations that have a listener, by the name of their connection.
    fn connections(&self) -> BTreeMap<Name, Vec<Member>> {
        let mut connections: BTreeMap<Name, Vec<Member>> = BTreeMap::new();
        for (integration, state) in &self.integrations {
            let sink = Arc::clone(state.integration.sink());
            let find = || sink.listener().map(|listener| (Name::from(listener.connection()), listener));
            match catch_unwind(AssertUnwindSafe(find)) {
                Ok(Some((name, listener))) => {
                    connections.entry(name).or_default().push(Member {
                        integration: integration.clone(),
                        sink,
                        listener,
                    });
                }
                Ok(None) => {}
                Err(_) => tracing::error!(%integration, "the sink panicked; the integration receives no responses"),
            }
        }
        connections
    }

    fn start_listener(&mut self, name: &Name, listener: &Arc<dyn Listener>) -> Running {
        let handle = self.handle.clone();
        let (sender, connection) = watch::channel(Connection::default());
        let clock = Arc::clone(&self.stores.clock);
        let task =
            ListenerTask { name: name.clone(), listener: Arc::clone(listener), handle, clock, connection: sender };
        let _entered = self.sink_runtime.as_ref().map(tokio::runtime::Handle::enter);
        let task = self.listeners.tasks.spawn(task.run(self.lease.clone(), self.random.fork()));
        Running { members: Vec::new(), task, connection, worked_at: Instant::now(), reported: None }
    }

    fn close_former_listener_issues(&mut self) {
        let runners = self.listeners.running.values().filter_map(|running| running.members.first());
        let present: Vec<IssueKey> = runners.map(|member| issue_key(&member.integration)).collect();
        let is_configured = |name: &Name| self.integrations.contains_key(name);
        let is_kept = |key: &IssueKey| self.is_takeover && !key.resource().part.as_ref().is_some_and(is_configured);
        let open = self.ledger.open().map(|issue| &issue.key);
        let former = open.filter(|key| **key.kind() == *LISTENER_UNAVAILABLE && key.origin() == Origin::Own);
        let former: Vec<IssueKey> =
            former.filter(|key| !present.contains(&plain(key)) && !is_kept(key)).cloned().collect();
        for key in former {
            let event = self.ledger.close(&key, "The configuration of the connection has changed.", self.now());
            self.emit(event);
        }
    }

    /// Opens and closes the issues of failing connections.
    pub(super) fn check_listeners(&mut self) {
        if !self.lease.is_valid() {
            // They are disconnected on purpose.
            self.listeners.running.values_mut().for_each(|running| running.worked_at = Instant::now());
            return;
        }
        let changed: Vec<_> = self.listeners.running.values_mut().filter_map(Running::check).collect();
        for (key, condition) in changed {
            self.report_own(key, condition);
        }
    }

    /// Returns the open alerts of the integrations with a connection; with `episode`, only those that were sent with it.
    pub(super) fn targets(&self, connection: &Name, episode: Option<EpisodeId>) -> Vec<Target> {
        let mut targets = Vec::new();
        for member in self.listeners.running.get(connection).into_iter().flat_map(|running| &running.members) {
            let Some(state) = self.integrations.get(&member.integration) else { continue };
            let groups: BTreeMap<_, _> = state.pipeline.open_groups().map(|group| (&group.key, group)).collect();
            for (mut alert, present) in state.alerts.open_alerts(episode) {
                let issue = self.ledger.find(&alert.key).or_else(|| groups.get(&alert.key).copied());
                let Some(issue) = issue.filter(|issue| issue.episode == present) else { continue };
                alert.acknowledgement = issue.acknowledgement().cloned();
                targets.push(Target { alert, episode: present, listener: Arc::clone(&member.listener) });
            }
        }
        targets
    }
}

fn issue_key(integration: &Name) -> IssueKey {
    IssueKey::new(LISTENER_UNAVAILABLE, Resource::new().with_part(integration.clone()))
}

fn unavailable(name: &Name, why: &str) -> IssueDetails {
    let summary = format!("Integration {name} receives no acknowledgements");
    let cause = format!("Its connection for responses has failed: {why}. This does not delay alerts.");
    IssueDetails { remedy: REMEDY.into(), ..IssueDetails::new(Severity::Warning, summary).with_cause(cause) }
}

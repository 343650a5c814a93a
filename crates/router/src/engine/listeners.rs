//! Runs one listener for each connection of the integrations, and opens an issue while one keeps failing.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use tidegate_base::{Clock, Random};
use tidegate_delivery::listener_issue;
use tidegate_detect::{Condition, IssueDetails, Ledger};
use tidegate_event::{EpisodeId, IssueKey, Name, Origin, Severity};
use tidegate_sink::{DeliveryId, Listener, Sink};
use tokio::runtime;
use tokio::sync::{Notify, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use super::effects::Effects;
use super::integrations::Integrations;
use super::issues::plain;
use crate::guard::panic_message;
use crate::lease::LeaseWatch;
use crate::listener_task::{Connection, ConnectionKey, ConnectionOwner, ListenerTask, STEADY, Target};
use crate::{Handle, Integration, LISTENER_UNAVAILABLE};

/// How long a connection fails until the issue opens.
const REPORT_AFTER: Duration = Duration::from_mins(2);
/// The longest wait for the last attempt before that. A new connection needs time to count as working.
const LAST_ATTEMPT: Duration = STEADY.saturating_add(Duration::from_secs(5));
const REMEDY: &str = "Check the credentials of the integration and the network. Until then, acknowledge alerts on the \
    status page or on the command line.";

pub(super) struct Listeners {
    /// The integrations that have a listener. The first one of a connection runs it.
    members: BTreeMap<ConnectionKey, BTreeMap<Name, Member>>,
    /// The key of each of them.
    keys: BTreeMap<Name, ConnectionKey>,
    /// The connections whose members have changed since they were last started or stopped.
    changed: BTreeSet<ConnectionKey>,
    running: BTreeMap<ConnectionKey, Running>,
    tasks: JoinSet<()>,
    handle: Handle,
    clock: Arc<dyn Clock>,
    lease: LeaseWatch,
    sink_runtime: Option<runtime::Handle>,
    random: Random,
}

struct Running {
    /// The integration whose listener runs.
    integration: Name,
    sink: Arc<dyn Sink>,
    task: AbortHandle,
    connection: watch::Receiver<Connection>,
    /// The state of the connection before a reload.
    former: Connection,
    /// When it last worked, or else when it started.
    worked_at: Instant,
    retry: Arc<Notify>,
    /// The start of the last attempt before its issue opens.
    retried_at: Option<Instant>,
    /// The last finding about it.
    reported: Option<Status>,
}

/// The state of a connection at a reload.
pub(super) struct ListenerTimers {
    connection: Connection,
    worked_at: Instant,
}

#[derive(Clone)]
struct Member {
    sink: Arc<dyn Sink>,
    listener: Arc<dyn Listener>,
    /// The hash of its tokens, if they are known.
    tokens: Option<u128>,
}

#[derive(Clone, PartialEq, Eq)]
enum Status {
    Working,
    Failing(String),
}

impl Running {
    fn connection(&self) -> Connection {
        self.connection.borrow().continuing(&self.former)
    }

    fn restart_timer(&mut self) {
        (self.worked_at, self.retried_at) = (Instant::now(), None);
    }

    /// Returns whether one more attempt has failed. The service may have recovered during the backoff.
    fn still_fails(&mut self, connection: &Connection) -> bool {
        if connection.is_unanswered() {
            return true;
        }
        let retried_at = *self.retried_at.get_or_insert_with(|| {
            let now = Instant::now();
            self.retry.notify_waiters();
            now
        });
        connection.failed_at >= Some(retried_at) || retried_at.elapsed() >= LAST_ATTEMPT
    }

    /// Returns the issue and its condition if that has changed.
    fn check(&mut self) -> Option<(IssueKey, Condition)> {
        let connection = self.connection();
        let status = if connection.is_working() {
            self.restart_timer();
            Status::Working
        } else if self.worked_at.elapsed() >= REPORT_AFTER && self.still_fails(&connection) {
            Status::Failing(connection.error.as_deref().unwrap_or("the service does not respond").to_owned())
        } else {
            return None;
        };
        if self.reported.replace(status.clone()).as_ref() == Some(&status) {
            return None;
        }
        let name = &self.integration;
        let condition = match status {
            Status::Working => Condition::cleared(format!("Integration {name} receives responses again.")),
            Status::Failing(why) => Condition::Met(unavailable(name, &why)),
        };
        Some((listener_issue(name), condition))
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
        Self {
            members: BTreeMap::new(),
            keys: BTreeMap::new(),
            changed: BTreeSet::new(),
            running: BTreeMap::new(),
            tasks: JoinSet::new(),
            handle,
            clock,
            lease,
            sink_runtime,
            random,
        }
    }

    /// Records a changed `integration`, or with `None` a removed one. Returns whether it has or had a listener.
    pub(super) fn update(&mut self, name: &Name, integration: Option<&Integration>) -> bool {
        let before = self.keys.remove(name);
        if let Some(key) = &before
            && self.members.get_mut(key).is_some_and(|members| members.remove(name).is_some() && members.is_empty())
        {
            self.members.remove(key);
        }
        let after = integration.and_then(member).map(|(key, member)| {
            self.members.entry(key.clone()).or_default().insert(name.clone(), member);
            self.keys.insert(name.clone(), key.clone());
            key
        });
        let keys: Vec<ConnectionKey> = before.into_iter().chain(after).collect();
        for key in keys.iter().filter(|key| key.owner == ConnectionOwner::Operator) {
            // Tenants may join or leave the operator's connection.
            let same_name =
                self.members.range(key..).map(|(other, _)| other).take_while(|other| other.name == key.name);
            self.changed.extend(same_name.cloned());
        }
        self.changed.extend(keys.iter().cloned());
        !keys.is_empty()
    }

    /// Starts and stops listeners after the [updates](Self::update). The others keep their connection.
    pub(super) fn start_and_stop(&mut self) {
        for key in std::mem::take(&mut self.changed) {
            let runner = self.runner(&key);
            let is_same = |(running, (name, member)): (&Running, (&Name, &Member))| {
                running.integration == *name && Arc::ptr_eq(&running.sink, &member.sink)
            };
            if self.running.get(&key).zip(runner).is_some_and(is_same) {
                continue;
            }
            let runner = runner.map(|(name, member)| (name.clone(), member.clone()));
            self.running.remove(&key).iter().for_each(|running| running.task.abort());
            if let Some((name, member)) = runner {
                self.start(key, name, member);
            }
        }
        while self.tasks.try_join_next().is_some() {}
    }

    /// Returns the integration that runs a connection; `None` if there is none, or the operator's connection serves them.
    fn runner(&self, key: &ConnectionKey) -> Option<(&Name, &Member)> {
        let operator = ConnectionKey { name: key.name.clone(), owner: ConnectionOwner::Operator };
        if self.guests(&operator).contains(key) { None } else { self.members.get(key)?.first_key_value() }
    }

    /// Returns the keys of the tenants that have the same tokens as one of the operator's integrations on a connection.
    fn guests(&self, key: &ConnectionKey) -> BTreeSet<ConnectionKey> {
        let (Some(members), ConnectionOwner::Operator) = (self.members.get(key), &key.owner) else {
            return BTreeSet::new();
        };
        let tokens = members.values().filter_map(|member| member.tokens);
        tokens.map(|hash| ConnectionKey { name: key.name.clone(), owner: ConnectionOwner::Tokens(hash) }).collect()
    }

    fn start(&mut self, key: ConnectionKey, integration: Name, Member { sink, listener, .. }: Member) {
        let (sender, connection) = watch::channel(Connection::default());
        let (handle, clock) = (self.handle.clone(), Arc::clone(&self.clock));
        let retry = Arc::new(Notify::new());
        let task =
            ListenerTask { key: key.clone(), listener, handle, clock, connection: sender, retry: Arc::clone(&retry) };
        let _entered = self.sink_runtime.as_ref().map(runtime::Handle::enter);
        let task = self.tasks.spawn(task.run(self.lease.clone(), self.random.fork()));
        let (former, worked_at) = (Connection::default(), Instant::now());
        self.running.insert(
            key,
            Running { integration, sink, task, connection, former, worked_at, retry, retried_at: None, reported: None },
        );
    }

    /// Returns the timers of the connection that an integration runs, if any.
    pub(super) fn timers(&self, name: &Name) -> Option<ListenerTimers> {
        let running = self.running.get(self.keys.get(name)?).filter(|running| running.integration == *name)?;
        Some(ListenerTimers { connection: running.connection(), worked_at: running.worked_at })
    }

    /// Continues the timers of the connection that an integration ran before a reload.
    pub(super) fn resume(&mut self, name: &Name, before: ListenerTimers) {
        let running = self.keys.get(name).and_then(|key| self.running.get_mut(key));
        let Some(running) = running.filter(|running| running.integration == *name) else { return };
        // The pause between the two routers is no failure.
        if !before.connection.is_working() {
            running.worked_at = before.worked_at;
        }
        running.former = before.connection;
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
        let running = issue.resource().part.as_ref().and_then(|name| self.running.get(self.keys.get(name)?));
        let is_running = running.is_some_and(|running| listener_issue(&running.integration) == plain(issue));
        let is_configured = issue.resource().part.as_ref().is_some_and(|name| integrations.contains(name));
        let is_kept = is_running || (is_takeover && !is_configured);
        (!is_kept).then(|| "The configuration of the connection has changed.".to_owned())
    }

    /// Opens and closes the issues of failing connections.
    pub(super) fn check(&mut self) -> Effects {
        if !self.lease.is_valid() {
            // They are disconnected on purpose.
            self.running.values_mut().for_each(Running::restart_timer);
            return Effects::default();
        }
        Effects::of_reports(self.running.values_mut().filter_map(Running::check))
    }

    /// Returns the open alerts of the integrations with a connection; with `episode`, only those that were sent with it.
    pub(super) fn targets(
        &self,
        connection: &ConnectionKey,
        episode: Option<EpisodeId>,
        integrations: &Integrations,
        ledger: &Ledger,
    ) -> Vec<Target> {
        let mut targets = Vec::new();
        let guests = self.guests(connection);
        for (name, member) in
            std::iter::once(connection).chain(&guests).filter_map(|key| self.members.get(key)).flatten()
        {
            for (alert, episode) in integrations.open_alerts(name, episode, ledger) {
                let tenant = integrations.get(name).and_then(|one| one.subscription().isolated_tenant()).cloned();
                targets.push(Target { alert, episode, listener: Arc::clone(&member.listener), tenant });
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

/// Returns the listener of an integration with its connection, if it has one.
fn member(integration: &Integration) -> Option<(ConnectionKey, Member)> {
    let sink = integration.sink();
    let find =
        || sink.listener().map(|listener| (Name::from(listener.connection()), hash_tokens(&*listener), listener));
    let (name, tokens, listener) = catch_unwind(AssertUnwindSafe(find)).unwrap_or_else(|panic| {
        let (integration, why) = (integration.name(), panic_message(&*panic));
        tracing::error!(%integration, why, "the sink panicked; the integration receives no responses");
        None
    })?;
    let owner = match (integration.subscription().isolated_tenant(), tokens) {
        (None, _) => ConnectionOwner::Operator,
        (Some(_), Some(hash)) => ConnectionOwner::Tokens(hash),
        (Some(tenant), None) => ConnectionOwner::Tenant(tenant.clone()),
    };
    Some((ConnectionKey { name, owner }, Member { sink: Arc::clone(sink), listener, tokens }))
}

/// Returns `None` if a listener does not declare its tokens, or one is unreadable.
fn hash_tokens(listener: &dyn Listener) -> Option<u128> {
    listener.tokens().into_iter().try_fold(None, |before: Option<u128>, token| {
        let hash = DeliveryId::new(&before.unwrap_or_default().to_string(), &token.reveal().ok()?);
        Some(Some(hash.as_uuid().as_u128()))
    })?
}

fn unavailable(name: &Name, why: &str) -> IssueDetails {
    let summary = format!("Integration {name} receives no acknowledgements");
    let cause = format!("Its connection for responses has failed: {why}. This does not delay alerts.");
    IssueDetails { remedy: REMEDY.into(), ..IssueDetails::new(Severity::Warning, summary).with_cause(cause) }
}

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use tidegate_delivery::{LONGEST_AUTHOR, OpenDeliveries, load_notification, validate_name};
use tidegate_detect::{Condition, IssueDetails, PendingIssue, RuleStatus};
use tidegate_event::{
    Cursor, EpisodeId, Event, Guide, IssueEvent, IssueKey, Labels, Name, Notification, Resource, Signal, text,
};
use tidegate_source::{Ack, Intake};
use tidegate_store::{EventLog, StateStore};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::engine::{AcknowledgementChange, Episodes, Scope, SourceState};
use crate::intake_queue::{Input, IntakeQueue};
use crate::listener_task::Target;
use crate::{AlertStatus, Integration, Mute, MuteWindow, Readings, Records, RouterError, RouterErrorKind, Snapshot};

mod acknowledgements;
mod alerts;
mod log_lines;
mod reconfigure;
mod routing;
mod stale;

pub use log_lines::LogLines;

/// How long a call waits for the start of the router, which may run in another task.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// The time between two checks whether the running deliveries have ended.
const HANDOVER_POLL: Duration = Duration::from_millis(20);

/// A request to a running router.
#[derive(Debug)]
pub(crate) enum Request {
    Change(Command, oneshot::Sender<Result<(), RouterError>>),
    Configure(Vec<Integration>, oneshot::Sender<Result<(), (usize, RouterError)>>),
    Mute(MuteChange, oneshot::Sender<Result<(), RouterError>>),
    Acknowledgement(Episodes, AcknowledgementChange, oneshot::Sender<Result<(), RouterError>>),
    /// With the author.
    CloseStale(Episodes, String, oneshot::Sender<Result<(), RouterError>>),
    Members(EpisodeId, oneshot::Sender<Vec<IssueEvent>>),
    Closed(oneshot::Sender<Vec<Arc<IssueEvent>>>),
    StoreFailing(oneshot::Sender<Option<String>>),
    Deliveries(oneshot::Sender<BTreeMap<Name, OpenDeliveries>>),
    DeliveriesOf(IssueKey, oneshot::Sender<Option<BTreeMap<Name, OpenDeliveries>>>),
    MuteEpisode(EpisodeMute, oneshot::Sender<Result<(), RouterError>>),
    /// The open alerts of the integrations with a connection, or only those with this episode.
    Targets {
        connection: Name,
        episode: Option<EpisodeId>,
        reply: oneshot::Sender<Vec<Target>>,
    },
    Snapshot(oneshot::Sender<Snapshot>),
    Alerts(oneshot::Sender<Vec<AlertStatus>>),
    Pending(Resource, oneshot::Sender<Vec<(Name, PendingIssue)>>),
    Cursor(Name, oneshot::Sender<Option<Cursor>>),
    Rules(oneshot::Sender<BTreeMap<Name, RuleStatus>>),
    Integrations(oneshot::Sender<Vec<Integration>>),
    /// Starts no more deliveries. The response is whether the running ones have ended.
    Pause(oneshot::Sender<bool>),
    /// The same for one integration. The response has it once they have ended.
    Suspend(Name, oneshot::Sender<Result<Option<Integration>, RouterError>>),
    /// Responds once the deliveries are saved.
    Save(oneshot::Sender<Result<(), RouterError>>),
}

/// A change of the sources, integrations or maintenance windows.
#[derive(Debug)]
pub(crate) enum Command {
    Add(Box<Integration>),
    Replace(Box<Integration>),
    Remove(Name),
    AddSource(Box<SourceState>),
    ReplaceSource(Box<SourceState>),
    RemoveSource(Name),
    SetLabels(Resource, Labels),
    Retell(Name),
    Redeliver(Name),
    Replay(Name),
    SetMuteWindows(Vec<MuteWindow>),
    EndTakeover,
}

/// A change of the saved mutes.
#[derive(Debug)]
pub(crate) enum MuteChange {
    Add(Box<Mute>),
    /// The ID, and the person who ends it.
    End(Name, String),
}

/// The arguments of [`Handle::mute_episode`].
#[derive(Debug)]
pub(crate) struct EpisodeMute {
    pub(crate) episode: EpisodeId,
    pub(crate) duration: Option<Duration>,
    pub(crate) author: String,
    pub(crate) scope: Scope,
}

/// Controls a [`Router`](crate::Router). Cheap to clone.
///
/// A call waits up to 10 s for [`Router::run`](crate::Router::run), then fails with [`RouterErrorKind::NotStarted`]; it may still
/// take effect after the start. In a tokio runtime, this wait needs the time driver.
///
/// After the router has stopped, a call fails with [`RouterErrorKind::Stopped`].
#[derive(Debug, Clone)]
pub struct Handle {
    pub(crate) intake_queue: IntakeQueue,
    pub(crate) requests: mpsc::Sender<Request>,
    pub(crate) stop: watch::Sender<bool>,
    /// The error of the state, while it is down.
    pub(crate) outage: watch::Sender<Option<String>>,
    pub(crate) started: Arc<AtomicBool>,
    /// Only the router keeps the stores open.
    pub(crate) state: Weak<dyn StateStore>,
    pub(crate) bulk: Weak<dyn EventLog>,
    pub(crate) readings: Readings,
    /// The kinds of issues of the detectors and the router.
    pub(crate) detected: Arc<BTreeSet<Name>>,
    /// The kinds of the detectors that have a status.
    pub(crate) rules: Arc<BTreeSet<Name>>,
    pub(crate) guide: Option<Guide>,
}

impl Handle {
    /// Opens an issue that the program itself has found, or updates it if it is open. Returns once that is durable.
    ///
    /// The issue stays open until [`clear`](Self::clear), also after a restart. An update that changes only the texts is
    /// sent and saved within 5 minutes, a lower severity after 10 minutes. On a [retired](Self::retire) resource, no issue
    /// opens.
    ///
    /// While the store fails, this call waits, but a new issue is sent after 10 s.
    ///
    /// # Errors
    /// When the kind is invalid or one that a detector reports ([`RouterErrorKind::InvalidName`]), or the router stops
    /// first.
    pub async fn raise(&self, key: IssueKey, details: IssueDetails) -> Result<(), RouterError> {
        self.report(key, Condition::Met(details)).await
    }

    /// Closes an issue that was [raised](Self::raise), with the explanation `cause`. Returns once that is durable. If no
    /// such issue is open, nothing happens.
    ///
    /// An issue that opens again within an hour closes after 15 minutes without the problem.
    ///
    /// # Errors
    /// Like [`raise`](Self::raise).
    pub async fn clear(&self, key: IssueKey, cause: impl Into<String> + Send) -> Result<(), RouterError> {
        self.report(key, Condition::cleared(cause)).await
    }

    async fn report(&self, key: IssueKey, condition: Condition) -> Result<(), RouterError> {
        validate_name("issue kind", key.kind())?;
        if self.detected.contains(key.kind()) {
            let context = format!("a detector reports the issues of kind `{}`; use another kind", key.kind());
            return Err(RouterError::new(RouterErrorKind::InvalidName, context));
        }
        let (ack, taken) = Ack::new();
        self.call(self.intake_queue.send(Input::Issue { key, condition, ack }), taken).await
    }

    /// Submits `signals` like a source. Returns once their events are durable.
    ///
    /// A repeated notification is delivered once. If another cluster has used its id, or another kind or resource has with
    /// the same revision, it is delivered with a suffix on its id.
    ///
    /// # Errors
    /// When `signals` contains an issue ([`RouterErrorKind::InvalidEvent`]); use [`raise`](Self::raise) for issues. All other
    /// signals are processed. When the router stops first: the signals can be published again.
    pub async fn publish(&self, signals: impl IntoIterator<Item = impl Into<Signal>>) -> Result<(), RouterError> {
        let is_issue = |signal: &Signal| matches!(signal, Signal::Event(Event::Issue(_)));
        let (issues, signals): (Vec<Signal>, Vec<Signal>) = signals.into_iter().map(Into::into).partition(is_issue);
        let (ack, taken) = Ack::new();
        self.call(self.intake_queue.submit(None, Intake::new(signals).with_ack(ack)), taken).await?;
        if issues.is_empty() {
            return Ok(());
        }
        let context = "issues cannot be published; open them with `Handle::raise`";
        Err(RouterError::new(RouterErrorKind::InvalidEvent, context))
    }

    /// Returns the last durable revision of the notification with this id. The router stores the latest 65,536.
    ///
    /// # Errors
    /// When the state cannot be read, or the router has stopped.
    pub async fn notification(&self, id: &str) -> Result<Option<Notification>, RouterError> {
        let state = self.state.upgrade().ok_or_else(stopped)?;
        load_notification(&*state, id).await
    }

    /// Closes all issues of `resource` and its parts with the cause `why`, and opens no new ones until it is restored.
    ///
    /// # Errors
    /// When the resource is empty, or the router stops first.
    pub async fn retire(&self, resource: Resource, why: impl Into<String> + Send) -> Result<(), RouterError> {
        if resource.is_empty() {
            return Err(RouterError::new(RouterErrorKind::NotFound, "the empty resource cannot be retired"));
        }
        self.publish([Signal::Retired { resource, why: why.into() }]).await
    }

    /// Monitors `resource` and its parts again.
    ///
    /// # Errors
    /// When the resource is empty, or the router stops first.
    pub async fn restore(&self, resource: Resource) -> Result<(), RouterError> {
        if resource.is_empty() {
            return Err(RouterError::new(RouterErrorKind::NotFound, "the empty resource cannot be restored"));
        }
        self.publish([Signal::Restored { resource }]).await
    }

    /// Adds an integration. It receives the currently open issues and all later events.
    ///
    /// After a restart, add it again: it [continues](Self::finish_restore) with its queue.
    ///
    /// # Errors
    /// When the name is invalid or in use, when a removed integration with this name still finishes its deliveries
    /// ([`RouterErrorKind::Busy`]), or when the stores cannot be read.
    pub async fn add(&self, integration: Integration) -> Result<(), RouterError> {
        self.change(Command::Add(Box::new(integration))).await
    }

    /// Replaces the integration with the same name. If the destination is the same, it continues at its position, with
    /// its receipts. A new destination receives the open issues and the events that wait; nothing changes in the old one.
    /// Open alerts follow the new routes. Another destination or key receives no text from outside the new clusters and routes.
    ///
    /// # Errors
    /// When there is no such integration, or the stores cannot be read. Nothing has changed then.
    pub async fn replace(&self, integration: Integration) -> Result<(), RouterError> {
        self.change(Command::Replace(Box::new(integration))).await
    }

    /// Removes an integration and its stored state, including its dead letters. Nothing changes in its destination; see
    /// [`close_and_remove`](Self::close_and_remove).
    ///
    /// # Errors
    /// When there is no such integration.
    pub async fn remove(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.change(Command::Remove(name.into())).await
    }

    /// Sends all open issues to an integration as new deliveries, even if it has received them before.
    ///
    /// # Errors
    /// When there is no such integration.
    pub async fn retell(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.change(Command::Retell(name.into())).await
    }

    /// Retries the dead letters that [`Records::redeliver`](crate::Records::redeliver) has selected. Without this call,
    /// the router does so at its next start.
    ///
    /// # Errors
    /// When there is no such integration.
    pub async fn redeliver(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.change(Command::Redeliver(name.into())).await
    }

    /// Starts the replay that [`Records::replay`](crate::Records::replay) has requested, after the current deliveries.
    /// Without this call, the router does so at its next start.
    ///
    /// # Errors
    /// When there is no such integration, or the stores cannot be read.
    pub async fn replay(&self, name: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.change(Command::Replay(name.into())).await
    }

    /// Adds a mute, or replaces the one with the same ID. It takes effect once it is durable, and is stored until it ends.
    ///
    /// # Errors
    /// When the mute is invalid or has ended ([`RouterErrorKind::InvalidMute`], [`RouterErrorKind::InvalidName`]). When
    /// there are 5,000 mutes, or their criteria exceed 16 MiB ([`RouterErrorKind::Full`]). When the store fails or takes more
    /// than 8 s ([`RouterErrorKind::Store`]). It is not in effect then; if the error says so, it may be after a restart.
    pub async fn mute(&self, mute: Mute) -> Result<(), RouterError> {
        self.ask(|reply| Request::Mute(MuteChange::Add(Box::new(mute)), reply)).await?
    }

    /// Mutes one episode in all integrations, for a `duration` or else until it is resolved. For a group, it mutes the
    /// present members, and for a stopped service its stalled subscriptions. The next episode and new members are sent; a higher severity is not.
    ///
    /// The mute has the ID `episode-EPISODE`, so another call replaces it. It ends early once its issues are resolved.
    ///
    /// # Errors
    /// When the episode is not open ([`RouterErrorKind::NotFound`]), and like [`mute`](Self::mute).
    pub async fn mute_episode(
        &self,
        episode: EpisodeId,
        duration: Option<Duration>,
        author: impl Into<String> + Send,
    ) -> Result<(), RouterError> {
        let mute = EpisodeMute { episode, duration, author: author.into(), scope: Scope::Firing };
        self.ask(|reply| Request::MuteEpisode(mute, reply)).await?
    }

    /// Ends a mute, once that is durable. The integrations receive the latest state of the issues that are still open.
    ///
    /// # Errors
    /// When there is no such mute, or it belongs to a maintenance window ([`RouterErrorKind::InvalidMute`]). When the store
    /// fails or takes more than 8 s ([`RouterErrorKind::Store`]); the mute stays then.
    pub async fn unmute(&self, id: impl Into<Name> + Send) -> Result<(), RouterError> {
        self.unmute_as(id, "").await
    }

    /// Like [`unmute`](Self::unmute), and records the `author` in the stories of the muted issues.
    ///
    /// # Errors
    /// Like [`unmute`](Self::unmute).
    pub async fn unmute_as(&self, id: impl Into<Name> + Send, author: &str) -> Result<(), RouterError> {
        let change = MuteChange::End(id.into(), text::line(author, LONGEST_AUTHOR));
        self.ask(|reply| Request::Mute(change, reply)).await?
    }

    /// Replaces the maintenance windows of [`with_mute_windows`](crate::RouterBuilder::with_mute_windows).
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn set_mute_windows(&self, windows: Vec<MuteWindow>) -> Result<(), RouterError> {
        self.change(Command::SetMuteWindows(windows)).await
    }

    /// Closes the issues that a [takeover](crate::RouterBuilder::with_takeover) has kept, if any.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn end_takeover(&self) -> Result<(), RouterError> {
        self.change(Command::EndTakeover).await
    }

    /// Returns the current state of issues, sources and integrations.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn snapshot(&self) -> Result<Snapshot, RouterError> {
        self.ask(Request::Snapshot).await
    }

    /// Waits until the state is down, and returns its error. A call that waits for its save can then be dropped: the router has
    /// its signals or alerts, and saves them later.
    #[doc(hidden)]
    pub async fn outage(&self) -> String {
        // The handle has a sender, so this is no error.
        let why = self.outage.subscribe().wait_for(Option::is_some).await.ok().and_then(|why| why.clone());
        self.intake_queue.wait_for_room().await;
        why.unwrap_or_default()
    }

    /// Returns [`Snapshot::store_failing`]. Use it for health checks: unlike a snapshot, it copies no issues.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn store_failing(&self) -> Result<Option<String>, RouterError> {
        self.ask(Request::StoreFailing).await
    }

    /// Returns the [present values](tidegate_detect::Detector::status) of the rules and checks, by name.
    ///
    /// A detector that has panicked is disabled, and missing from the result.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn rules(&self) -> Result<BTreeMap<Name, RuleStatus>, RouterError> {
        self.ask(Request::Rules).await
    }

    /// Returns the [pending issues](tidegate_detect::Detector::pending) of a cluster, each with its kind.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn pending_issues(&self, cluster: Resource) -> Result<Vec<(Name, PendingIssue)>, RouterError> {
        self.ask(|reply| Request::Pending(cluster, reply)).await
    }

    /// Returns the latest cursor of a source; `None` if it has none, or is unknown.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn cursor(&self, source: &str) -> Result<Option<Cursor>, RouterError> {
        self.ask(|reply| Request::Cursor(source.into(), reply)).await
    }

    /// Returns the names of the rules and checks, without a request to the router.
    #[doc(hidden)]
    pub fn rule_names(&self) -> &BTreeSet<Name> {
        &self.rules
    }

    /// Returns the delivery states of the open issues, by integration.
    ///
    /// # Errors
    /// When the router has stopped.
    #[doc(hidden)]
    pub async fn deliveries(&self) -> Result<BTreeMap<Name, OpenDeliveries>, RouterError> {
        self.ask(Request::Deliveries).await
    }

    /// Like [`deliveries`](Self::deliveries), for a single issue; `None` for a group or a closed issue.
    ///
    /// # Errors
    /// When the router has stopped.
    #[doc(hidden)]
    pub async fn deliveries_of(&self, issue: IssueKey) -> Result<Option<BTreeMap<Name, OpenDeliveries>>, RouterError> {
        self.ask(|reply| Request::DeliveriesOf(issue, reply)).await
    }

    /// Returns the episodes that have closed in the last seven days, each at its worst, without annotations and long texts.
    ///
    /// # Errors
    /// When the router has stopped.
    #[doc(hidden)]
    pub async fn closed_issues(&self) -> Result<Vec<Arc<IssueEvent>>, RouterError> {
        self.ask(Request::Closed).await
    }

    /// Returns the integrations, by name.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn integrations(&self) -> Result<Vec<Integration>, RouterError> {
        self.ask(Request::Integrations).await
    }

    /// Returns the [location of the guide](crate::RouterBuilder::with_guide).
    pub fn guide(&self) -> Option<&Guide> {
        self.guide.as_ref()
    }

    /// Returns the latest readings of the monitored nodes.
    pub fn readings(&self) -> &Readings {
        &self.readings
    }

    /// Returns the dead letters and the delivery history. The store stays open until the result is dropped.
    ///
    /// # Errors
    /// When the router has stopped.
    pub fn records(&self) -> Result<Records, RouterError> {
        self.state.upgrade().map(Records::new).ok_or_else(stopped)
    }

    /// Prepares a [stop](Self::stop) after which another router continues with the same stores, such as for a reload.
    ///
    /// The router starts no more deliveries, but still accepts and saves events. This call waits up to `timeout` for the running
    /// deliveries, so that the next router need not repeat them. The stop then takes no grace period.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn prepare_handover(&self, timeout: Duration) -> Result<(), RouterError> {
        let start = Instant::now();
        while !self.ask(Request::Pause).await? && start.elapsed() < timeout {
            tokio::time::sleep(HANDOVER_POLL).await;
        }
        Ok(())
    }

    /// Requests a clean shutdown and returns immediately. [`Router::run`](crate::Router::run) returns when it is
    /// complete.
    ///
    /// Without a state folder, no later run can finish the work. So the router closes the issues that only stay open in case
    /// they return, and ends `group_wait` and `group_interval`. A problem that still exists is sent even if it has just
    /// begun, and its alert stays open. An issue that waits for `escalate_after` counts as [undelivered](crate::Leftover::into_result).
    pub fn stop(&self) {
        self.stop.send_replace(true);
    }

    /// Waits until the router has ended, for any reason. Then no more alerts are sent.
    pub async fn closed(&self) {
        self.stop.closed().await;
    }

    /// Sends something to the router and waits for the response.
    async fn call<T, E, F>(
        &self,
        send: impl Future<Output = Result<(), E>>,
        response: impl Future<Output = Result<T, F>>,
    ) -> Result<T, RouterError> {
        let call = async {
            send.await.map_err(|_| stopped())?;
            response.await.map_err(|_| stopped())
        };
        // Other executors have no timer.
        if self.started.load(Ordering::Relaxed) || tokio::runtime::Handle::try_current().is_err() {
            return call.await;
        }
        let mut call = Box::pin(call);
        match tokio::time::timeout(START_TIMEOUT, &mut call).await {
            Ok(result) => result,
            Err(_) if self.started.load(Ordering::Relaxed) => call.await,
            Err(_) => {
                let context = "call `tokio::spawn(router.run())` before you use its handle";
                Err(RouterError::new(RouterErrorKind::NotStarted, context))
            }
        }
    }

    async fn change(&self, command: Command) -> Result<(), RouterError> {
        self.ask(|reply| Request::Change(command, reply)).await?
    }

    pub(crate) async fn ask<T>(&self, request: impl FnOnce(oneshot::Sender<T>) -> Request) -> Result<T, RouterError> {
        let (reply, answer) = oneshot::channel();
        self.call(self.requests.send(request(reply)), answer).await
    }
}

fn stopped() -> RouterError {
    RouterError::new(RouterErrorKind::Stopped, "the router has stopped")
}

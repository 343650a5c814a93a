use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use tidegate_delivery::{Fate, FormerAlert, OpenDeliveries};
use tidegate_detect::{PendingIssue, RuleStatus};
use tidegate_event::{Cursor, EpisodeId, Guide, IssueEvent, IssueKey, Labels, Name, Notification, Resource};
use tidegate_store::{EventLog, StateStore};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::engine::{AcknowledgementChange, Episodes, SourceState};
use crate::intake_queue::IntakeQueue;
use crate::listener_task::{ConnectionKey, Target};
use crate::{
    AlertStatus, Integration, IntegrationStatus, Mute, MuteWindow, Readings, RefusedPosts, RouterError,
    RouterErrorKind, Snapshot,
};

mod acknowledgements;
mod alerts;
mod clusters;
mod integrations;
mod log_lines;
mod mutes;
mod report;
mod stale;
mod state;

pub use log_lines::LogLines;

/// How long a call waits for the start of the router, which may run in another task.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// The time between two checks whether the running deliveries have ended.
const POLL: Duration = Duration::from_millis(20);

/// A request to a running router.
#[derive(Debug)]
pub(crate) enum Request {
    Change(Command, oneshot::Sender<Result<(), RouterError>>),
    Configure(Vec<Integration>, oneshot::Sender<Result<(), (usize, RouterError)>>),
    Mute(MuteChange, oneshot::Sender<Result<(), RouterError>>),
    /// With the isolated tenant to which the change is limited.
    Acknowledgement(Episodes, AcknowledgementChange, Option<Name>, oneshot::Sender<Result<(), RouterError>>),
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
        connection: ConnectionKey,
        episode: Option<EpisodeId>,
        reply: oneshot::Sender<Vec<Target>>,
    },
    Snapshot(oneshot::Sender<Snapshot>),
    IntegrationStatus(Name, oneshot::Sender<Result<IntegrationStatus, RouterError>>),
    Alerts(oneshot::Sender<Vec<AlertStatus>>),
    Pending(Resource, oneshot::Sender<Vec<(Name, PendingIssue)>>),
    Cursors(oneshot::Sender<Vec<(Name, Cursor)>>),
    Cursor(Name, oneshot::Sender<Option<Cursor>>),
    Rules(oneshot::Sender<BTreeMap<Name, RuleStatus>>),
    Integrations(oneshot::Sender<Vec<Integration>>),
    MissingRecipient(Box<Notification>, oneshot::Sender<Option<String>>),
    /// The open alerts of these pagers.
    PagerAlerts(Vec<Integration>, oneshot::Sender<Vec<FormerAlert>>),
    /// The response is the index and the fate of the first one that need not wait.
    ReleaseFormerAlert(Vec<Arc<FormerAlert>>, oneshot::Sender<Option<(usize, Fate)>>),
    /// Starts no more deliveries. The response is whether the running ones have ended.
    Pause(oneshot::Sender<bool>),
    CloseAndRemove(Name, oneshot::Sender<Result<(), RouterError>>),
    CloseAndReplace(Box<Integration>, oneshot::Sender<Result<(), RouterError>>),
    RetryDeadLetters(Name, oneshot::Sender<Result<usize, RouterError>>),
    DeleteCluster(Name, oneshot::Sender<Result<(), RouterError>>),
}

impl Request {
    /// Returns whether it changes integrations or sources. It must not wait for room, or a dropped call would be lost.
    fn is_change(&self) -> bool {
        matches!(
            self,
            Self::Change(..)
                | Self::Configure(..)
                | Self::DeleteCluster(..)
                | Self::CloseAndRemove(..)
                | Self::CloseAndReplace(..)
                | Self::RetryDeadLetters(..)
        )
    }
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
    pub(crate) reason: String,
    /// The destination in which a person has requested it.
    pub(crate) origin: Option<Name>,
    /// The isolated tenant to which it is limited.
    pub(crate) tenant: Option<Name>,
}

/// Controls a [`Router`](crate::Router). Cheap to clone.
///
/// | Task | Main methods |
/// |---|---|
/// | [Report issues and events](#report-issues-and-events) | `raise`, `clear`, `publish` |
/// | [Submit Prometheus alerts](#submit-prometheus-alerts) | `submit_alerts` |
/// | [Change sources and clusters](#change-sources-and-clusters) | `add_source`, `replace_source`, `delete_cluster` |
/// | [Change integrations](#change-integrations) | `add`, `replace`, `close_and_replace`, `close_and_remove` |
/// | [Acknowledge issues](#acknowledge-issues) | `acknowledge`, `unacknowledge` |
/// | [Mute alerts](#mute-alerts) | `mute`, `mute_episode`, `unmute` |
/// | [Close stale issues](#close-stale-issues) | `close_stale` |
/// | [Read the state](#read-the-state) | `snapshot`, `integration_status`, `store_failing`, `records` |
/// | [Read log lines](#read-log-lines) | `log_lines` |
/// | [Start and stop](#start-and-stop) | `finish_restore`, `stop`, `closed` |
///
/// A call waits up to 10 s for [`Router::run`](crate::Router::run), then fails with [`RouterErrorKind::NotStarted`]; it may still
/// take effect after the start. In a tokio runtime, this wait needs the time driver.
///
/// After the router has stopped, a call fails with [`RouterErrorKind::Stopped`].
#[derive(Debug, Clone)]
pub struct Handle {
    pub(crate) intake_queue: IntakeQueue,
    pub(crate) requests: mpsc::UnboundedSender<(Request, Option<OwnedSemaphorePermit>)>,
    /// Limits the requests in that queue, except for changes.
    pub(crate) request_room: Arc<Semaphore>,
    pub(crate) stop: watch::Sender<bool>,
    /// The error of the state, while it is down.
    pub(crate) outage: watch::Sender<Option<String>>,
    pub(crate) started: Arc<AtomicBool>,
    pub(crate) has_notifications: Arc<AtomicBool>,
    /// Only the router keeps the stores open.
    pub(crate) state: Weak<dyn StateStore>,
    pub(crate) bulk: Weak<dyn EventLog>,
    pub(crate) readings: Readings,
    pub(crate) refused_posts: RefusedPosts,
    /// The kinds of issues of the detectors and the router.
    pub(crate) detected: Arc<BTreeSet<Name>>,
    /// The kinds of the detectors that have a status.
    pub(crate) rules: Arc<BTreeSet<Name>>,
    pub(crate) guide: Option<Guide>,
}

/// # Start and stop
impl Handle {
    /// Declares that the program has added all its sources and integrations again after a start.
    ///
    /// Until then, the router keeps the issues, queues and new events of those that a handle had added before the restart.
    /// Afterwards, the missing ones count as removed. Without this call, the wait ends when all are back, or after an hour.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn finish_restore(&self) -> Result<(), RouterError> {
        self.end_takeover().await
    }

    /// Closes the issues that a [takeover](crate::RouterBuilder::with_takeover) has kept, if any. It is the same as
    /// [`finish_restore`](Self::finish_restore), which is the better name in a program without a takeover.
    ///
    /// # Errors
    /// When the router has stopped.
    pub async fn end_takeover(&self) -> Result<(), RouterError> {
        self.change(Command::EndTakeover).await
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
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Requests a clean shutdown and returns immediately. [`Router::run`](crate::Router::run) returns when it is
    /// complete. The issues that the program has [cleared](Self::clear) close first, even if they had opened again within an hour.
    ///
    /// Without a state directory, no later run can finish the work. So the router closes the issues that only stay open in case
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
        let request = request(reply);
        let send = async {
            let room =
                if request.is_change() { None } else { Arc::clone(&self.request_room).acquire_owned().await.ok() };
            self.requests.send((request, room)).map_err(drop)
        };
        self.call(send, answer).await
    }
}

fn stopped() -> RouterError {
    RouterError::new(RouterErrorKind::Stopped, "the router has stopped")
}

//! Keeps a listener connected, and applies the responses that it receives.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use chrono::TimeDelta;
use tidegate_base::{Clock, Random};
use tidegate_event::{Acknowledgement, EpisodeId, Name, figure};
use tidegate_sink::{Listener, OpenAlert, Reply, Responder, Response, ResponseAction, SinkError, SinkErrorKind};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use crate::engine::AcknowledgementChange;
use crate::guard::guarded;
use crate::handle::{EpisodeMute, Request};
use crate::lease::LeaseWatch;
use crate::source_task::backoff;
use crate::{Handle, RouterError, RouterErrorKind};

/// How long a connection must last to count as working. Otherwise one that fails at once would hide its failure.
pub(crate) const STEADY: Duration = Duration::from_secs(10);
/// The longest wait that a service can request.
const LONGEST_RETRY_AFTER: Duration = Duration::from_mins(15);

const NOT_OPEN: &str = "This alert is no longer open, so nothing has changed.";
const NOT_FIRING: &str = "All issues of this alert are muted or resolved, so nothing has changed.";
const NOT_ALLOWED: &str = "You are not on the list of users who may respond to this alert.";

/// The state of a connection.
#[derive(Debug, Clone, Default)]
pub(crate) struct Connection {
    connected_at: Option<Instant>,
    pub(crate) failed_at: Option<Instant>,
    /// The last error.
    pub(crate) error: Option<String>,
}

impl Connection {
    pub(crate) fn is_working(&self) -> bool {
        self.connected_at.is_some_and(|at| at.elapsed() >= STEADY)
    }

    /// Returns whether its first attempt has neither connected nor failed.
    pub(crate) fn is_unanswered(&self) -> bool {
        self.connected_at.is_none() && self.error.is_none()
    }

    /// Returns the state as if a reload had not ended the connection `before`. A failure since then replaces that one.
    pub(crate) fn continuing(&self, before: &Self) -> Self {
        if self.error.is_some() {
            return self.clone();
        }
        Self { connected_at: self.connected_at.map(|at| before.connected_at.unwrap_or(at)), ..before.clone() }
    }
}

/// Identifies a connection.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ConnectionKey {
    /// The [name](Listener::connection). It can be public, such as the ID of a bot, so a tenant can claim any.
    pub(crate) name: Name,
    pub(crate) owner: ConnectionOwner,
}

/// The integrations that share a connection.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ConnectionOwner {
    /// Those that are not isolated.
    Operator,
    /// The isolated ones whose tokens have this hash.
    Tokens(u128),
    /// The isolated ones of this tenant whose tokens are unknown.
    Tenant(Name),
}

/// An alert that is open in a destination.
pub(crate) struct Target {
    pub(crate) alert: OpenAlert,
    /// The present episode of the alert.
    pub(crate) episode: EpisodeId,
    /// The listener of the integration that has sent the alert.
    pub(crate) listener: Arc<dyn Listener>,
    /// The tenant of that integration, if it is isolated.
    pub(crate) tenant: Option<Name>,
}

impl std::fmt::Debug for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Target").field("alert", &self.alert).finish_non_exhaustive()
    }
}

/// The [`Responder`] of one connection. It uses the router only through its handle, so it cannot delay an alert.
pub(crate) struct ListenerTask {
    pub(crate) key: ConnectionKey,
    pub(crate) listener: Arc<dyn Listener>,
    pub(crate) handle: Handle,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) connection: watch::Sender<Connection>,
    /// Ends the backoff, but not a wait that the service has requested.
    pub(crate) retry: Arc<Notify>,
}

impl ListenerTask {
    /// Runs until the task is aborted. It is connected only while the lease is valid.
    pub(crate) async fn run(self, mut lease: LeaseWatch, mut random: Random) {
        loop {
            lease.while_valid(pin!(self.keep_connected(&mut random))).await;
            self.connection.send_replace(Connection::default());
        }
    }

    async fn keep_connected(&self, random: &mut Random) {
        let mut failures: u32 = 0;
        loop {
            let ended = guarded("listener", &self.key.name, async { self.listener.listen(self).await }).await;
            let error = ended.unwrap_or_else(|panic| SinkError::new(SinkErrorKind::Unavailable, panic));
            let why = error.words();
            let failed = Connection { connected_at: None, failed_at: Some(Instant::now()), error: Some(why.clone()) };
            let before = self.connection.send_replace(failed);
            failures = if before.is_working() { 1 } else { failures.saturating_add(1) };
            if failures == 1 || before.error.as_ref() != Some(&why) {
                tracing::warn!(connection = %self.key.name, why, "cannot receive responses to alerts; trying again");
            }
            let requested = error.retry_after().unwrap_or_default().min(LONGEST_RETRY_AFTER);
            tokio::time::sleep(requested).await;
            _ = tokio::time::timeout(backoff(failures, random).saturating_sub(requested), self.retry.notified()).await;
        }
    }

    async fn targets(&self, episode: Option<EpisodeId>) -> Result<Vec<Target>, RouterError> {
        self.handle.ask(|reply| Request::Targets { connection: self.key.clone(), episode, reply }).await
    }

    async fn mute(
        &self,
        target: Target,
        duration: Option<Duration>,
        author: String,
        reason: String,
    ) -> Result<(), RouterError> {
        let origin = Some(target.alert.destination);
        let mute = EpisodeMute { episode: target.episode, duration, author, reason, origin, tenant: target.tenant };
        self.handle.ask(|reply| Request::MuteEpisode(mute, reply)).await?
    }

    async fn apply(&self, response: Response) -> Result<Reply, RouterError> {
        let Response { destination, episode, action, user, author, note, .. } = response;
        let mut targets = self.targets(Some(episode)).await?;
        targets.retain(|target| target.alert.destination == destination);
        if targets.is_empty() {
            return Ok(Reply::Refused(NOT_OPEN.to_owned()));
        }
        let Some(target) = targets.into_iter().find(|target| target.listener.allows(&user)) else {
            tracing::info!(%destination, user, "refused a response of a user who is not allowed");
            return Ok(Reply::Refused(NOT_ALLOWED.to_owned()));
        };
        let episode = target.episode;
        let author = if author.trim().is_empty() { user } else { author };
        let text = match action {
            ResponseAction::Acknowledge => {
                let acknowledgement =
                    Acknowledgement::new(author, self.clock.now()).with_origin(destination).with_note(note);
                self.handle.respond(episode, AcknowledgementChange::Give(acknowledgement), target.tenant).await?;
                let repeated = |earlier: Acknowledgement| format!("Already acknowledged by {}.", earlier.author);
                target.alert.acknowledgement.map_or_else(|| "Acknowledged.".to_owned(), repeated)
            }
            ResponseAction::Unacknowledge => {
                self.handle.respond(episode, AcknowledgementChange::TakeBack(author), target.tenant).await?;
                "The alert is no longer acknowledged.".to_owned()
            }
            ResponseAction::Mute(duration) => {
                self.mute(target, Some(duration), author, note).await?;
                format!("Muted for {}.", figure::span(TimeDelta::from_std(duration).unwrap_or(TimeDelta::MAX)))
            }
            ResponseAction::MuteUntilResolved => {
                self.mute(target, None, author, note).await?;
                "Muted until it is resolved.".to_owned()
            }
            _ => return Ok(Reply::Refused("This action is not supported.".to_owned())),
        };
        Ok(Reply::Saved(text))
    }
}

#[async_trait]
impl Responder for ListenerTask {
    fn connected(&self) {
        self.connection.send_modify(|connection| _ = connection.connected_at.get_or_insert_with(Instant::now));
    }

    async fn respond(&self, response: Response) -> Reply {
        self.apply(response).await.unwrap_or_else(|error| match error.kind() {
            RouterErrorKind::NotFound => Reply::Refused(NOT_FIRING.to_owned()),
            RouterErrorKind::Store | RouterErrorKind::Stopped => {
                tracing::warn!(error = &error as &dyn std::error::Error, "cannot save a response to an alert");
                Reply::Failed("The response could not be saved, but it may still apply later. Try again.".to_owned())
            }
            _ => Reply::Refused(format!("Nothing has changed: {error}.")),
        })
    }

    async fn open_alerts(&self) -> Vec<OpenAlert> {
        let targets = self.targets(None).await.unwrap_or_default();
        targets.into_iter().map(|target| target.alert).collect()
    }
}

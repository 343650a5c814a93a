//! The way back from a service: clicks on buttons, and acknowledgements in a pager.

use std::time::Duration;

use async_trait::async_trait;
use tidegate_base::Secret;
use tidegate_event::{Acknowledgement, EpisodeId, IssueKey, Name};

use crate::{Probe, SinkError};

/// Receives the responses of people from a service. See [`Sink::listener`](crate::Sink::listener).
///
/// [`listen`](Self::listen) connects, calls [`Responder::connected`], and passes each [`Response`] to the responder. Confirm a
/// click to the service after the [`Reply`], and show its text to the person.
///
/// The router refuses a response unless its destination has that episode and it is still open. After an error or a panic, it
/// calls `listen` again within a minute, or after the time that the service requests. After 2 minutes without a working
/// connection, it opens the issue `listener-unavailable`. Listeners share the runtime of the sinks, so
/// they must not block. In tests, `tidegate_testkit::TestResponder` replaces the router.
#[async_trait]
pub trait Listener: Send + Sync {
    /// Returns the name of the connection, without a secret. The router runs only one of the listeners with the same
    /// name, because the service sends each click to only one of them.
    fn connection(&self) -> &str;

    /// Returns the secrets of the connection. An isolated tenant shares it only with integrations that have the same secrets.
    ///
    /// By default, there are none, and each tenant gets its own connection.
    fn tokens(&self) -> Vec<&Secret> {
        Vec::new()
    }

    /// Returns whether the user with this ID may respond in the destination of this sink. By default, everyone may.
    fn allows(&self, user: &str) -> bool {
        let _ = user;
        true
    }

    /// Connects and passes responses to `responder`, until the connection fails. The router then calls it again with
    /// backoff, and opens an issue if that keeps failing. It may be cancelled at any await.
    async fn listen(&self, responder: &dyn Responder) -> SinkError;

    /// Checks the listener's own credentials, without receiving responses. By default, it checks nothing.
    ///
    /// [`Sink::probe`](crate::Sink::probe) must not include this check, because its failure delays alerts.
    ///
    /// # Errors
    /// If the listener could not connect at present.
    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }
}

/// The router, as a [`Listener`] sees it.
#[async_trait]
pub trait Responder: Send + Sync {
    /// Reports that the connection works.
    fn connected(&self);

    /// Applies a response, and returns once it is saved. The router then updates the alert in all destinations.
    ///
    /// A repeated response changes nothing while its effect lasts. After the end of an acknowledgement, it gives a new one.
    async fn respond(&self, response: Response) -> Reply;

    /// Returns the open alerts of all destinations on this connection, for a listener that polls.
    async fn open_alerts(&self) -> Vec<OpenAlert>;
}

/// The response of a person to an alert.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Response {
    /// The [destination](crate::Profile::destination) that has the alert.
    pub destination: Name,
    /// The episode, as it was delivered.
    pub episode: EpisodeId,
    /// What the person did.
    pub action: ResponseAction,
    /// The ID of the person in the service.
    pub user: String,
    /// The name of the person.
    pub author: String,
    /// The note of an acknowledgement, or the reason of a mute; empty if there is none. The router cuts it to 500 characters.
    pub note: String,
}

impl Response {
    /// Creates a response of the user with the ID `user`, which is also the author.
    pub fn new(destination: Name, episode: EpisodeId, action: ResponseAction, user: impl Into<String>) -> Self {
        let user = user.into();
        Self { destination, episode, action, author: user.clone(), user, note: String::new() }
    }

    /// Sets the name of the person.
    pub fn with_author(mut self, author: impl Into<String>) -> Self {
        self.author = author.into();
        self
    }

    /// Sets the note.
    pub fn with_note(mut self, note: impl Into<String>) -> Self {
        self.note = note.into();
        self
    }
}

/// What a person did about an alert.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ResponseAction {
    /// Acknowledged it.
    Acknowledge,
    /// Took the acknowledgement back.
    Unacknowledge,
    /// Muted it for this time.
    Mute(Duration),
    /// Muted it until it is resolved.
    MuteUntilResolved,
}

/// The result of a [`Response`], with one sentence of plain text for the person.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The response is saved.
    Saved(String),
    /// The response has no effect, for example because the issue is resolved or the user is not allowed.
    Refused(String),
    /// The response could not be saved. Another attempt may succeed.
    Failed(String),
}

impl Reply {
    /// Returns the sentence for the person.
    pub fn text(&self) -> &str {
        match self {
            Self::Saved(text) | Self::Refused(text) | Self::Failed(text) => text,
        }
    }
}

/// An alert that is open in a destination.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct OpenAlert {
    /// The [destination](crate::Profile::destination).
    pub destination: Name,
    /// The key of the issue or group.
    pub key: IssueKey,
    /// The episode, as it was delivered.
    pub episode: EpisodeId,
    /// The receipt of the last delivery.
    pub receipt: Option<crate::Receipt>,
    /// The acknowledgement in effect.
    pub acknowledgement: Option<Acknowledgement>,
}

impl OpenAlert {
    /// Creates an alert without a receipt or an acknowledgement.
    pub fn new(destination: Name, key: IssueKey, episode: EpisodeId) -> Self {
        Self { destination, key, episode, receipt: None, acknowledgement: None }
    }
}

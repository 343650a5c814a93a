//! The calls that start and end mutes.

use std::time::Duration;

use tidegate_delivery::LONGEST_AUTHOR;
use tidegate_event::{EpisodeId, Name, text};

use super::{Command, EpisodeMute, Handle, MuteChange, Request};
#[cfg(doc)]
use crate::RouterErrorKind;
use crate::{Mute, MuteWindow, RouterError};

/// # Mute alerts
impl Handle {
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
    /// present members, and for a stopped service its stalled subscriptions. The next episode and new members are sent.
    ///
    /// The mute has the ID `episode-EPISODE`, so another call replaces it. It ends for an issue whose severity rises, and
    /// once all its issues are resolved.
    ///
    /// # Errors
    /// When the episode is not open ([`RouterErrorKind::NotFound`]), and like [`mute`](Self::mute).
    pub async fn mute_episode(
        &self,
        episode: EpisodeId,
        duration: Option<Duration>,
        author: impl Into<String> + Send,
    ) -> Result<(), RouterError> {
        let mute =
            EpisodeMute { episode, duration, author: author.into(), reason: String::new(), origin: None, tenant: None };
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
}

//! The calls that close stale issues.

use tidegate_delivery::LONGEST_AUTHOR;
use tidegate_event::{EpisodeId, Severity, text};

use super::{Handle, Request};
use crate::RouterError;
use crate::engine::Episodes;

/// # Close stale issues
impl Handle {
    /// Closes a stale issue, that of an absent series or of lost events, or such members of a group. Returns once that is durable.
    ///
    /// The cause names `author`, cut to 100 characters. The issue opens again if the problem is measured again.
    ///
    /// # Errors
    /// When the episode is not open ([`NotFound`](crate::RouterErrorKind::NotFound)) or not stale
    /// ([`NotStale`](crate::RouterErrorKind::NotStale)). When the store fails or takes more than 8 s
    /// ([`Store`](crate::RouterErrorKind::Store)); the issue may then still close with a later save.
    pub async fn close_stale(&self, episode: EpisodeId, author: &str) -> Result<(), RouterError> {
        self.request_close(Episodes::One(episode, Severity::Critical), author).await
    }

    /// Closes several issues with one save. Skips groups, and episodes that are closed or not stale.
    ///
    /// # Errors
    /// When the store fails, as for [`close_stale`](Self::close_stale).
    #[doc(hidden)]
    pub async fn close_all_stale(&self, episodes: &[EpisodeId], author: &str) -> Result<(), RouterError> {
        let episodes = episodes.iter().map(|episode| (*episode, Severity::Critical)).collect();
        self.request_close(Episodes::Many(episodes, None), author).await
    }

    async fn request_close(&self, episodes: Episodes, author: &str) -> Result<(), RouterError> {
        let author = text::line(author, LONGEST_AUTHOR);
        self.ask(|reply| Request::CloseStale(episodes, author, reply)).await?
    }
}

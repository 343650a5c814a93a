//! The calls for acknowledgements.

use std::collections::BTreeMap;

use tidegate_delivery::LONGEST_AUTHOR;
use tidegate_event::{Acknowledgement, EpisodeId, IssueEvent, Name, Severity, text};

use super::{Handle, Request};
use crate::RouterError;
use crate::engine::{AcknowledgementChange, Episodes};

/// The most characters of a note, as for the reason of a mute.
const LONGEST_NOTE: usize = 500;

/// # Acknowledge issues
impl Handle {
    /// The most issues to acknowledge or take back in one call. The router sends no alerts meanwhile.
    #[doc(hidden)]
    pub const ACKNOWLEDGEMENT_BATCH: usize = 500;

    /// Acknowledges an open issue, or the firing members of a group. Returns once that is durable.
    ///
    /// Reminders and escalation stop until the severity rises or the acknowledgement ends. The author is cut to 100
    /// characters, the note to 500. An earlier acknowledgement stays, unless this one has no origin and a new note or end.
    /// For a group, those of other authors always stay.
    /// With an origin, it covers the members in the last event of the group that the destination has accepted, also held ones,
    /// unless they have become more severe. A single issue that is more severe than there is refused.
    ///
    /// # Errors
    /// When the episode is not open ([`NotFound`](crate::RouterErrorKind::NotFound)). When the author is empty or the end has
    /// passed ([`InvalidAcknowledgement`](crate::RouterErrorKind::InvalidAcknowledgement)). When the store fails or takes more
    /// than 8 s ([`Store`](crate::RouterErrorKind::Store)). It is not in effect then; if the error says so, it may be after a restart.
    pub async fn acknowledge(&self, episode: EpisodeId, acknowledgement: Acknowledgement) -> Result<(), RouterError> {
        self.give(Episodes::One(episode, Severity::Critical), acknowledgement).await
    }

    /// Like [`acknowledge`](Self::acknowledge), for a person who has seen the issue or group with `severity`.
    ///
    /// # Errors
    /// Also when the severity is higher now ([`InvalidAcknowledgement`](crate::RouterErrorKind::InvalidAcknowledgement)).
    #[doc(hidden)]
    pub async fn acknowledge_up_to(
        &self,
        episode: EpisodeId,
        severity: Severity,
        acknowledgement: Acknowledgement,
    ) -> Result<(), RouterError> {
        self.give(Episodes::One(episode, severity), acknowledgement).await
    }

    /// Returns the firing members of a group, the most severe first; none for another episode.
    ///
    /// # Errors
    /// When the router has stopped.
    #[doc(hidden)]
    pub async fn members(&self, group: EpisodeId) -> Result<Vec<IssueEvent>, RouterError> {
        self.ask(|reply| Request::Members(group, reply)).await
    }

    /// Acknowledges several issues with one save. Skips groups, closed episodes, and those above the given severity. The
    /// acknowledgements of other authors stay. `group`: the episode of the group that the person has acknowledged, if it is one.
    ///
    /// # Errors
    /// When the acknowledgement is invalid or the store fails, as for [`acknowledge`](Self::acknowledge).
    #[doc(hidden)]
    pub async fn acknowledge_all(
        &self,
        episodes: BTreeMap<EpisodeId, Severity>,
        group: Option<EpisodeId>,
        acknowledgement: Acknowledgement,
    ) -> Result<(), RouterError> {
        self.give(Episodes::Many(episodes, group), acknowledgement).await
    }

    /// Takes back the acknowledgement of an issue or a group, if it has one. Returns once that is durable.
    ///
    /// The alert notifies people again, and escalations that are overdue are sent at once. For a group, the members that were
    /// acknowledged on their own stay so.
    ///
    /// # Errors
    /// When a group has given no acknowledgement, and shows that of a single member
    /// ([`InvalidAcknowledgement`](crate::RouterErrorKind::InvalidAcknowledgement)). When the episode
    /// is not open, or the store fails, as for [`acknowledge`](Self::acknowledge).
    pub async fn unacknowledge(&self, episode: EpisodeId, author: impl Into<String> + Send) -> Result<(), RouterError> {
        self.take_back(Episodes::One(episode, Severity::Critical), &author.into()).await
    }

    /// Takes back the acknowledgements of the issues that [`acknowledge_all`](Self::acknowledge_all) would select.
    ///
    /// # Errors
    /// When the store fails, as for [`acknowledge`](Self::acknowledge).
    #[doc(hidden)]
    pub async fn unacknowledge_all(
        &self,
        episodes: BTreeMap<EpisodeId, Severity>,
        author: &str,
    ) -> Result<(), RouterError> {
        self.take_back(Episodes::Many(episodes, None), author).await
    }

    async fn give(&self, episodes: Episodes, acknowledgement: Acknowledgement) -> Result<(), RouterError> {
        self.change_acknowledgement(episodes, AcknowledgementChange::Give(acknowledgement), None).await
    }

    async fn take_back(&self, episodes: Episodes, author: &str) -> Result<(), RouterError> {
        self.change_acknowledgement(episodes, AcknowledgementChange::TakeBack(author.to_owned()), None).await
    }

    async fn change_acknowledgement(
        &self,
        episodes: Episodes,
        change: AcknowledgementChange,
        tenant: Option<Name>,
    ) -> Result<(), RouterError> {
        self.ask(|reply| Request::Acknowledgement(episodes, shortened(change), tenant, reply)).await?
    }

    /// Applies the response of a person. With an isolated `tenant`, it applies only to that tenant.
    pub(crate) async fn respond(
        &self,
        episode: EpisodeId,
        change: AcknowledgementChange,
        tenant: Option<Name>,
    ) -> Result<(), RouterError> {
        self.change_acknowledgement(Episodes::One(episode, Severity::Critical), change, tenant).await
    }
}

fn shortened(change: AcknowledgementChange) -> AcknowledgementChange {
    match change {
        AcknowledgementChange::Give(mut given) => {
            given.author = text::line(&given.author, LONGEST_AUTHOR);
            given.note = text::line(&given.note, LONGEST_NOTE);
            AcknowledgementChange::Give(given)
        }
        AcknowledgementChange::TakeBack(author) => AcknowledgementChange::TakeBack(text::line(&author, LONGEST_AUTHOR)),
    }
}

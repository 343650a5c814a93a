//! Mutes, which delay alerts.

mod dates;
mod episodes;
mod matcher;
mod request;
mod silence;
mod window;

use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{EpisodeId, IssueEvent, Labels, Name, figure, text, time};
use tidegate_store::{Change, Space, StateStore, StoreError};

pub use self::dates::MuteDates;
pub use self::matcher::MuteMatcher;
pub(crate) use self::matcher::{is_about_tidegate, names_kind};
pub use self::request::NewMute;
pub use self::silence::Silence;
pub use self::window::{MuteSchedule, MuteWindow};
use crate::error::store_error;
use crate::saved::reader::Records;
use crate::saved::record::Record;
use crate::{MONITORING_DOWN, RouterError, RouterErrorKind, later, validate_name};

/// The start of the record names.
const MUTES: &str = "mute/";
/// The most characters of the author of a mute or an acknowledgement.
#[doc(hidden)]
pub const LONGEST_AUTHOR: usize = 100;
/// The most characters of a reason.
const LONGEST_REASON: usize = 500;
/// The most mutes of the operator that are active or begin later. Each new alert is compared with all active ones.
const MAX_MUTES: usize = 5_000;
/// The most mutes of one isolated tenant. There is no shared limit, which a few tenants could use up.
const MAX_OF_TENANT: usize = 200;
/// The most bytes of their criteria.
const MAX_BYTES: usize = 16 << 20;
/// The end of a mute that lasts until its episodes are resolved: 1 January 9999, which every time zone can show.
const NO_END: DateTime<Utc> = match DateTime::from_timestamp(253_370_764_800, 0) {
    Some(end) => end,
    None => DateTime::<Utc>::MAX_UTC,
};

/// Delays the alerts about some issues for a time.
///
/// An integration does not receive new issues and updates while they are muted. It always receives the close of an issue
/// that it knows as open. When the mute ends, it receives the latest state of the issues that are still open.
/// Notifications, logs and metrics are not muted.
///
/// ```
/// use chrono::{TimeDelta, TimeZone, Utc};
/// use tidegate_event::Resource;
/// # use tidegate_delivery::{Mute, MuteMatcher};
///
/// let now = Utc.with_ymd_and_hms(2026, 11, 24, 3, 0, 0).unwrap();
/// let disks = MuteMatcher::new().with_kind("disk-usage").with_resource(Resource::new().with_node("n3"));
/// let mute = Mute::new("new-disk", disks, now, now + TimeDelta::hours(2)).with_reason("The disk is being replaced.");
/// assert!(mute.is_active(now));
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Mute {
    /// The ID: 1 to 128 of the characters `A-Z a-z 0-9 . _ -`.
    pub id: Name,
    /// The muted issues and integrations.
    pub matcher: MuteMatcher,
    /// When it begins.
    #[serde(with = "time")]
    pub start: DateTime<Utc>,
    /// When it ends.
    #[serde(with = "time")]
    pub end: DateTime<Utc>,
    /// When it was created.
    #[serde(with = "time")]
    pub created_at: DateTime<Utc>,
    /// Who created it; may be empty.
    #[serde(default)]
    pub author: String,
    /// Why; may be empty.
    #[serde(default)]
    pub reason: String,
    /// Who last extended it; may be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub extended_by: String,
    /// The annotations of a silence, for clients of Alertmanager's API. They have no effect.
    #[serde(default, skip_serializing_if = "Labels::is_empty")]
    pub annotations: Labels,
    /// Whether it belongs to a maintenance window. It ends with the window, and is not stored.
    #[serde(skip)]
    pub is_window: bool,
}

impl Record for Mute {
    const SPACE: Space = Space::Catalog;
}

impl Mute {
    /// Creates a mute that begins now.
    pub fn new(id: impl Into<Name>, matcher: MuteMatcher, now: DateTime<Utc>, end: DateTime<Utc>) -> Self {
        let now = time::truncate(now);
        let end = time::truncate(end);
        Self {
            id: id.into(),
            matcher,
            start: now,
            end,
            created_at: now,
            author: String::new(),
            reason: String::new(),
            extended_by: String::new(),
            annotations: Labels::new(),
            is_window: false,
        }
    }

    /// Creates the mute of an episode, whose `members` are its issue or those of its group. Without a `duration`, it lasts
    /// until they are resolved.
    #[doc(hidden)]
    pub fn of_episode(
        episode: EpisodeId,
        members: &[IssueEvent],
        duration: Option<Duration>,
        now: DateTime<Utc>,
    ) -> Self {
        let mut matcher = MuteMatcher::new().with_episodes(members.iter().map(|one| (one.episode, one.severity)));
        if let Some(issue) = members.first().filter(|_| matcher.episodes.len() == 1) {
            // These only name the issue in the list of mutes.
            matcher = matcher.with_kind(issue.key.kind().clone()).with_resource(issue.key.resource().clone());
        }
        let end = duration.map_or(NO_END, |duration| later(now, duration).min(NO_END));
        Self::new(Self::id_of_episode(episode), matcher, now, end)
    }

    /// Returns the ID of the mute of an episode.
    #[doc(hidden)]
    pub fn id_of_episode(episode: EpisodeId) -> Name {
        format!("episode-{episode}").into()
    }

    /// Returns the ID of the mute of an episode for one tenant.
    #[doc(hidden)]
    pub fn id_of_episode_for(episode: EpisodeId, tenant: &str) -> Name {
        format!("{}-{:016x}", Self::id_of_episode(episode), crate::lane::hash(tenant) >> 64).into()
    }

    /// Returns whether it lasts until its [episodes](MuteMatcher::episodes) are resolved. Its `end` is in the year 9999 then.
    pub fn is_until_resolved(&self) -> bool {
        self.end == NO_END && !self.matcher.episodes.is_empty()
    }

    /// Sets the start.
    pub fn with_start(mut self, start: DateTime<Utc>) -> Self {
        self.start = time::truncate(start);
        self
    }

    /// Sets the author, cut to 100 characters.
    pub fn with_author(mut self, author: &str) -> Self {
        self.author = text::line(author, LONGEST_AUTHOR);
        self
    }

    /// Sets the reason, cut to 500 characters.
    pub fn with_reason(mut self, reason: &str) -> Self {
        self.reason = text::line(reason, LONGEST_REASON);
        self
    }

    /// Moves the end by `duration`. The `author` may be empty.
    pub fn extended(mut self, duration: Duration, author: &str) -> Self {
        self.end = later(self.end, duration).min(NO_END);
        self.extended_by = text::line(author, LONGEST_AUTHOR);
        self
    }

    /// Returns whether it has begun and has not ended.
    pub fn is_active(&self, now: DateTime<Utc>) -> bool {
        self.start <= now && now < self.end
    }

    /// Returns whether Alertmanager's API lists it as a silence: it has only label matchers, and is not a window.
    pub fn is_silence(&self) -> bool {
        let MuteMatcher { kind, resource, integration, labels, own_issues: _, episodes, .. } = &self.matcher;
        !self.is_window
            && episodes.is_empty()
            && kind.is_none()
            && resource.is_empty()
            && integration.is_none()
            && labels.except.is_empty()
    }

    /// Checks the ID, the matcher and the times.
    ///
    /// # Errors
    /// [`RouterErrorKind::InvalidMute`] or [`RouterErrorKind::InvalidName`].
    #[doc(hidden)]
    pub fn validate(&self, now: DateTime<Utc>) -> Result<(), RouterError> {
        validate_name("mute", &self.id)?;
        let problem = if self.matcher.is_empty() {
            "a mute needs a kind of issue, labels, a resource or an integration".to_owned()
        } else if self.end <= self.start {
            format!("the mute ends at {}, but begins at {}", time::format(self.end), time::format(self.start))
        } else if self.end <= now {
            format!("the end of the mute, {}, is in the past", time::format(self.end))
        } else if self.matcher.names_own_kind(MONITORING_DOWN) {
            format!(
                "a mute cannot cover `{MONITORING_DOWN}`, which agents send without the shared state; add a `[[mute]]` \
                 to the configuration of each agent, or stop the standbys first"
            )
        } else {
            return Ok(());
        };
        Err(RouterError::new(RouterErrorKind::InvalidMute, problem))
    }

    /// Checks that it fits next to the `existing` mutes. A replacement that is not larger always fits.
    ///
    /// # Errors
    /// [`RouterErrorKind::Full`].
    #[doc(hidden)]
    pub fn check_room<'a>(&self, existing: impl IntoIterator<Item = &'a Self>) -> Result<(), RouterError> {
        let mut count = 0;
        let mut bytes = self.matcher.size();
        let mut replaced = None;
        for mute in existing.into_iter().filter(|mute| mute.matcher.tenant() == self.matcher.tenant()) {
            if mute.id == self.id {
                replaced = Some(mute.matcher.size());
            } else {
                count += 1;
                bytes += mute.matcher.size();
            }
        }
        let most = if self.matcher.tenant().is_some() { MAX_OF_TENANT } else { MAX_MUTES };
        let problem = if replaced.is_none() && count >= most {
            format!("there are {count} mutes and silences, and the maximum is {most}")
        } else if bytes > MAX_BYTES && replaced.is_none_or(|before| before < self.matcher.size()) {
            format!("the matchers of all mutes and silences would need more than {} MiB", MAX_BYTES >> 20)
        } else {
            return Ok(());
        };
        Err(RouterError::new(RouterErrorKind::Full, format!("{problem}; end some of them first")))
    }

    /// Describes the times, the author and the reason: `until 2026-11-24 05:00:00 UTC, by anna: The disk is being replaced.`
    /// A planned mute has its start too.
    pub fn describe(&self) -> String {
        let end = if self.is_until_resolved() { "resolved".to_owned() } else { figure::time(self.end) };
        let mut text = format!("until {end}");
        if self.start > self.created_at {
            text = format!("from {} {text}", figure::time(self.start));
        }
        if !self.author.is_empty() {
            text = format!("{text}, by {}", self.author);
        }
        if !self.extended_by.is_empty() {
            text = format!("{text}, extended by {}", self.extended_by);
        }
        if !self.reason.is_empty() {
            text = format!("{text}: {}", self.reason);
        }
        text
    }

    /// Returns the change that saves it.
    #[doc(hidden)]
    pub fn save(&self) -> Change {
        self.put(format!("{MUTES}{}", self.id))
    }

    /// Returns the change that deletes it.
    #[doc(hidden)]
    pub fn deletion(id: &str) -> Change {
        Change::delete(Self::SPACE, format!("{MUTES}{id}"))
    }

    /// Reads the saved mutes. Unreadable ones are left out, so that alerts are sent.
    ///
    /// # Errors
    /// When the store fails.
    #[doc(hidden)]
    pub async fn load(state: &dyn StateStore) -> Result<Vec<Self>, StoreError> {
        let mut mutes = Vec::new();
        for (key, value) in state.load(Self::SPACE, MUTES).await? {
            match Self::read(&key, &value) {
                Ok(mute) => mutes.push(mute),
                Err(error) => tracing::error!(error = &error as &dyn std::error::Error, "a mute is unreadable"),
            }
        }
        Ok(mutes)
    }
}

impl Records {
    /// Returns the saved mutes, by ID. Those that have ended are deleted at the next start of a router.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn mutes(&self) -> Result<Vec<Mute>, RouterError> {
        Mute::load(&**self.state()).await.map_err(|error| store_error("cannot read the mutes", error))
    }

    /// Saves a mute for the next start of a router. A running router needs `Handle::mute` instead.
    ///
    /// # Errors
    /// When the mute is invalid or has ended, there are too many, or the store cannot be written.
    pub async fn mute(&self, mute: &Mute, now: DateTime<Utc>) -> Result<(), RouterError> {
        mute.validate(now)?;
        mute.check_room(self.mutes().await?.iter().filter(|saved| saved.end > now))?;
        self.state().save(&[mute.save()]).await.map_err(|error| store_error("cannot save the mute", error))
    }

    /// Deletes a mute before the next start of a router. A running router needs `Handle::unmute` instead.
    ///
    /// # Errors
    /// When the store cannot be written.
    pub async fn unmute(&self, id: &str) -> Result<(), RouterError> {
        let saved = self.state().save(&[Mute::deletion(id)]).await;
        saved.map_err(|error| store_error("cannot delete the mute", error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mute(id: usize, bytes: usize) -> Mute {
        let now = DateTime::UNIX_EPOCH;
        Mute::new(id.to_string(), MuteMatcher::new().with_kind("k".repeat(bytes)), now, now)
    }

    #[test]
    fn the_number_of_mutes_is_limited_but_each_can_be_replaced() {
        let all: Vec<Mute> = (0..=MAX_MUTES).map(|id| mute(id, 1)).collect();
        let new = mute(MAX_MUTES + 1, 1);
        assert!(new.check_room(&all[..MAX_MUTES - 1]).is_ok());
        assert_eq!(new.check_room(&all[..MAX_MUTES]).expect_err("too many").kind(), RouterErrorKind::Full);
        assert!(mute(0, 2).check_room(&all).is_ok());
    }

    #[test]
    fn each_tenant_has_its_own_limit() {
        let of = |tenant, id| {
            let mut mute = mute(id, 1);
            mute.matcher.integration = Some(MuteMatcher::integrations_of(tenant));
            mute
        };
        let all: Vec<Mute> = (0..MAX_MUTES).map(|id| of("acme", id)).collect();
        assert!(of("acme", MAX_MUTES).check_room(&all[..MAX_OF_TENANT]).is_err());
        assert!(of("bolt", MAX_MUTES).check_room(&all).is_ok() && mute(MAX_MUTES, 1).check_room(&all).is_ok());
    }

    #[test]
    fn the_size_of_mutes_is_limited_but_each_can_be_extended() {
        let all = [mute(0, MAX_BYTES - 1), mute(1, 2)];
        assert!(mute(2, 1).check_room(&all[..1]).is_ok());
        assert!(mute(2, 2).check_room(&all[..1]).is_err());
        assert!(mute(1, 2).check_room(&all).is_ok());
        assert!(mute(1, 3).check_room(&all).is_err());
    }
}

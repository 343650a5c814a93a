//! Reads the records for commands and for the status page.

mod issues;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use tidegate_base::Random;
use tidegate_event::{EpisodeId, Name};
use tidegate_sink::DeliveryId;
use tidegate_store::{Change, Space, StateStore, StoreError};

use crate::error::store_error;
use crate::lane::ISSUES;
use crate::saved::record::Record;
use crate::{About, Attempt, DeadLetter, RouterError, RouterErrorKind};

/// Dead letters and the delivery history in a state store.
///
/// It works with or without a running router on the same store.
///
/// ```
/// # use tidegate_delivery::{Records, RouterError};
/// # use tidegate_store::MemoryState;
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), RouterError> {
/// let records = Records::new(MemoryState::new());
/// for kept in records.dead_letters(Some("ops-slack")).await?.letters {
///     println!("{} {}: {}", kept.letter.id, kept.letter.at, kept.letter.reason);
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Records {
    state: Arc<dyn StateStore>,
}

/// The result of [`Records::dead_letters`].
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct DeadLetters {
    /// The dead letters, oldest rejection first.
    pub letters: Vec<KeptLetter>,
    /// An error for each unreadable record, with its key.
    pub unreadable: Vec<RouterError>,
}

/// A dead letter and its integration.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct KeptLetter {
    /// The name of the integration.
    pub integration: Name,
    /// The dead letter.
    pub letter: DeadLetter,
}

/// The delivery attempts of the last seven days: up to 21 for each episode and notification in each integration.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct History {
    /// The attempts of each integration, oldest first.
    pub attempts: BTreeMap<Name, Vec<Attempt>>,
    /// An error for each unreadable record, with its key.
    pub unreadable: Vec<RouterError>,
}

impl Records {
    /// Opens the records in `state`.
    pub fn new(state: impl StateStore + 'static) -> Self {
        Self { state: Arc::new(state) }
    }

    /// Returns the dead letters of one integration, or of all.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn dead_letters(&self, integration: Option<&str>) -> Result<DeadLetters, RouterError> {
        let prefix = integration.map(|name| format!("{name}/")).unwrap_or_default();
        let mut found = DeadLetters::default();
        for (key, bytes) in self.load(Space::DeadLetter, &prefix).await? {
            match DeadLetter::read(&key, &bytes) {
                Ok(letter) => found.letters.push(KeptLetter { integration: owner(&key).into(), letter }),
                Err(error) => found.unreadable.push(unreadable(error)),
            }
        }
        found.letters.sort_by_key(|kept| kept.letter.at);
        Ok(found)
    }

    /// Returns the dead letter of a delivery.
    ///
    /// # Errors
    /// When there is none, or it cannot be read.
    pub async fn dead_letter(&self, id: DeliveryId) -> Result<KeptLetter, RouterError> {
        let name = id.to_string();
        let records = self.load(Space::DeadLetter, "").await?;
        let found = records.into_iter().find(|(key, _)| key.rsplit_once('/').is_some_and(|(_, id)| id == name));
        let missing = || RouterError::new(RouterErrorKind::NotFound, format!("there is no dead letter {id}"));
        let (key, bytes) = found.ok_or_else(missing)?;
        let letter = DeadLetter::read(&key, &bytes).map_err(unreadable)?;
        Ok(KeptLetter { integration: owner(&key).into(), letter })
    }

    /// Deletes dead letters.
    ///
    /// # Errors
    /// When the change cannot be saved.
    pub async fn drop_letters(&self, letters: &[KeptLetter]) -> Result<(), RouterError> {
        let deletion = |kept: &KeptLetter| DeadLetter::deletion(&kept.integration, kept.letter.id);
        self.save(letters.iter().map(deletion).collect()).await
    }

    /// Requests a retry of dead letters, and returns how many of them still exist. A running router starts it with
    /// `Handle::redeliver`, others do at their next start. `Handle::retry_dead_letters` does both for all letters of an integration.
    ///
    /// Each retry is a new delivery, with an id derived from `random`. Accepted letters are deleted, rejected ones stay
    /// with the new reason. A letter stays and is marked as [`outdated`](DeadLetter::outdated) if its issue or
    /// notification has newer events.
    ///
    /// # Errors
    /// When the store cannot be read or written.
    pub async fn redeliver(&self, letters: &[KeptLetter], random: &mut Random) -> Result<usize, RouterError> {
        let id = |kept: &KeptLetter| (Name::clone(&kept.integration), kept.letter.id);
        let wanted: BTreeSet<_> = letters.iter().map(id).collect();
        // Read them again: delivered ones must not come back.
        let mut present = self.dead_letters(None).await?.letters;
        present.retain(|kept| wanted.contains(&id(kept)));
        let asked = present.iter_mut().map(|kept| kept.letter.request_retry(&kept.integration, random));
        self.save(asked.collect()).await?;
        Ok(present.len())
    }

    /// Returns the attempts whose event `wanted` selects. Reads the whole history.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn history(&self, wanted: impl Fn(&About) -> bool + Send) -> Result<History, RouterError> {
        Ok(History::read(&self.load(Space::History, "").await?, wanted))
    }

    /// Returns the attempts to deliver the events of these episodes. Reads only their part of the history.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn history_of(
        &self,
        episodes: impl IntoIterator<Item = EpisodeId> + Send,
    ) -> Result<History, RouterError> {
        let episodes: Vec<EpisodeId> = episodes.into_iter().collect();
        let integrations: BTreeSet<String> =
            self.load(Space::Lane, "").await?.iter().map(|(key, _)| owner(key).to_owned()).collect();
        let mut records = Vec::new();
        for integration in &integrations {
            for episode in &episodes {
                records.extend(self.load(Space::History, &format!("{integration}/{ISSUES}{episode}/")).await?);
            }
        }
        Ok(History::read(&records, |_| true))
    }

    pub(crate) fn state(&self) -> &Arc<dyn StateStore> {
        &self.state
    }

    pub(crate) async fn load(&self, space: Space, prefix: &str) -> Result<Vec<(String, Bytes)>, RouterError> {
        let failed = |error| store_error(format!("cannot read {}", what(space)), error);
        self.state.load(space, prefix).await.map_err(failed)
    }

    async fn save(&self, changes: Vec<Change>) -> Result<(), RouterError> {
        self.state.save(&changes).await.map_err(|error| store_error("cannot save the dead letters", error))
    }
}

impl History {
    pub(crate) fn read(records: &[(String, Bytes)], wanted: impl Fn(&About) -> bool) -> Self {
        let mut history = Self::default();
        for (key, bytes) in records {
            match Attempt::read(key, bytes) {
                Ok(attempt) if wanted(&attempt.about) => {
                    history.attempts.entry(owner(key).into()).or_default().push(attempt);
                }
                Ok(_) => {}
                Err(error) => history.unreadable.push(unreadable(error)),
            }
        }
        for attempts in history.attempts.values_mut() {
            attempts.sort_by_key(|attempt| attempt.at);
        }
        history
    }
}

impl fmt::Debug for Records {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Records").finish_non_exhaustive()
    }
}

/// Returns the integration of a record.
pub(crate) fn owner(key: &str) -> &str {
    key.split('/').next().unwrap_or_default()
}

fn what(space: Space) -> &'static str {
    if space == Space::History { "the history" } else { "the dead letters" }
}

fn unreadable(error: StoreError) -> RouterError {
    RouterError::new(RouterErrorKind::Unreadable, "a record is unreadable").with_source(error)
}

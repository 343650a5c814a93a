//! Silences: the mutes that have only label matchers.

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::{Labels, Name, time};
use tidegate_store::{Change, Space, StateStore, StoreError};

use crate::saved::record::Record;
use crate::{Matcher, Mute, Operator};

/// The start of the record names. They differ from those of mutes, so that a clock that is set back revives no silence.
const EXPIRED: &str = "expired-silence/";

/// The description of a [silence](Mute::is_silence). It mutes nothing, and holds no compiled expressions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Silence {
    /// The ID of the mute.
    pub id: Name,
    /// The label, the operator and the value of each matcher.
    pub matchers: Vec<(Name, Operator, Name)>,
    /// When it begins.
    #[serde(with = "time")]
    pub start: DateTime<Utc>,
    /// When it ends.
    #[serde(with = "time")]
    pub end: DateTime<Utc>,
    /// When it was last changed.
    #[serde(with = "time")]
    pub updated_at: DateTime<Utc>,
    /// Who created it; may be empty.
    pub author: String,
    /// Why; may be empty.
    pub reason: String,
    /// The annotations that its client has set.
    #[serde(default, skip_serializing_if = "Labels::is_empty")]
    pub annotations: Labels,
}

impl Record for Silence {
    const SPACE: Space = Space::Catalog;
}

impl Silence {
    /// Describes a mute, if it is a silence.
    pub fn of(mute: &Mute) -> Option<Self> {
        let parts = |matcher: &Matcher| (matcher.name().into(), matcher.operator(), matcher.value().into());
        mute.is_silence().then(|| Self {
            id: mute.id.clone(),
            matchers: mute.matcher.labels.matchers.as_slice().iter().map(parts).collect(),
            start: mute.start,
            end: mute.end,
            updated_at: mute.created_at,
            author: mute.author.clone(),
            reason: mute.reason.clone(),
            annotations: mute.annotations.clone(),
        })
    }

    /// Returns whether it has this matcher.
    pub fn has(&self, matcher: &Matcher) -> bool {
        self.matchers.iter().any(|(name, operator, value)| {
            **name == *matcher.name() && *operator == matcher.operator() && **value == *matcher.value()
        })
    }

    /// Returns the change that saves it as expired.
    #[doc(hidden)]
    pub fn save(&self) -> Change {
        self.put(format!("{EXPIRED}{}", self.id))
    }

    /// Returns the change that deletes an expired silence.
    #[doc(hidden)]
    pub fn deletion(id: &str) -> Change {
        Change::delete(Self::SPACE, format!("{EXPIRED}{id}"))
    }

    /// Reads the expired silences. Unreadable ones are left out.
    ///
    /// # Errors
    /// When the store fails.
    #[doc(hidden)]
    pub async fn load(state: &dyn StateStore) -> Result<Vec<Self>, StoreError> {
        Ok(Self::readable(state, EXPIRED).await?.into_iter().map(|(_, silence)| silence).collect())
    }
}

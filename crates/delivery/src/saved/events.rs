//! The last events of issues and notifications, and the positions of the sources.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tidegate_detect::internal::former_stability;
use tidegate_event::internal::Memo;
use tidegate_event::{Cursor, EpisodeId, Event, IssueEvent, Origin, Stability};
use tidegate_store::{Change, Space, StateStore, StoreError, StoreErrorKind};

use crate::Recap;
use crate::lane::{ISSUES, NOTIFICATIONS};
use crate::saved::notifications::{NotificationRecord, Notifications};
use crate::saved::record::Record;

/// The last event of each episode and notification, by the name of its record.
pub type Events = BTreeMap<String, Arc<Event>>;

/// The start of the keys of source positions.
const POSITIONS: &str = "source/";

/// The version of the record of an issue. Records without one have no stability.
const ISSUE_VERSION: u64 = 2;

#[derive(Serialize)]
struct IssueRecord<'a> {
    version: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    recap: Option<&'a Recap>,
    #[serde(flatten)]
    memo: &'a Memo,
    #[serde(flatten)]
    issue: &'a IssueEvent,
}

#[derive(Deserialize)]
struct Version {
    version: Option<u64>,
}

/// The records of [`Space::Snapshot`].
#[derive(Debug, Default)]
pub struct SavedEvents {
    /// The events.
    pub events: Events,
    /// The known notifications.
    pub notifications: Notifications,
    /// The recaps of the episodes that have one, except closed alerts of other programs.
    #[doc(hidden)]
    pub recaps: HashMap<EpisodeId, Recap>,
    others: Vec<(String, Bytes)>,
}

impl SavedEvents {
    /// Reads the records. Unreadable events are left out.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn load(state: &dyn StateStore) -> Result<Self, StoreError> {
        let mut saved = Self::default();
        for (key, value) in state.load(Space::Snapshot, "").await? {
            let event = if key.starts_with(ISSUES) {
                read_issue(&key, &value).map(|issue| {
                    let is_needed = !issue.is_closed() || issue.key.origin() != Origin::Alert;
                    let recap = is_needed.then(|| Recap::read(&value)).flatten();
                    saved.recaps.extend(recap.map(|recap| (issue.episode, recap)));
                    Some(issue.into())
                })
            } else if key.starts_with(NOTIFICATIONS) {
                NotificationRecord::read(&key, &value).map(|record| {
                    saved.notifications.restore(&key, &record);
                    record.notification.map(Event::from)
                })
            } else {
                saved.others.push((key, value));
                continue;
            };
            match event {
                Ok(event) => saved.events.extend(event.map(|event| (key, Arc::new(event)))),
                Err(error) => log_unreadable(&error),
            }
        }
        Ok(saved)
    }

    /// Reads only the issues. The notifications can take gigabytes.
    pub(crate) async fn load_issues(state: &dyn StateStore) -> Result<Events, StoreError> {
        let read = |(key, value): (String, Bytes)| {
            let issue = read_issue(&key, &value).inspect_err(log_unreadable).ok()?;
            Some((key, Arc::new(issue.into())))
        };
        Ok(state.load(Space::Snapshot, ISSUES).await?.into_iter().filter_map(read).collect())
    }

    /// Returns the positions of the sources, by name.
    ///
    /// # Errors
    /// When one is unreadable.
    pub fn positions(&self) -> Result<Vec<(&str, SourcePosition)>, StoreError> {
        let positions = self.others.iter().filter_map(|(key, value)| Some((key.strip_prefix(POSITIONS)?, key, value)));
        positions.map(|(name, key, value)| Ok((name, SourcePosition::read(key, value)?))).collect()
    }
}

fn log_unreadable(error: &StoreError) {
    let error = error as &dyn std::error::Error;
    tracing::error!(error, "a saved event is unreadable; its alert may stay open in the services");
}

fn read_issue(key: &str, value: &[u8]) -> Result<IssueEvent, StoreError> {
    let unreadable = |error| StoreError::new(StoreErrorKind::Damaged, format!("the issue `{key}`")).with_source(error);
    let mut issue: IssueEvent = serde_json::from_slice(value).map_err(unreadable)?;
    // Most records have no memo, and the search costs much less than parsing the record again.
    if str::from_utf8(value).is_ok_and(Memo::may_be_in) {
        let memo: Memo = serde_json::from_slice(value).map_err(unreadable)?;
        issue.facts.set_memo(memo.with_legacy_remarks(issue.facts.memo()));
    }
    let former = former_stability(&issue);
    if former != Stability::Steady && serde_json::from_slice::<Version>(value).map_err(unreadable)?.version.is_none() {
        issue = issue.with_stability(former);
    }
    Ok(issue)
}

/// Returns the last event of a record, or for a closed or recovered issue [its worst one](Recap::at_worst).
pub(crate) fn read_at_worst(key: &str, value: &[u8]) -> Option<IssueEvent> {
    let issue = read_issue(key, value).ok()?;
    let has_worst = (issue.is_closed() || issue.is_recovered()) && issue.key.origin() != Origin::Alert;
    let recap = has_worst.then(|| Recap::read(value)).flatten();
    Some(recap.unwrap_or_default().at_worst(issue))
}

/// Returns the last event of an episode.
pub(crate) async fn find_issue(state: &dyn StateStore, episode: EpisodeId) -> Result<Option<IssueEvent>, StoreError> {
    let records = state.load(Space::Snapshot, &format!("{ISSUES}{episode}")).await?;
    records.first().map(|(key, value)| read_issue(key, value)).transpose()
}

/// Returns the change that saves the last event of an episode.
pub fn save_issue(issue: &IssueEvent) -> Change {
    save_issue_with(issue, None)
}

/// Like [`save_issue`], with the recap of the episode.
pub fn save_issue_with(issue: &IssueEvent, recap: Option<&Recap>) -> Change {
    let recap = recap.filter(|recap| !recap.follows_from(issue));
    // Most issues fit.
    let mut value = Vec::with_capacity(1024);
    let memo = if issue.is_closed() { &issue.facts.memo().of_close() } else { issue.facts.memo() };
    // Plain data with string keys cannot fail to serialise.
    let _ = serde_json::to_writer(&mut value, &IssueRecord { version: ISSUE_VERSION, recap, memo, issue });
    Change::put(Space::Snapshot, format!("{ISSUES}{}", issue.episode), value)
}

/// Returns the change that deletes the last event of an episode.
pub fn forget_issue(episode: EpisodeId) -> Change {
    Change::delete(Space::Snapshot, format!("{ISSUES}{episode}"))
}

/// The position up to which the events of a source are durable. The bulk log has such positions too; the one with the
/// highest number counts.
#[derive(Debug, Serialize, Deserialize)]
pub struct SourcePosition {
    /// Increases with each position.
    pub number: u64,
    /// The position.
    pub cursor: Cursor,
}

impl Record for SourcePosition {
    const SPACE: Space = Space::Snapshot;
}

impl SourcePosition {
    /// Returns the change that saves the position of a source.
    pub fn change(source: &str, number: u64, cursor: Cursor) -> Change {
        Self { number, cursor }.put(format!("{POSITIONS}{source}"))
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::{IssueKey, Labels, Onset};
    use tidegate_testkit::sample::{self, Episode};

    use super::*;

    const RECOVERING: &str = "Load 1. The issue closes in 15 minutes unless the problem returns.";
    const UNSTABLE: &str =
        "Load 9. The issue opened again within an hour, so it closes after 15 minutes without the problem.";

    fn issue(labels: Labels, cause: &str) -> IssueEvent {
        let key = IssueKey::new("core-load", sample::node()).with_labels(labels);
        IssueEvent { cause: cause.to_owned(), ..Episode::of(key, sample::episode(1)).open() }
    }

    #[test]
    fn own_issues_of_earlier_versions_get_the_stability_of_their_cause() {
        let read = |issue| read_issue("", &serde_json::to_vec(&issue).expect("JSON")).expect("valid").stability();
        assert_eq!(read(issue(Labels::new(), RECOVERING)), Stability::Recovering);
        assert_eq!(read(issue(Labels::new(), UNSTABLE)), Stability::Unstable);
        assert_eq!(read(issue(Labels::new(), "Load 9.")), Stability::Steady);
        assert_eq!(read(issue(Labels::from_iter([("job", "node")]), RECOVERING)), Stability::Steady);
    }

    #[test]
    fn the_onset_is_in_the_record_and_not_in_the_event() {
        let mut issue = issue(Labels::new(), "Load 9.");
        Onset::BeforeFirstMeasurement.attach(&mut issue);
        let restored = read_issue("", &save_issue(&issue).value.expect("a value")).expect("valid");
        assert_eq!(Onset::of(&restored), Onset::BeforeFirstMeasurement);
        assert!(!serde_json::to_string(&restored).expect("JSON").contains("onset"));
    }

    /// The cause of a rule can end with a quoted log line.
    #[test]
    fn saved_stability_does_not_depend_on_the_cause() {
        for cause in [RECOVERING, UNSTABLE, "Load 9."] {
            for stability in [Stability::Steady, Stability::Unstable, Stability::Recovering] {
                let record = save_issue(&issue(Labels::new(), cause).with_stability(stability)).value.expect("a value");
                assert_eq!(read_issue("", &record).expect("valid").stability(), stability, "{cause}");
            }
        }
    }
}

//! The JSON form of an issue event and of its key. The [`Facts`] are written as fields of the key.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::addressee::Addressee;
use crate::circumstances::Circumstances;
use crate::facts::{Composed, Published};
use crate::legacy::{BeforeRemark, convert_remarks};
use crate::problem::{ProblemTimes, WorstState, optional_time};
use crate::stated::Stated;
use crate::{
    Acknowledgement, EpisodeId, Facts, GroupContent, IssueEvent, IssueKey, IssueState, Labels, Name, Reading, Resource,
    Severity, Stability, time,
};

/// An event with owned values for reading, or with references for writing.
#[derive(Serialize, Deserialize)]
#[serde(rename = "IssueEvent")]
struct EventJson<Text, Evidence> {
    key: KeyJson,
    episode: EpisodeId,
    sequence: u32,
    state: IssueState,
    severity: Severity,
    summary: Text,
    cause: Text,
    remedy: Name,
    #[serde(default)]
    evidence: Evidence,
    #[serde(default)]
    stale: bool,
    #[serde(with = "time")]
    opened_at: DateTime<Utc>,
    #[serde(with = "time")]
    at: DateTime<Utc>,
}

/// It repeats the fields of [`Stated`] and [`Published`], because `flatten` would buffer the members of each group.
#[derive(Serialize, Deserialize)]
#[serde(rename = "IssueKey")]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
struct KeyJson {
    kind: Name,
    resource: Resource,
    #[serde(default, skip_serializing_if = "is_default")]
    labels: Labels,
    #[serde(default, skip_serializing_if = "is_default")]
    annotations: Labels,
    #[serde(default, skip_serializing_if = "is_default")]
    extra_labels: Labels,
    #[serde(default, skip_serializing_if = "is_default")]
    source_labels: Labels,
    #[serde(default, skip_serializing_if = "is_default")]
    node_address: Option<Name>,
    #[serde(default, skip_serializing_if = "is_default")]
    incident: Option<Name>,
    #[serde(default, skip_serializing_if = "is_default")]
    group: Option<Arc<GroupContent>>,
    #[serde(default, skip_serializing_if = "is_default")]
    addressee: Option<Arc<Addressee>>,
    #[serde(default, skip_serializing_if = "is_default")]
    acknowledgement: Option<Arc<Acknowledgement>>,
    #[serde(default, skip_serializing_if = "is_default")]
    stability: Stability,
    #[serde(default, skip_serializing_if = "is_default")]
    notes: Option<Name>,
    #[serde(default, skip_serializing_if = "is_default")]
    reason: Option<Name>,
    #[serde(default, skip_serializing_if = "is_default")]
    within_limit: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    catching_up: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    circumstances: Circumstances,
    #[serde(default, skip_serializing)]
    before_remark: Option<Box<BeforeRemark>>,
    #[serde(default, skip_serializing_if = "is_default", serialize_with = "optional_time")]
    began_at: Option<DateTime<Utc>>,
    #[serde(default, skip_serializing_if = "is_default", serialize_with = "optional_time")]
    last_seen_at: Option<DateTime<Utc>>,
    #[serde(default, skip_serializing_if = "is_default")]
    problem: Option<Arc<WorstState>>,
    #[serde(default, skip_serializing_if = "is_default")]
    moved: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    waits_for_streams: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    raised: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    is_on_host: bool,
    /// For readers that cannot compute the id.
    #[serde(skip_deserializing)]
    id: String,
}

impl KeyJson {
    /// It names every field, so that a new one does not compile until it is written.
    fn new(key: &IssueKey, facts: &Facts) -> Self {
        let Stated {
            annotations,
            extra_labels,
            source_labels,
            node_address,
            incident,
            group,
            reason,
            within_limit,
            catching_up,
            times,
            waits_for_streams,
            raised,
        } = key.stated().clone();
        let Published { composed, acknowledgement, problem, addressee, moved } = facts.published().clone();
        let Composed { stability, notes, circumstances, is_on_host } = composed;
        let ProblemTimes { began_at, last_seen_at } = times;
        Self {
            kind: key.kind().clone(),
            resource: key.resource().clone(),
            labels: key.labels().clone(),
            annotations,
            extra_labels,
            source_labels,
            node_address,
            incident,
            group,
            addressee,
            acknowledgement,
            stability,
            notes,
            reason,
            within_limit,
            catching_up,
            circumstances,
            before_remark: None,
            began_at,
            last_seen_at,
            problem,
            moved,
            waits_for_streams,
            raised,
            is_on_host,
            id: key.id(),
        }
    }

    fn into_parts(self) -> (IssueKey, Facts) {
        let mut key = IssueKey::new(self.kind, self.resource).with_labels(self.labels);
        *key.stated_mut() = Stated {
            annotations: self.annotations,
            extra_labels: self.extra_labels,
            source_labels: self.source_labels,
            node_address: self.node_address,
            incident: self.incident,
            group: self.group,
            reason: self.reason,
            within_limit: self.within_limit,
            catching_up: self.catching_up,
            times: ProblemTimes { began_at: self.began_at, last_seen_at: self.last_seen_at },
            waits_for_streams: self.waits_for_streams,
            raised: self.raised,
        };
        let Self { stability, notes, circumstances, is_on_host, .. } = self;
        let composed = Composed { stability, notes, circumstances, is_on_host };
        let Self { acknowledgement, problem, addressee, moved, .. } = self;
        (key, Facts::new(Published { composed, acknowledgement, problem, addressee, moved }))
    }
}

impl Serialize for IssueKey {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        KeyJson::new(self, &Facts::default()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for IssueKey {
    // An optimised build shares a generic function between crates only if it is never inlined.
    #[inline(never)]
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(KeyJson::deserialize(deserializer)?.into_parts().0)
    }
}

impl Serialize for IssueEvent {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self {
            ref key,
            episode,
            sequence,
            state,
            severity,
            ref summary,
            ref cause,
            ref remedy,
            ref evidence,
            stale,
            opened_at,
            at,
            ref facts,
        } = *self;
        let (key, remedy) = (KeyJson::new(key, facts), remedy.clone());
        EventJson { key, episode, sequence, state, severity, summary, cause, remedy, evidence, stale, opened_at, at }
            .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for IssueEvent {
    #[inline(never)]
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let EventJson {
            mut key,
            episode,
            sequence,
            state,
            severity,
            summary,
            cause,
            remedy,
            evidence,
            stale,
            opened_at,
            at,
        } = EventJson::<String, Vec<Reading>>::deserialize(deserializer)?;
        let before_remark = key.before_remark.take();
        let (key, facts) = key.into_parts();
        let mut issue = Self {
            key,
            episode,
            sequence,
            state,
            severity,
            summary,
            cause,
            remedy,
            evidence,
            stale,
            opened_at,
            at,
            facts,
        };
        convert_remarks(&mut issue, before_remark);
        Ok(issue)
    }
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

//! The fields of an issue in a request. `docs/sinks/webhook.md` lists them; change both together.

use chrono::{DateTime, Utc};
use serde::Serialize;
use tidegate_event::{
    Acknowledgement, EpisodeId, GroupedAlert, IssueEvent, IssueState, Labels, Name, Notice, ProblemTimes, Reading,
    Resource, Severity, WorstState, time,
};

#[derive(Serialize)]
pub(super) struct Issue<'a> {
    id: String,
    key: Key<'a>,
    episode: EpisodeId,
    sequence: u32,
    state: IssueState,
    severity: Severity,
    summary: &'a str,
    cause: &'a str,
    remedy: &'a str,
    evidence: &'a [Reading],
    stale: bool,
    #[serde(with = "time")]
    opened_at: DateTime<Utc>,
    #[serde(with = "time")]
    at: DateTime<Utc>,
    #[serde(skip_serializing_if = "Option::is_none")]
    url: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    guide_url: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    notice: Option<&'static str>,
}

#[derive(Serialize)]
struct Key<'a> {
    kind: &'a str,
    resource: &'a Resource,
    #[serde(skip_serializing_if = "Labels::is_empty")]
    labels: &'a Labels,
    #[serde(skip_serializing_if = "Labels::is_empty")]
    annotations: &'a Labels,
    #[serde(skip_serializing_if = "Labels::is_empty")]
    extra_labels: &'a Labels,
    #[serde(skip_serializing_if = "Labels::is_empty")]
    source_labels: &'a Labels,
    #[serde(skip_serializing_if = "Option::is_none")]
    node_address: Option<&'a Name>,
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<Group<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    acknowledgement: Option<&'a Acknowledgement>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    within_limit: bool,
    #[serde(flatten)]
    times: ProblemTimes,
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<&'a WorstState>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    moved: bool,
    id: String,
}

#[derive(Serialize)]
struct Group<'a> {
    labels: &'a Labels,
    firing: usize,
    alerts: Vec<Member<'a>>,
}

#[derive(Serialize)]
struct Member<'a> {
    labels: &'a Labels,
    annotations: &'a Labels,
    state: IssueState,
    severity: Severity,
    summary: &'a str,
    #[serde(with = "time")]
    starts_at: DateTime<Utc>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ends_at: Option<DateTime<Utc>>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    expired: bool,
}

impl<'a> Issue<'a> {
    pub(super) fn new(issue: &'a IssueEvent) -> Self {
        let key = Key::new(issue);
        Self {
            id: key.id.clone(),
            key,
            episode: issue.episode,
            sequence: issue.sequence,
            state: issue.state,
            severity: issue.severity,
            summary: &issue.summary,
            cause: &issue.cause,
            remedy: &issue.remedy,
            evidence: &issue.evidence,
            stale: issue.stale,
            opened_at: issue.opened_at,
            at: issue.at,
            url: issue.url(),
            guide_url: issue.guide_url(),
            notice: issue.notice().map(Notice::as_str),
        }
    }
}

impl<'a> Key<'a> {
    fn new(issue: &'a IssueEvent) -> Self {
        let key = &issue.key;
        Self {
            kind: key.kind(),
            resource: key.resource(),
            labels: key.labels(),
            annotations: key.annotations(),
            extra_labels: key.extra_labels(),
            source_labels: key.source_labels(),
            node_address: key.node_address(),
            group: key.group().map(|group| Group {
                labels: &group.labels,
                firing: group.firing,
                alerts: group.alerts.iter().map(Member::new).collect(),
            }),
            acknowledgement: issue.acknowledgement(),
            within_limit: issue.waits_to_close(),
            times: key.times(),
            problem: issue.worst_state(),
            moved: issue.is_moved(),
            id: key.id(),
        }
    }
}

impl<'a> Member<'a> {
    fn new(alert: &'a GroupedAlert) -> Self {
        let GroupedAlert {
            ref labels, ref annotations, state, severity, ref summary, starts_at, ends_at, expired, ..
        } = *alert;
        Self { labels, annotations, state, severity, summary, starts_at, ends_at, expired }
    }
}

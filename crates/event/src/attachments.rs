//! The values of an issue event that its key carries, although they are not part of the identity.
//!
//! `IssueEvent` cannot hold them, because programs create it with all its fields.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};

use crate::facts::ProblemTimes;
use crate::onset::Onset;
use crate::{
    Acknowledgement, GroupContent, Guide, IssueEvent, IssueKey, Labels, Name, Notice, Reading, Severity, Stability,
};

/// The attachments that are in the JSON form, and so survive a restart.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Saved {
    #[serde(skip_serializing_if = "Labels::is_empty")]
    pub(crate) annotations: Labels,
    /// The labels of an own issue, such as those of its series.
    #[serde(skip_serializing_if = "Labels::is_empty")]
    pub extra_labels: Labels,
    /// The labels that the configuration sets for its resource. The extra labels take precedence.
    #[serde(skip_serializing_if = "Labels::is_empty")]
    pub source_labels: Labels,
    /// The name of the polled node, if the issue is from a log that names that node in another way.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_address: Option<Name>,
    /// The ID that it shares with the issues of its kind and cluster that its cause lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incident: Option<Name>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) group: Option<Arc<GroupContent>>,
    /// The member whose channel or responders a group has, if a template selects them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub addressee: Option<Arc<Addressee>>,
    /// The acknowledgement of the episode.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acknowledgement: Option<Arc<Acknowledgement>>,
    /// Whether the problem comes and goes.
    #[serde(skip_serializing_if = "is_steady")]
    pub stability: Stability,
    /// The sentences that the ledger has added at the end of the cause, each with a leading space.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notes: Option<Name>,
    /// A short form of the cause, for the issues that this one explains.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<Name>,
    /// Whether the value is back within its limit, but not for long enough to close the issue.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub within_limit: bool,
    /// Whether its consumer is catching up, so that the issue needs no action.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub catching_up: bool,
    /// The state of its cluster, as far as its message depends on that.
    #[serde(skip_serializing_if = "Circumstances::is_usual")]
    pub circumstances: Circumstances,
    /// The earlier event that is still current for a pager, if only a remark has changed since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before_remark: Option<Arc<BeforeRemark>>,
    /// When the problem began, and when it was last seen.
    #[serde(flatten)]
    pub times: ProblemTimes,
    /// The worst state of an own issue that has recovered or closed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<Arc<WorstState>>,
    /// Whether a close only ends an alert whose issue continues elsewhere.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) moved: bool,
    /// Whether a stream of a stopped service has recovered, and stays open until the streams that it lists have an issue.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub waits_for_streams: bool,
    /// Whether the program that runs the router has raised it. It is only set in a key with labels.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub raised: bool,
    /// Whether its part is a volume of a machine that a pod has mounted below `/host`. Its texts lack that prefix.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_on_host: bool,
}

/// The facts about a cluster whose change makes an open message false. Such a message is edited at once, without a notification.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub struct Circumstances {
    /// Whether the cluster accepts no writes.
    pub is_outage: bool,
    /// Whether the remedy says to start no node.
    pub forbids_start: bool,
    /// Whether a node stays the leader without any follower.
    pub has_lone_leader: bool,
    /// Whether such a node has stopped since.
    pub had_lone_leader: bool,
    /// The number of nodes that may have the last copy of lost events.
    pub last_copies: u8,
    /// Whether the cluster has a leader since a node has crashed; `None` for other issues, and if no later gossip shows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub has_leader: Option<bool>,
    /// Whether the node has joined the cluster again since it logged the problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comeback: Option<Comeback>,
    /// The number of other issues whose cause and remedy the message repeats.
    #[serde(skip_serializing_if = "is_zero")]
    pub lenders: u8,
}

/// The state of a node that has joined its cluster again after a crash or a truncation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Comeback {
    /// It is a member.
    IsBack,
    /// It has stopped since, without logging the problem again.
    WasBack,
}

impl Comeback {
    /// Returns the remark in the summary.
    pub fn line(self) -> &'static str {
        match self {
            Self::IsBack => "; the node is back",
            Self::WasBack => "; the node has joined and stopped again",
        }
    }
}

const HAS_LEADER: &str = "; the cluster has a leader";
const HAS_NO_LEADER: &str = "; the cluster has no leader";

impl Circumstances {
    /// Returns the end of the summary of a crash, with the state of the cluster.
    pub fn leader_line(self) -> &'static str {
        match self.has_leader {
            Some(true) => HAS_LEADER,
            Some(false) => HAS_NO_LEADER,
            None => "",
        }
    }

    /// Returns an event without the remarks at the end of its summary; `None` if it has none. A pager would keep them after
    /// they have become false.
    pub fn omit_remarks(issue: &IssueEvent) -> Option<IssueEvent> {
        let last_first = [HAS_LEADER, HAS_NO_LEADER, Comeback::IsBack.line(), Comeback::WasBack.line()];
        let summary = last_first.iter().fold(&*issue.summary, |rest, line| rest.strip_suffix(line).unwrap_or(rest));
        (summary.len() < issue.summary.len()).then(|| IssueEvent { summary: summary.to_owned(), ..issue.clone() })
    }

    /// Returns whether none of the facts applies.
    pub fn is_usual(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the circumstances of a message that lists two issues.
    pub fn or(self, other: Self) -> Self {
        Self {
            is_outage: self.is_outage || other.is_outage,
            forbids_start: self.forbids_start || other.forbids_start,
            has_lone_leader: self.has_lone_leader || other.has_lone_leader,
            had_lone_leader: self.had_lone_leader || other.had_lone_leader,
            last_copies: self.last_copies.max(other.last_copies),
            has_leader: self.has_leader.into_iter().chain(other.has_leader).min(),
            comeback: self.comeback.max(other.comeback),
            lenders: self.lenders.saturating_add(other.lenders),
        }
    }

    /// Returns these circumstances with the remarks of `other`. A *remark* only informs people, and needs no action.
    pub fn with_remarks_of(self, other: Self) -> Self {
        Self { has_leader: other.has_leader, comeback: other.comeback, ..self }
    }

    /// Returns whether more than a remark has changed. The end of a borrowed remedy is a remark too.
    pub fn has_news_since(self, former: Self) -> bool {
        Self { lenders: self.lenders.max(former.lenders), ..self.with_remarks_of(former) } != former
    }

    /// Returns whether a node has logged its problem again since a message about its comeback. That message lacks the steps before a start.
    pub fn has_relapsed_since(self, received: Self) -> bool {
        received.comeback.is_some() && self.comeback.is_none()
    }

    /// Sets them in a key.
    pub fn apply(self, mut key: IssueKey) -> IssueKey {
        if key.saved().circumstances != self {
            key.saved_mut().circumstances = self;
        }
        key
    }
}

/// The last event of an episode that changed more than a [remark](Circumstances::with_remarks_of) or the form of a command.
///
/// A pager receives no edit for a remark. If a person has resolved the incident there, any edit opens a new one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeforeRemark {
    /// The sequence number of that event.
    pub sequence: u32,
    summary: String,
    cause: String,
    remedy: Name,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    comeback: Option<Comeback>,
}

impl BeforeRemark {
    /// Returns the attachment for the event after `last`, which changes only a remark.
    pub fn after(last: &IssueEvent) -> Arc<Self> {
        last.key.saved().before_remark.clone().unwrap_or_else(|| {
            let (summary, cause, remedy) = (last.summary.clone(), last.cause.clone(), last.remedy.clone());
            let comeback = last.key.saved().circumstances.comeback;
            Arc::new(Self { sequence: last.sequence, summary, cause, remedy, comeback })
        })
    }

    /// Returns an event with the texts from before its remark; `None` if it has changed more than that.
    pub fn restore(issue: &IssueEvent) -> Option<IssueEvent> {
        let Self { summary, cause, remedy, comeback, .. } = issue.key.saved().before_remark.as_deref()?.clone();
        let key = Circumstances { comeback, ..issue.key.saved().circumstances }.apply(issue.key.clone());
        Some(IssueEvent { key, summary, cause, remedy, ..issue.clone() })
    }
}

/// The texts that a detector has reported, where they differ from those of the event.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reported {
    /// The summary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The remedy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Name>,
}

impl Reported {
    /// Returns those of an event; `None` if no text differs, or an earlier version has saved the event.
    pub fn of(issue: &IssueEvent) -> Option<&Self> {
        issue.key.transient().reported.as_deref()
    }

    /// Attaches them to an event. They are not in its JSON form.
    pub fn attach(self, issue: &mut IssueEvent) {
        let reported = (self != Self::default()).then_some(self);
        if Self::of(issue) != reported.as_ref() {
            issue.key.transient_mut().reported = reported.map(Arc::new);
        }
    }
}

/// The values of an issue from which a template selects its channel or responders.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Addressee {
    key: IssueKey,
    severity: Severity,
    summary: String,
}

impl Addressee {
    /// Copies the values of a member.
    pub fn new(member: &IssueEvent) -> Self {
        Self { key: member.key.clone(), severity: member.severity, summary: member.summary.clone() }
    }

    /// Returns the addressee of a group as an issue, with the times and the state of the group.
    pub fn of(group: &IssueEvent) -> Option<IssueEvent> {
        let Self { key, severity, summary } = group.key.saved().addressee.as_deref()?.clone();
        Some(IssueEvent { key, severity, summary, ..group.clone() })
    }

    /// Returns the key of a group with its addressee.
    pub fn attach(addressee: Option<Arc<Self>>, mut group: IssueKey) -> IssueKey {
        group.saved_mut().addressee = addressee;
        group
    }
}

/// The worst state of an episode. A text is empty if a template replaces it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct WorstState {
    /// Its severity.
    pub severity: Severity,
    /// Its summary.
    pub summary: String,
    /// Its cause.
    pub cause: String,
    /// Its value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Reading>,
}

/// The times of an event by the router's steady clock.
#[derive(Debug, Clone, Copy)]
pub struct SteadyTimes {
    /// When tidegate opened the episode. An alert can have begun long before.
    pub received_at: DateTime<Utc>,
    /// When the event occurred.
    pub at: DateTime<Utc>,
}

/// The remaining steps of an issue that nobody has acknowledged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Escalation {
    /// When each integration receives the issue, the earliest first. No edit follows when one of them does.
    ///
    /// It lacks the integrations for which the issue is muted or inhibited, and so can be empty.
    pub steps: Vec<(DateTime<Utc>, Name)>,
    /// The command that acknowledges the episode, for a chat without a button or a link.
    pub command: Option<String>,
}

/// The attachments that are set again for each finding or delivery.
#[derive(Debug, Clone, Default)]
pub(crate) struct Transient {
    pub(crate) guide: Option<Guide>,
    pub(crate) notice: Option<Notice>,
    /// The address of the page of the episode.
    pub(crate) url: Option<Name>,
    pub(crate) escalation: Option<Arc<Escalation>>,
    /// The nodes that an issue of a whole cluster is about.
    pub(crate) nodes: Option<Arc<[Name]>>,
    /// The event that a plain one stands for.
    pub(crate) full: Option<Arc<IssueEvent>>,
    pub(crate) reported: Option<Arc<Reported>>,
    pub(crate) onset: Option<Onset>,
    /// `None` until the machine's clock is set.
    pub(crate) steady: Option<Box<SteadyTimes>>,
    /// The hash of the router's name, for the ID in a pager.
    pub(crate) agent: Option<u32>,
    /// Whether a finding closes the issue only so that a new one can open.
    pub(crate) is_replaced: bool,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_steady(stability: &Stability) -> bool {
    *stability == Stability::Steady
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(count: &u8) -> bool {
    *count == 0
}

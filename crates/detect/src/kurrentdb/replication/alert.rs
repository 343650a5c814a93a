use chrono::TimeDelta;
use tidegate_event::figure::{bytes, span};
use tidegate_event::{MemberRole, Name, NodeState, Reading, Resource};

use super::ReplicationLagBuilder;
use super::follower::{Behind, Lag};
use crate::figure::{capitalized, distinct_bytes};
use crate::remedy::Target;
use crate::{Condition, IssueDetails};

const LEADS: &str = "The node is now the leader.";
const HOUR: f64 = 3_600_000.0;
/// How long a lag must have lasted for its growth rate to mean anything, in milliseconds.
const RATE_AFTER: i64 = 60_000;

/// A node and its leader, for the alert texts.
#[derive(Debug, Clone, Copy)]
pub(super) struct Nodes<'a> {
    pub(super) resource: &'a Resource,
    pub(super) member: &'a NodeState,
    pub(super) leader: &'a Name,
}

impl Nodes<'_> {
    pub(super) fn met(&self, settings: &ReplicationLagBuilder, lag: Lag, behind: Option<Behind>) -> IssueDetails {
        let limit = bytes(settings.open().limit());
        let course = match behind {
            None => settings.close().closes(&bytes(settings.close().limit()), "rounds"),
            Some(behind) => course(lag, behind),
        };
        let cause = if lag.leads {
            format!("{LEADS}{course}")
        } else {
            format!("{} (limit {limit}).{course}", self.is_behind(settings, lag))
        };
        IssueDetails {
            severity: settings.common.severity,
            summary: summary(self.resource, settings, lag),
            cause,
            remedy: settings.common.remedy.text_for(self.resource),
            evidence: evidence(lag, settings.open().limit()),
        }
    }

    pub(super) fn cleared(&self, settings: &ReplicationLagBuilder, lag: Lag) -> Condition {
        let cause = if lag.leads {
            LEADS.to_owned()
        } else {
            let closed = settings.close().closed(&bytes(settings.close().limit()), "rounds");
            format!("{}.{closed}", self.is_behind(settings, lag))
        };
        Condition::Cleared { cause, evidence: evidence(lag, settings.open().limit()) }
    }

    /// `The node is catching up, 3.2 GiB behind leader a`.
    fn is_behind(&self, settings: &ReplicationLagBuilder, lag: Lag) -> String {
        let state = match self.member.role.unwrap_or(MemberRole::Follower) {
            MemberRole::CatchingUp => "catching up, ".to_owned(),
            MemberRole::Follower if self.member.is_read_only => "a read-only replica, ".to_owned(),
            MemberRole::Follower | MemberRole::Leader => String::new(),
            _ => format!("in state {}, ", self.member.state.as_deref().unwrap_or_default()),
        };
        format!("The node is {state}{} behind leader {}", distinct_bytes(lag.bytes(), &limits(settings)), self.leader)
    }
}

fn summary(resource: &Resource, settings: &ReplicationLagBuilder, lag: Lag) -> String {
    let node = capitalized(&resource.to_string());
    if lag.leads {
        return format!("{node} has no replication lag: it is now the leader");
    }
    let limit = bytes(settings.open().limit());
    format!("{node} is {} behind its leader (limit {limit})", distinct_bytes(lag.bytes(), &limits(settings)))
}

pub(super) fn remedy(target: &Target<'_>) -> String {
    format!(
        "Check the log of {} for replication errors, and compare its disk (`iostat -x 1 5`) and network with the leader's. \
         Keep the other nodes running until it has caught up.",
        target.node()
    )
}

fn limits(settings: &ReplicationLagBuilder) -> [f64; 2] {
    [settings.open().limit(), settings.close().limit()]
}

/// Returns a sentence on how long the lag has lasted and how it grows, with a leading space; empty if it is new.
fn course(lag: Lag, behind: Behind) -> String {
    if behind.held < 1_000 {
        return String::new();
    }
    let is_stuck = lag.catching_up && lag.bytes() >= behind.then;
    let state = if is_stuck { "has not shrunk" } else { "has been over the limit" };
    let held = span(TimeDelta::milliseconds(behind.held));
    let growth = growth(lag, behind).map(|rate| format!(" and has grown by {}/h", bytes(rate))).unwrap_or_default();
    format!(" The lag {state} for {held}{growth}.")
}

/// Returns the growth of the lag in bytes per hour, if it grows.
fn growth(lag: Lag, behind: Behind) -> Option<f64> {
    let more = lag.bytes() - behind.then;
    (more > 0.0 && behind.held >= RATE_AFTER).then(|| more * HOUR / behind.held as f64)
}

fn evidence(lag: Lag, limit: f64) -> Vec<Reading> {
    vec![
        Reading::new(crate::kinds::REPLICATION_LAG, lag.bytes(), "By").with_limit(limit),
        Reading::new("tidegate.replication_lag.leader_written", lag.leader_written as f64, "By"),
        Reading::new("tidegate.replication_lag.written", lag.written as f64, "By"),
    ]
}

/// Returns the texts for a lag that has not lasted long enough to open an issue.
pub(super) fn pending(resource: &Resource, settings: &ReplicationLagBuilder, lag: Lag) -> IssueDetails {
    let [behind, limit] = [distinct_bytes(lag.bytes(), &limits(settings)), bytes(settings.open().limit())];
    IssueDetails::new(settings.common.severity, summary(resource, settings, lag))
        .with_cause(format!("The node is {behind} behind the leader (limit {limit})."))
        .with_remedy(settings.common.remedy.text_for(resource))
}

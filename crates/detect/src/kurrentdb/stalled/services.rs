//! Finds the subscriptions with the same group name that stall together, because one service has stopped.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Part, stated, with_incident, with_stated};
use tidegate_event::{IssueEvent, IssueKey, Name, Resource, Severity, text};

use super::SUBSCRIPTION;
use crate::{Condition, Finding, IssueDetails, Ledger};

/// The number of streams that a cause names, and the characters of each.
const LISTED: usize = 20;
const STREAM_LENGTH: usize = 80;
/// The start of the other streams in a summary and in a cause.
const SUMMARY_LIST: &str = ", also on ";
const CAUSE_LIST: &str = " The group with this name has also stopped on the ";

#[derive(Debug, Default)]
pub(super) struct Services {
    /// The subscriptions whose consumer has stopped. Those of a group are neighbours.
    members: BTreeMap<Resource, Member>,
    /// The recovered streams whose issue stays open, because it is the only one for the others. Each has its closing cause.
    kept: BTreeMap<Resource, (OpenIssue, &'static str)>,
}

/// The state of the consumer of a subscription in one round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Activity {
    Working,
    Stopped,
    /// It has shown no progress, but a healthy consumer could not either.
    Inconclusive,
    /// It has parked its last message too long ago to be part of a new incident.
    Dormant,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Member {
    /// It has no issue yet, and no other issue lists it.
    Pending(Activity),
    /// Its issue has opened alone.
    Alone,
    /// It has no issue yet, but the issues of this incident list it.
    Listed(Name),
    /// It is listed, but could not show its recovery now. So it keeps no issue open.
    Inconclusive(Name),
    /// It was inconclusive when the incident began, and may be healthy. No issue lists it, and it keeps none open.
    Presumed(Name, Activity),
    Open(OpenIssue),
}

/// The issue of a stream in an incident.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct OpenIssue {
    incident: Name,
    severity: Severity,
    remedy: Name,
}

impl Member {
    fn joining(incident: Name, activity: Activity) -> Self {
        if activity == Activity::Stopped { Self::Listed(incident) } else { Self::Presumed(incident, activity) }
    }

    fn is_inconclusive(&self) -> bool {
        matches!(self, Self::Inconclusive(_) | Self::Presumed(..))
    }

    fn incident(&self) -> Option<&Name> {
        match self {
            Self::Pending(_) | Self::Alone => None,
            Self::Listed(incident)
            | Self::Inconclusive(incident)
            | Self::Presumed(incident, _)
            | Self::Open(OpenIssue { incident, .. }) => Some(incident),
        }
    }
}

impl Services {
    /// Records the result of a round. Returns the issue of a stream that leaves its incident.
    pub(super) fn update(&mut self, subscription: &Resource, activity: Activity) -> Option<OpenIssue> {
        let has_stopped = match activity {
            Activity::Working => false,
            Activity::Dormant => self.is_in_incident(subscription),
            Activity::Stopped | Activity::Inconclusive => true,
        };
        if has_stopped {
            let member = self.members.entry(subscription.clone()).or_insert(Member::Pending(activity));
            match member {
                Member::Pending(last) | Member::Presumed(_, last) => *last = activity,
                Member::Listed(incident) if activity != Activity::Stopped => {
                    *member = Member::Inconclusive(incident.clone());
                }
                Member::Inconclusive(incident) if activity == Activity::Stopped => {
                    *member = Member::Listed(incident.clone());
                }
                _ => {}
            }
            return None;
        }
        let Member::Open(issue) = self.members.remove(subscription)? else { return None };
        Some(issue)
    }

    pub(super) fn contains(&self, subscription: &Resource) -> bool {
        self.members.contains_key(subscription)
    }

    pub(super) fn is_in_incident(&self, subscription: &Resource) -> bool {
        self.members.get(subscription).and_then(Member::incident).is_some()
    }

    pub(super) fn is_presumed(&self, subscription: &Resource) -> bool {
        matches!(self.members.get(subscription), Some(Member::Presumed(..) | Member::Pending(Activity::Inconclusive)))
    }

    pub(super) fn resume(&mut self, issue: &IssueEvent) {
        let open = |incident| {
            Member::Open(OpenIssue {
                incident,
                severity: issue.severity,
                remedy: crate::compose::reported(issue).remedy,
            })
        };
        self.members
            .insert(issue.key.resource().clone(), stated(&issue.key).incident.clone().map_or(Member::Alone, open));
    }

    /// Adds a stream that was stopped before a restart. It belongs to the first incident after `since`, in milliseconds.
    pub(super) fn restore(&mut self, subscription: &Resource, since: Option<i64>, is_presumed: bool) {
        let activity = if is_presumed { Activity::Inconclusive } else { Activity::Stopped };
        let incidents =
            self.group(subscription).into_iter().flatten().filter_map(|(_, member)| member.incident().cloned());
        let first = incidents.filter(|incident| start(incident) >= since.map(|since| since / 1_000)).min_by_key(start);
        let member = first.map_or(Member::Pending(activity), |incident| Member::joining(incident, activity));
        self.members.entry(subscription.clone()).or_insert(member);
    }

    /// Releases the presumed streams of an incident for the next one, if the stall of one of them has begun after its alert.
    pub(super) fn check_start(&mut self, subscription: &Resource, since: i64) {
        let Some(Member::Presumed(incident, _)) = self.members.get(subscription).cloned() else { return };
        if start(&incident) < Some(since / 1_000) {
            for (_, member) in self.members_of(subscription, &incident) {
                if let Member::Presumed(_, activity) = *member {
                    *member = Member::Pending(activity);
                }
            }
        }
    }

    pub(super) fn retain(&mut self, is_current: impl Fn(&Resource) -> bool) {
        self.members.retain(|subscription, _| is_current(subscription));
    }

    /// Keeps the issue of a recovered stream open if the others have none yet. Returns whether it does.
    pub(super) fn keep_open(&mut self, subscription: &Resource, issue: OpenIssue, cause: &'static str) -> bool {
        let is_needed = !self.unreported(subscription, &issue.incident).is_empty();
        if is_needed {
            self.kept.insert(subscription.clone(), (issue, cause));
        } else {
            self.end(subscription, &issue.incident);
        }
        is_needed
    }

    pub(super) fn forget(&mut self, subscription: &Resource) {
        self.kept.remove(subscription);
    }

    /// Updates the issues that were kept open, and closes them once the other streams have recovered or have an issue.
    pub(super) fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        for (own, (issue, cause)) in std::mem::take(&mut self.kept) {
            let key = with_incident(IssueKey::new(SUBSCRIPTION.kind, own.clone()), issue.incident.clone());
            let others = self.unreported(&own, &issue.incident);
            if others.is_empty() {
                self.end(&own, &issue.incident);
                findings.push(Finding::new(key, Condition::cleared(cause), now));
                continue;
            }
            let mut details = IssueDetails::new(issue.severity, format!("The consumer of {own} had stopped"));
            "This stream has recovered, but the others have not.".clone_into(&mut details.cause);
            details.remedy = issue.remedy.clone();
            describe(&mut details, &others);
            let mut waiting = stated(&key).clone();
            waiting.waits_for_streams = true;
            findings.push(Finding::new(with_stated(key, waiting), Condition::Met(details), now));
            self.kept.insert(own, (issue, cause));
        }
    }

    /// Adds the incident and its other streams to a finding.
    ///
    /// A subscription that stops later starts another incident, because the first message has not listed it.
    pub(super) fn complete(&mut self, finding: &mut Finding) -> Option<()> {
        let Condition::Met(details) = &mut finding.condition else { return None };
        let own = finding.key.resource();
        self.forget(own);
        if matches!(self.members.get(own)?, Member::Pending(_)) {
            let incident: Name = format!("{}@{}", names(own)?.0, finding.at.timestamp()).into();
            let is_alone = self.group(own)?.filter(|(_, member)| matches!(member, Member::Pending(_))).count() == 1;
            for (_, member) in self.group(own)? {
                if let Member::Pending(activity) = *member {
                    *member = if is_alone { Member::Alone } else { Member::joining(incident.clone(), activity) };
                }
            }
        }
        let member = self.members.get_mut(own)?;
        let incident = member.incident()?.clone();
        *member = Member::Open(OpenIssue {
            incident: incident.clone(),
            severity: details.severity,
            remedy: details.remedy.clone(),
        });
        let listed = self.members_of(own, &incident).filter(|(_, member)| !matches!(member, Member::Presumed(..)));
        let others = listed.map(|(other, _)| other).filter(|other| *other != own);
        describe(details, &others.collect::<Vec<_>>());
        finding.key = with_incident(finding.key.clone(), incident);
        Some(())
    }

    /// Returns the stopped streams of an incident, unless one of them has an issue.
    fn unreported(&mut self, own: &Resource, incident: &Name) -> Vec<&Resource> {
        let members = self.members_of(own, incident).filter(|(_, member)| !member.is_inconclusive());
        let listed = members.map(|(stream, member)| matches!(member, Member::Listed(_)).then_some(stream));
        listed.collect::<Option<_>>().unwrap_or_default()
    }

    /// Releases the streams of an incident for the next one, if only inconclusive ones are left.
    fn end(&mut self, own: &Resource, incident: &Name) {
        if self.members_of(own, incident).all(|(_, member)| member.is_inconclusive()) {
            self.members_of(own, incident).for_each(|(_, member)| *member = Member::Pending(Activity::Inconclusive));
        }
    }

    fn members_of<'a>(
        &'a mut self,
        own: &Resource,
        incident: &Name,
    ) -> impl Iterator<Item = (&'a Resource, &'a mut Member)> {
        self.group(own).into_iter().flatten().filter(move |(_, member)| member.incident() == Some(incident))
    }

    /// Returns the subscriptions with the same cluster and group name.
    fn group<'a>(
        &'a mut self,
        own: &Resource,
    ) -> Option<impl Iterator<Item = (&'a Resource, &'a mut Member)> + use<'a>> {
        let prefix = own.part.as_ref()?.strip_suffix(names(own)?.1)?;
        let end = format!("{prefix}{}", char::MAX);
        Some(self.members.range_mut(own.clone().with_part(prefix)..own.clone().with_part(end)))
    }
}

/// Returns the time of the first alert of an incident, in seconds.
fn start(incident: &Name) -> Option<i64> {
    incident.rsplit_once('@')?.1.parse().ok()
}

/// Returns the group and the stream.
fn names(subscription: &Resource) -> Option<(&str, &str)> {
    let mut values = Part::Subscription.labels(subscription.part.as_ref()?).map(|(_, value)| value);
    values.next().zip(values.next())
}

fn describe(details: &mut IssueDetails, others: &[&Resource]) {
    let count = others.len();
    if count == 0 {
        return;
    }
    let noun = if count == 1 { "stream" } else { "streams" };
    let streams = others.iter().take(LISTED).filter_map(|other| Some(text::line(names(other)?.1, STREAM_LENGTH)));
    let list = streams.collect::<Vec<_>>().join(", ");
    let rest = if count > LISTED { format!(" and {} more", count - LISTED) } else { String::new() };
    // Writing to a String cannot fail.
    let _ = write!(details.summary, "{SUMMARY_LIST}{count} other {noun}");
    let _ = write!(details.cause, "{CAUSE_LIST}{noun} {list}{rest}.");
}

/// Removes the other streams from the event of a recovered one, if any of them is still stalled.
pub fn omit_stalled_streams(ended: &mut IssueEvent, ledger: &Ledger) {
    let incident = &stated(&ended.key).incident;
    let is_stalled = |other: &IssueEvent| {
        stated(&other.key).incident == *incident
            && other.key.resource().cluster == ended.key.resource().cluster
            && !other.waits_to_close()
    };
    if incident.is_none() || !ledger.open().any(is_stalled) {
        return;
    }
    let cut = |text: &mut String, list| text.truncate(text.rfind(list).unwrap_or(text.len()));
    cut(&mut ended.summary, SUMMARY_LIST);
    let mut worst = ended.worst_state().cloned();
    if let Some(worst) = &mut worst {
        cut(&mut worst.summary, SUMMARY_LIST);
        cut(&mut worst.cause, CAUSE_LIST);
    }
    ended.facts.set_problem(worst);
}

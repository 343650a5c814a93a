//! Finds the subscriptions with the same group name that stall together, because one service has stopped.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use tidegate_event::internal::{Part, saved, with_incident};
use tidegate_event::{IssueEvent, Name, Resource, text};

use crate::{Condition, Finding, IssueDetails};

/// The number of streams that a cause names, and the characters of each.
const LISTED: usize = 20;
const STREAM_LENGTH: usize = 80;
/// The end of the cause of a closed member. The others may recover later in the same round.
pub(super) const OTHERS: &str = " Any other stream of this group that stays stalled gets its own alert.";

/// The subscriptions whose consumer has stopped. Those of a group are neighbours.
#[derive(Debug, Default)]
pub(super) struct Services(BTreeMap<Resource, Member>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Member {
    /// It has no issue yet, and no other issue lists it.
    Pending,
    /// Its issue has opened alone.
    Alone,
    InIncident(Name),
}

impl Services {
    /// Records the result of a round.
    pub(super) fn update(&mut self, subscription: &Resource, has_stopped: bool) {
        if has_stopped {
            self.0.entry(subscription.clone()).or_insert(Member::Pending);
        } else {
            self.0.remove(subscription);
        }
    }

    pub(super) fn is_in_incident(&self, subscription: &Resource) -> bool {
        matches!(self.0.get(subscription), Some(Member::InIncident(_)))
    }

    pub(super) fn resume(&mut self, issue: &IssueEvent) {
        let member = saved(&issue.key).incident.clone().map_or(Member::Alone, Member::InIncident);
        self.0.insert(issue.key.resource().clone(), member);
    }

    pub(super) fn retain(&mut self, is_current: impl Fn(&Resource) -> bool) {
        self.0.retain(|subscription, _| is_current(subscription));
    }

    /// Adds the incident and its other streams to a finding.
    ///
    /// A subscription that stops later starts another incident, because the first message has not listed it.
    pub(super) fn complete(&mut self, finding: &mut Finding) -> Option<()> {
        let Condition::Met(details) = &mut finding.condition else { return None };
        let own = finding.key.resource();
        if *self.0.get(own)? == Member::Pending {
            let incident = format!("{}@{}", names(own)?.0, finding.at.timestamp()).into();
            let pending: Vec<_> = self.group(own)?.filter(|(_, member)| **member == Member::Pending).collect();
            let state = if pending.len() > 1 { Member::InIncident(incident) } else { Member::Alone };
            for (_, member) in pending {
                member.clone_from(&state);
            }
        }
        let state = self.0.get(own)?.clone();
        let Member::InIncident(incident) = &state else { return None };
        let others = self.group(own)?.filter(|(other, member)| **member == state && *other != own);
        describe(details, &others.map(|(other, _)| other).collect::<Vec<_>>());
        finding.key = with_incident(finding.key.clone(), incident.clone());
        Some(())
    }

    /// Returns the subscriptions with the same cluster and group name.
    fn group<'a>(
        &'a mut self,
        own: &Resource,
    ) -> Option<impl Iterator<Item = (&'a Resource, &'a mut Member)> + use<'a>> {
        let prefix = own.part.as_ref()?.strip_suffix(names(own)?.1)?;
        let end = format!("{prefix}{}", char::MAX);
        Some(self.0.range_mut(own.clone().with_part(prefix)..own.clone().with_part(end)))
    }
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
    let _ = write!(details.summary, ", also on {count} other {noun}");
    let _ = write!(details.cause, " The group with this name has also stopped on the {noun} {list}{rest}.");
}

//! Chooses the members whose title and remedy a group shows.
//!
//! People may apply the remedy to all members. So the member with the strictest precautions provides it, at any severity.

use chrono::{DateTime, Utc};
use tidegate_event::internal::{Circumstances, Precaution, is_own_or_raised, is_permanent};
use tidegate_event::{IssueEvent, Name, Severity, text};

use super::members::Members;

/// The longest title in a remedy, in characters.
const TITLE: usize = 150;

const OTHER_PRECAUTIONS: &str =
    "Other alerts of this group have their own precautions. Read their remedies before you start or restart a node.";

/// The harm that the usual start of a node can do, the least first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Caution {
    None,
    /// A start needs an order or a repair.
    Precautions,
    /// The start of a certain node deletes events.
    KeepsData,
    /// No node may start.
    ForbidsStart,
}

impl Caution {
    fn of(issue: &IssueEvent) -> Self {
        let Circumstances { forbids_start, had_lone_leader, last_copies, precautions, .. } =
            issue.facts.circumstances();
        let keeps_data = |precaution: &Precaution| matches!(precaution, Precaution::Copy(_) | Precaution::NoStart(_));
        match () {
            () if *forbids_start || *had_lone_leader => Self::ForbidsStart,
            () if *last_copies > 0 || precautions.iter().any(keeps_data) => Self::KeepsData,
            () if !precautions.is_empty() => Self::Precautions,
            () => Self::None,
        }
    }
}

/// The first members of a group that have not recovered, each with its index.
pub(super) struct Leads<'a> {
    members: &'a Members,
    listed: Vec<(usize, &'a IssueEvent)>,
}

impl<'a> Leads<'a> {
    pub(super) fn of(members: &'a Members, count: usize) -> Self {
        let listed = members.firing().take(count).enumerate().filter(|(_, member)| !member.is_recovered());
        Self { members, listed: listed.collect() }
    }

    /// Returns the newest of the most severe members, unless another program has sent it. An older title would hide the news.
    pub(super) fn title(&self) -> Option<&'a IssueEvent> {
        let worst = self.listed.iter().map(|(_, member)| *member).rev().max_by_key(|member| urgency(member));
        worst.filter(|member| is_own_or_raised(&member.key))
    }

    /// Returns the index of the member that provides the remedy and the guide.
    pub(super) fn index(&self) -> Option<usize> {
        self.lead().map(|(index, _)| index)
    }

    /// Returns the remedy of the lead, and that of the latest loss of data, which can become final while it waits.
    pub(super) fn remedy(&self) -> Name {
        let Some((_, lead)) = self.lead() else { return Name::default() };
        let losses = self.own().map(|(_, member)| member).filter(|member| is_permanent(&member.key));
        let loss = losses.max_by_key(|loss| loss.opened_at).filter(|_| !is_permanent(&lead.key));
        let warning = self.has_other_precautions(lead).then_some(OTHER_PRECAUTIONS.to_owned());
        if warning.is_none() && loss.is_none() && self.title().is_some_and(|title| title.key == lead.key) {
            return lead.remedy.clone();
        }
        let shown = [lead].into_iter().chain(loss).filter(|member| !member.remedy.is_empty());
        let sections = shown.map(|member| format!("For \"{}\":\n{}", text::line(member.title(), TITLE), member.remedy));
        warning.into_iter().chain(sections).collect::<Vec<_>>().join("\n").into()
    }

    fn own(&self) -> impl DoubleEndedIterator<Item = (usize, &'a IssueEvent)> {
        self.listed.iter().copied().filter(|(_, member)| is_own_or_raised(&member.key))
    }

    fn lead(&self) -> Option<(usize, &'a IssueEvent)> {
        self.own().rev().max_by_key(|(_, member)| (Caution::of(member), urgency(member)))
    }

    /// Returns whether the remedy of `lead` lacks a ban or a precaution of another member.
    fn has_other_precautions(&self, lead: &IssueEvent) -> bool {
        let own = lead.facts.circumstances();
        let all = Circumstances { is_outage: own.is_outage, ..self.members.circumstances() };
        let is_elsewhere = |other: &IssueEvent| other.key.resource().cluster != lead.key.resource().cluster;
        all.has_news_since(own)
            || self.own().any(|(_, other)| Caution::of(other) > Caution::Precautions && is_elsewhere(other))
    }
}

fn urgency(member: &IssueEvent) -> (Severity, DateTime<Utc>) {
    (member.severity, member.opened_at)
}

#[cfg(test)]
mod tests;

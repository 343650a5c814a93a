//! The open members of a group. No operation takes longer for a larger group, apart from finding the oldest member.
//!
//! The labels that all members share are counted as members join and leave. The group is acknowledged while each firing member
//! is, and shows the latest of their acknowledgements.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use foldhash::fast::FixedState;
use tidegate_event::internal::Circumstances;
use tidegate_event::{Acknowledgement, EpisodeId, Event, IssueEvent, IssueKey, Labels, Name, Severity};

use super::as_issue;
use super::decide::needs_attention;
use super::thread::Placement;
use super::timers::Timers;
use crate::handover::Address;

#[derive(Debug, Default)]
pub(super) struct Members {
    /// The episode and the severity of each member; no severity while it is held.
    all: HashMap<IssueKey, (EpisodeId, Option<Severity>), FixedState>,
    /// The members that are not held, the most severe first.
    firing: BTreeMap<(Reverse<Severity>, IssueKey), Arc<Event>>,
    /// The firing members with an acknowledgement, by its time.
    acknowledged: BTreeSet<(DateTime<Utc>, IssueKey)>,
    /// The number of firing members that are neither acknowledged nor recovered.
    unattended: usize,
    /// The members that are held only because they have recovered before the destination received them.
    unannounced: BTreeSet<IssueKey>,
    /// The responses to the held members that have one.
    responses: HashMap<IssueKey, Response, FixedState>,
    /// The firing members that a later step waits for, each with the latest time for its first message.
    deadlines: HashMap<IssueKey, DateTime<Utc>, FixedState>,
    by_deadline: Timers<IssueKey>,
    /// The members that the integration no longer selects.
    deselected: BTreeSet<IssueKey>,
    /// The circumstances of the firing members that have unusual ones.
    circumstances: HashMap<IssueKey, Circumstances, FixedState>,
    addresses: HashMap<IssueKey, Address, FixedState>,
    labels: Counts,
    annotations: Counts,
}

/// The response of people to a held issue or group.
#[derive(Debug, Clone, Default)]
pub(super) struct Response {
    pub(super) acknowledgement: Option<Acknowledgement>,
    /// The note about its mute.
    pub(super) mute: Option<Name>,
}

/// How many firing members have each name with each value.
#[derive(Debug, Default)]
struct Counts(HashMap<(Name, Name), usize, FixedState>);

impl Members {
    /// Returns whether members fire, and all of those only wait to close.
    pub(super) fn are_recovered(&self) -> bool {
        self.firing_count() > 0 && self.firing().all(IssueEvent::is_recovered)
    }

    /// Returns the circumstances that a message about the firing members describes.
    pub(super) fn circumstances(&self) -> Circumstances {
        self.circumstances.values().fold(Circumstances::default(), Circumstances::or)
    }

    pub(super) fn need_attention(&self) -> bool {
        self.unattended > 0
    }

    /// Records that a held member has had no other hold than its recovery.
    pub(super) fn set_unannounced(&mut self, key: &IssueKey) {
        self.unannounced.insert(key.clone());
    }

    /// Returns whether a member is muted or inhibited, or has recovered in that time. Its end is not reported then.
    pub(super) fn is_silenced(&self, key: &IssueKey) -> bool {
        self.is_held(key) && !self.unannounced.contains(key)
    }

    /// Returns whether a member is known and not silenced. After a restart, an earlier mute is unknown.
    pub(super) fn has_reportable_end(&self, key: &IssueKey) -> bool {
        self.all.contains_key(key) && !self.is_silenced(key)
    }

    /// Adds a member that is not known yet.
    pub(super) fn insert(&mut self, event: &Arc<Event>, placement: &Placement) {
        let Some(issue) = as_issue(event) else { return };
        self.all.insert(issue.key.clone(), (issue.episode, (!placement.holds_member()).then_some(issue.severity)));
        self.deselected.extend(placement.is_deselected.then(|| issue.key.clone()));
        self.addresses.extend(placement.address.map(|address| (issue.key.clone(), address)));
        if placement.holds_member() {
            let response = Response { acknowledgement: issue.acknowledgement().cloned(), mute: placement.mute.clone() };
            if response.acknowledgement.is_some() || response.mute.is_some() {
                self.responses.insert(issue.key.clone(), response);
            }
            return;
        }
        self.firing.insert((Reverse(issue.severity), issue.key.clone()), Arc::clone(event));
        self.acknowledged.extend(issue.acknowledgement().map(|given| (given.at, issue.key.clone())));
        self.unattended += usize::from(needs_attention(issue) && !placement.is_deselected);
        let circumstances = issue.facts.circumstances();
        self.circumstances.extend((!circumstances.is_usual()).then(|| (issue.key.clone(), circumstances.clone())));
        self.labels.add(&issue.label_view());
        self.annotations.add(issue.key.annotations());
        if let Some(deadline) = placement.deadline {
            self.deadlines.insert(issue.key.clone(), deadline);
            self.by_deadline.insert(deadline, issue.key.clone());
        }
    }

    /// Removes a member. Returns its last event if it was firing.
    pub(super) fn remove(&mut self, key: &IssueKey) -> Option<Arc<Event>> {
        let (_, severity) = self.all.remove(key)?;
        let is_deselected = self.deselected.remove(key);
        self.addresses.remove(key);
        self.circumstances.remove(key);
        self.responses.remove(key);
        self.unannounced.remove(key);
        self.forget_deadline(key);
        let severity = severity?;
        let event = self.firing.remove(&(Reverse(severity), key.clone()))?;
        let issue = as_issue(&event)?;
        if let Some(given) = issue.acknowledgement() {
            self.acknowledged.remove(&(given.at, key.clone()));
        }
        self.unattended -= usize::from(needs_attention(issue) && !is_deselected);
        self.labels.remove(&issue.label_view());
        self.annotations.remove(issue.key.annotations());
        Some(event)
    }

    /// Returns the earliest deadline of a member that the destination does not know.
    pub(super) fn deadline(&mut self, is_known: impl Fn(&IssueKey) -> bool) -> Option<DateTime<Utc>> {
        while let Some(known) = self.by_deadline.first().filter(|member| is_known(member)).cloned() {
            self.forget_deadline(&known);
        }
        self.by_deadline.wake()
    }

    fn forget_deadline(&mut self, key: &IssueKey) {
        if let Some(deadline) = self.deadlines.remove(key) {
            self.by_deadline.remove(deadline, key.clone());
        }
    }

    /// Returns the response to these held members: the latest acknowledgement and the first mute, each if all have one.
    pub(super) fn response<'a>(&self, held: impl Iterator<Item = &'a IssueKey>) -> Response {
        let responses: Option<Vec<&Response>> = held.map(|member| self.responses.get(member)).collect();
        let responses = responses.unwrap_or_default();
        let acknowledgements: Option<Vec<_>> = responses.iter().map(|one| one.acknowledgement.as_ref()).collect();
        let is_muted = responses.iter().all(|one| one.mute.is_some());
        Response {
            acknowledgement: acknowledgements.into_iter().flatten().max_by_key(|given| given.at).cloned(),
            mute: responses.first().filter(|_| is_muted).and_then(|first| first.mute.clone()),
        }
    }

    pub(super) fn contains(&self, key: &IssueKey) -> bool {
        self.all.contains_key(key)
    }

    pub(super) fn address(&self, key: &IssueKey) -> Option<Address> {
        self.addresses.get(key).copied()
    }

    /// Holds the members that the integration no longer selects, so that a new alert does not list them.
    pub(super) fn hold_deselected(&mut self) {
        let placement = Placement { is_held: true, is_deselected: true, ..Placement::default() };
        let firing: Vec<IssueKey> = self.deselected.iter().filter(|key| !self.is_held(key)).cloned().collect();
        for key in &firing {
            self.remove(key).iter().for_each(|event| self.insert(event, &placement));
        }
    }

    pub(super) fn has_deselected(&self) -> bool {
        !self.deselected.is_empty()
    }

    pub(super) fn is_held(&self, key: &IssueKey) -> bool {
        matches!(self.all.get(key), Some((_, None)))
    }

    /// Returns the episodes of all members, in no order.
    pub(super) fn episodes(&self) -> impl Iterator<Item = EpisodeId> {
        self.all.values().map(|(episode, _)| *episode)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Returns the last event of a member that is not held.
    pub(super) fn find_firing(&self, key: &IssueKey) -> Option<&IssueEvent> {
        let severity = self.all.get(key)?.1?;
        as_issue(self.firing.get(&(Reverse(severity), key.clone()))?)
    }

    /// Returns the members that are not held: the most severe first, then by kind and resource.
    pub(super) fn firing(&self) -> impl Iterator<Item = &IssueEvent> {
        self.firing.values().filter_map(|event| as_issue(event))
    }

    /// Returns the latest acknowledgement, if all firing members have one.
    pub(super) fn acknowledgement(&self) -> Option<&Acknowledgement> {
        let (_, latest) = self.acknowledged.last().filter(|_| self.acknowledged.len() == self.firing.len())?;
        self.find_firing(latest)?.acknowledgement()
    }

    pub(super) fn firing_count(&self) -> usize {
        self.firing.len()
    }

    pub(super) fn held_count(&self) -> usize {
        self.all.len() - self.firing.len()
    }

    /// Returns the labels and the annotations that all firing members share; `None` without such members.
    pub(super) fn shared(&self) -> Option<(Labels, Labels)> {
        let first = self.firing().next()?;
        let count = self.firing.len();
        Some((self.labels.shared(&first.label_view(), count), self.annotations.shared(first.key.annotations(), count)))
    }
}

impl Counts {
    fn add(&mut self, labels: &Labels) {
        for pair in pairs(labels) {
            *self.0.entry(pair).or_default() += 1;
        }
    }

    fn remove(&mut self, labels: &Labels) {
        for pair in pairs(labels) {
            match self.0.get_mut(&pair) {
                Some(count) if *count > 1 => *count -= 1,
                _ => drop(self.0.remove(&pair)),
            }
        }
    }

    fn shared(&self, candidates: &Labels, members: usize) -> Labels {
        pairs(candidates).filter(|pair| self.0.get(pair) == Some(&members)).collect()
    }
}

fn pairs(labels: &Labels) -> impl Iterator<Item = (Name, Name)> {
    labels.iter().map(|(name, value)| (name.clone(), value.clone()))
}

use std::sync::Arc;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_detect::Ledger;
use tidegate_event::{Acknowledgement, EpisodeId, Event, IssueEvent, IssueKey, Severity};
use tidegate_sink::{Delivery, Receipt};
use tidegate_store::{Change, Space, StoreError};

use super::queue::{Turn, rank};
use super::subject::{Step, Subject};
use crate::pipeline::{
    Action, Decision, Fingerprint, Limits, Received, Situation, close_due, decide, first_due, is_group,
};
use crate::saved::record::Record;
use crate::{STORE_FAILING, Timing};

/// An event that waits for delivery.
#[derive(Debug, Clone)]
pub(crate) struct Waiting {
    pub(crate) event: Arc<Event>,
    /// If not 0, the event is delivered again, with an id derived from this salt.
    pub(crate) salt: u64,
}

impl Waiting {
    pub(crate) fn step(&self) -> Step {
        Step::of(&self.event)
    }

    pub(super) fn acknowledgement(&self) -> Option<&Acknowledgement> {
        match &*self.event {
            Event::Issue(issue) => issue.acknowledgement(),
            _ => None,
        }
    }
}

/// What the destination knows about an episode.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Delivered {
    /// A delivery was accepted, or may have been applied.
    pub(crate) is_seen: bool,
    /// The order of the last event that was passed to the sink.
    pub(crate) order: u64,
    /// The severity and time of the last accepted event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) accepted: Option<(Severity, DateTime<Utc>)>,
    /// The order of that event; 0 in the records of earlier versions, and the maximum if it is of an earlier episode.
    #[serde(default)]
    pub(crate) accepted_order: u64,
    /// The time of the last accepted event that was more than an edit, if edits have followed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) notified_at: Option<DateTime<Utc>>,
    /// The acknowledgement in the last accepted event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) acknowledgement: Option<Fingerprint>,
    /// The destination may have an acknowledgement whose receipt was lost in a crash.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_be_acknowledged: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) receipt: Option<Receipt>,
    /// The number of attempts, for the history.
    pub(crate) attempts: u32,
    /// The issue is only in the digest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) in_digest: bool,
    /// The earlier episode that this one continues.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) continues: Option<Box<Continued>>,
}

/// An episode whose close was not sent, because the issue has returned within `group_interval`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Continued {
    pub(super) episode: EpisodeId,
    opened_at: DateTime<Utc>,
    /// The sequence with which the events continue.
    sequence: u32,
}

impl Delivered {
    pub(super) fn received(&self) -> Option<Received> {
        let (severity, at) = self.accepted?;
        let notified_at = self.notified_at.unwrap_or(at);
        Some(Received { severity, at, notified_at, acknowledgement: self.acknowledgement })
    }

    /// Returns whether the destination has the alert as this earlier episode.
    pub(super) fn is_continuing(&self, episode: EpisodeId) -> bool {
        self.continues.as_ref().is_some_and(|first| first.episode == episode)
    }
}

/// An episode that passed the filter. A notification has one episode.
#[derive(Debug)]
pub(super) struct Episode {
    pub(super) id: EpisodeId,
    /// The latest event that was not delivered.
    pub(super) pending: Option<Waiting>,
    pub(super) delivered: Delivered,
    /// The latest event of an open issue with a `repeat_interval`.
    pub(super) latest: Option<Arc<Event>>,
    /// The action of the event in flight. For a group, also that of the event that waits.
    pub(super) action: Option<Action>,
    /// When the last event was rejected, unless one was accepted since.
    pub(super) rejected_at: Option<DateTime<Utc>>,
}

/// The record of an episode. The event that waits is not in it, because all integrations share its record.
#[derive(Serialize, Deserialize)]
struct EpisodeRecord<D> {
    /// The salt of the event that waits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    waits: Option<u64>,
    /// The event that waits is muted, and no attempt to deliver it is running.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    muted: bool,
    /// The event that waits or is in flight has an acknowledgement that the destination has not accepted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    acknowledges: bool,
    delivered: D,
}

impl<D> Record for EpisodeRecord<D> {
    const SPACE: Space = Space::Key;
    /// Version 1 belonged to lanes that read a journal.
    const VERSION: u64 = 2;
}

/// The deliveries of one subject.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(super) struct Entry {
    pub(super) subject: Subject,
    /// Oldest first. An episode is removed when its close was delivered.
    pub(super) episodes: Vec<Episode>,
    pub(super) in_flight: Option<Waiting>,
    pub(super) timing: Timing,
    /// Whether the pipeline holds the issue.
    pub(super) has_hold: bool,
    /// Whether the pipeline or the lane holds the issue. Then only closes are sent.
    pub(super) is_muted: bool,
    /// Whether the record may still show a muted event. It must be saved before that event is sent.
    pub(super) was_muted: bool,
    /// The number of the save with the latest event; `None` before that has started.
    pub(super) saved_with: Option<u64>,
    /// The number of the first save after which the next router would close the alert.
    pub(super) first_saved_with: Option<u64>,
    /// Whether the problem of the open issue has ended, by its latest event.
    pub(super) is_recovering: bool,
    pub(super) failures: u32,
    pub(super) not_before: Option<DateTime<Utc>>,
    pub(super) turn: Option<Turn>,
    pub(super) reminder_at: Option<DateTime<Utc>>,
}

impl Entry {
    pub(super) fn new(subject: Subject) -> Self {
        Self {
            subject,
            episodes: Vec::new(),
            in_flight: None,
            timing: Timing::default(),
            has_hold: false,
            reminder_at: None,
            is_muted: false,
            was_muted: false,
            saved_with: None,
            first_saved_with: None,
            is_recovering: false,
            failures: 0,
            not_before: None,
            turn: None,
        }
    }

    /// Returns the episode, and adds it if it is new.
    pub(super) fn episode_or_new(&mut self, id: EpisodeId) -> &mut Episode {
        let index = self.episodes.iter().position(|episode| episode.id == id).unwrap_or_else(|| {
            // Nearly all entries have one.
            self.episodes.reserve_exact(1);
            self.episodes.push(Episode {
                id,
                pending: None,
                delivered: Delivered::default(),
                latest: None,
                action: None,
                rejected_at: None,
            });
            self.episodes.len() - 1
        });
        &mut self.episodes[index]
    }

    /// Returns the oldest episode with an event to send.
    pub(super) fn head(&self) -> Option<(&Episode, &Waiting)> {
        self.episodes.iter().find_map(|episode| Some((episode, episode.pending.as_ref()?)))
    }

    pub(super) fn is_idle(&self) -> bool {
        self.in_flight.is_none() && self.head().is_none()
    }

    /// Returns when a notification was accepted, if nothing is left to send. One that was never accepted is the oldest.
    pub(super) fn idle_since(&self) -> Option<DateTime<Utc>> {
        let is_idle = matches!(self.subject, Subject::Notification(_)) && self.is_idle();
        let accepted = self.episodes.first().and_then(|episode| episode.delivered.accepted);
        is_idle.then(|| accepted.map_or(DateTime::<Utc>::MIN_UTC, |(_, at)| at))
    }

    /// Returns the size of the events that wait or are being sent.
    pub(super) fn waiting_bytes(&self) -> usize {
        let pending = self.episodes.iter().filter_map(|episode| episode.pending.as_ref());
        pending.chain(&self.in_flight).map(|waiting| waiting.event.size_bytes()).sum()
    }

    /// Returns whether the next event is the first one of an issue, or its repetition.
    pub(super) fn has_new_issue(&self) -> bool {
        let is_first = |(episode, waiting): (&Episode, &Waiting)| {
            let step = waiting.step();
            let delivered = &episode.delivered;
            !step.closes && delivered.accepted.is_none() && [0, step.order].contains(&delivered.order)
        };
        matches!(self.subject, Subject::Issue(_)) && self.head().is_some_and(is_first)
    }

    /// Returns the latest event of an open issue that the destination has not seen.
    pub(super) fn unsent_issue(&self) -> Option<&IssueEvent> {
        let episode = self.episodes.last().filter(|episode| !episode.delivered.is_seen)?;
        let is_in_flight = self.in_flight.as_ref().is_some_and(|waiting| waiting.step().episode == episode.id);
        match &*episode.pending.as_ref()?.event {
            Event::Issue(issue) if !issue.is_closed() && !is_in_flight => Some(issue),
            _ => None,
        }
    }

    pub(super) fn issue(&self) -> Option<&IssueKey> {
        match &self.subject {
            Subject::Issue(key) => Some(key),
            Subject::Notification(_) => None,
        }
    }

    pub(super) fn is_group(&self) -> bool {
        self.issue().is_some_and(is_group)
    }

    /// Returns the rank in the queue. A close that a new episode waits for has the rank of that.
    pub(super) fn rank(&self) -> usize {
        let steps = self.episodes.iter().filter_map(|episode| Some(episode.pending.as_ref()?.step()));
        steps.filter(|step| !step.closes).map(|step| rank(step.severity)).max().unwrap_or(0)
    }

    /// Returns whether it is about the issue for a failing store.
    pub(super) fn is_about_store(&self) -> bool {
        matches!(&self.subject, Subject::Issue(key) if **key.kind() == *STORE_FAILING)
    }

    /// Returns when the next event can be sent; `None` if there is none, one is in flight, or it need not be sent.
    pub(super) fn due(&self, limits: Limits, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let decision = self.decision(limits, now).filter(|_| self.in_flight.is_none())?;
        // A new issue takes its turn behind those that wait already.
        let due = if decision.action == Action::Open { decision.at.max(now) } else { decision.at };
        Some(self.not_before.map_or(due, |not_before| due.max(not_before)))
    }

    /// Decides on the event that waits.
    pub(super) fn decision(&self, limits: Limits, now: DateTime<Utc>) -> Option<Decision> {
        let (episode, waiting) = self.head()?;
        let at_once = |action| Some(Decision { action, at: now });
        let Event::Issue(issue) = &*waiting.event else { return at_once(Action::Open) };
        if self.is_muted && !issue.is_closed() {
            return None;
        }
        // A close does not wait if the issue has returned too late to continue the alert.
        if issue.is_closed() && (waiting.salt != 0 || self.is_group() || self.episodes.len() > 1) {
            return at_once(Action::Close);
        }
        if waiting.salt != 0 {
            return at_once(Action::Edit);
        }
        // The pipeline queues the event of a group when it is due.
        if let Some(action) = episode.action.filter(|_| self.is_group()) {
            return at_once(action);
        }
        let situation = if issue.is_closed() { Situation::Ended(issue.at) } else { self.situation(issue, true, now) };
        decide(episode.delivered.received(), situation, &self.timing_of(issue), limits, now)
    }

    /// Returns the times for an event. Nobody needs a reminder of a problem that has ended.
    fn timing_of(&self, issue: &IssueEvent) -> Timing {
        let repeat_interval = self.timing.repeat_interval.filter(|_| !Ledger::is_recovering(issue));
        Timing { repeat_interval, ..self.timing }
    }

    fn situation(&self, issue: &IssueEvent, has_changed: bool, now: DateTime<Utc>) -> Situation {
        let first_due = first_due(issue, &self.timing, now);
        let acknowledgement = issue.acknowledgement().map(Fingerprint::of);
        Situation::Open { severity: issue.severity, first_due, has_new_member: false, has_changed, acknowledgement }
    }

    /// Returns when the reminder of an issue without a waiting event is due.
    pub(super) fn next_reminder(&self, limits: Limits, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let episode = self.episodes.last().filter(|_| self.is_idle() && !self.is_muted)?;
        let Event::Issue(issue) = &**episode.latest.as_ref()? else { return None };
        // After a rejection, the next attempt is the next reminder.
        let rejected = episode.rejected_at.map(|at| Received::of(issue, at));
        let received = rejected.or(episode.delivered.received())?;
        let situation = self.situation(issue, false, now);
        decide(Some(received), situation, &self.timing_of(issue), limits, now).map(|decision| decision.at)
    }

    /// Keeps the latest event of an episode if reminders need it.
    pub(super) fn keep_for_reminders(&mut self, event: &Arc<Event>) {
        let step = Step::of(event);
        let is_needed = self.timing.repeat_interval.is_some() && !step.closes && !self.is_group();
        if let Some(episode) = self.episodes.iter_mut().find(|episode| episode.id == step.episode) {
            episode.latest = is_needed.then(|| Arc::clone(event));
        }
    }

    /// Returns whether an issue returns with the severity and texts that the destination had when it closed.
    fn has_content_of(&self, returned: &Event) -> bool {
        let Some((episode, waiting)) = self.head() else { return false };
        let (Event::Issue(closed), Event::Issue(returned)) = (&*waiting.event, returned) else { return false };
        // The close may have replaced an update.
        episode.delivered.accepted_order.saturating_add(1) == waiting.step().order
            && closed.severity == returned.severity
            && episode.delivered.acknowledgement.is_none()
            && closed.summary == returned.summary
            && closed.key.annotations() == returned.key.annotations()
    }

    /// Returns whether the close of another episode waits for `group_interval`, so that `next` would continue its alert.
    pub(super) fn can_continue(&self, next: EpisodeId, now: DateTime<Utc>) -> bool {
        let ([last], Some((_, waiting))) = (self.episodes.as_slice(), self.head()) else { return false };
        let Event::Issue(closed) = &*waiting.event else { return false };
        let is_waiting = closed.is_closed() && last.delivered.order < u64::from(closed.sequence);
        let is_in_time = last.delivered.accepted.is_some() && now < close_due(closed.at, &self.timing, now);
        last.id != next && is_waiting && is_in_time && !self.is_group() && self.in_flight.is_none()
    }

    /// Lets a new episode continue the alert of the last one, whose close waits for `group_interval`. Returns that episode.
    /// The event waits only if its content is new to the destination.
    pub(super) fn continue_alert(&mut self, returned: &Waiting, now: DateTime<Utc>) -> Option<EpisodeId> {
        let next = returned.step();
        if next.closes || !self.can_continue(next.episode, now) {
            return None;
        }
        let is_known = self.has_content_of(&returned.event);
        let [last] = self.episodes.as_mut_slice() else { return None };
        let Event::Issue(closed) = &*last.pending.as_ref()?.event else { return None };
        let first = || Box::new(Continued { episode: closed.episode, opened_at: closed.opened_at, sequence: 0 });
        let continued = last.delivered.continues.get_or_insert_with(first);
        continued.sequence = continued.sequence.saturating_add(closed.sequence);
        last.pending = (!is_known).then(|| returned.clone());
        last.delivered.order = next.order;
        last.delivered.accepted_order = if is_known { next.order } else { u64::MAX };
        Some(std::mem::replace(&mut last.id, next.episode))
    }

    /// Returns a delivery as the sink gets it. For the sink, an alert that continues is still in its first episode.
    pub(super) fn for_sink(&self, delivery: &Delivery) -> Delivery {
        let Event::Issue(issue) = &*delivery.event else { return delivery.clone() };
        let episode = self.episodes.iter().find(|episode| episode.id == issue.episode);
        let Some(first) = episode.and_then(|episode| episode.delivered.continues.as_ref()) else {
            return delivery.clone();
        };
        let mut issue = IssueEvent::clone(issue);
        issue.episode = first.episode;
        issue.opened_at = first.opened_at;
        issue.sequence = issue.sequence.saturating_add(first.sequence);
        Delivery { event: Arc::new(issue.into()), ..delivery.clone() }
    }

    /// Removes the closed episodes whose close is `needless`, and returns them. A close that was requested again stays.
    pub(super) fn remove_closed(&mut self, is_needless: impl Fn(&IssueEvent, &Delivered) -> bool) -> Vec<Episode> {
        let in_flight = self.in_flight.as_ref().map(|waiting| waiting.step().episode);
        let is_over = |episode: &mut Episode| {
            let Some(Waiting { event, salt: 0 }) = &episode.pending else { return false };
            let Event::Issue(issue) = &**event else { return false };
            issue.is_closed() && in_flight != Some(episode.id) && is_needless(issue, &episode.delivered)
        };
        self.episodes.extract_if(.., is_over).collect()
    }

    /// Removes the episodes that closed before the destination saw them, and returns them.
    pub(super) fn remove_unseen(&mut self) -> Vec<Episode> {
        let in_flight = self.in_flight.as_ref().map(|waiting| waiting.step().episode);
        let is_over = |episode: &mut Episode| {
            let closes = episode.pending.as_ref().is_some_and(|waiting| waiting.step().closes);
            closes && !episode.delivered.is_seen && in_flight != Some(episode.id)
        };
        self.episodes.extract_if(.., is_over).collect()
    }

    /// Returns the changes that save the episodes.
    pub(super) fn records(&self, integration: &str) -> impl Iterator<Item = Change> {
        self.episodes.iter().map(move |episode| {
            // After a crash, the event in flight is sent again, unless there is a later one.
            let in_flight = self.in_flight.as_ref().filter(|waiting| waiting.step().episode == episode.id);
            let muted = self.is_muted && in_flight.is_none() && episode.pending.is_some();
            let waits = episode.pending.as_ref().or(in_flight).map(|waiting| waiting.salt);
            let is_new = |given: &Acknowledgement| episode.delivered.acknowledgement != Some(Fingerprint::of(given));
            let acknowledges = episode.pending.iter().chain(in_flight).filter_map(Waiting::acknowledgement).any(is_new);
            let record = EpisodeRecord { waits, muted, acknowledges, delivered: &episode.delivered };
            record.put(format!("{integration}/{}", self.subject.record(episode.id)))
        })
    }
}

/// Reads the record of an episode. An event that waits may have been sent before the restart, unless it was muted.
pub(crate) fn read_episode(
    key: &str,
    bytes: &Bytes,
    event: &Arc<Event>,
) -> Result<(Delivered, Option<Waiting>), StoreError> {
    let EpisodeRecord { waits, muted, acknowledges, mut delivered } = EpisodeRecord::<Delivered>::read(key, bytes)?;
    delivered.is_seen |= waits.is_some() && !muted;
    delivered.may_be_acknowledged |= acknowledges && !muted;
    Ok((delivered, waits.map(|salt| Waiting { event: Arc::clone(event), salt })))
}

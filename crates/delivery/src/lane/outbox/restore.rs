//! Restores the deliveries after a restart.

use std::sync::Arc;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use tidegate_event::{EpisodeId, Event, IssueEvent};
use tidegate_sink::Keeps;
use tidegate_store::StoreError;

use super::proof::Rejected;
use super::{Delivered, Fingerprint, Outbox, Plan, Purpose, Waiting, read_episode};
use crate::Events;
use crate::integration::view::shows_remarks;
use crate::lane::{Stamp, Subject};

impl Outbox {
    /// Restores saved records. Returns an error for each unreadable one; the outbox works without those. Records without an
    /// event are deleted.
    ///
    /// `was_due` returns whether the first message about an issue has ever been due. Otherwise it cannot have been sent.
    pub(in crate::lane) fn restore(
        &mut self,
        records: &[(String, Bytes)],
        events: &Events,
        was_due: impl Fn(&IssueEvent) -> bool,
        now: DateTime<Utc>,
    ) -> Vec<StoreError> {
        let mut known = Vec::new();
        for (key, bytes) in records {
            let name = key.split_once('/').map_or("", |(_, name)| name);
            match events.get(name) {
                Some(event) => known.push((key, bytes, event)),
                None => self.saving.deleted.push(name.to_owned()),
            }
        }
        // A subject has one open episode at most, and it is the last.
        known.sort_by_key(|(.., event)| !Stamp::of(event).closes);
        let mut unreadable = Vec::new();
        for (key, bytes, event) in known {
            match read_episode(key, bytes, event) {
                Ok((mut delivered, waiting)) => {
                    let is_untried = delivered.attempts == 0 && delivered.accepted.is_none();
                    if is_untried && matches!(&**event, Event::Issue(issue) if !was_due(issue)) {
                        delivered.is_seen = false;
                    }
                    self.restore_record(event, delivered, waiting, now);
                }
                Err(error) => unreadable.push(error),
            }
        }
        unreadable
    }

    /// Restores an episode, and returns its entry.
    pub(crate) fn restore_episode(
        &mut self,
        subject: Subject,
        episode: EpisodeId,
        delivered: Delivered,
        waiting: Option<Waiting>,
        now: DateTime<Utc>,
    ) -> usize {
        let id = self.entry_of(subject);
        let entry = &mut self.entries[id];
        entry.saved_with = Some(0);
        entry.first_saved_with = Some(0);
        let episode = entry.episode_or_new(episode);
        episode.delivered = delivered;
        episode.pending = waiting;
        self.report_progress(id);
        self.schedule(id, now);
        id
    }

    /// Restores the record of the episode whose last event is `event`.
    fn restore_record(
        &mut self,
        event: &Arc<Event>,
        mut delivered: Delivered,
        mut waiting: Option<Waiting>,
        now: DateTime<Utc>,
    ) {
        let (Some(subject), stamp) = (Subject::of(event), Stamp::of(event)) else { return };
        // Only a pager stays silent while it is acknowledged. It needs an event even if the acknowledgement has ended.
        delivered.may_be_acknowledged &= delivered.is_seen && self.profile.keeps() == Keeps::Alerts;
        if delivered.may_be_acknowledged {
            delivered.acknowledgement = Some(Fingerprint::UNKNOWN);
        }
        if !shows_remarks(&self.profile) {
            // 0.1.7 saved them for each destination. A difference would make an edit urgent.
            delivered.circumstances = delivered.circumstances.without_remarks();
        }
        if delivered.is_rejected_alone {
            delivered.rejected = Some(Rejected::of_0_1_7(event, delivered.rejected_page, &self.profile).into());
        }
        // The event was never sent: it was held or not yet due.
        let is_unsent = waiting.is_some() && !delivered.is_seen;
        if stamp.closes && (delivered.in_digest || is_unsent) {
            return self.saving.deleted.push(subject.record(stamp.episode));
        }
        if delivered.in_digest {
            self.storm.digest.insert(stamp.episode);
        } else if delivered.order < stamp.order && matches!(subject, Subject::Issue(_)) {
            // The issue may have changed while the integration was not configured.
            waiting.get_or_insert_with(|| Waiting::new(Arc::clone(event), 0));
        }
        // A group that has closed gets no further decision.
        if let Some(close) = waiting.as_mut().filter(|_| stamp.closes) {
            close.plan = Some(Plan::at_once(Purpose::Close));
        }
        let id = self.restore_episode(subject, stamp.episode, delivered, waiting, now);
        if is_unsent {
            let entry = &mut self.entries[id];
            entry.saved_with = None;
            entry.first_saved_with = None;
            entry.was_held = true;
            self.saving.changed.insert(id);
        }
    }
}

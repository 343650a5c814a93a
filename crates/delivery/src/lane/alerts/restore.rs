//! Restores the deliveries after a restart.

use std::sync::Arc;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use tidegate_event::{EpisodeId, Event};
use tidegate_sink::Keeps;
use tidegate_store::StoreError;

use super::AlertLane;
use crate::Events;
use crate::lane::entry::{Delivered, Waiting, read_episode};
use crate::lane::subject::{Step, Subject};
use crate::pipeline::{Fingerprint, first_due, is_group, was_due};

impl AlertLane {
    /// Restores saved records. Returns an error for each unreadable one; the lane works without those. Records without
    /// an event are deleted.
    pub(crate) fn restore(
        &mut self,
        records: &[(String, Bytes)],
        events: &Events,
        now: DateTime<Utc>,
    ) -> Vec<StoreError> {
        let mut unreadable = Vec::new();
        let mut known = Vec::new();
        for (key, bytes) in records {
            let name = key.split_once('/').map_or("", |(_, name)| name);
            match events.get(name) {
                Some(event) => known.push((key, bytes, event)),
                None => self.deleted.push(name.to_owned()),
            }
        }
        // A subject has one open episode at most, and it is the last.
        known.sort_by_key(|(.., event)| !Step::of(event).closes);
        for (key, bytes, event) in known {
            let (Some(subject), step) = (Subject::of(event), Step::of(event)) else { continue };
            let (mut delivered, mut waiting) = match read_episode(key, bytes, event) {
                Ok(episode) => episode,
                Err(error) => {
                    unreadable.push(error);
                    continue;
                }
            };
            // An issue whose first message is not due yet cannot have been sent.
            if let Event::Issue(issue) = &**event
                && delivered.attempts == 0
                && !is_group(&issue.key)
            {
                let timing = self.subscription.route(&self.policy, issue).timing;
                let is_early =
                    if step.closes { !was_due(issue, &timing) } else { now < first_due(issue, &timing, now) };
                delivered.is_seen &= !is_early || delivered.accepted.is_some();
            }
            // Only a pager stays silent while it is acknowledged. It needs an event even if the acknowledgement has ended.
            delivered.may_be_acknowledged &= delivered.is_seen && self.profile.keeps() == Keeps::Alerts;
            if delivered.may_be_acknowledged {
                delivered.acknowledgement = Some(Fingerprint::UNKNOWN);
            }
            // It was muted or not due all the time.
            let is_unsent = waiting.is_some() && !delivered.is_seen;
            if step.closes && (delivered.in_digest || is_unsent) {
                self.deleted.push(subject.record(step.episode));
                continue;
            }
            if delivered.in_digest {
                self.digest.insert(step.episode);
            } else if delivered.order < step.order && matches!(subject, Subject::Issue(_)) {
                // The issue may have changed while the integration was not configured.
                waiting.get_or_insert_with(|| Waiting { event: Arc::clone(event), salt: 0 });
            }
            let id = self.entry_of(subject.clone());
            self.update_timing(id, event);
            self.restore_episode(subject, step.episode, delivered, waiting, now);
            self.entries[id].keep_for_reminders(event);
            self.schedule(id, now);
            if is_unsent {
                self.entries[id].saved_with = None;
                self.entries[id].first_saved_with = None;
                self.entries[id].was_muted = true;
                self.changed.insert(id);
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
        self.entries[id].saved_with = Some(0);
        self.entries[id].first_saved_with = Some(0);
        let episode = self.entries[id].episode_or_new(episode);
        episode.delivered = delivered;
        episode.pending = waiting;
        self.schedule(id, now);
        id
    }
}

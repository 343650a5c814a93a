//! When an entry is due.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_event::Event;

use super::AlertLane;
use crate::lane::entry::Waiting;
use crate::lane::queue::Turn;
use crate::pipeline::is_group;

impl AlertLane {
    /// Puts an entry at its place in the queue, or among those that wait for a reminder.
    pub(super) fn schedule(&mut self, id: usize, now: DateTime<Utc>) {
        let limits = self.limits();
        let entry = &mut self.entries[id];
        let before = entry.turn.take();
        if let Some(turn) = &before {
            self.queue.remove(turn);
        }
        if let Some(at) = entry.reminder_at.take() {
            self.reminders.remove(&(at, id));
        }
        if let Some(due) = entry.due(limits, now) {
            self.turns += 1;
            // An entry that is due already keeps its place.
            let kept = before.filter(|turn| turn.due <= now && due <= now);
            let (due, order) = kept.map_or((due, self.turns), |turn| (turn.due, turn.order));
            self.queue.insert(*entry.turn.insert(Turn { due, order, entry: id, rank: entry.rank() }));
        } else if let Some(at) = entry.next_reminder(limits, now) {
            entry.reminder_at = Some(at);
            self.reminders.insert((at, id));
        } else if let Some(since) = entry.idle_since() {
            self.idle.insert((since, id));
        }
    }

    /// Queues the last event of each issue whose reminder is due.
    pub(super) fn queue_reminders(&mut self, now: DateTime<Utc>) {
        while let Some((_, id)) = self.reminders.first().copied().filter(|(at, _)| *at <= now) {
            if let Some(episode) = self.entries[id].episodes.last_mut() {
                episode.pending = episode.latest.as_ref().map(|event| Waiting { event: Arc::clone(event), salt: 0 });
            }
            self.schedule(id, now);
        }
    }

    /// Reads the times of an issue from its route. Those of a group come from the pipeline.
    pub(super) fn update_timing(&mut self, id: usize, event: &Event) {
        if let Event::Issue(issue) = event
            && !is_group(&issue.key)
        {
            self.entries[id].timing = self.subscription.route(&self.policy, issue).timing;
        }
    }
}

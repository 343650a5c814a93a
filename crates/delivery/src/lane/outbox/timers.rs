//! Passes the failed attempts and the recent sends of an outbox to its successor after a reload. The state has neither.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_event::EpisodeId;

use super::Outbox;
use super::entry::{Entry, Episode};
use super::rejections::Rejections;
use super::storm::Storm;
use crate::lane::Subject;

/// The failed attempts and the recent sends of an alert lane.
#[derive(Debug)]
pub struct LaneTimers {
    storm: Storm,
    failed: Vec<Failed>,
    rejections: Rejections,
}

/// An entry whose last attempt has failed or was rejected.
#[derive(Debug)]
struct Failed {
    id: usize,
    subject: Subject,
    failures: u32,
    /// The end of the wait after a rejection. After a failure, the reload ends the wait.
    not_before: Option<DateTime<Utc>>,
    rejected: Vec<Rejected>,
}

/// An episode whose last attempt was rejected.
#[derive(Debug)]
struct Rejected {
    id: EpisodeId,
    at: DateTime<Utc>,
    /// Its record is saved before an attempt, and so lacks that the service has never accepted it.
    is_seen: bool,
}

impl Outbox {
    pub(in crate::lane) fn timers(&self) -> LaneTimers {
        let failed = |(id, entry): (usize, &Entry)| {
            let rejected = |it: &Episode| {
                Some(Rejected {
                    id: it.id,
                    at: it.rejected_at?,
                    is_seen: it.delivered.is_seen || entry.in_flight.is_some(),
                })
            };
            let rejected: Vec<_> = entry.episodes.iter().filter_map(rejected).collect();
            let is_waiting = self.rejections.is_waiting(id);
            (entry.failures > 0 || is_waiting || !rejected.is_empty()).then(|| Failed {
                id,
                subject: entry.subject.clone(),
                failures: entry.failures,
                not_before: if is_waiting { entry.not_before } else { None },
                rejected,
            })
        };
        LaneTimers {
            storm: self.storm.sends(),
            failed: self.entries.iter().filter_map(failed).collect(),
            rejections: self.rejections.clone(),
        }
    }

    /// Continues the timers from `before` a reload. `step` is how far their clock was behind.
    pub(in crate::lane) fn resume(&mut self, mut before: LaneTimers, step: TimeDelta, now: DateTime<Utc>) {
        self.storm.resume(before.storm, step);
        for failed in before.failed {
            let Some(&id) = self.index.get(&failed.subject) else { continue };
            self.rejections.resume(id, &mut before.rejections, failed.id);
            let entry = &mut self.entries[id];
            (entry.failures, entry.not_before) = (failed.failures, failed.not_before.map(|at| at + step));
            for rejected in failed.rejected {
                if let Some(episode) = entry.episode_mut(rejected.id) {
                    (episode.rejected_at, episode.delivered.is_seen) = (Some(rejected.at + step), rejected.is_seen);
                }
            }
            self.report_progress(id);
            self.schedule(id, now);
        }
    }
}

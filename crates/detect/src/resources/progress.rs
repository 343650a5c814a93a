//! Saves the states of the resources, so that the time beyond a limit survives a restart.

use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tidegate_event::Resource;

use super::{FORGET_AFTER, Resources, State, Tracked};
use crate::cadence::Cadence;
use crate::clock::{NEXT_TICK, Pause};

/// A resource is not saved if its last measurement is older than this, in milliseconds. With frequent restarts, it would never
/// be silent for long enough to be forgotten.
const OLDEST: i64 = 6 * FORGET_AFTER;

#[derive(Serialize, Deserialize)]
struct Progress<R, T> {
    /// The settings that the states depend on, in any form.
    settings: String,
    resources: Vec<Saved<R, T>>,
}

#[derive(Serialize, Deserialize)]
struct Saved<R, T> {
    resource: R,
    last: i64,
    pause: Pause,
    #[serde(default)]
    cadence: Cadence,
    is_open: bool,
    state: T,
}

impl<T: State + Serialize + DeserializeOwned> Resources<T> {
    /// Returns the states as text; `None` if none has progress. `settings`: those that the states depend on.
    pub(crate) fn save_progress(&self, settings: &str) -> Option<String> {
        let oldest = self.tracker.now().map_or(i64::MIN, |now| now - OLDEST);
        let mut resources = Vec::new();
        for (resource, tracked) in self.tracker.iter().filter(|(_, tracked)| tracked.state.has_progress()) {
            let Some(last) = tracked.last.filter(|last| *last >= oldest) else { continue };
            let Tracked { pause, cadence, state, .. } = tracked;
            resources.push(Saved {
                resource,
                last,
                pause: *pause,
                cadence: *cadence,
                is_open: tracked.is_open(),
                state,
            });
        }
        if resources.is_empty() {
            return None;
        }
        serde_json::to_string(&Progress { settings: settings.to_owned(), resources }).ok()
    }

    /// Continues the saved states, unless `settings` have changed.
    pub(crate) fn restore_progress(&mut self, settings: &str, text: &str, pause: Duration) {
        let progress = serde_json::from_str::<Progress<Resource, T>>(text).ok();
        let Some(progress) = progress.filter(|progress| progress.settings == settings) else { return };
        for mut saved in progress.resources {
            // The issue has opened or closed after the save.
            if self.get(&saved.resource).is_some_and(Tracked::is_open) != saved.is_open {
                continue;
            }
            saved.pause.extend(pause);
            self.tracker.insert(saved.resource.clone(), Tracked { received_at: NEXT_TICK, ..Tracked::default() });
            self.tracker.update(&saved.resource, |tracked| {
                tracked.state.restore(saved.state);
                tracked.last = Some(saved.last);
                tracked.cadence = saved.cadence;
                // Without the pause, the next measurement follows missing data.
                tracked.pause = if saved.pause.is_too_long() { Pause::default() } else { saved.pause };
            });
        }
    }
}

//! Saves the states of the resources, so that the time beyond a limit and the time without data survive a restart.

use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tidegate_event::{Name, Resource};

use super::{Resources, State, Tracked};
use crate::cadence::Cadence;
use crate::clock::{NEXT_TICK, Pause, to_ms};

#[derive(Serialize, Deserialize)]
struct Progress<R, T> {
    /// The settings that the states depend on, in any form.
    settings: String,
    resources: Vec<Saved<R, T>>,
}

#[derive(Serialize, Deserialize)]
struct Saved<R, T> {
    resource: R,
    last: Option<i64>,
    /// Earlier versions did not save it.
    #[serde(default)]
    received_at: Option<i64>,
    pause: Pause,
    #[serde(default)]
    cadence: Cadence,
    is_open: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    was_listed: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unlisted: Option<Name>,
    /// `None` for an open issue without progress. Its silence still counts.
    state: Option<T>,
}

impl<T: State + Serialize + DeserializeOwned> Resources<T> {
    /// Returns the states as text; `None` if none has progress or an issue. `settings`: those that the states depend on.
    pub(crate) fn save_progress(&self, settings: &str) -> Option<String> {
        let mut resources = Vec::new();
        for (resource, tracked) in self.tracker.iter() {
            let state = (tracked.last.is_some() && tracked.state.has_progress()).then_some(&tracked.state);
            if state.is_some() || tracked.is_open() {
                resources.push(Saved {
                    resource,
                    last: tracked.last,
                    received_at: Some(tracked.received_at),
                    pause: tracked.pause,
                    cadence: tracked.cadence,
                    is_open: tracked.is_open(),
                    was_listed: tracked.was_listed,
                    unlisted: tracked.problem().unlisted.clone(),
                    state,
                });
            }
        }
        if resources.is_empty() {
            return None;
        }
        serde_json::to_string(&Progress { settings: settings.to_owned(), resources }).ok()
    }

    /// Continues the saved states, unless `settings` have changed. The next measurement shows how much of the pause counts.
    pub(crate) fn restore_progress(&mut self, settings: &str, text: &str, pause: Duration) {
        self.restore_with(settings, text, pause, |tracked, state, mut paused| {
            tracked.state.restore(state);
            paused.extend(pause);
            // Without the pause, the next measurement follows missing data.
            tracked.pause = if paused.is_too_long() { Pause::default() } else { paused };
        });
    }

    /// Continues the saved states of a detector that reads logs. It leaves out the whole pause at once, because the lines
    /// from that time arrive late and in any order.
    pub(crate) fn restore_unordered(&mut self, text: &str, pause: Duration) {
        self.restore_with("", text, pause, |tracked, mut state, _| {
            state.skip(to_ms(pause));
            tracked.state.restore(state);
        });
    }

    /// `restore` receives each saved state, and the earlier pauses since its last measurement.
    fn restore_with(
        &mut self,
        settings: &str,
        text: &str,
        pause: Duration,
        restore: impl Fn(&mut Tracked<T>, T, Pause),
    ) {
        let progress = serde_json::from_str::<Progress<Resource, T>>(text).ok();
        let Some(progress) = progress.filter(|progress| progress.settings == settings) else { return };
        for saved in progress.resources {
            // The issue has opened or closed after the save, or the ledger holds it back because its cause is open.
            if self.get(&saved.resource).is_some_and(Tracked::is_open) != saved.is_open && !T::IS_INDEPENDENT_OF_ISSUE {
                continue;
            }
            self.tracker.insert(saved.resource.clone(), Tracked::default());
            self.tracker.update(&saved.resource, |tracked| {
                tracked.received_at = saved.received_at.map_or(NEXT_TICK, |at| at.saturating_add(to_ms(pause)));
                (tracked.cadence, tracked.was_listed) = (saved.cadence, saved.was_listed);
                if saved.unlisted.is_some() {
                    tracked.problem_mut().unlisted = saved.unlisted;
                }
                if let Some(state) = saved.state {
                    tracked.last = saved.last;
                    restore(tracked, state, saved.pause);
                }
            });
        }
    }
}

/// Joins the progress of the two parts of a detector, as one line each.
pub(crate) fn join_progress(first: Option<String>, second: Option<String>) -> Option<String> {
    match second {
        Some(second) => Some(format!("{}\n{second}", first.unwrap_or_default())),
        None => first,
    }
}

/// Splits the result of [`join_progress`]. A part without progress is empty.
pub(crate) fn split_progress(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

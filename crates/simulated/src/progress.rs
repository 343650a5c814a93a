use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tidegate_event::Name;

use crate::cluster::{Inner, Position};

/// A part of the scenario.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Scene {
    /// Its start in simulated time.
    pub at: Duration,
    /// A short description without a full stop: `The disk of 127.0.0.1:40113 fills`.
    pub title: Name,
}

/// A position in the scenario.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Moment {
    /// The current scene.
    pub scene: Scene,
    /// The real time since the start, without suspensions. Never more than `total`.
    pub elapsed: Duration,
    /// The real duration of the scenario.
    pub total: Duration,
    /// The simulated time since the start.
    pub story: Duration,
}

/// The progress of the scenario, for a status line. Clones are cheap.
#[derive(Clone)]
pub struct Progress {
    pub(crate) cluster: Arc<Inner>,
}

impl Progress {
    /// Returns the current position; `None` before the source was opened for the first time.
    pub fn now(&self) -> Option<Moment> {
        let Position { started, elapsed: story } = *self.cluster.position();
        started?;
        let total = self.cluster.scale.to_real(self.cluster.story.duration());
        let elapsed = self.cluster.scale.to_real(story).min(total);
        let scene = self.cluster.story.scenes(&self.cluster.names).into_iter().rfind(|scene| scene.at <= story)?;
        Some(Moment { scene, elapsed, total, story })
    }
}

impl Moment {
    /// Returns whether the scenario has ended.
    pub fn is_over(&self) -> bool {
        self.elapsed >= self.total
    }
}

impl fmt::Debug for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Progress").field(&self.now()).finish()
    }
}

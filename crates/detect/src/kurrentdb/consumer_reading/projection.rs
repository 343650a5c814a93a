use super::ConsumerFigure;
use crate::kinds::metrics::{MISSED_WRITE, TRANSITION};

type Field = super::Field<ProjectionReading>;

/// The saved progress depends on the order and number of these fields.
pub(super) static FIELDS: [Field; 8] = [
    Field::new("kurrentdb.projection_events_processed_after_restart", Some("{event}"), |it| &mut it.processed),
    Field::new("kurrentdb.projection_progress", Some("1"), |it| &mut it.reported_progress)
        .with_figure(|it| Some(ConsumerFigure::Progress(it.progress()))),
    Field::new("kurrentdb.projection_running", None, |it| &mut it.running)
        .with_figure(|it| it.running.map(ConsumerFigure::Running)),
    Field::new(TRANSITION, None, |it| &mut it.transition),
    Field::new(MISSED_WRITE, None, |it| &mut it.missed_write),
    Field::new("kurrentdb.projection_position", Some("1"), |it| &mut it.position)
        .with_figure(|it| (it.progress() == Some(0.0)).then_some(ConsumerFigure::Progress(Some(0.0)))),
    Field::new("kurrentdb.projection_buffered_events", Some("{event}"), |it| &mut it.buffered),
    Field::new("kurrentdb.projection_pending_writes", Some("{event}"), |it| &mut it.pending_writes),
];

/// The values of a projection.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct ProjectionReading {
    /// The processed events. A new leader counts from 0.
    pub(crate) processed: Option<f64>,
    /// How far it has read.
    pub(crate) position: Option<f64>,
    /// It is negative until the server has computed it.
    pub(crate) reported_progress: Option<f64>,
    /// The events that it has emitted, but not written.
    pub(crate) pending_writes: Option<f64>,
    /// The events that it has read, but not processed.
    buffered: Option<f64>,
    running: Option<f64>,
    transition: Option<f64>,
    missed_write: Option<f64>,
}

impl ProjectionReading {
    /// Returns the share of the log that it has read, if the server measures it.
    pub(crate) fn progress(&self) -> Option<f64> {
        self.reported_progress.filter(|share| *share >= 0.0 && !self.never_reports_progress())
    }

    /// Projections of the engine V2 always report 0, and no position.
    pub(crate) fn never_reports_progress(&self) -> bool {
        self.reported_progress == Some(0.0) && self.position.is_none()
    }

    /// Returns the events that wait in it; `None` if the source has not read its statistics.
    pub(crate) fn backlog(&self) -> Option<f64> {
        self.buffered.into_iter().chain(self.pending_writes).reduce(|one, other| one + other)
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.running == Some(0.0)
    }

    /// See [`MISSED_WRITE`].
    pub(crate) fn has_missed_write(&self) -> bool {
        self.missed_write.is_some()
    }
}

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::stream::BoxStream;
use tidegate_event::{Cursor, Signal};

use crate::unnamed::Unnamed;
use crate::{Ack, MetricDemand, SourceError};

/// A batch of signals from a source.
///
/// A batch is complete once it is acknowledged. Otherwise the source sends the whole batch again, even if some of its
/// signals were processed; duplicates do no harm. Samples of one measurement share their time and their batch.
pub struct Intake {
    /// The signals, in order.
    pub signals: Vec<Signal>,
    /// The position of the source after this batch. It is stored with the signals, and passed to [`open`](Source::open)
    /// after a restart.
    pub cursor: Option<Cursor>,
    /// Completes once the signals are stored, or is dropped if they were not accepted. For logs and metrics with a
    /// cursor it can take up to 15 s, until an integration has received them. A source that waits for it is read
    /// only as fast as the integration delivers.
    pub ack: Ack,
}

impl Intake {
    /// Creates a batch without a cursor or acknowledgement.
    pub fn new(signals: Vec<Signal>) -> Self {
        Self { signals, cursor: None, ack: Ack::noop() }
    }

    /// Sets the cursor.
    pub fn with_cursor(mut self, cursor: Cursor) -> Self {
        self.cursor = Some(cursor);
        self
    }

    /// Sets the acknowledgement that the source waits for.
    pub fn with_ack(mut self, ack: Ack) -> Self {
        self.ack = ack;
        self
    }
}

impl fmt::Debug for Intake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Intake").field("signals", &self.signals).field("cursor", &self.cursor).finish_non_exhaustive()
    }
}

/// A source of signals, such as a database cluster, a log file or the local host.
///
/// Implement it with the attribute `#[tidegate::async_trait]`. The [overview](crate) has an example with a test.
///
/// # Signals
/// A [`Sample`](tidegate_event::Sample), a [`LogRecord`](tidegate_event::LogRecord) and a
/// [`Notification`](tidegate_event::Notification) become a [`Signal`] with `into()`. Send [`Signal::Gap`] if one
/// measurement fails. A source sends no issues: a detector finds them in the signals.
///
/// # Position
/// | the service | each [`Intake`] needs |
/// |---|---|
/// | can be read from a position, like a file or a table | [`with_cursor`](Intake::with_cursor), with the position after the batch |
/// | deletes confirmed messages, like a queue | [`with_ack`](Intake::with_ack); yield the intake, await the receiver of [`Ack::new`], then confirm |
/// | has only current values | neither |
///
/// A cursor survives a restart of the program only with a durable state, such as `RouterBuilder::with_state_dir`.
///
/// # Rules
/// - Wait inside the stream while there is no data, for example with `tokio::time::sleep`. The router has no poll interval,
///   and does not reopen a stream that has ended.
/// - Take the ID of a notification and the time of a sample from the data. After a crash, a batch can be read twice, and
///   the router recognises repetitions by them.
/// - Skip an invalid record, and advance the cursor. After an error, the source would start at that record again.
/// - Give each request a timeout. The router limits only [`open`](Self::open), to one minute.
/// - Do not block the thread; use `tokio::task::spawn_blocking`. The stream can be dropped at any await.
#[async_trait]
pub trait Source: Send + Sync {
    /// Returns the name of the source. It must be unique and stay the same after a restart, because the cursor is
    /// stored under it.
    fn name(&self) -> &str;

    /// Starts the source at `from`, or from the beginning without a cursor.
    ///
    /// If the stream returns an error, the router drops it, opens a `source-unavailable` issue, and starts the source
    /// again with backoff. A stream that ends without an error is finished. The router drops the stream to stop the
    /// source.
    ///
    /// # Errors
    /// If the source cannot start now. The router tries again with backoff, after at most a minute.
    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError>;

    /// Like [`open`](Self::open), but the source may skip the metrics that `demand` excludes. It must still send those that the
    /// router itself reads, such as the figures on the status page.
    ///
    /// Only a source with very many metrics needs it. A source that wraps another one should forward it.
    async fn open_with_demand(
        &self,
        from: Option<Cursor>,
        _demand: MetricDemand,
    ) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        self.open(from).await
    }

    /// Like [`open_with_demand`](Self::open_with_demand), with the position up to which the detectors have
    /// [read ahead](crate::LineUse::Detect).
    #[doc(hidden)]
    async fn open_at(
        &self,
        from: Option<Cursor>,
        _ahead: Option<Cursor>,
        demand: MetricDemand,
    ) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        self.open_with_demand(from, demand).await
    }

    /// Returns how often it polls, so that the router can report polls that its own machine delays.
    #[doc(hidden)]
    fn regular_polls(&self) -> PollIntervals {
        PollIntervals::default()
    }

    /// Returns the source if it has its default name.
    #[doc(hidden)]
    fn unnamed(&self) -> Option<&dyn Unnamed> {
        None
    }
}

/// The regular times between the intakes of a source. `None`: it has no such polls.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, Default)]
pub struct PollIntervals {
    /// For the intakes with a gossip round.
    pub gossip: Option<Duration>,
    /// For the other intakes.
    pub samples: Option<Duration>,
}

#[async_trait]
impl<T: Source + ?Sized> Source for Box<T> {
    fn name(&self) -> &str {
        (**self).name()
    }

    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        (**self).open(from).await
    }

    async fn open_with_demand(
        &self,
        from: Option<Cursor>,
        demand: MetricDemand,
    ) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        (**self).open_with_demand(from, demand).await
    }

    async fn open_at(
        &self,
        from: Option<Cursor>,
        ahead: Option<Cursor>,
        demand: MetricDemand,
    ) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        (**self).open_at(from, ahead, demand).await
    }

    fn regular_polls(&self) -> PollIntervals {
        (**self).regular_polls()
    }

    fn unnamed(&self) -> Option<&dyn Unnamed> {
        (**self).unnamed()
    }
}

#[async_trait]
impl<T: Source + ?Sized> Source for Arc<T> {
    fn name(&self) -> &str {
        (**self).name()
    }

    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        (**self).open(from).await
    }

    async fn open_with_demand(
        &self,
        from: Option<Cursor>,
        demand: MetricDemand,
    ) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        (**self).open_with_demand(from, demand).await
    }

    async fn open_at(
        &self,
        from: Option<Cursor>,
        ahead: Option<Cursor>,
        demand: MetricDemand,
    ) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        (**self).open_at(from, ahead, demand).await
    }

    fn regular_polls(&self) -> PollIntervals {
        (**self).regular_polls()
    }

    fn unnamed(&self) -> Option<&dyn Unnamed> {
        (**self).unnamed()
    }
}

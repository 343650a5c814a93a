use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use tidegate_event::{Cursor, LogLevel, LogRecord, Resource};
use tidegate_source::{Ack, AckReceiver, Inspection, Intake, Source, SourceError, SourceErrorKind};
use tokio::time::{Instant, sleep};

use crate::builder::Settings;
use crate::follow::{Batch, Follower, Now};
use crate::parser::End;
use crate::{Format, TailBuilder};

/// The most bytes of unacknowledged intakes, measured in the files or in memory.
const UNACKED_LIMIT: usize = 1024 * 1024;
/// After this many bytes of skipped lines, an empty intake updates the cursor.
const SKIPPED_LIMIT: usize = 8 * 1024 * 1024;
/// After this time without a new line, the files are checked every [`IDLE_INTERVAL`].
const IDLE_AFTER: Duration = Duration::from_secs(10);
const IDLE_INTERVAL: Duration = Duration::from_millis(500);
/// The time between two reports for the coverage.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// A source that follows log files and reads each line once. Cheap to clone.
#[derive(Clone)]
pub struct Tail {
    settings: Arc<Settings>,
}

impl Tail {
    /// Returns a builder with default settings. [A path](TailBuilder::with_path) is required.
    pub fn builder() -> TailBuilder {
        TailBuilder::new()
    }

    pub(crate) fn new(settings: Settings) -> Self {
        Self { settings: Arc::new(settings) }
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn settings(&self) -> Arc<Settings> {
        Arc::clone(&self.settings)
    }

    /// Returns the resource of the lines: the configured cluster and node.
    pub fn resource(&self) -> &Resource {
        &self.settings.resource
    }

    /// Returns the format of the lines.
    pub fn format(&self) -> &Format {
        &self.settings.format
    }

    /// Returns the level below which lines are skipped.
    pub fn min_level(&self) -> Option<LogLevel> {
        self.settings.min_level
    }

    /// Opens the files once. Returns the newest file of each log, or why the logs cannot be read.
    #[doc(hidden)]
    pub async fn inspect(&self) -> Result<Inspection, SourceError> {
        let mut reader = Reader::new(Arc::clone(&self.settings), Follower::new(Arc::clone(&self.settings), None));
        reader.read_batch().await?;
        Ok(reader.follower.as_ref().map(Follower::inspection).unwrap_or_default())
    }

    /// Parses a complete log as the source would. `at` is the time for lines without one.
    pub fn parse(&self, log: &[u8], at: DateTime<Utc>) -> Vec<LogRecord> {
        let mut parser = self.settings.parser();
        let mut records = Vec::new();
        let mut rest = log;
        while let Some(parsed) = parser.next(rest, End::Abandoned, at) {
            records.extend(parsed.record.into_iter().chain(parsed.others));
            rest = rest.get(parsed.bytes..).unwrap_or_default();
            if parsed.is_truncated {
                rest = memchr::memchr(b'\n', rest).and_then(|end| rest.get(end + 1..)).unwrap_or_default();
            }
        }
        records
    }
}

#[async_trait]
impl Source for Tail {
    fn name(&self) -> &str {
        &self.settings.name
    }

    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let follower = Follower::new(Arc::clone(&self.settings), from.as_ref());
        let mut reader = Reader::new(Arc::clone(&self.settings), follower);
        // Read the first batch now, so that opening fails if nothing is readable.
        reader.ready = Some(reader.read_batch().await?);
        let next = |state: Option<Reader>| async move {
            let mut reader = state?;
            match reader.next().await {
                Ok(intake) => Some((Ok(intake), Some(reader))),
                Err(error) => Some((Err(error), None)),
            }
        };
        Ok(stream::unfold(Some(reader), next).boxed())
    }
}

/// The state of an open source.
struct Reader {
    settings: Arc<Settings>,
    /// `None` while a batch is read.
    follower: Option<Follower>,
    /// The first batch.
    ready: Option<Batch>,
    /// The unacknowledged intakes and their sizes in bytes.
    unacked: VecDeque<(AckReceiver, usize)>,
    /// The bytes of skipped lines since the last intake.
    skipped: usize,
    /// Whether any cursor was sent. Until then, skipped lines would be read again after a restart.
    has_sent_cursor: bool,
    started: Instant,
    /// The time of the last new line.
    last_read: Instant,
    /// The time of the next report for the coverage, if the source sends them.
    next_report: Option<Instant>,
}

impl Reader {
    fn new(settings: Arc<Settings>, follower: Follower) -> Self {
        let now = Instant::now();
        Self {
            next_report: settings.reports_coverage.then_some(now),
            settings,
            follower: Some(follower),
            ready: None,
            unacked: VecDeque::new(),
            skipped: 0,
            has_sent_cursor: false,
            started: now,
            last_read: now,
        }
    }

    async fn next(&mut self) -> Result<Intake, SourceError> {
        loop {
            if let Some(report) = self.take_report() {
                return Ok(report);
            }
            self.wait_for_acks().await?;
            let batch = match self.ready.take() {
                Some(batch) => batch,
                None => self.read_batch().await?,
            };
            self.skipped += batch.bytes;
            let needs_cursor = batch.cursor.is_some() && (batch.bytes == 0 || !self.has_sent_cursor);
            if needs_cursor || !batch.signals.is_empty() || self.skipped >= SKIPPED_LIMIT {
                self.skipped = 0;
                self.has_sent_cursor |= batch.cursor.is_some();
                let (ack, taken) = Ack::for_logs();
                self.unacked.push_back((taken, batch.weight()));
                return Ok(Intake { signals: batch.signals, cursor: batch.cursor, ack });
            }
            if batch.bytes == 0 {
                self.pause().await;
            }
        }
    }

    fn take_report(&mut self) -> Option<Intake> {
        let now = Instant::now();
        *self.next_report.as_mut().filter(|due| **due <= now)? = now + REPORT_INTERVAL;
        Some(Intake::new(self.follower.as_mut()?.supplies(self.settings.clock.system_time())))
    }

    /// Reads a batch on a thread for blocking work.
    async fn read_batch(&mut self) -> Result<Batch, SourceError> {
        let failed = || SourceError::new(SourceErrorKind::Unreachable, "reading log files (a bug in tidegate)");
        let Some(mut follower) = self.follower.take() else { return Err(failed()) };
        let now = Now { at: self.settings.clock.system_time(), since_start: self.started.elapsed() };
        let read = tokio::task::spawn_blocking(move || {
            let batch = follower.read_batch(now);
            (follower, batch)
        });
        let (follower, batch) = read.await.map_err(|error| failed().with_source(error))?;
        self.follower = Some(follower);
        let batch = batch?;
        if batch.bytes > 0 {
            self.last_read = Instant::now();
        }
        Ok(batch)
    }

    /// Waits while too much is unacknowledged, so that a slow journal slows down the source.
    async fn wait_for_acks(&mut self) -> Result<(), SourceError> {
        while self.unacked.iter().map(|(_, bytes)| bytes).sum::<usize>() >= UNACKED_LIMIT {
            let Some((taken, _)) = self.unacked.front_mut() else { break };
            let context = "submitting log lines to the router";
            taken.await.map_err(|error| SourceError::new(SourceErrorKind::Unreachable, context).with_source(error))?;
            self.unacked.pop_front();
        }
        Ok(())
    }

    async fn pause(&mut self) {
        let interval = self.settings.interval;
        let is_idle = self.last_read.elapsed() >= IDLE_AFTER;
        let pause = if is_idle { interval.max(IDLE_INTERVAL.min(2 * interval)) } else { interval };
        sleep(if self.next_report.is_some() { pause.min(REPORT_INTERVAL) } else { pause }).await;
    }
}

impl fmt::Debug for Tail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Settings { name, path, .. } = &*self.settings;
        f.debug_struct("Tail").field("name", name).field("path", path).finish_non_exhaustive()
    }
}

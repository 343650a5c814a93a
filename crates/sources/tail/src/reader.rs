//! Turns the files of an open source into intakes.
//!
//! While a store fails, the stored position stays where it is, and a second pass reads ahead for the detectors. The first pass
//! then reads only for the store, until it has caught up.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use tidegate_event::internal::LossReport;
use tidegate_event::{Cursor, Event, Signal};
use tidegate_source::{Ack, AckReceiver, Inspection, Intake, LineUse, Progress, SourceError, SourceErrorKind};
use tokio::time::{Instant, sleep, timeout};

use crate::builder::Settings;
use crate::follow::{Batch, Follower, Now};

/// The most bytes of unacknowledged intakes, measured in the files or in memory.
const UNACKED_LIMIT: usize = 1024 * 1024;
/// After this many bytes of skipped lines, an empty intake updates the cursor.
const SKIPPED_LIMIT: usize = 8 * 1024 * 1024;
/// After this time without a new line, the files are checked every [`IDLE_INTERVAL`].
const IDLE_AFTER: Duration = Duration::from_secs(10);
const IDLE_INTERVAL: Duration = Duration::from_millis(500);
/// The time between two reports for the coverage.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// The state of an open source.
pub(crate) struct Reader {
    settings: Arc<Settings>,
    stored: Pass,
    /// The pass for the detectors, while they are ahead.
    ahead: Option<Pass>,
    /// The position after the last lines that were read for the store.
    cursor: Option<Cursor>,
    /// The first batch.
    ready: Option<Batch>,
    /// The unacknowledged intakes and their sizes in bytes.
    unacked: VecDeque<(AckReceiver, usize)>,
    /// The bytes of skipped lines since the last intake.
    skipped: usize,
    /// Whether any cursor was sent. Until then, skipped lines would be read again after a restart.
    has_sent_cursor: bool,
    /// The time of the last new line.
    last_read: Instant,
    /// The time of the next report for the coverage, if the source sends them.
    next_report: Option<Instant>,
}

/// One pass over the files.
struct Pass {
    /// `None` while a batch is read.
    follower: Option<Follower>,
    started: Instant,
    /// Whether the last read found nothing.
    is_at_end: bool,
    /// The lines and bytes that it has read since both passes had the same position; `None` if that was before the start.
    progress: Option<(usize, usize)>,
}

impl Pass {
    fn new(settings: &Arc<Settings>, from: Option<&Cursor>) -> Self {
        Self {
            follower: Some(Follower::new(Arc::clone(settings), from)),
            started: Instant::now(),
            is_at_end: false,
            progress: None,
        }
    }

    /// Reads a batch on a thread for blocking work.
    async fn read(&mut self, settings: &Settings) -> Result<Batch, SourceError> {
        let failed = || SourceError::new(SourceErrorKind::Unreachable, "reading log files (a bug in tidegate)");
        let Some(mut follower) = self.follower.take() else { return Err(failed()) };
        let now = Now { at: settings.clock.system_time(), since_start: self.started.elapsed() };
        let read = tokio::task::spawn_blocking(move || {
            let batch = follower.read_batch(now);
            (follower, batch)
        });
        let (follower, batch) = read.await.map_err(|error| failed().with_source(error))?;
        self.follower = Some(follower);
        self.is_at_end = batch.as_ref().is_ok_and(|batch| batch.bytes == 0);
        if let (Ok(batch), Some((lines, bytes))) = (&batch, &mut self.progress) {
            *lines += batch.signals.iter().filter(|signal| matches!(signal, Signal::Event(Event::Log(_)))).count();
            *bytes += batch.bytes;
        }
        batch
    }

    fn has_position_of(&self, other: &Self) -> bool {
        self.follower.as_ref().zip(other.follower.as_ref()).is_some_and(|(own, other)| own.has_position_of(other))
    }
}

impl Reader {
    /// Reads the first batch, so that opening fails if nothing is readable. `ahead`: the position of the detectors.
    pub(crate) async fn open(
        settings: &Arc<Settings>,
        from: Option<Cursor>,
        ahead: Option<Cursor>,
    ) -> Result<Self, SourceError> {
        let now = Instant::now();
        let mut stored = Pass::new(settings, from.as_ref());
        Ok(Self {
            settings: Arc::clone(settings),
            ready: Some(stored.read(settings).await?),
            stored,
            ahead: ahead.map(|cursor| Pass::new(settings, Some(&cursor))),
            cursor: from,
            unacked: VecDeque::new(),
            skipped: 0,
            has_sent_cursor: false,
            last_read: now,
            next_report: settings.reports_coverage.then_some(now),
        })
    }

    pub(crate) fn inspection(&self) -> Inspection {
        self.stored.follower.as_ref().map(Follower::inspection).unwrap_or_default()
    }

    pub(crate) async fn next(&mut self) -> Result<Intake, SourceError> {
        loop {
            if let Some(report) = self.take_report() {
                return Ok(report);
            }
            let is_delayed = self.wait_for_acks().await?;
            if is_delayed && self.ahead.is_none() {
                self.stored.progress = Some((0, 0));
                self.ahead = Some(Pass { progress: Some((0, 0)), ..Pass::new(&self.settings, self.cursor.as_ref()) });
                return Ok(self.intake(Batch { cursor: self.cursor.clone(), ..Batch::default() }, LineUse::Detect));
            }
            if let Some(intake) = self.read_ahead().await? {
                return Ok(intake);
            }
            if self.is_full() {
                if is_delayed {
                    self.pause().await;
                }
                continue;
            }
            let batch = match self.ready.take() {
                Some(batch) => batch,
                None => self.stored.read(&self.settings).await?,
            };
            self.note_read(&batch);
            self.cursor = batch.cursor.clone().or(self.cursor.take());
            self.skipped += batch.bytes;
            let needs_cursor = batch.cursor.is_some() && (batch.bytes == 0 || !self.has_sent_cursor);
            if needs_cursor || !batch.signals.is_empty() || self.skipped >= SKIPPED_LIMIT {
                self.skipped = 0;
                self.has_sent_cursor |= batch.cursor.is_some();
                return Ok(
                    self.intake(batch, if self.ahead.is_some() { LineUse::Store } else { LineUse::DetectAndStore })
                );
            }
            if batch.bytes == 0 {
                if let Some(ahead) = self.ahead.take_if(|ahead| !is_delayed && self.stored.has_position_of(ahead)) {
                    let signals = self.missed_lines(&ahead).into_iter().collect();
                    return Ok(self.intake(Batch { signals, ..Batch::default() }, LineUse::Detect));
                }
                self.pause().await;
            }
        }
    }

    /// Reports the lines that only the pass `ahead` has read. Their files were rotated away while the store failed.
    fn missed_lines(&mut self, ahead: &Pass) -> Option<Signal> {
        let ((lines, bytes), (stored_lines, stored_bytes)) = ahead.progress.zip(self.stored.progress.take())?;
        // The number of lines alone can differ, because a later pass joins more stack traces.
        let missed = lines.checked_sub(stored_lines).filter(|missed| *missed > 0 && bytes > stored_bytes)?;
        let (now, source) = (self.settings.clock.system_time(), &self.settings.name);
        let report = LossReport::Rotated { source: source.as_str().into(), id: format!("{source}/{now}").into() };
        report.to_sample(self.settings.resource.clone(), missed as u64, now).map(Signal::from)
    }

    /// Returns the next lines for the detectors; `None` if they are not ahead, or have seen all lines.
    async fn read_ahead(&mut self) -> Result<Option<Intake>, SourceError> {
        let Some(ahead) = &mut self.ahead else { return Ok(None) };
        let mut batch = ahead.read(&self.settings).await?;
        batch.cursor = batch
            .cursor
            .or_else(|| ahead.follower.as_ref().filter(|_| !batch.signals.is_empty()).map(Follower::cursor));
        self.note_read(&batch);
        Ok(batch.cursor.is_some().then(|| self.intake(batch, LineUse::Detect)))
    }

    fn intake(&mut self, batch: Batch, line_use: LineUse) -> Intake {
        let (ack, receiver) = Ack::durable(line_use);
        if line_use != LineUse::Detect {
            self.unacked.push_back((receiver, batch.weight()));
        }
        Intake { signals: batch.signals, cursor: batch.cursor, ack }
    }

    fn note_read(&mut self, batch: &Batch) {
        if batch.bytes > 0 {
            self.last_read = Instant::now();
        }
    }

    fn take_report(&mut self) -> Option<Intake> {
        let now = Instant::now();
        *self.next_report.as_mut().filter(|due| **due <= now)? = now + REPORT_INTERVAL;
        // A pass that has not searched yet has no files.
        let ahead = self.ahead.as_mut().and_then(|ahead| ahead.follower.as_mut()).filter(|ahead| ahead.has_searched());
        Some(Intake::new(ahead.or(self.stored.follower.as_mut())?.supplies(self.settings.clock.system_time())))
    }

    fn is_full(&self) -> bool {
        self.unacked.iter().map(|(_, bytes)| bytes).sum::<usize>() >= UNACKED_LIMIT
    }

    /// Waits while too much is unacknowledged, so that a slow store slows down the source. Returns whether a store fails.
    ///
    /// A pass for the detectors must not wait, so the wait then ends after the interval.
    async fn wait_for_acks(&mut self) -> Result<bool, SourceError> {
        let mut is_delayed = false;
        loop {
            let (is_full, is_last) = (self.is_full(), self.unacked.len() == 1);
            let Some((receiver, bytes)) = self.unacked.front_mut() else { return Ok(false) };
            let progress = match (is_full, self.ahead.as_ref().map(|ahead| ahead.is_at_end)) {
                (true, None) if !is_delayed => Some(receiver.progress().await),
                (true, Some(true)) => timeout(self.settings.interval, receiver.progress()).await.ok(),
                _ => receiver.progress().now_or_never(),
            };
            match progress {
                None => return Ok(is_delayed),
                Some(Ok(Progress::Delayed { has_room: false })) => return Ok(true),
                // The last one shows when the store works again.
                Some(Ok(Progress::Delayed { has_room: true })) if is_last => {
                    *bytes = 0;
                    return Ok(true);
                }
                Some(Ok(Progress::Delayed { has_room: true })) => is_delayed = true,
                Some(Ok(Progress::Stored)) => {}
                // Only a source that must wait needs its acknowledgements.
                Some(Err(_)) if !is_full => return Ok(false),
                Some(Err(error)) => {
                    return Err(SourceError::new(SourceErrorKind::Unreachable, "submitting log lines to the router")
                        .with_source(error));
                }
            }
            self.unacked.pop_front();
        }
    }

    async fn pause(&mut self) {
        let interval = self.settings.interval;
        let is_idle = self.last_read.elapsed() >= IDLE_AFTER;
        let pause = if is_idle { interval.max(IDLE_INTERVAL.min(2 * interval)) } else { interval };
        sleep(if self.next_report.is_some() { pause.min(REPORT_INTERVAL) } else { pause }).await;
    }
}

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use tidegate_base::Random;
use tidegate_event::{Cursor, Name};
use tidegate_source::{MetricDemand, Source, SourceError, SourceErrorKind};
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, timeout};

use crate::guard::guarded;
use crate::intake_queue::{Gone, Input, IntakeQueue};

/// The longest wait before a source is opened again.
const LONGEST: Duration = Duration::from_mins(1);
/// How long a source may take to open.
const OPENING: Duration = Duration::from_mins(1);
/// How long a source must be open until the backoff is reset. Otherwise, one that fails after each event would be opened
/// every second.
const STEADY: Duration = Duration::from_mins(1);

/// The positions at which a source is opened.
#[derive(Debug, Default)]
pub(crate) struct Resume {
    pub(crate) cursor: Option<Cursor>,
    /// The position of the detectors, if the source has read ahead for them.
    pub(crate) ahead: Option<Cursor>,
}

/// Keeps a source open and submits its intakes, until the source ends or the router stops. The source is closed while all
/// its resources are retired.
pub(crate) struct SourceTask {
    pub(crate) number: usize,
    pub(crate) name: Name,
    pub(crate) source: Arc<dyn Source>,
    pub(crate) queue: IntakeQueue,
    pub(crate) demand: MetricDemand,
    pub(crate) random: Random,
    /// Whether all its resources are retired.
    pub(crate) resting: watch::Receiver<bool>,
}

impl SourceTask {
    pub(crate) async fn run(mut self, mut from: Resume) {
        let mut failures: u32 = 0;
        // The engine keeps the other end.
        while self.resting.wait_for(|resting| !*resting).await.is_ok() {
            let flow = guarded("source", &self.name.clone(), self.flow(from, &mut failures)).await;
            // After a panic, the source is opened again.
            let Ok(error) = flow.unwrap_or_else(|panic| Ok(Some(unreachable(panic)))) else { return };
            let has_failed = error.is_some();
            let (resume, resumed) = oneshot::channel();
            if self.queue.send(Input::Closed { source: self.number, error, resume }).await.is_err() {
                return;
            }
            // The answer comes after all earlier intakes, so that no event is read twice.
            let Ok(next) = resumed.await else { return };
            from = next;
            failures = if has_failed { failures.saturating_add(1) } else { 0 };
            if has_failed {
                tokio::time::sleep(backoff(failures, &mut self.random)).await;
            }
        }
    }

    /// Opens the source and submits its intakes. Returns the error that closed it; `None` if its resources are retired.
    async fn flow(&mut self, from: Resume, failures: &mut u32) -> Result<Option<SourceError>, Gone> {
        let mut stream = match timeout(OPENING, self.source.open_at(from.cursor, from.ahead, self.demand.clone())).await
        {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => return Ok(Some(error)),
            Err(_) => {
                let context = format!("the source did not open within {} s", OPENING.as_secs());
                return Ok(Some(unreachable(context)));
            }
        };
        let opened_at = Instant::now();
        self.queue.send(Input::Up { source: self.number }).await?;
        loop {
            let item = tokio::select! {
                biased;
                resting = self.resting.wait_for(|resting| *resting) => return resting.map(|_| None).map_err(|_| Gone),
                item = stream.next() => item,
            };
            match item {
                Some(Ok(intake)) => self.queue.submit(Some(self.number), intake).await?,
                Some(Err(error)) => {
                    if opened_at.elapsed() >= STEADY {
                        *failures = 0;
                    }
                    return Ok(Some(error));
                }
                None => {
                    self.queue.send(Input::Ended { source: self.number }).await?;
                    return Err(Gone);
                }
            }
        }
    }
}

/// Returns the wait after this number of failures in a row.
pub(crate) fn backoff(failures: u32, random: &mut Random) -> Duration {
    let ceiling = Duration::from_secs(1 << failures.min(7).saturating_sub(1)).min(LONGEST);
    ceiling / 2 + random.duration(ceiling / 2)
}

fn unreachable(context: impl Into<String>) -> SourceError {
    SourceError::new(SourceErrorKind::Unreachable, context)
}

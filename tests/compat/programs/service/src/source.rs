//! A source for the deployment log, whose lines are `<number> ok` or `<number> failed`.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tidegate::base::Clock;
use tidegate::event::Cursor;
use tidegate::futures::stream::{self, BoxStream, StreamExt};
use tidegate::source::{Intake, SourceError, SourceErrorKind};
use tidegate::{Notification, Signal, Source, async_trait};

/// The kind of the notification for a failed deployment.
pub(crate) const FAILED: &str = "deployment-failed";
/// The kind of the notification for a successful deployment.
pub(crate) const SUCCEEDED: &str = "deployment-succeeded";

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Longer lines are split, so that a damaged file cannot fill the memory.
const MAX_LINE_BYTES: u64 = 1024;

/// A file that only grows, with a line for each deployment. The cursor is the offset of the next line.
#[derive(Clone)]
pub(crate) struct DeploymentLog {
    path: PathBuf,
    clock: Arc<dyn Clock>,
}

#[async_trait]
impl Source for DeploymentLog {
    fn name(&self) -> &'static str {
        "deployments"
    }

    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let offset: u64 = from.and_then(|cursor| cursor.as_str().parse().ok()).unwrap_or(0);
        let intakes = stream::try_unfold((self.clone(), offset), |(log, offset)| async move {
            let (line, next) = log.wait_for_line(offset).await?;
            let intake = Intake::new(log.parse(&line)).with_cursor(Cursor::new(next.to_string()));
            Ok(Some((intake, (log, next))))
        });
        Ok(intakes.boxed())
    }
}

impl DeploymentLog {
    pub(crate) fn new(path: PathBuf, clock: impl Clock + 'static) -> Self {
        Self { path, clock: Arc::new(clock) }
    }

    /// Returns the line at `offset` and the offset of the next one.
    async fn wait_for_line(&self, offset: u64) -> Result<(String, u64), SourceError> {
        loop {
            let path = self.path.clone();
            let read = tokio::task::spawn_blocking(move || read_line(&path, offset)).await;
            match read.unwrap_or_else(|error| Err(error.into())) {
                Ok(Some(line)) => return Ok(line),
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    let context = format!("cannot read {}", self.path.display());
                    return Err(SourceError::new(SourceErrorKind::Unreachable, context).with_source(error));
                }
                // The file is missing until the first deployment.
                Ok(None) | Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    fn parse(&self, line: &str) -> Vec<Signal> {
        let (number, kind, result) = match line.trim().split_once(' ') {
            Some((number, "ok")) => (number, SUCCEEDED, "succeeded"),
            Some((number, "failed")) => (number, FAILED, "failed"),
            // After an error, the router would open the source at the same line again.
            _ => {
                tracing::warn!("skipped the deployment {line:?}; expected `<number> ok` or `<number> failed`");
                return Vec::new();
            }
        };
        // The ID comes from the data, so the router recognises a line that is read twice.
        let id = format!("deployment-{number}");
        let notification = Notification::new(id, kind, format!("Deployment {number} {result}."), self.clock.now());
        vec![notification.with_resource(crate::programs::service::shop()).into()]
    }
}

/// Returns the line at `offset` and the offset of the next one, or `None` while the line is incomplete.
fn read_line(path: &Path, offset: u64) -> io::Result<Option<(String, u64)>> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(offset))?;
    let mut line = Vec::new();
    let length = BufReader::new(file.take(MAX_LINE_BYTES)).read_until(b'\n', &mut line)? as u64;
    let is_complete = line.ends_with(b"\n") || length == MAX_LINE_BYTES;
    Ok(is_complete.then(|| (String::from_utf8_lossy(&line).into_owned(), offset + length)))
}

#[cfg(test)]
mod tests {
    use tidegate_testkit::mock::MockClock;
    use tidegate_testkit::sample;

    use super::*;

    #[tokio::test]
    async fn resumes_after_an_invalid_line() -> Result<(), crate::programs::service::BoxError> {
        let file = tempfile::NamedTempFile::new()?;
        std::fs::write(&file, "invalid\n7 failed\n")?;
        let mut clock = MockClock::new();
        clock.expect_now().return_const(sample::at());
        let log = DeploymentLog::new(file.path().into(), clock);

        let first = log.open(None).await?.next().await.expect("an intake")?;
        let second = log.open(first.cursor).await?.next().await.expect("an intake")?;

        assert!(first.signals.is_empty());
        let failed = Notification::new("deployment-7", FAILED, "Deployment 7 failed.", sample::at());
        assert_eq!(second.signals, [Signal::from(failed.with_resource(crate::programs::service::shop()))]);
        Ok(())
    }

    #[test]
    fn waits_for_the_end_of_a_line() -> io::Result<()> {
        let file = tempfile::NamedTempFile::new()?;
        std::fs::write(&file, "7 fai")?;
        assert_eq!(read_line(file.path(), 0)?, None);
        Ok(())
    }
}

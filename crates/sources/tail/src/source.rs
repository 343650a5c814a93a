use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use tidegate_event::{Cursor, LogLevel, LogRecord, Resource};
use tidegate_source::unnamed::{Fit, Unnamed};
use tidegate_source::{Inspection, Intake, MetricDemand, Source, SourceError};

use crate::builder::Settings;
use crate::parser::End;
use crate::reader::Reader;
use crate::{Format, TailBuilder};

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
        Ok(Reader::open(&self.settings, None, None).await?.inspection())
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
        self.open_at(from, None, MetricDemand::default()).await
    }

    async fn open_at(
        &self,
        from: Option<Cursor>,
        ahead: Option<Cursor>,
        _: MetricDemand,
    ) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let reader = Reader::open(&self.settings, from, ahead).await?;
        let next = |state: Option<Reader>| async move {
            let mut reader = state?;
            match reader.next().await {
                Ok(intake) => Some((Ok(intake), Some(reader))),
                Err(error) => Some((Err(error), None)),
            }
        };
        Ok(stream::unfold(Some(reader), next).boxed())
    }

    fn unnamed(&self) -> Option<&dyn Unnamed> {
        self.settings.is_unnamed.then_some(self)
    }
}

impl Unnamed for Tail {
    fn cluster_name(&self) -> Option<&str> {
        self.settings.resource.cluster.as_deref()
    }

    fn fit(&self, cursor: &Cursor) -> Fit {
        crate::follow::fit(cursor, &self.settings)
    }
}

impl fmt::Debug for Tail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Settings { name, path, .. } = &*self.settings;
        f.debug_struct("Tail").field("name", name).field("path", path).finish_non_exhaustive()
    }
}

use std::ops::RangeInclusive;
use std::time::Duration;

use tidegate_aws::AwsConnection;
use tidegate_base::setting::{SettingError, SettingErrorKind};
use tidegate_event::EventKind;
use tidegate_sink::Profile;

use crate::pack::MAX_EVENTS;
use crate::payload::MAX_MESSAGE;
use crate::{CloudWatchLogs, CloudWatchLogsConfig, Oversize};

/// Frequent updates of issues would fill the log.
const UPDATE_INTERVAL: Duration = Duration::from_mins(1);
/// The largest batch in memory, in bytes: a few requests of 1 MiB.
const BATCH_BYTES: usize = 4 * 1024 * 1024;
/// The streams that are written at once by default. Alerts may need the same proxy, which often allows only 100 connections.
const STREAMS: usize = 50;
/// The valid numbers of streams.
const STREAM_RANGE: RangeInclusive<usize> = 1..=128;

/// Builds a [`CloudWatchLogs`] sink in code, from a [`CloudWatchLogsConfig`]. Defaults are listed there.
#[derive(Debug, Clone)]
pub struct CloudWatchLogsBuilder {
    pub(crate) aws: AwsConnection,
    pub(crate) config: CloudWatchLogsConfig,
    pub(crate) streams: usize,
    pub(crate) concurrency: Option<u16>,
    pub(crate) event_bytes: usize,
}

impl CloudWatchLogsBuilder {
    pub(crate) fn new(aws: AwsConnection, config: CloudWatchLogsConfig) -> Self {
        Self { aws, config, streams: STREAMS, concurrency: None, event_bytes: MAX_MESSAGE }
    }

    /// Limits the requests of all deliveries together.
    pub(crate) fn with_concurrency(self, concurrency: Option<u16>) -> Self {
        let streams = concurrency.map_or(self.streams, |requests| usize::from(requests).clamp(1, *STREAM_RANGE.end()));
        Self { streams, concurrency, ..self }
    }

    /// Creates the log group if it is missing. It has no retention, so it keeps events until you set one. Without this
    /// setting, a missing group pauses the sink. Log streams are always created.
    pub fn with_create_group(mut self) -> Self {
        self.config.create_group = true;
        self
    }

    /// Sets the treatment of log lines that are too large for the service.
    pub fn with_oversize(mut self, oversize: Oversize) -> Self {
        self.config.oversize = Some(oversize);
        self
    }

    /// Sets the shortest time between two updates of one issue.
    pub fn with_update_interval(mut self, interval: Duration) -> Self {
        self.config.update_interval = Some(interval);
        self
    }

    /// Sets the most log streams that are written at the same time, 1 to 128. Default: 50. Each stream gets one request at
    /// a time.
    pub fn with_streams(mut self, streams: usize) -> Self {
        self.streams = streams;
        self
    }

    /// Sets the size from which log lines are too large: 1,024 to 1,048,550 bytes. Default: 1,048,550.
    pub fn with_event_bytes(mut self, bytes: usize) -> Self {
        self.event_bytes = bytes;
        self
    }

    /// Builds the sink. It sends nothing before its first use.
    ///
    /// # Errors
    /// [`Invalid`](SettingErrorKind::Invalid) if the name of the log group or a number is.
    pub fn build(self) -> Result<CloudWatchLogs, SettingError> {
        let group = self.config.group()?;
        for (key, value, range) in
            [("streams", self.streams, STREAM_RANGE), ("event_bytes", self.event_bytes, 1_024..=MAX_MESSAGE)]
        {
            if !range.contains(&value) {
                let message = format!("`{key}` is {value}; it must be {} to {}", range.start(), range.end());
                return Err(SettingError::new(SettingErrorKind::Invalid, key, message));
            }
        }
        let profile = Profile::new(format!("cloudwatch-logs:{}:{group}", self.aws.place()))
            .for_log_service()
            .with_kinds([EventKind::Issue, EventKind::Notification, EventKind::Log].into())
            .with_batch(MAX_EVENTS)
            .with_batch_bytes(BATCH_BYTES)
            .with_exact_rejections()
            .with_strict_order()
            .with_update_interval(self.config.update_interval.unwrap_or(UPDATE_INTERVAL));
        Ok(CloudWatchLogs::new(profile, group, self))
    }
}

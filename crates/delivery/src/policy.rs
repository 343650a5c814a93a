use std::time::Duration;

/// Delivery settings of an integration.
///
/// | setting | default | meaning |
/// |---|---|---|
/// | `update_interval` | from the sink | minimum time between two updates of an issue |
/// | `group_wait` | 0 | delay of the first message about an alert with labels or a group |
/// | `linger` | from the sink | how long a batch of logs or metrics waits for more |
/// | `backoff` | about 1 s for 30 s, then up to 30 s | the wait after a failure; see [`with_backoff`](Self::with_backoff) |
/// | `delivery_timeout` | 2 min | time limit for one call of the sink |
/// | `max_age` | 24 h | how long metrics are retried; logs have no age limit by default |
/// | `window_bytes` | 64 MiB | memory for waiting issues and notifications |
/// | `new_issues_per_minute` | no limit | further new issues are listed in one issue |
/// | `buffer_bytes` | 8 MiB | memory for waiting logs and metrics |
#[derive(Debug, Clone, PartialEq)]
pub struct Policy {
    pub(crate) update_interval: Option<Duration>,
    pub(crate) group_wait: Duration,
    pub(crate) linger: Option<Duration>,
    pub(crate) backoff: (Duration, Duration),
    pub(crate) has_quick_retries: bool,
    pub(crate) delivery_timeout: Duration,
    pub(crate) max_age: Duration,
    /// Whether `max_age` applies to log lines too.
    pub(crate) limits_lines: bool,
    pub(crate) window_bytes: usize,
    pub(crate) buffer_bytes: usize,
    pub(crate) new_issues_per_minute: Option<usize>,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            update_interval: None,
            group_wait: Duration::ZERO,
            linger: None,
            backoff: (Duration::from_secs(1), Duration::from_secs(30)),
            has_quick_retries: true,
            delivery_timeout: Duration::from_mins(2),
            max_age: Duration::from_hours(24),
            limits_lines: false,
            window_bytes: 64 * 1024 * 1024,
            buffer_bytes: 8 * 1024 * 1024,
            new_issues_per_minute: None,
        }
    }
}

impl Policy {
    /// Creates the default policy.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the minimum time between two updates of an issue. Default: from the sink's profile.
    pub fn with_update_interval(mut self, interval: Duration) -> Self {
        self.update_interval = Some(interval);
        self
    }

    /// Delays the first message about a group or an alert with labels, so that related alerts can arrive. Default: 0.
    pub fn with_group_wait(mut self, wait: Duration) -> Self {
        self.group_wait = wait;
        self
    }

    /// Sets how long a batch of logs or metrics waits for more. Default: from the sink's profile.
    pub fn with_linger(mut self, linger: Duration) -> Self {
        self.linger = Some(linger);
        self
    }

    /// Sets the limits of the wait after a failure. The wait is random, up to a limit that doubles from `first` to
    /// `longest`. A longer wait requested by the service is respected, up to 24 hours.
    ///
    /// By default, the limits are 1 s and 30 s, and the router retries about once a second during the first 30 s of an
    /// outage. It makes no such quick retries if the service throttles, or if they could repeat an alert at a service
    /// without [deduplication](tidegate_sink::Profile::with_deduplication). This function turns them off.
    pub fn with_backoff(mut self, first: Duration, longest: Duration) -> Self {
        self.backoff = (first, longest.max(first));
        self.has_quick_retries = false;
        self
    }

    /// Sets the time limit for one call of the sink. After it, the delivery counts as possibly applied. Sinks have
    /// shorter timeouts of their own; this one is for sinks that hang.
    pub fn with_delivery_timeout(mut self, timeout: Duration) -> Self {
        self.delivery_timeout = timeout;
        self
    }

    /// Returns the time limit for one call of the sink.
    pub fn delivery_timeout(&self) -> Duration {
        self.delivery_timeout
    }

    /// Sets how long logs and metrics are retried. Older ones are dropped and counted. By default, metrics are retried for
    /// 24 hours, and logs until the store is full.
    pub fn with_max_age(mut self, age: Duration) -> Self {
        (self.max_age, self.limits_lines) = (age, true);
        self
    }

    /// Limits the memory for waiting issues and notifications. Above the limit, episodes that closed before they were
    /// sent are dropped and counted, and then the oldest notifications become dead letters. Open issues always stay.
    pub fn with_window_bytes(mut self, bytes: usize) -> Self {
        self.window_bytes = bytes;
        self
    }

    /// Limits how many new issues are sent per minute, for services that people read. The least severe ones beyond the
    /// limit are listed in one issue of the kind [`ISSUE_DIGEST`](crate::ISSUE_DIGEST) instead. Alerts with labels are
    /// not limited.
    pub fn with_new_issues_per_minute(mut self, issues: usize) -> Self {
        self.new_issues_per_minute = Some(issues);
        self
    }

    /// Limits the memory for waiting logs and metrics. At the limit, the lane stops reading.
    pub fn with_buffer_bytes(mut self, bytes: usize) -> Self {
        self.buffer_bytes = bytes;
        self
    }
}

#[cfg(test)]
mod tests;

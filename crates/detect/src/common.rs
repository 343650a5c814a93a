//! The settings that all builders have.

use std::time::Duration;

use tidegate_event::Severity;

use crate::clock::to_ms;
use crate::figure::duration;
use crate::remedy::Remedy;
use crate::{DetectError, DetectErrorKind};

/// The common settings. `S` and `R` are options if the default severity or remedy depends on the fault.
#[derive(Debug, Clone)]
pub(crate) struct Common<S = Severity, R = Remedy> {
    pub(crate) severity: S,
    pub(crate) remedy: R,
    pub(crate) stale_after: Duration,
    pub(crate) source_interval: Option<Duration>,
}

impl<S, R> Common<S, R> {
    pub(crate) fn new(severity: S, remedy: R, stale_after: Duration) -> Self {
        Self { severity, remedy, stale_after, source_interval: None }
    }

    /// Checks that `stale_after` tolerates two failed measurements.
    pub(crate) fn check(&self) -> Result<(), DetectError> {
        if to_ms(self.stale_after) == 0 {
            let context = "stale_after is 0; it must be at least three times the source's interval".to_owned();
            return Err(DetectError::new(DetectErrorKind::Missing, context));
        }
        match self.source_interval {
            Some(interval) if self.stale_after < interval.saturating_mul(3) => {
                let stale_after = duration(self.stale_after);
                let least = duration(interval.saturating_mul(3));
                let context = format!(
                    "stale_after is {stale_after}; it must be at least {least}, three times the source's interval of {}",
                    duration(interval)
                );
                Err(DetectError::new(DetectErrorKind::Contradiction, context))
            }
            _ => Ok(()),
        }
    }
}

/// Adds the methods for the [`Common`] settings in a field of a builder. The texts are the defaults, for the documentation.
macro_rules! common_settings {
    ($($field:ident).+, severity = $severity:literal, stale_after = $stale_after:literal) => {
        #[doc = concat!("Sets the severity. Default: ", $severity, ".")]
        pub fn with_severity(mut self, severity: tidegate_event::Severity) -> Self {
            self.$($field).+.severity = severity.into();
            self
        }

        /// Sets the recommended action, as a sentence.
        pub fn with_remedy(mut self, remedy: impl Into<tidegate_event::Name>) -> Self {
            let remedy: tidegate_event::Name = remedy.into();
            self.$($field).+.remedy = remedy.into();
            self
        }

        #[doc = concat!("Sets after how long without data the state is unknown. Default: ", $stale_after, ".")]
        ///
        /// The detector waits for one and a half of the source's usual intervals if that is longer.
        pub fn with_stale_after(mut self, stale_after: std::time::Duration) -> Self {
            self.$($field).+.stale_after = stale_after;
            self
        }

        /// Sets the polling interval of the source. [`build`](Self::build) then checks that `stale_after` is at least three
        /// times as long.
        pub fn with_source_interval(mut self, interval: std::time::Duration) -> Self {
            self.$($field).+.source_interval = Some(interval);
            self
        }

        /// Returns after how long without data the state is unknown.
        pub fn stale_after(&self) -> std::time::Duration {
            self.$($field).+.stale_after
        }
    };
}
pub(crate) use common_settings;

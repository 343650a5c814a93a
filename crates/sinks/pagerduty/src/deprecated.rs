//! Former names.

use tidegate_base::Secret;
use tidegate_base::setting::{SettingError, SettingErrorKind};

use crate::{PagerDuty, PagerDutyBuilder, PagerDutyConfig, PagerDutySink};

/// The former name of [`SettingError`].
#[deprecated(since = "0.1.0", note = "use `tidegate_base::setting::SettingError`")]
pub type PagerDutyError = SettingError;

/// The former name of [`SettingErrorKind`].
#[deprecated(since = "0.1.0", note = "use `tidegate_base::setting::SettingErrorKind`")]
pub type PagerDutyErrorKind = SettingErrorKind;

impl<T> PagerDutyBuilder<T> {
    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`build`](Self::build).
    #[deprecated(since = "0.1.0", note = "use `PagerDutySink::builder()` and `build()`")]
    pub fn build_sink(self) -> Result<PagerDutySink, SettingError> {
        self.sink()
    }
}

impl PagerDuty {
    /// Returns a builder for a sink that sends to the integration with `routing_key`.
    #[deprecated(since = "0.1.0", note = "use `PagerDutySink::builder()`, whose `build()` returns the sink")]
    pub fn builder(routing_key: Secret) -> PagerDutyBuilder {
        PagerDutyBuilder::for_dialect().with_routing_key(routing_key)
    }
}

impl PagerDutyConfig {
    /// Returns a builder with these settings.
    ///
    /// # Errors
    /// [`Missing`](SettingErrorKind::Missing) if there is no routing key.
    #[deprecated(since = "0.1.0", note = "use `PagerDutySink::builder().with_config(config)`")]
    pub fn builder(self) -> Result<PagerDutyBuilder, SettingError> {
        self.check()?;
        Ok(PagerDutyBuilder::for_dialect().with_config(self))
    }
}

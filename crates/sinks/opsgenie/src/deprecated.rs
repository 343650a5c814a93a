//! Former names.

use tidegate_base::Secret;
use tidegate_base::setting::{SettingError, SettingErrorKind};

use crate::{Opsgenie, OpsgenieBuilder, OpsgenieConfig, OpsgenieSink};

/// The former name of [`SettingError`].
#[deprecated(since = "0.1.0", note = "use `tidegate_base::setting::SettingError`")]
pub type OpsgenieError = SettingError;

/// The former name of [`SettingErrorKind`].
#[deprecated(since = "0.1.0", note = "use `tidegate_base::setting::SettingErrorKind`")]
pub type OpsgenieErrorKind = SettingErrorKind;

impl<T> OpsgenieBuilder<T> {
    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`build`](Self::build).
    #[deprecated(since = "0.1.0", note = "use `OpsgenieSink::builder()` and `build()`")]
    pub fn build_sink(self) -> Result<OpsgenieSink, SettingError> {
        self.sink()
    }
}

impl Opsgenie {
    /// Returns a builder for a sink that uses the `key` of an API integration.
    #[deprecated(since = "0.1.0", note = "use `OpsgenieSink::builder()`, whose `build()` returns the sink")]
    pub fn builder(key: Secret) -> OpsgenieBuilder {
        OpsgenieBuilder::for_dialect().with_api_key(key)
    }
}

impl OpsgenieConfig {
    /// Returns a builder with these settings.
    ///
    /// # Errors
    /// [`Missing`](SettingErrorKind::Missing) without a key. [`Invalid`](SettingErrorKind::Invalid) for an unknown
    /// flavor or region.
    #[deprecated(since = "0.1.0", note = "use `OpsgenieSink::builder().with_config(config)`")]
    pub fn builder(self) -> Result<OpsgenieBuilder, SettingError> {
        self.check()?;
        Ok(OpsgenieBuilder::for_dialect().with_config(self))
    }
}

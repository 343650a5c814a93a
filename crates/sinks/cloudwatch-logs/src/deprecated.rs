//! Former names.

use tidegate_base::setting::{SettingError, SettingErrorKind};

/// The former name of [`SettingError`].
#[deprecated(since = "0.1.0", note = "use `tidegate_base::setting::SettingError`")]
pub type CloudWatchLogsError = SettingError;

/// The former name of [`SettingErrorKind`].
#[deprecated(since = "0.1.0", note = "use `tidegate_base::setting::SettingErrorKind`")]
pub type CloudWatchLogsErrorKind = SettingErrorKind;

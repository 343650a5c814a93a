//! Reports the errors of builders with settings.

use std::error::Error;

use tidegate_base::error::describe;
use tidegate_base::setting::{SettingError, SettingErrorKind};

use crate::{Refused, Section};

/// Reports an invalid setting at its key, and a missing one at the header of the section.
pub(crate) fn refuse_setting(section: &Section<'_>, error: &SettingError) -> Refused {
    if error.kind() == SettingErrorKind::Missing {
        return section.refuse_without(Some(error.key()), &describe(error));
    }
    refuse(section, error, Some(error.key()))
}

/// Reports an error with its cause, at `key` or at the header of the section.
pub(crate) fn refuse(section: &Section<'_>, error: &dyn Error, key: Option<&str>) -> Refused {
    let reason = describe(error);
    match key {
        Some(key) => section.refuse_at(key, reason),
        None => section.refuse(reason),
    }
}

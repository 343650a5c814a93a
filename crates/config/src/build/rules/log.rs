//! The keys of a rule on logs.

use tidegate_detect::Detector;
use tidegate_rules::RuleAlert;

use crate::{Refused, Section};

/// The keys that select log lines.
pub(super) const KEYS: [&str; 3] = ["log", "level", "fields"];

/// Parses the section, sets its rule in words and returns the detector.
pub(super) fn build(section: &Section<'_>, _alert: RuleAlert) -> Result<Box<dyn Detector>, Refused> {
    Err(section.refuse("rules on logs are not supported yet"))
}

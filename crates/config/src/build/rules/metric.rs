//! The keys of a rule on a metric.

use tidegate_detect::Detector;
use tidegate_rules::RuleAlert;

use crate::{Refused, Section};

/// Parses the section, sets its rule in words and returns the detector.
pub(super) fn build(section: &Section<'_>, _alert: RuleAlert) -> Result<Box<dyn Detector>, Refused> {
    Err(section.refuse("rules on metrics are not supported yet"))
}

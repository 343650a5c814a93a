//! `[[rule]]`: your own rules on metrics and logs.

use super::Builder;
use super::named::NamedDetectors;
use crate::section::Intervals;
use crate::{ConfiguredSource, Section};

#[cfg(feature = "rules")]
pub(super) mod alert;
#[cfg(feature = "rules")]
mod log;
#[cfg(feature = "rules")]
mod metric;
#[cfg(feature = "rules")]
mod unmatched;

/// The keys of every `[[rule]]`.
const RULE: &[&str] = &["name", "severity", "summary", "remedy", "labels"];

impl Builder<'_> {
    pub(super) fn rules(&self, sources: &[ConfiguredSource], intervals: Intervals, named: &mut NamedDetectors) {
        for node in self.tables("rule").into_iter().take_while(|_| !self.report.is_full()) {
            let mut section = self.named_section("rule", node, RULE, named);
            section.intervals = intervals;
            #[cfg(all(feature = "rules", feature = "source-kurrentdb"))]
            metric::check_sources(&section, sources);
            #[cfg(feature = "rules")]
            unmatched::warn(&section, sources, self.root.get("check").is_some());
            rule(&section, sources, named);
        }
    }
}

#[cfg(feature = "rules")]
fn rule(section: &Section<'_>, sources: &[ConfiguredSource], named: &mut NamedDetectors) {
    let alert = alert::read(section, tidegate_event::Severity::Warning);
    let log_key = log::KEYS.into_iter().find(|key| section.has(key));
    let detector = match (section.has("metric") || section.has("rate"), log_key) {
        (true, None) => metric::build(section, alert),
        (false, Some(_)) => log::build(section, alert, sources),
        (true, Some(key)) => {
            let message = format!("`{key}` is for rules on logs, but this rule is on a metric; remove one of them");
            Err(section.refuse(message))
        }
        (false, None) => Err(section.refuse("a rule needs `metric` or `rate`, or one of `log`, `level` and `fields`")),
    };
    if let Ok(detector) = detector {
        named.add(section, detector, None);
    }
}

#[cfg(not(feature = "rules"))]
fn rule(section: &Section<'_>, _: &[ConfiguredSource], _: &mut NamedDetectors) {
    section.refuse("this program does not support [[rule]]; build it with the feature `rules`");
}

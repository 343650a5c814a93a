//! The keys `severity`, `summary`, `remedy` and `labels` of rules and checks.

use std::collections::BTreeMap;

use tidegate_event::Severity;
use tidegate_rules::{RuleAlert, RuleError};

use crate::report::Problem;
use crate::{ConfigErrorKind, Section};

/// Reads the keys and records their errors. `severity` is the default.
pub(in crate::build) fn read(section: &Section<'_>, severity: Severity) -> RuleAlert {
    let mut alert = RuleAlert::new(section.name()).with_severity(section.common("severity").unwrap_or(severity));
    let mut set = |key: &str, change: &dyn Fn(RuleAlert) -> Result<RuleAlert, RuleError>| match change(alert.clone()) {
        Ok(changed) => alert = changed,
        Err(error) => {
            section.refuse_at(key, error);
        }
    };
    if let Some(template) = section.common::<String>("summary") {
        set("summary", &|alert| alert.with_summary(&template));
    }
    if let Some(template) = section.common::<String>("remedy") {
        set("remedy", &|alert| alert.with_remedy(&template));
    }
    if let Some(labels) = section.common::<BTreeMap<String, String>>("labels") {
        set("labels", &|alert| alert.with_labels(labels.clone().into_iter().collect()));
    }
    for key in ["summary", "remedy"] {
        for variable in alert.missing_variables(key) {
            let message = format!(
                "`{variable}` is not available in `{key}`, which is rendered before the issue opens; use it in \
                 `text.{key}` of an integration ({})",
                section.label
            );
            section.report.warn(Problem::new(ConfigErrorKind::InvalidValue, section.span_of(key), message));
        }
    }
    alert.with_external_url(&section.external_url)
}

//! The secrets and files that cannot be read, and that a program can start without.
//!
//! A component reads its secrets at each use, so it is built as usual and fails until they are readable.

use std::path::{Path, PathBuf};

use tidegate_base::error::describe;
use tidegate_base::{Secret, renewal};
use tidegate_sink::{SinkError, SinkErrorKind};

use crate::redact::redact;
use crate::report::{Problem, Report};
use crate::{ConfigErrorKind, PathConfig, Refused, Section};

const CA_FILE: &str = "ca_file";
/// The types whose `ca_file` adds to the authorities of the machine. Another type might trust more servers without it.
const WITH_EXTRA_AUTHORITIES: [&str; 7] = ["check", "email", "kurrentdb", "otlp", "prometheus", "tidegate", "webhook"];
/// The sinks with a secret that only their listener needs, and its key.
const LISTENER_SECRETS: [(&str, &str); 2] = [("pagerduty", "api_key"), ("slack", "app_token")];

/// A setting whose secret or file cannot be read.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadableSetting {
    /// The section in words: ``integration `ops` ``.
    pub section: String,
    pub key: String,
    pub cause: String,
    origin: Origin,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Origin {
    Secret(Secret),
    File(PathBuf),
}

impl UnreadableSetting {
    pub(crate) fn new(section: &str, key: &str, cause: &str, origin: Origin) -> Self {
        Self { section: section.to_owned(), key: key.to_owned(), cause: redact(cause), origin }
    }

    /// Returns the key and its section in words.
    pub fn name(&self) -> String {
        format!("`{}` of {}", self.key, self.section)
    }

    /// Returns whether it is a secret. A running component keeps the last valid content of other files.
    pub fn is_secret(&self) -> bool {
        matches!(self.origin, Origin::Secret(_))
    }

    /// Returns whether both are the same setting with the same file or variable. Their causes may differ.
    pub fn is_same(&self, other: &Self) -> bool {
        self.name() == other.name() && self.origin == other.origin
    }

    /// Returns whether it can be read now.
    pub fn has_recovered(&self) -> bool {
        match &self.origin {
            Origin::Secret(secret) => secret.reveal().is_ok(),
            Origin::File(path) => renewal::read(path).is_ok(),
        }
    }
}

/// Hides an unreadable `ca_file` from the factory. Connections that need its authorities then fail.
pub(crate) fn skip_ca_file(section: &mut Section<'_>) {
    if !section.has(CA_FILE) || !WITH_EXTRA_AUTHORITIES.contains(&section.kind()) {
        return;
    }
    // The factory reports an invalid value.
    let ignored = Report::new(section.report.document);
    let path = Section::new(&ignored, section.node, &[], "").common::<PathConfig>(CA_FILE);
    let Some(path) = path.map(PathBuf::from) else { return };
    if warn_if_empty(section, &path) || !section.report.allows_unreadable {
        return;
    }
    let Err(error) = renewal::read(&path) else { return };
    let cause = format!("cannot read {}: {}", path.display(), describe(&error));
    let setting = UnreadableSetting::new(&section.label, CA_FILE, &cause, Origin::File(path));
    section.report.add_unreadable(section.span_of(CA_FILE), setting);
    section.common.push(CA_FILE);
}

/// Returns whether a `ca_file` is empty, and records a warning then.
pub(crate) fn warn_if_empty(section: &Section<'_>, path: &Path) -> bool {
    let is_empty = path.metadata().is_ok_and(|file| file.is_file() && file.len() == 0);
    if is_empty {
        let message = format!(
            "`ca_file` {} is empty; add the CA certificate, or remove the key ({})",
            path.display(),
            section.label
        );
        section.report.warn(Problem::new(ConfigErrorKind::InvalidValue, section.span_of(CA_FILE), message));
    }
    is_empty
}

/// Records an error for each unreadable setting of a section.
pub(crate) fn refuse(section: &Section<'_>) -> Result<(), Refused> {
    let mut result = Ok(());
    for setting in of_section(section) {
        let message = format!("{} is required: {}", setting.name(), setting.cause);
        let problem = Problem::new(ConfigErrorKind::Secret, section.span_of(&setting.key), message);
        let help = "restore the file, or set the variable".to_owned();
        result = Err(section.report.record(problem.with_help(help)));
    }
    result
}

/// Returns the error of a sink that lacks a secret for its deliveries. Without its `ca_file`, it may still work.
pub(crate) fn delivery_error(section: &Section<'_>) -> Option<SinkError> {
    let UnreadableSetting { key, cause, .. } =
        for_deliveries(section).into_iter().find(UnreadableSetting::is_secret)?;
    Some(SinkError::new(SinkErrorKind::Unauthorized, format!("`{key}` is unusable: {cause}")))
}

/// Returns whether the sink of a section has all secrets and files for its deliveries.
pub(crate) fn can_send(section: &Section<'_>) -> bool {
    for_deliveries(section).is_empty()
}

fn for_deliveries(section: &Section<'_>) -> Vec<UnreadableSetting> {
    let mut settings = of_section(section);
    settings.retain(|setting| !LISTENER_SECRETS.contains(&(section.kind(), setting.key.as_str())));
    settings
}

fn of_section(section: &Section<'_>) -> Vec<UnreadableSetting> {
    let all = section.report.unreadable.borrow();
    all.iter().filter(|setting| setting.section == section.label).cloned().collect()
}

//! The detectors that read log lines.

use serde::Deserialize;
use tidegate_detect::{LogTruncation, NodeFatal, PluginFailure, ScavengeFailed, StorageErrors};
use tidegate_event::Severity;

use super::describe::duration;
use crate::{DurationConfig, Refused, Section};

#[derive(Deserialize)]
pub(super) struct AlertKeys {
    pub(super) severity: Option<Severity>,
    pub(super) remedy: Option<String>,
}

#[derive(Deserialize)]
struct OutageKeys {
    quiet: Option<DurationConfig>,
    stale_after: Option<DurationConfig>,
    severity: Option<Severity>,
    remedy: Option<String>,
}

pub(super) fn scavenge_failed(section: &Section<'_>) -> Result<ScavengeFailed, Refused> {
    let keys: AlertKeys = section.parse()?;
    section.set_rule("opens when a scavenge fails, closes when one completes");
    let detector = keys.severity.into_iter().fold(ScavengeFailed::new(), ScavengeFailed::with_severity);
    Ok(keys.remedy.into_iter().fold(detector, ScavengeFailed::with_remedy))
}

pub(super) fn archive_failing(section: &Section<'_>) -> Result<PluginFailure, Refused> {
    section.set_rule(
        "opens when uploads to the archive fail for 5 min or a read fails, closes after an upload or 10 quiet min",
    );
    plugin(section, PluginFailure::archive())
}

pub(super) fn auto_scavenge_failed(section: &Section<'_>) -> Result<PluginFailure, Refused> {
    section.set_rule("opens when an exception ends auto-scavenge, closes when the node has restarted");
    plugin(section, PluginFailure::auto_scavenge())
}

fn plugin(section: &Section<'_>, detector: PluginFailure) -> Result<PluginFailure, Refused> {
    let keys: AlertKeys = section.parse()?;
    let detector = keys.severity.into_iter().fold(detector, PluginFailure::with_severity);
    Ok(keys.remedy.into_iter().fold(detector, PluginFailure::with_remedy))
}

/// Builds a detector that closes after a quiet time. A macro, because each has its own builder type.
macro_rules! outage {
    ($section:ident, $builder:expr, $opens:literal) => {{
        let (keys, mut builder): (OutageKeys, _) = ($section.parse()?, $builder);
        if let Some(quiet) = keys.quiet {
            builder = builder.with_quiet(quiet.get());
        }
        if let Some(stale_after) = keys.stale_after {
            builder = builder.with_stale_after(stale_after.get());
        }
        if let Some(severity) = keys.severity {
            builder = builder.with_severity(severity);
        }
        if let Some(remedy) = keys.remedy {
            builder = builder.with_remedy(remedy);
        }
        $section.set_rule(format!("opens {}, closes after {} without one", $opens, duration(builder.quiet())));
        builder.build().map_err(|error| $section.refuse(error))
    }};
}

pub(super) fn node_fatal(section: &Section<'_>) -> Result<NodeFatal, Refused> {
    outage!(section, NodeFatal::builder(), "on a Fatal log line")
}

pub(super) fn log_truncation(section: &Section<'_>) -> Result<LogTruncation, Refused> {
    outage!(section, LogTruncation::builder(), "when a node logs a truncation")
}

pub(super) fn storage_errors(section: &Section<'_>) -> Result<StorageErrors, Refused> {
    outage!(section, StorageErrors::builder(), "when a node logs an error for a read or its index")
}

//! Reads single parts of a configuration, so that errors in the others do not matter.

use serde::de::DeserializeOwned;
use tidegate_router::routing::Catalog;
use tidegate_router::{AlertSettings, MuteWindow};

use super::names::Names;
use super::{Builder, storage};
use crate::document::Document;
use crate::keys::SOURCE;
use crate::registry::ALERTMANAGER;
use crate::report::Report;
use crate::tree::{Node, Table};
use crate::{ConfigErrors, PlannedIntegration, Registry, Section, SharedState, Storage};

pub(crate) fn storage(document: &Document, root: &Table) -> Result<Storage, ConfigErrors> {
    let report = Report::new(document);
    let storage = storage::read(&report, root);
    report.finish(root)?;
    Ok(storage)
}

pub(crate) fn shared_state(document: &Document, root: &Table) -> Result<Option<SharedState>, ConfigErrors> {
    let report = Report::new(document);
    let shared_state = Builder { report: &report, registry: &Registry::new(), root }.shared_state();
    report.finish(root)?;
    Ok(shared_state)
}

pub(crate) fn value<T: DeserializeOwned>(
    document: &Document,
    root: &Table,
    key: &str,
) -> Result<Option<T>, ConfigErrors> {
    let report = Report::new(document);
    let value = root.get(key).and_then(|node| Section::new(&report, node, &[], "the file").value(key));
    report.finish(root)?;
    Ok(value)
}

/// Builds the integrations without errors, and returns the errors of the others. Reads no secrets.
pub(crate) fn integrations(
    document: &Document,
    root: &Table,
    registry: &Registry,
) -> (Vec<PlannedIntegration>, Option<ConfigErrors>) {
    let report = Report::new(document).without_secrets();
    let integrations = Builder { report: &report, registry, root }.integrations();
    (integrations, report.finish(root).err())
}

/// Returns the `urls` of the integrations if all of them forward to a central agent.
pub(crate) fn central_urls(document: &Document, root: &Table, registry: &Registry) -> Vec<String> {
    let report = Report::new(document).without_secrets();
    let builder = Builder { report: &report, registry, root };
    if builder.forwarding().count() < builder.tables("integration").len() {
        return Vec::new();
    }
    builder.forwarding().filter_map(|section| section.common::<Vec<String>>("urls")).flatten().collect()
}

/// Builds one integration from its table.
pub(crate) fn single_integration(report: &Report<'_>, node: &Node, registry: &Registry) -> Option<PlannedIntegration> {
    Builder { report, registry, root: &Table::default() }.integration(node, &mut Names::new("integration"))
}

/// Reads the source `alertmanager` alone.
pub(crate) fn alert_settings(
    document: &Document,
    root: &Table,
    registry: &Registry,
) -> Result<AlertSettings, ConfigErrors> {
    let report = Report::new(document).without_secrets();
    let builder = Builder { report: &report, registry, root };
    let mut settings = None;
    for node in builder.tables("source") {
        let section = Section::new(&report, node, SOURCE, "this source");
        let kind = section.common::<String>("type").unwrap_or_default();
        if registry.resolve(&kind).eq_ignore_ascii_case(ALERTMANAGER) {
            builder.alert_source(&section, &mut settings);
        }
    }
    report.finish(root)?;
    Ok(settings.unwrap_or_default())
}

pub(crate) fn mute_windows(
    document: &Document,
    root: &Table,
    registry: &Registry,
) -> Result<Vec<MuteWindow>, ConfigErrors> {
    let report = Report::new(document).without_secrets();
    let windows = Builder { report: &report, registry, root }.mutes();
    report.finish(root)?;
    Ok(windows)
}

pub(crate) fn issue_kinds(document: &Document, root: &Table, registry: &Registry) -> Vec<String> {
    Builder { report: &Report::new(document).without_secrets(), registry, root }.issue_kinds()
}

/// Lists the issues of the parts without errors. Reads no secrets.
pub(crate) fn possible_issues(document: &Document, root: &Table, registry: &Registry) -> Catalog {
    Builder { report: &Report::new(document).without_secrets(), registry, root }.monitoring().catalog
}

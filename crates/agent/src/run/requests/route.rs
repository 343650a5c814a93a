//! The request of `tidegate route`.

use std::fmt::Write as _;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tidegate::event::Labels;

use crate::failure::chain;
use crate::program::PROGRAM;
use crate::report::route;
use crate::run::requests::Tools;

/// The labels of an alert.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Request(pub(crate) Labels);

pub(crate) async fn answer(tools: &Tools, Request(labels): Request) -> Result<String, String> {
    if tools.integrations.is_empty() {
        return Err("this needs a configuration file with a valid integration: use --config".to_owned());
    }
    let issue = route::issue(labels, &tools.alerts, &tools.registry)?;
    let windows = match &tools.handle {
        Some(handle) => handle.snapshot().await.map_err(|error| chain(&error))?.windows,
        None => tools.windows.clone(),
    };
    let mut text = route::describe(issue, &tools.catalog, &tools.integrations, &windows, &tools.holds().await?);
    if tools.handle.is_none() {
        let _ = writeln!(text, "{PROGRAM} is not running, so inhibitions were not checked.");
    }
    Ok(text)
}

/// Returns the routing table of the running agent as JSON.
pub(crate) async fn table(tools: &Tools) -> Result<String, String> {
    let handle = tools.handle.as_ref().ok_or_else(|| format!("{PROGRAM} is not running"))?;
    let table = handle.routing_table(Arc::clone(&tools.catalog)).await.map_err(|error| chain(&error))?;
    serde_json::to_string(&table).map_err(|error| chain(&error))
}

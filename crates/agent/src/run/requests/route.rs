//! The request of `tidegate route`.

use std::fmt::Write as _;

use serde::{Deserialize, Serialize};
use tidegate::event::Labels;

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
    let mut text = route::describe(&issue, &tools.integrations, &tools.holds().await?);
    if tools.handle.is_none() {
        let _ = writeln!(text, "{PROGRAM} is not running, so inhibitions were not checked.");
    }
    Ok(text)
}

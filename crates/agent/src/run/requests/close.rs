//! Closes the alerts of an integration: for `tidegate close`, and when a client of the integrations API deletes one.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tidegate::base::{Clock, SystemClock};
use tidegate::event::Event;
use tidegate::router::{Integration, Records, close_alert};
use tidegate::sinks::console::escape;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::failure::chain;
use crate::program::{PROGRAM, command};
use crate::run::requests::{Tools, stale};

/// The time limit for the alerts of deleted integrations. Nothing is monitored meanwhile.
const DELETION_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Request {
    /// The name of an integration, or else the words that select stale issues.
    #[serde(rename = "integration")]
    pub(crate) words: String,
    #[serde(default)]
    pub(crate) author: String,
    #[serde(default)]
    pub(crate) all: bool,
    /// Whether the words select issues even if an integration has this name.
    #[serde(default)]
    pub(crate) only_issues: bool,
    /// Whether the words must name an integration.
    #[serde(default)]
    pub(crate) only_integration: bool,
}

/// Returns a warning for each integration with open alerts that `integrations` does not contain.
pub(crate) async fn left_open(tools: &Tools, integrations: &[String]) -> Result<String, String> {
    let alerts = tools.state.records().open_alerts(SystemClock::new().now()).await.map_err(|error| chain(&error))?;
    let removed = alerts.iter().filter(|(name, _)| !integrations.iter().any(|known| **known == ***name));
    let mut warnings = Vec::new();
    for (name, alerts) in removed {
        if tools.state.records().keeps_alerts(name).await {
            let close = command(&format!("close --integration {name}"));
            let advice = format!("to close them, add it again, stop {PROGRAM} and run `{close}`");
            warnings
                .push(format!("warning: {name} is not in the file but has open alerts: {}; {advice}\n", alerts.len()));
        }
    }
    Ok(warnings.concat())
}

pub(crate) async fn answer(tools: &Tools, request: Request) -> Result<String, String> {
    let name = &*request.words;
    let not_running = format!("to close stale issues, start {PROGRAM}, then run this command again");
    let integration = match (tools.integration(name), &tools.handle) {
        (Ok(integration), _) if !request.only_issues => integration,
        (Err(unknown), _) if request.only_integration => return Err(unknown),
        (_, Some(handle)) => return stale::close(handle, &request).await,
        (Err(unknown), None) if !request.only_issues => return Err(format!("{unknown}; {not_running}")),
        (_, None) => return Err(not_running),
    };
    if tools.member.is_some() {
        return Err("stop all agents of the shard first, so that none opens the alerts again".to_owned());
    }
    if tools.handle.is_some() {
        return Err(format!("{PROGRAM} is running; stop it first, so that it does not open the alerts again"));
    }
    let (closed, failures) = close_all(tools.state.records(), integration).await?;
    if !failures.is_empty() {
        let failures = failures.join("\n  ");
        return Err(format!("these alerts of {name} are still open; run the command again:\n  {failures}\n"));
    }
    let advice = "Remove it from the file before the next start; otherwise it gets the open issues again.";
    Ok(format!("Alerts of {name} closed: {closed}. {advice}\n"))
}

/// Closes the alerts of integrations that were deleted. Call it only while no router uses the store.
pub(crate) async fn close_deleted(records: &Records, deleted: Vec<Integration>) {
    let mut closing = JoinSet::new();
    for integration in deleted {
        let records = records.clone();
        closing.spawn(async move {
            let reason = match timeout(DELETION_TIMEOUT, close_all(&records, &integration)).await {
                Ok(Ok((_, failures))) if failures.is_empty() => return,
                Ok(Ok((_, failures))) => failures.join("; "),
                Ok(Err(reason)) => reason,
                Err(_) => format!("not finished within {} s", DELETION_TIMEOUT.as_secs()),
            };
            let integration = integration.name();
            tracing::warn!(%integration, reason, "cannot close all alerts of a deleted integration");
        });
    }
    while closing.join_next().await.is_some() {}
}

/// Closes the alerts of an integration. Returns the number of closed ones, and a description of each failure.
async fn close_all(records: &Records, integration: &Integration) -> Result<(usize, Vec<String>), String> {
    let name = integration.name();
    let alerts = records.open_alerts(SystemClock::new().now()).await.map_err(|error| chain(&error))?;
    let (mut closed, mut failures) = (0, Vec::new());
    for alert in alerts.get(name).into_iter().flatten() {
        match close_alert(integration, alert).await {
            Ok(()) => {
                records.forget_alert(name, alert).await.map_err(|error| chain(&error))?;
                closed += 1;
            }
            Err(reason) => {
                let Event::Issue(issue) = &*alert.event else { continue };
                failures.push(format!("{}: {}", escape(&issue.summary), escape(&reason)));
            }
        }
    }
    Ok((closed, failures))
}

#[cfg(test)]
mod tests {
    use tidegate::detect::Ledger;
    use tidegate::{IssueDetails, IssueKey, Resource, Router, Severity};

    use super::*;

    #[tokio::test]
    async fn the_name_of_a_removed_integration_selects_no_issue() {
        let router = Router::builder().build().expect("a valid router");
        let handle = router.handle();
        tokio::spawn(router.run());
        let absent = [(Ledger::ABSENT, "true")].into_iter().collect();
        let key = IssueKey::new("pods", Resource::new().with_cluster("orders")).with_annotations(absent);
        handle.raise(key, IssueDetails::new(Severity::Error, "Restarts")).await.expect("a free kind");
        let directory = tempfile::tempdir().expect("a directory");
        let tools = Tools::of_router(handle, directory.path()).await;
        let close = |only_integration| {
            let (words, author) = ("orders".to_owned(), "anna".to_owned());
            answer(&tools, Request { words, author, all: false, only_issues: false, only_integration })
        };

        assert!(close(true).await.expect_err("no such integration").contains("integration"));
        assert!(close(false).await.expect("still open").starts_with("Issues closed: 1"));
    }
}

//! The output of `tidegate status --json`.
//!
//! - `issues` has the console's JSON format, and lists the members of a group instead of the group. `held` is the
//!   reason if a mute or inhibition suppresses the issue for all integrations, and otherwise `null`.
//! - `blind_rules` lists the rules that match no data, and `coverage` is the coverage report.
//! - In `node_agents`, `last_report_at` is `null` before the first report, and `error` while no data is missing.
//! - The `state` in `sources` is `working`, `unavailable`, `paused` or `ended`.
//! - The `state` in `integrations` is `working`, `failing`, `paused` or `stopped`.
//! - `store_error` is `null` while the state directory is writable, and `commit` is `null` if it is unknown.

use serde_json::{Value, json};
use tidegate::event::{IssueEvent, time};
use tidegate::forward::NodeReport;
use tidegate::router::{Holds, IntegrationStatus, Snapshot, SourceStatus};

use crate::program::PROGRAM;
use crate::report::holds;

pub(crate) fn describe(
    snapshot: &Snapshot,
    issues: &[&IssueEvent],
    holds: &Holds,
    blind_rules: &[(&str, &str)],
    node_agents: &[NodeReport],
    shard: Option<Value>,
) -> serde_json::Result<String> {
    let issues: Vec<Value> = issues.iter().map(|one| issue(one, holds)).collect::<Result<_, _>>()?;
    let sources: Vec<Value> = snapshot.sources.iter().map(source).collect();
    let integrations: Vec<Value> = snapshot.integrations.iter().map(integration).collect();
    let blind_rules: Vec<Value> =
        blind_rules.iter().map(|(name, why)| json!({"name": name, "blind_spot": why})).collect();
    let mut status = json!({
        "issues": issues,
        "blind_rules": blind_rules,
        "coverage": snapshot.coverage,
        "node_agents": node_agents.iter().map(node_agent).collect::<Vec<_>>(),
        "sources": sources,
        "integrations": integrations,
        "store_error": snapshot.store_failing,
        "version": PROGRAM.version(),
        "commit": PROGRAM.commit(),
    });
    if let Some(shard) = shard {
        status["shard"] = shard;
    }
    Ok(format!("{status}\n"))
}

fn issue(issue: &IssueEvent, holds: &Holds) -> serde_json::Result<Value> {
    let mut value = serde_json::to_value(issue)?;
    if let Some(fields) = value.as_object_mut() {
        fields.insert("held".to_owned(), holds::for_all(holds, issue).map(holds::describe).into());
    }
    Ok(value)
}

fn node_agent(report: &NodeReport) -> Value {
    json!({
        "cluster": report.node.cluster,
        "node": report.node.node,
        "last_report_at": report.at.map(time::format),
        "error": report.problem,
    })
}

fn source(source: &SourceStatus) -> Value {
    json!({
        "name": source.name,
        "state": source.state(),
        "label": source.label(),
        "error": source.problem().map(|(_, error)| error),
        "last_data_at": source.last_data_at.map(time::format),
    })
}

fn integration(integration: &IntegrationStatus) -> Value {
    let problem = super::problem(&integration.health);
    json!({
        "name": integration.name,
        "state": problem.map_or("working", |(state, _)| state),
        "label": integration.label(),
        "error": problem.map(|(_, error)| error),
        "delivered": integration.delivered,
        "waiting": integration.issues_waiting + integration.batch_waiting,
        "oldest_waiting_seconds": integration.batch_delay.map(|delay| delay.num_seconds()),
        "dropped": integration.lost,
        "dead_letters": integration.dead_letters,
    })
}

//! The request of `tidegate status`.

use serde::{Deserialize, Serialize};
use tidegate::base::{Clock, SystemClock};
use tidegate::event::{IssueEvent, Origin};
use tidegate::router::{ISSUE_DIGEST, IssueFilter};

use crate::failure::chain;
use crate::report::status::{components, issues, json, urgency};
use crate::run::requests::Tools;
use crate::run::shard;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) filter: String,
    pub(crate) all: bool,
    pub(crate) json: bool,
}

impl Request {
    pub(crate) fn filter(&self) -> Result<IssueFilter, String> {
        self.filter.parse().map_err(|error| format!("invalid filter: {}", chain(&error)))
    }
}

pub(crate) async fn answer(tools: &Tools, request: Request) -> Result<String, String> {
    let Some(handle) = &tools.handle else { return Err("the agent is not running".to_owned()) };
    let filter = request.filter()?;
    let snapshot = handle.snapshot().await.map_err(|error| chain(&error))?;
    let holds = snapshot.holds(SystemClock::new().now());
    let mut issues: Vec<&IssueEvent> = snapshot.issues.iter().filter(|issue| !is_group(issue)).collect();
    let open = issues.len();
    issues.retain(|issue| filter.matches(issue));
    issues.sort_by_key(|issue| urgency(issue));
    if request.json {
        let shard = tools.member.as_deref().map(shard::agents_json);
        return json::describe(&snapshot, &issues, &holds, shard).map_err(|error| chain(&error));
    }
    let store = if tools.member.is_some() { "The state" } else { "The state folder" };
    let agents = tools.member.as_deref().map(shard::describe_agents).unwrap_or_default();
    Ok(issues::describe(&issues, open, &holds, request.all) + &components(&snapshot, store) + &agents)
}

/// Returns whether an issue only combines others for an integration.
fn is_group(issue: &IssueEvent) -> bool {
    issue.key.origin() == Origin::Group || **issue.key.kind() == *ISSUE_DIGEST
}

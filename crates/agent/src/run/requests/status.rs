//! The request of `tidegate status`.

use serde::{Deserialize, Serialize};
use tidegate::base::{Clock, SystemClock};
use tidegate::event::IssueEvent;
use tidegate::forward::Agents;
use tidegate::router::{IssueFilter, is_group};

use crate::failure::chain;
use crate::program::PROGRAM;
use crate::report::coverage;
use crate::report::status::{components, issues, json, mutes, node_agents, urgency};
use crate::run::requests::{Tools, clusters, selection};
use crate::run::shard;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) filter: String,
    pub(crate) all: bool,
    pub(crate) json: bool,
}

impl Request {
    pub(crate) fn filter(&self) -> Result<IssueFilter, String> {
        selection::filter(&self.filter)
    }
}

pub(crate) async fn answer(tools: &Tools, request: Request) -> Result<String, String> {
    let Some(handle) = &tools.handle else { return Err("the agent is not running".to_owned()) };
    let snapshot = handle.snapshot().await.map_err(|error| chain(&error))?;
    let now = SystemClock::new().now();
    let holds = snapshot.holds(now);
    let open = snapshot.issues.iter().filter(|issue| !is_group(&issue.key)).count();
    let found = selection::with_members(handle, &selection::find(&snapshot.issues, &request.filter)?).await?;
    let mut issues: Vec<&IssueEvent> = found.iter().map(AsRef::as_ref).collect();
    issues.sort_by_cached_key(|issue| urgency(issue));
    let nodes = tools.node_agents.as_ref().map(Agents::reports).unwrap_or_default();
    if request.json {
        let rules = handle.rules().await.map_err(|error| chain(&error))?;
        let blind: Vec<_> =
            rules.iter().filter_map(|(name, rule)| Some((&**name, rule.blind_spot.as_deref()?))).collect();
        let shard = tools.member.as_deref().map(shard::agents_json);
        return json::describe(&snapshot, &issues, &holds, &blind, &nodes, shard).map_err(|error| chain(&error));
    }
    let store = if tools.member.is_some() { "The state" } else { "The state folder" };
    let agents = tools.member.as_deref().map(shard::describe_agents).unwrap_or_default();
    let version = format!("Version: {}\n", PROGRAM.version_with_commit());
    let clusters = if request.filter.is_empty() {
        clusters::overview(handle, &snapshot, request.all).await?
    } else {
        String::new()
    };
    let coverage = if request.all {
        coverage::describe(&snapshot.coverage, true, "--all")
    } else {
        coverage::summary(&snapshot.coverage)
    };
    Ok(clusters
        + &issues::describe(&issues, open, &holds, request.all)
        + &mutes(&snapshot, now)
        + &coverage
        + &node_agents::describe(&nodes, now, request.all)
        + &components(&snapshot, store)
        + tools.missing_heartbeat
        + &crate::own_token::login_line(tools.login.as_deref())
        + &version
        + &agents)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use chrono::{DateTime, Utc};
    use serde_json::{Value, json};
    use tidegate::Router;
    use tidegate::detect::{BlindSpot, Detector, Finding, RuleStatus};
    use tidegate::event::Signal;

    use super::*;

    struct Blind;

    impl Detector for Blind {
        fn kind(&self) -> &'static str {
            "lag"
        }

        fn observe(&mut self, _: &Signal, _: &mut Vec<Finding>) {}

        fn tick(&mut self, _: DateTime<Utc>, _: &mut Vec<Finding>) {}

        fn status(&self) -> Option<RuleStatus> {
            Some(RuleStatus::new("lag above 1"))
        }

        fn blind_spot(&self) -> Option<BlindSpot> {
            Some(BlindSpot::new("No series \u{1b}[2J."))
        }
    }

    #[tokio::test]
    async fn blind_rule_is_listed_with_its_reason() {
        let router = Router::builder().with_detector(Blind).build().expect("a valid router");
        let handle = router.handle();
        tokio::spawn(router.run());
        let folder = tempfile::tempdir().expect("a folder");
        let tools = Tools::of_router(handle.clone(), folder.path()).await;
        let checked = async {
            while handle.rules().await.expect("the router runs")["lag"].blind_spot.is_none() {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), checked).await.expect("a blind spot");

        let text = answer(&tools, Request::default()).await.expect("a status");
        assert!(text.contains("Coverage: lag is not watched."), "{text}");
        let text = answer(&tools, Request { all: true, ..Request::default() }).await.expect("a status");
        assert!(text.contains("not watched: lag. No series ") && !text.contains('\u{1b}'), "{text}");
        let text = answer(&tools, Request { json: true, ..Request::default() }).await.expect("a status");
        let status: Value = serde_json::from_str(&text).expect("JSON");
        assert_eq!(status["blind_rules"], json!([{"name": "lag", "blind_spot": "No series \u{1b}[2J."}]));
    }
}

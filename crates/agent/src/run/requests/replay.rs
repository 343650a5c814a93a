//! The request of `tidegate replay`.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate::base::Random;
use tidegate::event::{EpisodeId, Event, IssueEvent, figure};
use tidegate::router::{ReplayPlan, Stage, is_group};
use tidegate::sinks::console::escape;

use crate::failure::chain;
use crate::program::PROGRAM;
use crate::report::holds;
use crate::run::requests::Tools;
use crate::run::requests::reach::{self, Deliveries};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) integration: String,
    pub(crate) since: DateTime<Utc>,
    pub(crate) dry_run: bool,
}

pub(crate) async fn answer(tools: &Tools, request: Request) -> Result<String, String> {
    let integration = tools.integration(&request.integration)?;
    let records = tools.state.records();
    let plan = records.plan_replay(&tools.state.journal(), tools.state.bulk(), integration, request.since).await;
    let plan = plan.map_err(|error| chain(&error))?;
    let unsent = unsent(tools, &plan, &request.integration).await?;
    let mut text = describe(&plan, &request, &unsent);
    if plan.events.is_empty() && plan.logs == 0 && plan.metrics == 0 {
        text.push_str("There is nothing to send.\n");
        return Ok(text);
    }
    if request.dry_run {
        text.push_str("Dry run: nothing was sent.\n");
        return Ok(text);
    }
    let replay = records.replay(&request.integration, request.since, &mut Random::from_entropy()).await;
    replay.map_err(|error| chain(&error))?;
    match &tools.handle {
        Some(handle) => {
            handle.replay(request.integration.as_str()).await.map_err(|error| chain(&error))?;
            let except = if unsent.is_empty() { "" } else { ", except those that are held" };
            let _ = writeln!(text, "They are being sent now{except}.");
        }
        None => {
            let _ = writeln!(text, "They will be sent after the next start of {PROGRAM}.");
        }
    }
    Ok(text)
}

/// Returns the open issues that a mute, an inhibition or `escalate_after` keeps from the integration, with the reasons.
async fn unsent(tools: &Tools, plan: &ReplayPlan, integration: &str) -> Result<BTreeMap<EpisodeId, String>, String> {
    let open = plan.events.iter().filter_map(|event| match &**event {
        Event::Issue(issue) if !issue.is_closed() => Some(&**issue),
        _ => None,
    });
    let open: Vec<&IssueEvent> = open.collect();
    let deliveries = Deliveries::read(tools, &open).await?;
    let recipients = deliveries.recipients(tools);
    let reason = |issue: &&IssueEvent| {
        let standings = recipients.of(issue, deliveries.recaps.get(&issue.episode), &BTreeMap::new()).standings;
        let standing = standings.iter().find(|standing| *standing.integration == *integration)?;
        let reason = match standing.stage {
            Stage::Held | Stage::Escalating | Stage::Skipped => reach::reason(standing),
            // A mute also holds an issue that was delivered before.
            _ => deliveries.holds.reason(issue, integration).filter(|_| !is_group(&issue.key)).map(holds::describe),
        };
        Some((issue.episode, reason?))
    };
    let mut unsent: BTreeMap<_, _> = open.iter().filter_map(reason).collect();
    let Some(handle) = &tools.handle else { return Ok(unsent) };
    for group in open.iter().filter(|issue| is_group(&issue.key)) {
        if handle.members(group.episode).await.map_err(|error| chain(&error))?.is_empty() {
            unsent.insert(group.episode, "all alerts of the group are muted, inhibited or resolved".to_owned());
        }
    }
    Ok(unsent)
}

fn describe(plan: &ReplayPlan, request: &Request, unsent: &BTreeMap<EpisodeId, String>) -> String {
    let mut text = format!(
        "{} since {}: issues and notifications in their current state: {}; logs: {}; metrics: {}.\n",
        request.integration,
        figure::time(request.since),
        plan.events.len(),
        plan.logs,
        plan.metrics
    );
    for event in &plan.events {
        let (state, summary) = match &**event {
            Event::Issue(issue) => (issue.state.as_str(), &issue.summary),
            Event::Notification(notification) => ("notice", &notification.message),
            Event::Log(_) | Event::Metric(_) => continue,
        };
        // Writing to a String cannot fail.
        let _ = writeln!(text, "  {}  {state:<6}  {}", figure::time(event.at()), escape(summary));
        if let Event::Issue(issue) = &**event
            && let Some(reason) = unsent.get(&issue.episode)
        {
            let _ = writeln!(text, "      held: {}", escape(reason));
        }
    }
    let kinds = [("Issues and notifications", ", except open issues"), ("Logs and metrics", "")];
    for (held, (kinds, except)) in plan.held_since.iter().zip(kinds) {
        if let Some(held) = held.filter(|held| *held > request.since) {
            let _ = writeln!(text, "{kinds} before {} are no longer stored{except}.", figure::time(held));
        }
    }
    text
}

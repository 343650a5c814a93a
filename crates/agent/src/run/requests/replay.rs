//! The request of `tidegate replay`.

use std::fmt::Write as _;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate::base::Random;
use tidegate::event::{Event, figure};
use tidegate::router::ReplayPlan;
use tidegate::sinks::console::escape;

use crate::failure::chain;
use crate::program::PROGRAM;
use crate::run::requests::Tools;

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
    let mut text = describe(&plan, &request);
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
            text.push_str("They are being sent now.\n");
        }
        None => {
            let _ = writeln!(text, "They will be sent after the next start of {PROGRAM}.");
        }
    }
    Ok(text)
}

fn describe(plan: &ReplayPlan, request: &Request) -> String {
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
    }
    let kinds = [("Issues and notifications", ", except open issues"), ("Logs and metrics", "")];
    for (held, (kinds, except)) in plan.held_since.iter().zip(kinds) {
        if let Some(held) = held.filter(|held| *held > request.since) {
            let _ = writeln!(text, "{kinds} before {} are no longer stored{except}.", figure::time(held));
        }
    }
    text
}

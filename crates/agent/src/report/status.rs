//! `tidegate status`: prints the state of the running program.

mod issues;
mod json;

use std::cmp::Reverse;
use std::fmt::Write as _;

use serde::{Deserialize, Serialize};
use tidegate::base::{Clock, SystemClock};
use tidegate::event::{IssueEvent, Origin};
use tidegate::router::{Health, ISSUE_DIGEST, IssueFilter, Snapshot};
use tidegate::sinks::console::escape;

use crate::args::StatusArgs;
use crate::context::Context;
use crate::failure::{Failure, chain};
use crate::program::PROGRAM;
use crate::query::{self, Tools};
use crate::run::shard;

/// The format of the times, which omits the seconds.
const TIME: &str = "%Y-%m-%d %H:%M UTC";

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Request {
    filter: String,
    all: bool,
    pub(crate) json: bool,
}

pub(crate) async fn run(args: StatusArgs, context: &Context) -> Result<String, Failure> {
    let request = Request { filter: args.filter.join(" "), all: args.all, json: args.json };
    request.filter().map_err(Failure::Usage)?;
    // During an upgrade, the running agent supports only the request without options.
    let request =
        if request == Request::default() { query::Request::Status } else { query::Request::StatusWith(request) };
    query::run(&args.state, request, context).await
}

impl Request {
    fn filter(&self) -> Result<IssueFilter, String> {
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
        return json::describe(&snapshot, &issues, &holds, tools.member.as_deref()).map_err(|error| chain(&error));
    }
    let store = if tools.member.is_some() { "The state" } else { "The state folder" };
    let agents = tools.member.as_deref().map(shard::describe_agents).unwrap_or_default();
    Ok(issues::describe(&issues, open, &holds, request.all) + &components(&snapshot, store) + &agents)
}

/// Returns whether an issue only combines others for an integration.
pub(crate) fn is_group(issue: &IssueEvent) -> bool {
    issue.key.origin() == Origin::Group || **issue.key.kind() == *ISSUE_DIGEST
}

/// Returns the key that sorts issues: the most severe first, then own issues before alerts, then the latest.
pub(crate) fn urgency(issue: &IssueEvent) -> impl Ord + use<> {
    (Reverse(issue.severity), issue.key.origin() != Origin::Own, Reverse(issue.opened_at), issue.episode)
}

/// Returns the end of an episode, as the console prints it. `explain` and `ack` accept it.
pub(crate) fn short_episode(issue: &IssueEvent) -> String {
    issue.episode.to_string().rsplit('-').next().unwrap_or_default().to_owned()
}

/// Returns the summary, with the node if the summary lacks it: the alerts of one rule often have the same summary.
pub(crate) fn title(issue: &IssueEvent) -> String {
    let node = issue.key.resource().node.as_deref().filter(|node| !issue.summary.contains(node));
    let node = node.filter(|_| issue.key.origin() == Origin::Alert).map(|node| format!(" ({})", escape(node)));
    format!("{}{}", escape(&issue.summary), node.unwrap_or_default())
}

/// Describes the sources, the integrations and a failing store.
fn components(snapshot: &Snapshot, store: &str) -> String {
    let mut text = String::from("Sources:\n");
    // Writing to a String cannot fail.
    for source in &snapshot.sources {
        let details = match &source.away {
            Some((_, why)) if source.ended => format!(": {}", escape(why)),
            _ if source.resting => ": its resources are retired".to_owned(),
            Some((since, why)) => format!(" since {}: {}", since.format(TIME), escape(why)),
            None => String::new(),
        };
        let _ = writeln!(text, "  {}: {}{details}", escape(&source.name), source.state());
    }
    text.push_str("Integrations:\n");
    for integration in &snapshot.integrations {
        let state = problem(&integration.health)
            .map_or_else(|| "working".to_owned(), |(state, why)| format!("{state}: {}", escape(why)));
        let waiting = integration.issues_waiting + integration.batch_waiting;
        let _ = write!(text, "  {}: {state}; delivered {}, waiting {waiting}", integration.name, integration.delivered);
        if integration.dead_letters > 0 {
            let _ = write!(text, ", dead letters {} (see `{PROGRAM} dead list`)", integration.dead_letters);
        }
        text.push('\n');
    }
    if let Some(why) = &snapshot.store_failing {
        let _ = writeln!(text, "{store} cannot be written: {}", escape(why));
    }
    text
}

/// Returns the state of an integration that does not work, and the cause.
pub(crate) fn problem(health: &Health) -> Option<(&'static str, &str)> {
    match health {
        Health::Working => None,
        Health::Failing { why, .. } => Some(("failing", why)),
        Health::Paused { why, .. } => Some(("paused", why)),
        Health::Stopped { why, .. } => Some(("stopped", why)),
    }
}

//! The commands in a shard. None of them uses the records in the state folder.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tidegate::config::SharedState;
use tidegate::postgres::ShardStatus;
use tidegate::sinks::console::{Screen, escape};
use tidegate::status::{AgentRole, AgentStatus, Peers};

use super::member::identity;
use super::{Member, roster};
use crate::failure::{Failure, chain};
use crate::program::command;
use crate::run::control::Response;
use crate::run::requests::{Request, Tools};
use crate::state_files::DATABASE;

/// The start of a standby's refusal. Agents of earlier versions send the same words.
pub(crate) const IS_STANDBY: &str = "this agent is a standby";
/// The time limit for the response of a peer to a probe.
const PEER_TIMEOUT: Duration = Duration::from_secs(5);

/// Lists the agents, and the error of the database.
pub(crate) fn describe_agents(member: &Member) -> String {
    let mut text = format!("Agents of shard {}:\n", member.settings.shard());
    // Writing to a String cannot fail.
    for agent in member.peers.agents() {
        let own = if agent.name == member.settings.name() { " (this agent)" } else { "" };
        let _ = writeln!(text, "  {}{own}", describe(&agent));
    }
    if let Some(error) = member.error() {
        let _ = writeln!(text, "The database is unavailable, so the list may be outdated: {error}");
    }
    text
}

/// Returns the fields that `status --json` has in a shard.
pub(crate) fn agents_json(member: &Member) -> Value {
    json!({
        "name": member.settings.shard(),
        "role": member.peers.role(),
        "agents": member.peers.agents(),
        "database_error": member.error(),
    })
}

fn describe(agent: &AgentStatus) -> String {
    let since = agent.seen_at.format(" since %Y-%m-%d %H:%M:%S UTC").to_string();
    let since = if agent.role == AgentRole::Missing { since } else { String::new() };
    let AgentStatus { name, role, address, version, .. } = agent;
    escape(&format!("{name}: {}{since}, {address}, version {version}", role.as_str())).into_owned()
}

/// Answers a request to a standby, which has no access to the issues.
pub(crate) fn answer_on_standby(member: &Member, request: &Request) -> Response {
    let advice = match member.active_address() {
        Some(address) => format!("run the command on the active agent, {}", escape(&address)),
        None if member.peers.role() == AgentRole::Standby => "no agent is active at the moment".to_owned(),
        None => "it is taking over, so try again".to_owned(),
    };
    match request {
        Request::StatusWith(request) if request.json => Ok(format!("{}\n", json!({ "shard": agents_json(member) }))),
        Request::Status | Request::StatusWith(_) => {
            Ok(format!("This agent is a standby and lists no issues; {advice}.\n{}", describe_agents(member)))
        }
        _ => Err(format!("{IS_STANDBY}; {advice}")),
    }
}

/// Answers a request to a stopped agent from the shared state, if all agents have stopped cleanly.
pub(crate) async fn answer_when_stopped(settings: &SharedState, tools: Tools, request: Request) -> Response {
    if matches!(request, Request::Reload) {
        return tools.answer(request).await;
    }
    let failed = |error| format!("this agent is not running, and the shared state is unavailable: {}", chain(&error));
    let shard = super::open(settings).map_err(|failure| failure.to_string())?;
    let status = shard.status().await.map_err(failed)?;
    let is_status = matches!(request, Request::Status | Request::StatusWith(_));
    // The holder of an expired lease may still run without the database. A takeover would discard its unsaved changes.
    let state = match status.holder {
        None if !is_status => shard.acquire(&identity(settings)).await.map_err(failed)?,
        _ => None,
    };
    let Some(state) = state.map(Arc::new) else { return Err(not_running(settings, &status)) };
    let answer = Tools { state: tools.state.with_state(Arc::clone(&state)), ..tools.clone() }.answer(request).await;
    let _ = shard.remove_agent(settings.name()).await; // this command is no standby
    let _ = state.release().await; // otherwise the lease expires
    answer
}

fn not_running(settings: &SharedState, status: &ShardStatus) -> String {
    let advice = match status.holder.as_ref().filter(|_| !status.is_free()) {
        Some(holder) if holder.name != settings.name() => {
            format!("run the command on the active agent, {} ({})", escape(&holder.name), escape(&holder.address))
        }
        _ => format!("no other agent of shard {} is active; start one", settings.shard()),
    };
    format!("this agent is not running; {advice}")
}

/// Checks the database and the other agents, and prints the result. Returns whether they can be used.
pub(crate) async fn probe(settings: &SharedState, dir: Option<&Path>, screen: &Screen) -> bool {
    screen.say(format!("shard {}:\n", settings.shard()));
    let (status, peers) = match probe_database(settings, screen).await {
        Ok(found) => found,
        Err(failure) => {
            screen.say(format!("  FAILED       {failure}\n"));
            return false;
        }
    };
    let mut has_passed = true;
    for agent in roster::statuses(&status, settings.lease()) {
        let line = describe(&agent);
        if agent.role == AgentRole::Missing {
            screen.say(format!("  not checked  {line}\n"));
            continue;
        }
        match peers.role_of(&agent.address, PEER_TIMEOUT).await {
            Ok(role) if role.name == agent.name => screen.say(format!("  ok           {line}\n")),
            response => {
                let other = |name: &str| format!("the agent {} responds there; correct `advertise`", escape(name));
                let reason = response.map_or_else(|error| chain(&error), |role| other(&role.name));
                screen.say(format!("  FAILED       {line}: {reason}\n"));
                has_passed = false;
            }
        }
    }
    if status.agents.is_empty() {
        screen.say("  not checked  other agents: none has started yet\n");
    }
    let has_single_state = |dir: &&Path| dir.join(DATABASE).exists() && !roster::is_shard_folder(dir);
    if let Some(dir) = dir.filter(has_single_state).filter(|_| status.epoch == 0) {
        let advice = format!(
            "to keep its issues and mutes, run `{command}` before any agent starts",
            command = command("state import")
        );
        screen.say(format!("warning: {} has the state of a single agent; {advice}\n", dir.display()));
    }
    has_passed
}

async fn probe_database(settings: &SharedState, screen: &Screen) -> Result<(ShardStatus, Peers), Failure> {
    let (database, peers) = (super::database(settings)?, roster::peers(settings)?);
    database.check().await.map_err(|error| Failure::failed(&error))?;
    screen.say(format!("  ok           PostgreSQL at {} accepts this user\n", escape(&database.to_string())));
    let status = database.shard(settings.shard()).status().await.map_err(|error| Failure::failed(&error))?;
    roster::check_phase(&status).map_err(|error| Failure::failed(&error))?;
    Ok((status, peers))
}

//! The commands in a shard. None of them uses the records in the state folder.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tidegate::config::SharedState;
use tidegate::detect::internal::{Invocation, shell_word};
use tidegate::event::internal::Pod;
use tidegate::postgres::ShardStatus;
use tidegate::sinks::console::{Screen, escape};
use tidegate::status::{AgentRole, AgentStatus, Peers};

use super::member::identity;
use super::{Member, roster};
use crate::failure::{Failure, chain};
use crate::program::{self, command};
use crate::run::control::Response;
use crate::run::requests::{Request, Tools};
use crate::state_files::DATABASE;

/// The start of a standby's refusal. Agents of earlier versions send the same words.
pub(crate) const IS_STANDBY: &str = "this agent is a standby";
/// The start of a standby's response to `status`.
const LISTS_NO_ISSUES: &str = "This agent is a standby and lists no issues";
/// The advice in both, before the address.
const ON_ACTIVE: &str = "run the command on the active agent, ";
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
pub(crate) fn answer_on_standby(member: &Member, login: Option<&str>, request: &Request) -> Response {
    let advice = match member.active_address() {
        Some(address) => format!("{ON_ACTIVE}{}", escape(&address)),
        None if member.peers.role() == AgentRole::Standby => "no agent is active at the moment".to_owned(),
        None => "it is taking over, so try again".to_owned(),
    };
    match request {
        Request::StatusWith(request) if request.json => Ok(format!("{}\n", json!({ "shard": agents_json(member) }))),
        Request::Status | Request::StatusWith(_) => Ok(format!(
            "{LISTS_NO_ISSUES}; {advice}.\n{}{}",
            crate::own_token::login_line(login),
            describe_agents(member)
        )),
        _ => Err(format!("{IS_STANDBY}; {advice}")),
    }
}

/// Replaces the address in a standby's response by the command of this process for the active pod. Only this process knows it.
pub(crate) fn with_command_for_active(response: String) -> String {
    let arguments = std::env::args_os().skip(1).map(|argument| shell_word(&argument.to_string_lossy()));
    command_for_active(&response, program::invocation(), arguments).unwrap_or(response)
}

fn command_for_active(response: &str, own: Invocation, arguments: impl Iterator<Item = String>) -> Option<String> {
    if !response.starts_with(IS_STANDBY) && !response.starts_with(LISTS_NO_ISSUES) {
        return None;
    }
    let (before, rest) = response.split_once(ON_ACTIVE)?;
    let address = rest.lines().next()?.trim_end_matches('.');
    let active = Pod::of(address.split_once("://")?.1.split('/').next()?)?;
    // A short host name resolves only in its own namespace.
    let namespace = active.namespace.or(Pod::named(own.pod()?).namespace);
    let pod = namespace.map_or_else(|| active.name.to_owned(), |namespace| format!("{namespace}/{}", active.name));
    let command = own.with_pod(Some(pod.into())).command(&arguments.collect::<Vec<_>>().join(" "));
    Some(format!("{before}run the command on the active agent: `{command}`{}", rest.strip_prefix(address)?))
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
    let advice = match &status.holder {
        Some(holder) if !status.is_free() && holder.name != settings.name() => {
            format!("run the command on the active agent, {} ({})", escape(&holder.name), escape(&holder.address))
        }
        _ => format!("no other agent of shard {} is active; start one", settings.shard()),
    };
    format!("this agent is not running; {advice}")
}

/// Checks the database and the other agents, and prints the result. Returns whether they can be used.
pub(crate) async fn probe(settings: &SharedState, dir: Option<&Path>, screen: &Screen) -> bool {
    screen.print(format!("shard {}:\n", settings.shard()));
    let (status, peers) = match probe_database(settings, screen).await {
        Ok(found) => found,
        Err(failure) => {
            screen.print(format!("  FAILED       {failure}\n"));
            return false;
        }
    };
    let mut has_passed = true;
    for agent in roster::statuses(&status, settings.lease()) {
        let line = describe(&agent);
        if agent.role == AgentRole::Missing {
            screen.print(format!("  not checked  {line}\n"));
            continue;
        }
        match peers.role_of(&agent.address, PEER_TIMEOUT).await {
            Ok(role) if role.name == agent.name => screen.print(format!("  ok           {line}\n")),
            response => {
                let other = |name: &str| format!("the agent {} responds there; correct `advertise`", escape(name));
                let reason = response.map_or_else(|error| chain(&error), |role| other(&role.name));
                screen.print(format!("  FAILED       {line}: {reason}\n"));
                has_passed = false;
            }
        }
    }
    if status.agents.is_empty() {
        screen.print("  not checked  other agents: none has started yet\n");
    }
    let has_single_state = |dir: &&Path| dir.join(DATABASE).exists() && !roster::is_shard_folder(dir);
    if status.epoch == 0
        && let Some(dir) = dir.filter(has_single_state)
    {
        let advice = format!(
            "to keep its issues and mutes, run `{command}` before any agent starts",
            command = command("state import")
        );
        screen.print(format!("warning: {} has the state of a single agent; {advice}\n", dir.display()));
    }
    has_passed
}

async fn probe_database(settings: &SharedState, screen: &Screen) -> Result<(ShardStatus, Peers), Failure> {
    let (database, peers) = (super::database(settings)?, roster::peers(settings)?);
    database.check().await.map_err(|error| Failure::failed(&error))?;
    screen.print(format!("  ok           PostgreSQL at {} accepts this user\n", escape(&database.to_string())));
    let status = database.shard(settings.shard()).status().await.map_err(|error| Failure::failed(&error))?;
    roster::check_phase(&status).map_err(|error| Failure::failed(&error))?;
    Ok((status, peers))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_in_a_pod_has_the_command_for_the_active_pod() {
        let convert = |pod: Option<&str>, response: &str| {
            command_for_active(
                response,
                Invocation::default().with_pod(pod.map(Into::into)),
                ["ack 1".to_owned()].into_iter(),
            )
        };
        let advice = "run the command on the active agent: `kubectl exec a-1 -n shop -- tidegate ack 1`";
        for (start, end) in [(IS_STANDBY, ""), (LISTS_NO_ISSUES, ".\nAgents")] {
            let response = |host| format!("{start}; {ON_ACTIVE}http://{host}:2115{end}");
            assert_eq!(convert(Some("shop/a-0"), &response("a-1.agents")), Some(format!("{start}; {advice}{end}")));
            assert_eq!(convert(Some("shop/a-0"), &response("10.0.0.1")), None);
            assert_eq!(convert(None, &response("a-1.agents")), None);
        }
        assert_eq!(convert(Some("a-0"), &format!("An alert: {ON_ACTIVE}http://a-1:2115")), None);
    }
}

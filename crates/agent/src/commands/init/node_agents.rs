//! `tidegate init --node-agents`: prepares the central agent, and writes one directory for each node.

mod address;
mod changes;
mod members;
mod node;
mod owner;
mod secrets;

use std::fmt::Write as _;
use std::fs::File;
use std::path::Path;

use tidegate::base::text;
use tidegate::config::{Config, ConfiguredSource, Plan, Registry};
use tidegate::detect::internal::shell_word;
use tidegate::event::{Name, Presence};
use tidegate::http::is_loopback;
use tidegate::sinks::console::escape;
use tidegate::sources::kurrentdb::KurrentDb;

use self::address::Address;
use self::changes::Changes;
use self::members::Members;
use self::node::{DIRECTORY, Node};
use self::owner::Owner;
use self::secrets::{CERTIFICATE_FILE, KEY_FILE, Shared, TOKEN_FILE};
use super::steps;
use crate::args::InitArgs;
use crate::failure::Failure;
use crate::location::Location;
use crate::program::{PROGRAM, command, set_invocation};
use crate::run::control;
use crate::run::requests::{Request, clusters};
use crate::service;

const BY_HAND: &str = "set up the nodes by hand; see docs/sources/logs-and-disks.md in the repository";

/// Changes nothing if it fails.
pub(super) async fn run(args: &InitArgs, address: &str, registry: &Registry) -> Result<String, Failure> {
    let file = &args.file;
    set_invocation(Location::Named(file.clone()).invocation());
    let before = read(file, registry)?;
    let address = Address::parse(address, before.node_listener()).map_err(Failure::Usage)?;
    let (mut nodes, former) = find_nodes(&before, select_cluster(&before, args)?).await?;
    let local = skip_unneeded(&mut nodes, &before);
    if nodes.is_empty() {
        return Ok(local + "No node is left to set up, so nothing was changed.\n");
    }

    let mut changes = Changes::default();
    let created = secrets::create_missing(file, &before, &address, &mut changes)?;
    let addition = before.node_listener().is_none().then(|| source(&address, &nodes));
    let plan = build_with(file, addition.as_deref().unwrap_or_default(), registry)?;
    let (shared, caller) = (Shared::read(&plan, &address)?, Owner::caller());
    changes.create_directory(DIRECTORY.as_ref(), caller)?;
    for node in &nodes {
        node.write(&address, &shared, caller, &mut changes)?;
    }
    if let Some(addition) = &addition {
        changes.append(file, addition)?;
    }
    // The file may be newer than the running agent, even if it had the source already.
    let reloaded = reload(&plan).await?;
    changes.keep();

    let path = shell_word(&file.display().to_string());
    let mut text = local;
    // Writing to a String cannot fail.
    if !created.is_empty() {
        let _ = writeln!(text, "Wrote {} next to {path}.", created.join(", "));
    }
    let _ =
        writeln!(text, "Wrote one directory for each node in {DIRECTORY}. They contain the token of their cluster.");
    if addition.is_some() {
        let _ = writeln!(text, "Added the source `agents` to {path}.");
    } else if !created.is_empty() {
        text.push_str(
            "The secrets are new, so install every node again. For another cluster, repeat this with its --cluster.\n",
        );
    }
    if is_loopback(&address.host) && !nodes.iter().all(|node| is_loopback(node.host())) {
        let _ = writeln!(
            text,
            "warning: other machines cannot reach {}. For them, delete the source `agents` and {CERTIFICATE_FILE}, and \
             repeat this command with the name of this machine",
            address.host
        );
    }
    let steps = next_steps(&plan, file, &address, [&nodes, &former], reloaded.is_some());
    Ok(text + &reloaded.unwrap_or_default() + &steps)
}

fn next_steps(plan: &Plan, file: &Path, address: &Address, [nodes, former]: [&[Node]; 2], is_running: bool) -> String {
    let mut steps = vec![
        "install the tidegate package on each node".to_owned(),
        format!("allow the nodes to connect to TCP port {} of {}", address.port, address.host),
    ];
    let path = shell_word(&file.display().to_string());
    match (is_running, service::is_file(file)) {
        (true, _) => {}
        (false, true) => steps.push("sudo systemctl restart tidegate".to_owned()),
        (false, false) => {
            steps.push(format!("start or restart the agent with {path}"));
            let directory = file.parent().unwrap_or(file);
            let names = plan.files().filter_map(|path| path.strip_prefix(directory).ok());
            let names = names.filter(|name| name.is_relative() && file.with_file_name(name).is_file());
            steps.extend(service::is_installed().then(|| steps::copy_to_service(file, names)));
        }
    }
    steps.extend(nodes.iter().map(Node::commands));
    let listed = plan.agents_source().map(ConfiguredSource::measured).unwrap_or_default();
    let missing = entries(nodes.iter().filter(|node| !listed.contains(&node.resource())));
    let edits = [
        (!missing.is_empty()).then(|| format!("add {missing} to `nodes` of the source `agents`")),
        (!former.is_empty()).then(|| {
            format!(
                "the cluster no longer has {}; unless it will return, move it from `nodes` to `removed` of the source `agents`",
                entries(former)
            )
        }),
    ];
    if edits.iter().any(Option::is_some) {
        steps.extend(edits.into_iter().flatten());
        steps.push(command("reload"));
    }
    steps::list(steps) + "If a listed node sends nothing for five minutes, `not-measured` opens.\n"
}

/// Leaves out the removed nodes, and those that the central agent measures itself. Returns a line for each of the latter.
fn skip_unneeded(nodes: &mut Vec<Node>, plan: &Plan) -> String {
    let forwarded = plan.agents_source().and_then(ConfiguredSource::agents);
    nodes.retain(|node| !forwarded.is_some_and(|(agents, _)| agents.is_removed(&node.resource())));
    let own = || plan.sources().iter().filter(|source| source.agents().is_none());
    let local = nodes.extract_if(.., |node| own().any(|source| source.measured().contains(&node.resource())));
    let describe = |node: Node| {
        let has_log = own()
            .filter(|source| source.has_coverage())
            .filter_map(ConfiguredSource::tail)
            .any(|tail| tail.resource().covers(&node.resource()));
        let advice = if has_log { "" } else { " For its log, add a `tail` source." };
        format!("{} needs no node agent, because the central agent measures it.{advice}\n", node.entry())
    };
    local.map(describe).collect()
}

/// Reads a file to which node agents can be added. Under `sudo`, the secrets in the environment are missing.
fn read(file: &Path, registry: &Registry) -> Result<Plan, Failure> {
    let refuse = |problem: &str| Err(Failure::Failed(format!("{} {problem}", file.display())));
    if file.try_exists().is_ok_and(|exists| !exists) {
        return refuse(&format!(
            "does not exist; name the central agent's file, as in `sudo {PROGRAM} init {} --node-agents HOST`, or \
             create one with `{PROGRAM} init`",
            service::FILE
        ));
    }
    let config = Config::read(file).map_err(Failure::Config)?;
    if config.has_shared_state() {
        return refuse(&format!("has `[shared_state]`, so {BY_HAND}"));
    }
    let plan = config.build_degraded(registry).map_err(Failure::Config)?;
    if plan.agents_source().is_some() && plan.node_listener().is_none() {
        return refuse(&format!("has a source `agents` without `listen`, so {BY_HAND}"));
    }
    Ok(plan)
}

fn cluster_name(cluster: &KurrentDb) -> &str {
    cluster.cluster().cluster.as_deref().unwrap_or_default()
}

fn select_cluster<'a>(plan: &'a Plan, args: &InitArgs) -> Result<&'a KurrentDb, Failure> {
    let all: Vec<_> = plan.sources().iter().filter_map(ConfiguredSource::kurrentdb).collect();
    let found = match (&args.cluster, &all[..]) {
        (Some(name), _) => all.iter().find(|one| cluster_name(one) == name),
        (None, [only]) => Some(only),
        (None, _) => None,
    };
    found.copied().ok_or_else(|| {
        let names: Vec<_> = all.iter().map(|one| escape(cluster_name(one))).collect();
        let file = args.file.display();
        Failure::Usage(if names.is_empty() {
            format!("{file} has no source of type kurrentdb; name the file of the central agent")
        } else {
            format!("select a cluster of {file} with --cluster: {}", names.join(", "))
        })
    })
}

/// Returns the present and the former nodes, under the names that the agent uses.
async fn find_nodes(plan: &Plan, cluster: &KurrentDb) -> Result<(Vec<Node>, Vec<Node>), Failure> {
    let remembering = clusters::with_memory(plan.storage().dir(), cluster).await;
    let state = remembering.as_ref().unwrap_or(cluster).state().await;
    let name = cluster_name(cluster);
    if state.nodes.iter().all(|node| node.presence != Presence::Up) {
        return Err(Failure::Failed(format!(
            "no node of cluster {} responds, so their names are unknown; `{command}` shows the cause",
            escape(name),
            command = command("check --probe")
        )));
    }
    let listed = plan.agents_source().map(ConfiguredSource::measured).unwrap_or_default().iter();
    let listed: Vec<_> =
        listed.filter(|one| cluster.cluster().covers(one)).filter_map(|one| one.node.clone()).collect();
    let Members { present, former } = Members::new(&state, &listed);
    let nodes = |names: Vec<Name>| Node::all(name, names.iter().map(|name| &**name)).map_err(Failure::Failed);
    Ok((nodes(present)?, nodes(former)?))
}

fn entries<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> String {
    nodes.into_iter().map(Node::entry).collect::<Vec<_>>().join(", ")
}

/// Returns the table of the source `agents`.
fn source(address: &Address, nodes: &[Node]) -> String {
    format!(
        r#"
[[source]]
type = "agents"                     # receives the logs and measurements of the node agents
listen = "{}"
tls_certificate = "{CERTIFICATE_FILE}"
tls_key = "{KEY_FILE}"
token = {{ file = "{TOKEN_FILE}" }}
nodes = [{}]
"#,
        address.listen(),
        entries(nodes)
    )
}

/// Builds the file with `addition`, before an agent with `--watch-config` can see it.
fn build_with(file: &Path, addition: &str, registry: &Registry) -> Result<Plan, Failure> {
    let text = File::open(file).and_then(text::read).map_err(|error| Failure::failed(&error))? + addition;
    Config::parse(&file.display().to_string(), text)
        .and_then(|config| config.build_degraded(registry))
        .map_err(Failure::Config)
}

/// Returns the report of the running agent; `None` if none responds.
async fn reload(plan: &Plan) -> Result<Option<String>, Failure> {
    let Some(dir) = plan.storage().dir() else { return Ok(None) };
    let response = control::send(dir, &Request::Reload).await.ok().transpose();
    response.map_err(|refusal| Failure::Failed(format!("{refusal}\nNo file was changed.")))
}

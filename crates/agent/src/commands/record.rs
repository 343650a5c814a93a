//! `tidegate record`: records the responses of a cluster.

use std::fs::{File, OpenOptions};
use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use serde_json::Value;
use tidegate::simulated::Recorder;
use tidegate::sinks::console::escape;
use tidegate::sources::kurrentdb::{GossipResponse, KurrentDb};
use tokio::time::sleep;

use crate::args::RecordArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::program::PROGRAM;
use crate::run::configuration::Configuration;
use crate::run::stop::Stop;

const SHORTEST_INTERVAL: Duration = Duration::from_millis(100);

/// Records until a signal arrives or the time is over.
pub(crate) async fn run(args: RecordArgs, context: &Context) -> Result<String, Failure> {
    let screen = &context.screen;
    if args.interval < SHORTEST_INTERVAL {
        let (interval, shortest) = (args.interval.as_secs_f64(), SHORTEST_INTERVAL.as_secs_f64());
        return Err(Failure::Usage(format!("--interval is {interval} s; the shortest is {shortest} s")));
    }
    let source = source(&args, context)?;
    let name = escape(&args.file.display().to_string()).into_owned();
    let failed = |error: std::io::Error| Failure::Failed(format!("cannot write {name}: {error}"));
    let mut stop = Stop::listen()?;
    let mut recorder = Recorder::new(create(&args.file, args.force)?);
    if args.replace_addresses {
        recorder = recorder.with_replaced_addresses();
    }
    screen.print(format!("Recording {} to {name}. Press Ctrl-C to stop.\n", nodes(&source)));

    let mut lines = 0_usize;
    let print = |response: &GossipResponse| {
        lines += 1;
        screen.print(format!("{}  {}: {}\n", response.at.format("%H:%M:%S UTC"), response.node, describe(response)));
    };
    tokio::select! {
        error = recorder.run(&source, args.interval, print) => return Err(failed(error)),
        _ = stop.signal() => {}
        () = sleep(args.duration.unwrap_or(Duration::MAX)) => {}
    }
    recorder.finish().map_err(failed)?;
    let noun = if lines == 1 { "response" } else { "different responses" };
    Ok(format!("Recorded {lines} {noun} to {name}. To replay them: {PROGRAM} simulate --recording {name}\n"))
}

/// Returns the cluster with the nodes on the command line, or one of the configuration file.
fn source(args: &RecordArgs, context: &Context) -> Result<KurrentDb, Failure> {
    if !args.nodes.is_empty() {
        let source = KurrentDb::builder("recorded").with_nodes(&args.nodes).build();
        return source.map_err(|error| Failure::Usage(error.to_string()));
    }
    let configuration = Configuration::read(context.file.path(), &context.registry)?;
    let all: Vec<&KurrentDb> = configuration.plan.sources().iter().filter_map(|source| source.kurrentdb()).collect();
    let name = |source: &&KurrentDb| source.cluster().cluster.as_deref().unwrap_or_default().to_owned();
    let is_selected = |source: &&&KurrentDb| args.cluster.as_ref().is_none_or(|cluster| *cluster == name(source));
    let selected: Vec<&&KurrentDb> = all.iter().filter(is_selected).collect();
    let (file, names) = (configuration.name(), all.iter().map(name).collect::<Vec<_>>().join(", "));
    match (selected.as_slice(), &args.cluster) {
        ([source], _) => Ok((**source).clone()),
        _ if all.is_empty() => Err(Failure::Usage(format!(
            "{file} has no source of type kurrentdb; add one, or name the nodes: {PROGRAM} record {} http://127.0.0.1:2113",
            args.file.display()
        ))),
        (_, Some(cluster)) => Err(Failure::Usage(format!("unknown cluster {cluster:?}; {file} has {names}"))),
        (_, None) => Err(Failure::Usage(format!("{file} has the clusters {names}; choose one with --cluster"))),
    }
}

/// Opens a private file, because a recording has the addresses and the state of the nodes.
fn create(path: &Path, force: bool) -> Result<File, Failure> {
    let opened = match create_new(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists && force => overwrite(path),
        opened => opened,
    };
    opened.map_err(|error| {
        let path = escape(&path.display().to_string()).into_owned();
        if error.kind() == ErrorKind::AlreadyExists {
            return Failure::Usage(format!("{path} already exists; use another name, or --force to overwrite it"));
        }
        Failure::Failed(format!("cannot create {path}: {error}"))
    })
}

#[cfg(unix)]
const PRIVATE: u32 = 0o600;

/// Creates a file. Under `sudo`, it belongs to the caller, who replays it.
fn create_new(path: &Path) -> std::io::Result<File> {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, PRIVATE);
    let file = options.write(true).create_new(true).open(path)?;
    #[cfg(unix)]
    {
        // Some filesystems have no owners.
        let [user, group] = crate::user::sudo_caller();
        let _ = std::os::unix::fs::fchown(&file, user, group);
    }
    Ok(file)
}

/// Empties a file once it is private. A device such as `/dev/stdout` keeps its mode.
fn overwrite(path: &Path) -> std::io::Result<File> {
    let file = OpenOptions::new().write(true).open(path)?;
    if file.metadata()?.is_file() {
        #[cfg(unix)]
        file.set_permissions(std::os::unix::fs::PermissionsExt::from_mode(PRIVATE))?;
        file.set_len(0)?;
    }
    Ok(file)
}

fn nodes(source: &KurrentDb) -> String {
    let nodes: Vec<_> = source.resources().into_iter().filter_map(|resource| resource.node).collect();
    escape(&nodes.join(", ")).into_owned()
}

/// Describes a response in one line: the members that the node sees, or the failure.
fn describe(response: &GossipResponse) -> String {
    let gossip = match &response.gossip {
        Ok(gossip) => gossip,
        Err(error) => return escape(&error.message).into_owned(),
    };
    let member = |member: &Value| {
        let text = |field: &str| member[field].as_str().unwrap_or_default().to_owned();
        let dead = if member["isAlive"] == false { " (dead)" } else { "" };
        format!("{}:{} {}{dead}", text("httpEndPointIp"), member["httpEndPointPort"], text("state"))
    };
    let members: Vec<String> = gossip["members"].as_array().into_iter().flatten().map(member).collect();
    escape(&members.join(", ")).into_owned()
}

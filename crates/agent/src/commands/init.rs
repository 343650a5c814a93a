//! `tidegate init`: writes a first configuration file, or adds node agents to one.

mod aws;
mod integration;
#[cfg(all(unix, feature = "node-setup"))]
mod node_agents;
mod questions;
mod settings;
mod steps;

use std::fs::OpenOptions;
use std::io::{self, ErrorKind, IsTerminal, Write};
use std::path::Path;

use tidegate::config::Plan;
use tidegate::detect::internal::shell_word;

use self::aws::AwsSetup;
use self::integration::Integration;
use self::settings::{STATUS_ADDRESS, Settings};
use crate::args::{DEFAULT_FILE, InitArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::program::PROGRAM;
use crate::service;

const UNKNOWN_SIZE: &str = "The cluster size could not be read. Set `expected_nodes` to the number of voting nodes.\n";

/// Writes the file. Asks for the settings if none are given on the command line of a terminal.
pub(crate) async fn run(args: InitArgs, context: &Context) -> Result<String, Failure> {
    if let Some(address) = &args.node_agents {
        #[cfg(all(unix, feature = "node-setup"))]
        return node_agents::run(&args, address, &context.registry).await;
        #[cfg(not(all(unix, feature = "node-setup")))]
        return Err(Failure::Usage(format!(
            "--node-agents {address} requires Unix and the Cargo feature `node-setup`"
        )));
    }
    let path = args.file.display().to_string();
    if args.file.exists() {
        return Err(Failure::Failed(format!("{path} exists already; name another file, or edit this one")));
    }
    if args.file.parent().is_some_and(|folder| !folder.as_os_str().is_empty() && !folder.exists()) {
        return Err(Failure::Failed(format!("cannot write {path}: its folder does not exist")));
    }
    let asks = args.is_empty() && io::stdin().is_terminal() && io::stderr().is_terminal();
    let registry = context.registry.clone();
    let mut settings = Settings::new(args, &registry).map_err(Failure::Usage)?;
    if asks {
        questions::ask(&mut settings, &registry).await.map_err(|error| match error.kind() {
            ErrorKind::UnexpectedEof => Failure::Failed("cancelled; no file was written".to_owned()),
            _ => Failure::Failed(format!("cannot read the answers: {error}")),
        })?;
    }
    if settings.integrations.is_empty() {
        settings.integrations.push(Integration::console());
    }
    for Integration { sink, setup, destination, .. } in &settings.integrations {
        if let Some(question) = setup.destination.filter(|_| destination.trim().is_empty()) {
            return Err(Failure::Failed(format!("{sink} needs a destination: --integration {sink}=…, the {question}")));
        }
    }
    let plan = settings.build(&registry).map_err(Failure::Usage)?;
    if !asks {
        settings.inspect_cluster(&registry).await;
    }
    let aws = AwsSetup::new(&plan, &settings.file);
    if let Some(aws) = aws.as_ref().filter(|aws| !aws.file.exists()) {
        create(&aws.file, &aws.policy, false)?;
    }
    // The secrets come first, so that `init` can be repeated if one cannot be written.
    for (name, secret) in &settings.secrets {
        create(&settings.secret_path(name), secret, true)?;
    }
    create(&settings.file, &settings.text(), settings.may_contain_secret())?;
    Ok(next_steps(&settings, &plan, aws, &path))
}

/// Writes a new file. Only this user can read a private one.
fn create(path: &Path, text: &str, is_private: bool) -> Result<(), Failure> {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    if is_private {
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    }
    let written = options.open(path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| Failure::Failed(format!("cannot write {}: {error}", path.display())))
}

fn next_steps(settings: &Settings, plan: &Plan, aws: Option<AwsSetup>, path: &str) -> String {
    let mut private: Vec<&str> = settings.secrets.keys().map(String::as_str).collect();
    private.extend(settings.may_contain_secret().then_some(path));
    let private = match private.join(", ") {
        names if names.is_empty() => names,
        names => format!("Only you can read {names}. If another user runs {PROGRAM}, change the owner.\n"),
    };
    let file = if settings.file.as_os_str() == DEFAULT_FILE {
        String::new()
    } else {
        format!(" --config {}", shell_word(path))
    };
    let missing = settings.secret_files().into_iter().filter(|name| !settings.secret_path(name).exists());
    let mut steps: Vec<String> =
        missing.map(|name| format!("save the secret in the file {name}, next to {path}")).collect();
    let policy = aws.as_ref().map(|aws| format!(" and the IAM policy {}", aws.file.display())).unwrap_or_default();
    steps.extend(aws.into_iter().flat_map(|aws| aws.commands));
    steps.extend(steps::create_user(settings, plan));
    let lacks_logs = plan.integrations_without_logs().next().is_some();
    if lacks_logs && settings.nodes.is_empty() {
        steps.push(format!("add a `tail` source to {path}, because no source reads logs yet"));
    }
    steps.push(format!("{PROGRAM} check --probe{file}    # checks the credentials"));
    steps.push(format!("{PROGRAM} test{file}             # sends a test message"));
    steps.push(format!("{PROGRAM} run{file}              # status page: http://{STATUS_ADDRESS}"));
    let (secrets, ca_file) = (settings.secret_files(), settings.ca_file.iter().map(Path::new));
    let files = ca_file.filter(|path| path.is_relative()).chain(secrets.iter().map(Path::new));
    steps.extend(cfg!(target_os = "linux").then(|| steps::copy_to_service(&settings.file, files)));
    if lacks_logs && !settings.nodes.is_empty() {
        let comment = "node agents read the logs, and reach this machine as HOST";
        steps.push(format!("sudo {PROGRAM} init {} --node-agents HOST    # {comment}", service::FILE));
    }
    let size = if settings.size.is_none() && !settings.nodes.is_empty() { UNKNOWN_SIZE } else { "" };
    format!("Wrote {path}{policy}.\n{private}{size}{}", steps::list(steps))
}

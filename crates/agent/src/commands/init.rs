//! `tidegate init`: writes a first configuration file.

mod integration;
mod questions;
mod settings;

use std::fs::OpenOptions;
use std::io::{self, ErrorKind, IsTerminal, Write};
use std::path::Path;

use self::integration::Integration;
use self::settings::{STATUS_ADDRESS, Settings};
use crate::args::{DEFAULT_FILE, InitArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::program::PROGRAM;

const UNKNOWN_SIZE: &str = "The cluster size could not be read. Set `expected_nodes` to the number of voting nodes.\n";

/// Writes the file. Asks for the settings if none are given on the command line of a terminal.
pub(crate) async fn run(args: InitArgs, context: &Context) -> Result<String, Failure> {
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
    settings.validate(&registry).map_err(Failure::Usage)?;
    if !asks {
        settings.inspect_cluster(&registry).await;
    }
    // The secrets come first, so that `init` can be repeated if one cannot be written.
    for (name, secret) in &settings.secrets {
        create(&settings.secret_path(name), secret, true)?;
    }
    create(&settings.file, &settings.text(), settings.may_contain_secret())?;
    Ok(next_steps(&settings, &path))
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

fn next_steps(settings: &Settings, path: &str) -> String {
    let mut private: Vec<&str> = settings.secrets.keys().map(String::as_str).collect();
    private.extend(settings.may_contain_secret().then_some(path));
    let private = match private.join(", ") {
        names if names.is_empty() => names,
        names => format!("Only you can read {names}. If another user runs {PROGRAM}, change the owner.\n"),
    };
    let file = if settings.file.as_os_str() == DEFAULT_FILE { String::new() } else { format!(" --config {path}") };
    let missing = settings.secret_files().into_iter().filter(|name| !settings.secret_path(name).exists());
    let mut steps: Vec<String> =
        missing.map(|name| format!("save the secret in the file {name}, next to {path}")).collect();
    steps.push(format!("{PROGRAM} check --probe{file}    # checks the credentials"));
    steps.push(format!("{PROGRAM} test{file}             # sends a test message"));
    steps.push(format!("{PROGRAM} run{file}              # status page: http://{STATUS_ADDRESS}"));
    let numbered = (1..).zip(steps).map(|(number, step)| format!("  {number}. {step}\n"));
    let size = if settings.size.is_none() && !settings.nodes.is_empty() { UNKNOWN_SIZE } else { "" };
    format!("Wrote {path}.\n{private}{size}Next:\n{}", numbered.collect::<String>())
}

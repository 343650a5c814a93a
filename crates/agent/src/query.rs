//! Passes the request of a command to the running agent, or answers it from the stored state.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use tidegate::config::{Config, Storage};
use tidegate::postgres::check_not_moved;
use tidegate::router::{AlertSettings, Integration, MuteWindow};
use tidegate::store::StoreErrorKind;

use crate::args::StateArgs;
use crate::context::Context;
use crate::failure::{Failure, chain};
use crate::program::PROGRAM;
use crate::report;
use crate::run::integrations::valid_integrations;
use crate::run::requests::{Request, Tools};
use crate::run::state::{self, LOGS, failure};
use crate::run::{control, shard};

/// The parts of a configuration that requests need while the agent is stopped.
pub(crate) struct Settings {
    pub(crate) integrations: Vec<Integration>,
    pub(crate) alerts: AlertSettings,
    pub(crate) windows: Vec<MuteWindow>,
}

impl Settings {
    /// Reads the valid parts of the file, and the integrations in the state folder. Reads no secrets.
    pub(crate) fn read(config: Option<&Config>, dir: Option<&Path>, context: &Context) -> Self {
        let Context { registry, screen } = context;
        let (mut planned, errors) = config.map(|config| config.integrations(registry)).unwrap_or_default();
        let (created, has_errors) = dir.map(|dir| valid_integrations(dir, registry)).unwrap_or_default();
        planned.extend(created);
        if errors.is_some() || has_errors {
            screen.say(format!("note: integrations with errors are left out; `{PROGRAM} check` lists the errors\n"));
        }
        let alerts = config.map(|config| config.alert_settings(registry)).transpose();
        let windows = config.map(|config| config.mutes(registry)).transpose();
        if alerts.is_err() || windows.is_err() {
            screen.say(format!(
                "note: the mutes or severities of the file are left out; `{PROGRAM} check` lists the errors\n"
            ));
        }
        Self {
            integrations: planned.iter().map(|planned| planned.integration().clone()).collect(),
            alerts: alerts.ok().flatten().unwrap_or_default(),
            windows: windows.ok().flatten().unwrap_or_default(),
        }
    }
}

/// Returns the configuration file if it has no state folder, or none yet.
pub(crate) fn config_without_state(args: &StateArgs) -> Result<Option<Config>, Failure> {
    if args.state_dir.is_some() {
        return Ok(None);
    }
    let config = Config::read(&args.file.config).map_err(Failure::Config)?;
    let storage = config.storage().map_err(Failure::Config)?;
    let is_missing = storage.dir().is_none_or(|dir| matches!(dir.try_exists(), Ok(false)));
    Ok(is_missing.then_some(config))
}

/// The stored state that a command uses, and the configuration file that names it.
pub(crate) struct Stored {
    pub(crate) dir: PathBuf,
    storage: Storage,
    config: Option<Config>,
}

/// Finds the state folder. Reads no other setting of the configuration file.
pub(crate) fn stored(args: &StateArgs) -> Result<Stored, Failure> {
    let config = match args.state_dir {
        Some(_) => None,
        None => Some(Config::read(&args.file.config).map_err(Failure::Config)?),
    };
    let storage = match (&args.state_dir, &config) {
        (None, Some(config)) => config.storage().map_err(Failure::Config)?,
        (dir, _) => Storage::at(dir.clone().unwrap_or_default()),
    };
    let file = args.file.config.display();
    let Some(dir) = storage.dir().map(Path::to_path_buf) else {
        let message = format!(
            "{file} keeps the state in memory (`state_dir` is \"\"), but this command needs a state folder; to reload the \
             file, send SIGHUP to the agent"
        );
        return Err(Failure::Failed(message));
    };
    let name = dir.display();
    let problem = match std::fs::metadata(&dir) {
        Err(error) if error.kind() == ErrorKind::NotFound && config.is_some() => {
            format!(
                "{name} does not exist: {PROGRAM} has not run with this `state_dir` of {file} yet, or the disk is full"
            )
        }
        Err(error) => format!("cannot read {name}: {error}"),
        Ok(_) if config.is_none() && !LOGS.iter().any(|log| dir.join(log).exists()) => {
            format!("{name} is not a state folder of {PROGRAM}")
        }
        Ok(_) => return Ok(Stored { dir, storage, config }),
    };
    Err(Failure::Failed(problem))
}

/// Answers a request about the stored state, and prints the answer on standard output.
pub(crate) async fn run(args: &StateArgs, request: Request, context: &Context) -> Result<String, Failure> {
    let Stored { dir, storage, config } = stored(args)?;
    // The running program needs neither the file nor the secrets in the environment of this one.
    let answer = match state::open(&dir, &storage).await {
        Ok(state) => {
            let Settings { integrations, alerts, windows } = Settings::read(config.as_ref(), Some(&dir), context);
            let registry = context.registry.clone();
            let of_route = config.as_ref().filter(|_| matches!(request, Request::Route(_)));
            let catalog = of_route.map(|config| config.catalog(&registry)).unwrap_or_default().into();
            let tools = Tools { registry, state, integrations, alerts, catalog, windows, handle: None, member: None };
            answer_when_stopped(tools, &dir, config.as_ref(), request).await?
        }
        Err(error) if error.kind() == StoreErrorKind::InUse => control::send(&dir, &request)
            .await
            .unwrap_or_else(|cause| Err(format!("{}, which does not respond: {cause}", chain(&error)))),
        Err(error) if error.kind() == StoreErrorKind::Denied => {
            let advice = "run the command as the user of the agent, such as with `sudo -u tidegate`";
            return Err(Failure::Failed(format!("cannot read {}: {}; {advice}", dir.display(), chain(&error))));
        }
        Err(error) => return Err(failure(&dir, &error)),
    };
    print(answer.map_err(Failure::Failed)?).await
}

/// Answers a request while no agent has the state folder open.
async fn answer_when_stopped(
    tools: Tools,
    dir: &Path,
    config: Option<&Config>,
    request: Request,
) -> Result<control::Response, Failure> {
    if let Some(settings) = config.map(Config::shared_state).transpose().map_err(Failure::Config)?.flatten() {
        return Ok(shard::answer_when_stopped(&settings, tools, request).await);
    }
    if config.is_none() && shard::is_shard_folder(dir) {
        let advice = "run the command on the active agent, or with --config";
        return Ok(Err(format!("the agent of {} is not running, and its state is shared; {advice}", dir.display())));
    }
    check_not_moved(tools.state.state()).await.map_err(|error| failure(dir, &error))?;
    Ok(tools.answer(request).await)
}

/// Prints on standard output. Ignores a reader that has closed it, such as `head`.
pub(crate) async fn print(text: String) -> Result<String, Failure> {
    match tokio::task::spawn_blocking(move || report::print(&text)).await {
        Ok(Err(failure)) => Err(failure),
        _ => Ok(String::new()),
    }
}

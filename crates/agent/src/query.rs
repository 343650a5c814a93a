//! Passes the request of a command to the running agent, or answers it from the stored state.

use std::error::Error;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use tidegate::config::{Config, Storage};
use tidegate::postgres::check_not_moved;
use tidegate::router::{AlertSettings, Integration, MuteWindow};
use tidegate::store::StoreErrorKind;
use tidegate::store::disk::Directory;

use crate::args::StateArgs;
use crate::context::Context;
use crate::failure::{Failure, chain};
use crate::program::{PROGRAM, command};
use crate::run::integrations::valid_integrations;
use crate::run::requests::{Request, Tools};
use crate::run::state::{self, LOGS, Opened, failure};
use crate::run::{control, shard};
use crate::{hint, report, user};

/// The parts of a configuration that requests need while the agent is stopped.
pub(crate) struct Settings {
    pub(crate) integrations: Vec<Integration>,
    pub(crate) alerts: AlertSettings,
    pub(crate) windows: Vec<MuteWindow>,
}

impl Settings {
    /// Reads the valid parts of the file, and the integrations in the state folder. Reads no secrets.
    pub(crate) fn read(config: Option<&Config>, dir: Option<&Path>, context: &Context) -> Self {
        let Context { registry, screen, .. } = context;
        let (mut planned, errors) = config.map(|config| config.integrations(registry)).unwrap_or_default();
        let (created, has_errors) = dir.map(|dir| valid_integrations(dir, registry)).unwrap_or_default();
        planned.extend(created);
        if errors.is_some() || has_errors {
            screen.print(format!(
                "note: integrations with errors are left out; `{}` lists the errors\n",
                command("check")
            ));
        }
        let alerts = config.map(|config| config.alert_settings(registry)).transpose();
        let windows = config.map(|config| config.mutes(registry)).transpose();
        if alerts.is_err() || windows.is_err() {
            screen.print(format!(
                "note: the mutes or severities of the file are left out; `{}` lists the errors\n",
                command("check")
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
pub(crate) fn config_without_state(args: &StateArgs, context: &Context) -> Result<Option<Config>, Failure> {
    if args.state_dir.is_some() {
        return Ok(None);
    }
    let config = context.file.read()?;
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
pub(crate) fn stored(args: &StateArgs, context: &Context) -> Result<Stored, Failure> {
    let config = match args.state_dir {
        Some(_) => None,
        None => Some(context.file.read()?),
    };
    let storage = match (&args.state_dir, &config) {
        (None, Some(config)) => config.storage().map_err(Failure::Config)?,
        (dir, _) => Storage::at(dir.clone().unwrap_or_default()),
    };
    let file = context.file.path().display();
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
                "{name} does not exist: {PROGRAM} has not run with this `state_dir` of {file} yet, or the disk is full. If the \
                 agent uses another file, name that with --config FILE"
            )
        }
        Err(error) if error.kind() == ErrorKind::PermissionDenied => return Err(denied(&dir, &error)),
        Err(error) => format!("cannot read {name}: {error}"),
        Ok(_) if config.is_none() && LOGS.iter().all(|log| matches!(dir.join(log).try_exists(), Ok(false))) => {
            format!("{name} is not a state folder of {PROGRAM}")
        }
        Ok(_) => return Ok(Stored { dir, storage, config }),
    };
    Err(Failure::Failed(problem))
}

/// Describes a state folder that this user may not open.
pub(crate) fn denied(dir: &Path, error: &dyn Error) -> Failure {
    let advice =
        hint::with_sudo().unwrap_or_else(|| "All its files must belong to the owner of the directory.".to_owned());
    Failure::Failed(format!("cannot read {}: {}\n{}", dir.display(), chain(error), advice.trim_end()))
}

/// Answers a request about the stored state, and prints the answer on standard output.
pub(crate) async fn run(args: &StateArgs, request: Request, context: &Context) -> Result<String, Failure> {
    let Stored { dir, storage, config } = stored(args, context)?;
    let dir = user::enter(&dir).map_err(|error| Failure::failed(&error))?;
    // The running program needs neither the file nor the secrets in the environment of this one.
    let answer = match state::open(&Directory::new(&dir), storage.bulk_bytes()).await {
        // It would close an alert, and could not record that.
        Ok(Opened::Full(_, error)) if matches!(request, Request::Close(_)) && !shard::is_shard_folder(&dir) => {
            return Err(failure(&dir, &error));
        }
        Ok(Opened::WithSpace(state) | Opened::Full(state, _)) => {
            let Settings { integrations, alerts, windows } = Settings::read(config.as_ref(), Some(&dir), context);
            let registry = context.registry.clone();
            let of_route = if matches!(request, Request::Route(_)) { config.as_ref() } else { None };
            let catalog = of_route.map(|config| config.catalog(&registry)).unwrap_or_default().into();
            let tools = Tools {
                registry,
                state,
                integrations,
                alerts,
                catalog,
                windows,
                handle: None,
                member: None,
                node_agents: None,
                missing_heartbeat: "",
                login: None,
            };
            answer_when_stopped(tools, &dir, config.as_ref(), request).await?
        }
        Err(error) if error.kind() == StoreErrorKind::InUse => control::send(&dir, &request)
            .await
            .unwrap_or_else(|cause| Err(format!("{}, which does not respond: {cause}", chain(&error)))),
        Err(error) if error.kind() == StoreErrorKind::Denied => return Err(denied(&dir, &error)),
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

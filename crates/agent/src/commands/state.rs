//! `tidegate state`: moves the state between a folder and a shard.

use std::path::Path;

use tidegate::config::{Registry, SharedState, Storage};
use tidegate::postgres::{Shard, Transfer};
use tidegate::router::StateDir;
use tidegate::sinks::console::escape;
use tidegate::store::Space;
use tidegate::store::disk::Directory;

use crate::args::{TransferArgs, TransferCommand};
use crate::context::Context;
use crate::failure::Failure;
use crate::program::{PROGRAM, command};
use crate::run::integrations::{self, sealed};
use crate::run::state::{self, Opened};
use crate::state_files::DATABASE;
use crate::user;

pub(crate) async fn run(args: TransferArgs, context: &Context) -> Result<String, Failure> {
    let config = context.file.read()?;
    let Some(settings) = config.shared_state().map_err(Failure::Config)? else {
        let file = context.file.path().display();
        return Err(Failure::Failed(format!(
            "{file} has no [shared_state]; add it, to name the database and the shard"
        )));
    };
    let storage = config.storage().map_err(Failure::Config)?;
    let (TransferCommand::Import { folder } | TransferCommand::Export { folder, .. }) = &args.command;
    let Some(dir) = folder.as_deref().or(storage.dir()) else {
        return Err(Failure::Usage("the file has no `state_dir`; name a state folder".to_owned()));
    };
    let shard = crate::run::shard::open(&settings)?;
    let name = format!("shard `{}`", settings.shard());
    let folder = escape(&dir.display().to_string()).into_owned();
    let dir = &user::enter(dir).map_err(|error| Failure::failed(&error))?;
    Ok(match args.command {
        TransferCommand::Import { .. } => {
            let transfer = import(&shard, &settings, dir, &storage).await?;
            let verb = if transfer.restored { "Restored the backup" } else { "Moved" };
            format!("{verb} {folder} to {name}: {}.\nStart the agents.\n", summary(&transfer))
        }
        TransferCommand::Export { backup: false, .. } => {
            let summary = summary(&export(&shard, &settings, dir, &storage, &context.registry, false).await?);
            format!(
                "Moved {name} to {folder}: {summary}.\n\
                 To change the token or the database: edit [shared_state], then run `{}`.\n\
                 To run a single agent instead: remove [shared_state], set `state_dir` to this folder, and make the user of the agent its owner.\n",
                command(&format!("state import {folder}"))
            )
        }
        TransferCommand::Export { backup: true, .. } => {
            let summary = summary(&export(&shard, &settings, dir, &storage, &context.registry, true).await?);
            format!("Copied {name} to {folder}: {summary}.\n")
        }
    })
}

async fn import(shard: &Shard, settings: &SharedState, dir: &Path, storage: &Storage) -> Result<Transfer, Failure> {
    let empty = || Failure::Failed(format!("{} has no state of a single agent of {PROGRAM}", dir.display()));
    // Opening it would create a state.
    if matches!(dir.join(DATABASE).try_exists(), Ok(false)) {
        return Err(empty());
    }
    let folder = open(dir, storage).await?;
    // The folder of a standby would erase an exported shard.
    if folder.state().load(Space::Lane, "").await.map_err(|error| state::failure(dir, &error))?.is_empty() {
        return Err(empty());
    }
    let mut extra = folder.positions_in_bulk().await.map_err(|error| state::failure(dir, &error))?;
    let text = integrations::read_file(dir).map_err(Failure::Failed)?;
    extra.push(sealed::seal(&text, settings.token()).map_err(Failure::Failed)?);
    shard.import(folder.state(), &extra).await.map_err(|error| Failure::failed(&error))
}

async fn export(
    shard: &Shard,
    settings: &SharedState,
    dir: &Path,
    storage: &Storage,
    registry: &Registry,
    is_backup: bool,
) -> Result<Transfer, Failure> {
    // A wrong token must stop the export before the shard is marked. The export reports the errors of the shard itself.
    if let Ok(Some(value)) = sealed::find(&shard.reader()).await {
        sealed::open(&value, settings.token()).map_err(Failure::Failed)?;
    }
    let folder = open(dir, storage).await?;
    let transfer = if is_backup { shard.backup(folder.state()).await } else { shard.export(folder.state()).await };
    let transfer = transfer.map_err(|error| Failure::failed(&error))?;
    let incomplete = |reason| Failure::Failed(format!("{reason}; the folder is incomplete, so repeat the command"));
    if let Some(text) = sealed::load(folder.state(), settings.token()).await.map_err(incomplete)? {
        for name in integrations::export(dir, &text, registry).map_err(incomplete)? {
            tracing::warn!(
                name,
                "left out an integration that names a file or a variable; add it to the configuration file"
            );
        }
    }
    crate::run::shard::forget_folder(dir);
    Ok(transfer)
}

async fn open(dir: &Path, storage: &Storage) -> Result<StateDir, Failure> {
    let folder = match state::open(&Directory::new(dir), storage.bulk_bytes()).await {
        Ok(Opened::WithSpace(folder)) => folder,
        // A transfer writes to both sides.
        Ok(Opened::Full(_, error)) | Err(error) => return Err(state::failure(dir, &error)),
    };
    if dir.join(StateDir::JOURNAL).exists() {
        let advice = "run a single agent with it once, which converts it";
        return Err(Failure::Failed(format!("{} has the format of an earlier version; {advice}", dir.display())));
    }
    Ok(folder)
}

fn summary(transfer: &Transfer) -> String {
    if transfer.repeated {
        return "an earlier run has completed this".to_owned();
    }
    format!("records {}, bytes {}, SHA-256 {}", transfer.records, transfer.bytes, transfer.checksum)
}

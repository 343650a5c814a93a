//! `tidegate repair`: finds and removes damaged records in the stored logs.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use tidegate::store::disk::{self, Damage, Directory, Folder};
use tidegate::store::{DiskState, StoreError, StoreErrorKind};

use crate::args::RepairArgs;
use crate::context::Context;
use crate::failure::{Failure, chain};
use crate::query::{denied, stored};
use crate::run::state::{LOGS, failure};
use crate::user;

/// Checks the state file, and reads both logs completely. Blocks the thread.
pub(crate) fn run(args: &RepairArgs, context: &Context) -> Result<String, Failure> {
    let dir = user::enter(&stored(&args.state, context)?.dir).map_err(|error| Failure::failed(&error))?;
    // The agent does the same at its start. It repairs single records by itself.
    DiskState::open(&dir).map_err(|error| refused(&dir, &error))?;
    let mut text = String::new();
    let mut found = 0;
    for log in LOGS {
        let folder = dir.join(log);
        if !folder.exists() {
            continue;
        }
        let files = Folder::created_by_lock(Directory::new(&dir).join(log));
        let examined = if args.yes { disk::repair_in(Arc::new(files)) } else { disk::inspect_in(&files) };
        let damages = examined.map_err(|error| refused(&folder, &error))?;
        found += damages.len();
        for Damage { file, offset, bytes, events, why, .. } in &damages {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{log}: {file}, at byte {offset}: bytes {bytes}, events {events}: {why}");
        }
    }
    match (found, args.yes) {
        (0, _) => Ok("The logs are not damaged.\n".to_owned()),
        (_, true) => {
            text.push_str("The damaged records were moved to files that end with .damaged, next to the logs.\n");
            Ok(text)
        }
        (_, false) => {
            context.screen.print(text);
            Err(Failure::Failed(format!(
                "damaged records: {found}; remove them with --yes; their events are not delivered"
            )))
        }
    }
}

fn refused(dir: &Path, error: &StoreError) -> Failure {
    match error.kind() {
        StoreErrorKind::InUse => Failure::Failed(format!("{}; stop it before the repair", chain(error))),
        // The error says what to do: this command cannot repair it.
        StoreErrorKind::Damaged => Failure::Failed(chain(error)),
        StoreErrorKind::Denied => denied(dir, error),
        _ => failure(dir, error),
    }
}

//! The identity of a shard's database. It is kept in the state directory, for a start without the database.

use std::path::{Path, PathBuf};

use tidegate::config::SharedState;

use crate::run::{private_file, stores};

const FILE: &str = "database-id";

pub(super) struct Installation {
    dir: PathBuf,
    /// Empty if this agent has never reached the database.
    pub(super) database: String,
}

impl Installation {
    pub(super) fn read(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), database: std::fs::read_to_string(dir.join(FILE)).unwrap_or_default() }
    }

    pub(super) fn update(&mut self, database: String) {
        if database == self.database {
            return;
        }
        self.database.clone_from(&database);
        let file = self.dir.join(FILE);
        // A slow disk must not delay a takeover.
        drop(tokio::task::spawn_blocking(move || {
            if let Err(error) = private_file::replace(&file, database.as_bytes()) {
                tracing::warn!(%error, file = %file.display(), "cannot save the identity of the database");
            }
        }));
    }

    /// Returns the name whose hash is in the pager keys. The token distinguishes two clones of a database.
    pub(super) fn unique_name(&self, settings: &SharedState) -> String {
        if self.database.is_empty() {
            return stores::unique_name(&self.dir);
        }
        let token = settings.token().reveal().ok();
        format!("{} {} {}", self.database, settings.shard(), token.as_deref().unwrap_or_default())
    }
}

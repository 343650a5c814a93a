use std::fmt;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use serde::de::DeserializeOwned;
use tidegate_router::{AlertSettings, MuteWindow};

use crate::build::build;
use crate::build::parts::{
    alert_settings, central_urls, integrations, issue_kinds, mute_windows, possible_issues, shared_state, storage,
    value,
};
use crate::difference::changes;
use crate::document::{Document, Masks};
use crate::report::{Problem, Report};
use crate::tree::Table;
use crate::{
    ChangedSection, ConfigErrorKind, ConfigErrors, Plan, PlannedIntegration, Registry, SharedState, Storage, syntax,
};

/// A configuration file with valid TOML syntax. [`build`](Config::build) checks its contents.
#[derive(Clone)]
pub struct Config {
    document: Document,
    root: Table,
}

impl Config {
    /// The largest configuration file accepted: 32 MiB, or 3 kB for each of 10,000 clusters.
    #[doc(hidden)]
    pub const MAX_BYTES: u64 = 32 << 20;

    /// Reads the file at `path`, of at most 32 MiB. It is UTF-8, or UTF-16 with a byte order mark.
    ///
    /// # Errors
    /// If the file cannot be read, is a folder, is too large, or is not valid text or TOML.
    pub fn read(path: impl AsRef<Path>) -> Result<Self, ConfigErrors> {
        let path = path.as_ref();
        let name = path.display().to_string();
        let text = read(path).map_err(|cause| {
            let problem = Problem::of_file(ConfigErrorKind::Unreadable, format!("cannot read {name}: {cause}"));
            problem.into_error(&Document::new(&name, String::new()), &Masks::default())
        })?;
        Self::parse(&name, text)
    }

    /// Parses `text` as the contents of the file `name`. Relative paths start in the folder of `name`.
    ///
    /// # Errors
    /// If the text is not valid TOML.
    pub fn parse(name: &str, text: impl Into<String>) -> Result<Self, ConfigErrors> {
        let document = Document::new(name, text.into());
        let root = syntax::parse(&document)?;
        Ok(Self { document, root })
    }

    /// Builds the sources, detectors and integrations of the file with the types in `registry`.
    ///
    /// # Errors
    /// All errors in the file: unknown keys and types, invalid, missing and contradictory values, unreadable secrets.
    pub fn build(&self, registry: &Registry) -> Result<Plan, ConfigErrors> {
        build(Report::new(&self.document), &self.root, registry)
    }

    /// Like [`build`](Self::build), but most unreadable secrets and authorities are warnings: see [`Plan::unreadable`].
    ///
    /// # Errors
    /// All other errors in the file.
    #[doc(hidden)]
    pub fn build_degraded(&self, registry: &Registry) -> Result<Plan, ConfigErrors> {
        build(Report::new(&self.document).with_unreadable_allowed(), &self.root, registry)
    }

    /// Returns the settings of the state folder. The rest of the file is not checked, and no secrets are read.
    ///
    /// # Errors
    /// If one of these settings is invalid.
    pub fn storage(&self) -> Result<Storage, ConfigErrors> {
        storage(&self.document, &self.root)
    }

    /// Returns whether the file has `[shared_state]`. Nothing is checked, and no secrets are read.
    pub fn has_shared_state(&self) -> bool {
        self.root.get("shared_state").is_some()
    }

    /// Returns the settings of `[shared_state]`, if the file has them. The rest of the file is not checked.
    ///
    /// # Errors
    /// If one of these settings is invalid, or a secret cannot be read.
    pub fn shared_state(&self) -> Result<Option<SharedState>, ConfigErrors> {
        shared_state(&self.document, &self.root)
    }

    /// Builds the integrations that have no errors, and returns the errors of the others. The rest of the file is not
    /// checked, and no secrets are read.
    pub fn integrations(&self, registry: &Registry) -> (Vec<PlannedIntegration>, Option<ConfigErrors>) {
        integrations(&self.document, &self.root, registry)
    }

    /// Returns the settings of the source `alertmanager`, or the defaults. The rest of the file is not checked, and no
    /// secrets are read.
    ///
    /// # Errors
    /// If this source is invalid.
    pub fn alert_settings(&self, registry: &Registry) -> Result<AlertSettings, ConfigErrors> {
        alert_settings(&self.document, &self.root, registry)
    }

    /// Returns the maintenance windows. The rest of the file is not checked, and no secrets are read.
    ///
    /// # Errors
    /// If a `[[mute]]` is invalid.
    pub fn mutes(&self, registry: &Registry) -> Result<Vec<MuteWindow>, ConfigErrors> {
        mute_windows(&self.document, &self.root, registry)
    }

    /// Returns the [built-in kinds of issues](Registry::issue_kinds) and the names of the rules and checks. The file is not
    /// checked.
    pub fn issue_kinds(&self, registry: &Registry) -> Vec<String> {
        issue_kinds(&self.document, &self.root, registry)
    }

    /// Returns the URLs of the central agents, if forwarding to them is the only integration. The file is not checked.
    #[doc(hidden)]
    pub fn central_urls(&self, registry: &Registry) -> Vec<String> {
        central_urls(&self.document, &self.root, registry)
    }

    /// Returns the issues that the valid parts of the file can open. Reads no secrets.
    #[doc(hidden)]
    pub fn catalog(&self, registry: &Registry) -> tidegate_router::routing::Catalog {
        possible_issues(&self.document, &self.root, registry)
    }

    /// Deserializes the value of a top-level key, such as `integration`; `None` if it is missing. The rest of the file is not
    /// checked.
    ///
    /// # Errors
    /// If the value does not fit the type.
    pub fn value<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>, ConfigErrors> {
        value(&self.document, &self.root, key)
    }

    /// Returns the sections whose values differ from those of the earlier file `before`.
    pub fn changes_since(&self, before: &Self) -> Vec<ChangedSection> {
        changes(&before.root, &self.root)
    }
}

impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Config").field("file", &self.document.name).finish_non_exhaustive()
    }
}

/// Returns the text of the file, or the reason why it cannot be read.
fn read(path: &Path) -> Result<String, String> {
    let describe = |error: std::io::Error| match error.kind() {
        std::io::ErrorKind::NotFound => "file not found".to_owned(),
        std::io::ErrorKind::PermissionDenied => "permission denied for this user".to_owned(),
        _ => tidegate_base::error::describe(&error),
    };
    if std::fs::metadata(path).map_err(describe)?.is_dir() {
        return Err("it is a folder; name a file in it".to_owned());
    }
    let mut bytes = Vec::new();
    File::open(path).and_then(|file| file.take(Config::MAX_BYTES + 1).read_to_end(&mut bytes)).map_err(describe)?;
    if bytes.len() as u64 > Config::MAX_BYTES {
        return Err(format!("the file is larger than {} MiB; is it the right file?", Config::MAX_BYTES >> 20));
    }
    tidegate_base::text::decode(&bytes).valid().map(Into::into).map_err(|error| error.to_string())
}

//! The integrations that clients create with the integrations API. They are stored in the state folder, in the form of a
//! configuration file, and in the shared state if there is one.

mod file;
pub(crate) mod sealed;
mod shard;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use chrono::{DateTime, Utc};
use serde_json::{Map, Value};
use tidegate::base::Random;
use tidegate::config::{Config, ConfigErrors, PlannedIntegration, Registry};
use tidegate::status::{IntegrationError, IntegrationStore, StoredIntegration};
use tokio::sync::Notify;

use self::file::IntegrationsFile;
use self::shard::Origin;
pub(crate) use self::shard::export;
use crate::failure::Failure;
use crate::run::configuration::ConfigFile;
use crate::state_files::INTEGRATIONS as FILE;
use crate::toml::format_value;

/// The integrations in the state folder.
pub(crate) struct Created {
    pub(crate) config: Config,
    pub(crate) integrations: Vec<PlannedIntegration>,
}

impl Created {
    /// Reads the file in the state folder `dir`.
    pub(crate) fn read(dir: Option<&Path>, registry: &Registry) -> Result<Self, Failure> {
        let path = dir.map(|dir| dir.join(FILE)).unwrap_or_default();
        let file = dir.map(IntegrationsFile::read).transpose().map_err(Failure::Failed)?.unwrap_or_default();
        file.as_owner(|| Self::parse(&path, &file.text, registry)).map_err(Failure::Config)
    }

    fn parse(file: &Path, text: &str, registry: &Registry) -> Result<Self, ConfigErrors> {
        let config = Config::parse(&file.display().to_string(), text)?;
        // A configuration without integrations is an error.
        let integrations = if text.is_empty() { Vec::new() } else { config.build(registry)?.integrations().to_vec() };
        Ok(Self { config, integrations })
    }
}

/// Returns the integrations in the state folder `dir` that have no errors, and whether there are others. Reads no secrets.
pub(crate) fn valid_integrations(dir: &Path, registry: &Registry) -> (Vec<PlannedIntegration>, bool) {
    let build = |text: &str| {
        let config = Config::parse(&dir.join(FILE).display().to_string(), text).ok()?;
        let (integrations, errors) = config.integrations(registry);
        Some((integrations, errors.is_some()))
    };
    let valid = match IntegrationsFile::read(dir) {
        Ok(file) if file.text.is_empty() => return (Vec::new(), false),
        Ok(file) => file.as_owner(|| build(&file.text)),
        Err(_) => None,
    };
    valid.unwrap_or((Vec::new(), true))
}

/// Returns the text of the file in the state folder `dir`.
pub(crate) fn read_file(dir: &Path) -> Result<String, String> {
    IntegrationsFile::read(dir).map(|file| file.text)
}

fn write_error(dir: &Path, error: &std::io::Error) -> String {
    format!("cannot write {}: {error}", dir.join(FILE).display())
}

/// Replaces the text of the file. A failure after the rename is undone, or the next reload would apply a refused change.
fn write_or_undo(
    dir: &Path,
    before: &str,
    text: &str,
    mut replace: impl FnMut(&str) -> std::io::Result<()>,
) -> Result<(), String> {
    let Err(error) = replace(text) else { return Ok(()) };
    let is_changed = || read_file(dir).is_ok_and(|found| found == text);
    if is_changed() {
        // This can also fail after the rename, so only the content shows the result.
        let _ = replace(before);
    }
    let note = if is_changed() { "; the change could not be undone, and applies at the next reload" } else { "" };
    Err(write_error(dir, &error) + note)
}

/// The keys and values of an `[[integration]]` table.
type Settings = Map<String, Value>;

/// Returns the contents of the file. TOML has no `null`.
fn render(integrations: &[Settings]) -> String {
    let mut text = String::new();
    for integration in integrations {
        text.push_str("[[integration]]\n");
        for (key, value) in integration.iter().filter(|(_, value)| !value.is_null()) {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{key} = {}", format_value(value));
        }
    }
    text
}

/// The integrations of the configuration file and those in the state folder. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Integrations {
    shared: Arc<Shared>,
}

struct Shared {
    /// The state folder; `None` if the state is in memory.
    dir: Option<PathBuf>,
    registry: Arc<Registry>,
    configured: Mutex<Vec<StoredIntegration>>,
    /// The integrations in the state folder; `None` until a client reads them after a change.
    created: Mutex<Option<Vec<StoredIntegration>>>,
    /// Locked while the file changes.
    writer: Mutex<()>,
    origin: Mutex<Origin>,
    changed: Notify,
    reconfigured: Notify,
}

impl Integrations {
    pub(crate) fn new(dir: Option<&Path>, registry: Arc<Registry>) -> Self {
        let (dir, changed, reconfigured) = (dir.map(Path::to_path_buf), Notify::new(), Notify::new());
        let (configured, created, writer) = (Mutex::default(), Mutex::default(), Mutex::default());
        let origin = Mutex::new(Origin::File);
        Self { shared: Arc::new(Shared { dir, registry, configured, created, writer, origin, changed, reconfigured }) }
    }

    pub(crate) fn registry(&self) -> &Arc<Registry> {
        &self.shared.registry
    }

    /// Replaces the integrations of the configuration file. Those in the state folder are read again.
    pub(crate) fn configure(&self, file: &ConfigFile) {
        *lock(&self.shared.configured) = stored(&file.integrations, &file.path, true);
        *lock(&self.shared.created) = None;
        self.shared.reconfigured.notify_one();
    }

    /// Completes after the next call of [`configure`](Self::configure).
    pub(crate) async fn reconfigured(&self) {
        self.shared.reconfigured.notified().await;
    }

    /// Completes when a client has changed an integration.
    pub(crate) async fn changed(&self) {
        self.shared.changed.notified().await;
    }

    /// Changes the file. The agent then reloads it.
    fn change(&self, change: impl FnOnce(&mut Vec<Settings>)) -> Result<(), IntegrationError> {
        let Some(dir) = &self.shared.dir else {
            let reason = "integrations need a state folder; set `state_dir` in the configuration file";
            return Err(IntegrationError::Failed(reason.to_owned()));
        };
        let _writer = lock(&self.shared.writer);
        let origin = lock(&self.shared.origin).clone();
        origin.check()?;
        let (path, file) = (dir.join(FILE), IntegrationsFile::read(dir).map_err(IntegrationError::Failed)?);
        let before = &file.text;
        let stored =
            Config::parse(&path.display().to_string(), before.as_str()).and_then(|config| config.value("integration"));
        let mut integrations =
            stored.map_err(|errors| IntegrationError::Failed(errors.to_string()))?.unwrap_or_default();
        change(&mut integrations);
        let text = render(&integrations);
        // A client may send the same settings again; a reload would restart the agent's components.
        if text != *before {
            let parsed = file.as_owner(|| Created::parse(&path, &text, &self.shared.registry));
            parsed.map_err(|errors| invalid(&errors, &text))?;
            origin.save(&text)?;
            if let Err(reason) = write_or_undo(dir, before, &text, |text| file.replace(dir, text)) {
                origin.save(before)?;
                return Err(IntegrationError::Failed(reason));
            }
            *lock(&self.shared.created) = None;
            self.shared.changed.notify_one();
        }
        Ok(())
    }

    /// Reads the integrations in the state folder.
    fn created(&self) -> Result<Vec<StoredIntegration>, IntegrationError> {
        let dir = self.shared.dir.as_deref();
        let created = Created::read(dir, &self.shared.registry);
        let created = created.map_err(|failure| IntegrationError::Failed(failure.to_string()))?;
        Ok(stored(&created.integrations, &dir.map(|dir| dir.join(FILE)).unwrap_or_default(), false))
    }
}

impl IntegrationStore for Integrations {
    fn list(&self) -> Result<Vec<StoredIntegration>, IntegrationError> {
        lock(&self.shared.origin).check()?;
        let mut created = lock(&self.shared.created);
        let created = match &mut *created {
            Some(created) => created,
            none => none.insert(self.created()?),
        };
        Ok([lock(&self.shared.configured).as_slice(), created.as_slice()].concat())
    }

    fn create(&self, mut settings: Settings) -> Result<String, IntegrationError> {
        let sink = settings.get("sink").and_then(Value::as_str).unwrap_or_default();
        let name = format!("{sink}-{:08x}", Random::from_entropy().below(1 << 32));
        settings.insert("name".to_owned(), name.as_str().into());
        self.change(|integrations| integrations.push(settings))?;
        Ok(name)
    }

    fn update(&self, name: &str, settings: Settings) -> Result<(), IntegrationError> {
        self.change(|integrations| {
            integrations.iter_mut().filter(|one| is_named(one, name)).for_each(|one| one.extend(settings.clone()));
        })
    }

    fn delete(&self, name: &str) -> Result<(), IntegrationError> {
        self.change(|integrations| integrations.retain(|one| !is_named(one, name)))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn is_named(integration: &Settings, name: &str) -> bool {
    integration.get("name").and_then(Value::as_str) == Some(name)
}

/// Returns the errors by key. Each key has a line of its own.
fn invalid(errors: &ConfigErrors, text: &str) -> IntegrationError {
    let mut messages = BTreeMap::new();
    for error in errors.iter() {
        let line = error.line().and_then(|line| text.lines().nth(line.saturating_sub(1))).unwrap_or_default();
        let key = line.split_once(" = ").map_or("", |(key, _)| key);
        messages.entry(key.to_owned()).or_insert_with(|| error.message().to_owned());
    }
    IntegrationError::Invalid(messages)
}

/// Describes the integrations in `file` for the API.
fn stored(integrations: &[PlannedIntegration], file: &Path, is_configured: bool) -> Vec<StoredIntegration> {
    let changed_at = std::fs::metadata(file).and_then(|file| file.modified());
    let changed_at = changed_at.map_or(DateTime::UNIX_EPOCH, DateTime::<Utc>::from);
    let describe = |planned: &PlannedIntegration| StoredIntegration {
        integration: planned.integration().clone(),
        sink: planned.kind().to_owned(),
        description: planned.description().unwrap_or_default().to_owned(),
        settings: planned.settings().clone(),
        file: is_configured.then(|| file.display().to_string()),
        changed_at,
    };
    integrations.iter().map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_write_is_undone_or_the_error_says_that_it_applies() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join(FILE);
        // Each write fails. The first `renames` of them fail only after the rename.
        for (mut renames, expected, ending) in
            [(0, "old", "disk error"), (2, "old", "disk error"), (1, "new", "next reload")]
        {
            std::fs::write(&file, "old").expect("written");
            let replace = |text: &str| {
                if renames > 0 {
                    renames -= 1;
                    std::fs::write(&file, text)?;
                }
                Err(std::io::Error::other("disk error"))
            };
            let error = write_or_undo(folder.path(), "old", "new", replace).expect_err("a failure");
            assert!(error.ends_with(ending), "{error}");
            assert_eq!(read_file(folder.path()).as_deref(), Ok(expected));
        }
    }
}

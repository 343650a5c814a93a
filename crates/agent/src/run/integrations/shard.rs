//! The integrations of the API in a shared state. The file in the state folder is the working copy of the active agent.

use std::path::Path;
use std::slice;
use std::sync::Arc;

use serde_json::Value;
use tidegate::base::Secret;
use tidegate::base::author::Author;
use tidegate::config::{Config, ConfigError, ConfigErrors, Registry, SharedState};
use tidegate::detect::IssueDetails;
use tidegate::event::internal::API_INTEGRATIONS_FAILING;
use tidegate::event::{IssueKey, Resource, Severity};
use tidegate::router::{Handle, RouterError};
use tidegate::status::IntegrationError;
use tidegate::store::StateStore;
use tokio::runtime;

use super::{Created, Integrations, IntegrationsFile, Settings, lock, read_file, render, sealed};
use crate::failure::{Failure, chain};

/// The place that receives each change before the file does.
#[derive(Clone)]
pub(super) enum Origin {
    /// There is only the file.
    File,
    /// The shared state, its token, and the names of its integrations that the file lacked at the takeover.
    Shard(Arc<dyn StateStore>, Secret, Vec<String>),
    /// The file may differ from the shared state, for this reason. A change would overwrite that state.
    Unusable(String),
}

impl Origin {
    pub(super) fn check(&self) -> Result<(), IntegrationError> {
        match self {
            Self::Unusable(reason) => Err(IntegrationError::Failed(reason.clone())),
            Self::File | Self::Shard(..) => Ok(()),
        }
    }

    /// Saves the text of the file. Blocks the thread.
    pub(super) fn save(&self, text: &str) -> Result<(), IntegrationError> {
        let Self::Shard(state, token, _) = self else { return self.check() };
        let change = sealed::seal(text, token).map_err(IntegrationError::Failed)?;
        let runtime = runtime::Handle::try_current().map_err(|error| IntegrationError::Failed(error.to_string()))?;
        runtime.block_on(state.save(&[change])).map_err(|error| {
            IntegrationError::Failed(format!("{}; the change may still apply after a takeover", chain(&error)))
        })
    }
}

impl Integrations {
    /// Copies the integrations in `state` to the file, and saves later changes there. If they are unusable, logs the cause
    /// and keeps the file, so that the other integrations still deliver.
    ///
    /// # Errors
    /// If `state` fails.
    pub(crate) async fn share(&self, state: Arc<dyn StateStore>, token: &Secret) -> Result<(), Failure> {
        let Some(dir) = &self.shared.dir else { return Ok(()) };
        let copied = match sealed::find(&*state).await.map_err(Failure::Failed)? {
            Some(value) => sealed::open(&value, token).and_then(|text| self.copy(dir, &text)).map(|(_, names)| names),
            // A new shard adopts the integrations of a folder that was not imported.
            None => match read_file(dir).map_err(Failure::Failed)?.as_str() {
                "" => Ok(Vec::new()),
                text => {
                    let change = sealed::seal(text, token).map_err(Failure::Failed)?;
                    state.save(&[change]).await.map_err(|error| Failure::failed(&error))?;
                    Ok(Vec::new())
                }
            },
        };
        *lock(&self.shared.origin) = match copied {
            Ok(left_out) => Origin::Shard(state, token.clone(), left_out),
            Err(reason) => {
                tracing::error!(reason, "only the integrations in the files of this agent receive alerts");
                Origin::Unusable(reason)
            }
        };
        Ok(())
    }

    /// Copies the integrations in `state` to the file of a standby. Returns whether the file has changed.
    pub(crate) async fn refresh(&self, state: &dyn StateStore, token: &Secret) -> Result<bool, String> {
        // The polls log the errors of the database.
        let (Some(dir), Ok(Some(value))) = (&self.shared.dir, sealed::find(state).await) else { return Ok(false) };
        self.copy(dir, &sealed::open(&value, token)?).map(|(has_changed, _)| has_changed)
    }

    /// Opens `api-integrations-failing` if the takeover has found unusable integrations, and closes it otherwise.
    pub(crate) async fn report(&self, handle: &Handle, settings: &SharedState) -> Result<(), RouterError> {
        let (shard, name) = (settings.shard(), settings.name());
        let key = IssueKey::new(API_INTEGRATIONS_FAILING, Resource::new().with_part(shard));
        let origin = lock(&self.shared.origin).clone();
        let (cause, remedy) = match origin {
            Origin::Unusable(reason) => (
                format!(
                    "The active agent {name} has only its last copy of them, if any, so they may receive no \
                     alerts: {reason}."
                ),
                format!("Correct the configuration of {name}, and restart that agent."),
            ),
            Origin::Shard(_, _, left_out) if left_out.iter().any(|one| !self.is_configured(one)) => (
                format!(
                    "The active agent {name} sends no alerts to {}, because an integration from another agent must not name a \
                     file or a variable.",
                    left_out.join(", ")
                ),
                "On each agent, add them to the configuration file with the same names, remove them from \
                 integrations.toml, and reload."
                    .to_owned(),
            ),
            Origin::Shard(..) | Origin::File => {
                return handle
                    .clear(key, format!("The active agent {name} has loaded the integrations of the API."))
                    .await;
            }
        };
        let summary = format!("Shard {shard} cannot load the integrations of the API");
        let details =
            IssueDetails { severity: Severity::Critical, summary, cause, remedy: remedy.into(), evidence: Vec::new() };
        handle.raise(key, details).await
    }

    /// Refuses changes until the next takeover.
    pub(crate) fn unshare(&self) {
        *lock(&self.shared.origin) = Origin::Unusable("this agent is no longer active; try again".to_owned());
    }

    /// Replaces the file, unless `text` would make the configuration invalid. Returns whether it has changed, and the names of
    /// the integrations that it lacks.
    fn copy(&self, dir: &Path, text: &str) -> Result<(bool, Vec<String>), String> {
        let file = IntegrationsFile::read(dir);
        let is_readable = file.is_ok();
        let file = file.unwrap_or_default();
        let Usable { text, left_out } = Usable::of(dir, &file, text, &self.shared.registry);
        if is_readable && file.text == text {
            return Ok((false, left_out));
        }
        let created = parse_copy(dir, &file, &text, &self.shared.registry).map_err(|errors| {
            // The complete errors quote their lines, which can hold secrets.
            let messages: Vec<_> = errors.iter().map(ConfigError::message).collect();
            format!("this agent cannot run the integrations of the API: {}", messages.join("; "))
        })?;
        let mut names = created.integrations.iter().map(|created| created.integration().name());
        match names.find(|name| self.is_configured(name)) {
            Some(name) => Err(format!("the API has created an integration {name} too; rename the one in the file")),
            None => {
                file.replace(dir, &text).map(|()| (true, left_out)).map_err(|error| super::write_error(dir, &error))
            }
        }
    }

    fn is_configured(&self, name: &str) -> bool {
        lock(&self.shared.configured).iter().any(|one| &**one.integration.name() == name)
    }
}

/// The part of a shard's integrations that this agent may use.
struct Usable {
    text: String,
    /// The names of the integrations that name a file or a variable. Any user who runs an agent may have written them.
    left_out: Vec<String>,
}

impl Usable {
    /// Returns the usable part of `text`. All of it is usable if it is the text of this agent's own `file`.
    fn of(dir: &Path, file: &IntegrationsFile, text: &str, registry: &Registry) -> Self {
        // The shared text can have a byte order mark, but the text of the file never has one.
        let text = text.trim_start_matches('\u{feff}');
        let tables = || Config::parse(super::FILE, text).ok()?.value::<Vec<Settings>>("integration").ok()?;
        let tables = if file.text == text { None } else { tables() };
        let is_refusal = |error: &ConfigError| {
            [Author::OtherAgent, Author::Stranger].iter().any(|author| error.message().contains(author.refusal()))
        };
        let is_usable = |table: &Settings| {
            let parsed = parse_copy(dir, file, &render(slice::from_ref(table)), registry);
            !parsed.is_err_and(|errors| errors.iter().any(is_refusal))
        };
        let (kept, left_out): (Vec<_>, Vec<_>) = tables.into_iter().flatten().partition(is_usable);
        let name = |table: &Settings| table.get("name").and_then(Value::as_str).unwrap_or_default().to_owned();
        let text = if left_out.is_empty() { text.to_owned() } else { render(&kept) };
        Self { text, left_out: left_out.iter().map(name).collect() }
    }
}

/// Writes the usable part of a shard's `text` to the state directory `dir`. Returns the names of the other integrations.
pub(crate) fn export(dir: &Path, text: &str, registry: &Registry) -> Result<Vec<String>, String> {
    let file = IntegrationsFile::read(dir).unwrap_or_default();
    let Usable { text, left_out } = Usable::of(dir, &file, text, registry);
    file.replace(dir, &text).map(|()| left_out).map_err(|error| super::write_error(dir, &error))
}

fn parse_copy(dir: &Path, file: &IntegrationsFile, text: &str, registry: &Registry) -> Result<Created, ConfigErrors> {
    file.as_copy(dir, || Created::parse(&dir.join(super::FILE), text, registry))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_text_names_no_file_or_variable_of_this_agent() {
        let dir = tempfile::tempdir().expect("a directory");
        let private = dir.path().join("private");
        std::fs::write(&private, "s3cret").expect("written");
        let integrations = Integrations::new(Some(dir.path()), Arc::new(Registry::standard()));
        let webhook = "sink = 'webhook'\nurl = 'https://a.example/'";
        let copy = |keys: &str| {
            let text = format!("[[integration]]\nname = 'a'\n{keys}\n[[integration]]\nname = 'b'\n{webhook}\n");
            let (_, left_out) = integrations.copy(dir.path(), &text).expect("usable");
            let created = Created::read(Some(dir.path()), integrations.registry()).expect("valid").integrations;
            (left_out.join(","), created.iter().map(|one| one.integration().name().to_string()).collect::<String>())
        };
        let aws = "sink = 'cloudwatch-logs'\nsource = 'logs'\ngroup_name = 'a'\nregion = 'eu-west-1'";
        for keys in [
            format!("{webhook}\nbearer_token = {{ file = '{}' }}", private.display()),
            format!("{webhook}\nbearer_token = {{ env = 'PATH' }}"),
            format!("{webhook}\ndescription = {{ env = 'PATH' }}"),
            format!("{webhook}\nca_file = '{}'", private.display()),
            format!("{aws}\nprofile = 'admin'"),
        ] {
            assert_eq!(copy(&keys), ("a".to_owned(), "b".to_owned()), "{keys}");
        }
        for keys in [&format!("{webhook}\nheaders = {{ 'X-Team' = 'own' }}"), aws] {
            assert_eq!(copy(keys), (String::new(), "ab".to_owned()), "{keys}");
        }
    }

    #[test]
    fn a_shared_text_with_a_byte_order_mark_is_copied_once() {
        let dir = tempfile::tempdir().expect("a directory");
        let integrations = Integrations::new(Some(dir.path()), Arc::new(Registry::standard()));
        let copy = || integrations.copy(dir.path(), "\u{feff}[[integration]]\nname = 'a'\nsink = 'console'\n");
        assert_eq!([copy(), copy()], [Ok((true, Vec::new())), Ok((false, Vec::new()))]);
    }
}

//! The integrations of the API in a shared state. The file in the state folder is the working copy of the active agent.

use std::path::Path;
use std::sync::Arc;

use tidegate::base::Secret;
use tidegate::config::{Registry, SharedState};
use tidegate::detect::IssueDetails;
use tidegate::event::internal::API_INTEGRATIONS_FAILING;
use tidegate::event::{IssueKey, Resource, Severity};
use tidegate::router::{Handle, RouterError};
use tidegate::status::IntegrationError;
use tidegate::store::StateStore;
use tokio::runtime;

use super::{Created, Integrations, IntegrationsFile, lock, read_file, sealed};
use crate::failure::{Failure, chain};

/// The place that receives each change before the file does.
#[derive(Clone)]
pub(super) enum Origin {
    /// There is only the file.
    File,
    Shard(Arc<dyn StateStore>, Secret),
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
        let Self::Shard(state, token) = self else { return self.check() };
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
            Some(value) => sealed::open(&value, token).and_then(|text| self.copy(dir, &text)).map(drop),
            // A new shard adopts the integrations of a folder that was not imported.
            None => match read_file(dir).map_err(Failure::Failed)?.as_str() {
                "" => Ok(()),
                text => {
                    let change = sealed::seal(text, token).map_err(Failure::Failed)?;
                    Ok(state.save(&[change]).await.map_err(|error| Failure::failed(&error))?)
                }
            },
        };
        *lock(&self.shared.origin) = match copied {
            Ok(()) => Origin::Shard(state, token.clone()),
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
        self.copy(dir, &sealed::open(&value, token)?)
    }

    /// Opens `api-integrations-failing` if the takeover has found unusable integrations, and closes it otherwise.
    pub(crate) async fn report(&self, handle: &Handle, settings: &SharedState) -> Result<(), RouterError> {
        let (shard, name) = (settings.shard(), settings.name());
        let key = IssueKey::new(API_INTEGRATIONS_FAILING, Resource::new().with_part(shard));
        let origin = lock(&self.shared.origin).clone();
        let Origin::Unusable(reason) = origin else {
            return handle.clear(key, format!("The active agent {name} has loaded the integrations of the API.")).await;
        };
        let details = IssueDetails {
            severity: Severity::Critical,
            summary: format!("Shard {shard} cannot load the integrations of the API"),
            cause: format!(
                "The active agent {name} has only its last copy of them, if any, so they may receive no alerts: {reason}."
            ),
            remedy: format!("Correct the configuration of {name}, and restart that agent.").into(),
            evidence: Vec::new(),
        };
        handle.raise(key, details).await
    }

    /// Refuses changes until the next takeover.
    pub(crate) fn unshare(&self) {
        *lock(&self.shared.origin) = Origin::Unusable("this agent is no longer active; try again".to_owned());
    }

    /// Replaces the file, unless `text` would make the configuration invalid. Returns whether it has changed.
    fn copy(&self, dir: &Path, text: &str) -> Result<bool, String> {
        // The shared text can have a byte order mark, but the text of the file never has one.
        let text = text.trim_start_matches('\u{feff}');
        let file = IntegrationsFile::read(dir);
        if file.as_ref().is_ok_and(|present| present.text == text) {
            return Ok(false);
        }
        let file = file.unwrap_or_default();
        let created = parse_copy(dir, &file, text, &self.shared.registry)?;
        let is_configured = |name| lock(&self.shared.configured).iter().any(|one| one.integration.name() == name);
        let mut names = created.integrations.iter().map(|created| created.integration().name());
        match names.find(|name| is_configured(*name)) {
            Some(name) => Err(format!("the API has created an integration {name} too; rename the one in the file")),
            None => file.replace(dir, text).map(|()| true).map_err(|error| super::write_error(dir, &error)),
        }
    }
}

/// Fails if the `text` of a shard cannot replace the file in the state directory `dir`.
pub(crate) fn check_copy(dir: &Path, text: &str, registry: &Registry) -> Result<(), String> {
    let file = IntegrationsFile::read(dir).unwrap_or_default();
    if file.text == text { Ok(()) } else { parse_copy(dir, &file, text, registry).map(drop) }
}

fn parse_copy(dir: &Path, file: &IntegrationsFile, text: &str, registry: &Registry) -> Result<Created, String> {
    file.as_copy(dir, || Created::parse(&dir.join(super::FILE), text, registry)).map_err(|errors| {
        // The complete errors quote their lines, which can hold secrets.
        let messages: Vec<_> = errors.iter().map(tidegate::config::ConfigError::message).collect();
        format!("this agent cannot run the integrations of the API: {}", messages.join("; "))
    })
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
        let copy = |keys: &str| integrations.copy(dir.path(), &format!("[[integration]]\nname = 'a'\n{keys}\n"));
        let webhook = "sink = 'webhook'\nurl = 'https://a.example/'";
        let aws = "sink = 'cloudwatch-logs'\nsource = 'logs'\ngroup_name = 'a'\nregion = 'eu-west-1'";
        for keys in [
            format!("{webhook}\nbearer_token = {{ file = '{}' }}", private.display()),
            format!("{webhook}\nbearer_token = {{ env = 'PATH' }}"),
            format!("{webhook}\ndescription = {{ env = 'PATH' }}"),
            format!("{aws}\nprofile = 'admin'"),
        ] {
            assert!(copy(&keys).is_err_and(|error| error.contains("of another agent")), "{keys}: {:?}", copy(&keys));
            assert_eq!(read_file(dir.path()).as_deref(), Ok(""));
        }
        assert_eq!([&format!("{webhook}\nbearer_token = 'own'"), aws].map(copy), [Ok(true), Ok(true)]);
    }

    #[test]
    fn a_shared_text_with_a_byte_order_mark_is_copied_once() {
        let dir = tempfile::tempdir().expect("a directory");
        let integrations = Integrations::new(Some(dir.path()), Arc::new(Registry::standard()));
        let copy = || integrations.copy(dir.path(), "\u{feff}[[integration]]\nname = 'a'\nsink = 'console'\n");
        assert_eq!([copy(), copy()], [Ok(true), Ok(false)]);
    }
}

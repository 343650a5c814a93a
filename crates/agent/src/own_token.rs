//! The token that the agent creates if `[status]` has none, so that the other accounts of the machine can log in.

use std::path::{Path, PathBuf};

use ring::rand::{SystemRandom, generate};
use tidegate::base::{Secret, pod};
use tidegate::config::Plan;
use tidegate::detect::internal::shell_word;
use tidegate::status::OtherAccounts;

use crate::state_files::{self, STATUS_TOKEN};

/// The file of that token.
pub(crate) struct OwnToken {
    dir: PathBuf,
}

impl OwnToken {
    /// Returns `None` if the page has a token, if there is no state directory, or if the system trusts all accounts.
    /// A pod has none either: `kubectl port-forward` connects as root, and the image has no command that prints a file.
    pub(crate) fn of(plan: &Plan) -> Option<Self> {
        let is_needed = plan.status().is_some() && plan.status_token().is_none() && plan.status_users().is_empty();
        let dir = plan.storage().dir().filter(|_| is_needed && cfg!(target_os = "linux") && pod::own().is_none())?;
        Some(Self { dir: std::path::absolute(dir).ok()? })
    }

    /// Returns the command that prints the token.
    pub(crate) fn command(&self) -> String {
        format!("sudo cat {}", shell_word(&self.dir.join(STATUS_TOKEN).display().to_string()))
    }

    /// Returns the access with the token; `None` if its file is missing, empty or unreadable.
    pub(crate) fn read(&self) -> Option<OtherAccounts> {
        let token = Secret::from_file(self.dir.join(STATUS_TOKEN));
        token.reveal_current().ok().map(|_| OtherAccounts::with_token(token.clone(), self.command()))
    }

    /// Like [`read`](Self::read), but creates a missing token. A failure is only logged, because the agent must still start.
    fn read_or_create(&self) -> Option<OtherAccounts> {
        self.read().or_else(|| {
            if let Err(error) = create(&self.dir) {
                tracing::warn!(%error, "cannot write `{STATUS_TOKEN}`; only root and the agent's user can open the status page");
            }
            self.read()
        })
    }
}

/// Creates the token if it is needed. Returns the access of other accounts.
pub(crate) fn provide(plan: &Plan) -> OtherAccounts {
    OwnToken::of(plan).and_then(|token| token.read_or_create()).unwrap_or_default()
}

/// Returns the line of `status` with the command that prints the token.
pub(crate) fn login_line(command: Option<&str>) -> String {
    command.map(|command| format!("To log in to the status page, print its token: {command}\n")).unwrap_or_default()
}

fn create(dir: &Path) -> std::io::Result<()> {
    state_files::replace(dir, STATUS_TOKEN, random_token()?.as_bytes())
}

/// Returns the contents of a new token file.
pub(crate) fn random_token() -> std::io::Result<String> {
    let random =
        generate(&SystemRandom::new()).map_err(|_| std::io::Error::other("the system has no random numbers"))?;
    let bytes: [u8; 32] = random.expose();
    Ok(hex::encode(bytes) + "\n")
}

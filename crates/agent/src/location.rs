//! Finds the configuration file of a command.

use std::path::{Path, PathBuf};

use tidegate::base::pod;
use tidegate::config::{Config, Registry};
use tidegate::detect::internal::Invocation;
use tidegate::event::internal::host;
use tidegate::sinks::console::escape;

use crate::args::{Command, DEFAULT_FILE, FileUse};
use crate::failure::Failure;
use crate::hint;
use crate::program::PROGRAM;
use crate::run::control;
use crate::service::{self, Starter};

/// The configuration file of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Location {
    /// The command reads no file, or selects it in its own way.
    Unused,
    /// A file that the command line names.
    Named(PathBuf),
    /// `tidegate.toml` in the current directory. It may be missing.
    Local,
    /// The file of the service, because there is no other.
    Service,
}

impl Location {
    pub(crate) fn of(command: &Command) -> Self {
        // A broken link counts, so that a command never uses another file than the intended one.
        let has_local = || Path::new(DEFAULT_FILE).symlink_metadata().is_ok();
        match command.file_use() {
            FileUse::None => Self::Unused,
            FileUse::Named(path) => Self::Named(path.to_owned()),
            FileUse::Default if !has_local() && service::is_installed() => Self::Service,
            FileUse::Default => Self::Local,
        }
    }

    pub(crate) fn path(&self) -> &Path {
        match self {
            Self::Named(path) => path,
            Self::Unused | Self::Local => Path::new(DEFAULT_FILE),
            Self::Service => Path::new(service::FILE),
        }
    }

    pub(crate) fn read(&self) -> Result<Config, Failure> {
        Config::read(self.path()).map_err(Failure::Config)
    }

    /// Returns the form in which the user has typed this command, for the commands in its output.
    pub(crate) fn invocation(&self) -> Invocation {
        let has_sudo = std::env::var_os("SUDO_USER").is_some();
        let named = if let Self::Named(path) = self { Some(&**path) } else { None };
        invocation(has_sudo, named.filter(|path| *path != Path::new(DEFAULT_FILE))).with_pod(pod::own().map(Into::into))
    }

    /// Refuses a command about alerts on a node agent, unless the user has named its file. It would not find the alert, or
    /// report a mute that has no effect.
    pub(crate) fn check_machine(&self, command: &Command, registry: &Registry) -> Result<(), Failure> {
        let is_about_alerts =
            matches!(command, Command::Ack(_) | Command::Close(_) | Command::Mute(_) | Command::Explain(_));
        if *self != Self::Service || !is_about_alerts {
            return Ok(());
        }
        let urls = self.read()?.central_urls(registry);
        let hosts: Vec<&str> = urls.iter().map(|url| host_of(url)).collect();
        if hosts.is_empty() {
            return Ok(());
        }
        Err(Failure::Failed(format!(
            "this machine runs a node agent, which sends no alerts. Run this command on the central machine, {}",
            escape(&hosts.join(" or "))
        )))
    }

    /// Returns the command for the service, if the local file is probably only the original of the service's file.
    pub(crate) async fn note_on_service(&self) -> Option<String> {
        if *self != Self::Local || !service::is_installed() || !self.path().is_file() || service::is_file(self.path()) {
            return None;
        }
        let storage = self.read().ok()?.storage().ok()?;
        control::is_stopped(storage.dir()?).await.then(|| {
            format!(
                "note: this command used ./{DEFAULT_FILE}, but no agent runs with that file. {}",
                hint::for_service()
            )
        })
    }
}

fn host_of(url: &str) -> &str {
    let authority = url.split_once("://").map_or(url, |(_, rest)| rest).split('/').next().unwrap_or_default();
    host(authority.rsplit('@').next().unwrap_or_default())
}

/// Returns the form of the commands that reach an agent with this file.
pub(crate) fn invocation_for_agent(file: Option<&Path>, starter: Starter, pod: Option<String>) -> Invocation {
    // The person who has started an agent by hand runs the commands in its directory.
    let is_by_hand = starter == Starter::Other && pod.is_none();
    let is_local = |file: &Path| is_by_hand && file.file_name().is_some_and(|name| name == DEFAULT_FILE);
    let is_found = |file: &Path| service::is_file(file) || is_local(file);
    let absolute = file.filter(|file| !is_found(file)).and_then(|file| std::path::absolute(file).ok());
    invocation(starter == Starter::System && file.is_some(), absolute.as_deref()).with_pod(pod.map(Into::into))
}

fn invocation(has_sudo: bool, file: Option<&Path>) -> Invocation {
    Invocation::new(PROGRAM.name(), has_sudo, file.map(|file| file.display().to_string()).as_deref())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_for_an_agent_has_sudo_only_under_systemd_and_names_an_unusual_file() {
        for (starter, file, expected) in [
            (Starter::System, service::FILE, "sudo tidegate status"),
            (Starter::System, "/opt/tidegate.toml", "sudo tidegate status --config /opt/tidegate.toml"),
            (Starter::UserSession, "/home/a b/tidegate.toml", "tidegate status --config '/home/a b/tidegate.toml'"),
            (Starter::Container, service::FILE, "tidegate status"),
            (Starter::Container, "/config/tidegate.toml", "tidegate status --config /config/tidegate.toml"),
            (Starter::Other, "tidegate.toml", "tidegate status"),
            (Starter::Other, "/opt/orders.toml", "tidegate status --config /opt/orders.toml"),
        ] {
            assert_eq!(invocation_for_agent(Some(file.as_ref()), starter, None).command("status"), expected);
        }
        assert_eq!(
            invocation_for_agent(Some("/a/tidegate.toml".as_ref()), Starter::Other, Some("a-0".to_owned()))
                .command("status"),
            "kubectl exec a-0 -- tidegate status --config /a/tidegate.toml"
        );
    }
}
